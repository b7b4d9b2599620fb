/*
 * sickness_host.h - take the readings for member/sickness.h, watch the disk,
 * and put a sick node on probation.
 */
#ifndef NODE_SICKNESS_HOST_H
#define NODE_SICKNESS_HOST_H

#include "node/node.h"
#include "node/services/service/service.h"

struct ring;

/* ---- For the server; any thread. The node must have a ring. ---- */

/* The process could not run for `paused_ms`, and has that CPU quota (0: none).
 * The node judges itself only after the first call. */
void sickness_host_note_cpu(struct node *node, uint64_t paused_ms,
                            uint32_t quota_cores);
void sickness_host_note_bytes(struct ring *ring, size_t bytes); /* on the bus */
/* Call before and after each write of a node file. */
void sickness_host_note_save(struct node *node, bool has_ended);
/* Return a number for the write under way, or 0. Needs no ring. */
uint64_t sickness_host_pending_save(const struct node *node);

/* Return true if a member stays behind this node's primaries. Any thread. */
bool sickness_host_sees_lag(const struct ring *ring, uint32_t number);

/* ---- Worker 0 ---- */

void sickness_host_turn(struct worker *worker);

extern const struct service sickness_host_service;

#endif
