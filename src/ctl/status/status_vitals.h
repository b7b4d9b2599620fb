/*
 * status_vitals.h - each node's CPU, primaries, latency and round trips, and
 * the suspects: nodes and links that stand out.
 *
 * The gather holds every node's answer to KULA.STATUS.
 */
#ifndef CTL_STATUS_STATUS_VITALS_H
#define CTL_STATUS_STATUS_VITALS_H

#include "ctl/gather.h"

/* A table, and then a line for each suspect. */
void status_vitals_write_text(const struct gather *gather, bool has_color,
                              struct buf *out);
/* The object `vitals` of one node. */
void status_vitals_write_json(const struct gathered *node, struct json *json);
/* The array `suspects`. */
void status_vitals_write_suspects(const struct gather *gather,
                                  struct json *json);

#endif
