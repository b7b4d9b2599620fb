/*
 * hll.h - HyperLogLog sketches in Redis's string format.
 *
 *     "HYLL" | u8 encoding | 3 unused bytes | u64 cached count | registers
 *
 * The count is little endian; its top bit marks it as stale. There are 16,384
 * registers. Encoding 0 (dense) packs them at six bits each, least significant
 * bit first. Encoding 1 (sparse) is a sequence of runs:
 *
 *     00llllll            l + 1 zeros
 *     01llllll llllllll   l + 1 zeros
 *     1vvvvvll            l + 1 registers of value v + 1
 *
 * Clients can store any bytes under a key. Check hll_is_sketch() first; the
 * other functions report malformed runs.
 */
#ifndef STORAGE_TYPES_HLL_H
#define STORAGE_TYPES_HLL_H

#include "base/buf.h"

enum {
    HLL_REGISTERS = 16384,
    HLL_HEADER_BYTES = 16,
    HLL_DENSE_BYTES = HLL_HEADER_BYTES + HLL_REGISTERS * 6 / 8,
};

struct hll_register {
    uint32_t index;
    uint8_t value;
};

/* Replacement bytes for part of a sketch. */
struct hll_patch {
    uint32_t offset, size;
    char bytes[2];
};

enum hll_result { HLL_UNCHANGED, HLL_CHANGED, HLL_CORRUPT, HLL_NO_MEMORY };

struct bytes hll_empty(void);
bool hll_is_sketch(struct bytes value);
bool hll_is_dense(struct bytes sketch);
/* MurmurHash64A, which Bloom filters use too. */
uint64_t hll_murmur(struct bytes text, uint64_t seed);
/* Return the register that an element raises, and the value it gives it. */
struct hll_register hll_hash(struct bytes element);

/* Return true if the patch is needed to raise a register of a dense sketch. */
bool hll_plan_raise(struct bytes sketch, struct hll_register to,
                    struct hll_patch *patch);
/* Return true if the patch is needed to mark the cached count as stale. */
bool hll_plan_stale(struct bytes sketch, struct hll_patch *patch);

/* Raise a register. A sparse sketch becomes dense if it would grow beyond
 * `sparse_max_bytes` or cannot hold the value. */
enum hll_result hll_raise(struct buf *sketch, struct hll_register to,
                          uint64_t sparse_max_bytes);
enum hll_result hll_make_dense(struct buf *sketch);
/* Replace all registers, and keep the rest of the header. */
enum hll_result hll_set_dense(struct buf *sketch,
                              const uint8_t registers[HLL_REGISTERS]);
void hll_mark_stale(struct buf *sketch);

/* Raise `registers` to those of the sketch. Return false if it is corrupt. */
bool hll_merge(uint8_t registers[HLL_REGISTERS], struct bytes sketch);
/* Return false if the cached count is stale. */
bool hll_cached_count(struct bytes sketch, int64_t *count);
int64_t hll_estimate(const uint8_t registers[HLL_REGISTERS]);
/* Estimate one sketch. Return false if it is corrupt. */
bool hll_count(struct bytes sketch, int64_t *count);

#endif
