/*
 * service.h - a feature's row in its node's table of services.
 *
 * node/services.c has the table. It gives the order of the rows, and the
 * workers on which each runs.
 */
#ifndef NODE_SERVICES_SERVICE_SERVICE_H
#define NODE_SERVICES_SERVICE_SERVICE_H

#include "node/services/service/host.h"

struct letter;

/* The services that have state. */
enum service_id {
    SERVICE_STATELESS,
    SERVICE_ACCESS,
    SERVICE_AGREED,
    SERVICE_BACKUP,
    SERVICE_BACKUP_RELAY,
    SERVICE_BLOCKED,
    SERVICE_CATALOG,
    SERVICE_CLIENT_BUDGET,
    SERVICE_CONFIG_HANDOFF,
    SERVICE_CONFIG_ORDER,
    SERVICE_DATACENTERS,
    SERVICE_DEAD_KEYS,
    SERVICE_EVICT,
    SERVICE_EVICTION_RULES,
    SERVICE_FAILOVER,
    SERVICE_FEATURES,
    SERVICE_FETCH,
    SERVICE_FLOOR,
    SERVICE_IDLE_TIMES,
    SERVICE_JOBS,
    SERVICE_MAIL,
    SERVICE_MONITOR,
    SERVICE_MONITOR_RELAY,
    SERVICE_PINNED,
    SERVICE_PLACEMENT,
    SERVICE_PUSHES,
    SERVICE_QUERIES,
    SERVICE_RDB_SYNC,
    SERVICE_READINESS,
    SERVICE_RING_LOG,
    SERVICE_RULE_REVIEW,
    SERVICE_SAVE,
    SERVICE_SCALER,
    SERVICE_SEARCH,
    SERVICE_SHARD_VIEW,
    SERVICE_SICKNESS,
    SERVICE_VITALS,
    SERVICE_IDS
};

/* Every member is optional. */
struct service {
    /* Private state for the node, and for each worker. It is zeroed before any
     * part of the node starts, and freed last. See node_state(). */
    enum service_id id;
    size_t node_bytes, worker_bytes;
    /* The workers and any ring exist, but the log is not loaded yet. */
    void (*start)(struct node *node, const struct node_config *config);
    void (*tick)(struct worker *worker); /* every 100 ms */
    /* Do up to 100 us of background work, and return true if more is left.
     * Steps follow each tick, and worker_request_steps(). */
    bool (*step)(struct worker *worker);
    /* Return when the worker must take a turn, or INT64_MAX. This is called in
     * every turn. */
    int64_t (*deadline_ms)(const struct worker *worker);
    uint8_t mail[2]; /* the kinds of mail.h that `letter` gets, on any worker */
    void (*letter)(struct worker *worker, const struct letter *letter);
    /* The worker's sessions are closed. It still has links and a coordinator.
     */
    void (*stop)(struct worker *worker);
    /* No worker has those any more. Free what the state refers to. */
    void (*release)(struct node *node);
};

#endif
