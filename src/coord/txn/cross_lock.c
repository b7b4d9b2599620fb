#include "coord/txn/cross_lock.h"

#include "coord/one_set/flush_step.h"
#include "coord/one_set/own_reads.h"
#include "coord/one_set/waiting.h"
#include "coord/quorum.h"
#include "coord/scatter/leadership.h"
#include "coord/scatter/split_writes.h"
#include "coord/txn/cross_phases.h"
#include "coord/txn/cross_request.h"
#include "coord/txn/key_locks.h"
#include "coord/txn/lease_queue.h"
#include "coord/txn/participant.h"
#include "redis/command/gates.h"
#include "storage/txn/walks.h"

static uint32_t
set_count(const struct cross_lock *lock)
{
    return (uint32_t)(lock->sets.used / sizeof(uint64_t));
}

static uint64_t
set_at(const struct cross_lock *lock, uint32_t at)
{
    return ((const uint64_t *)(const void *)lock->sets.data)[at];
}

bool
cross_lock_require(struct cross *cross)
{
    if (cross->lock.is_needed) return true;
    cross->lock.is_needed = cross->needs_leases = true;
    cross_abandon(cross, CROSS_RESTART);
    return false;
}

static void
give_up_if_stuck(struct cross *cross)
{
    if (set_locks_has_stuck_lock(cross->coord))
        cross_answer(cross, BYTES_LIT("-" ALL_KEYS_BUSY_ERROR "\r\n"));
}

/* ---- On a single node ---- */

/* Nothing can be evicted from a leased slot, so memory is checked first. */
static void
lease_all_slots(struct cross *cross)
{
    struct coord *coord = cross->coord;
    struct cross_lock *lock = &cross->lock;
    uint32_t count = store_slot_count(coord->store);
    uint16_t *slots = mem_must_array(NULL, count, sizeof(*slots));
    const struct lease_request request = {
        .kind = LEASE_TRANSACTION,
        .worker = coord->env->worker,
        .owner = lock->id,
        .ticket = lease_queue_ticket(coord, cross->op),
        .is_script = (cross->flags & BRANCH_SCRIPT) != 0};

    lock->has_room =
        !(cross->flags & BRANCH_WRITES) || gates_has_room(&cross->call);
    for (uint32_t i = 0; i < count; i++)
        slots[i] = (uint16_t)i;
    lock->lease = leases_enter(lease_table(coord), &request, slots, count);
    mem_free(slots);
    while (cross_is_running(cross) &&
           !leases_try(lease_table(coord), lock->lease, coord_now(coord))) {
        give_up_if_stuck(cross);
        if (cross_is_running(cross)) cross_sleep(cross, 1);
    }
    /* A command that began before the lease may still be running. */
    store_lock_all(coord->store);
    store_unlock_all(coord->store);
    while (cross_is_running(cross) && walks_exist(lease_table(coord)))
        cross_sleep(cross, 1);
}

/* ---- In a ring ---- */

struct outages {
    bool has_fork;
    bool is_waiting; /* a set makes its commands wait for a quorum */
};

/* List the sets, with that of slot 0 first. */
static struct outages
list_sets(struct cross *cross)
{
    const struct coord *coord = cross->coord;
    struct sets *sets = coord->ordered.sets;
    uint64_t seen[SLOT_COUNT / 64] = {0};
    struct outages outages = {0};

    cross->lock.sets.used = 0;
    waiting_lock(coord);
    for (uint32_t slot = 0; slot < coord->view->slot_count; slot++) {
        uint64_t id = sets_id(sets, slot);
        uint32_t index = ring_set_index(id);
        struct set_route route;

        if (seen[index / 64] >> index % 64 & 1) continue;
        seen[index / 64] |= UINT64_C(1) << index % 64;
        buf_must_add(&cross->lock.sets, &id, sizeof(id));
        if (id != 0 && sets_route(sets, id, &route)) {
            outages.has_fork |= route.acting != RING_NOBODY;
            outages.is_waiting |= route.is_waiting;
        } else {
            cross_abandon(cross, CROSS_RETRY);
        }
    }
    sets_leave(sets);
    return outages;
}

