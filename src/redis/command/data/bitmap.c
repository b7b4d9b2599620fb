/*
 * Strings as arrays of bits. Bit 0 is the most significant bit of byte 0.
 */
#include "base/number.h"
#include "base/simd.h"
#include "redis/command/data.h"
#include "redis/command/data/string_patch.h"
#include "storage/store/compression/compression.h"

/* The bit argument's offset, or the error. */
static bool
offset_arg(struct cmd_call *call, uint32_t at, int64_t *offset)
{
    if (number_parse_int(call->args[at], offset) && *offset >= 0 &&
        (*offset >> 3) < data_max_bytes(call)) {
        return true;
    }
    reply_error(call->reply,
                "ERR bit offset is not an integer or out of range");
    return false;
}

static bool
bit_at(struct bytes text, int64_t offset)
{
    size_t byte = (size_t)(offset >> 3);

    if (byte >= text.size) return false;
    return ((unsigned char)text.data[byte] >> (7 - (offset & 7)) & 1) != 0;
}

static void
run_setbit(struct cmd_call *call)
{
    char scratch[OBJECT_TEXT_ROOM];
    struct bytes text = {NULL, 0};
    struct object *object;
    int64_t offset, bit;
    size_t byte;
    bool old;

    if (!offset_arg(call, 2, &offset)) return;
    if (!number_parse_int(call->args[3], &bit) || bit < 0 || bit > 1) {
        reply_error(call->reply, "ERR bit is not an integer or out of range");
        return;
    }
    object = cmd_peek(call, &call->key);
    if (object != NULL) {
        if (!data_is_text(call, object)) return;
        text = object_text(object, scratch);
    }
    byte = (size_t)(offset >> 3);
    old = bit_at(text, offset);
    if (byte >= text.size || old != (bit == 1)) {
        int mask = 0x80 >> (offset & 7);
        int had = byte < text.size ? text.data[byte] : 0;
        char value = (char)(bit == 1 ? had | mask : had & ~mask);

        if (!string_patch_once(call, &call->key, object, byte,
                               bytes_of(&value, 1)))
            return;
    } else {
        data_mark_raw(call);
    }
    reply_int(call->reply, old);
}

static void
run_getbit(struct cmd_call *call)
{
    char scratch[OBJECT_TEXT_ROOM];
    struct object *object;
    int64_t offset;
    bool bit = false;

    if (!offset_arg(call, 2, &offset)) return;
    object = cmd_read(call, &call->key);
    if (object != NULL) {
        if (!data_is_text(call, object)) return;
        bit = bit_at(object_text(object, scratch), offset);
    }
    reply_int(call->reply, bit);
}

/* ---- BITCOUNT, BITPOS ---- */

static uint64_t
load_word(const char *at) /* big endian: bit 0 is on top */
{
    uint64_t word;

    memcpy(&word, at, sizeof(word));
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    word = __builtin_bswap64(word);
#endif
    return word;
}

/* Add the set bits of whole vectors to *count. Each byte counts its own. */
static ALWAYS_INLINE void
count_vectors_body(const char *at, size_t vectors, int64_t *count)
{
    enum { SUMMED_MAX = UINT8_MAX / 8 };
    const uint64_t ones = UINT64_MAX / 0xff, pairs = UINT64_MAX / 0xffff;

    while (vectors > 0) {
        simd_words sums = {0}, bits;

        for (size_t left = min_u64(vectors, SUMMED_MAX); left > 0; left--) {
            memcpy(&bits, at, SIMD_BYTES);
            bits -= bits >> 1 & 0x55 * ones;
            bits = (bits & 0x33 * ones) + (bits >> 2 & 0x33 * ones);
            sums += (bits + (bits >> 4)) & 0x0f * ones;
            at += SIMD_BYTES;
            vectors--;
        }
        sums = (sums & 0xff * pairs) + (sums >> 8 & 0xff * pairs);
        *count +=
            (int64_t)((sums[0] + sums[1] + sums[2] + sums[3]) * pairs >> 48);
    }
}

SIMD_FUNCTION(count_vectors, (const char *at, size_t vectors, int64_t *count),
              (at, vectors, count))

