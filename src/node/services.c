/*
 * The table of services. Rows start, tick and stop from the top, and are
 * released from the bottom. Their order decides what a simulator seed does.
 */
#include "node/services.h"

#include "autoscale/scaler.h"
#include "backup/backup_relay.h"
#include "backup/rdb_sync.h"
#include "base/memory.h"
#include "blocked/blocked.h"
#include "blocked/renewals.h"
#include "colocation/placement_host.h"
#include "colocation/rule_review.h"
#include "node/admin/jobs.h"
#include "node/dead_keys.h"
#include "node/evict.h"
#include "node/housekeeping.h"
#include "node/idle_times.h"
#include "node/inside.h"
#include "node/links/features.h"
#include "node/messages/monitor.h"
#include "node/messages/queries.h"
#include "node/readiness.h"
#include "node/reports/datacenters.h"
#include "node/reports/vitals.h"
#include "node/sets_host.h"
#include "node/sickness_host.h"
#include "node/storage/fetch.h"
#include "node/storage/save.h"
#include "node/topology_host.h"
#include "node/view/config_order.h"
#include "node/view/relay.h"
#include "script/scripts.h"
#include "sentinel/sentinel_host.h"
#include "settings/access.h"
#include "settings/agreed.h"
#include "settings/catalog_sync.h"
#include "settings/events.h"
#include "settings/eviction_rules.h"
#include "settings/pinned.h"
#include "shards/shard_view.h"

enum condition {
    ALWAYS = 0,
    RING = 1, /* the node has a ring; otherwise the row has no state either */
    WORKER_0 = 2, /* only it ticks, has the deadline, and stops */
    LOADED = 4,   /* no tick or deadline while the log is replayed */
    UPKEEP = RING | WORKER_0 | LOADED,
};

enum { CACHE_LINE_BYTES = 64 };

/* A step that needs only a tick. */
#define TICK(function) (&(const struct service){.tick = (function)})

static void
tick_scripts(struct worker *worker)
{
    scripts_tick(worker->env);
}

static const struct row {
    const struct service *service;
    unsigned conditions;
} rows[] = {
    /* Clients. */
    {&mail_service, ALWAYS},
    {&catalog_sync_service, ALWAYS},
    {TICK(access_review), ALWAYS},
    {&features_service, RING},
    {&access_service, WORKER_0},
    {&pinned_service, ALWAYS},
    {TICK(housekeeping_clients), ALWAYS},
    {&blocked_service, ALWAYS},
    {&renewals_service, ALWAYS},
    {TICK(tick_scripts), ALWAYS},
    {&queries_service, ALWAYS},
    {TICK(relay_tick), ALWAYS},
    {&config_order_service, ALWAYS},
    {TICK(messages_tick), ALWAYS},
    {&failover_host_service, ALWAYS}, /* sees a leave before the ring ends it */
    /* The ring. */
    {TICK(ring_tick), RING},
    {&datacenters_service, RING | WORKER_0},
    {TICK(sets_host_note_busy_peers), RING},
    {&rule_review_service, RING},
    {TICK(time_host_update), RING | WORKER_0},
    {TICK(restart_tick), RING | WORKER_0},
    {TICK(ring_members_tick), UPKEEP},
    {&sickness_host_service, UPKEEP},
    {TICK(sets_host_tick), UPKEEP},
    {TICK(topology_host_turn), UPKEEP}, /* a division may spare an eviction */
    {&eviction_rules_service, UPKEEP},
    {&agreed_service, UPKEEP},
    {TICK(upkeep_settings), UPKEEP},
    {TICK(events_tick), UPKEEP},
    {&dead_keys_service, UPKEEP}, /* must follow the sets' tick */
    {&jobs_service, UPKEEP},
    {&evict_service, UPKEEP},
    {&scaler_service, UPKEEP},
    {TICK(upkeep_tick), UPKEEP},
    {TICK(topology_host_tick), UPKEEP},
    {&placement_host_service, UPKEEP},
    {&readiness_service, UPKEEP},
    /* Storage. */
    {TICK(log_tick), ALWAYS},
    {&backup_relay_service, ALWAYS},
    {&backup_service, ALWAYS},
    {&rdb_sync_service, ALWAYS},
    {&save_service, ALWAYS},
    {TICK(wait_sync_tick), ALWAYS},
    {&fetch_service, ALWAYS},
    /* Reports, and the store. */
    {&shard_view_service, WORKER_0},
    {&monitor_service, WORKER_0},
    {&vitals_service, WORKER_0},
    {&idle_times_service, WORKER_0},
    {TICK(housekeeping_store), WORKER_0},
};
_Static_assert(ARRAY_LEN(rows) <= 64, "see timed_rows");

