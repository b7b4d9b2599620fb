/*
 * index_state.h - the data structures of a store's indexes, for this folder.
 */
#ifndef STORAGE_INDEX_INDEX_STATE_H
#define STORAGE_INDEX_INDEX_STATE_H

#include "storage/index/key_reader.h"
#include "storage/index/prefix_table.h"
#include "storage/index/row_draft.h"
#include "storage/store/index_hook.h"
#include "storage/store/reclaim.h"

struct index {
    /* The follower reads this list without its lock. A dropped index keeps its
     * link, and is freed only after every slot has been unlocked once. */
    struct index *_Atomic next;
    struct schema *schema; /* owned */
    struct indexes *all;
    _Atomic bool has_work, is_dropped;
    struct row_table table;

    /* Under the table's lock: */
    struct slot_bitmap whole; /* slots in which a document may lack its row */
    uint32_t whole_count;
    uint32_t walk_slot; /* where the search for those documents continues */
    uint64_t walk_hash;
    uint64_t backlog; /* rows that it has added, and that are still due */
    bool lacks_memory, is_resting; /* the walk rests until the next tick */
    /* Failed rows are due again after a pause, which doubles. */
    uint32_t pause_ticks, waited_ticks;
    bool must_retry;

    /* The follower's: */
    struct key_reader reader;
    struct index *next_dropped;
    uint32_t passed_slots; /* since it was dropped */
};

struct indexes {
    struct index_hook hook; /* must be first */
    struct store *store;
    struct lock lock; /* for changes of the two lists; taken before a table's */
    struct index *_Atomic first;
    struct index *dropped;
    /* Hooks read it under any slot's lock, so old ones wait as indexes do. */
    struct prefix_table *_Atomic prefixes;
    struct prefix_table *retired;
    _Atomic bool has_work;

    /* One thread at a time is the follower, and owns the rest. */
    struct lock follower;
    uint32_t turn; /* the index with which its next step begins */
    struct prefix_table
        *expiring; /* retired ones, until all slots are passed */
    uint32_t passed_slots;
    struct row_drafter drafter;
};

/* Return NULL if the store has never had an index. */
static inline struct indexes *
indexes_of(const struct store *store)
{
    return (struct indexes *)store->index_hook;
}

/* The lock of the lists must be held. */
static inline struct index *
indexes_find(const struct indexes *all, struct bytes encoding)
{
    struct index *index = all->first;

    while (index != NULL && !bytes_equal(index->schema->encoding, encoding))
        index = index->next;
    return index;
}

static inline void
index_wake(struct index *index)
{
    if (!index->has_work) index->has_work = true;
    if (!index->all->has_work) index->all->has_work = true;
}

static inline bool
index_has_slot(const struct slot_bitmap *slots, uint32_t slot)
{
    return slots->words[slot / 64] >> slot % 64 & 1;
}

/* Return the first slot of the set from `slot` on, or SLOT_COUNT. */
static inline uint32_t
index_next_slot(const struct slot_bitmap *slots, uint32_t slot)
{
    for (; slot < SLOT_COUNT; slot = slot / 64 * 64 + 64) {
        uint64_t rest = slots->words[slot / 64] >> slot % 64;

        if (rest != 0) return slot + (uint32_t)__builtin_ctzll(rest);
    }
    return SLOT_COUNT;
}

/* ---- follow.c ---- */

/* The follower's visitor; its context is the index. */
uint32_t follow_visit(void *context, const struct key_visit *visit);
/* Free some of an index that nobody uses. Return true once it is gone. */
bool follow_free_index(struct index *index, uint32_t *budget);
/* Free a list of retired tables. */
void follow_free_prefixes(struct prefix_table *first);

#endif
