/*
 * coarse.h - vectors in two bits per dimension, which rule out most rows.
 *
 * A scan of vectors runs at the speed of memory, and these codes are a quarter
 * of those in quantized.h. Their bound is loose but certain. Embeddings share a
 * direction, so the codes are relative to a centre: the mean of the first ones.
 */
#ifndef STORAGE_INDEX_COARSE_H
#define STORAGE_INDEX_COARSE_H

#include "storage/index/quantized.h"

struct coarse_centre;
struct coarse_code;
struct coarse_target;

/* Return true if codes pay for this field, on this processor. */
bool coarse_suits(const struct schema_field *field);
size_t coarse_bytes(const struct schema_field *field);

/* A centre or target is released with mem_free(), and NULL without memory. */
struct coarse_centre *coarse_centre_new(const struct schema_field *field);
/* Make a code from a fine one. Return false if the vector has no direction, or
 * if the centre still needed it. One thread at a time may call this. */
bool coarse_encode(struct coarse_centre *centre, const char *fine,
                   struct coarse_code *code);
/* Return NULL too if the target has no direction, or there are no codes yet. */
struct coarse_target *coarse_target_new(const struct coarse_centre *centre,
                                        const struct quantized_target *fine);

struct coarse_row {
    const struct coarse_code *code, *next; /* the second is prefetched */
    double least; /* the result: a lower bound of distance_exact() */
    int32_t product;
};

void coarse_bound(const struct coarse_target *target, struct coarse_row *rows,
                  uint32_t count);

#endif
