/*
 * A bucket has the notes of eight keys, newest first. A note is one word:
 *
 *     12 bits of the key's hash | 32 of a hash of its version | 20 of age
 *
 * The age is the time from the last edit to that version, in milliseconds. A
 * note stays true for good, so threads that race can only lose one.
 */
#include "storage/store/collections/last_edit.h"

#include "base/memory.h"
#include "storage/store/lookup.h"

enum { BUCKETS = 8192, WAYS = 8, AGE_MAX = (1 << 20) - 1, KEY_SHIFT = 52 };

struct last_edits {
    _Atomic uint64_t buckets[BUCKETS][WAYS];
};

static uint64_t
tag_of(const struct store_key *key, const struct object *object)
{
    return key->hash >> KEY_SHIFT << KEY_SHIFT |
           (hash_mix(key->hash, object_version(object)) >> 32) * (AGE_MAX + 1);
}

int64_t
last_edit_ms(const struct store *store, const struct store_key *key,
             const struct object *object)
{
    const struct last_edits *notes =
        store->ring != NULL ? store->ring->last_edits : NULL;
    uint64_t tag = tag_of(key, object);

    for (uint32_t i = 0; notes != NULL && i < WAYS; i++) {
        uint64_t age_ms = notes->buckets[key->hash % BUCKETS][i] ^ tag;

        if (age_ms <= AGE_MAX)
            return stamp_wall_ms(object->stamp) - (int64_t)age_ms;
    }
    return stamp_wall_ms(object->stamp);
}

static struct last_edits *
ensure_notes(struct ring *ring)
{
    struct last_edits *notes, *none = NULL;

    if (ring->last_edits != NULL) return ring->last_edits;
    notes = mem_must_zero(sizeof(*notes));
    if (!atomic_compare_exchange_strong(&ring->last_edits, &none, notes))
        mem_free(notes);
    return ring->last_edits;
}

void
last_edit_keep(struct store *store, const struct store_key *key,
               int64_t edited_ms)
{
    struct found found = lookup_key(store, key);
    const struct object *object;
    _Atomic uint64_t *bucket;
    uint64_t note;

    if (store->ring == NULL || store->origin != store ||
        found.place.bucket == NULL)
        return;
    object = place_object(found.place);
    bucket = ensure_notes(store->ring)->buckets[key->hash % BUCKETS];
    note =
        tag_of(key, object) |
        min_u64((uint64_t)(stamp_wall_ms(object->stamp) - edited_ms), AGE_MAX);
    for (uint32_t i = 0; i < WAYS; i++) {
        uint64_t older = bucket[i];

        atomic_store_explicit(&bucket[i], note, memory_order_relaxed);
        if ((older ^ key->hash) >> KEY_SHIFT == 0) break;
        note = older;
    }
}
