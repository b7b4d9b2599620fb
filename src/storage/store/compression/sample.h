/*
 * sample.h - the values from which the next dictionary is trained.
 *
 * Part of a sample is carried over to the next, so that a dictionary for a new
 * kind of value still suits the earlier kinds. Not thread-safe.
 */
#ifndef STORAGE_STORE_COMPRESSION_SAMPLE_H
#define STORAGE_STORE_COMPRESSION_SAMPLE_H

#include "base/buf.h"
#include "storage/object/dictionary.h"

enum { SAMPLE_PIECE_BYTES = 4096 }; /* from the start of a longer value */

struct pieces {
    struct buf text;  /* end to end */
    struct buf sizes; /* size_t each */
};

/* Zeroed memory is an empty sample. */
struct sample {
    struct pieces taught, held_out;
    uint64_t sources;
    size_t new_bytes, new_count; /* since sample_carry_over() */
};

void sample_add(struct sample *sample, struct bytes value, uint64_t source);
/* Return NULL on failure. */
struct dictionary *sample_train(const struct sample *sample);
/* Return the space that the new values which were held out of the training take
 * with a dictionary, or with LZ4 if it is NULL. */
uint64_t sample_measure(const struct sample *sample, struct dictionaries *all,
                        const struct dictionary *dictionary);
/* Keep about `bytes`, evenly chosen. */
void sample_carry_over(struct sample *sample, size_t bytes);
void sample_clear(struct sample *sample);

#endif
