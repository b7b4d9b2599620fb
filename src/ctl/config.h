/*
 * config.h - ring-wide changes of settings.
 */
#ifndef CTL_CONFIG_H
#define CTL_CONFIG_H

#include "ctl/ctl.h"

/* Run "set NAME VALUE ..." or "unset NAME ...", wait for the reachable nodes to
 * apply it and print the outcome. Returns the exit code. */
int config_change(struct ctl *ctl, uint32_t count, const char **words);

#endif
