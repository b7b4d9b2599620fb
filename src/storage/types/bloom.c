#include "storage/types/bloom.h"

#include "base/err.h"
#include "bus/wire.h"
#include "storage/types/hll.h"
#include "storage/types/layout.h"

#include <math.h>

enum option {
    EXACT_SIZE = 1,
    WIDE_HASH = 4,
    NO_SCALING = 8,
    OPTIONS_KNOWN = 15
};

enum {
    BLOCK_BYTES = 512,
    PROBES_MAX = 1100, /* what the smallest double needs */
    LAYER_COUNT_AT = 8,
    LAYER_ITEMS_AT = 16,
    FLOOR_BITS_MAX = 1 << 17,
    /* In a change set: a new block, its padding and a byte. */
    PROBE_OPERATION_BYTES = 24,
    SPARE_OPERATION_BYTES =
        128, /* operation_write() asks for more than it uses */
};

#define HEADER_NAME BYTES_LIT("")
/* The formula for the size is exact only for large filters, independent probes
 * and a fractional number of them. */
#define SIZE_MARGIN 1.05

/* ---- headers ---- */

static void
put_double(struct buf *out, double value)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof(bits));
    wire_put_u64(out, bits);
}

static double
read_double(struct wire_reader *reader)
{
    uint64_t bits = wire_u64(reader);
    double value;

    memcpy(&value, &bits, sizeof(value));
    return value;
}

void
bloom_put_header(struct buf *out, const struct bloom_header *header)
{
    wire_put_u64(out, header->items);
    wire_put_u32(out, header->layer_count);
    wire_put_u32(out, header->options);
    wire_put_u32(out, header->expansion);
}

void
bloom_put_layer(struct buf *out, const struct bloom_layer *layer)
{
    wire_put_u64(out, layer->bytes);
    wire_put_u64(out, layer->bits);
    wire_put_u64(out, layer->items);
    put_double(out, layer->error);
    put_double(out, layer->bits_per_item);
    wire_put_u32(out, layer->probes);
    wire_put_u64(out, layer->capacity);
    wire_put_u8(out, layer->log2_bits);
}

struct bloom_header
bloom_header_of(struct bytes dump)
{
    struct wire_reader reader = wire_reader(dump);
    struct bloom_header header;

    header.items = wire_u64(&reader);
    header.layer_count = wire_u32(&reader);
    header.options = wire_u32(&reader);
    header.expansion = wire_u32(&reader);
    return header;
}

static uint32_t
layer_offset(uint32_t index)
{
    return BLOOM_HEADER_BYTES + index * BLOOM_LAYER_BYTES;
}

struct bloom_layer
bloom_layer_of(struct bytes dump, uint32_t index)
{
    struct wire_reader reader = wire_reader(dump);
    struct bloom_layer layer;

    (void)wire_take(&reader, layer_offset(index));
    layer.bytes = wire_u64(&reader);
    layer.bits = wire_u64(&reader);
    layer.items = wire_u64(&reader);
    layer.error = read_double(&reader);
    layer.bits_per_item = read_double(&reader);
    layer.probes = wire_u32(&reader);
    layer.capacity = wire_u64(&reader);
    layer.log2_bits = wire_u8(&reader);
    return layer;
}

static bool
layer_is_valid(const struct bloom_layer *layer)
{
    return layer->bits > 0 && (layer->bits - 1) / 8 < layer->bytes &&
           (layer->log2_bits == 0 ||
            (layer->log2_bits < 64 &&
             layer->bits == UINT64_C(1) << layer->log2_bits)) &&
           layer->probes > 0 && layer->probes <= PROBES_MAX &&
           layer->error > 0 && layer->error < 1 && layer->capacity > 0 &&
           (layer->capacity | layer->items) >> 48 == 0;
}

const char *
bloom_check(struct bytes dump, struct bloom_totals *out)
{
    struct bloom_header header = bloom_header_of(dump);
    uint32_t i;

    *out = (struct bloom_totals){0};
    if (header.layer_count == 0 || header.layer_count > BLOOM_LAYERS_MAX ||
        dump.size < layer_offset(header.layer_count))
        return "the Bloom filter is malformed";
    if (!(header.options & WIDE_HASH) || header.options > OPTIONS_KNOWN)
        return "the Bloom filter uses another hash function";
    for (i = 0; i < header.layer_count; i++) {
        struct bloom_layer layer = bloom_layer_of(dump, i);

        if (!layer_is_valid(&layer)) return "the Bloom filter is malformed";
        if (layer.bytes > BLOOM_BYTES_MAX - out->bytes)
            return "the Bloom filter exceeds 511 MiB";
        out->bytes += layer.bytes;
        out->items += layer.items;
        out->capacity += layer.capacity;
    }
    out->header_bytes = layer_offset(header.layer_count);
    out->layer_count = header.layer_count;
    out->expansion = header.options & NO_SCALING ? 0 : header.expansion;
    return NULL;
}

