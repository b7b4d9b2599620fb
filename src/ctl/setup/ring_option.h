/*
 * ring_option.h - take the connection's settings from a ring file: the one of
 * --ring or KULA_RING, or else the one that is installed on this host.
 */
#ifndef CTL_SETUP_RING_OPTION_H
#define CTL_SETUP_RING_OPTION_H

#include "ctl/ctl.h"

/* Fill in what the options and the environment leave open, and choose a seed
 * that answers. Reports a failure, and returns the exit code. */
int ring_option_apply(struct ctl *ctl);
/* The same for a verb that names its own ring file. It logs in only as that
 * file's administrator. `path` is borrowed while `ctl` makes connections. */
int ring_option_impose(struct ctl *ctl, const char *path);

#endif
