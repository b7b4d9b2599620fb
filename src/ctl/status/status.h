/*
 * status.h - the verdict of the verb status, for other verbs.
 */
#ifndef CTL_STATUS_STATUS_H
#define CTL_STATUS_STATUS_H

#include "ctl/ctl.h"

/* If it returns false, `first` is the first problem. */
bool status_is_healthy(const struct ctl *ctl, char first[CTL_ERROR_MAX]);

#endif