/* Return the header. A damaged one gives no layers. */
static struct bytes
open_header(const struct collection *filter, struct bloom_totals *totals)
{
    struct element element = {.value = HEADER_NAME};

    (void)collection_find(filter, HEADER_NAME, &element);
    if (bloom_check(element.value, totals) != NULL)
        *totals = (struct bloom_totals){0};
    return element.value;
}

struct bloom_totals
bloom_totals(const struct collection *filter)
{
    struct bloom_totals totals;

    (void)open_header(filter, &totals);
    return totals;
}

static void
patch_number(struct collection *filter, uint32_t offset, uint64_t number,
             size_t size)
{
    char bytes[8];

    bytes_put_little(bytes, number, 8);
    collection_patch(filter, 0, offset, bytes_of(bytes, size));
}

/* The stored total is not kept up to date. */
void
bloom_dump_header(const struct collection *filter, struct buf *out)
{
    struct bloom_totals totals;
    struct bytes header = open_header(filter, &totals);

    if (totals.layer_count == 0) return;
    wire_put_u64(out, totals.items);
    buf_must_add(out, header.data + 8, totals.header_bytes - 8);
}

void
bloom_load_header(struct collection *filter, struct bytes header)
{
    (void)collection_put(
        filter, &(struct element){.name = HEADER_NAME, .value = header});
}

/* ---- blocks ---- */

struct block {
    char number[4];
    struct element element;
    struct tree_cursor cursor;
    bool exists;
};

static void
find_block(const struct collection *filter, uint64_t offset, struct block *out)
{
    bytes_put_little(out->number,
                     __builtin_bswap32((uint32_t)(offset / BLOCK_BYTES)), 4);
    out->element = (struct element){.name = bytes_of(out->number, 4),
                                    .value = BYTES_LIT("")};
    out->exists =
        tree_find(&filter->elements,
                  &(struct tree_key){.name = out->element.name}, &out->cursor);
    if (out->exists)
        out->element.value = tree_pair(tree_entry(&out->cursor)).value;
}

static uint8_t
byte_in(const struct block *block, uint64_t offset)
{
    struct bytes value = block->element.value;

    offset %= BLOCK_BYTES;
    return offset < value.size ? (uint8_t)value.data[offset] : 0;
}

/* A new block is padded to `size`. If it grew bit by bit, it would move its
 * leaf each time. */
static void
write_in(struct collection *filter, struct block *block, uint64_t offset,
         struct bytes bytes, uint32_t size)
{
    uint32_t at = (uint32_t)(offset % BLOCK_BYTES);
    uint64_t rank;

    if (block->exists) {
        collection_patch_at(filter, &block->cursor, at, bytes);
        return;
    }
    rank = tree_rank(&block->cursor);
    (void)collection_put(filter, &block->element);
    if (size > 0) collection_patch(filter, rank, size, BYTES_LIT(""));
    collection_patch(filter, rank, at, bytes);
}

bool
bloom_dump_bytes(const struct collection *filter, uint64_t offset, size_t size,
                 struct buf *out)
{
    if (buf_reserve(out, size) != ERR_OK) return false;
    while (size > 0) {
        size_t at = offset % BLOCK_BYTES,
               count = min_u64(size, BLOCK_BYTES - at);
        struct block block;
        struct bytes stored;

        find_block(filter, offset, &block);
        stored = block.element.value;
        memset(out->data + out->used, 0, count);
        if (at < stored.size)
            memcpy(out->data + out->used, stored.data + at,
                   min_u64(count, stored.size - at));
        out->used += count;
        offset += count;
        size -= count;
    }
    return true;
}

