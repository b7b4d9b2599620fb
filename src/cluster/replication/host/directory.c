#include "cluster/replication/host/directory.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "cluster/replication/host/forks/peer_writes.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/local_set.h"

#define TOP_BIT (UINT64_C(1) << 63)
#define OLD_KEYS_BIT (UINT64_C(1) << 62)

enum { ITEM_BYTES = 16, ITEMS_MAX = 2 * SLOT_COUNT };

struct sets_peer *
directory_peer(struct sets *sets, uint32_t node)
{
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        if (sets->peers[i].node == node) return &sets->peers[i];
    }
    sets->peers =
        mem_must_array(sets->peers, sets->peer_count + 1, sizeof(*sets->peers));
    sets->peers[sets->peer_count] = (struct sets_peer){.node = (uint16_t)node};
    return &sets->peers[sets->peer_count++];
}

bool
directory_is_isolated(const struct sets *sets)
{
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        if (sets->peers[i].is_reachable) return false;
    }
    return true;
}

void
directory_pass_on(struct sets *sets, const struct sets_peer *peer)
{
    rset_table_reachable(sets->table, peer->node,
                         peer->is_reachable && !peer->is_mute &&
                             !sets->is_mute);
    guard_note_progress(sets);
}

void
directory_set_mute(struct sets *sets, bool is_mute)
{
    if (sets->is_mute == is_mute) return;
    sets->is_mute = is_mute;
    sets->is_calm = false;
    if (is_mute || sets->present.own_count > 0)
        sets->config.log(sets->config.log_context,
                         is_mute
                             ? "replica sets: the commit log cannot be synced; "
                               "the other members go on without this node"
                             : "replica sets: the commit log is synced again");
    for (uint32_t i = 0; i < sets->peer_count; i++)
        directory_pass_on(sets, &sets->peers[i]);
}

bool
directory_receive(struct sets *sets, uint32_t node, struct bytes payload)
{
    struct sets_peer *peer = directory_peer(sets, node);
    struct wire_reader reader = wire_reader(payload);
    uint64_t stamp = wire_u64(&reader);
    struct bytes items = wire_rest(&reader);
    bool is_mute = items.size == ITEM_BYTES && bytes_little(items.data, 8) == 0;

    if (reader.is_bad || items.size % ITEM_BYTES != 0 ||
        items.size / ITEM_BYTES > ITEMS_MAX)
        return false;
    if (stamp < peer->heard) return true; /* from a link that was replaced */
    peer->heard = stamp;
    peer->heard_ms = sets->time.now_ms;
    peer->announcement.used = 0;
    wire_put_raw(&peer->announcement, items);
    sets->has_heard = true;
    if (peer->is_mute == is_mute) return true;
    peer->is_mute = is_mute;
    if (is_mute) sets->status.disturbed_ms = sets->time.now_ms;
    directory_pass_on(sets, peer);
    return true;
}

static void
forget_announced(const struct generation *generation)
{
    for (uint32_t i = 0;
         generation->table != NULL && i < generation->table->count; i++)
        generation->views[i].announced = generation->views[i].acting =
            RING_NOBODY;
}

enum acting_keys { KEYS_NONE, KEYS_OLD, KEYS_OWN };

static enum acting_keys
keys_of(bool is_blind, bool has_old_keys)
{
    if (!is_blind) return KEYS_OWN;
    return has_old_keys ? KEYS_OLD : KEYS_NONE;
}

/* Of two nodes that act, prefer the better keys, and then the later term. */
static void
note_acting(struct set_view *view, uint16_t node, uint64_t term,
            enum acting_keys keys)
{
    enum acting_keys known = keys_of(view->is_blind, view->has_old_keys);

    if (view->acting != RING_NOBODY &&
        (keys != known ? keys < known : term < view->acting_term))
        return;
    view->acting = node;
    view->acting_term = term;
    view->is_blind = keys != KEYS_OWN;
    view->has_old_keys = keys == KEYS_OLD;
}

static void
read_announcement(struct sets *sets, const struct sets_peer *peer)
{
    struct wire_reader reader = wire_reader(buf_bytes(&peer->announcement));

    while (!wire_is_done(&reader)) {
        uint64_t id = wire_u64(&reader), tenure = wire_u64(&reader);
        struct set_view *view = sets_view(sets, id & ~(TOP_BIT | OLD_KEYS_BIT));

        if (view == NULL) continue;
        if (tenure & TOP_BIT) {
            if (peer->is_reachable)
                note_acting(view, peer->node, tenure & ~TOP_BIT,
                            keys_of(id & TOP_BIT, id & OLD_KEYS_BIT));
            continue;
        }
        if (view->established_ms == 0)
            view->established_ms = sets->time.now_ms | 1;
        if (tenure != 0 && peer->is_reachable &&
            (view->announced == RING_NOBODY || tenure >= view->tenure))
            view->announced = peer->node;
        view->tenure = max_u64(view->tenure, tenure);
    }
}

