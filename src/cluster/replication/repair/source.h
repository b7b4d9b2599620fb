/*
 * source.h - the primary's end of one repair. It answers requests, one piece
 * for each step.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_SOURCE_H
#define CLUSTER_REPLICATION_REPAIR_SOURCE_H

#include "cluster/replication/repair/protocol.h"

struct repair_source;

enum repair_step {
    REPAIR_IDLE,      /* nothing to do until a piece arrives */
    REPAIR_WORKED,    /* call again */
    REPAIR_ABANDONED, /* the link refused a piece */
    REPAIR_NO_VALUE,  /* a value is being read, or cannot be encoded */
};

struct repair_source *repair_source_new(const struct repair_scope *scope,
                                        struct repair_link link);
void repair_source_free(struct repair_source *source); /* accepts NULL */
/* Send the first piece of a repair. */
void repair_source_start(struct repair_source *source);
/* Return false if the piece is malformed or out of turn. */
WARN_UNUSED bool repair_source_receive(struct repair_source *source,
                                       struct bytes piece);
enum repair_step repair_source_step(struct repair_source *source);
/* See log_order_place(). */
uint64_t repair_source_place(const struct repair_source *source);
/* See oneway_pause_walk(). */
void repair_source_pause_walk(struct repair_source *source, bool is_paused);

#endif
