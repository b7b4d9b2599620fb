/*
 * What the ring's requests wait for: a section of the verb latency. It compares
 * each node's INFO before and after another section that takes time.
 */
#include "ctl/waits.h"

#include "base/memory.h"
#include "coord/wait_reason.h"
#include "ctl/status/status_findings.h"
#include "ctl/table.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct {
    const char *name, *count_field, *time_field, *text;
} reasons[] = {
#define X(id, name, retry, timeout, from, text)                                \
    {name, "waits_" name, "waits_" name "_usec", text},
    WAIT_REASONS(X)
#undef X
};

struct wait_row {
    const struct gathered *node;
    size_t reason;
    int64_t count, us;
};

static size_t
row_count(const struct ranking *ranking)
{
    return (size_t)ranking->gather.count * WAIT_REASON_COUNT;
}

struct wait_row *
waits_sample(struct ranking *ranking)
{
    struct wait_row *rows =
        mem_must_array(NULL, row_count(ranking) + 1, sizeof(*rows));

    ranking_ask(ranking, 2, (const char *[]){"INFO", "ring"});
    for (size_t i = 0; i < row_count(ranking); i++) {
        const struct gathered *node =
            &ranking->gather.nodes[i / WAIT_REASON_COUNT];
        size_t reason = i % WAIT_REASON_COUNT;

        rows[i] = (struct wait_row){
            node, reason,
            value_info_int(node->answer, reasons[reason].count_field),
            value_info_int(node->answer, reasons[reason].time_field)};
    }
    return rows;
}

static int
by_time(const void *left, const void *right)
{
    const struct wait_row *a = left, *b = right;

    return (a->us < b->us) - (a->us > b->us);
}

static void
write_json(const struct wait_row *rows, size_t count, struct json *json)
{
    json_open(json, "waits", '[');
    for (const struct wait_row *row = rows; row < rows + count; row++) {
        json_open(json, NULL, '{');
        json_int(json, "node", row->node->number);
        json_text(json, "reason", reasons[row->reason].name);
        json_int(json, "count", row->count);
        json_int(json, "total_us", row->us);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
write_table(const struct wait_row *rows, size_t count, struct ranking *ranking)
{
    static const char *const heads[] = {"NODE", ">BEGUN", ">TOTAL", "REASON",
                                        "WAITING FOR"};
    struct table table;

    table_init(&table, heads, ARRAY_LEN(heads), ranking->ctl->has_color);
    for (const struct wait_row *row = rows; row < rows + count; row++) {
        table_put(&table, TABLE_PLAIN, "%s",
                  status_findings_label(row->node->row).text);
        table_put(&table, TABLE_PLAIN, "%" PRId64, row->count);
        table_put(&table, TABLE_PLAIN, "%s", table_micros(row->us).text);
        table_put(&table, TABLE_PLAIN, "%s", reasons[row->reason].name);
        table_put(&table, TABLE_PLAIN, "%s", reasons[row->reason].text);
    }
    buf_must_printf(&ranking->out, "\nWaits during this report:\n");
    if (count > 0)
        table_write(&table, &ranking->out);
    else
        buf_must_printf(&ranking->out, "None.\n");
    table_discard(&table);
}

void
waits_section(struct ranking *ranking, struct wait_row *before)
{
    struct wait_row *rows = waits_sample(ranking);
    size_t count = 0;

    for (size_t i = 0; i < row_count(ranking); i++) {
        rows[i].count -= before[i].count;
        rows[i].us -= before[i].us;
        /* A node that has failed or restarted meanwhile has less. */
        if (rows[i].us > 0 && rows[i].count >= 0) rows[count++] = rows[i];
    }
    qsort(rows, count, sizeof(*rows), by_time);
    count = min_u64(count, ranking->count);
    if (ranking->ctl->is_json)
        write_json(rows, count, &ranking->json);
    else
        write_table(rows, count, ranking);
    mem_free(rows);
    mem_free(before);
}
