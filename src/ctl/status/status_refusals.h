/*
 * status_refusals.h - tell the operator of commands that a user's rules
 * refused. Many programs ignore such an error, so only ACL LOG would know of
 * it.
 */
#ifndef CTL_STATUS_STATUS_REFUSALS_H
#define CTL_STATUS_STATUS_REFUSALS_H

#include "ctl/gather.h"

/* Ask the nodes that have answered, and call `note` with the text for each of
 * the last hour's most frequent refusals. A login that may not read ACL LOG
 * gets none. */
void status_refusals_report(const struct gather *gather, const struct ctl *ctl,
                            void (*note)(void *self, struct bytes text),
                            void *self);

#endif