/* Run a step in some of the sets. Abandon the attempt unless all accept it. */
static void
run_step(struct cross *cross, enum flush_phase phase, uint32_t from,
         uint32_t until)
{
    const struct cross_lock *lock = &cross->lock;
    struct buf first = {0};
    struct parts *parts;

    if (from == until) return;
    parts = parts_new(JOIN_TRANSACTION, 2);
    wire_put_u64(&first, set_at(lock, 0));
    for (uint32_t i = from; i < until; i++)
        flush_step_add(parts,
                       &(struct flush_step){.phase = phase,
                                            .db = -1,
                                            .id = lock->id,
                                            .set = set_at(lock, i),
                                            .others = buf_bytes(&first)});
    buf_deinit(&first);
    if (!cross_round(cross, parts)) return;
    for (uint32_t i = 0; i < parts->count; i++) {
        struct bytes reply = buf_bytes(&parts->part[i].reply);
        struct wire_reader rest;

        if (!bytes_equal(reply, BYTES_LIT(":0\r\n")) &&
            !request_lacked_quorum(cross, reply))
            (void)request_check(cross, reply, &rest);
    }
}

static void
lock_all_sets(struct cross *cross)
{
    struct cross_lock *lock = &cross->lock;

    run_step(cross, FLUSH_LOCK, 0, 1);
    if (!cross_is_running(cross)) lock->sets.used = sizeof(uint64_t);
    run_step(cross, FLUSH_LOCK, 1, set_count(lock));
}

/* Return false if the attempt goes on without a lock, or has been abandoned. */
static bool
may_lock_sets(struct cross *cross)
{
    struct coord *coord = cross->coord;
    struct outages outages;

    if (!cmd_has_level(coord->env->shared, FEATURE_LEVEL_13)) return false;
    /* To wait for one set while holding the others would stop them all. */
    for (;;) {
        outages = list_sets(cross);
        if (!cross_is_running(cross) ||
            (!outages.is_waiting && !own_reads_delay_listings(coord) &&
             split_writes_admit(coord, cross->op)))
            break;
        cross_sleep(cross, RETRY_MS);
    }
    give_up_if_stuck(cross);
    cross->lock.is_waived =
        outages.has_fork && !leadership_is_strict(coord, cross->op->own);
    return cross_is_running(cross) && !cross->lock.is_waived;
}

/* ---- Both ---- */

void
cross_lock_take(struct cross *cross)
{
    struct cross_lock *lock = &cross->lock;
    bool is_alone = coord_is_alone(cross->coord);

    if (!lock->is_needed || lock->id != 0 || !cross_is_running(cross) ||
        (!is_alone && !may_lock_sets(cross)))
        return;
    lock->id = lock_id_new(cross_new_id(cross));
    cross->id = cross_new_id(cross);
    if (is_alone) {
        lease_all_slots(cross);
    } else {
        lock_all_sets(cross);
    }
    cross->began_ms = coord_now(cross->coord);
}

void
cross_lock_check(struct cross *cross)
{
    const struct cross_lock *lock = &cross->lock;

    /* It may have read a fork. */
    if (lock->is_waived && cross->coord->view->sloppy_quorum != 1 &&
        (cross_phases_quorum(cross).mode == MODE_STRICT ||
         quorum_guards_claim(cross->coord, &cross->call)))
        cross_abandon(cross, CROSS_RETRY);
    /* The only set checks it with the write. */
    if (lock->id != 0 && set_count(lock) > 1)
        run_step(cross, FLUSH_CHECK, 0, set_count(lock));
}

void
cross_lock_release(struct cross *cross, bool confirms)
{
    struct cross_lock *lock = &cross->lock;
    enum cross_ending ending = cross->ending;

    if (lock->id == 0) return;
    if (lock->lease != NULL) {
        lease_queue_leave(cross->coord, &lock->lease);
    } else {
        cross_revive(cross);
        lock->is_ending = true;
        run_step(cross, FLUSH_RELEASE, 0, set_count(lock));
        if (!cross->is_cancelled && (!confirms || ending != CROSS_RUNNING))
            cross->ending = ending;
        cross->nest.is_abandoned = !cross_is_running(cross);
    }
    buf_deinit(&lock->sets);
    *lock = (struct cross_lock){.is_needed = true};
}

/* An old set is sealed only without a lock, and the transaction's requests
 * would wait for the new ones. Any member may become a primary, so all are
 * told. */
void
cross_lock_renew(struct cross *cross)
{
    struct coord *coord = cross->coord;
    const struct cross_lock *lock = &cross->lock;
    struct branch_news news = {.transaction = lock->id};

    if (lock->id == 0 || lock->lease != NULL || lock->is_ending) return;
    news.keeps = ring_set_epoch(set_at(lock, 0)) ==
                 sets_status(coord->ordered.sets)->epoch;
    for (uint32_t node = 1; node < RING_NUMBERS; node++) {
        if (ring_map_has_member(ring_view_map(coord->view), node))
            participant_tell(coord, node, news);
    }
}
