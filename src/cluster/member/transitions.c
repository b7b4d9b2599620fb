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
    STATE_REMOVED,
};

static const struct transition_kind started = {"started",
                                               "started and began this record"},
                                    joining = {"joining", "began to join"},
                                    joined = {"joined", "joined the ring"},
                                    suspect = {"suspect", "stopped answering"},
                                    down = {"down", "went down"},
                                    up = {"up", "is back"},
                                    restarted = {"restarted", "restarted"},
                                    probation = {"probation",
                                                 "was put on probation"},
                                    stable = {"stable", "left probation"},
                                    removed = {"removed",
                                               "is no longer a member"};

static enum state
state_of(const struct member_view *view)
{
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
    if (to == STATE_REMOVED) return &removed;
    if (from == STATE_FRESH && to == STATE_FRESH) return NULL;
    if (from == STATE_FRESH) return to == STATE_JOINING ? &joining : &joined;
    if (from == STATE_SUSPECT || from == STATE_DOWN) return &up;
    if (before.run != now.run) return &restarted;
    if (from == STATE_JOINING) return &joined;
    if (to == STATE_PROBATION) return &probation;
    return from == STATE_PROBATION && to == STATE_SERVING ? &stable : NULL;
}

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

    if (kind == &down && confirm_suspicion(transitions, number)) return;
    if (transitions->count == TRANSITIONS_MAX)
        memmove(list, list + 1, --transitions->count * sizeof(*list));
    list[transitions->count++] = (struct transition){kind, wall_ms, number};
}

void
transitions_see(struct transitions *transitions, const struct member_view *view,
                int64_t wall_ms)
{
    struct seen_member *seen = &transitions->seen[view->number];
    const struct transition_kind *kind = kind_between(*seen, seen_of(view));

    if (kind != NULL) record(transitions, kind, view->number, wall_ms);
    *seen = seen_of(view);
}

void
transitions_note(struct transitions *transitions, const struct members *members,
                 int64_t wall_ms)
{
    uint32_t self = members_self_number(members);
    /* A founder that yields to another ring gets a new number. */
    bool is_first = transitions->self != self;
    struct member_view view, holder;

    if (!members_by_number(members, self, &view) ||
        state_of(&view) == STATE_FRESH)
        return;
    if (is_first) {
        memset(transitions, 0, sizeof(*transitions));
        transitions->self = self;
        record(transitions, &started, self, wall_ms);
    }
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        /* Two rows can name one number. */
        if (!members_by_number(members, view.number, &holder)) continue;
        if (is_first) transitions->seen[holder.number] = seen_of(&holder);
        transitions_see(transitions, &holder, wall_ms);
    }
}
