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
#include "member/layout.h"
#include "node/inside.h"
#include "replication/host/storage.h"
#include "replication/host/summary.h"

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
    if (atomic_load(&node->shared.is_loading)) return "loading";
    if (node_awaits_calls(node)) return "waiting for peers";
    if (atomic_load(&node->shared.is_unavailable)) return "no quorum";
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

    if (placed == NULL && members_predecessor(ring->members, self, &old))
        ring->readiness.has_predecessor = true;
    if (ring->readiness.has_predecessor) return false;
    if (placed == NULL) return survey(ring->view, layout).unreachable == 0;
    return placed->prior.token_count == 0 &&
           ring_map_owned(ring_view_map(ring->view), self->number) == 0;
}

static enum progress
progress_of_copies(const struct ring *ring, const struct layout *layout)
{
    struct peer_survey peers = survey(ring->view, layout);
    struct summary_totals totals = summary_totals(ring->sets);
    uint32_t unsettled = atomic_load(&ring->view->unsettled);

    /* When a whole ring starts from its logs, every node may need a repair, and
     * none would take clients. Another restart loses nothing then. */
    if (peers.serving == 0 && sets_have_log(ring->sets) &&
        service_obstacle(ring->node) == NULL)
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
    struct readiness *state = &ring->readiness;

    if (state->founder_until_ms == 0 && ring->is_first_run &&
        members_is_alone(ring->members) &&
        expects_peers(ring->node->shared.settings))
        state->founder_until_ms = now_ms + FOUNDER_WAIT_MS;
    return now_ms < state->founder_until_ms ? CATCHING_UP : DONE;
}

static enum progress
progress_of(struct ring *ring, int64_t now_ms)
{
    const struct layout *layout = members_layout(ring->members);
    struct member_view self;

    if (layout == NULL) return progress_without_layout(ring, now_ms);
    if (!members_find(ring->members, &ring->link.self, &self))
        return CATCHING_UP;
    if (self.facts->phase == MEMBER_JOINING)
        return is_additional(ring, layout, &self) ? DONE : CATCHING_UP;
    return progress_of_copies(ring, layout);
}

void
readiness_update(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    enum progress progress;

    if (ring->readiness.done_number == ring->view->self ||
        ring_view_map(ring->view) == NULL)
        return;
    lock_take(&ring->lock);
    progress = progress_of(ring, worker->env->now_ms);
    lock_drop(&ring->lock);
    if (progress == DONE) ring->readiness.done_number = ring->view->self;
    atomic_store(&ring->readiness.is_catching_up, progress == CATCHING_UP);
}

const char *
readiness_obstacle(const struct node *node)
{
    const char *obstacle = service_obstacle(node);

    if (obstacle == NULL && node->ring != NULL &&
        atomic_load(&node->ring->readiness.is_catching_up))
        return "catching up";
    return obstacle;
}

bool
readiness_is_reconnecting(const struct worker *worker)
{
    const struct cmd_env *env = worker->env;
    const struct ring *ring = worker->node->ring;

    return ring != NULL && env->now_ms < ring->readiness.reconnect_until_ms &&
           atomic_load(&env->shared->is_loading) &&
           !atomic_load(&ring->is_twin);
}

bool
readiness_await_ring(struct cmd_call *call)
{
    struct worker *worker = inside_worker(call);

    /* The node's own calls have no session. */
    if (worker->running == NULL || call->client != &worker->running->client ||
        !readiness_is_reconnecting(worker))
        return false;
    inside_postpone(worker, worker->running);
    /* A client that gives up will retry elsewhere, so drop its command. */
    if (!worker->running->is_paused)
        metric_add(&call->env->metrics.clients_blocked, 1);
    worker->running->is_paused = true;
    cmd_defer(call, CMD_FETCHING);
    return true;
}
