/*
 * compaction.h - append the live contents of the oldest segment to the log
 * again, so that the segment can be deleted.
 */
#ifndef PERSIST_COMPACTION_H
#define PERSIST_COMPACTION_H

#include "base/buf.h"
#include "log/log.h"
#include "store/store.h"

struct compaction {
    struct log_reader reader;
    bool evicts_disk_values; /* evict keys whose value is only in this segment,
                                if the policy allows */
    int64_t wall_ms;         /* for those evictions */
    bool must_end; /* from log_clean_bytes(): an END frame is required */
    bool has_begun;
    /* A first pass that copies nothing. compaction_step() clears it. */
    bool is_surveying;
    /* A survey adds the keys that only another node may evict; borrowed. */
    struct buf *nominees;
    bool awaits_nominees; /* pause at such a key instead of copying it */
    int64_t nominated_ms; /* for the caller */
    bool lacks_room;   /* the log cannot take a large value yet: retry later */
    bool is_blocked;   /* by a slow command, or by a nominee */
    bool is_relogging; /* a large collection is being written (relog.h) */
    bool
        is_damaged; /* something could not be read or copied: rewrite the log */
    uint64_t bytes; /* appended so far */
};

/* Process about `bytes` more of the segment. Return true at its end. No slot
 * lock may be held. */
bool compaction_step(struct store *store, struct compaction *compaction,
                     struct bytes segment, uint64_t bytes);

#endif
