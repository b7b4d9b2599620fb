#include "cluster/replication/host/forks/peer_writes.h"

#include "base/memory.h"
#include "base/timing.h"
#include "cluster/member/ring_view.h"
#include "cluster/replication/host/forks/urgent.h"

/* An item of an announcement is `u64 set | ANNOUNCED_BIT, u64 tenure or 0`.
 * Release 1.0 takes it for an unknown set, and skips it. */
#define ANNOUNCED_BIT (UINT64_C(1) << 61)
/* Also set if the primary of that tenure has all the writes. It may have been
 * deposed without knowing it, so they are announced until they have committed.
 */
#define ARRIVED_BIT (UINT64_C(1) << 60)

/* How far a holder's writes to a slot have come. */
enum progress { COMMITTED, ARRIVED, UNDELIVERED };

/* The state of a slot at one holder. Above ASKED, it counts the ticks since. */
enum { UNMARKED, DELIVERED, MARKED, ASKED };

enum {
    SURVEY_MS = 20,
    /* Slots that listings ask for at once. With more, commands with keys would
     * wait behind them, and a large handoff would seem stuck. */
    SWEEP_SLOTS = 64,
    HEARING_MS = LINK_SILENT_MS, /* for peers that have not announced yet */
    /* For a holder to find the primary too. Its links are being redialled. */
    FINDING_MS = BUS_DEAD_MS + BUS_BACKOFF_MAX_MS,
};

struct announced_holder {
    struct announced_holder *next;
    uint16_t node; /* RING_NOBODY stands for the unheard peers */
    bool has_questions;
    bool is_advancing;   /* it has said so since the last tick */
    uint32_t first_slot; /* no earlier one is marked */
    int64_t returned_ms; /* the end of the last outage that it is awaited for */
    struct buf sets;     /* the ids of those that are marked */
    uint8_t states[];    /* by slot */
};

/* ---- The holder ---- */

/* Return the tenure of the primary that has a quorum, or 0. */
static uint64_t
ordered_tenure(const struct set_view *view)
{
    return set_view_has_quorum(view) ? view->tenure : 0;
}

/* Return true if the log has whatever this node's copy has. A former primary
 * can hear of its successor before its own log does. */
static bool
is_prefix(const struct set_view *view)
{
    struct rset_info info;

    if (view->local == NULL || !set_view_has_quorum(view)) return false;
    info = rset_info(view->local->log);
    return info.is_whole && info.primary != RSET_NO_OWNER &&
           info.position.tenure == view->tenure;
}

/* A stalled primary resumes as soon as it reaches its followers, which may have
 * elected another. Only a commit shows that its writes are in the set's log. */
static bool
holds_keys(const struct delivery *keys, const struct set_view *view,
           uint32_t slot)
{
    if (view->local != NULL && rset_own_tenure(view->local->log) != 0)
        return !delivery_is_clean(keys, slot);
    return !delivery_has_arrived(keys, slot, ordered_tenure(view)) &&
           !is_prefix(view);
}

static enum progress
progress_of(const struct sets *sets, const struct set_view *view, uint32_t slot)
{
    const struct delivery *hints = &sets->sloppy.hints;
    const struct delivery *keys = &sets->sloppy.keys;
    bool has_keys =
        !sets->peer_writes.is_recovered && !delivery_is_clean(keys, slot);

    if (!has_keys && delivery_is_clean(hints, slot)) return COMMITTED;
    if (!delivery_has_arrived(hints, slot, ordered_tenure(view)) ||
        (has_keys && holds_keys(keys, view, slot)))
        return UNDELIVERED;
    return ARRIVED;
}

/* Unlike an announcement, this suspects the keys that a restart has loaded. */
bool
peer_writes_are_undelivered(const struct sets *sets)
{
    const struct delivery *keys = &sets->sloppy.keys;

    if (sets->present.table == NULL ||
        keys->unclean_count + sets->sloppy.hints.unclean_count == 0)
        return false;
    for (uint32_t slot = 0; slot < sets->present.table->slot_count; slot++) {
        const struct set_view *view = sets_slot_view(sets, slot);

        if (progress_of(sets, view, slot) == UNDELIVERED ||
            holds_keys(keys, view, slot))
            return true;
    }
    return false;
}

static void
list_undelivered_sets(const struct sets *sets, struct buf *items)
{
    const struct generation *present = &sets->present;
    const struct ring_sets *table = present->table;
    enum progress *worst = mem_must_zero(table->count * sizeof(*worst));

    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        uint32_t index = table->of_slot[slot];
        enum progress progress;

        if (worst[index] == UNDELIVERED) continue;
        progress = progress_of(sets, &present->views[index], slot);
        if (progress != COMMITTED) worst[index] = progress;
    }
    for (uint32_t i = 0; i < table->count; i++) {
        if (worst[i] == COMMITTED) continue;
        wire_put_u64(items, table->sets[i].id | ANNOUNCED_BIT |
                                (worst[i] == ARRIVED ? ARRIVED_BIT : 0));
        wire_put_u64(items, ordered_tenure(&present->views[i]));
    }
    mem_free(worst);
}

