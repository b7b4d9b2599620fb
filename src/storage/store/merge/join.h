/*
 * join.h - the pure merge function for strings, counters and deletions.
 *
 * A key's state has three parts:
 *
 *     base     a stamp with a string, a number or nothing (deleted or expired)
 *     shares   of a counter; only those born at or above the base's stamp count
 *     expiry   counts only at or above the base's stamp
 *
 * Each part merges to a maximum, so the join is commutative, associative and
 * idempotent. The slot's floor acts as one more empty base. Shares on a string
 * treat it as its integer value, or as 0.
 *
 * At equal stamps and equal numeric value, a number outranks a string, and a
 * string outranks nothing.
 */
#ifndef STORAGE_STORE_MERGE_JOIN_H
#define STORAGE_STORE_MERGE_JOIN_H

#include "storage/object/cells.h"
#include "storage/object/record.h"
#include "storage/version/counter.h"

/* Storage for the counter that a join computes. */
struct join_buffer {
    uint8_t left[COUNTER_BYTES_MAX], right[COUNTER_BYTES_MAX];
    uint8_t out[2 * COUNTER_BYTES_MAX];
};

/* `object` may be NULL. If it is not readable, the value must not be used. */
struct cells cells_of_object(const struct object *object);
/* For a counter, `room` must hold COUNTER_BYTES_MAX bytes. */
struct cells cells_of_record(const struct record *record, uint8_t *room);

/* If the result would have too many shares, the oldest are folded. Its base is
 * then newer than both others and the floor. */
void cells_join(const struct cells *a, const struct cells *b,
                struct stamp floor, struct join_buffer *room,
                struct cells *out);
/* Join only the expiries, on the base that `out` already has. */
void cells_join_expiry(struct cells *out, const struct cells *a,
                       const struct cells *b);

/* The total order of bases: negative, zero or positive. */
int cells_compare(const struct cells *a, const struct cells *b);
/* Return true for different values with the same stamp, which indicates a
 * fault. */
bool cells_contradict(const struct cells *a, const struct cells *b);
/* Ignores the vectors. */
bool cells_equal(const struct cells *a, const struct cells *b);
struct stamp cells_newest(const struct cells *cells);

/* Turn an expired value into its tombstone. */
void cells_end_expired(struct cells *cells);
/* The stamp of the tombstone that the object leaves when it expires. */
struct stamp cells_tombstone_stamp(const struct object *object);

#endif
