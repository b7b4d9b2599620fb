/*
 * compression.h - keep cold values compressed with LZ4.
 */
#ifndef STORE_COMPRESSION_H
#define STORE_COMPRESSION_H

#include "base/bytes.h"

struct found;
struct store;

/* Compress the entry's value. Return false if it is not eligible or would
 * shrink by less than an eighth. */
bool compression_compress(struct store *store, struct found *found);
/* Return NULL if the value is damaged or memory runs out. */
struct object *compression_decompress(struct store *store, struct found *found);
/* Decompress into `room` and set *size. Return false if the result exceeds
 * `most` bytes or does not match the checksum. */
bool compression_decode(struct bytes packed, uint32_t check, char *room,
                        uint32_t most, uint32_t *size);
/* Return true if the compressed value matches the checksum. */
bool compression_verify(struct bytes packed, uint32_t check);
/* Advance the hand and compress some cold values. No lock may be held. */
void compression_tick(struct store *store);
/* Estimate how much larger the values would be if none were compressed. It lags
 * by up to a lap of the hand. */
uint64_t compression_saved_bytes(const struct store *store);

#endif
