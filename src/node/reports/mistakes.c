/*
 * Worker 0 runs the checks, and logs each new finding. It keeps the findings as
 * text, which other threads copy under a lock.
 */
#include "node/reports/mistakes.h"

#include "base/hash.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/reports/checks.h"
#include "node/reports/mistake_list.h"
#include "node/reports/vitals.h"
#include "node/storage/disk_limit.h"
#include "redis/command/refusal.h"
#include "redis/command/server/save_rules.h"

#include <stdio.h>

enum {
    LOOK_MS = 1000,     /* while there is no warning; otherwise in each tick */
    REOPENED_MS = 5000, /* so that a nearly full node does not flood the log */
    LOG_AGAIN_MS = 60 * 1000, /* after a finding was last seen */
};

static void
add_finding(void *self, const struct finding *finding)
{
    struct mistake *item =
        mistake_add(self, finding->code, "%s", finding->text);

    if (finding->node_count > 0) item->peer = finding->nodes[0];
    item->summary_size = min_u64(finding->summary_size, strlen(item->text));
    (void)snprintf(item->command, MISTAKE_COMMAND_BYTES, "%s",
                   finding->command);
}

static void
look(struct mistakes *all)
{
    struct node *node = worker_node(all->worker);
    struct ring *ring = node_ring(node);
    char *announced = settings_text(node_shared(node)->settings,
                                    SETTING_CLIENT_ANNOUNCE_ADDRESS);
    char host[MEMBER_ADDRESS_MAX + 1] = "";
    const struct diagnosis_sink sink = {add_finding, all};

    all->found.count = all->dial_count = 0;
    if (ring != NULL && !worker_is_reading(all->worker) &&
        !ring_is_twin(ring)) {
        lock_take(ring_lock(ring));
        link_mistakes_check(all);
        endpoint_mistakes_check_shared(all, host);
        setting_mistakes_check_quorums(all, node_shared(node)->settings,
                                       ring_replicas(ring));
        lock_drop(ring_lock(ring));
    }
    endpoint_mistakes_check_certificate(all, announced[0] != '\0' ? announced
                                                                  : host);
    mem_free(announced);
    if (all->host.report_certificate != NULL)
        all->host.report_certificate(all->host.self, &sink);
    setting_mistakes_check_users(all);
    setting_mistakes_check_limits(all, node_shared(node)->settings);
    if (all->host.files != NULL)
        all->host.report_files(all->host.files, node, &sink);
    checks_run(all->worker, &sink);
}

static void
log_once(struct mistakes *all, enum log_level level, const char *text,
         const char *command, uint64_t episode)
{
    uint64_t hash =
        hash_plain(bytes_str(text)) ^ hash_plain(bytes_str(command)) ^ episode;
    int64_t now_ms = worker_env(all->worker)->now_ms;
    size_t at = 0;

    for (size_t i = 0; i < ARRAY_LEN(all->logged); i++) {
        if (all->logged[at].hash != hash &&
            (all->logged[i].hash == hash ||
             all->logged[i].seen_ms < all->logged[at].seen_ms))
            at = i;
    }
    if (all->logged[at].hash != hash ||
        now_ms - all->logged[at].seen_ms >= LOG_AGAIN_MS)
        log_line(level, "%s%s%s", text, command[0] != '\0' ? " " : "", command);
    all->logged[at].hash = hash;
    all->logged[at].seen_ms = now_ms;
}

/* Status asks the gates itself, so a refusal is only logged here. */
static void
check_space(struct mistakes *all)
{
    const struct node *node = worker_node(all->worker);
    const char *warning = disk_limit_warning(node, vitals_free_bytes(node));
    const char *why = refusal_find(worker_env(all->worker)).text;
    int64_t now_ms = worker_env(all->worker)->now_ms;

    if (warning != NULL)
        mistake_add(all, FINDING_DISK_SPACE_LOW, "%s%s", warning,
                    save_rules_way_out(node_shared(node)->settings));
    if (why != NULL) {
        log_once(all, LOG_LEVEL_WARNING, "This node refuses writes:", why,
                 all->refusals_ended);
        all->refused_ms = now_ms;
    } else if (all->refused_ms != 0 && now_ms - all->refused_ms > REOPENED_MS) {
        log_line(LOG_LEVEL_NOTICE, "This node accepts writes again");
        all->refused_ms = 0;
        all->refusals_ended++;
    }
}

struct mistakes *
mistakes_start(struct node *node, const struct mistakes_host *host)
{
    struct mistakes *all = mem_must_zero(sizeof(*all));

    all->host = *host;
    all->worker = node_worker(node, 0);
    node_set_mistakes(node, all);
    return all;
}

void
mistakes_note_near_expiry(struct node *node, int64_t end_s)
{
    if (node_mistakes(node) != NULL) node_mistakes(node)->near_end_s = end_s;
}

static bool
has_warning(const struct mistake_list *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (!finding_is_note(finding_kind(list->items[i].code))) return true;
    return false;
}

void
mistakes_tick(struct node *node)
{
    struct mistakes *all = node_mistakes(node);
    int64_t now_ms = worker_env(all->worker)->now_ms;

    if (all->started_ms == 0) all->started_ms = now_ms;
    if (!has_warning(&all->found) && now_ms - all->looked_ms < LOOK_MS) return;
    all->looked_ms = now_ms;
    look(all);
    if (!atomic_load(&node_shared(node)->is_loading)) check_space(all);
    lock_take(&all->lock);
    all->published.count = all->found.count;
    memcpy(all->published.items, all->found.items,
           all->found.count * sizeof(*all->found.items));
    lock_drop(&all->lock);
    for (uint32_t i = 0; i < all->found.count; i++)
        log_once(all,
                 finding_is_note(finding_kind(all->found.items[i].code))
                     ? LOG_LEVEL_NOTICE
                     : LOG_LEVEL_WARNING,
                 all->found.items[i].text, all->found.items[i].command, 0);
}

void
mistakes_report(const struct node *node, const struct diagnosis_sink *sink)
{
    struct mistakes *all = node_mistakes(node);

    if (all == NULL) return;
    lock_take(&all->lock);
    for (uint32_t i = 0; i < all->published.count; i++) {
        const struct mistake *item = &all->published.items[i];
        struct finding finding = {.code = item->code,
                                  .nodes = &item->peer,
                                  .node_count = item->peer != RING_NOBODY,
                                  .address = item->address.text,
                                  .text = item->text,
                                  .summary_size = item->summary_size,
                                  .command = item->command};

        sink->take(sink->self, &finding);
    }
    lock_drop(&all->lock);
}

void
mistakes_check_files(const struct node *node, struct buf *problems)
{
    const struct mistakes *all = node_mistakes(node);

    if (all != NULL && all->host.files != NULL)
        all->host.check_files(all->host.files, problems);
}
