/*
 * The hash is Austin Appleby's MurmurHash64A. The estimator is from Otmar Ertl,
 * "New cardinality estimation algorithms for HyperLogLog sketches" (2017).
 *
 * A sparse sketch has many equivalent encodings. Runs are split and joined
 * where Redis does it, so the same commands give the same bytes.
 */
#include "storage/types/hll.h"

#include "base/err.h"
#include "base/simd.h"

#include <math.h>

enum {
    INDEX_BITS = 14,
    RANK_BITS = 64 - INDEX_BITS,
    VALUES = 64, /* that a register can have */
    AT_ENCODING = 4,
    AT_COUNT = 8,
    AT_STALE = 15,
    DENSE = 0,
    SPARSE = 1,
    SHORT_ZEROS_MAX = 64,
    RUN_VALUE_MAX = 32,
    RUN_LENGTH_MAX = 4,
    SPLIT_BYTES_MAX = 5, /* long zeros, a value, long zeros */
    JOIN_STEPS = 5,
};

struct bytes
hll_empty(void)
{
    return BYTES_LIT("HYLL\1\0\0\0\0\0\0\0\0\0\0\0\x7f\xff");
}

bool
hll_is_dense(struct bytes sketch)
{
    return sketch.data[AT_ENCODING] == DENSE;
}

bool
hll_is_sketch(struct bytes value)
{
    if (value.size < HLL_HEADER_BYTES || memcmp(value.data, "HYLL", 4) != 0)
        return false;
    return hll_is_dense(value) ? value.size == HLL_DENSE_BYTES
                               : value.data[AT_ENCODING] == SPARSE;
}

uint64_t
hll_murmur(struct bytes text, uint64_t seed)
{
    const uint64_t factor = UINT64_C(0xc6a4a7935bd1e995);
    uint64_t hash = seed ^ text.size * factor;
    size_t at;

    for (at = 0; text.size - at >= 8; at += 8) {
        uint64_t word = bytes_little(text.data + at, 8) * factor;

        hash = (hash ^ (word ^ word >> 47) * factor) * factor;
    }
    if (at < text.size)
        hash = (hash ^ bytes_little(text.data + at, text.size - at)) * factor;
    hash = (hash ^ hash >> 47) * factor;
    return hash ^ hash >> 47;
}

struct hll_register
hll_hash(struct bytes element)
{
    uint64_t hash = hll_murmur(element, 0xadc83b19);
    uint64_t rest = hash >> INDEX_BITS | UINT64_C(1) << RANK_BITS;

    return (struct hll_register){(uint32_t)(hash % HLL_REGISTERS),
                                 (uint8_t)(__builtin_ctzll(rest) + 1)};
}

/* ---- dense ---- */

bool
hll_plan_raise(struct bytes sketch, struct hll_register to,
               struct hll_patch *patch)
{
    uint32_t shift = to.index * 6 % 8;
    uint64_t bits;

    patch->offset = HLL_HEADER_BYTES + to.index * 6 / 8;
    patch->size = shift <= 2 ? 1 : 2;
    bits = (uint8_t)sketch.data[patch->offset];
    if (patch->size == 2) bits = bytes_little(sketch.data + patch->offset, 2);
    if ((bits >> shift) % VALUES >= to.value) return false;
    bits &= ~((uint64_t)(VALUES - 1) << shift);
    bytes_put_little(patch->bytes, bits | (uint64_t)to.value << shift, 2);
    return true;
}

bool
hll_plan_stale(struct bytes sketch, struct hll_patch *patch)
{
    uint8_t top = (uint8_t)sketch.data[AT_STALE];

    *patch = (struct hll_patch){AT_STALE, 1, {(char)(top | 0x80)}};
    return top < 0x80;
}

void
hll_mark_stale(struct buf *sketch)
{
    struct hll_patch patch;

    if (hll_plan_stale(buf_bytes(sketch), &patch))
        sketch->data[patch.offset] = patch.bytes[0];
}

static enum hll_result
raise_dense(struct buf *sketch, struct hll_register to)
{
    struct hll_patch patch;

    if (!hll_plan_raise(buf_bytes(sketch), to, &patch)) return HLL_UNCHANGED;
    memcpy(sketch->data + patch.offset, patch.bytes, patch.size);
    return HLL_CHANGED;
}

/* Eight registers fill six bytes. To give each a byte, a word is split into
 * halves, quarters and eighths. These masks select the lower parts. */
#define LOW_HALF UINT64_C(0x0000000000ffffff)
#define LOW_QUARTERS UINT64_C(0x00000fff00000fff)
#define LOW_EIGHTHS UINT64_C(0x003f003f003f003f)

