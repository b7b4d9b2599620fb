/*
 * indexes.h - the search indexes of one store: rows that follow its keys.
 *
 * Any thread may call these. All but indexes_follow() take only leaf locks.
 */
#ifndef STORAGE_INDEX_INDEXES_H
#define STORAGE_INDEX_INDEXES_H

#include "base/bytes.h"

struct store;

/* Have exactly the indexes with these schema encodings, which may repeat. The
 * caller orders its calls. indexes_follow() builds and frees the rows. */
void indexes_define(struct store *store, const struct bytes *encodings,
                    uint32_t count);

struct index_stats {
    uint64_t indexes;
    uint64_t rows, bytes;
    uint64_t pending_keys;    /* changes that the rows do not have yet */
    uint64_t pending_slots;   /* whose keys must all be read */
    uint64_t unindexed_slots; /* without memory for rows; searched slowly */
};

/* For this node's copies in one index, or in all if the encoding is empty. */
struct index_stats indexes_stats(const struct store *store,
                                 struct bytes encoding);

enum index_progress {
    INDEX_DONE,
    INDEX_MORE,
    INDEX_WAITING, /* for the disk or a lock; call again in a millisecond */
};

/* Budgets count units of about a nanosecond, and read no clock. */
enum { INDEX_STEP_BUDGET = 100000 };

/* Do one step of updating, compacting and freeing rows. No lock may be held. */
enum index_progress indexes_follow(struct store *store);
/* Call about every 100 ms, to try again where memory was lacking. */
void indexes_tick(struct store *store);

#endif