void
bloom_load_bytes(struct collection *filter, uint64_t offset, struct bytes bytes)
{
    static const char zeros[BLOCK_BYTES];

    while (bytes.size > 0) {
        size_t count = min_u64(bytes.size, BLOCK_BYTES - offset % BLOCK_BYTES);
        struct block block;

        find_block(filter, offset, &block);
        if (block.exists || memcmp(bytes.data, zeros, count) != 0)
            write_in(filter, &block, offset, bytes_of(bytes.data, count), 0);
        offset += count;
        bytes = bytes_of(bytes.data + count, bytes.size - count);
    }
}

/* ---- items ---- */

struct probes {
    uint64_t first, stride;
};

static struct probes
probes_of(struct bytes item)
{
    uint64_t first = hll_murmur(item, UINT64_C(0xc6a4a7935bd1e995));

    return (struct probes){first, hll_murmur(item, first)};
}

static uint64_t
bit_of(struct probes probes, const struct bloom_layer *layer, uint32_t index)
{
    return (probes.first + index * probes.stride) % layer->bits;
}

static_assert((int)BLOOM_BATCH <= (int)TREE_PROBES_MAX, "a probe for each");

/* Return those of the `wanted` items that the layer has; both are bit masks.
 * `start` is the offset of its bytes. The rounds take ever more probes of each
 * item, because the first ones rule out most absent items. */
static uint64_t
layer_contains(const struct collection *filter, const struct bloom_layer *layer,
               uint64_t start, const struct probes *items, uint64_t wanted)
{
    struct tree_probe reads[TREE_PROBES_MAX];
    uint8_t item_of[TREE_PROBES_MAX], shifts[TREE_PROBES_MAX];

    for (uint32_t from = 0, to; from < layer->probes && wanted != 0;
         from = to) {
        uint32_t fit = TREE_PROBES_MAX / (uint32_t)__builtin_popcountll(wanted);
        uint32_t count = 0, i;

        to =
            (uint32_t)min_u64(from + min_u64(2 * from + 1, fit), layer->probes);
        for (uint64_t left = wanted; left != 0; left &= left - 1) {
            uint8_t item = (uint8_t)__builtin_ctzll(left);

            for (i = from; i < to; i++, count++) {
                uint64_t bit = bit_of(items[item], layer, i);
                uint64_t offset = start + bit / 8;

                reads[count].number = (uint32_t)(offset / BLOCK_BYTES);
                reads[count].offset = offset % BLOCK_BYTES;
                shifts[count] = bit % 8;
                item_of[count] = item;
            }
        }
        tree_probe(&filter->elements, reads, count);
        for (i = 0; i < count; i++)
            wanted &=
                ~((uint64_t)(~reads[i].byte >> shifts[i] & 1) << item_of[i]);
    }
    return wanted;
}

static void
layer_add(struct collection *filter, const struct bloom_layer *layer,
          uint64_t start, struct probes probes)
{
    struct block block;
    uint32_t i;

    for (i = 0; i < layer->probes; i++) {
        uint64_t bit = bit_of(probes, layer, i), offset = start + bit / 8;
        uint8_t old, byte;

        find_block(filter, offset, &block);
        old = byte_in(&block, offset);
        byte = (uint8_t)(old | 1u << bit % 8);
        if (byte != old)
            write_in(filter, &block, offset, bytes_of(&byte, 1),
                     bit / 8 + BLOCK_BYTES <= layer->bytes ? BLOCK_BYTES : 0);
    }
}

static uint64_t
contains(const struct collection *filter, struct bytes header,
         const struct bloom_totals *totals, const struct probes *items,
         uint32_t count)
{
    uint64_t start = totals->bytes, all = UINT64_MAX >> (64 - count), found = 0;
    uint32_t i;

    for (i = totals->layer_count; i > 0 && found != all; i--) {
        struct bloom_layer layer = bloom_layer_of(header, i - 1);

        start -= layer.bytes;
        found |= layer_contains(filter, &layer, start, items, all & ~found);
    }
    return found;
}

uint64_t
bloom_contains(const struct collection *filter, const struct bytes *items,
               uint32_t count)
{
    struct probes probes[BLOOM_BATCH];
    struct bloom_totals totals;
    struct bytes header = open_header(filter, &totals);

    ASSERT(count > 0 && count <= BLOOM_BATCH);
    for (uint32_t i = 0; i < count; i++)
        probes[i] = probes_of(items[i]);
    return contains(filter, header, &totals, probes, count);
}

