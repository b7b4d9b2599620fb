/*
 * Held copies live in their own store (replica->held), where reads, scans,
 * counts and eviction do not see them. At most HINTS_WINDOW are in flight to
 * one owner, so a returning owner is never flooded.
 */
#include "coord/handoff.h"

#include "coord/coord_link.h"
#include "coord/frames.h"
#include "coord/state.h"
#include "repair/held.h"
#include "replica/tenure_history.h"

enum {
    HINTS_WINDOW = 64,
    REDIRECT_BATCH = 512,
    HINTS_MS = 20, /* between two looks */
};

/* ---- keeping ---- */

/* Merge a held record into the main store if this node now owns its slot.
 * Return the tenure it was written under, and in *few the short one, if any. */
static struct stamp
adopt(struct coord *coord, const struct store_key *key,
      const struct record *record, struct stamp *few)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), key->slot);
    struct stamp tenure;

    store_lock(coord->store, key->slot);
    tenure = replica_tenure_of(coord->replica, key->slot, record->stamp);
    *few = replica_short_of(coord->replica, key->slot, record->stamp);
    if (ring_list_owns(list, coord->replica->self)) {
        held_adopt(coord->replica, key, record, coord_wall(coord));
    }
    store_unlock(coord->store, key->slot);
    return tenure;
}

bool
handoff_keep(struct coord *coord, uint32_t target,
             const struct incoming *incoming, bool is_short)
{
    struct replica *replica = coord->replica;
    const struct record *record = &incoming->record;
    struct store *held;
    struct store_key key;
    struct hint hint;
    struct stamp few;
    enum store_outcome outcome;
    bool is_kept = false;

    if (record->kind == RECORD_NOTHING) return true;
    if (record->kind == RECORD_EVICTED || record->kind == RECORD_REFERENCE)
        return false;
    if (record->kind == RECORD_FLOOR || record->kind == RECORD_EXPIRY)
        return false; /* not a whole key: use a dirty mark */
    held_init(replica);
    if (!held_has_room(replica, record->key.size + record->value.size, 1)) {
        return false;
    }
    if (incoming->slot < replica->slot_count) {
        store_lock(replica->store, incoming->slot);
        if (is_short) {
            replica_saw_short(replica, incoming->slot, incoming->tenure);
        } else {
            replica_saw_tenure(replica, incoming->slot, incoming->tenure);
        }
        store_unlock(replica->store, incoming->slot);
    }
    held = atomic_load(&replica->held);
    key = store_key(held, record->db, record->key);
    store_lock(held, key.slot);
    outcome = store_merge(held, &key, record, coord_wall(coord), NULL);
    hint = (struct hint){
        .hash = key.hash, .slot = key.slot, .stamp = store_newest(held, &key)};
    /* add the hint under the lock: a copy without one is dropped */
    if (outcome != STORE_FULL && outcome != STORE_LACKING)
        is_kept = hints_put(atomic_load(&replica->hints), target, &hint);
    if (is_kept) (void)adopt(coord, &key, record, &few);
    store_unlock(held, key.slot);
    if (!is_kept) {
        held_drop(replica, key.slot, key.hash, coord_wall(coord));
        return false;
    }
    stat_add(&coord->stats.hints_taken);
    return true;
}

/* ---- delivering ---- */

