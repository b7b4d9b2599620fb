/*
 * vitals.h - a node's CPU use, primaries, latency and round trips over the last
 * five seconds.
 *
 * Worker 0 takes differences of counters that are kept anyway, so a request
 * does no work for them.
 */
#ifndef NODE_REPORTS_VITALS_H
#define NODE_REPORTS_VITALS_H

#include "node/node.h"
#include "node/services/service/service.h"

/* Write the map `vitals` of KULA.STATUS, or the same as lines of INFO. */
void vitals_reply(const struct node *node, struct reply *reply);
void vitals_info(const struct node *node, struct buf *out);
/* Any thread: the file system of `dir`. */
void vitals_note_disk(struct node *node, uint64_t free_bytes,
                      uint64_t total_bytes);
uint64_t vitals_free_bytes(const struct node *node); /* UINT64_MAX: unknown */

/* Also records LATENCY's events ring-read and ring-write. */
extern const struct service vitals_service;

#endif
