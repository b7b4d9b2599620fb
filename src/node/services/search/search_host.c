/*
 * Every worker takes steps, because every worker's writes leave notes. A node
 * without definitions never calls its indexes.
 */
#include "node/services/search/search_host.h"

#include "coord/coord.h"
#include "node/services/service/api.h"
#include "redis/command/search/definitions.h"
#include "storage/index/indexes.h"

struct search_host {
    struct lock lock; /* orders indexes_define() */
    /* The catalog's generation that the store has; 0 while search is off. */
    _Atomic uint64_t generation;
    _Atomic bool has_defined; /* ever, so there may be rows to build or free */
    _Atomic bool is_indexing;
};

struct search_worker {
    struct buf resumed; /* uint64_t ids of ops */
    bool is_stopped;
};

static struct search_host *
host_of(const struct node *node)
{
    return node_state(node, SERVICE_SEARCH);
}

static struct search_worker *
state_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_SEARCH);
}

static uint64_t
wanted_generation(const struct cmd_shared *shared)
{
    return cmd_has_search(shared) ? catalog_generation(shared->catalog) : 0;
}

static void
define(struct search_host *host, const struct cmd_shared *shared, bool is_on)
{
    size_t count = 0;
    struct catalog_record **records =
        is_on ? definitions_list(shared, &count) : NULL;
    struct bytes *encodings =
        mem_must_array(NULL, count + 1, sizeof(*encodings));

    for (size_t i = 0; i < count; i++)
        encodings[i] = definitions_encoding(records[i]);
    if (count > 0 || host->has_defined) {
        indexes_define(shared->store, encodings, (uint32_t)count);
        host->has_defined = true;
    }
    mem_free(encodings);
    definitions_release(records, count);
}

void
search_host_follow(struct node *node)
{
    struct search_host *host = host_of(node);
    const struct cmd_shared *shared = node_shared(node);
    uint64_t generation;

    /* The store belongs to the threads that replay the log. */
    if (shared->loading.is_on || wanted_generation(shared) == host->generation)
        return;
    lock_take(&host->lock);
    generation = wanted_generation(shared);
    if (generation != host->generation) define(host, shared, generation != 0);
    host->generation = generation;
    lock_drop(&host->lock);
}

bool
search_host_is_indexing(const struct node *node)
{
    return host_of(node)->is_indexing;
}

void
search_host_resume(struct worker *worker, uint64_t op_id)
{
    if (state_of(worker)->is_stopped) return;
    buf_must_add(&state_of(worker)->resumed, &op_id, sizeof(op_id));
    worker_request_steps(worker);
}

/* A resumed op may ask again, and be added for the next step. */
static void
resume_ops(struct worker *worker)
{
    struct buf resumed = state_of(worker)->resumed;
    uint64_t op_id;

    state_of(worker)->resumed = (struct buf){0};
    for (size_t at = 0; at < resumed.used; at += sizeof(op_id)) {
        memcpy(&op_id, resumed.data + at, sizeof(op_id));
        coord_resume(worker_coord(worker), op_id);
    }
    buf_deinit(&resumed);
}

static bool
follow_keys(struct worker *worker)
{
    const struct cmd_env *env = worker_env(worker);
    enum index_progress progress;

    if (!host_of(worker_node(worker))->has_defined || worker_is_reading(worker))
        return false;
    progress = indexes_follow(env->shared->store);
    if (progress == INDEX_WAITING)
        worker_request_steps_at(worker, env->now_ms + 1);
    return progress == INDEX_MORE;
}

static bool
step(struct worker *worker)
{
    bool has_more;

    if (state_of(worker)->resumed.used > 0) resume_ops(worker);
    has_more = coord_step_searches(worker_coord(worker));
    has_more |= follow_keys(worker);
    return has_more || state_of(worker)->resumed.used > 0;
}

static void
tick(struct worker *worker)
{
    struct node *node = worker_node(worker);
    struct store *store = node_shared(node)->store;

    if (worker_index(worker) != 0 || worker_is_reading(worker)) return;
    search_host_follow(node);
    if (!host_of(node)->has_defined) return;
    indexes_tick(store);
    host_of(node)->is_indexing =
        indexes_stats(store, BYTES_LIT("")).pending_slots > 0;
}

static void
stop(struct worker *worker)
{
    state_of(worker)->is_stopped = true;
    buf_deinit(&state_of(worker)->resumed);
}

const struct service search_host_service = {
    .id = SERVICE_SEARCH,
    .node_bytes = sizeof(struct search_host),
    .worker_bytes = sizeof(struct search_worker),
    .tick = tick,
    .step = step,
    .stop = stop,
};
