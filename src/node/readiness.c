/*
 * A node can serve keys long before it holds any, because it forwards commands.
 * But an orchestrator stops the next node as soon as this one is ready. So a
 * node that the ring counts on for copies must first catch up:
 *
 *   restarted   until its copies are in sync, except those that no reachable
 *               owner can supply
 *   replacing   until the change that gives it its predecessor's slots ends
 *   founding    until the members of an earlier ring have had time to dial it
 *   additional  not at all, since the old owners keep their copies meanwhile
 *
 * This happens once in a run. Later repairs can affect all nodes at once, and
 * must not take them out of service.
 */
#include "node/readiness.h"

#include "base/memory.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/storage.h"
#include "cluster/replication/host/summary.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"

enum { FOUNDER_WAIT_MS = 3 * BUS_BACKOFF_MAX_MS };

enum progress {
    CATCHING_UP,
    STRANDED, /* it goes on when absent owners return */
    DONE,
};

/* Counts of the layout's other members. */
struct peer_survey {
    uint32_t unreachable;
    uint32_t serving; /* not known to be silent, catching up or stopping */
};

/* Worker 0 writes it. Other threads read only the first two fields. */
struct readiness {
    int64_t reconnect_until_ms; /* constant; 0 unless a member has restarted */
    _Atomic bool is_catching_up;
    bool has_predecessor;
    int64_t founder_until_ms;
    /* The node's number when its wait ended for good; 0 until then. A ring of
     * one that joins another gets a new number, and waits again. */
    uint32_t done_number;
};

static struct readiness *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_READINESS);
}

static struct peer_survey
survey(const struct ring_view *view, const struct layout *layout)
{
    struct peer_survey peers = {0};

    for (uint32_t i = 0; i < layout->count; i++) {
        uint32_t number = layout->members[i].number;
        uint32_t health = ring_view_health(view, number);

        if (number == view->self) continue;
        if (health & PEER_REACHABLE) {
            peers.serving += !(health & PEER_RETURNING);
        } else {
            peers.unreachable++;
            peers.serving += !(health & PEER_SILENT);
        }
    }
    return peers;
}

static const char *
service_obstacle(const struct node *node)
{
    if (node_is_stopping(node)) return "stopping";
    if (atomic_load(&node_shared(node)->is_loading)) return "loading";
    if (node_awaits_calls(node)) return "waiting for peers";
    if (atomic_load(&node_shared(node)->is_unavailable)) return "no quorum";
    return NULL;
}

/* A dead member's name may not have reached this node yet. So while a member is
 * unreachable, only the layout shows whether this node replaces it. */
static bool
is_additional(struct ring *ring, const struct layout *layout,
              const struct member_view *self)
{
    const struct layout_member *placed = layout_find(layout, self->number);
    struct member_view old;

    if (placed == NULL && members_predecessor(ring_members(ring), self, &old))
        state_of(ring)->has_predecessor = true;
    if (state_of(ring)->has_predecessor) return false;
    if (placed == NULL) return survey(ring_view(ring), layout).unreachable == 0;
    return placed->prior.token_count == 0 &&
           ring_map_owned(ring_view_map(ring_view(ring)), self->number) == 0;
}

static enum progress
progress_of_copies(const struct ring *ring, const struct layout *layout)
{
    struct peer_survey peers = survey(ring_view(ring), layout);
    struct summary_totals totals = summary_totals(ring_sets(ring));
    uint32_t unsettled = atomic_load(&ring_view(ring)->unsettled);

    /* When a whole ring starts from its logs, every node may need a repair, and
     * none would take clients. Another restart loses nothing then. */
    if (peers.serving == 0 && sets_have_log(ring_sets(ring)) &&
        service_obstacle(ring_node(ring)) == NULL)
        return DONE;
    if (totals.awaits_copy || unsettled > totals.stranded) return CATCHING_UP;
    return unsettled == 0 ? DONE : STRANDED;
}

static bool
expects_peers(const struct settings *settings)
{
    static const enum setting signs[] = {SETTING_RING_SEEDS, SETTING_NODE_NAME,
                                         SETTING_RING_SECRET,
                                         SETTING_RING_SECRET_FILE};
    bool expects = false;

    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        char *text = settings_text(settings, signs[i]);

        expects |= text[0] != '\0';
        mem_free(text);
    }
    return expects;
}

/* A ring's only seed that has lost its directory founds a ring of one. It gives
 * that up as soon as an old member dials it. */
static enum progress
progress_without_layout(struct ring *ring, int64_t now_ms)
{
    struct readiness *state = state_of(ring);

    if (state->founder_until_ms == 0 && ring_is_first_run(ring) &&
        members_is_alone(ring_members(ring)) &&
        expects_peers(ring_shared(ring)->settings))
        state->founder_until_ms = now_ms + FOUNDER_WAIT_MS;
    return now_ms < state->founder_until_ms ? CATCHING_UP : DONE;
}

static enum progress
progress_of(struct ring *ring, int64_t now_ms)
{
    const struct layout *layout = members_layout(ring_members(ring));
    struct member_view self;

    if (layout == NULL) return progress_without_layout(ring, now_ms);
    if (!members_find(ring_members(ring), &ring_link(ring)->self, &self))
        return CATCHING_UP;
    if (self.facts->phase == MEMBER_JOINING)
        return is_additional(ring, layout, &self) ? DONE : CATCHING_UP;
    return progress_of_copies(ring, layout);
}

void
readiness_update(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    enum progress progress;

    if (state_of(ring)->done_number == ring_view(ring)->self ||
        ring_view_map(ring_view(ring)) == NULL)
        return;
    lock_take(ring_lock(ring));
    progress = progress_of(ring, worker_env(worker)->now_ms);
    lock_drop(ring_lock(ring));
    if (progress == DONE) state_of(ring)->done_number = ring_view(ring)->self;
    atomic_store(&state_of(ring)->is_catching_up, progress == CATCHING_UP);
}

const char *
readiness_obstacle(const struct node *node)
{
    const char *obstacle = service_obstacle(node);

    if (obstacle == NULL && node_ring(node) != NULL &&
        atomic_load(&state_of(node_ring(node))->is_catching_up))
        return "catching up";
    return obstacle;
}

bool
readiness_is_reconnecting(const struct worker *worker)
{
    const struct cmd_env *env = worker_env(worker);
    const struct ring *ring = worker_ring(worker);

    return ring != NULL && env->now_ms < state_of(ring)->reconnect_until_ms &&
           atomic_load(&env->shared->is_loading) && !ring_is_twin(ring);
}

bool
readiness_await_ring(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);

    /* The node's own calls have no session. */
    if (worker_running(worker) == NULL ||
        call->client != &worker_running(worker)->client ||
        !readiness_is_reconnecting(worker))
        return false;
    worker_postpone(worker, worker_running(worker));
    /* A client that gives up will retry elsewhere, so drop its command. */
    if (!worker_running(worker)->is_paused)
        metric_add(&call->env->metrics.clients_blocked, 1);
    worker_running(worker)->is_paused = true;
    cmd_defer(call, CMD_FETCHING);
    return true;
}

static void
readiness_start(struct node *node, const struct node_config *config)
{
    if (members_count(ring_members(node_ring(node))) > 1)
        state_of(node_ring(node))->reconnect_until_ms =
            config->ring->now_ms + READINESS_RECONNECT_MS;
}

const struct service readiness_service = {
    .id = SERVICE_READINESS,
    .node_bytes = sizeof(struct readiness),
    .start = readiness_start,
    .tick = readiness_update,
};