void
peer_writes_survey(struct sets *sets)
{
    struct peer_writes *writes = &sets->peer_writes;
    const struct sloppy *sloppy = &sets->sloppy;
    int64_t now_ms = sets->time.now_ms;
    struct buf items = {0};

    /* After a shorter stall, the others have not begun to write. */
    if (UNLIKELY(now_ms - writes->turn_ms > LINK_SILENT_MS + ACTING_AFTER_MS) &&
        now_ms - writes->turn_ms > sloppy->limits.wait_ms)
        writes->woke_ms = 0;
    if (UNLIKELY(writes->woke_ms == 0)) {
        writes->woke_ms = now_ms | 1;
        sets->is_calm = false;
    }
    writes->turn_ms = now_ms;
    if (sloppy->keys.unclean_count == 0) writes->is_recovered = false;
    if (sloppy->hints.unclean_count > 0 ||
        (sloppy->keys.unclean_count > 0 && !writes->is_recovered)) {
        if (now_ms < writes->survey_ms) return;
        writes->survey_ms = now_ms + SURVEY_MS;
        list_undelivered_sets(sets, &items);
    } else if (LIKELY(writes->items.used == 0)) {
        return;
    }
    if (!bytes_equal(buf_bytes(&items), buf_bytes(&writes->items)))
        sets->is_calm = false;
    buf_deinit(&writes->items);
    writes->items = items;
}

/* ---- Marks ---- */

static void
set_state(struct sets *sets, struct announced_holder *holder, uint32_t slot,
          uint8_t state)
{
    struct own_writes *own = &sets->own_writes;

    if (state >= MARKED && holder->states[slot] < MARKED) {
        own->marks[slot]++;
        own->count++;
        if (slot < holder->first_slot) holder->first_slot = slot;
    } else if (state < MARKED && holder->states[slot] >= MARKED) {
        ASSERT(own->marks[slot] > 0);
        own->marks[slot]--;
        own->count--;
    }
    holder->states[slot] = state;
}

static struct announced_holder **
find_holder(struct sets *sets, uint16_t node)
{
    struct announced_holder **link = &sets->peer_writes.holders;

    while (*link != NULL && (*link)->node != node)
        link = &(*link)->next;
    return link;
}

static void
drop_holder(struct sets *sets, struct announced_holder **link)
{
    struct announced_holder *holder = *link;

    for (uint32_t slot = 0; slot < store_slot_count(sets->config.store); slot++)
        set_state(sets, holder, slot, UNMARKED);
    *link = holder->next;
    buf_deinit(&holder->sets);
    mem_free(holder);
}

void
peer_writes_deinit(struct sets *sets)
{
    while (sets->peer_writes.holders != NULL)
        drop_holder(sets, &sets->peer_writes.holders);
    buf_deinit(&sets->peer_writes.items);
}

/* Mark the slots of these present sets, and no others. Those that have been
 * delivered stay so for as long as their set is listed. */
static void
mark_sets(struct sets *sets, uint16_t node, const struct buf *ids)
{
    const struct ring_sets *table = sets->present.table;
    struct announced_holder **link = find_holder(sets, node), *holder = *link;
    const uint64_t *all = (const void *)ids->data;
    bool *is_listed;

    if (ids->used == 0) {
        if (holder != NULL) drop_holder(sets, link);
        return;
    }
    if (holder == NULL) {
        holder = *link = mem_must_zero(sizeof(*holder) + table->slot_count);
        holder->node = node;
    }
    if (bytes_equal(buf_bytes(ids), buf_bytes(&holder->sets))) return;
    holder->sets.used = 0;
    buf_must_add(&holder->sets, ids->data, ids->used);
    is_listed = mem_must_zero(table->count * sizeof(*is_listed));
    for (size_t i = 0; i < ids->used / sizeof(*all); i++)
        is_listed[ring_set_index(all[i])] = true;
    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        if (!is_listed[table->of_slot[slot]]) {
            set_state(sets, holder, slot, UNMARKED);
        } else if (holder->states[slot] == UNMARKED) {
            set_state(sets, holder, slot, MARKED);
        }
    }
    mem_free(is_listed);
}

/* Return true if others may have written without this node until `ms` ago: it
 * had stopped, or had lacked the set's quorum for longer than it waits. */
