/*
 * plain.h - which compressible values may stay plain.
 *
 * Up to half of maxmemory, all may. Above it, memory is *tight*: only hot
 * values may, within a twentieth of the data. The hottest may exceed that up to
 * two thirds of maxmemory. Any other new value is noted as an *arrival*,
 * and compressed when its slot is unlocked, or soon after (postponed.h).
 */
#ifndef STORAGE_STORE_COMPRESSION_PLAIN_H
#define STORAGE_STORE_COMPRESSION_PLAIN_H

#include "storage/store/state.h"

/* What a slot keeps until it is unlocked. */
struct plain_notes {
    struct buf arrivals;         /* u64 key hashes */
    struct decoded_copy *copies; /* owned; see compression.h */
};

/* Guarded by the slot's lock. */
struct plain_slot {
    struct plain_notes *notes; /* owned, or NULL */
    int64_t hot_bytes;         /* an estimate, which the hand renews */
};

static inline bool
plain_is_compressing(const struct store *store)
{
    return store->compression.is_on && store->tier == NULL;
}

static inline uint64_t
plain_used_bytes(const struct store *store)
{
    return heap_taken_bytes(store->heap) + (uint64_t)store->table_bytes +
           (uint64_t)store->evictor.other_bytes +
           store->compression.expected_bytes;
}

/* Return true if memory is tight, or would be with `more` bytes. */
static inline bool
plain_is_tight(const struct store *store, uint64_t more)
{
    uint64_t max_bytes = store->evictor.goal_bytes;

    return (max_bytes > 0 && plain_used_bytes(store) + more > max_bytes / 2) ||
           store->compression.is_forced;
}

/* Ask for a whole lap of the hand before anything is evicted or refused. */
static inline void
plain_require_lap(struct store *store)
{
    /* One more, because the hand may be in the middle of a slot. */
    if (store->compression.unswept_slots <= store->slot_count)
        store->compression.unswept_slots = store->slot_count + 1;
}

/* Return true if the object's form, size and prefix allow compression. A
 * value that is too short for LZ4 also needs training_wants(). */
bool plain_is_compressible(const struct store *store,
                           const struct object *object);
/* Return true if the entry is hot, and `more` bytes fit the hot share. */
bool plain_may_stay(const struct store *store, struct place place,
                    int64_t more);
/* Change the slot's part of the hot share, but not below zero. */
void plain_charge(struct store *store, uint32_t slot, int64_t bytes);
/* Return the part of an entry that is being deleted. */
void plain_refund(struct store *store, uint32_t slot, struct place place);
/* While memory is tight: an entry has a new object, `growth` bytes larger. */
void plain_note_arrival(struct store *store, const struct store_key *key,
                        struct place place, int64_t growth);
/* An entry has arrived compressed, perhaps less well than it was in memory. */
void plain_note_compressed(struct store *store, const struct store_key *key,
                           const struct object *object);

/* Return NULL if the slot has none. */
static inline struct plain_notes *
plain_notes(const struct store *store, uint32_t slot)
{
    const struct plain_slot *slots = store->compression.slots;

    return LIKELY(slots == NULL) ? NULL : slots[slot].notes;
}

struct plain_notes *plain_ensure_notes(struct store *store, uint32_t slot);
/* Count a compressed object that enters (1) or leaves (-1) the store. */
void plain_count_saving(struct store *store, const struct object *object,
                        int64_t sign);

#endif
