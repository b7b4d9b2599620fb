/*
 * waits.h - the time that requests wait, by node and reason.
 */
#ifndef CTL_WAITS_H
#define CTL_WAITS_H

#include "ctl/ranking.h"

struct wait_row *waits_sample(struct ranking *ranking);
/* Write the longest waits since that sample, and free it. */
void waits_section(struct ranking *ranking, struct wait_row *before);

#endif
