/*
 * PFADD, PFCOUNT and PFMERGE. A sketch is a string; types/hll.h has its format.
 *
 * PFADD patches a dense sketch in place. Every other write edits a copy in the
 * scratch buffer and stores it whole. PFCOUNT never updates the cached count,
 * so it is a read that any owner can serve. Each worker remembers recent counts
 * instead.
 */
#include "base/hash.h"
#include "base/memory.h"
#include "redis/command/data.h"
#include "redis/command/data/string_patch.h"
#include "storage/store/compression/compression.h"
#include "storage/types/hll.h"

/* Return false after an error reply. An absent key gives an empty string. */
static bool
sketch_of(struct cmd_call *call, const struct object *object,
          struct bytes *sketch)
{
    char digits[OBJECT_TEXT_ROOM];

    *sketch = bytes_of(NULL, 0);
    if (object == NULL) return true;
    if (!data_is_text(call, object)) return false;
    *sketch = object_text(object, digits); /* digits are never a sketch */
    if (hll_is_sketch(*sketch)) return true;
    reply_error(call->reply,
                "WRONGTYPE Key is not a valid HyperLogLog string value.");
    return false;
}

/* Reply with an error and return false unless the edit succeeded. */
static bool
check(struct cmd_call *call, enum hll_result result)
{
    if (result == HLL_NO_MEMORY) data_no_memory(call);
    if (result == HLL_CORRUPT)
        reply_error(call->reply, "INVALIDOBJ Corrupted HLL object detected");
    return result == HLL_UNCHANGED || result == HLL_CHANGED;
}

/* ---- patching a dense sketch ---- */

static void
write_patch(struct string_patch *string, const struct hll_patch *patch)
{
    string_patch_write(string, patch->offset,
                       bytes_of(patch->bytes, patch->size));
}

static void
add_in_place(struct cmd_call *call, struct bytes sketch)
{
    struct string_patch string;
    bool has_changed = false;
    uint32_t at;

    for (at = 2; at < call->arg_count; at++) {
        struct hll_patch raise, stale;

        if (!hll_plan_raise(sketch, hll_hash(call->args[at]), &raise)) continue;
        if (!has_changed &&
            !string_patch_begin(call, &call->key, cmd_peek(call, &call->key),
                                sketch.size, &string)) {
            return;
        }
        if (hll_plan_stale(string.text, &stale)) write_patch(&string, &stale);
        write_patch(&string, &raise);
        sketch = string.text;
        has_changed = true;
    }
    if (has_changed) string_patch_end(call, &string);
    reply_int(call->reply, has_changed);
}

/* ---- editing a copy ---- */

static bool
copy_begin(struct cmd_call *call, struct bytes sketch)
{
    struct buf *copy = &call->env->scratch;

    if (sketch.size == 0) sketch = hll_empty();
    copy->used = 0;
    return buf_add(copy, sketch.data, sketch.size) == ERR_OK ||
           check(call, HLL_NO_MEMORY);
}

static enum hll_result
copy_raise(struct cmd_call *call, struct hll_register to)
{
    int64_t sparse_max_bytes = data_setting(call, SETTING_HLL_SPARSE_MAX_BYTES);

    return hll_raise(&call->env->scratch, to, (uint64_t)sparse_max_bytes);
}

static bool
copy_store(struct cmd_call *call)
{
    struct store_write write = {.parts = {buf_bytes(&call->env->scratch)},
                                .part_count = 1,
                                .is_raw = true,
                                .expire = EXPIRE_KEEP};

    hll_mark_stale(&call->env->scratch);
    return store_put(call->store, &call->key, &write, call->wall_ms, NULL) ==
               ERR_OK ||
           check(call, HLL_NO_MEMORY);
}

static void
add_to_copy(struct cmd_call *call, struct bytes sketch)
{
    bool has_changed = sketch.size == 0;
    uint32_t at;

    if (!copy_begin(call, sketch)) return;
    for (at = 2; at < call->arg_count; at++) {
        enum hll_result result = copy_raise(call, hll_hash(call->args[at]));

        if (!check(call, result)) return;
        if (result == HLL_CHANGED) has_changed = true;
    }
    if (!has_changed || copy_store(call)) reply_int(call->reply, has_changed);
}

/* ---- remembered counts ---- */

/* A key's hash selects a bucket, in which the oldest count makes way. */
enum { BUCKETS = 1024, BUCKET_COUNTS = 4 };

struct known_count {
    uint64_t tag;
    int64_t count;
};

/* A transaction can undo a value or try out another, so the stamp alone is not
 * trusted. An edited string has no checksum, but hashing it is far cheaper than
 * counting it. */
static uint64_t
identify(const struct object *object, struct bytes sketch)
{
    return object_is_plain_string(object) && object->check != 0
               ? hash_mix(object->stamp.bits, object->check)
               : hash_plain(sketch);
}

