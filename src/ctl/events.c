/*
 * The verbs `events` and `autoscale`. Events and loads are gossiped, so one
 * node can answer for the ring.
 */
#include "ctl/events.h"

#include "ctl/json.h"
#include "ctl/peer.h"
#include "ctl/table.h"
#include "ctl/value.h"

#include <time.h>

static int
show(struct ctl *ctl, const char *command, peer_writer *write_reply)
{
    if (ctl->word_count > 0)
        return ctl_fail(ctl, CTL_USAGE, "%s takes no arguments",
                        ctl->verb->name);
    return peer_show(ctl, command, write_reply);
}

/* Copy the integer and string fields of a map. */
static void
copy_fields(struct json *json, const redisReply *map)
{
    size_t i;

    for (i = 0; i + 1 < value_count(map); i += 2) {
        const char *name = value_at(map, i)->str;
        const redisReply *value = value_at(map, i + 1);

        if (name == NULL) continue;
        if (value->type == REDIS_REPLY_INTEGER)
            json_int(json, name, value->integer);
        if (value->type == REDIS_REPLY_STRING)
            json_text(json, name, value->str);
    }
}

static void
copy_maps(struct json *json, const char *name, const redisReply *maps)
{
    size_t i;

    json_open(json, name, '[');
    for (i = 0; i < value_count(maps); i++) {
        json_open(json, NULL, '{');
        copy_fields(json, value_at(maps, i));
        json_close(json, '}');
    }
    json_close(json, ']');
}

void
events_write_line(const redisReply *event, struct buf *out)
{
    time_t seconds = (time_t)(value_int(event, "time_ms") / 1000);
    char when[64] = "-";
    struct tm utc;

    if (gmtime_r(&seconds, &utc) != NULL)
        (void)strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%SZ", &utc);
    buf_must_printf(out, "%s  %-12s  %-9s  %s\n", when,
                    value_text(event, "source"), value_text(event, "action"),
                    value_text(event, "text"));
}

static void
write_events(const redisReply *events, struct buf *out)
{
    size_t i;

    if (value_count(events) == 0) buf_must_printf(out, "No events.\n");
    for (i = 0; i < value_count(events); i++)
        events_write_line(value_at(events, i), out);
}

static void
write_events_json(const redisReply *events, struct buf *out)
{
    struct json json;

    json_begin(&json, out, "events");
    json_bool(&json, "ok", true);
    copy_maps(&json, "events", events);
    json_finish(&json);
}

int
events_run(struct ctl *ctl)
{
    return show(ctl, "KULA.EVENTS",
                ctl->is_json ? write_events_json : write_events);
}

static void
write_state(const redisReply *state, struct buf *out)
{
    static const char *const heads[] = {"SIGNAL", ">BUSIEST", ">MEAN",
                                        ">LOW",   ">HIGH",    ">NODE"};
    static const char *const fields[] = {"peak", "mean", "low", "high"};
    const redisReply *signals = value_find(state, "signals");
    struct table table;
    size_t i, k;

    buf_must_printf(out,
                    "autoscale  %s\n"
                    "state      %s\n"
                    "nodes      %lld (minimum %lld, maximum %lld)\n"
                    "spares     %lld\n"
                    "leader     node %lld\n\n",
                    value_text(state, "mode"), value_text(state, "state"),
                    (long long)value_int(state, "nodes"),
                    (long long)value_int(state, "min_nodes"),
                    (long long)value_int(state, "max_nodes"),
                    (long long)value_int(state, "spares"),
                    (long long)value_int(state, "leader"));
    table_init(&table, heads, ARRAY_LEN(heads), false);
    for (i = 0; i < value_count(signals); i++) {
        const redisReply *signal = value_at(signals, i);

        table_put(&table, TABLE_PLAIN, "%s", value_text(signal, "name"));
        for (k = 0; k < ARRAY_LEN(fields); k++) {
            if (k > 1 && value_int(signal, "high") == 0) {
                table_put(&table, TABLE_PLAIN, "off");
            } else {
                table_put(&table, TABLE_PLAIN, "%lld%s",
                          (long long)value_int(signal, fields[k]),
                          value_text(signal, "unit"));
            }
        }
        if (value_int(signal, "peak") == 0)
            table_put(&table, TABLE_PLAIN, "-");
        else
            table_put(&table, TABLE_PLAIN, "%lld",
                      (long long)value_int(signal, "node"));
    }
    table_write(&table, out);
    table_discard(&table);
    if (value_text(state, "advice")[0] != '\0')
        buf_must_printf(out, "\nBefore you add a node: %s.\n",
                        value_text(state, "advice"));
}

static void
write_state_json(const redisReply *state, struct buf *out)
{
    struct json json;

    json_begin(&json, out, "autoscale");
    json_bool(&json, "ok", true);
    copy_fields(&json, state);
    copy_maps(&json, "signals", value_find(state, "signals"));
    json_finish(&json);
}

int
autoscale_run(struct ctl *ctl)
{
    return show(ctl, "KULA.SCALE",
                ctl->is_json ? write_state_json : write_state);
}
