/*
 * The verb slowlog: all nodes' slow commands, the newest first. A command is in
 * the log of the node that its client asked, so none appears twice.
 */
#include "ctl/ranking.h"
#include "ctl/segment.h"
#include "ctl/status/status_findings.h"
#include "ctl/table.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { DEFAULT_COUNT = 20, ARGUMENT_BYTES = 48, COMMAND_BYTES = 100 };

/* The elements of an entry of SLOWLOG GET. */
enum element { ID, TIME_S, DURATION_US, COMMAND, CLIENT, CLIENT_NAME };

struct slow {
    const struct gathered *node;
    const redisReply *entry;
};

static int64_t
number_of(const struct slow *slow, enum element which)
{
    return value_number(value_at(slow->entry, which));
}

static struct bytes
bytes_at(const redisReply *array, size_t index)
{
    return value_bytes(value_at(array, index));
}

/* Within a second, the slowest comes first. */
static int
by_age(const void *a, const void *b)
{
    enum element which =
        number_of(a, TIME_S) != number_of(b, TIME_S) ? TIME_S : DURATION_US;

    return (number_of(a, which) < number_of(b, which)) -
           (number_of(a, which) > number_of(b, which));
}

static void
write_json(const struct slow *all, size_t count, struct json *json)
{
    json_open(json, "slowlog", '[');
    for (size_t i = 0; i < count; i++) {
        const struct slow *slow = &all[i];
        const redisReply *command = value_at(slow->entry, COMMAND);

        json_open(json, NULL, '{');
        json_int(json, "node", slow->node->number);
        json_int(json, "id", number_of(slow, ID));
        json_int(json, "time_s", number_of(slow, TIME_S));
        json_int(json, "duration_us", number_of(slow, DURATION_US));
        json_bytes(json, "client", bytes_at(slow->entry, CLIENT));
        json_bytes(json, "client_name", bytes_at(slow->entry, CLIENT_NAME));
        json_open(json, "command", '[');
        for (size_t k = 0; k < value_count(command); k++)
            json_bytes(json, NULL, bytes_at(command, k));
        json_close(json, ']');
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
put_command(struct table *table, const redisReply *command)
{
    struct buf text = {0};
    size_t i;

    for (i = 0; i < value_count(command) && text.used < COMMAND_BYTES; i++) {
        if (i > 0) buf_must_add(&text, " ", 1);
        segment_put_key(&text, bytes_at(command, i), ARGUMENT_BYTES);
    }
    if (i < value_count(command)) buf_must_printf(&text, " ...");
    table_put(table, TABLE_PLAIN, "%.*s", (int)text.used,
              text.used > 0 ? text.data : "");
    buf_deinit(&text);
}

static void
write_table(const struct slow *all, size_t count, struct ranking *ranking)
{
    static const char *const heads[] = {">AGO",   ">TOOK", "NODE",
                                        "CLIENT", "NAME",  "COMMAND"};
    int64_t now_s = time(NULL);
    struct table table;

    table_init(&table, heads, ARRAY_LEN(heads), ranking->ctl->has_color);
    for (const struct slow *slow = all; slow < all + count; slow++) {
        int64_t age_s = now_s - number_of(slow, TIME_S);

        table_put(&table, TABLE_PLAIN, "%s",
                  table_age(age_s > 0 ? age_s : 0).text);
        table_put(&table, TABLE_PLAIN, "%s",
                  table_micros(number_of(slow, DURATION_US)).text);
        table_put(&table, TABLE_PLAIN, "%s",
                  status_findings_label(slow->node->row).text);
        table_put_bytes(&table, bytes_at(slow->entry, CLIENT));
        table_put_bytes(&table, bytes_at(slow->entry, CLIENT_NAME));
        put_command(&table, value_at(slow->entry, COMMAND));
    }
    table_write(&table, &ranking->out);
    table_discard(&table);
}

void
slowlog_section(struct ranking *ranking)
{
    const struct gather *gather = &ranking->gather;
    struct slow *all =
        mem_must_array(NULL, gather->count * ranking->count + 1, sizeof(*all));
    size_t count = 0;
    char wanted[24];

    (void)snprintf(wanted, sizeof(wanted), "%zu", ranking->count);
    ranking_ask(ranking, 3, (const char *[]){"SLOWLOG", "GET", wanted});
    for (uint32_t i = 0; i < gather->count; i++) {
        const redisReply *log = gather->nodes[i].answer;

        for (size_t k = 0; k < min_u64(value_count(log), ranking->count); k++)
            all[count++] = (struct slow){&gather->nodes[i], value_at(log, k)};
    }
    qsort(all, count, sizeof(*all), by_age);
    count = min_u64(count, ranking->count);
    if (ranking->ctl->is_json)
        write_json(all, count, &ranking->json);
    else if (count > 0)
        write_table(all, count, ranking);
    else
        buf_must_printf(&ranking->out, "No slow commands.\n");
    mem_free(all);
}

int
slowlog_run(struct ctl *ctl)
{
    return ranking_run(ctl, DEFAULT_COUNT, slowlog_section);
}
