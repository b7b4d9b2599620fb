/*
 * A link is judged against the fastest one between the same data centres, so
 * neither distance nor an even overload makes it a suspect.
 */
#include "ctl/status/status_vitals.h"

#include "base/memory.h"
#include "ctl/status/status_findings.h"
#include "ctl/table.h"

#include <stdlib.h>

enum {
    LINKS_LISTED = 4, /* for each node, the slowest first */
    BUSY_PERCENT = 85,
    SLOW_FACTOR = 4, /* a slow link takes this many times the fastest, */
    SLOW_US = 5000,  /* and this much more */
};

#define LABEL(node) (status_findings_label((node)->row).text)

static const char *const latencies[] = {"read_mean_us", "read_p99_us",
                                        "write_mean_us", "write_p99_us"};

struct trip {
    const struct gathered *from, *to;
    int64_t us;
    bool is_slow;
};

struct survey {
    const struct gather *gather;
    struct trip *trips; /* owned; the slowest first */
    size_t count;
    /* Suspects go to one of these. */
    struct buf *text;
    struct json *json;
};

static const redisReply *
vitals_of(const struct gathered *node)
{
    return value_find(node->answer, "vitals");
}

/* ---- links ---- */

static int
by_time(const void *one, const void *other)
{
    const struct trip *a = one, *b = other;

    return (a->us < b->us) - (a->us > b->us);
}

static bool
share_datacenter(const struct gathered *a, const struct gathered *b)
{
    return value_is(a->row, "datacenter", value_text(b->row, "datacenter"));
}

static bool
is_slow(const struct survey *survey, const struct trip *trip)
{
    for (const struct trip *other = &survey->trips[survey->count - 1];
         other > trip && (trip->us - SLOW_US) / SLOW_FACTOR > other->us;
         other--) {
        if (share_datacenter(trip->from, other->from) &&
            share_datacenter(trip->to, other->to))
            return true;
    }
    return false;
}

static void
collect_trips(struct survey *survey)
{
    const struct gather *gather = survey->gather;

    for (uint32_t i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];
        const redisReply *links = value_find(vitals_of(node), "links");

        for (size_t k = 0; k < value_count(links); k++) {
            const redisReply *link = value_at(links, k);
            struct trip trip = {
                .from = node,
                .to = gather_by_number(gather, value_int(link, "number")),
                .us = value_int(link, "round_trip_us")};

            if (trip.to == NULL || trip.us <= 0) continue;
            survey->trips =
                mem_must_array(survey->trips, survey->count + 1, sizeof(trip));
            survey->trips[survey->count++] = trip;
        }
    }
    if (survey->count == 0) return;
    qsort(survey->trips, survey->count, sizeof(*survey->trips), by_time);
    for (size_t i = 0; i < survey->count; i++)
        survey->trips[i].is_slow = is_slow(survey, &survey->trips[i]);
}

/* ---- suspects ---- */

/* Frees the sentence. */
static void
put_suspect(const struct survey *survey, const char *kind,
            const struct gathered *node, struct buf *sentence)
{
    if (survey->json != NULL) {
        json_open(survey->json, NULL, '{');
        json_text(survey->json, "kind", kind);
        json_int(survey->json, "number", node->number);
        json_bytes(survey->json, "text", buf_bytes(sentence));
        json_close(survey->json, '}');
    } else {
        buf_must_printf(survey->text, "%.*s\n", (int)sentence->used,
                        sentence->data);
    }
    buf_deinit(sentence);
}

static void
check_cpu(const struct survey *survey, const struct gathered *node)
{
    long long percent = value_int(vitals_of(node), "cpu_percent");
    long long threads = value_int(vitals_of(node), "threads");
    struct buf sentence = {0};

    if (threads <= 0 || percent / threads < BUSY_PERCENT) return;
    buf_must_printf(&sentence,
                    "Busy node: %s uses %lld%% CPU with %lld worker thread%s.",
                    LABEL(node), percent, threads, threads == 1 ? "" : "s");
    put_suspect(survey, "cpu", node, &sentence);
}

/* A node is the suspect, in place of its links, if several peers find it slow
 * and none in its data centre finds it fast. */
static void
check_node(struct survey *survey, const struct gathered *node)
{
    struct buf sentence = {0};
    uint32_t witnesses = 0;
    int64_t least_us = 0;

    for (size_t i = 0; i < survey->count; i++) {
        const struct trip *trip = &survey->trips[i];

        if (trip->to != node) continue;
        if (trip->is_slow) {
            witnesses++;
            least_us = trip->us;
        } else if (share_datacenter(trip->from, node) &&
                   !is_slow(survey, trip)) {
            return;
        }
    }
    if (witnesses < 2) return;
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->trips[i].from == node || survey->trips[i].to == node)
            survey->trips[i].is_slow = false;
    }
    buf_must_printf(&sentence,
                    "Slow node: %s takes %s or more to answer its peers. Check "
                    "its CPU quota, slow commands and network.",
                    LABEL(node), table_micros(least_us).text);
    if (!value_is(node->row, "phase", "probation"))
        buf_must_printf(&sentence,
                        " Meanwhile, run 'kula-ctl primaries off %lld'.",
                        (long long)node->number);
    put_suspect(survey, "node", node, &sentence);
}

