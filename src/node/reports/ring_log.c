/*
 * Compares the ring with how it last was, and logs the differences.
 *
 * A rack or a data centre fails as a whole. So members that change alike share
 * a line, and after a line the members are not compared for a second. Likewise,
 * one line covers all the replica sets whose elections end together.
 */
#include "node/reports/ring_log.h"

#include "cluster/member/transitions.h"
#include "cluster/replication/host/sets.h"
#include "cluster/topology/copies.h"
#include "cluster/topology/topology.h"
#include "node/services/service/api.h"

enum {
    NUMBERS_LISTED = 12,
    GROUPS_MAX = 16, /* more than there are kinds of transitions */
    MEMBERS_PAUSE_MS = 1000,
    PRIMARIES_LOOK_MS = 200,
    TAKEOVER_MOST_MS = 2000, /* until its line, if more slots keep coming */
};

static const struct transition_kind shutdown = {.of_one = "is shutting down",
                                                .of_many = "are shutting down"};

/* The members that one line names. */
struct group {
    const struct transition_kind *kind;
    uint32_t count;
    uint16_t numbers[NUMBERS_LISTED]; /* the lowest, ascending */
};

struct news {
    uint32_t self, count;
    struct group groups[GROUPS_MAX];
};

struct takeover {
    uint32_t slots;
    int64_t began_ms;
    bool is_from[RING_NUMBERS];
};

/* Worker 0's, except for the atomics. */
struct ring_log {
    struct sightings sightings;
    _Atomic uint64_t stopping_runs[RING_NUMBERS]; /* their nonces */
    uint64_t logged_runs[RING_NUMBERS];
    _Atomic bool has_shutdown;
    int64_t members_due_ms, primaries_due_ms;
    uint16_t primaries[SLOT_COUNT]; /* the last that each slot has had */
    struct takeover takeover;
    bool is_divided, is_catching_up;
};

static struct ring_log *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_RING_LOG);
}

/* ---- lines ---- */

static void
group_add(struct group *group, uint32_t number)
{
    uint32_t at = (uint32_t)min_u64(group->count++, NUMBERS_LISTED);

    for (; at > 0 && group->numbers[at - 1] > number; at--)
        if (at < NUMBERS_LISTED) group->numbers[at] = group->numbers[at - 1];
    if (at < NUMBERS_LISTED) group->numbers[at] = (uint16_t)number;
}

/* Append "node 2 (HOST:PORT)", or "nodes 2, 5 and 7". */
static void
put_group(const struct ring *ring, const struct group *group, struct buf *out)
{
    uint32_t listed = (uint32_t)min_u64(group->count, NUMBERS_LISTED);
    struct member_view view;

    buf_must_printf(out, "node%s", group->count > 1 ? "s" : "");
    for (uint32_t i = 0; i < listed; i++) {
        const char *before = i + 1 == group->count ? " and" : ",";

        buf_must_printf(out, "%s %u", i > 0 ? before : "", group->numbers[i]);
    }
    if (listed < group->count)
        buf_must_printf(out, " and %u more", group->count - listed);
    if (group->count == 1 &&
        members_by_number(ring_members(ring), group->numbers[0], &view) &&
        view.facts->port != 0)
        buf_must_printf(out, " (%s:%u)", view.facts->host, view.facts->port);
}

static void
write_line(struct ring *ring, struct buf *line)
{
    buf_must_add(line, "", 1);
    ring_log(ring, line->data);
    buf_deinit(line);
}

/* ---- the other members ---- */

static void
collect(void *self, const struct transition_kind *kind, uint32_t number)
{
    struct news *news = self;
    uint32_t at = 0;

    if (number == news->self || kind->of_one == NULL) return;
    while (at < news->count && news->groups[at].kind != kind)
        at++;
    ASSERT(at < GROUPS_MAX);
    if (at == news->count) news->groups[news->count++].kind = kind;
    group_add(&news->groups[at], number);
}

void
ring_log_note_shutdown(struct node *node, uint32_t number,
                       const struct node_life *life)
{
    if (number == RING_NOBODY) return;
    state_of(node)->stopping_runs[number] = life->nonce;
    state_of(node)->has_shutdown = true;
}

static void
collect_shutdowns(struct ring_log *state, struct news *news)
{
    if (!atomic_exchange(&state->has_shutdown, false)) return;
    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        uint64_t run = state->stopping_runs[number];

        if (run != state->logged_runs[number]) collect(news, &shutdown, number);
        state->logged_runs[number] = run;
    }
}