/* Set bits among first .. last, which are within the text. */
static int64_t
count_bits(struct bytes text, int64_t first, int64_t last)
{
    size_t at = (size_t)(first >> 3), end = (size_t)(last >> 3);
    int64_t count = 0;
    unsigned int edge;

    ASSERT(first <= last && end < text.size);
    /* whole bytes first, then take away what sticks out at both ends */
    edge = (unsigned char)text.data[at] & ~(0xffu >> (first & 7));
    count -= __builtin_popcount(edge);
    edge = (unsigned char)text.data[end] & (0x7fu >> (last & 7));
    count -= __builtin_popcount(edge);
    count_vectors(text.data + at, (end - at) / SIMD_BYTES, &count);
    for (at = end - (end - at) % SIMD_BYTES; at <= end; at++)
        count += __builtin_popcount((unsigned char)text.data[at]);
    return count;
}

/* The first position among first .. last that holds `bit`, or -1. */
static int64_t
find_bit(struct bytes text, int64_t first, int64_t last, bool bit)
{
    uint64_t skipped = bit ? 0 : UINT64_MAX;
    int64_t at = first;

    while (at <= last) {
        if ((at & 7) == 0 && last - at >= 63) {
            uint64_t word = load_word(text.data + (at >> 3)) ^ skipped;

            if (word != 0) return at + __builtin_clzll(word);
            at += 64;
        } else {
            if (bit_at(text, at) == bit) return at;
            at++;
        }
    }
    return -1;
}

/* BYTE or BIT at args[at], if there is one; false and an error otherwise. */
static bool
unit_arg(struct cmd_call *call, uint32_t at, bool *is_bit)
{
    *is_bit = false;
    if (call->arg_count <= at) return true;
    *is_bit = cmd_arg_is(call, at, "bit");
    if (*is_bit || cmd_arg_is(call, at, "byte")) return true;
    data_syntax_error(call);
    return false;
}

/* Turns a range of bytes or bits into one of bits; false if it is empty. */
static bool
clip_bits(struct bytes text, bool is_bit, int64_t *first, int64_t *last)
{
    int64_t size = (int64_t)text.size * (is_bit ? 8 : 1);

    if (!data_clip_range(first, last, size)) return false;
    if (!is_bit) {
        *first *= 8;
        *last = *last * 8 + 7;
    }
    return true;
}

static void
run_bitcount(struct cmd_call *call)
{
    struct object *object = cmd_read(call, &call->key);
    char scratch[OBJECT_TEXT_ROOM];
    int64_t first = 0, last = -1;
    struct bytes text;
    bool is_bit = false;

    if (object == NULL) { /* before the other arguments are looked at */
        reply_int(call->reply, 0);
        return;
    }
    if (!data_is_text(call, object)) return;
    text = object_text(object, scratch);
    if (call->arg_count > 5) {
        data_syntax_error(call);
        return;
    }
    if (call->arg_count > 2) {
        if (!cmd_int_arg(call, 2, &first)) return;
        if (call->arg_count > 3 && !cmd_int_arg(call, 3, &last)) return;
        if (first < 0 && last < 0 && first > last) {
            reply_int(call->reply, 0); /* whatever the unit says */
            return;
        }
        if (!unit_arg(call, 4, &is_bit)) return;
    }
    if (!clip_bits(text, is_bit, &first, &last)) {
        reply_int(call->reply, 0);
    } else {
        reply_int(call->reply, count_bits(text, first, last));
    }
}

static void
run_bitpos(struct cmd_call *call)
{
    char scratch[OBJECT_TEXT_ROOM];
    int64_t bit, at, first = 0, last = -1;
    struct object *object;
    struct bytes text;
    bool is_bit = false;

    if (!cmd_int_arg(call, 2, &bit)) return;
    if (bit != 0 && bit != 1) {
        reply_error(call->reply, "ERR The bit argument must be 1 or 0.");
        return;
    }
    object = cmd_read(call, &call->key);
    if (object == NULL) { /* zeros without end */
        reply_int(call->reply, bit ? -1 : 0);
        return;
    }
    if (!data_is_text(call, object)) return;
    text = object_text(object, scratch);
    if (call->arg_count > 6) {
        data_syntax_error(call);
        return;
    }
    if (call->arg_count > 3 && !cmd_int_arg(call, 3, &first)) return;
    if (!unit_arg(call, 5, &is_bit)) return;
    if (call->arg_count > 4 && !cmd_int_arg(call, 4, &last)) return;

    at = -1;
    if (clip_bits(text, is_bit, &first, &last)) {
        at = find_bit(text, first, last, bit == 1);
        /* without an end the text goes on in zeros */
        if (at < 0 && bit == 0 && call->arg_count <= 4) at = last + 1;
    }
    reply_int(call->reply, at);
}