/*
 * Size a layer, or return false if it needs more than `bytes_max`.
 *
 * All probes of an item derive from two numbers. About one item in `bits` has a
 * stride that repeats a few positions, and two items share both numbers with a
 * chance of 1 in `bits` squared. A small layer is enlarged until both are rare.
 * An odd number of bytes leaves fewer such strides.
 */
static bool
plan_layer(double capacity, double error, uint64_t bytes_max,
           struct bloom_layer *out)
{
    double per_item = -log(error) / (M_LN2 * M_LN2);
    double bits = capacity * per_item * SIZE_MARGIN + 64;
    double least =
        fmin(1 / error + sqrt(64 * capacity / error), FLOOR_BITS_MAX);

    if (bits < least) bits = least;
    if (error <= 0 || capacity >= 0x1p48 || bits / 8 + 2 > (double)bytes_max)
        return false;
    *out = (struct bloom_layer){.bytes = (uint64_t)ceil(bits / 8) | 1,
                                .capacity = (uint64_t)capacity,
                                .error = error,
                                .bits_per_item = per_item,
                                .probes = (uint32_t)ceil(M_LN2 * per_item)};
    out->bits = 8 * out->bytes;
    return true;
}

bool
bloom_create(struct collection *filter, const struct bloom_options *options,
             uint64_t bytes_max)
{
    bool scales = options->expansion > 0;
    struct bloom_header header = {.layer_count = 1,
                                  .options = EXACT_SIZE | WIDE_HASH |
                                             (scales ? 0 : NO_SCALING),
                                  .expansion = scales ? options->expansion : 2};
    struct bloom_layer layer;
    struct buf dump = {0};

    if (!plan_layer((double)options->capacity,
                    scales ? options->error / 2 : options->error,
                    min_u64(bytes_max, BLOOM_BYTES_MAX), &layer))
        return false;
    bloom_put_header(&dump, &header);
    bloom_put_layer(&dump, &layer);
    bloom_load_header(filter, buf_bytes(&dump));
    buf_deinit(&dump);
    return true;
}

/* Replace *last with a new layer, and update the totals. */
static bool
add_layer(struct collection *filter, struct bloom_totals *totals,
          uint64_t bytes_max, struct bloom_layer *last)
{
    struct buf encoded = {0};

    if (totals->layer_count == BLOOM_LAYERS_MAX || totals->bytes > bytes_max ||
        !plan_layer((double)last->capacity * totals->expansion, last->error / 2,
                    bytes_max - totals->bytes, last))
        return false;
    bloom_put_layer(&encoded, last);
    collection_patch(filter, 0, layer_offset(totals->layer_count),
                     buf_bytes(&encoded));
    buf_deinit(&encoded);
    patch_number(filter, LAYER_COUNT_AT, ++totals->layer_count, 4);
    totals->bytes += last->bytes;
    return true;
}

/* The blocks and the header are too small for their allocation to fail. */
bool
bloom_expect_items(struct collection *filter, uint64_t count)
{
    struct buf *operations = filter->change->ops;
    struct bloom_totals totals;
    struct bytes header = open_header(filter, &totals);
    struct bloom_layer last;

    if (operations == NULL || totals.layer_count == 0) return true;
    last = bloom_layer_of(header, totals.layer_count - 1);
    return last.items + count <= last.capacity &&
           buf_reserve(operations,
                       count * (last.probes + 1) * PROBE_OPERATION_BYTES +
                           SPARE_OPERATION_BYTES) == ERR_OK;
}

enum bloom_outcome
bloom_add(struct collection *filter, struct bytes item, uint64_t bytes_max)
{
    struct probes probes = probes_of(item);
    struct bloom_totals totals;
    struct bytes header = open_header(filter, &totals);
    struct bloom_layer last;

    if (totals.layer_count == 0) return BLOOM_FULL;
    if (contains(filter, header, &totals, &probes, 1)) return BLOOM_PRESENT;
    last = bloom_layer_of(header, totals.layer_count - 1);
    if (last.items >= last.capacity) {
        if (totals.expansion == 0) return BLOOM_FULL;
        if (!add_layer(filter, &totals, min_u64(bytes_max, BLOOM_BYTES_MAX),
                       &last))
            return BLOOM_TOO_LARGE;
    }
    layer_add(filter, &last, totals.bytes - last.bytes, probes);
    patch_number(filter, layer_offset(totals.layer_count - 1) + LAYER_ITEMS_AT,
                 last.items + 1, 8);
    return BLOOM_ADDED;
}