static bool
has_just_returned(const struct sets *sets, const struct set_view *view,
                  int64_t ms)
{
    const struct outage *outage = &view->outage;
    int64_t woke_ms = sets->peer_writes.woke_ms;
    int64_t since_ms = sets->time.now_ms - ms;

    if (!sets->sloppy.limits.can_fork) return false;
    return woke_ms > since_ms ||
           (outage->ended_ms > since_ms &&
            (outage->earlier_ms >= sets->sloppy.limits.wait_ms ||
             outage->began_ms < woke_ms + FINDING_MS));
}

/* Even a short outage counts: this node may have noticed it after the holder.
 * The handovers that follow one begin no new wait. */
static bool
may_find_primary(const struct sets *sets, const struct set_view *view)
{
    const struct outage *outage = &view->outage;
    int64_t since_ms = sets->time.now_ms - FINDING_MS;

    if (set_view_has_quorum(view) && sets->peer_writes.woke_ms > since_ms)
        return true;
    return (set_view_has_quorum(view) || outage->is_waiting) &&
           outage->ended_ms > since_ms && outage->earlier_ms >= ACTING_AFTER_MS;
}

/* A late handover replaces the record of the outage, but the wait goes on. */
static bool
is_still_awaited(const struct sets *sets, const struct announced_holder *holder,
                 const struct set_view *view, uint64_t id)
{
    const uint64_t *all;

    if (holder == NULL ||
        holder->returned_ms <= sets->time.now_ms - FINDING_MS ||
        !(set_view_has_quorum(view) || view->outage.is_waiting))
        return false;
    all = (const void *)holder->sets.data;
    for (size_t i = 0; i < holder->sets.used / sizeof(*all); i++) {
        if (all[i] == id) return true;
    }
    return false;
}

static void
follow_holder(struct sets *sets, uint16_t node, struct bytes items,
              struct buf *ids)
{
    struct wire_reader reader = wire_reader(items);
    struct announced_holder *holder = *find_holder(sets, node);
    int64_t returned_ms = 0;

    ids->used = 0;
    while (!wire_is_done(&reader)) {
        uint64_t item = wire_u64(&reader), tenure = wire_u64(&reader);
        uint64_t id = (item ^ ANNOUNCED_BIT) & ~ARRIVED_BIT;
        const struct set_view *view = generation_view(&sets->present, id);

        if (view == NULL || ((item & ARRIVED_BIT) && tenure == view->tenure))
            continue;
        if (may_find_primary(sets, view)) {
            if (view->outage.earlier_ms >= ACTING_AFTER_MS &&
                view->outage.ended_ms > returned_ms)
                returned_ms = view->outage.ended_ms;
        } else if ((tenure == 0 || !set_view_has_quorum(view)) &&
                   !is_still_awaited(sets, holder, view, id)) {
            continue;
        }
        buf_must_add(ids, &id, sizeof(id));
    }
    mark_sets(sets, node, ids);
    holder = *find_holder(sets, node);
    if (holder != NULL && returned_ms > holder->returned_ms)
        holder->returned_ms = returned_ms;
}

/* A link that has survived brings no new announcement, so the wait is short. */
static bool
is_unheard(const struct sets *sets, const struct sets_peer *peer)
{
    int64_t woke_ms = sets->peer_writes.woke_ms;
    int64_t since_ms = sets->time.now_ms - HEARING_MS;

    if (sets->removed[peer->node / 64] >> peer->node % 64 & 1) return false;
    return !peer->is_reachable ||
           (woke_ms > since_ms && (peer->heard_ms | 1) < woke_ms) ||
           (peer->reached_ms > since_ms && peer->heard_ms <= peer->lost_ms);
}

/* A provisional write is on W nodes, so fewer unheard peers hide none. */
static void
follow_unheard(struct sets *sets, struct buf *ids)
{
    const struct generation *present = &sets->present;
    uint32_t unheard = 0;

    ids->used = 0;
    for (uint32_t i = 0; i < sets->peer_count; i++)
        unheard += is_unheard(sets, &sets->peers[i]);
    if (unheard > 0 && unheard >= ring_view_least_w(sets->config.view)) {
        for (uint32_t i = 0; i < present->table->count; i++) {
            if (set_view_has_quorum(&present->views[i]) &&
                has_just_returned(sets, &present->views[i], HEARING_MS))
                buf_must_add(ids, &present->table->sets[i].id,
                             sizeof(uint64_t));
        }
    }
    mark_sets(sets, RING_NOBODY, ids);
}

static bool
is_in_reach(const struct sets *sets, uint16_t node)
{
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        if (sets->peers[i].node == node) return sets->peers[i].is_reachable;
    }
    return node == RING_NOBODY || node == sets->self;
}

