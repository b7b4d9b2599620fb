#include "ctl/ranking.h"

#include "base/number.h"

enum { COUNT_MOST = 256 };

void
ranking_ask(struct ranking *ranking, int count, const char **words)
{
    struct gather *gather = &ranking->gather;

    for (uint32_t i = 0; i < gather->count; i++) {
        struct gathered *node = &gather->nodes[i];

        if (node->code != CTL_OK) continue;
        gather_ask(node, ranking->ctl, count, words);
        gather->missing += node->answer == NULL;
    }
}

static int
print_section(struct ranking *ranking, ranking_section *section)
{
    const struct gather *gather = &ranking->gather;
    struct json *json = &ranking->json;

    if (ranking->ctl->is_json) {
        json_begin(json, &ranking->out, ranking->ctl->verb->name);
        section(ranking);
        json_bool(json, "ok", gather->missing == 0);
        json_int(json, "silent_nodes", gather->missing);
        json_finish(json);
    } else {
        section(ranking);
        gather_put_missing(gather, &ranking->out);
    }
    ctl_print(&ranking->out);
    return gather->missing > 0 ? CTL_TIMED_OUT : CTL_OK;
}

int
ranking_run(const struct ctl *ctl, size_t default_count,
            ranking_section *section)
{
    struct ranking ranking = {.ctl = ctl};
    int64_t count = (int64_t)default_count;
    int code;

    if (ctl->word_count > 1 ||
        (ctl->word_count == 1 &&
         !number_parse_int(bytes_str(ctl->words[0]), &count)) ||
        count < 1 || count > COUNT_MOST)
        return ctl_fail(ctl, CTL_USAGE, "%s takes one count, from 1 to %d",
                        ctl->verb->name, COUNT_MOST);
    ranking.count = (size_t)count;
    if (gather_run(&ranking.gather, ctl, 0, NULL))
        code = print_section(&ranking, section);
    else
        code = ctl_fail(ctl, ranking.gather.code, "%s", ranking.gather.error);
    gather_deinit(&ranking.gather);
    return code;
}
