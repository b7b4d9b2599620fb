/*
 * The verb memory: the key prefixes that use the most, summed over all nodes.
 * The first question starts each node's sweep, so the nodes are asked again
 * until they have finished or have a fair sample.
 */
#include "ctl/gather.h"
#include "ctl/segment.h"
#include "ctl/table.h"
#include "ctl/wait.h"

#include "base/memory.h"

#include <stdlib.h>

enum {
    SAMPLE_MS = 3000,
    PARENTS_SHOWN = 20,
    CHILDREN_SHOWN = 5,
    CHILD_SHARE_LEAST = 20, /* a twentieth of its parent */
};

struct usage {
    struct bytes prefix, parent; /* borrowed from an answer */
    int64_t bytes, keys;
};

struct usages {
    struct usage *rows; /* owned; the largest first */
    size_t count;
    int64_t bytes, keys, sampled_keys;
    bool is_complete;
};

static const char *question[] = {"KULA.PREFIXMEMORY"};

static void
add_row(struct usages *all, const redisReply *row)
{
    struct bytes prefix = value_bytes(value_find(row, "prefix"));
    size_t at = 0;

    while (at < all->count && !bytes_equal(all->rows[at].prefix, prefix))
        at++;
    if (at == all->count) {
        all->rows = mem_must_array(all->rows, ++all->count, sizeof(*all->rows));
        all->rows[at] = (struct usage){
            .prefix = prefix, .parent = value_bytes(value_find(row, "parent"))};
    }
    all->rows[at].bytes += value_int(row, "bytes");
    all->rows[at].keys += value_int(row, "keys");
}

static int
by_bytes(const void *one, const void *other)
{
    const struct usage *a = one, *b = other;

    return (a->bytes < b->bytes) - (a->bytes > b->bytes);
}

static bool
is_complete(const struct gather *gather)
{
    uint32_t i;

    for (i = 0; i < gather->count; i++) {
        const redisReply *answer = gather->nodes[i].answer;

        if (answer != NULL && !value_bool(answer, "complete")) return false;
    }
    return true;
}

static struct usages
add_up(const struct gather *gather)
{
    struct usages all = {.is_complete = is_complete(gather)};
    size_t i, k;

    for (i = 0; i < gather->count; i++) {
        const redisReply *answer = gather->nodes[i].answer;
        const redisReply *rows = value_find(answer, "prefixes");

        all.bytes += value_int(answer, "bytes");
        all.keys += value_int(answer, "keys");
        all.sampled_keys += value_int(answer, "sampled_keys");
        for (k = 0; k < value_count(rows); k++)
            add_row(&all, value_at(rows, k));
    }
    if (all.count > 0) qsort(all.rows, all.count, sizeof(*all.rows), by_bytes);
    return all;
}

static void
write_json(const struct usages *all, const struct gather *gather,
           struct buf *out)
{
    const struct usage *row;
    struct json json;
    size_t i;

    json_begin(&json, out, "memory");
    json_bool(&json, "ok", gather->missing == 0);
    json_bool(&json, "complete", all->is_complete);
    json_int(&json, "silent_nodes", gather->missing);
    json_int(&json, "bytes", all->bytes);
    json_int(&json, "keys", all->keys);
    json_int(&json, "sampled_keys", all->sampled_keys);
    json_open(&json, "prefixes", '[');
    for (i = 0; i < all->count; i++) {
        row = &all->rows[i];
        json_open(&json, NULL, '{');
        json_bytes(&json, "prefix", row->prefix);
        json_bytes(&json, "parent", row->parent);
        json_int(&json, "bytes", row->bytes);
        json_int(&json, "keys", row->keys);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

static void
put_row(struct table *table, const struct usage *row, int64_t all_bytes)
{
    struct buf name = {0};

    if (row->prefix.size == 0)
        buf_must_printf(&name, "(no prefix)");
    else
        segment_put_key(&name, row->prefix, row->prefix.size);
    table_put(table, TABLE_PLAIN, "%s", table_size(row->bytes).text);
    table_put(table, TABLE_PLAIN, "%s",
              table_share(row->bytes, all_bytes).text);
    table_put(table, TABLE_PLAIN, "%lld", (long long)row->keys);
    table_put(table, TABLE_PLAIN, "%s%.*s", row->parent.size > 0 ? "  " : "",
              (int)name.used, name.data);
    buf_deinit(&name);
}

static void
write_table(const struct usages *all, bool has_color, struct buf *out)
{
    static const char *const heads[] = {">MEMORY", ">SHARE", ">KEYS", "PREFIX"};
    const struct usage *end = all->rows + all->count, *row, *child;
    uint32_t parents = 0, children;
    struct table table;

    table_init(&table, heads, ARRAY_LEN(heads), has_color);
    for (row = all->rows; row < end && parents < PARENTS_SHOWN; row++) {
        if (row->parent.size > 0) continue;
        parents++;
        put_row(&table, row, all->bytes);
        children = row->prefix.size > 0 ? 0 : CHILDREN_SHOWN;
        for (child = all->rows; child < end && children < CHILDREN_SHOWN;
             child++) {
            if (!bytes_equal(child->parent, row->prefix) ||
                child->bytes < row->bytes / CHILD_SHARE_LEAST)
                continue;
            children++;
            put_row(&table, child, all->bytes);
        }
    }
    table_write(&table, out);
    table_discard(&table);
    buf_must_printf(out, "\nEvery copy counts.");
    if (!all->is_complete)
        buf_must_printf(out, " Estimated from %s of the keys so far.",
                        table_share(all->sampled_keys, all->keys).text);
    buf_must_printf(out, "\n");
}

static int
write_usage(const struct ctl *ctl, const struct gather *gather, struct buf *out)
{
    struct usages all = add_up(gather);

    if (ctl->is_json) {
        write_json(&all, gather, out);
    } else {
        if (all.count > 0) write_table(&all, ctl->has_color, out);
        if (all.count == 0) buf_must_printf(out, "No keys were found.\n");
        gather_put_missing(gather, out);
    }
    mem_free(all.rows);
    return CTL_OK;
}

int
memory_run(struct ctl *ctl)
{
    int64_t end_ms = wait_now_ms() + SAMPLE_MS;
    struct gather gather;
    bool is_sweeping;

    if (ctl->word_count > 0) return ctl_usage(ctl);
    do {
        is_sweeping =
            gather_run(&gather, ctl, 1, question) && !is_complete(&gather);
        gather_deinit(&gather);
    } while (is_sweeping && wait_pause(end_ms));
    return gather_tell(ctl, 1, question, write_usage);
}
