/*
 * The verb latency: nodes, links, keys, clients, slow commands and waits.
 */
#include "ctl/ranking.h"
#include "ctl/status/status_vitals.h"
#include "ctl/waits.h"

enum { DEFAULT_COUNT = 5 };

static void
nodes_section(struct ranking *ranking)
{
    const struct gather *gather = &ranking->gather;
    struct json *json = &ranking->json;

    ranking_ask(ranking, 1, (const char *[]){"KULA.STATUS"});
    if (!ranking->ctl->is_json) {
        status_vitals_write_text(gather, ranking->ctl->has_color,
                                 &ranking->out);
        return;
    }
    status_vitals_write_suspects(gather, json);
    json_open(json, "nodes", '[');
    for (uint32_t i = 0; i < gather->count; i++) {
        gather_json_lead(json, &gather->nodes[i]);
        status_vitals_write_json(&gather->nodes[i], json);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
all_sections(struct ranking *ranking)
{
    static const struct {
        const char *title;
        ranking_section *write;
    } sections[] = {{"Hot keys", top_section},
                    {"Busiest clients", clients_section},
                    {"Slow commands", slowlog_section}};
    struct wait_row *waits = waits_sample(ranking);

    nodes_section(ranking);
    for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
        if (!ranking->ctl->is_json)
            buf_must_printf(&ranking->out, "\n%s:\n", sections[i].title);
        sections[i].write(ranking);
    }
    waits_section(ranking, waits);
}

int
latency_run(struct ctl *ctl)
{
    return ranking_run(ctl, DEFAULT_COUNT, all_sections);
}
