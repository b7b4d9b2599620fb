/*
 * ranking.h - lists that merge every node's answer: hot keys, slow commands and
 * clients. Each is a verb of its own, and a section of the verb latency.
 */
#ifndef CTL_RANKING_H
#define CTL_RANKING_H

#include "ctl/gather.h"

struct ranking {
    const struct ctl *ctl;
    struct gather gather;
    size_t count; /* of rows, at most */
    struct buf out;
    struct json json; /* writes to `out`, if ctl->is_json */
};

/* Asks the nodes, and writes a table or a member of the JSON object. */
typedef void ranking_section(struct ranking *ranking);

ranking_section top_section, slowlog_section, clients_section;

/* Run a verb that takes an optional count, and return its exit code. */
int ranking_run(const struct ctl *ctl, size_t default_count,
                ranking_section *section);
/* Replace the nodes' answers. A node that has failed is not asked again. */
void ranking_ask(struct ranking *ranking, int count, const char **words);

#endif