static void
report_link(struct survey *survey, const struct trip *trip)
{
    struct buf sentence = {0};

    for (size_t i = 0; i < survey->count; i++) {
        struct trip *back = &survey->trips[i];

        if (back->from == trip->to && back->to == trip->from)
            back->is_slow = false;
    }
    buf_must_printf(
        &sentence, "Slow link: a round trip from %s to %s takes %s.",
        LABEL(trip->from), LABEL(trip->to), table_micros(trip->us).text);
    put_suspect(survey, "link", trip->to, &sentence);
}

static void
put_suspects(struct survey *survey)
{
    for (uint32_t i = 0; i < survey->gather->count; i++) {
        check_cpu(survey, &survey->gather->nodes[i]);
        check_node(survey, &survey->gather->nodes[i]);
    }
    for (size_t i = 0; i < survey->count; i++)
        if (survey->trips[i].is_slow) report_link(survey, &survey->trips[i]);
}

/* ---- output ---- */

static void
put_trips(const struct survey *survey, const struct gathered *node,
          struct table *table)
{
    enum table_color color = TABLE_PLAIN;
    struct buf text = {0};
    uint32_t count = 0;

    for (size_t i = 0; i < survey->count; i++) {
        const struct trip *trip = &survey->trips[i];

        if (trip->from != node || count++ >= LINKS_LISTED) continue;
        if (trip->is_slow) color = TABLE_BAD;
        buf_must_printf(&text, "%s%s: %s", count > 1 ? ", " : "",
                        LABEL(trip->to), table_micros(trip->us).text);
    }
    if (count == 0) buf_must_printf(&text, "-");
    if (count > LINKS_LISTED)
        buf_must_printf(&text, ", %u faster", count - LINKS_LISTED);
    table_put(table, color, "%.*s", (int)text.used, text.data);
    buf_deinit(&text);
}

void
status_vitals_write_text(const struct gather *gather, bool has_color,
                         struct buf *out)
{
    static const char *const heads[] = {"LAST 5 S", ">CPU",       ">PRIMARY",
                                        ">READ",    ">P99",       ">WRITE",
                                        ">P99",     "ROUND TRIPS"};
    struct survey survey = {.gather = gather, .text = out};
    int64_t slots = value_int(gather->status, "slots");
    struct table table;

    collect_trips(&survey);
    table_init(&table, heads, ARRAY_LEN(heads), has_color);
    for (uint32_t i = 0; i < gather->count; i++) {
        const redisReply *vitals = vitals_of(&gather->nodes[i]);

        if (vitals == NULL) continue;
        table_put(&table, TABLE_PLAIN, "%s", LABEL(&gather->nodes[i]));
        table_put(&table, TABLE_PLAIN, "%lld%%",
                  (long long)value_int(vitals, "cpu_percent"));
        table_put(&table, TABLE_PLAIN, "%s",
                  table_share(value_int(vitals, "primary_slots"), slots).text);
        for (size_t k = 0; k < ARRAY_LEN(latencies); k++)
            table_put(&table, TABLE_PLAIN, "%s",
                      table_micros(value_int(vitals, latencies[k])).text);
        put_trips(&survey, &gather->nodes[i], &table);
    }
    if (table.count > 0) table_write(&table, out);
    table_discard(&table);
    put_suspects(&survey);
    mem_free(survey.trips);
}

static void
copy_ints(struct json *json, const redisReply *map, const char *const *names,
          size_t count)
{
    for (size_t i = 0; i < count; i++)
        json_int(json, names[i], value_int(map, names[i]));
}

void
status_vitals_write_json(const struct gathered *node, struct json *json)
{
    static const char *const of_node[] = {"threads", "cpu_percent",
                                          "primary_slots"};
    static const char *const of_link[] = {"number", "round_trip_us",
                                          "clock_offset_ms"};
    const redisReply *links = value_find(vitals_of(node), "links");

    json_open(json, "vitals", '{');
    copy_ints(json, vitals_of(node), of_node, ARRAY_LEN(of_node));
    copy_ints(json, vitals_of(node), latencies, ARRAY_LEN(latencies));
    json_open(json, "links", '[');
    for (size_t i = 0; i < value_count(links); i++) {
        json_open(json, NULL, '{');
        copy_ints(json, value_at(links, i), of_link, ARRAY_LEN(of_link));
        json_close(json, '}');
    }
    json_close(json, ']');
    json_close(json, '}');
}

void
status_vitals_write_suspects(const struct gather *gather, struct json *json)
{
    struct survey survey = {.gather = gather, .json = json};

    collect_trips(&survey);
    json_open(json, "suspects", '[');
    put_suspects(&survey);
    json_close(json, ']');
    mem_free(survey.trips);
}