static bool
runs_on(const struct row *row, const struct worker *worker)
{
    return (!(row->conditions & RING) || worker->node->ring != NULL) &&
           (!(row->conditions & WORKER_0) || worker->index == 0);
}

/* Whole cache lines, so that no two workers write to the same one. */
static void
allocate(void **states, enum service_id id, size_t bytes)
{
    if (bytes == 0) return;
    ASSERT(id != SERVICE_STATELESS && states[id] == NULL);
    states[id] = mem_must_zero(((bytes - 1) | (CACHE_LINE_BYTES - 1)) + 1);
}

void
services_allocate(struct node *node, const struct node_config *config)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct service *service = rows[i].service;

        if ((rows[i].conditions & RING) && config->ring == NULL) continue;
        allocate(node->states, service->id, service->node_bytes);
        for (uint32_t k = 0; k < node->worker_count; k++)
            allocate(node->workers[k].states, service->id,
                     service->worker_bytes);
    }
}

void
services_start(struct node *node, const struct node_config *config)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct service *service = rows[i].service;

        if (service->start != NULL && runs_on(&rows[i], &node->workers[0]))
            service->start(node, config);
        for (uint32_t k = 0; k < node->worker_count; k++) {
            if (service->deadline_ms != NULL &&
                runs_on(&rows[i], &node->workers[k]))
                node->workers[k].timed_rows |= UINT64_C(1) << i;
        }
    }
}

void
services_tick(struct worker *worker)
{
    bool is_reading = false;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].service->tick == NULL || !runs_on(&rows[i], worker))
            continue;
        if (rows[i].conditions & LOADED) {
            /* Skip the rest even if the replay ends: they rely on this row. */
            is_reading = is_reading || worker_is_reading(worker);
            if (is_reading) continue;
        }
        rows[i].service->tick(worker);
    }
}

int64_t
services_deadline_ms(const struct worker *worker)
{
    unsigned unmet = worker_is_reading(worker) ? LOADED : 0;
    int64_t first_ms = INT64_MAX;

    for (uint64_t left = worker->timed_rows; left != 0; left &= left - 1) {
        const struct row *row = &rows[__builtin_ctzll(left)];
        int64_t due_ms;

        if (row->conditions & unmet) continue;
        due_ms = row->service->deadline_ms(worker);
        if (due_ms < first_ms) first_ms = due_ms;
    }
    return first_ms;
}

void
services_deliver(struct worker *worker, const struct letter *letter)
{
    if (letter->kind == 0) return; /* would match an unused place in `mail` */
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct service *service = rows[i].service;

        if (service->mail[0] != letter->kind &&
            service->mail[1] != letter->kind)
            continue;
        service->letter(worker, letter);
        return;
    }
}

void
services_stop(struct worker *worker)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].service->stop != NULL && runs_on(&rows[i], worker))
            rows[i].service->stop(worker);
    }
}

void
services_release(struct node *node)
{
    for (size_t i = ARRAY_LEN(rows); i-- > 0;) {
        if (rows[i].service->release != NULL &&
            runs_on(&rows[i], &node->workers[0]))
            rows[i].service->release(node);
    }
}

void
services_free(struct node *node)
{
    for (size_t id = 0; id < SERVICE_IDS; id++) {
        mem_free(node->states[id]);
        for (uint32_t k = 0; k < node->worker_count; k++)
            mem_free(node->workers[k].states[id]);
    }
}
