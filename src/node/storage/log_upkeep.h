/*
 * log_upkeep.h - keep the commit log small and complete, in slices between
 * other work. For worker 0. log_schedule.c chooses among these jobs:
 *
 *   cleaning   Append what is live in one segment again, and remove the
 * segment. rescuing   That segment was damaged, so look for its entries in the
 * store. rewriting  Append all entries, for a log that is new or has lost
 * something. walking    Rewrite only the entries of the oldest segments, which
 * then go unread. It replaces cleaning where the disk has space.
 */
#ifndef NODE_STORAGE_LOG_UPKEEP_H
#define NODE_STORAGE_LOG_UPKEEP_H

#include "node/services/service/api.h"
#include "redis/command/command.h"
#include "storage/persist/compaction.h"
#include "storage/persist/rewrite.h"

enum {
    LOG_SLICE_BYTES = 256 * 1024, /* of a rewrite, between two turns */
    LOG_SLICES_LATE = 4,          /* at once, if writers wait */
    LOG_SLICE_EVERY_MS = 1,
};

enum log_state {
    LOG_IDLE,
    LOG_CLEANING,
    LOG_RESCUING, /* what has its place in a damaged segment is written again */
    LOG_REWRITING,
};

/* Keeping the log small: worker 0. */
struct upkeep_log {
    const struct log *log; /* the fields below are reset when this changes */
    enum log_state state;
    struct compaction clean;
    struct log_rewrite rewrite;
    struct log_rewrite missed; /* a slot of which the log lacks something */
    bool has_missed;
    int64_t next_ms;          /* monotonic: of the next slice */
    uint64_t steps;           /* granted, and not yet done */
    uint64_t clean_below;     /* BGREWRITEAOF: until these segments are gone */
    int64_t search_ms;        /* for room on a full disk: not again before */
    uint64_t search_until;    /* in the segments up to there */
    uint64_t told_unreadable; /* store_unreadable(), as last logged */
    int64_t tell_unreadable_ms; /* not again before */
    /* disk-max-bytes: disk_limit.c */
    bool is_short; /* cleaning is due whatever else says */
    bool
        evicts_disk_values; /* and what is on disk alone is not worth keeping */
    bool is_stuck;          /* that did not help */
    uint32_t in_vain;       /* ticks or segments without progress */
    uint64_t was_live;      /* at the last tick */
    uint64_t peer_capacity; /* see peer_disks.h */
    int64_t peer_capacity_due_ms;
    bool is_crowded;  /* other files leave it less space than other owners */
    bool lacks_space; /* and that is about to run out */
};

struct upkeep_log *log_upkeep_of(const struct worker *worker);

/* Return NULL without a log. Any worker. */
static inline struct log *
log_of(const struct worker *worker)
{
    return atomic_load_explicit(&worker_shared(worker)->log,
                                memory_order_acquire);
}

static inline struct log_facts *
log_facts_of(const struct worker *worker)
{
    return &worker_shared(worker)->log_facts;
}

/* Return NULL without a ring. */
static inline struct sets *
log_sets_of(const struct worker *worker)
{
    const struct ring *ring = worker_ring(worker);

    return ring != NULL ? ring_sets(ring) : NULL;
}

/* Start over if the log has been closed, or replaced by this one. */
void log_upkeep_follow(struct worker *worker, const struct log *log);
/* End a job that the log has given up. */
void log_upkeep_drop_lost(struct worker *worker, const struct log_stats *stats);

/* Each begins a job if it can. Eviction and BGREWRITEAOF take the oldest
 * segment. */
void log_upkeep_begin_segment(struct worker *worker, struct log *log);
void log_upkeep_begin_all(struct worker *worker, struct log *log);
/* `below_id` is from log_walk_begin(). */
void log_upkeep_begin_walk(struct worker *worker, uint64_t below_id);
/* For INFO. */
void log_upkeep_note_rewrite(struct worker *worker);
void log_upkeep_note_rewrite_end(struct worker *worker);

/* Return true if the log was opened for a snapshot, and still lacks keys. */
bool log_upkeep_is_filling(const struct worker *worker);
/* Return true if a job is under way, or writers wait for one. Any worker. */
bool log_upkeep_is_due(const struct worker *worker, const struct log *log);
/* If it is time, leave the next slice to the steps. If writers may wait, do it
 * at once. */
void log_upkeep_continue(struct worker *worker, struct log *log);
/* Return true if more steps are wanted. */
bool log_upkeep_step(struct worker *worker);
/* Write the slots again whose changes found no space in the log. */
void log_upkeep_write_missed(struct worker *worker, struct log *log);

extern const struct service log_service; /* log_schedule.c */

#endif