static void
drop_peer(struct sets *sets, struct sets_peer *peer)
{
    size_t after = (size_t)(sets->peers + --sets->peer_count - peer);

    rset_table_forget(sets->table, peer->node);
    buf_deinit(&peer->announcement);
    memmove(peer, peer + 1, after * sizeof(*peer));
}

void
sets_forget_peer(struct sets *sets, uint32_t node, struct sets_time time)
{
    guard_enter(sets, time);
    drop_peer(sets, directory_peer(sets, node));
    sets->has_heard = true;
    guard_leave(sets);
}

/* A set that still names a forgotten peer brings back an empty entry. */
static void
drop_empty_removed(struct sets *sets)
{
    for (uint32_t i = sets->peer_count; i > 0; i--) {
        struct sets_peer *peer = &sets->peers[i - 1];

        if (!peer->is_reachable && peer->heard == 0 &&
            (sets->removed[peer->node / 64] >> peer->node % 64 & 1))
            drop_peer(sets, peer);
    }
}

void
directory_read(struct sets *sets)
{
    if (!sets->has_heard) return;
    drop_empty_removed(sets);
    forget_announced(&sets->present);
    forget_announced(&sets->before);
    for (uint32_t i = 0; i < sets->peer_count; i++)
        read_announcement(sets, &sets->peers[i]);
}

/* The others learn that a primary cannot commit only when it begins to act.
 * Return true if the outage has begun or ended, or its wait has changed. */
static bool
update_outage(const struct sets *sets, struct set_view *view)
{
    const struct outage known = view->outage;

    outage_update(
        &view->outage,
        (struct outage_news){
            .lacks_quorum = !set_view_has_quorum(view),
            .age_ms = view->primary != RING_NOBODY ? ACTING_AFTER_MS : 0,
            .wait_ms = sets->sloppy.limits.wait_ms,
            .now_ms = sets->time.now_ms,
        });
    return view->outage.lacks_quorum != known.lacks_quorum ||
           view->outage.is_waiting != known.is_waiting ||
           view->outage.wait_ends_ms != known.wait_ends_ms;
}

/* A member's own view is more recent than any announcement. */
static bool
update_primary(struct sets *sets, struct set_view *view)
{
    const struct local_set *local = view->local;
    uint32_t known = view->primary, shown;
    bool has_changed;

    view->primary = view->announced;
    if (view->acting == sets->self) {
        view->acting = RING_NOBODY;
        if ((local != NULL ? local->acting_term : view->interim.term) == 0)
            sets->must_reread = true;
    }
    if (local != NULL) {
        struct rset_info info = rset_info(local->log);

        if (info.primary != RSET_NO_OWNER) {
            view->primary = local->set->members[info.primary];
            view->tenure = max_u64(view->tenure, info.tenure);
        }
        /* A set's only member hears no announcement. */
        if (info.is_established && view->established_ms == 0)
            view->established_ms = sets->time.now_ms | 1;
        if (local->acting_term != 0) {
            if (!local->is_blind || !view->has_old_keys)
                view->acting = RING_NOBODY;
            note_acting(view, (uint16_t)sets->self, local->acting_term,
                        keys_of(local->is_blind, false));
        }
    } else if (view->interim.term != 0) {
        note_acting(view, (uint16_t)sets->self, view->interim.term,
                    keys_of(true, view->interim.has_old_keys));
    }
    has_changed = update_outage(sets, view);
    if (view->relay != RING_NOBODY &&
        (!view->outage.lacks_quorum ||
         !directory_peer(sets, view->relay)->is_reachable))
        view->relay = RING_NOBODY;
    shown = view->primary;
    if (view->outage.is_waiting) {
        shown = SLOT_IS_WAITING;
    } else if (set_view_acting(view) == RING_NOBODY) {
        if (shown != RING_NOBODY) shown |= SLOT_IS_ORDERED;
    } else if (sets->sloppy.limits.is_sloppy && !view->is_blind) {
        shown = view->acting;
    }
    if (local != NULL &&
        (local_set_drops_alone(local) ||
         (local->acting_term != 0 && rset_outage(local->log).may_append)))
        shown |= SLOT_IS_FORKED;
    has_changed |= view->primary != known || view->published != shown;
    view->published = (uint16_t)shown;
    return has_changed;
}

static bool
update_primaries(struct sets *sets, const struct generation *generation)
{
    bool has_changed = false;

    if (sets->has_heard && generation->table != NULL) {
        for (uint32_t i = 0; i < generation->table->count; i++)
            has_changed |= update_primary(sets, &generation->views[i]);
    }
    for (uint32_t i = 0; i < generation->own_count; i++)
        has_changed |=
            update_primary(sets, &generation->views[generation->own[i]]);
    return has_changed;
}

