/*
 * The verb clients: all nodes' connections, the busiest first. Rates are the
 * differences between two CLIENT LISTs, a second apart.
 */
#include "ctl/ranking.h"
#include "ctl/status/status_findings.h"
#include "ctl/table.h"
#include "ctl/wait.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>

enum { DEFAULT_COUNT = 20, INTERVAL_MS = 1000 };
enum figure { COMMANDS, BYTES_IN, BYTES_OUT, MEMORY, FIGURES, RATES = MEMORY };

static const struct column {
    const char *field, *json_name;
} figures[FIGURES] = {{"tot-cmds", "commands_per_s"},
                      {"tot-net-in", "bytes_in_per_s"},
                      {"tot-net-out", "bytes_out_per_s"},
                      {"tot-mem", "memory_bytes"}};

static const struct column texts[] = {{"addr", "address"},
                                      {"name", "name"},
                                      {"user", "user"},
                                      {"cmd", "command"}};

struct connection {
    const struct gathered *node;
    struct bytes line; /* borrowed from the node's answer */
    int64_t id, figures[FIGURES];
};

struct sample {
    struct connection *rows; /* owned */
    size_t count, room;
    int64_t now_ms;
};

static struct bytes
field_of(struct bytes line, const char *name)
{
    while (line.size > 0) {
        struct bytes value = ascii_take_until(&line, ' ');

        if (bytes_equal(ascii_take_until(&value, '='), bytes_str(name)))
            return value;
    }
    return line;
}

static int64_t
number_of(struct bytes line, const char *name)
{
    int64_t value;

    return number_parse_int(field_of(line, name), &value) && value > 0 ? value
                                                                       : 0;
}

static void
add_connection(struct sample *sample, const struct gathered *node,
               struct bytes line)
{
    struct connection row = {node, line, number_of(line, "id"), {0}};

    /* This program's own. */
    if (bytes_equal(field_of(line, "cmd"), BYTES_LIT("client|list")) &&
        number_of(line, "age") == 0)
        return;
    for (enum figure i = 0; i < FIGURES; i++)
        row.figures[i] = number_of(line, figures[i].field);
    if (sample->count == sample->room) {
        sample->room *= 2;
        sample->rows = mem_must_array(sample->rows, sample->room, sizeof(row));
    }
    sample->rows[sample->count++] = row;
}

static struct sample
take_sample(struct ranking *ranking)
{
    struct sample sample = {.rows = mem_must(sizeof(*sample.rows)), .room = 1};

    ranking_ask(ranking, 2, (const char *[]){"CLIENT", "LIST"});
    sample.now_ms = wait_now_ms();
    for (uint32_t i = 0; i < ranking->gather.count; i++) {
        const struct gathered *node = &ranking->gather.nodes[i];
        struct bytes lines = value_bytes(node->answer);

        while (lines.size > 0)
            add_connection(&sample, node, ascii_take_until(&lines, '\n'));
    }
    return sample;
}

static int
by_identity(const void *one, const void *other)
{
    const struct connection *a = one, *b = other;

    if (a->node != b->node) return a->node < b->node ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}

static int
by_load(const void *one, const void *other)
{
    const struct connection *a = one, *b = other;

    for (enum figure i = 0; i < FIGURES; i++) {
        if (a->figures[i] != b->figures[i])
            return a->figures[i] > b->figures[i] ? -1 : 1;
    }
    return by_identity(a, b);
}

/* Return the connections with rates in place of their totals. */
static struct sample
measure(struct ranking *ranking)
{
    struct sample before, now;

    /* Waiting for a dead node must not count as part of the interval. */
    ranking_ask(ranking, 1, (const char *[]){"PING"});
    before = take_sample(ranking);
    qsort(before.rows, before.count, sizeof(*before.rows), by_identity);
    while (wait_pause(before.now_ms + INTERVAL_MS)) {
    }
    now = take_sample(ranking);
    for (struct connection *row = now.rows; row < now.rows + now.count; row++) {
        const struct connection *old =
            bsearch(row, before.rows, before.count, sizeof(*row), by_identity);

        for (enum figure i = 0; i < RATES; i++) {
            if (old != NULL && old->figures[i] <= row->figures[i])
                row->figures[i] -= old->figures[i];
            row->figures[i] =
                row->figures[i] * 1000 / (now.now_ms - before.now_ms);
        }
    }
    mem_free(before.rows);
    return now;
}

static void
write_json(const struct sample *sample, size_t count, struct json *json)
{
    json_int(json, "connections", (int64_t)sample->count);
    json_open(json, "clients", '[');
    for (const struct connection *row = sample->rows; count-- > 0; row++) {
        json_open(json, NULL, '{');
        json_int(json, "node", row->node->number);
        json_bytes(json, "id", field_of(row->line, "id"));
        for (size_t i = 0; i < ARRAY_LEN(texts); i++)
            json_bytes(json, texts[i].json_name,
                       field_of(row->line, texts[i].field));
        for (enum figure i = 0; i < FIGURES; i++)
            json_int(json, figures[i].json_name, row->figures[i]);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
write_table(const struct sample *sample, size_t count, struct ranking *ranking)
{
    static const char *const heads[] = {">CMDS/S", ">IN/S", ">OUT/S",
                                        ">MEM",    "NODE",  "CLIENT",
                                        "NAME",    "USER",  "LAST COMMAND"};
    struct table table;

    table_init(&table, heads, ARRAY_LEN(heads), ranking->ctl->has_color);
    for (size_t at = 0; at < count; at++) {
        const struct connection *row = &sample->rows[at];

        table_put(&table, TABLE_PLAIN, "%lld",
                  (long long)row->figures[COMMANDS]);
        for (enum figure i = BYTES_IN; i < FIGURES; i++)
            table_put(&table, TABLE_PLAIN, "%s",
                      table_size(row->figures[i]).text);
        table_put(&table, TABLE_PLAIN, "%s",
                  status_findings_label(row->node->row).text);
        for (size_t i = 0; i < ARRAY_LEN(texts); i++)
            table_put_bytes(&table, field_of(row->line, texts[i].field));
    }
    table_write(&table, &ranking->out);
    table_discard(&table);
    if (count < sample->count)
        buf_must_printf(&ranking->out, "And %zu more.\n",
                        sample->count - count);
}

void
clients_section(struct ranking *ranking)
{
    struct sample sample = measure(ranking);
    size_t count = min_u64(sample.count, ranking->count);

    qsort(sample.rows, sample.count, sizeof(*sample.rows), by_load);
    if (ranking->ctl->is_json)
        write_json(&sample, count, &ranking->json);
    else if (count > 0)
        write_table(&sample, count, ranking);
    else
        buf_must_printf(&ranking->out, "No clients.\n");
    mem_free(sample.rows);
}

int
clients_run(struct ctl *ctl)
{
    return ranking_run(ctl, DEFAULT_COUNT, clients_section);
}
