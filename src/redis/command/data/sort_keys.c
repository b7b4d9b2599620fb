#include "redis/command/data/sort_keys.h"

#include "base/err.h"

/* As in Redis, a zero byte hides any "*" or "->" behind it. */
struct sort_pattern
sort_keys_parse(struct bytes text)
{
    struct sort_pattern pattern = {.is_element =
                                       bytes_equal(text, BYTES_LIT("#"))};
    const char *star, *end, *arrow;

    if (text.size == 0) return pattern;
    star = memchr(text.data, '*', strnlen(text.data, text.size));
    if (star == NULL) return pattern;
    end = text.data + text.size;
    arrow =
        memmem(star + 1, strnlen(star + 1, (size_t)(end - star) - 1), "->", 2);
    if (arrow != NULL && arrow + 2 < end && arrow[2] != '\0') {
        pattern.field = bytes_of(arrow + 2, (size_t)(end - arrow) - 2);
        end = arrow;
    }
    pattern.has_star = true;
    pattern.prefix = bytes_of(text.data, (size_t)(star - text.data));
    pattern.suffix = bytes_of(star + 1, (size_t)(end - star) - 1);
    return pattern;
}

void
sort_keys_begin(struct sort_keys *keys, struct sort_pass pass)
{
    keys->pass = pass;
    keys->item = keys->pattern = keys->taken = keys->count = 0;
}

/* Return false if the name does not fit. Only a batch's first name may grow the
 * buffer, because the others would move. */
static bool
add_key(struct sort_keys *keys, const struct sort_pattern *pattern)
{
    enum { BATCH_BYTES = 4096 };
    const struct sort_pass *pass = &keys->pass;
    struct bytes element = pass->element_at(pass->items, keys->item);
    size_t size = pattern->prefix.size + element.size + pattern->suffix.size;
    struct buf *names = &keys->names;
    size_t start = names->used;

    if (keys->count == 0
            ? buf_reserve(names, max_u64(size, BATCH_BYTES)) != ERR_OK
            : size > names->room - start)
        return false;
    buf_must_add(names, pattern->prefix.data, pattern->prefix.size);
    buf_must_add(names, element.data, element.size);
    buf_must_add(names, pattern->suffix.data, pattern->suffix.size);
    keys->batch[keys->count++] = store_key(
        pass->call->store, pass->call->client->db, buf_rest(names, start));
    return true;
}

static void
make_batch(struct sort_keys *keys)
{
    const struct sort_pass *pass = &keys->pass;

    keys->names.used = keys->taken = keys->count = 0;
    while (keys->item < pass->item_count && keys->count < SORT_KEYS_BATCH) {
        const struct sort_pattern *pattern = &pass->patterns[keys->pattern];

        if (pattern->has_star && !add_key(keys, pattern)) break;
        if (++keys->pattern < pass->pattern_count) continue;
        keys->pattern = 0;
        keys->item++;
    }
    store_prefetch(pass->call->store, keys->batch, keys->count);
}

bool
sort_keys_next(struct sort_keys *keys, struct store_key *key)
{
    if (keys->taken == keys->count) make_batch(keys);
    if (keys->count == 0) return false;
    *key = keys->batch[keys->taken++];
    return true;
}

void
sort_keys_deinit(struct sort_keys *keys)
{
    buf_deinit(&keys->names);
}