/* Return false if the sketch of the call's key is corrupt. */
static bool
count_sketch(struct cmd_call *call, const struct object *object,
             struct bytes sketch, int64_t *count)
{
    uint64_t tag = hash_mix(call->key.hash, identify(object, sketch));
    struct cmd_env *env = call->env;
    struct known_count *bucket;

    if (env->known_counts == NULL)
        env->known_counts =
            mem_must_zero(sizeof(*bucket) * BUCKET_COUNTS * BUCKETS);
    bucket = &env->known_counts[call->key.hash % BUCKETS * BUCKET_COUNTS];
    for (uint32_t i = 0; i < BUCKET_COUNTS; i++) {
        *count = bucket[i].count;
        if (bucket[i].tag == tag) return true;
    }
    if (!hll_count(sketch, count)) return false;
    memmove(bucket + 1, bucket, sizeof(*bucket) * (BUCKET_COUNTS - 1));
    *bucket = (struct known_count){tag, *count};
    return true;
}

/* ---- commands ---- */

static void
run_pfadd(struct cmd_call *call)
{
    /* Beyond this many elements, patches cost more than the whole sketch. */
    enum { PATCHED_MAX = 256 };
    struct bytes sketch;

    if (!sketch_of(call, cmd_peek(call, &call->key), &sketch)) return;
    if (sketch.size > 0 && hll_is_dense(sketch) &&
        call->arg_count - 2 <= PATCHED_MAX) {
        add_in_place(call, sketch);
    } else {
        add_to_copy(call, sketch);
        data_trim_scratch(call);
    }
}

/* Merge the sketches of all keys into zeroed registers. */
static bool
merge_keys(struct cmd_call *call, uint8_t *registers, bool *has_dense)
{
    uint32_t at;

    *has_dense = false;
    for (at = 1; at < call->arg_count; at++) {
        struct store_key key = cmd_key(call, at);
        struct bytes sketch;

        if (!sketch_of(call, cmd_read(call, &key), &sketch)) return false;
        if (sketch.size == 0) continue;
        if (!hll_merge(registers, sketch)) return check(call, HLL_CORRUPT);
        if (hll_is_dense(sketch)) *has_dense = true;
        compression_drop_copies(call->store, key.slot);
    }
    return true;
}

static void
count_union(struct cmd_call *call)
{
    uint8_t registers[HLL_REGISTERS] = {0};
    bool has_dense;

    if (merge_keys(call, registers, &has_dense))
        reply_int(call->reply, hll_estimate(registers));
}

static void
run_pfcount(struct cmd_call *call)
{
    struct object *object;
    struct bytes sketch;
    int64_t count = 0;

    if (call->arg_count > 2) {
        count_union(call);
        return;
    }
    object = cmd_read(call, &call->key);
    if (!sketch_of(call, object, &sketch)) return;
    if (sketch.size == 0 || hll_cached_count(sketch, &count) ||
        count_sketch(call, object, sketch, &count) || check(call, HLL_CORRUPT))
        reply_int(call->reply, count);
}

static bool
merge_into_copy(struct cmd_call *call)
{
    uint8_t registers[HLL_REGISTERS] = {0};
    struct bytes sketch;
    bool has_dense;
    uint32_t i;

    if (!merge_keys(call, registers, &has_dense) ||
        !sketch_of(call, cmd_peek(call, &call->key), &sketch) ||
        !copy_begin(call, sketch))
        return false;
    if (has_dense)
        return check(call, hll_set_dense(&call->env->scratch, registers));
    for (i = 0; i < HLL_REGISTERS; i++) {
        struct hll_register to = {i, registers[i]};

        if (to.value > 0 && !check(call, copy_raise(call, to))) return false;
    }
    return true;
}

static void
run_pfmerge(struct cmd_call *call)
{
    if (merge_into_copy(call) && copy_store(call)) reply_ok(call->reply);
    data_trim_scratch(call);
}

/* clang-format off */
const struct cmd_spec cmd_hyperloglog_table[] = {
    {.name = "pfadd", .group = "hyperloglog",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_pfadd, .acl = "write hyperloglog fast",
     .key_spec = "RW insert", .since = "2.8.9",
     .complexity = "O(1) for each element",
     .summary = "Adds elements to a HyperLogLog.",
     .syntax = "key [element [element ...]]"},
    {.name = "pfcount", .group = "hyperloglog",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .run = run_pfcount, .acl = "read hyperloglog slow",
     .key_spec = "RW access", .since = "2.8.9",
     .complexity = "O(N) for N keys",
     .summary = "Estimates the number of distinct elements in HyperLogLogs.",
     .syntax = "key [key ...]"},
    {.name = "pfmerge", .group = "hyperloglog",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = -1, .key_step = 1,
     .span = CMD_SPAN_STORE_FIRST,
     .run = run_pfmerge, .acl = "write hyperloglog slow",
     .key_spec = "RW access insert", .since = "2.8.9",
     .complexity = "O(N) for N keys",
     .summary = "Merges HyperLogLogs into the first key.",
     .syntax = "destkey [sourcekey [sourcekey ...]]"},
    {.name = NULL},
};
/* clang-format on */
