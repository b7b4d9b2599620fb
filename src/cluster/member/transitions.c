/*
 * A member's state is its health, or its phase while it is up.
 */
#include "cluster/member/transitions.h"

enum state {
    STATE_FRESH, /* or never seen */
    STATE_JOINING,
    STATE_SERVING,
    STATE_PROBATION,
    STATE_SUSPECT,
    STATE_DOWN,
    STATE_LOADING, /* and SUSPECT or DOWN; a short load is only a restart */
    STATE_REMOVED,
};

static const struct transition_kind started = {
    "started", "started and began this record", NULL, NULL};
static const struct transition_kind joining = {
    "joining", "began to join", "is joining the ring", "are joining the ring"};
static const struct transition_kind joined = {
    "joined", "joined the ring", "has joined the ring", "have joined the ring"};
static const struct transition_kind suspect = {"suspect", "stopped answering",
                                               "has stopped answering",
                                               "have stopped answering"};
static const struct transition_kind down = {"down", "went down", "is DOWN",
                                            "are DOWN"};
static const struct transition_kind loading = {
    "loading", "began to load its data", "is loading its data",
    "are loading their data"};
static const struct transition_kind up = {"up", "is back",
                                          "is back, without a restart",
                                          "are back, without a restart"};
static const struct transition_kind up_restarted = {
    "up", "is back", "is back after a restart", "are back after a restart"};
static const struct transition_kind restarted = {
    "restarted", "restarted", "has restarted", "have restarted"};
static const struct transition_kind probation = {
    "probation", "was put on probation",
    "is on probation and will not act as a primary",
    "are on probation and will not act as primaries"};
static const struct transition_kind stable = {"stable", "left probation",
                                              "is no longer on probation",
                                              "are no longer on probation"};
static const struct transition_kind removed = {
    "removed", "is no longer a member", "is no longer a member",
    "are no longer members"};

static enum state
state_of(const struct member_view *view)
{
    if (view->is_loading && view->health != MEMBER_UP) return STATE_LOADING;
    if (view->health == MEMBER_SUSPECT) return STATE_SUSPECT;
    if (view->health == MEMBER_DOWN) return STATE_DOWN;
    if (view->health == MEMBER_REMOVED) return STATE_REMOVED;
    if (view->facts->phase == MEMBER_FRESH) return STATE_FRESH;
    if (view->facts->phase == MEMBER_JOINING) return STATE_JOINING;
    return view->facts->is_on_probation ? STATE_PROBATION : STATE_SERVING;
}

static struct seen_member
seen_of(const struct member_view *view)
{
    return (struct seen_member){(uint8_t)state_of(view),
                                (uint32_t)view->began_ms};
}

/* Return the event between two sights of a member, or NULL. */
static const struct transition_kind *
kind_between(struct seen_member before, struct seen_member now)
{
    enum state from = before.state, to = now.state;

    if (from == to && (before.run == now.run || to >= STATE_SUSPECT))
        return NULL;
    if (to == STATE_SUSPECT) return &suspect;
    if (to == STATE_DOWN) return &down;
    if (to == STATE_LOADING) return &loading;
    if (to == STATE_REMOVED) return &removed;
    if (from == STATE_REMOVED)
        from = STATE_FRESH; /* the number's next holder */
    if (from == STATE_FRESH && to == STATE_FRESH) return NULL;
    if (from == STATE_FRESH) return to == STATE_JOINING ? &joining : &joined;
    if (from >= STATE_SUSPECT)
        return before.run == now.run ? &up : &up_restarted;
    if (before.run != now.run) return &restarted;
    if (from == STATE_JOINING) return &joined;
    if (to == STATE_PROBATION) return &probation;
    return from == STATE_PROBATION && to == STATE_SERVING ? &stable : NULL;
}

static const struct transition_kind *
see(struct sightings *sightings, const struct member_view *view)
{
    struct seen_member *seen = &sightings->seen[view->number];
    const struct transition_kind *kind = kind_between(*seen, seen_of(view));

    *seen = seen_of(view);
    /* One that returns on probation has two events. The next look finds that.
     */
    if (seen->state == STATE_PROBATION && kind != NULL && kind != &probation)
        seen->state = STATE_SERVING;
    return kind;
}

void
transitions_compare(struct sightings *sightings, const struct members *members,
                    const struct sightings_sink *sink)
{
    uint32_t self = members_self_number(members);
    /* A founder that yields to another ring gets a new number. */
    bool is_first = sightings->self != self;
    struct member_view view, holder;

    if (!members_by_number(members, self, &view) ||
        state_of(&view) == STATE_FRESH)
        return;
    if (is_first) {
        memset(sightings, 0, sizeof(*sightings));
        sightings->self = self;
        sink->take(sink->self, &started, self);
    }
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        const struct transition_kind *kind;

        /* Two rows can name one number. */
        if (!members_by_number(members, view.number, &holder)) continue;
        if (is_first) sightings->seen[holder.number] = seen_of(&holder);
        kind = see(sightings, &holder);
        if (kind != NULL) sink->take(sink->self, kind, holder.number);
    }
}

/* ---- the record ---- */

/* A suspicion that is confirmed becomes the failure, and keeps its time. */
static bool
confirm_suspicion(struct transitions *transitions, uint32_t number)
{
    for (uint32_t i = transitions->count; i-- > 0;) {
        struct transition *last = &transitions->list[i];

        if (last->number != number) continue;
        if (last->kind != &suspect) return false;
        last->kind = &down;
        return true;
    }
    return false;
}

static void
record(struct transitions *transitions, const struct transition_kind *kind,
       uint32_t number, int64_t wall_ms)
{
    struct transition *list = transitions->list;

    if (kind == &started) transitions->count = 0;
    if (kind == &down && confirm_suspicion(transitions, number)) return;
    if (transitions->count == TRANSITIONS_MAX)
        memmove(list, list + 1, --transitions->count * sizeof(*list));
    list[transitions->count++] = (struct transition){kind, wall_ms, number};
}

void
transitions_see(struct transitions *transitions, const struct member_view *view,
                int64_t wall_ms)
{
    const struct transition_kind *kind = see(&transitions->sightings, view);

    if (kind != NULL) record(transitions, kind, view->number, wall_ms);
}

struct recorder {
    struct transitions *transitions;
    int64_t wall_ms;
};

static void
take(void *self, const struct transition_kind *kind, uint32_t number)
{
    const struct recorder *recorder = self;

    record(recorder->transitions, kind, number, recorder->wall_ms);
}

void
transitions_note(struct transitions *transitions, const struct members *members,
                 int64_t wall_ms)
{
    struct recorder recorder = {transitions, wall_ms};

    transitions_compare(&transitions->sightings, members,
                        &(struct sightings_sink){take, &recorder});
}
