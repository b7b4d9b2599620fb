#include "storage/store/compression/sample.h"

#include "base/hash.h"
#include "storage/object/codec.h"

enum { HELD_OUT_SHARE = 5 };

static uint32_t
count_of(const struct pieces *pieces)
{
    return (uint32_t)(pieces->sizes.used / sizeof(size_t));
}

static const size_t *
sizes_of(const struct pieces *pieces)
{
    return (const void *)pieces->sizes.data;
}

static void
add_piece(struct pieces *pieces, const char *data, size_t size)
{
    buf_must_add(&pieces->text, data, size);
    buf_must_add(&pieces->sizes, &size, sizeof(size));
}

static void
clear_pieces(struct pieces *pieces)
{
    buf_deinit(&pieces->text);
    buf_deinit(&pieces->sizes);
}

/* Programs write their kinds of value in turns, so every n-th would be biased.
 */
static uint64_t
scatter(uint64_t index, uint64_t range)
{
    return hash_mix(index, range) % range;
}

void
sample_add(struct sample *sample, struct bytes value, uint64_t source)
{
    size_t size = min_u64(value.size, SAMPLE_PIECE_BYTES);
    bool is_held_out = scatter(sample->new_count++, HELD_OUT_SHARE) == 0;

    add_piece(is_held_out ? &sample->held_out : &sample->taught, value.data,
              size);
    sample->new_bytes += size;
    sample->sources |= source;
}

struct dictionary *
sample_train(const struct sample *sample)
{
    const struct pieces *taught = &sample->taught;

    if (count_of(taught) == 0) return NULL;
    return dictionary_train(buf_bytes(&taught->text), sizes_of(taught),
                            count_of(taught), sample->sources);
}

uint64_t
sample_measure(const struct sample *sample, struct dictionaries *all,
               const struct dictionary *dictionary)
{
    const char *at = sample->held_out.text.data;
    char out[2 * SAMPLE_PIECE_BYTES];
    uint64_t total = 0;

    for (uint32_t i = 0; i < count_of(&sample->held_out); i++) {
        struct bytes value = bytes_of(at, sizes_of(&sample->held_out)[i]);
        size_t size = 0;

        if (dictionary != NULL)
            size =
                dictionaries_encode(all, dictionary, value, out, sizeof(out));
        if (size > codec_most_dictionary_bytes(value.size)) size = 0;
        if (size == 0 && value.size >= CODEC_VALUE_MIN)
            size = codec_encode(value, out, codec_most_bytes(value.size));
        total += size > 0 ? size : value.size;
        at += value.size;
    }
    return total;
}

void
sample_carry_over(struct sample *sample, size_t bytes)
{
    const struct pieces *taught = &sample->taught;
    struct sample next = {.sources = sample->sources};
    const char *at = taught->text.data;

    for (uint32_t i = 0; i < count_of(taught); at += sizes_of(taught)[i++]) {
        if (scatter(i, taught->text.used) < bytes)
            add_piece(&next.taught, at, sizes_of(taught)[i]);
    }
    sample_clear(sample);
    *sample = next;
}

void
sample_clear(struct sample *sample)
{
    clear_pieces(&sample->taught);
    clear_pieces(&sample->held_out);
    *sample = (struct sample){0};
}
