#include "ctl/status/status_dc.h"

#include "ctl/table.h"

/* Return the row of a KULA.STATUS reply for a data centre, or NULL. */
static const redisReply *
find(const redisReply *status, const char *name)
{
    const redisReply *rows = value_find(status, "datacenters");
    size_t i;

    for (i = 0; i < value_count(rows); i++) {
        if (value_is(value_at(rows, i), "name", name)) return value_at(rows, i);
    }
    return NULL;
}

static int64_t
lag_ms(const struct gather *gather, const redisReply *row)
{
    int64_t most_ms = 0;
    uint32_t i;

    for (i = 0; i < gather->count; i++) {
        int64_t ms = value_int(
            find(gather->nodes[i].answer, value_text(row, "name")), "lag_ms");

        if (ms > most_ms) most_ms = ms;
    }
    return most_ms;
}

/* Return what the nodes elsewhere that answered have sent to a data centre. */
static int64_t
received_bytes(const struct gather *gather, const redisReply *row)
{
    const char *name = value_text(row, "name");
    int64_t bytes = 0;

    for (uint32_t i = 0; i < gather->count; i++) {
        if (!value_is(gather->nodes[i].row, "datacenter", name))
            bytes +=
                value_int(find(gather->nodes[i].answer, name), "sent_bytes");
    }
    return bytes;
}

static bool
is_fed_by(const struct gathered *node, int64_t feeder)
{
    const redisReply *rows = value_find(node->answer, "feeders");

    for (size_t i = 0; i < value_count(rows); i++) {
        if (value_int(value_at(rows, i), "number") == feeder) return true;
    }
    return false;
}

static void
write_feeders(const struct gather *gather, struct buf *out)
{
    for (uint32_t i = 0; i < gather->count; i++) {
        long long feeder = gather->nodes[i].number;
        bool has_any = false;

        for (uint32_t k = 0; k < gather->count; k++) {
            if (!is_fed_by(&gather->nodes[k], feeder)) continue;
            if (!has_any) buf_must_printf(out, "Node %lld feeds", feeder);
            buf_must_printf(out, "%s %lld", has_any ? "," : "",
                            (long long)gather->nodes[k].number);
            has_any = true;
        }
        if (has_any) buf_must_printf(out, ".\n");
    }
}

static void
write_feeders_json(const struct gather *gather, struct json *json)
{
    json_open(json, "feeders", '[');
    for (uint32_t i = 0; i < gather->count; i++) {
        const redisReply *rows = value_find(gather->nodes[i].answer, "feeders");

        for (size_t k = 0; k < value_count(rows); k++) {
            json_open(json, NULL, '{');
            json_int(json, "feeder", value_int(value_at(rows, k), "number"));
            json_int(json, "node", gather->nodes[i].number);
            json_int(json, "slots", value_int(value_at(rows, k), "slots"));
            json_close(json, '}');
        }
    }
    json_close(json, ']');
}

bool
status_dc_has_several(const struct gather *gather)
{
    return value_count(value_find(gather->status, "datacenters")) > 1;
}

void
status_dc_write_text(const struct gather *gather, bool has_color,
                     struct buf *out)
{
    static const char *const heads[] = {"DATACENTER", ">NODES", ">REACHABLE",
                                        ">LAG", ">WAN IN"};
    const redisReply *rows = value_find(gather->status, "datacenters");
    const char *home = value_text(gather->status, "home_datacenter");
    struct table table;
    size_t i;

    if (!status_dc_has_several(gather)) return;
    buf_must_printf(
        out, "\nScope %s, %s%s%s\n", value_text(gather->status, "scope"),
        home[0] != '\0' ? "home " : "no home", home,
        value_bool(gather->status, "only_home_votes") ? ", only the home votes"
                                                      : "");
    table_init(&table, heads, ARRAY_LEN(heads), has_color);
    for (i = 0; i < value_count(rows); i++) {
        const redisReply *row = value_at(rows, i);
        long long nodes = value_int(row, "nodes"),
                  reachable = value_int(row, "reachable");

        table_put(&table, TABLE_PLAIN, "%s", value_text(row, "name"));
        table_put(&table, TABLE_PLAIN, "%lld", nodes);
        table_put(&table, reachable < nodes ? TABLE_BAD : TABLE_PLAIN, "%lld",
                  reachable);
        table_put(&table, TABLE_PLAIN, "%.3f s",
                  (double)lag_ms(gather, row) / 1000);
        table_put(&table, TABLE_PLAIN, "%s",
                  table_size(received_bytes(gather, row)).text);
    }
    table_write(&table, out);
    table_discard(&table);
    write_feeders(gather, out);
}

void
status_dc_write_json(const struct gather *gather, struct json *json)
{
    const redisReply *rows = value_find(gather->status, "datacenters");
    size_t i;

    json_text(json, "scope", value_text(gather->status, "scope"));
    json_text(json, "home_datacenter",
              value_text(gather->status, "home_datacenter"));
    json_bool(json, "only_home_votes",
              value_bool(gather->status, "only_home_votes"));
    json_open(json, "datacenters", '[');
    for (i = 0; i < value_count(rows); i++) {
        const redisReply *row = value_at(rows, i);

        json_open(json, NULL, '{');
        json_text(json, "name", value_text(row, "name"));
        json_int(json, "nodes", value_int(row, "nodes"));
        json_int(json, "reachable", value_int(row, "reachable"));
        json_int(json, "lag_ms", lag_ms(gather, row));
        json_int(json, "wan_in_bytes", received_bytes(gather, row));
        json_close(json, '}');
    }
    json_close(json, ']');
    write_feeders_json(gather, json);
}
