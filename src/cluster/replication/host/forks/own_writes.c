#include "cluster/replication/host/forks/own_writes.h"

#include "base/memory.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/forks/peer_writes.h"
#include "cluster/replication/host/forks/urgent.h"

/* The state of a slot at one holder. Above ASKED, it counts the ticks since. */
enum { UNMARKED, MARKED, ASKED };

/* A write's stamp may be ahead of this node's clock. */
enum { HORIZON_MARGIN_MS = 10 * 1000 };

struct write_holder {
    struct write_holder *next;
    uint16_t node;
    bool has_questions;
    bool is_advancing; /* it has said so since the last tick */
    bool is_distant;   /* out of reach ever since it took the last write */
    uint64_t first_id; /* earlier questions do not cover all marked writes */
    uint8_t states[];  /* by slot */
};

static uint32_t
slot_count(const struct sets *sets)
{
    return store_slot_count(sets->config.store);
}

static bool
is_reachable(struct sets *sets, uint32_t node)
{
    return node == sets->self || directory_peer(sets, node)->is_reachable;
}

static struct write_holder *
find_holder(const struct sets *sets, uint16_t node)
{
    struct write_holder *holder = sets->own_writes.holders;

    while (holder != NULL && holder->node != node)
        holder = holder->next;
    return holder;
}

static void
unmark(struct sets *sets, struct write_holder *holder, uint32_t slot)
{
    if (holder->states[slot] == UNMARKED) return;
    ASSERT(sets->own_writes.marks[slot] > 0);
    holder->states[slot] = UNMARKED;
    sets->own_writes.marks[slot]--;
    sets->own_writes.count--;
}

static void
forget_all(struct sets *sets)
{
    struct write_holder *holder;

    while ((holder = sets->own_writes.holders) != NULL) {
        for (uint32_t slot = 0; slot < slot_count(sets); slot++)
            unmark(sets, holder, slot);
        sets->own_writes.holders = holder->next;
        mem_free(holder);
    }
}

void
own_writes_init(struct sets *sets)
{
    sets->own_writes.marks =
        mem_must_zero(slot_count(sets) * sizeof(*sets->own_writes.marks));
}

void
own_writes_deinit(struct sets *sets)
{
    forget_all(sets);
    ASSERT(!own_writes_exist(sets));
    mem_free(sets->own_writes.marks);
}

/* The waiting commands ask again. */
static void
void_questions(struct sets *sets, struct write_holder *holder)
{
    holder->first_id = sets->sloppy.last_id + 1;
    for (uint32_t slot = 0; slot < slot_count(sets); slot++) {
        if (holder->states[slot] >= ASKED) holder->states[slot] = MARKED;
    }
}

void
own_writes_mark(struct sets *sets, uint16_t node, uint32_t slot)
{
    struct own_writes *own = &sets->own_writes;
    struct write_holder *holder = find_holder(sets, node);

    ASSERT(node != RING_NOBODY && slot < slot_count(sets));
    if (holder == NULL) {
        holder = mem_must_zero(sizeof(*holder) + slot_count(sets));
        holder->node = node;
        holder->next = own->holders;
        own->holders = holder;
    }
    own->marked_wall_ms = (int64_t)max_u64((uint64_t)sets->time.wall_ms,
                                           (uint64_t)sets_stamp_ms(sets));
    holder->is_distant = !is_reachable(sets, node);
    /* The holder may have answered before it executed this write. */
    if (holder->states[slot] >= ASKED) void_questions(sets, holder);
    if (holder->states[slot] != UNMARKED) return;
    holder->states[slot] = MARKED;
    own->marks[slot]++;
    own->count++;
}

static void
ask(struct sets *sets, struct write_holder *holder, uint32_t slot)
{
    holder->has_questions = true;
    urgent_send_question(sets, holder->node, slot);
}

/* Return true if only stand-ins can serve the slot. */
static bool
lacks_members(struct sets *sets, uint32_t slot)
{
    const struct ring_set *set = ring_sets_of_slot(sets->present.table, slot);

    for (uint32_t i = 0; i < set->member_count; i++) {
        if (is_reachable(sets, set->members[i])) return false;
    }
    return true;
}

uint32_t
own_writes_locate(struct sets *sets, uint32_t slot)
{
    uint32_t place = OWN_WRITES_ANYWHERE;

    if (sets->present.table == NULL) return place;
    if (peer_writes_are_awaited(sets, slot)) place = OWN_WRITES_PENDING;
    for (struct write_holder *holder = sets->own_writes.holders; holder != NULL;
         holder = holder->next) {
        bool is_near = is_reachable(sets, holder->node);

        if (!is_near && !holder->is_distant) unmark(sets, holder, slot);
        if (holder->states[slot] == UNMARKED) continue;
        if (lacks_members(sets, slot)) {
            if (is_near) return (uint32_t)max_u64(place, OWN_WRITES_AT_STANDIN);
            /* The command takes the write's path, through a stand-in. */
            if (!(sets_slot_view(sets, slot)->published & SLOT_IS_ORDERED))
                continue;
        }
        if (set_view_acting(sets_slot_view(sets, slot)) == holder->node) {
            if (place != OWN_WRITES_PENDING) place = holder->node;
            continue;
        }
        place = OWN_WRITES_PENDING;
        if (holder->states[slot] != MARKED) continue;
        holder->states[slot] = ASKED;
        ask(sets, holder, slot);
    }
    return place;
}