static void
hand_over(struct coord *coord, struct link *link, const struct hint *hint)
{
    struct replica *replica = coord->replica;
    struct store *held = atomic_load(&replica->held);
    struct coord_link *to = coord_link_of(link);
    struct frame frame = {.type = FRAME_COPY};
    struct record record;
    struct store_key key;
    struct stamp tenure, few;
    size_t place;

    coord->scratch.used = 0;
    store_lock(held, hint->slot);
    if (!store_record_of(held, hint->slot, hint->hash, coord_wall(coord),
                         &record)) {
        store_unlock(held, hint->slot);
        hints_done(atomic_load(&replica->hints), to->number, hint);
        return;
    }
    record_write(&coord->scratch, &record);
    key = store_key(held, record.db, record.key);
    tenure = adopt(coord, &key, &record, &few);
    store_unlock(held, hint->slot);
    if (!coord_wants_slot(coord, hint->slot, to->number)) {
        held_pass_hint(replica, to->number, hint, coord_wall(coord));
        return;
    }
    coord_link_push(link, NULL)->hint = *hint;
    to->hints_out++;
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_u8(&link->out,
                (uint8_t)(COPY_REPAIR | COPY_KEPT |
                          (few.bits != 0 ? COPY_SHORT : COPY_PLAIN)));
    wire_put_varint(&link->out, 1);
    wire_put_u32(&link->out,
                 ring_map_list(replica_map(replica), hint->slot)->hash);
    wire_put_u64(&link->out, few.bits != 0 ? few.bits : tenure.bits);
    wire_put_raw(&link->out, buf_bytes(&coord->scratch));
    link_end(link, place, true, coord_now(coord));
    link_allow_crossing(link, coord->scratch.used, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

void
handoff_delivered(struct coord *coord, uint32_t number, const struct hint *hint)
{
    hints_done(atomic_load(&coord->replica->hints), number, hint);
    held_drop(coord->replica, hint->slot, hint->hash, coord_wall(coord));
    stat_add(&coord->stats.hints_delivered);
    coord->standins_ms = coord_now(coord); /* there is room for more */
}

/* Readdress a batch of an unreachable target's hints to each slot's reachable
 * owners; anti-entropy takes them from there to the target. A hint without such
 * an owner stays marked as under way, so that it is tried only once. */
static void
redirect(struct coord *coord, struct hints *hints, uint32_t target)
{
    const struct ring_map *map = replica_map(coord->replica);
    struct hint some[REDIRECT_BATCH];
    uint32_t count = hints_take(hints, target, some, REDIRECT_BATCH), i, k;

    for (i = 0; i < count; i++) {
        const struct ring_list *list = ring_map_list(map, some[i].slot);

        for (k = 0; k < list->count; k++) {
            uint32_t owner = list->owners[k];

            if (owner == coord->replica->self ||
                !coord_link_is_usable(coord, owner))
                continue;
            hints_done(hints, target, &some[i]); /* frees space for the next */
            (void)hints_put(hints, owner, &some[i]);
        }
    }
    coord->is_redirecting |= count > 0;
}

void
coord_flush_hints(struct coord *coord, bool is_on)
{
    coord->is_flushing_hints = is_on;
    coord->is_redirecting |= is_on;
    coord->standins_ms = coord_now(coord);
}

bool
coord_has_hints_to_flush(const struct coord *coord)
{
    struct hints *hints = atomic_load(&coord->replica->hints);
    uint32_t target;

    if (hints == NULL) return false;
    for (target = hints_target(hints, 0); target != RING_NOBODY;
         target = hints_target(hints, target + 1)) {
        if (coord->is_redirecting || coord_link_is_usable(coord, target))
            return true;
    }
    return false;
}

static void
serve_target(struct coord *coord, struct hints *hints, uint32_t target)
{
    struct hint some[HINTS_WINDOW];
    struct link *link;
    uint32_t count, i, room;

    if (!coord_link_is_usable(coord, target)) {
        /* a primary that has not heard of a removal may still send hints */
        if (!ring_map_has_member(replica_map(coord->replica), target))
            held_pass_all(coord->replica, target, coord_wall(coord));
        if (coord->is_flushing_hints) redirect(coord, hints, target);
        return;
    }
    link = coord_link_to(coord, target);
    if (link == NULL || coord_link_of(link)->hints_out >= HINTS_WINDOW ||
        coord_link_of(link)->full_until_ms > coord_now(coord)) {
        return;
    }
    room = HINTS_WINDOW - coord_link_of(link)->hints_out;
    count = hints_take(hints, target, some, room);
    for (i = 0; i < count; i++) {
        if (link->state == LINK_OPEN && link_unsent(link) < LINK_OUT_SOFT) {
            hand_over(coord, link, &some[i]);
        } else {
            hints_failed(hints, target, &some[i]);
        }
    }
}

void
handoff_turn(struct coord *coord)
{
    struct hints *hints =
        atomic_load_explicit(&coord->replica->hints, memory_order_acquire);
    uint32_t target;

    if (hints == NULL || coord->env->worker != 0) return;
    if (coord_now(coord) < coord->standins_ms) return;
    coord->standins_ms = coord_now(coord) + HINTS_MS;
    coord->is_redirecting = false;
    for (target = hints_target(hints, 0); target != RING_NOBODY;
         target = hints_target(hints, target + 1)) {
        serve_target(coord, hints, target);
    }
}

int64_t
handoff_deadline_ms(const struct coord *coord)
{
    if (coord->env->worker != 0 || held_hint_count(coord->replica) == 0)
        return INT64_MAX;
    return coord->standins_ms;
}
