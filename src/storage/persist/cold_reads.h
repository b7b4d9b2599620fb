/*
 * cold_reads.h - background reads of values on disk that no client has asked
 * for.
 *
 * Any thread queues a read. A worker starts it at the end of its turn
 * (node/storage/fetch.c). A read promises nothing: if it fails or the key
 * moves, its owner loads the value as usual, which may wait for the disk.
 */
#ifndef STORAGE_PERSIST_COLD_READS_H
#define STORAGE_PERSIST_COLD_READS_H

#include "storage/object/record.h"
#include "storage/persist/disk_tier.h"

struct cold_read {
    struct cold_read *next; /* in its queue */
    struct store_key key;
    struct disk_extent extent;
    bool is_private; /* into `data`, and not into the store */
    _Atomic bool is_done;
    _Atomic uint32_t holders;
    struct buf data;
    char name[];
};

/* ---- for who needs a value; the slot must be locked where one is named ----
 */

/* Return NULL if the value is not on disk, the queue is full, or no worker
 * serves it. A value in one piece of at most `private_max` bytes is read
 * privately. */
struct cold_read *cold_reads_begin(struct store *store, uint32_t slot,
                                   uint64_t hash, uint32_t private_max);
/* Read a part of one segment privately, for all values in it. Needs no lock. */
struct cold_read *cold_reads_begin_range(struct store *store, uint64_t place,
                                         uint32_t bytes);
/* Add a holder, which must release the read too. Accepts NULL. */
static inline struct cold_read *
cold_reads_share(struct cold_read *read)
{
    if (read != NULL) read->holders++;
    return read;
}
static inline bool
cold_reads_is_pending(const struct cold_read *read)
{
    return read != NULL && !read->is_done;
}
/* Like overwrite_export(), if a private read has the key's present value. The
 * record borrows from the read, which may be NULL. */
bool cold_reads_export(struct store *store, const struct cold_read *read,
                       uint32_t slot, uint64_t hash, struct record *record);
/* Release a read, which goes on if it is pending. Accepts NULL. */
void cold_reads_end(struct store *store, struct cold_read *read);
/* Return true if reads that are not needed yet should wait. */
bool cold_reads_are_many(const struct store *store);
/* Another owner has read the key. Load its value if that happens again soon.
 * Return true if its header is paged, so that a lookup may wait for the disk.
 */
bool cold_reads_warm(struct store *store, uint32_t slot, uint64_t hash);

/* ---- for workers ---- */

/* Return the next read to start, or NULL. The first call opens the queue. */
struct cold_read *cold_reads_next(struct store *store);
/* End such a read. `data` is empty after a failure. */
void cold_reads_finish(struct store *store, struct cold_read *read,
                       struct bytes data);

#endif
