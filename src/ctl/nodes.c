/*
 * Lists: the nodes as one of them knows them; and of every node, what it keeps
 * for others and what it mends.
 */
#include "ctl/gather.h"
#include "ctl/json.h"
#include "ctl/table.h"

/* ---- nodes ---- */

enum field_kind { FIELD_INT, FIELD_TEXT, FIELD_BOOL, FIELD_DECIMAL };

static const struct field {
    const char *name;
    enum field_kind kind;
} node_fields[] = {
    {"number", FIELD_INT},      {"id", FIELD_TEXT},
    {"host", FIELD_TEXT},       {"port", FIELD_INT},
    {"bus_port", FIELD_INT},    {"datacenter", FIELD_TEXT},
    {"rack", FIELD_TEXT},       {"phase", FIELD_TEXT},
    {"health", FIELD_TEXT},     {"reachable", FIELD_BOOL},
    {"weight", FIELD_DECIMAL},  {"tokens", FIELD_INT},
    {"owns", FIELD_INT},        {"first", FIELD_INT},
    {"pending", FIELD_INT},     {"unsettled", FIELD_INT},
    {"dirty_slots", FIELD_INT}, {"hints", FIELD_INT},
    {"keys", FIELD_INT},        {"memory_bytes", FIELD_INT},
    {"ops_per_s", FIELD_INT},   {"version", FIELD_TEXT},
    {"age_s", FIELD_INT},       {"self", FIELD_BOOL},
    {"ring_file", FIELD_TEXT},  {"tls_port", FIELD_INT},
};

static void
json_field(struct json *json, const redisReply *map, const struct field *field)
{
    switch (field->kind) {
    case FIELD_INT:
        json_int(json, field->name, value_int(map, field->name));
        break;
    case FIELD_TEXT:
        json_text(json, field->name, value_text(map, field->name));
        break;
    case FIELD_BOOL:
        json_bool(json, field->name, value_bool(map, field->name));
        break;
    case FIELD_DECIMAL:
        json_decimal(json, field->name, value_text(map, field->name));
        break;
    }
}

static void
put_field(struct buf *out, const redisReply *map, const struct field *field)
{
    buf_must_printf(out, "  %-13s ", field->name);
    switch (field->kind) {
    case FIELD_INT:
        buf_must_printf(out, "%lld", (long long)value_int(map, field->name));
        break;
    case FIELD_TEXT:
    case FIELD_DECIMAL:
        buf_must_printf(out, "%s", value_text(map, field->name));
        break;
    case FIELD_BOOL:
        buf_must_printf(out, "%s", value_bool(map, field->name) ? "yes" : "no");
        break;
    }
    buf_must_add(out, "\n", 1);
}