/* ---- BITOP ---- */

enum bit_operation {
    BIT_AND,
    BIT_OR,
    BIT_XOR,
    BIT_NOT,
    BIT_ONE, /* in exactly one source */
    /* These combine the first source with the union of the others. */
    BIT_DIFF,  /* only in the first */
    BIT_DIFF1, /* only in the others */
    BIT_ANDOR, /* in both */
};

static bool
operation_arg(struct cmd_call *call, enum bit_operation *operation)
{
    static const char *const names[] = {"and", "or",   "xor",   "not",
                                        "one", "diff", "diff1", "andor"};
    static const char *const shown[] = {"DIFF", "DIFF1", "ANDOR"};
    size_t i;

    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (!cmd_arg_is(call, 1, names[i])) continue;
        *operation = (enum bit_operation)i;
        if (*operation >= BIT_DIFF && call->arg_count == 4) {
            reply_errorf(call->reply,
                         "ERR BITOP %s must be called with at least two source "
                         "keys.",
                         shown[i - BIT_DIFF]);
            return false;
        }
        if (*operation != BIT_NOT || call->arg_count == 4) return true;
        reply_error(call->reply, "ERR BITOP NOT must be called with a single "
                                 "source key.");
        return false;
    }
    data_syntax_error(call);
    return false;
}

static size_t
whole_vectors(size_t size)
{
    return (size + SIMD_BYTES - 1) / SIMD_BYTES * SIMD_BYTES;
}

/* Combine a source, which goes on in zeros, into a result of whole vectors. For
 * BIT_ONE, `size` more bytes follow, with the bits that have been seen. */
static ALWAYS_INLINE void
combine_body(enum bit_operation operation, char *result, size_t size,
             struct bytes source)
{
    size_t end = whole_vectors(source.size);

    ASSERT(end <= size);
    for (size_t at = 0; at < end; at += SIMD_BYTES) {
        char last[SIMD_BYTES];
        const char *next = source.data + at;
        simd_words to, from, seen;

        if (UNLIKELY(source.size - at < SIMD_BYTES))
            next = memcpy(memset(last, 0, SIMD_BYTES), next, source.size - at);
        memcpy(&from, next, SIMD_BYTES);
        memcpy(&to, result + at, SIMD_BYTES);
        switch (operation) {
        case BIT_AND:
        case BIT_ANDOR: to &= from; break;
        case BIT_OR: to |= from; break;
        case BIT_XOR: to ^= from; break;
        case BIT_NOT: to = ~from; break;
        case BIT_DIFF: to = from & ~to; break;
        case BIT_DIFF1: to &= ~from; break;
        case BIT_ONE:
            memcpy(&seen, result + size + at, SIMD_BYTES);
            to = (to & ~from) | (from & ~seen);
            seen |= from;
            memcpy(result + size + at, &seen, SIMD_BYTES);
            break;
        }
        memcpy(result + at, &to, SIMD_BYTES);
    }
    if (operation == BIT_AND || operation == BIT_ANDOR || operation == BIT_DIFF)
        memset(result + end, 0, size - end);
}

SIMD_FUNCTION(combine,
              (enum bit_operation operation, char *result, size_t size,
               struct bytes source),
              (operation, result, size, source))

/* The size of the longest source; false and an error if one is no string. */
static bool
measure_sources(struct cmd_call *call, size_t *longest)
{
    char scratch[OBJECT_TEXT_ROOM];
    uint32_t i;

    *longest = 0;
    for (i = 3; i < call->arg_count; i++) {
        struct store_key key = cmd_key(call, i);
        struct object *object = cmd_read(call, &key);
        size_t size;

        if (object == NULL) continue;
        if (!data_is_text(call, object)) return false;
        size = object_text(object, scratch).size;
        if (size > *longest) *longest = size;
        compression_drop_copies(call->store, key.slot);
    }
    return true;
}