static ALWAYS_INLINE void
merge_dense_body(uint8_t *registers, const char *sketch)
{
    const uint64_t tops = UINT64_MAX / 0xff * 0x80;
    /* Each word begins two bytes early, so the last one ends with the sketch.
     */
    const char *at = sketch + HLL_HEADER_BYTES - 2;

    for (uint32_t i = 0; i < HLL_REGISTERS; i += SIMD_BYTES, at += 24) {
        simd_words from = {bytes_little(at, 8), bytes_little(at + 6, 8),
                           bytes_little(at + 12, 8), bytes_little(at + 18, 8)};
        simd_words to, gain, rises;

        from = (from >> 16 & LOW_HALF) | from >> 40 << 32;
        from = (from & LOW_QUARTERS) | (from >> 12 & LOW_QUARTERS) << 16;
        from = (from & LOW_EIGHTHS) | (from >> 6 & LOW_EIGHTHS) << 8;
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
        for (uint32_t word = 0; word < SIMD_WORDS; word++)
            from[word] = __builtin_bswap64(from[word]);
#endif
        memcpy(&to, registers + i, SIMD_BYTES);
        gain = (from | tops) - to; /* a byte keeps its top bit if from >= to */
        rises = gain & tops;
        to += gain & (rises - (rises >> 7));
        memcpy(registers + i, &to, SIMD_BYTES);
    }
}

SIMD_FUNCTION(merge_dense, (uint8_t * registers, const char *sketch),
              (registers, sketch))

enum hll_result
hll_set_dense(struct buf *sketch, const uint8_t registers[HLL_REGISTERS])
{
    char *at;

    if (buf_reserve(sketch, HLL_DENSE_BYTES) != ERR_OK) return HLL_NO_MEMORY;
    sketch->data[AT_ENCODING] = DENSE;
    sketch->used = HLL_DENSE_BYTES;
    at = sketch->data + HLL_HEADER_BYTES;
    for (uint32_t i = 0; i < HLL_REGISTERS; i += 8, at += 6) {
        uint64_t word = bytes_little((const char *)registers + i, 8);

        word = (word & LOW_EIGHTHS) | (word >> 8 & LOW_EIGHTHS) << 6;
        word = (word & LOW_QUARTERS) | (word >> 16 & LOW_QUARTERS) << 12;
        /* The buffer has space for the two bytes that the last word adds. */
        bytes_put_little(at, (word & LOW_HALF) | word >> 32 << 24, 8);
    }
    return HLL_CHANGED;
}

/* ---- sparse ---- */

struct run {
    uint32_t length, bytes;
    uint8_t value;
};

/* Return false at the end of the sketch, or if the run is cut short. */
static inline bool
read_run(struct bytes sketch, size_t at, struct run *run)
{
    uint32_t code;

    if (at >= sketch.size) return false;
    code = (uint8_t)sketch.data[at];
    if (code >= 0x80) {
        *run = (struct run){(code & 3) + 1, 1, (uint8_t)((code >> 2 & 31) + 1)};
    } else if (code < 0x40) {
        *run = (struct run){code + 1, 1, 0};
    } else {
        if (at + 1 == sketch.size) return false;
        code = (code & 0x3f) << 8 | (uint8_t)sketch.data[at + 1];
        *run = (struct run){code + 1, 2, 0};
    }
    return true;
}

/* Return the number of bytes written; an empty run takes none. */
static size_t
write_run(char *out, uint8_t value, uint32_t length)
{
    if (length == 0) return 0;
    if (value > 0) {
        out[0] = (char)(0x80 | (value - 1u) << 2 | (length - 1));
    } else if (length <= SHORT_ZEROS_MAX) {
        out[0] = (char)(length - 1);
    } else {
        out[0] = (char)(0x40 | (length - 1) >> 8);
        out[1] = (char)((length - 1) & 0xff);
        return 2;
    }
    return 1;
}

/* The buffer must have space for the result. */
static void
splice(struct buf *sketch, size_t at, size_t old_size, struct bytes with)
{
    memmove(sketch->data + at + with.size, sketch->data + at + old_size,
            sketch->used - at - old_size);
    memcpy(sketch->data + at, with.data, with.size);
    sketch->used = sketch->used - old_size + with.size;
}

/* Join neighbouring runs of one value, for a few runs from `at` on. */
static void
join_runs(struct buf *sketch, size_t at)
{
    struct run run, next;
    uint32_t step;

    for (step = 0; step < JOIN_STEPS; step++) {
        char joined[2];

        if (!read_run(buf_bytes(sketch), at, &run)) return;
        if (run.value > 0 && read_run(buf_bytes(sketch), at + 1, &next) &&
            next.value == run.value &&
            run.length + next.length <= RUN_LENGTH_MAX) {
            (void)write_run(joined, run.value, run.length + next.length);
            splice(sketch, at, 2, bytes_of(joined, 1));
        } else {
            at += run.bytes;
        }
    }
}

enum hll_result
hll_make_dense(struct buf *sketch)
{
    uint8_t registers[HLL_REGISTERS] = {0};

    if (hll_is_dense(buf_bytes(sketch))) return HLL_UNCHANGED;
    if (!hll_merge(registers, buf_bytes(sketch))) return HLL_CORRUPT;
    return hll_set_dense(sketch, registers);
}