static void
log_members(struct ring *ring, struct ring_log *state, int64_t now_ms)
{
    struct news news = {.self = members_self_number(ring_members(ring))};

    collect_shutdowns(state, &news);
    transitions_compare(&state->sightings, ring_members(ring),
                        &(struct sightings_sink){collect, &news});
    for (uint32_t i = 0; i < news.count; i++) {
        const struct group *group = &news.groups[i];
        struct buf line = {0};

        buf_must_printf(&line, "members: ");
        put_group(ring, group, &line);
        buf_must_printf(&line, " %s",
                        group->count == 1 ? group->kind->of_one
                                          : group->kind->of_many);
        write_line(ring, &line);
        state->members_due_ms = now_ms + MEMBERS_PAUSE_MS;
    }
}

/* ---- this node ---- */

/* A node that stops is RETURNING too, until it exits or the stop is aborted. */
static void
log_return(struct ring *ring, struct ring_log *state)
{
    struct member_view self;

    if (!members_find(ring_members(ring), &ring_link(ring)->self, &self))
        return;
    if (state->is_catching_up && self.facts->phase == MEMBER_NORMAL &&
        members_count(ring_members(ring)) > 1)
        ring_log(ring, "members: this node has caught up with the ring");
    state->is_catching_up = self.facts->phase == MEMBER_RETURNING;
}

/* Return true if this node has become the primary of further slots. */
static bool
find_takeover(const struct ring *ring, struct ring_log *state)
{
    const struct sets *sets = ring_sets(ring);
    uint32_t slot_count = store_slot_count(ring_shared(ring)->store);
    uint32_t self = ring_view(ring)->self, before = state->takeover.slots;

    for (uint32_t slot = 0; slot < slot_count; slot++) {
        uint32_t primary = sets_primary(sets, slot);
        uint32_t last = state->primaries[slot];

        /* Without a quorum, a node may act for a primary, but is none. */
        if (primary == last || primary == RING_NOBODY ||
            !sets_is_ordered(sets, slot))
            continue;
        state->primaries[slot] = (uint16_t)primary;
        if (primary != self) continue;
        state->takeover.slots++;
        state->takeover.is_from[last] = true;
    }
    return state->takeover.slots > before;
}

static void
log_takeover(struct ring *ring, struct takeover *takeover)
{
    struct group from = {0};
    struct buf line = {0};

    for (uint32_t number = 1; number < RING_NUMBERS; number++)
        if (takeover->is_from[number]) group_add(&from, number);
    buf_must_printf(&line, "this node has become the primary of %u slot%s",
                    takeover->slots, takeover->slots == 1 ? "" : "s");
    if (from.count > 0) {
        buf_must_printf(&line, ", taking over from ");
        put_group(ring, &from, &line);
    }
    write_line(ring, &line);
    memset(takeover, 0, sizeof(*takeover));
}

static void
watch_primaries(struct ring *ring, struct ring_log *state, int64_t now_ms)
{
    struct takeover *takeover = &state->takeover;
    bool has_grown;

    state->primaries_due_ms = now_ms + PRIMARIES_LOOK_MS;
    if (takeover->slots == 0) takeover->began_ms = now_ms;
    has_grown = find_takeover(ring, state);
    if (takeover->slots == 0 ||
        (has_grown && now_ms - takeover->began_ms < TAKEOVER_MOST_MS))
        return;
    lock_take(ring_lock(ring));
    log_takeover(ring, takeover);
    lock_drop(ring_lock(ring));
}

/* ---- the ring ---- */

/* A division by `replicas auto` has the same facts in its event. */
static void
log_division(struct ring *ring, struct ring_log *state)
{
    const struct layout *layout = members_layout(ring_members(ring));
    bool was_divided = state->is_divided;
    char text[COPIES_DIVISION_BYTES] = "";
    struct buf line = {0};

    state->is_divided = copies_are_divided(layout);
    if (was_divided || !state->is_divided) return;
    copies_add_division(layout, topology_load(ring_topology(ring)), text,
                        sizeof(text));
    if (text[0] == '\0') return;
    buf_must_printf(&line, "the ring now has more nodes than copies: %s", text);
    write_line(ring, &line);
}

static void
ring_log_start(struct node *node, const struct node_config *config)
{
    (void)config;
    state_of(node)->is_divided =
        copies_are_divided(members_layout(ring_members(node_ring(node))));
}

static void
ring_log_tick(struct worker *worker)
{
    struct ring_log *state = state_of(worker_node(worker));
    struct ring *ring = worker_ring(worker);
    int64_t now_ms = worker_env(worker)->now_ms;

    if (worker_shared(worker)->is_loading) return;
    lock_take(ring_lock(ring));
    if (now_ms >= state->members_due_ms) log_members(ring, state, now_ms);
    log_return(ring, state);
    log_division(ring, state);
    lock_drop(ring_lock(ring));
    if (now_ms >= state->primaries_due_ms) watch_primaries(ring, state, now_ms);
}

const struct service ring_log_service = {
    .id = SERVICE_RING_LOG,
    .node_bytes = sizeof(struct ring_log),
    .start = ring_log_start,
    .tick = ring_log_tick,
};