static void
combine_sources(struct cmd_call *call, enum bit_operation operation,
                char *result, size_t size)
{
    char scratch[OBJECT_TEXT_ROOM];
    uint32_t i;

    for (i = call->arg_count - 1; i >= 3; i--) {
        struct store_key key = cmd_key(call, i);
        struct object *object =
            store_get(call->store, &key, STORE_NO_TOUCH, call->wall_ms);
        struct bytes source = {NULL, 0};
        enum bit_operation how = operation;

        if (object != NULL) source = object_text(object, scratch);
        if (operation >= BIT_DIFF
                ? i > 3
                : operation == BIT_AND && i == call->arg_count - 1)
            how = BIT_OR; /* into zeros, or into the union */
        combine(how, result, size, source);
        compression_drop_copies(call->store, key.slot);
    }
}

static void
run_bitop(struct cmd_call *call)
{
    struct buf *result = &call->env->scratch;
    struct store_write write = {.part_count = 1};
    enum bit_operation operation;
    struct store_key to = cmd_key(call, 2);
    size_t size, room;

    if (!operation_arg(call, &operation)) return;
    if (!measure_sources(call, &size)) return;
    if (size == 0) {
        store_delete(call->store, &to, call->wall_ms);
        reply_int(call->reply, 0);
        return;
    }
    result->used = 0;
    room = whole_vectors(size) * (operation == BIT_ONE ? 2 : 1);
    if (!effects_borrow(call, room) || !effects_borrow_value(call, size) ||
        buf_reserve(result, room) != ERR_OK) {
        effects_repay(call);
        data_no_memory(call);
        return;
    }
    memset(result->data, 0, room);
    combine_sources(call, operation, result->data, whole_vectors(size));
    write.parts[0] = bytes_of(result->data, size);
    write.is_raw = true;
    if (store_put(call->store, &to, &write, call->wall_ms, NULL) != ERR_OK) {
        data_no_memory(call);
    } else {
        reply_int(call->reply, (int64_t)size);
    }
    data_trim_scratch(call);
    effects_repay(call);
}

/* clang-format off */
const struct cmd_spec cmd_bitmap_table[] = {
    {.name = "setbit", .group = "bitmap",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_setbit, .acl = "write bitmap slow",
     .key_spec = "RW access update", .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Sets or clears one bit of a value.",
     .syntax = "key offset value"},
    {.name = "getbit", .group = "bitmap",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_getbit, .acl = "read bitmap fast",
     .key_spec = "RO access", .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "One bit of a value.",
     .syntax = "key offset"},
    {.name = "bitcount", .group = "bitmap",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_bitcount, .acl = "read bitmap slow",
     .key_spec = "RO access", .since = "2.6.0",
     .complexity = "O(N) for N bytes looked at",
     .summary = "How many bits are set.",
     .syntax = "key [start [end [BYTE | BIT]]]"},
    {.name = "bitop", .group = "bitmap",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 2, .key_last = -1, .key_step = 1,
     .span = CMD_SPAN_STORE_FIRST,
     .run = run_bitop, .acl = "write bitmap slow",
     .key_spec = "OW update", .since = "2.6.0",
     .complexity = "O(N) for the longest value of N bytes",
     .summary = "Combines the bits of several values into another key.",
     .syntax = "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey "
               "key [key ...]"},
    {.name = "bitpos", .group = "bitmap",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_bitpos, .acl = "read bitmap slow",
     .key_spec = "RO access", .since = "2.8.7",
     .complexity = "O(N) for N bytes looked at",
     .summary = "Where the first set or clear bit is.",
     .syntax = "key bit [start [end [BYTE | BIT]]]"},
    {.name = "bitfield", .group = "bitmap",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = data_bitfield, .acl = "write bitmap slow",
     .key_spec = "RW access update variable_flags", .since = "3.2.0",
     .complexity = "O(1) for each operation",
     .summary = "Reads and changes integers of any width inside a value.",
     .syntax = "key [GET encoding offset | [OVERFLOW <WRAP | SAT | "
               "FAIL>] <SET encoding offset value | INCRBY encoding "
               "offset increment> [GET encoding offset | [OVERFLOW "
               "<WRAP | SAT | FAIL>] <SET encoding offset value | "
               "INCRBY encoding offset increment> ...]]"},
    {.name = "bitfield_ro", .group = "bitmap",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = data_bitfield_ro, .acl = "read bitmap fast",
     .key_spec = "RO access", .since = "6.0.0",
     .complexity = "O(1) for each operation",
     .summary = "Reads integers of any width inside a value.",
     .syntax = "key [GET encoding offset [GET encoding offset ...]]"},
    {.name = NULL},
};
/* clang-format on */