static enum hll_result
raise_as_dense(struct buf *sketch, struct hll_register to)
{
    enum hll_result result = hll_make_dense(sketch);

    if (result == HLL_CHANGED) (void)raise_dense(sketch, to);
    return result;
}

enum hll_result
hll_raise(struct buf *sketch, struct hll_register to, uint64_t sparse_max_bytes)
{
    size_t at = HLL_HEADER_BYTES, previous = at, size;
    uint32_t before = to.index; /* registers of the run that precede it */
    char split[SPLIT_BYTES_MAX];
    struct run run;

    if (hll_is_dense(buf_bytes(sketch))) return raise_dense(sketch, to);
    if (to.value > RUN_VALUE_MAX) return raise_as_dense(sketch, to);
    for (;;) {
        if (!read_run(buf_bytes(sketch), at, &run)) return HLL_CORRUPT;
        if (before < run.length) break;
        before -= run.length;
        previous = at;
        at += run.bytes;
    }
    if (run.value >= to.value) return HLL_UNCHANGED;
    size = write_run(split, run.value, before);
    size += write_run(split + size, to.value, 1);
    size += write_run(split + size, run.value, run.length - before - 1);
    if (size > run.bytes && sketch->used + size - run.bytes > sparse_max_bytes)
        return raise_as_dense(sketch, to);
    if (buf_reserve(sketch, size) != ERR_OK) return HLL_NO_MEMORY;
    splice(sketch, at, run.bytes, bytes_of(split, size));
    join_runs(sketch, previous);
    return HLL_CHANGED;
}

/* ---- counting ---- */

static inline void
raise_to(uint8_t *to, uint32_t value)
{
    *to = *to < value ? (uint8_t)value : *to;
}

bool
hll_merge(uint8_t registers[HLL_REGISTERS], struct bytes sketch)
{
    uint32_t index = 0, i;
    struct run run;
    size_t at;

    if (hll_is_dense(sketch)) {
        merge_dense(registers, sketch.data);
        return true;
    }
    for (at = HLL_HEADER_BYTES; read_run(sketch, at, &run); at += run.bytes) {
        if (run.length > HLL_REGISTERS - index) return false;
        for (i = 0; run.value > 0 && i < run.length; i++)
            raise_to(&registers[index + i], run.value);
        index += run.length;
    }
    return at == sketch.size && index == HLL_REGISTERS;
}

/* The correction for empty registers: x + sum of x^(2^k) * 2^(k-1). */
static double
sigma(double x)
{
    double sum = x, weight = 1, before;

    if (x == 1) return HUGE_VAL;
    do {
        before = sum;
        x *= x;
        sum += x * weight;
        weight *= 2;
    } while (sum != before);
    return sum;
}

/* The correction for saturated registers. */
static double
tau(double x)
{
    double sum = 1 - x, weight = 1, before;

    if (x == 0 || x == 1) return 0;
    do {
        before = sum;
        x = sqrt(x);
        weight /= 2;
        sum -= (1 - x) * (1 - x) * weight;
    } while (sum != before);
    return sum / 3;
}

static int64_t
estimate_histogram(const uint32_t histogram[VALUES])
{
    const double alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    const double m = HLL_REGISTERS;
    double sum = m * tau((m - histogram[RANK_BITS + 1]) / m), count;
    uint32_t value;

    for (value = RANK_BITS; value >= 1; value--)
        sum = (sum + histogram[value]) / 2;
    sum += m * sigma(histogram[0] / m);
    if (sum == 0) return INT64_MAX;
    count = round(alpha * m * m / sum);
    return count < 0x1p63 ? (int64_t)count : INT64_MAX;
}

int64_t
hll_estimate(const uint8_t registers[HLL_REGISTERS])
{
    uint32_t histogram[VALUES] = {0}, i;

    for (i = 0; i < HLL_REGISTERS; i++)
        histogram[registers[i] % VALUES]++;
    return estimate_histogram(histogram);
}

bool
hll_cached_count(struct bytes sketch, int64_t *count)
{
    *count = (int64_t)bytes_little(sketch.data + AT_COUNT, 8);
    return *count >= 0;
}

bool
hll_count(struct bytes sketch, int64_t *count)
{
    uint32_t histogram[VALUES] = {0}, index = 0;
    size_t at = HLL_HEADER_BYTES;
    struct run run;

    if (hll_is_dense(sketch)) {
        uint8_t registers[HLL_REGISTERS] = {0};

        merge_dense(registers, sketch.data);
        *count = hll_estimate(registers);
        return true;
    }
    for (; index <= HLL_REGISTERS && read_run(sketch, at, &run);
         at += run.bytes) {
        histogram[run.value] += run.length;
        index += run.length;
    }
    if (at != sketch.size || index != HLL_REGISTERS) return false;
    *count = estimate_histogram(histogram);
    return true;
}
