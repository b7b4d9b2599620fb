/*
 * checksum.h - the checksum of a value.
 *
 * It is the low 32 bits of the XOR of the XXH3 hashes of the value's 4 KiB
 * blocks. Each block after the first is mixed with its index. Digests and the
 * log contain it, so the definition is a format.
 */
#ifndef STORAGE_OBJECT_CHECKSUM_H
#define STORAGE_OBJECT_CHECKSUM_H

#include "base/bytes.h"

uint32_t checksum_of(struct bytes value);
/* The checksum is the XOR of this over adjacent, non-empty ranges that cover
 * the value. It reads nothing from `to` on. */
uint32_t checksum_of_range(struct bytes value, size_t from, size_t to);

#endif
