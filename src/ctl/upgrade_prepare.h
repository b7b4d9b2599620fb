/*
 * upgrade_prepare.h - the verb upgrade prepare.
 */
#ifndef CTL_UPGRADE_PREPARE_H
#define CTL_UPGRADE_PREPARE_H

#include "ctl/ctl.h"

/* Return the exit code. */
int upgrade_prepare_run(const struct ctl *ctl);

#endif