static int64_t
later(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

static void
find_next_wait(struct sets *sets, const struct generation *generation)
{
    for (uint32_t i = 0;
         generation->table != NULL && i < generation->table->count; i++) {
        const struct outage *outage = &generation->views[i].outage;

        if (outage->is_waiting &&
            outage->wait_ends_ms < sets->next_wait_ends_ms)
            sets->next_wait_ends_ms = outage->wait_ends_ms;
    }
}

/* The sets of the generation before lose their primaries for good, which is no
 * outage. So only the present ones extend timeouts. */
static void
publish_outages(struct sets *sets)
{
    struct sets_status *status = &sets->status;
    int64_t now_ms = sets->time.now_ms, outage_ms = 0, wait_ends_ms = 0;
    int64_t waited_until_ms =
        status->wait_ends_ms < now_ms ? status->wait_ends_ms : now_ms;

    status->waited_ms +=
        (uint64_t)later(waited_until_ms - sets->waits_counted_ms, 0);
    sets->waits_counted_ms = now_ms;
    for (uint32_t i = 0; i < sets->present.table->count; i++) {
        const struct outage *outage = &sets->present.views[i].outage;

        outage_ms = later(outage_ms,
                          outage->lacks_quorum ? INT64_MAX : outage->ended_ms);
        wait_ends_ms = later(wait_ends_ms, outage->wait_ends_ms);
    }
    status->outage_ms = outage_ms;
    status->wait_ends_ms = wait_ends_ms;
}

static void
publish_slots(struct sets *sets)
{
    const struct generation *present = &sets->present;

    for (uint32_t slot = 0; slot < present->table->slot_count; slot++) {
        uint32_t index = present->table->of_slot[slot];

        atomic_store_explicit(&sets->ids[slot], present->table->sets[index].id,
                              memory_order_relaxed);
        atomic_store_explicit(&sets->primaries[slot],
                              present->views[index].published,
                              memory_order_relaxed);
    }
    sets->status.total = present->table->count;
    sets->status.epoch = present->table->epoch;
}

static void
list_interim_sets(const struct generation *present, struct buf *list)
{
    for (uint32_t i = 0; i < present->own_count; i++) {
        const struct set_view *view = &present->views[present->own[i]];

        if (view->interim.term == 0) continue;
        wire_put_u64(list, present->table->sets[present->own[i]].id | TOP_BIT |
                               (view->interim.has_old_keys ? OLD_KEYS_BIT : 0));
        wire_put_u64(list, view->interim.term | TOP_BIT);
    }
}

/* Tenure 0 says that a set's predecessors can no longer repair from here. Their
 * members must not wait for that: the set may need them to elect a primary. */
static bool
update_announcement(struct sets *sets)
{
    struct buf *list = &sets->changes;
    const struct local_set *local;

    list->used = 0;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        struct rset_info info = rset_info(local->log);

        if (local->acting_term != 0) {
            wire_put_u64(list,
                         local->set->id | (local->is_blind ? TOP_BIT : 0));
            wire_put_u64(list, local->acting_term | TOP_BIT);
            info.is_established = false;
        }
        if (!info.is_established && !(local->is_heir && local->has_changed))
            continue;
        wire_put_u64(list, local->set->id);
        wire_put_u64(list, info.is_established ? info.tenure : 0);
    }
    list_interim_sets(&sets->present, list);
    wire_put_raw(list, buf_bytes(&sets->peer_writes.items));
    if (sets->is_mute) {
        list->used = 0;
        wire_put_u64(list, 0);
        wire_put_u64(list, 0);
    }
    if (sets->announced != 0 &&
        bytes_equal(buf_bytes(list), buf_rest(&sets->announcement, 8)))
        return false;
    /* The clock may have passed the ceiling, if the disk has stalled. */
    sets->stamp = stamp_next(sets->stamp, 0, sets->self);
    store_note_stamp(sets->config.store, sets->stamp);
    sets->announced = sets->stamp.bits;
    sets->announcement.used = 0;
    wire_put_u64(&sets->announcement, sets->announced);
    wire_put_raw(&sets->announcement, buf_bytes(list));
    return true;
}

bool
directory_publish(struct sets *sets)
{
    const struct ring_sets *table = sets->present.table;
    bool has_changed = update_announcement(sets);

    has_changed |= update_primaries(sets, &sets->before);
    has_changed |= update_primaries(sets, &sets->present);
    peer_writes_follow(sets); /* before any command can see a new primary */
    if (has_changed || sets->time.now_ms >= sets->next_wait_ends_ms) {
        sets->next_wait_ends_ms = INT64_MAX;
        find_next_wait(sets, &sets->before);
        find_next_wait(sets, &sets->present);
    }
    sets->has_heard = sets->must_reread;
    sets->must_reread = false;
    if (table == NULL || (!has_changed && table->epoch == sets->status.epoch))
        return false;
    publish_outages(sets);
    publish_slots(sets);
    sets->status.changes++;
    return true;
}

void
directory_tell(struct sets *sets, struct sets_peer *peer)
{
    const struct sets_links *links = &sets->config.links;

    if (peer->told == sets->announced) return;
    peer->told = sets->announced;
    links->send(links->context, peer->link, peer->node, FRAME_PRIMARIES,
                (struct bytes[]){buf_bytes(&sets->announcement)}, 1);
}
