/*
 * recovery.h - rebuild the store from the commit log at startup.
 *
 * Several threads can recover at once, each for its own slots. The frames of
 * one slot must be applied in log order.
 */
#ifndef STORAGE_PERSIST_RECOVERY_H
#define STORAGE_PERSIST_RECOVERY_H

#include "storage/log/log.h"
#include "storage/store/store.h"

/* Call before and after recovery, without any slot lock. */
void recovery_begin(struct store *store, uint32_t threads);
void recovery_end(struct store *store);

/* One thread's share of the work. */
struct recovery {
    uint32_t part, parts; /* it takes the slots with slot % parts == part */
    bool
        leaves_values; /* leave values on disk, to save memory for newer ones */
    uint64_t frames, bytes;
    uint64_t unknown; /* intact frames that could not be understood */
    bool is_full;     /* memory ran out */
    const struct store_key *key; /* the next frame's recovery_key(), or NULL */
    const struct log_reader *footer; /* that is being applied; may be NULL */
    struct assembly *assemblies;     /* collection_recovery.h */
    /* Called without a lock whenever the data has grown by 1 MiB, also within a
     * group. May be NULL. */
    void (*make_room)(struct store *store);
    int64_t least_bytes; /* of data, since the last such call */
};

/* Call after the last frame. */
void recovery_deinit(struct recovery *recovery);

/* Return true if any part of the frame belongs to this thread. */
bool recovery_wants(const struct store *store, const struct recovery *recovery,
                    const struct log_frame *frame);
/* Get the key of an OBJECT frame, for prefetching. Return false for other
 * frames. */
bool recovery_key(const struct store *store, const struct log_frame *frame,
                  struct store_key *key);
/* Apply a frame that `reader` returned. */
void recovery_apply(struct store *store, struct recovery *recovery,
                    const struct log_reader *reader,
                    const struct log_frame *frame, int64_t wall_ms);
/* Apply a frame from within a SHORT. Requires the disk tier. */
void recovery_apply_footer(struct store *store, struct recovery *recovery,
                           const struct log_frame *frame, int64_t wall_ms);

#endif
