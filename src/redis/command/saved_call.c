/*
 * The keys of every blocking command are consecutive. A stream command has one
 * ID for each key after them. BLMPOP and BZMPOP have their number before them.
 */
#include "redis/command/saved_call.h"

#include "base/memory.h"

#include <stdio.h>

bool
saved_call_init(struct saved_call *saved, const struct cmd_call *call)
{
    uint32_t count = call->arg_count, i;
    size_t slices = 2 * (size_t)count + ATTEMPT_PREFIX_ARGS;
    size_t size = slices * sizeof(struct bytes);
    char *text;

    for (i = 0; i < count; i++)
        size += call->args[i].size;
    *saved = (struct saved_call){
        .spec = call->spec,
        .args = mem_try(size),
        .arg_count = count,
        .first_key = call->key_args[0],
        .key_count = attempt_is_move(call->spec) ? 1 : call->key_count,
        .has_ids = attempt_is_gathering(call->spec),
    };
    if (saved->args == NULL) return false;
    saved->attempt_args = saved->args + count;
    text = (char *)(saved->args + slices);
    for (i = 0; i < count; i++) {
        saved->args[i] = bytes_of(text, call->args[i].size);
        if (call->args[i].size > 0)
            memcpy(text, call->args[i].data, call->args[i].size);
        text += call->args[i].size;
    }
    for (i = 1; i < call->key_count; i++)
        saved->spans_slots |= call->keys[i].slot != call->keys[0].slot;
    return true;
}

void
saved_call_deinit(struct saved_call *saved)
{
    uint32_t i;

    for (i = 0; saved->rewritten != NULL && i < saved->arg_count; i++)
        mem_free(saved->rewritten[i]);
    mem_free(saved->rewritten);
    mem_free(saved->args);
}

static uint32_t
part_arg_count(const struct saved_call *saved, uint32_t count)
{
    if (count == 0) return saved->arg_count;
    return saved->arg_count -
           (saved->key_count - count) * (saved->has_ids ? 2 : 1);
}

/* Map an argument of a part to the argument of the whole command. */
static uint32_t
whole_index(const struct saved_call *saved, const uint32_t *keys,
            uint32_t count, uint32_t at)
{
    if (count == 0 || at < saved->first_key) return at;
    at -= saved->first_key;
    if (at < count) return saved->first_key + keys[at];
    at -= count;
    return saved->first_key + saved->key_count +
           (saved->has_ids ? keys[at] : at);
}

uint32_t
saved_call_select(struct saved_call *saved, const uint32_t *keys, uint8_t count)
{
    struct bytes *args = saved->attempt_args + ATTEMPT_PREFIX_ARGS;
    uint32_t arg_count = part_arg_count(saved, count);

    for (uint32_t at = 0; at < arg_count; at++)
        args[at] = saved->args[whole_index(saved, keys, count, at)];
    if (count > 0 && saved->spec->find_keys != NULL && !saved->has_ids) {
        (void)snprintf(saved->count_text, sizeof(saved->count_text), "%u",
                       count);
        args[saved->first_key - 1] = bytes_str(saved->count_text);
    }
    return ATTEMPT_PREFIX_ARGS + arg_count;
}

static bool
rewrite(struct saved_call *saved, uint32_t at, struct bytes value)
{
    char *copy;

    if (saved->rewritten == NULL) {
        size_t size = saved->arg_count * sizeof(*saved->rewritten);

        saved->rewritten = mem_try(size);
        if (saved->rewritten == NULL) return false;
        memset(saved->rewritten, 0, size);
    }
    copy = mem_try_resize(saved->rewritten[at], value.size + 1);
    if (copy == NULL) return false;
    if (value.size > 0) memcpy(copy, value.data, value.size);
    saved->rewritten[at] = copy;
    saved->args[at] = bytes_of(copy, value.size);
    return true;
}

bool
saved_call_rewrite(struct saved_call *saved, const uint32_t *keys,
                   uint8_t count, struct bytes rewrites)
{
    struct wire_reader reader = wire_reader(rewrites);
    struct bytes value;
    uint32_t at;

    while (attempt_next_rewrite(&reader, &at, &value)) {
        if (at < part_arg_count(saved, count) &&
            !rewrite(saved, whole_index(saved, keys, count, at), value))
            return false;
    }
    return true;
}
