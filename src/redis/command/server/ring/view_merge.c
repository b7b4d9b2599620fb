#include "redis/command/server/ring/view_merge.h"

#include "base/ascii.h"
#include "base/number.h"
#include "redis/resp/count.h"

#include <stdlib.h>

/* ---- reading RESP ---- */

/* Remove and return the first value. A malformed one ends the text. */
static struct bytes
take(struct bytes *text)
{
    struct bytes all = *text;

    if (resp_skip(text)) return bytes_of(all.data, all.size - text->size);
    return *text = BYTES_LIT("");
}

static bool
is_type(struct bytes value, char type)
{
    return value.size > 0 && value.data[0] == type;
}

/* Return what follows the first line, such as the elements of an array. */
static struct bytes
contents(struct bytes value)
{
    const char *end =
        value.size > 0 ? memchr(value.data, '\n', value.size) : NULL;

    if (end == NULL) return BYTES_LIT("");
    return bytes_of(end + 1, value.size - (size_t)(end + 1 - value.data));
}

uint64_t
view_merge_number(struct bytes part)
{
    struct bytes value = take(&part);
    int64_t number;

    return is_type(value, ':') &&
                   number_parse_int(bytes_of(value.data + 1, value.size - 3),
                                    &number)
               ? (uint64_t)number
               : 0;
}

struct bytes
view_merge_string(struct bytes part)
{
    struct bytes value = take(&part), text = contents(value);

    if (!is_type(value, '$') || text.size < 2) return BYTES_LIT("");
    return bytes_of(text.data, text.size - 2);
}

/* Step into the parts that are arrays, and drop the others. Return how many
 * entries or keys are wanted. */
static uint64_t
open_parts(struct bytes *parts, uint32_t *count)
{
    uint64_t wanted = 0;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < *count; i++) {
        if (!is_type(parts[i], '*')) continue;
        parts[kept] = contents(parts[i]);
        wanted = max_u64(wanted, view_merge_number(take(&parts[kept++])));
    }
    *count = kept;
    return wanted;
}

/* ---- logs ---- */

static void
merge_logs(struct bytes *parts, uint32_t count, struct reply *reply)
{
    uint64_t wanted = open_parts(parts, &count), sent = 0;
    size_t place = reply_defer(reply);

    while (sent < wanted) {
        struct bytes *newest = NULL, entry;

        for (uint32_t i = 0; i < count; i++) {
            if (parts[i].size > 0 &&
                (newest == NULL ||
                 view_merge_number(parts[i]) > view_merge_number(*newest)))
                newest = &parts[i];
        }
        if (newest == NULL) break;
        (void)take(newest);
        entry = take(newest);
        reply_raw(reply, entry);
        sent += entry.size > 0;
    }
    reply_set_array(reply, place, (int64_t)sent);
}

/* ---- HOTKEYS GET ---- */

struct ranked {
    struct bytes key;
    uint64_t amount;
};

static int
by_key(const void *one, const void *other)
{
    const struct ranked *a = one, *b = other;

    if (a->key.size != b->key.size) return a->key.size < b->key.size ? -1 : 1;
    return memcmp(a->key.data, b->key.data, a->key.size);
}

static int
by_amount(const void *one, const void *other)
{
    const struct ranked *a = one, *b = other;

    if (a->amount != b->amount) return a->amount > b->amount ? -1 : 1;
    return by_key(one, other);
}

/* Return the value of a map's field, or nothing. */
static struct bytes
field_of(struct bytes map, struct bytes name)
{
    for (map = contents(map); map.size > 0; (void)take(&map)) {
        if (bytes_equal(view_merge_string(take(&map)), name)) break;
    }
    return take(&map);
}

/* Add up the amounts of equal keys, and put the largest first. */
static size_t
rank(struct ranked *keys, size_t count)
{
    size_t kept = 1;

    if (count == 0) return 0;
    qsort(keys, count, sizeof(*keys), by_key);
    for (size_t i = 1; i < count; i++) {
        if (by_key(&keys[kept - 1], &keys[i]) == 0) {
            keys[kept - 1].amount += keys[i].amount;
        } else {
            keys[kept++] = keys[i];
        }
    }
    qsort(keys, kept, sizeof(*keys), by_amount);
    return kept;
}

static void
merge_rankings(const struct bytes *maps, uint32_t count, struct bytes name,
               uint64_t wanted, struct reply *reply)
{
    struct buf all = {0};
    struct ranked *keys;

    for (uint32_t i = 0; i < count; i++) {
        struct bytes pairs = contents(field_of(maps[i], name));

        while (pairs.size > 0) {
            struct ranked one = {.key = view_merge_string(take(&pairs))};

            one.amount = view_merge_number(take(&pairs));
            buf_must_add(&all, &one, sizeof(one));
        }
    }
    keys = (void *)all.data;
    wanted = min_u64(wanted, rank(keys, all.used / sizeof(*keys)));
    reply_array(reply, 2 * (int64_t)wanted);
    for (uint64_t i = 0; i < wanted; i++) {
        reply_bulk(reply, keys[i].key);
        reply_int(reply, (int64_t)keys[i].amount);
    }
    buf_deinit(&all);
}

/* Totals add up. The other numbers describe the run. */
static uint64_t
merge_numbers(const struct bytes *maps, uint32_t count, struct bytes name)
{
    bool is_total = !ascii_starts_with(name, "tracking-") &&
                    !ascii_starts_with(name, "sample-") &&
                    !ascii_starts_with(name, "collection-");
    uint64_t merged = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t number = view_merge_number(field_of(maps[i], name));

        merged = is_total ? merged + number : max_u64(merged, number);
    }
    return merged;
}

static void
merge_hot_keys(struct bytes *parts, uint32_t count, struct reply *reply)
{
    uint64_t wanted = open_parts(parts, &count);
    int64_t pairs = 0;
    size_t place;

    if (count == 0) {
        reply_null(reply);
        return;
    }
    reply_array(reply, 1);
    place = reply_defer(reply);
    for (struct bytes fields = contents(parts[0]);; pairs++) {
        struct bytes name = view_merge_string(take(&fields));
        struct bytes value = take(&fields);

        if (value.size == 0) break;
        reply_bulk(reply, name);
        if (ascii_starts_with(name, "by-")) {
            merge_rankings(parts, count, name, wanted, reply);
        } else if (is_type(value, ':')) {
            reply_int(reply, (int64_t)merge_numbers(parts, count, name));
        } else {
            reply_raw(reply, value);
        }
    }
    reply_set_map(reply, place, pairs);
}

void
view_merge(enum cmd_view view, struct bytes *parts, uint32_t count,
           struct reply *reply)
{
    uint64_t sum = 0;
    bool is_ok = false;

    for (uint32_t i = 0; i < count; i++) {
        sum += view_merge_number(parts[i]);
        is_ok |= is_type(parts[i], '+');
    }
    if (is_ok) {
        reply_ok(reply);
    } else if (view == CMD_VIEW_SUM) {
        reply_int(reply, (int64_t)sum);
    } else if (view == CMD_VIEW_LOG) {
        merge_logs(parts, count, reply);
    } else if (view == CMD_VIEW_HOT_KEYS) {
        merge_hot_keys(parts, count, reply);
    } else {
        reply_null(reply); /* HOTKEYS STOP, with nothing to stop */
    }
}
