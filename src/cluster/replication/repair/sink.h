/*
 * sink.h - the follower's end of one repair. It compares digests, asks for
 * what differs, and stores the answers.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_SINK_H
#define CLUSTER_REPLICATION_REPAIR_SINK_H

#include "cluster/replication/repair/protocol.h"

struct repair_sink;

struct repair_sink *repair_sink_new(const struct repair_scope *scope,
                                    struct repair_link link);
void repair_sink_free(struct repair_sink *sink); /* accepts NULL */
/* The first piece is PIECE_START. Return false if the piece is malformed or out
 * of turn; the sink must then be freed. The time only sizes the window. */
WARN_UNUSED bool repair_sink_receive(struct repair_sink *sink,
                                     struct bytes piece, int64_t now_ms);
/* Apply an entry. Return false if it is malformed. */
WARN_UNUSED bool repair_sink_apply(struct repair_sink *sink,
                                   struct bytes changes, int64_t wall_ms);
/* Return true if the copy equals the primary's. Otherwise the comparison goes
 * on, and sends TELL_EQUAL again. */
bool repair_sink_finish(struct repair_sink *sink);
/* Estimate the slots that are yet to be repaired; at least 1. */
uint32_t repair_sink_slots_left(const struct repair_sink *sink);

#endif