void
peer_writes_follow(struct sets *sets)
{
    struct peer_writes *writes = &sets->peer_writes;
    struct buf ids = {0};

    for (struct announced_holder **link = &writes->holders; *link != NULL;) {
        if (sets->present.table != NULL && is_in_reach(sets, (*link)->node)) {
            link = &(*link)->next;
        } else {
            drop_holder(sets, link);
        }
    }
    if (sets->present.table == NULL || sets->self == RING_NOBODY) return;
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        const struct sets_peer *peer = &sets->peers[i];

        if (peer->is_reachable && peer->node != sets->self)
            follow_holder(sets, peer->node, buf_bytes(&peer->announcement),
                          &ids);
    }
    follow_holder(sets, (uint16_t)sets->self, buf_bytes(&writes->items), &ids);
    follow_unheard(sets, &ids);
    buf_deinit(&ids);
}

/* ---- Questions ---- */

static void
ask(struct sets *sets, struct announced_holder *holder, uint32_t slot)
{
    holder->has_questions = true;
    urgent_send_question(sets, holder->node, slot);
}

static void
ask_once(struct sets *sets, struct announced_holder *holder, uint32_t slot)
{
    if (holder->states[slot] != MARKED || holder->node == RING_NOBODY) return;
    holder->states[slot] = ASKED;
    ask(sets, holder, slot);
}

/* The wait has its own limits, so it costs the command no timeout. */
bool
peer_writes_are_awaited(struct sets *sets, uint32_t slot)
{
    bool is_awaited = false;

    for (struct announced_holder *holder = sets->peer_writes.holders;
         holder != NULL; holder = holder->next) {
        if (holder->states[slot] < MARKED) continue;
        is_awaited = true;
        ask_once(sets, holder, slot);
    }
    if (is_awaited) sets->status.disturbed_ms = sets->time.now_ms;
    return is_awaited;
}

/* The ordinary delivery usually ends first. But only questions can show that a
 * holder is stuck. */
bool
peer_writes_any_are_awaited(struct sets *sets)
{
    uint32_t count = store_slot_count(sets->config.store);
    bool is_awaited = false;

    for (struct announced_holder *holder = sets->peer_writes.holders;
         holder != NULL; holder = holder->next) {
        uint32_t slot = holder->first_slot;

        while (slot < count && holder->states[slot] < MARKED)
            slot++;
        holder->first_slot = slot;
        is_awaited |= slot < count;
        for (; slot < count && slot < holder->first_slot + SWEEP_SLOTS; slot++)
            ask_once(sets, holder, slot);
    }
    if (is_awaited) sets->status.disturbed_ms = sets->time.now_ms;
    return is_awaited;
}

/* A holder that has yet to find the primary may have given the writes to the
 * acting node. Then that one is awaited instead. */
void
peer_writes_answer(struct sets *sets, uint16_t node,
                   const struct cells_message *answer)
{
    struct announced_holder *holder = *find_holder(sets, node);
    uint32_t slot = (uint32_t)answer->set;

    if (holder == NULL) return;
    holder->is_advancing |= answer->term == node;
    if (holder->states[slot] < ASKED) return;
    if (answer->term != RING_NOBODY) {
        struct announced_holder *acting =
            *find_holder(sets, (uint16_t)answer->term);

        if (acting == NULL || acting == holder ||
            acting->states[slot] == UNMARKED)
            return;
        if (acting->states[slot] == DELIVERED)
            set_state(sets, acting, slot, MARKED);
    }
    set_state(sets, holder, slot, DELIVERED);
}

/* Its other slots would each hold their commands as long. */
static void
give_up(struct sets *sets, struct announced_holder *holder)
{
    sets->config.log(sets->config.log_context,
                     "replica sets: a node cannot deliver the writes of an "
                     "outage; commands no longer wait for them");
    for (uint32_t slot = 0; slot < store_slot_count(sets->config.store);
         slot++) {
        if (holder->states[slot] >= MARKED)
            set_state(sets, holder, slot, DELIVERED);
    }
}

static void
age_questions(struct sets *sets, struct announced_holder *holder)
{
    holder->has_questions = false;
    for (uint32_t slot = 0; slot < store_slot_count(sets->config.store);
         slot++) {
        if (holder->states[slot] < ASKED) continue;
        holder->has_questions = true;
        holder->states[slot] =
            ASKED +
            urgent_next_age(holder->states[slot] - ASKED, holder->is_advancing);
        if (holder->states[slot] == ASKED + URGENT_GIVE_UP_TICKS) {
            give_up(sets, holder);
        } else if ((holder->states[slot] - ASKED) % URGENT_REPEAT_TICKS == 0) {
            ask(sets, holder, slot);
        }
    }
}

void
peer_writes_tick(struct sets *sets)
{
    for (struct announced_holder *holder = sets->peer_writes.holders;
         holder != NULL; holder = holder->next) {
        if (holder->has_questions) age_questions(sets, holder);
        holder->is_advancing = false;
    }
}
