/*
 * Copies and arrivals belong to the slot's lock, as every object pointer does.
 * So commands, followers, repairs and loaders need no code of their own, and a
 * new value is logged and sent plain before it is compressed.
 */
#include "store/compression/compression.h"

#include "base/memory.h"
#include "object/codec.h"
#include "store/compression/plain.h"
#include "store/databases.h"
#include "store/entry.h"
#include "store/lookup.h"
#include "store/slot.h"

enum {
    STACK_BYTES = 16 * 1024,
    COPIES_MAX = 1024, /* in one slot; further values are expanded in place */
};

struct decoded_copy {
    struct decoded_copy *next;
    uint64_t id;
    uint64_t object[];
};

static size_t
most_encoded_bytes(struct bytes value)
{
    return value.size - value.size / 8;
}

bool
compression_would_pay(const struct object *object)
{
    struct bytes value = object_value(object);
    char *out = mem_try(value.size);
    bool pays =
        out == NULL || codec_encode(value, out, most_encoded_bytes(value)) > 0;

    mem_free(out);
    return pays;
}

bool
compression_compress(struct store *store, struct found *found)
{
    const struct object *object = place_object(found->place);
    struct bytes value = object_value(object);
    char small[STACK_BYTES], *out = small;
    size_t size = store->compression.is_forced ? 2 * value.size + 32
                                               : most_encoded_bytes(value);
    bool is_compressed;

    if (!plain_is_compressible(store, object)) return false;
    if (size > sizeof(small)) out = mem_try(size);
    if (out == NULL) return false;
    size = codec_encode(value, out, size);
    is_compressed = size > 0 && entry_convert(store, found, FORM_COMPRESSED,
                                              bytes_of(out, size)) != NULL;
    if (out != small) mem_free(out);
    return is_compressed;
}

static struct object *
object_in(struct decoded_copy *copy)
{
    return (void *)copy->object;
}

static struct decoded_copy *
decode(struct store *store, const struct found *found)
{
    const struct object *object = place_object(found->place);
    struct decoded_copy *copy =
        mem_try(sizeof(*copy) + codec_plain_bytes(object));

    if (copy != NULL && codec_expand(object, object_in(copy))) return copy;
    mem_free(copy);
    store_note_unreadable(
        store, lookup_key_of(store, slot_index(store, found->slot), object));
    return NULL;
}

struct object *
compression_expand(struct store *store, struct found *found)
{
    struct decoded_copy *copy = decode(store, found);
    struct object *object;

    if (copy == NULL) return NULL;
    object =
        entry_convert(store, found, FORM_PLAIN, object_value(object_in(copy)));
    mem_free(copy);
    return object;
}

/* The header and key hold the stamps and the checksum, so any change shows. */
static uint64_t
id_of(const struct store *store, const struct object *object)
{
    return hash_bytes(&store->hash_key,
                      bytes_of(object, (size_t)(object_value(object).data -
                                                (const char *)object)));
}

struct object *
compression_copy(struct store *store, struct found *found)
{
    struct plain_notes *notes =
        plain_ensure_notes(store, slot_index(store, found->slot));
    const struct object *object = place_object(found->place);
    uint64_t id = id_of(store, object);
    struct decoded_copy *copy;
    uint32_t count = 0;

    for (copy = notes->copies; copy != NULL; copy = copy->next, count++) {
        if (copy->id == id &&
            bytes_equal(object_vector(object_in(copy)), object_vector(object)))
            return object_in(copy);
    }
    if (count == COPIES_MAX) return compression_expand(store, found);
    copy = decode(store, found);
    if (copy == NULL) return NULL;
    /* A wide header has no other use for this byte. */
    if (object_in(copy)->flags & OBJECT_WIDE) object_in(copy)->value_short = 1;
    copy->id = id;
    copy->next = notes->copies;
    notes->copies = copy;
    return object_in(copy);
}

void
compression_drop_copies(struct store *store, uint32_t slot)
{
    struct plain_notes *notes = plain_notes(store, slot);

    while (notes != NULL && notes->copies != NULL) {
        struct decoded_copy *copy = notes->copies;

        notes->copies = copy->next;
        mem_free(copy);
    }
}

NOINLINE void
compression_finish(struct store *store, uint32_t slot)
{
    struct plain_notes *notes = plain_notes(store, slot);
    uint64_t hash;

    if (notes == NULL) return;
    compression_drop_copies(store, slot);
    /* Flushed entries are no longer counted, and must not be replaced. */
    if (notes->arrivals.used > 0 && store->dbs[slot].has_flushed) {
        plain_require_lap(store);
        notes->arrivals.used = 0;
    }
    for (size_t at = 0; at < notes->arrivals.used; at += sizeof(hash)) {
        struct found found;

        memcpy(&hash, notes->arrivals.data + at, sizeof(hash));
        found = lookup_by_hash(store, slot, hash);
        if (found.place.bucket != NULL)
            (void)compression_compress(store, &found);
    }
    buf_deinit(&notes->arrivals);
    mem_free(notes);
    store->compression.slots[slot].notes = NULL;
}

void
store_compress_cold(struct store *store, bool compresses)
{
    store->compression.is_on = compresses;
}

void
compression_expect(struct store *store, uint64_t bytes)
{
    atomic_store_explicit(&store->compression.expected_bytes, bytes,
                          memory_order_relaxed);
}

void
compression_hold_back(struct store *store, bool holds, int64_t wall_ms)
{
    enum { RECENT_MS = 120 * 1000 }; /* two laps of the hand */
    int64_t since_ms = store->compression.recent_ms;

    if (!holds) {
        if (since_ms == 0) return;
        store->compression.recent_ms = 0;
        plain_require_lap(store);
    } else if (since_ms == 0 || since_ms > wall_ms) {
        store->compression.recent_ms = wall_ms;
    } else if (since_ms < wall_ms - RECENT_MS) {
        store->compression.recent_ms = wall_ms - RECENT_MS;
    }
}

void
compression_force(struct store *store)
{
    store->compression.is_on = true;
    store->compression.is_forced = true;
    store->compression.least_bytes = 1;
}

bool
compression_is_on(const struct store *store)
{
    return plain_is_compressing(store);
}

/* A damaged size can make a sum negative. */
static uint64_t
at_least_zero(int64_t bytes)
{
    return bytes > 0 ? (uint64_t)bytes : 0;
}

uint64_t
compression_saved_bytes(const struct store *store)
{
    return at_least_zero(store->compression.saved_bytes);
}

uint64_t
compression_unlogged_bytes(const struct store *store)
{
    return at_least_zero(store->compression.unlogged_saved_bytes);
}