uint32_t
own_writes_holder(struct sets *sets, uint32_t slot)
{
    uint32_t node = RING_NOBODY;

    for (const struct write_holder *holder = sets->own_writes.holders;
         holder != NULL; holder = holder->next) {
        if (holder->states[slot] != UNMARKED &&
            is_reachable(sets, holder->node) &&
            (node == RING_NOBODY || holder->node == sets->self))
            node = holder->node;
    }
    return node;
}

void
own_writes_answer(struct sets *sets, uint16_t node,
                  const struct cells_message *answer)
{
    struct write_holder *holder = find_holder(sets, node);
    uint32_t slot = (uint32_t)answer->set;

    ASSERT(answer->set < slot_count(sets) && answer->term < RING_NUMBERS);
    if (holder == NULL) return;
    holder->is_advancing |= answer->term == node;
    if (holder->states[slot] < ASKED || answer->id < holder->first_id ||
        answer->term == node)
        return;
    /* Until this node finds the primary too, it would use a fork that lacks
     * the committed writes. The question is repeated. */
    if (answer->copies > 0 &&
        !(sets_slot_view(sets, slot)->published & SLOT_IS_ORDERED))
        return;
    /* Readers take no lock, so the slot must not be unmarked in between. */
    if (answer->term != RING_NOBODY)
        own_writes_mark(sets, (uint16_t)answer->term, slot);
    unmark(sets, holder, slot);
}

/* The set's other slots would each hold their commands as long. */
static void
give_up(struct sets *sets, struct write_holder *holder,
        const struct set_view *view)
{
    sets->config.log(sets->config.log_context,
                     "replica sets: a node has not delivered writes that were "
                     "made without a quorum; reads here may miss them for now");
    for (uint32_t slot = 0; slot < slot_count(sets); slot++) {
        if (sets_slot_view(sets, slot) == view) unmark(sets, holder, slot);
    }
}

/* A holder cannot deliver while the set has nobody to take the writes. */
static void
age_questions(struct sets *sets, struct write_holder *holder)
{
    holder->has_questions = false;
    for (uint32_t slot = 0; slot < slot_count(sets); slot++) {
        const struct set_view *view;

        if (holder->states[slot] < ASKED) continue;
        view = sets_slot_view(sets, slot);
        holder->has_questions = true;
        if (view->outage.is_waiting) continue;
        if (set_view_acting(view) == holder->node) {
            holder->states[slot] = ASKED + URGENT_REPEAT_TICKS - 1;
            continue;
        }
        holder->states[slot] =
            ASKED +
            urgent_next_age(holder->states[slot] - ASKED, holder->is_advancing);
        if (holder->states[slot] == ASKED + URGENT_GIVE_UP_TICKS) {
            give_up(sets, holder, view);
        } else if ((holder->states[slot] - ASKED) % URGENT_REPEAT_TICKS == 0) {
            ask(sets, holder, slot);
        }
    }
}

void
own_writes_ask_ahead(struct sets *sets)
{
    enum { AHEAD_SLOTS = 64 };
    uint32_t left = sets->present.table != NULL ? AHEAD_SLOTS : 0;

    for (uint32_t slot = 0; slot < slot_count(sets) && left > 0; slot++) {
        if (!own_writes_are_in(sets, slot) ||
            !(sets_slot_view(sets, slot)->published & SLOT_IS_ORDERED))
            continue;
        (void)own_writes_locate(sets, slot);
        left--;
    }
}

/* The horizon stands still while any member is down, and marks slow reads. So
 * old ones are settled without waiting for a command. */
static void
settle_old_marks(struct sets *sets)
{
    enum { OLD_MS = 60 * 1000 };

    if (sets->own_writes.holders == NULL || sets->present.table == NULL ||
        sets->time.wall_ms < sets->own_writes.marked_wall_ms + OLD_MS)
        return;
    own_writes_ask_ahead(sets);
    if (!own_writes_exist(sets)) forget_all(sets);
}

/* No member has an uncommitted provisional write below the horizon. */
void
own_writes_tick(struct sets *sets)
{
    if (stamp_wall_ms(sets->sloppy.limits.horizon) >
        sets->own_writes.marked_wall_ms + HORIZON_MARGIN_MS)
        forget_all(sets);
    settle_old_marks(sets);
    for (struct write_holder *holder = sets->own_writes.holders; holder != NULL;
         holder = holder->next) {
        if (is_reachable(sets, holder->node)) holder->is_distant = false;
        if (holder->has_questions) age_questions(sets, holder);
        holder->is_advancing = false;
    }
}
