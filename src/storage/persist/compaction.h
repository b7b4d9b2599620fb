/*
 * compaction.h - append the live contents of the oldest segment to the log
 * again, so that the segment can be deleted.
 */
#ifndef STORAGE_PERSIST_COMPACTION_H
#define STORAGE_PERSIST_COMPACTION_H

#include "base/buf.h"
#include "storage/log/log.h"
#include "storage/store/store.h"

struct found;

enum { COMPACTION_SEEN = 4096 };

struct compaction {
    struct log_reader reader;
    bool evicts_disk_values; /* evict keys whose value is only in this segment,
                                if the policy allows */
    int64_t wall_ms;         /* for those evictions */
    bool must_end; /* from log_clean_bytes(): an END frame is required */
    bool has_begun;
    /* A first pass that copies nothing. compaction_step() clears it. */
    bool is_surveying;
    /* A survey adds the keys to evict (nominees.h); borrowed. */
    struct buf *nominees;
    bool is_out_of_sync;  /* a copy awaits repair, so each is added twice */
    bool awaits_nominees; /* pause at such a key instead of copying it */
    int64_t nominated_ms; /* set by the caller; 0: there were none */
    bool lacks_room;   /* the log cannot take a large value yet: retry later */
    bool is_blocked;   /* by a slow command, a nominee or flushed keys */
    bool is_relogging; /* a large collection is being written (relog.h) */
    bool
        is_damaged; /* something could not be read or copied: rewrite the log */
    uint64_t bytes; /* appended so far */
    uint64_t loading_place;  /* of the collection that is being read for it */
    uint32_t loading_steps;  /* that have waited for it */
    uint32_t reclaim_budget; /* flushed entries that this step may still free */
    /* For thinning.h: */
    uint64_t thinned_id; /* 0: it is the oldest segment */
    uint64_t cost;       /* bytes that the survey expects to append */
    bool is_declined;    /* the segment must stay as it is */
    struct log_frame last_mark, last_step_mark;
    uint64_t seen[COMPACTION_SEEN]; /* some keys that are counted or deleted */
};

static inline bool
compaction_must_pause(const struct compaction *compaction)
{
    return compaction->lacks_room || compaction->is_relogging ||
           compaction->is_blocked;
}

/* Process about `bytes` more of the segment. Return true at its end. No slot
 * lock may be held. */
bool compaction_step(struct store *store, struct compaction *compaction,
                     struct bytes segment, uint64_t bytes);

/* For thinning.h. Both return the bytes appended. */
/* Append the entry again. The frame's payload is its object, or empty. The slot
 * must be locked. */
uint64_t compaction_keep_entry(struct store *store,
                               struct compaction *compaction,
                               struct found *found,
                               const struct log_frame *frame);
/* Append what is live of a frame. No slot lock may be held. */
uint64_t compaction_keep(struct store *store, struct compaction *compaction,
                         const struct log_frame *frame, uint64_t place);

#endif
