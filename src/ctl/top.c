/*
 * The verb top: the ring's hot keys. Each node counts its own clients'
 * commands, so a key's rate is the sum over all nodes.
 */
#include "ctl/ranking.h"
#include "ctl/segment.h"
#include "ctl/table.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

enum { DEFAULT_COUNT = 20 };

struct top_key {
    struct bytes name; /* borrowed from an answer; may be truncated */
    int64_t name_bytes, db, reads, writes, nodes;
};

struct top {
    struct top_key *keys; /* owned */
    size_t count;
};

static int
compare_ints(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int
by_name(const void *one, const void *other)
{
    const struct top_key *a = one, *b = other;
    int order = compare_ints(a->db, b->db);

    if (order == 0) order = compare_ints(a->name_bytes, b->name_bytes);
    if (order == 0)
        order = compare_ints((int64_t)a->name.size, (int64_t)b->name.size);
    if (order != 0 || a->name.size == 0) return order;
    return memcmp(a->name.data, b->name.data, a->name.size);
}

static int
by_rate(const void *one, const void *other)
{
    const struct top_key *a = one, *b = other;
    int order = compare_ints(b->reads + b->writes, a->reads + a->writes);

    return order != 0 ? order : by_name(a, b);
}

static void
add_answer(struct top *top, const redisReply *answer)
{
    size_t count = value_count(answer), i;

    if (count == 0) return;
    top->keys =
        mem_must_array(top->keys, top->count + count, sizeof(*top->keys));
    for (i = 0; i < count; i++) {
        const redisReply *row = value_at(answer, i);

        top->keys[top->count++] = (struct top_key){
            .name = value_bytes(value_find(row, "key")),
            .name_bytes = value_int(row, "key_bytes"),
            .db = value_int(row, "db"),
            .reads = value_int(row, "reads_per_s"),
            .writes = value_int(row, "writes_per_s"),
            .nodes = 1,
        };
    }
}

/* Add up the rows of each key, and put the busiest first. */
static void
rank(struct top *top)
{
    size_t last = 0, i;

    if (top->count == 0) return;
    qsort(top->keys, top->count, sizeof(*top->keys), by_name);
    for (i = 1; i < top->count; i++) {
        struct top_key *sum = &top->keys[last];

        if (by_name(sum, &top->keys[i]) != 0) {
            top->keys[++last] = top->keys[i];
            continue;
        }
        sum->reads += top->keys[i].reads;
        sum->writes += top->keys[i].writes;
        sum->nodes++;
    }
    top->count = last + 1;
    qsort(top->keys, top->count, sizeof(*top->keys), by_rate);
}

static void
write_json(const struct top *top, struct json *json)
{
    size_t i;

    json_open(json, "keys", '[');
    for (i = 0; i < top->count; i++) {
        const struct top_key *key = &top->keys[i];

        json_open(json, NULL, '{');
        json_bytes(json, "key", key->name);
        json_int(json, "key_bytes", key->name_bytes);
        json_int(json, "db", key->db);
        json_int(json, "reads_per_s", key->reads);
        json_int(json, "writes_per_s", key->writes);
        json_int(json, "nodes", key->nodes);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
write_table(const struct top *top, bool has_color, struct buf *out)
{
    static const char *const heads[] = {">READS/S", ">WRITES/S", ">NODES",
                                        ">DB", "KEY"};
    struct buf name = {0};
    struct table table;
    size_t i;

    table_init(&table, heads, ARRAY_LEN(heads), has_color);
    for (i = 0; i < top->count; i++) {
        const struct top_key *key = &top->keys[i];

        name.used = 0;
        segment_put_key(&name, key->name, key->name.size);
        table_put(&table, TABLE_PLAIN, "%" PRId64, key->reads);
        table_put(&table, TABLE_PLAIN, "%" PRId64, key->writes);
        table_put(&table, TABLE_PLAIN, "%" PRId64, key->nodes);
        table_put(&table, TABLE_PLAIN, "%" PRId64, key->db);
        table_put(&table, TABLE_PLAIN, "%.*s%s", (int)name.used, name.data,
                  key->name_bytes > (int64_t)key->name.size ? "..." : "");
    }
    table_write(&table, out);
    table_discard(&table);
    buf_deinit(&name);
}

void
top_section(struct ranking *ranking)
{
    struct top top = {0};

    ranking_ask(ranking, 2, (const char *[]){"KULA.HOTKEYS", "256"});
    for (uint32_t i = 0; i < ranking->gather.count; i++)
        add_answer(&top, ranking->gather.nodes[i].answer);
    rank(&top);
    top.count = min_u64(top.count, ranking->count);
    if (ranking->ctl->is_json)
        write_json(&top, &ranking->json);
    else if (top.count > 0)
        write_table(&top, ranking->ctl->has_color, &ranking->out);
    else
        buf_must_printf(&ranking->out, "No key stands out.\n");
    mem_free(top.keys);
}

int
top_run(struct ctl *ctl)
{
    return ranking_run(ctl, DEFAULT_COUNT, top_section);
}
