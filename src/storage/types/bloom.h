/*
 * bloom.h - a scalable Bloom filter.
 *
 * A filter is a series of layers. When the last is full, a larger one with half
 * its error rate is added, so that the rates sum to less than the filter's.
 *
 * The hash and the *dump* are those of Redis's filters, which can therefore be
 * imported and exported. A dump is a header and the bytes of all layers:
 *
 *     header  u64 items | u32 layers | u32 options | u32 expansion | layer...
 *     layer   u64 bytes | u64 bits | u64 items | f64 error rate |
 *             f64 bits per item | u32 probes | u64 capacity | u8 log2 of bits
 *
 * The collection has the header under the empty name. The bytes are in blocks,
 * named by their big-endian u32 number. Missing bytes are zero, so a new layer
 * costs nothing to replicate, and a new item a patch of one byte per probe.
 */
#ifndef STORAGE_TYPES_BLOOM_H
#define STORAGE_TYPES_BLOOM_H

#include "base/buf.h"
#include "storage/types/collection.h"

enum {
    /* With its header it fits a string, in which backups carry it. */
    BLOOM_BYTES_MAX = 511 * 1024 * 1024,
    BLOOM_OLD_BYTES_MAX = 256 * 1024 * 1024, /* see nest_limits.has_old_rules */
    BLOOM_LAYERS_MAX = 1000,
    BLOOM_BATCH = 64,
};

struct bloom_header {
    uint64_t items;
    uint32_t layer_count, options, expansion;
};

struct bloom_layer {
    uint64_t bytes, bits, items, capacity;
    double error, bits_per_item;
    uint32_t probes;
    uint8_t log2_bits; /* 0 unless the size was rounded to a power of two */
};

enum { BLOOM_HEADER_BYTES = 20, BLOOM_LAYER_BYTES = 53 };

/* ---- dumps ---- */

void bloom_put_header(struct buf *out, const struct bloom_header *header);
void bloom_put_layer(struct buf *out, const struct bloom_layer *layer);
struct bloom_header bloom_header_of(struct bytes dump);
struct bloom_layer bloom_layer_of(struct bytes dump, uint32_t index);

/* Sums over the layers. */
struct bloom_totals {
    uint64_t header_bytes, bytes, items, capacity;
    uint32_t layer_count;
    uint32_t expansion; /* 0: it does not scale */
};

/* Check the header at the start of `dump`. Return NULL or why it is useless. */
const char *bloom_check(struct bytes dump, struct bloom_totals *out);
/* Append the filter's header. */
void bloom_dump_header(const struct collection *filter, struct buf *out);
/* Append bytes of the layers. Return false without memory. */
WARN_UNUSED bool bloom_dump_bytes(const struct collection *filter,
                                  uint64_t offset, size_t size,
                                  struct buf *out);
/* Give an empty collection a header that has been checked. */
void bloom_load_header(struct collection *filter, struct bytes header);
void bloom_load_bytes(struct collection *filter, uint64_t offset,
                      struct bytes bytes);

/* ---- filters; `bytes_max` limits the size of all layers ---- */

struct bloom_options {
    double error;       /* between 0 and 1 */
    uint64_t capacity;  /* at least 1 */
    uint32_t expansion; /* 0: do not scale */
};

enum bloom_outcome { BLOOM_PRESENT, BLOOM_ADDED, BLOOM_FULL, BLOOM_TOO_LARGE };

/* Return false if the filter would be too large. */
bool bloom_create(struct collection *filter,
                  const struct bloom_options *options, uint64_t bytes_max);
/* Look up 1 to BLOOM_BATCH items, and return a bit for each, from the lowest.
 * An empty collection contains nothing, and its totals are 0. */
uint64_t bloom_contains(const struct collection *filter,
                        const struct bytes *items, uint32_t count);
struct bloom_totals bloom_totals(const struct collection *filter);
/* Reserve space in the change set. Return true if adding `count` items then
 * cannot run out of memory, and so needs no snapshot to roll back to. */
bool bloom_expect_items(struct collection *filter, uint64_t count);
enum bloom_outcome bloom_add(struct collection *filter, struct bytes item,
                             uint64_t bytes_max);

#endif