static void
write_nodes_json(const redisReply *rows, struct buf *out)
{
    struct json json;
    size_t i, at;

    json_begin(&json, out, "nodes");
    json_bool(&json, "ok", true);
    json_open(&json, "nodes", '[');
    for (i = 0; i < value_count(rows); i++) {
        json_open(&json, NULL, '{');
        for (at = 0; at < ARRAY_LEN(node_fields); at++)
            json_field(&json, rows->element[i], &node_fields[at]);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

static void
write_nodes(const redisReply *rows, struct buf *out)
{
    size_t i, at;

    for (i = 0; i < value_count(rows); i++) {
        const redisReply *row = rows->element[i];

        buf_must_printf(out, "%snode %lld  %s:%lld%s\n", i > 0 ? "\n" : "",
                        (long long)value_int(row, "number"),
                        value_text(row, "host"),
                        (long long)value_int(row, "port"),
                        value_bool(row, "self") ? "  (this one answers)" : "");
        for (at = 1; at + 1 < ARRAY_LEN(node_fields); at++)
            put_field(out, row, &node_fields[at]);
    }
}

int
nodes_run(struct ctl *ctl)
{
    return peer_show(ctl, "KULA.NODES",
                     ctl->is_json ? write_nodes_json : write_nodes);
}

/* ---- what both lists below share ---- */

/* The array `name` of an answer: maps of a node's number and a count. */
static void
json_counts(struct json *json, const redisReply *answer, const char *name,
            const char *count)
{
    const redisReply *rows = value_find(answer, name);
    size_t i;

    json_open(json, name, '[');
    for (i = 0; i < value_count(rows); i++) {
        json_open(json, NULL, '{');
        json_int(json, "number", value_int(rows->element[i], "number"));
        json_int(json, count, value_int(rows->element[i], count));
        json_close(json, '}');
    }
    json_close(json, ']');
}

/* ---- hints ---- */

static void
write_hints_json(const struct gather *gather, struct buf *out)
{
    struct json json;
    int64_t total = 0;
    uint32_t i;

    json_begin(&json, out, "hints");
    json_bool(&json, "ok", gather->missing == 0);
    json_open(&json, "nodes", '[');
    for (i = 0; i < gather->count; i++) {
        const redisReply *answer = gather->nodes[i].answer;

        gather_json_lead(&json, &gather->nodes[i]);
        if (answer != NULL) {
            total += value_int(answer, "total");
            json_int(&json, "total", value_int(answer, "total"));
            json_int(&json, "bytes", value_int(answer, "bytes"));
            json_int(&json, "max_bytes", value_int(answer, "max_bytes"));
            json_text(&json, "oldest", value_text(answer, "oldest"));
            json_int(&json, "oldest_ms", value_int(answer, "oldest_ms"));
            json_counts(&json, answer, "targets", "count");
            json_counts(&json, answer, "dirty", "slots");
        }
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_int(&json, "total", total);
    json_finish(&json);
}

static void
put_hint_rows(const struct gather *gather, const struct gathered *node,
              struct table *table)
{
    const redisReply *targets = value_find(node->answer, "targets");
    size_t i;

    for (i = 0; i < value_count(targets); i++) {
        int64_t number = value_int(targets->element[i], "number");
        const struct gathered *target = gather_by_number(gather, number);

        table_put(table, TABLE_PLAIN, "%lld", (long long)node->number);
        table_put(table, TABLE_PLAIN, "%s", node->address);
        table_put(table, TABLE_PLAIN, "%lld", (long long)number);
        table_put(table, TABLE_PLAIN, "%s",
                  target != NULL ? target->address : "-");
        table_put(table, TABLE_PLAIN, "%lld",
                  (long long)value_int(targets->element[i], "count"));
    }
}

/* The slots in which this node lags. One missed write counts for all slots that
 * have the same owners. */
static int64_t
slots_missed(const struct gather *gather, int64_t number)
{
    int64_t slots = 0;

    for (uint32_t i = 0; i < gather->count; i++) {
        const redisReply *rows = value_find(gather->nodes[i].answer, "dirty");

        for (size_t k = 0; k < value_count(rows); k++) {
            if (value_int(value_at(rows, k), "number") == number)
                slots += value_int(value_at(rows, k), "slots");
        }
    }
    return slots;
}

/* Most missed writes never become hints, so a count alone would mislead. */
static void
put_catching_up(const struct gather *gather, struct buf *out)
{
    bool is_any_behind = false;

    for (uint32_t i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];
        int64_t slots = slots_missed(gather, node->number);

        if (slots == 0 && (value_bool(node->row, "reachable") ||
                           value_int(node->row, "owns") == 0))
            continue;
        buf_must_printf(out, "%snode %lld ", is_any_behind ? "" : "\n",
                        (long long)node->number);
        if (slots > 0)
            buf_must_printf(out, "is behind the primary of %lld slots\n",
                            (long long)slots);
        else
            buf_must_printf(out, "may be missing writes\n");
        is_any_behind = true;
    }
    if (!is_any_behind) return;
    buf_must_printf(
        out, "A write that reaches a quorum of its owners needs no hint.\n"
             "An owner that missed it catches up from the primary's backlog,\n"
             "or else by Merkle repair; see 'kula-ctl repair status'.\n");
}

static int
write_hints(const struct ctl *ctl, const struct gather *gather, struct buf *out)
{
    static const char *const heads[] = {">KEEPER", "ADDRESS", ">FOR", "ADDRESS",
                                        ">HINTS"};
    int64_t total = 0, bytes = 0;
    struct table table;
    uint32_t i;

    if (ctl->is_json) {
        write_hints_json(gather, out);
        return CTL_OK;
    }
    table_init(&table, heads, ARRAY_LEN(heads), ctl->has_color);
    for (i = 0; i < gather->count; i++) {
        int64_t count = value_int(gather->nodes[i].answer, "total");

        total += count;
        /* The bytes include a table that outlasts its hints. */
        if (count > 0) bytes += value_int(gather->nodes[i].answer, "bytes");
        put_hint_rows(gather, &gather->nodes[i], &table);
    }
    buf_must_printf(out, "%lld hint%s, %s\n", (long long)total,
                    total == 1 ? "" : "s", table_size(bytes).text);
    gather_put_missing(gather, out);
    if (table.count > 0) {
        buf_must_add(out, "\n", 1);
        table_write(&table, out);
    }
    table_discard(&table);
    put_catching_up(gather, out);
    return CTL_OK;
}

int
hints_run(struct ctl *ctl)
{
    return gather_tell(ctl, 1, (const char *[]){"KULA.HINTS"}, write_hints);
}

/* ---- repair ---- */

static const struct field repair_fields[] = {
    {"comparing", FIELD_BOOL},        {"rounds", FIELD_INT},
    {"last_round_ago_ms", FIELD_INT}, {"slots_differing", FIELD_INT},
    {"keys_sent", FIELD_INT},         {"keys_received", FIELD_INT},
    {"bytes_sent", FIELD_INT},        {"waiting_settle", FIELD_INT},
    {"waiting_tenure", FIELD_INT},    {"repaired_keys", FIELD_INT},
    {"repair_bytes", FIELD_INT},      {"conflicts", FIELD_INT},
    {"tenures_taken", FIELD_INT},     {"record_bytes", FIELD_INT},
};

static void
write_repair_json(const struct gather *gather, struct buf *out)
{
    struct json json;
    uint32_t i;
    size_t at;

    json_begin(&json, out, "repair");
    json_bool(&json, "ok", gather->missing == 0);
    json_open(&json, "nodes", '[');
    for (i = 0; i < gather->count; i++) {
        const redisReply *answer = gather->nodes[i].answer;

        gather_json_lead(&json, &gather->nodes[i]);
        for (at = 0; answer != NULL && at < ARRAY_LEN(repair_fields); at++)
            json_field(&json, answer, &repair_fields[at]);
        if (answer != NULL) json_counts(&json, answer, "dirty", "slots");
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

static int64_t
dirty_slots(const redisReply *answer)
{
    const redisReply *rows = value_find(answer, "dirty");
    int64_t slots = 0;
    size_t i;

    for (i = 0; i < value_count(rows); i++)
        slots += value_int(rows->element[i], "slots");
    return slots;
}

static void
put_repair_row(const struct gathered *node, struct table *table)
{
    const redisReply *answer = node->answer;
    int64_t ago_ms = value_int(answer, "last_round_ago_ms");

    table_put(table, TABLE_PLAIN, "%lld", (long long)node->number);
    table_put(table, TABLE_PLAIN, "%s", node->address);
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_int(answer, "rounds"));
    table_put(table, TABLE_PLAIN, "%s",
              ago_ms < 0 ? "-" : table_age(ago_ms / 1000).text);
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_int(answer, "slots_differing"));
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_int(answer, "repaired_keys"));
    table_put(table, TABLE_PLAIN, "%s",
              table_size(value_int(answer, "record_bytes")).text);
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_int(answer, "waiting_settle"));
    table_put(table, TABLE_PLAIN, "%lld",
              (long long)value_int(answer, "waiting_tenure"));
    table_put(table, TABLE_PLAIN, "%lld", (long long)dirty_slots(answer));
}

static int
write_repair(const struct ctl *ctl, const struct gather *gather,
             struct buf *out)
{
    static const char *const heads[] = {
        ">NODE",   "ADDRESS", ">ROUNDS",   ">LAST",   ">DIFFERING",
        ">MENDED", ">BYTES",  ">SETTLING", ">TENURE", ">DIRTY"};
    struct table table;
    uint32_t i;

    if (ctl->is_json) {
        write_repair_json(gather, out);
        return CTL_OK;
    }
    table_init(&table, heads, ARRAY_LEN(heads), ctl->has_color);
    for (i = 0; i < gather->count; i++) {
        if (gather->nodes[i].answer != NULL)
            put_repair_row(&gather->nodes[i], &table);
    }
    table_write(&table, out);
    table_discard(&table);
    gather_put_missing(gather, out);
    return CTL_OK;
}

int
repair_run(struct ctl *ctl)
{
    if (ctl->word_count != 1 || strcmp(ctl->words[0], "status") != 0)
        return ctl_fail(ctl, CTL_USAGE, "usage: repair status");
    return gather_tell(ctl, 2, (const char *[]){"KULA.REPAIR", "STATUS"},
                       write_repair);
}
