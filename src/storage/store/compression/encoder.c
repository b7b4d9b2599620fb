/*
 * zstd takes two to three times the CPU of LZ4. A long value that LZ4 shrinks
 * to a quarter has little left to save, so it stays with LZ4.
 */
#include "storage/store/compression/encoder.h"

#include "base/memory.h"
#include "storage/object/codec.h"
#include "storage/store/compression/flood.h"
#include "storage/store/compression/training.h"
#include "storage/store/rules.h"
#include "storage/store/state.h"

enum { LONG_BYTES = 2048, AMPLE_RATIO = 4, FRAME_BYTES = 64 };

static bool
is_lz4_enough(size_t plain, size_t encoded)
{
    return plain >= LONG_BYTES && encoded > 0 && encoded <= plain / AMPLE_RATIO;
}

static size_t
capacity_for(struct bytes value)
{
    return value.size + value.size / 128 + FRAME_BYTES;
}

static size_t
most_bytes(const struct store *store, struct bytes value)
{
    return store->compression.is_forced ? capacity_for(value)
                                        : codec_most_bytes(value.size);
}

static void
try_lz4(const struct store *store, struct bytes value, struct encoded *out)
{
    if (value.size >= CODEC_VALUE_MIN || store->compression.is_forced)
        out->size = codec_encode(value, out->data, most_bytes(store, value));
}

/* Leaves `out` as it is if there is no dictionary. */
static void
try_dictionary(struct store *store, struct bytes value, size_t most,
               struct encoded *out)
{
    struct dictionaries *all = store->compression.dictionaries;

    out->dictionary = dictionaries_hold_current(all);
    if (out->dictionary == 0) return;
    out->size = codec_encode_with(all, out->dictionary, value, out->data,
                                  capacity_for(value));
    if (out->size > most && !store->compression.is_forced) out->size = 0;
    codec_set_interim(out->data, training_is_urgent(store));
}

/* Return true if LZ4 must do for now. Where it saves less than a third, the
 * dictionary saves too much more. */
static bool
encode_in_flood(struct store *store, struct bytes value, struct encoded *out)
{
    if (value.size < CODEC_VALUE_MIN) return false;
    flood_count(store, value.size);
    if (!flood_is_on(store)) return false;
    out->size = codec_encode(value, out->data, value.size - value.size / 3);
    return out->size > 0;
}

void
encoder_encode(struct store *store, const struct object *object,
               enum encoder_purpose purpose, struct encoded *out)
{
    struct bytes value = object_value(object);
    bool is_wanted = purpose == ENCODE_AGAIN
                         ? training_has_use(store)
                         : training_wants(store, object, value);
    bool is_lz4_first = !is_wanted || (value.size >= LONG_BYTES &&
                                       training_expects_lz4(store, object));
    bool shrinks;

    out->size = out->dictionary = 0;
    out->data = capacity_for(value) <= sizeof(out->small)
                    ? out->small
                    : mem_try(capacity_for(value));
    if (out->data == NULL) return;
    if (purpose == ENCODE_TO_STORE && is_wanted &&
        encode_in_flood(store, value, out))
        return;
    if (is_lz4_first) {
        try_lz4(store, value, out);
        if (is_wanted)
            training_note_lz4(store, object,
                              is_lz4_enough(value.size, out->size));
        if (is_lz4_enough(value.size, out->size)) return;
        if (out->size > 0 && purpose == ENCODE_TO_MEASURE) return;
        if (!is_wanted && !(out->size > 0 && training_has_use(store))) return;
    }
    shrinks = out->size > 0 || purpose == ENCODE_AGAIN;
    try_dictionary(store, value,
                   shrinks ? codec_most_bytes(value.size)
                           : codec_most_dictionary_bytes(value.size),
                   out);
    if (out->size == 0 && (shrinks || !is_lz4_first))
        try_lz4(store, value, out);
    if (purpose != ENCODE_TO_MEASURE) training_note(store, object, out->size);
}

void
encoder_release(struct store *store, struct encoded *encoded)
{
    dictionaries_refer(store->compression.dictionaries, encoded->dictionary,
                       -1);
    if (encoded->data != encoded->small) mem_free(encoded->data);
}

bool
encoder_is_retired(const struct store *store, const struct object *object)
{
    const struct dictionaries *all = store->compression.dictionaries;

    return all != NULL &&
           dictionaries_is_retired(all, codec_dictionary(object));
}

bool
encoder_is_outdated(const struct store *store, const struct object *object)
{
    const struct dictionaries *all = store->compression.dictionaries;
    uint32_t number = codec_dictionary(object);
    bool may_gain;

    if (encoder_is_retired(store, object)) return true;
    if (!training_has_use(store)) return false;
    may_gain = number == 0 ? !is_lz4_enough(codec_value_bytes(object),
                                            object_value(object).size)
                           : codec_is_interim(object) &&
                                 number != dictionaries_current(all);
    return may_gain && !(rules_for_key(store, object_key(object)) &
                         STORE_RULE_UNCOMPRESSED);
}
