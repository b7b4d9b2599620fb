/*
 * distance.h - the exact distance between two vectors, in double precision.
 */
#ifndef STORAGE_QUERY_DISTANCE_H
#define STORAGE_QUERY_DISTANCE_H

#include "storage/query/schema.h"

/* Both are values of the field. L2 is squared, IP is 1 minus the product, and
 * COSINE is 1 for a zero vector. The result is infinite after an overflow. */
double distance_exact(const struct schema_field *field, const char *one,
                      const char *other);
/* Convert `count` elements of a vector, starting at `first`. */
void distance_decode(enum schema_element element, const char *vector,
                     size_t first, size_t count, double *out);

#endif
