#include "cluster/replication/host/upkeep.h"

#include "bus/wire.h"
#include "cluster/member/ring_view.h"
#include "cluster/replication/host/check.h"
#include "cluster/replication/host/distance.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/local_set.h"
#include "cluster/replication/host/read_leases.h"
#include "cluster/replication/host/reads.h"
#include "cluster/replication/host/transactions.h"
#include "cluster/replication/repair/changes.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/merge/traces.h"
#include "storage/store/order.h"

enum {
    HORIZON_MS = 5000,
    RELEASE_MS = 60 * 1000, /* after one to two of these, a session is idle */
    STRAY_ENTRIES = 2000,   /* dropped in one step */
    BUFFER_KEPT = 1 << 20,
};

/* ---- Keys that the store drops ---- */

/* A command may ask for memory while it executes. Nothing is evicted then. */
static bool
begin_dropping(void *context)
{
    struct sets *sets = context;

    if (lock_order.sets != SETS_MODE_NONE) return false;
    guard_share(sets, (struct sets_time){0});
    if (sets->sloppy.keys.unclean_count > 0) guard_exclude(sets); /* traces */
    lock_order.is_dropping = true;
    return true;
}

static bool
may_change_keys(const struct local_set *local)
{
    return local_set_may_write(local) || local_set_drops_alone(local) ||
           (local->acting_term != 0 && rset_outage(local->log).may_append);
}

static bool
may_drop(void *context, uint32_t slot)
{
    const struct local_set *local =
        lock_order.is_dropping ? sets_local_of_slot(context, slot) : NULL;

    return local != NULL && may_change_keys(local) &&
           local->sets->ledgers.locks[slot] == 0;
}

/* A piece runs at its window's time, when the key may not have expired yet. */
static bool
delays_expiry(void *context, uint64_t hash)
{
    const struct sets *sets = context;

    return ledger_may_hold(&sets->ledgers, hash, true);
}

static int64_t
oldest_piece_ms(const struct ledger *ledger)
{
    for (const struct ledger_record *record = NULL;
         ledger->holds > 0 && (record = ledger_next(ledger, record));) {
        if (record->note.kind == LEDGER_PIECE)
            return ledger_piece_ms(&record->note);
    }
    return INT64_MAX;
}

/* A prepared command or a piece runs later, but at an earlier time. A copy that
 * has left the log keeps its last time, since it hears of neither. */
static int64_t
confirmed_ms(void *context, uint32_t slot)
{
    const struct local_set *local =
        lock_order.is_dropping ? sets_local_of_slot(context, slot) : NULL;
    int64_t piece_ms;

    if (local == NULL || local->sets->ledgers.locks[slot] != 0) return -1;
    piece_ms = oldest_piece_ms(&local->ledger);
    return local->set->member_count > 1 &&
                   local->comparison.confirmed_ms < piece_ms
               ? local->comparison.confirmed_ms
               : piece_ms;
}

struct local_set *
sets_upkeep_fork_of(const struct sets *sets, uint32_t slot)
{
    struct local_set *local;

    if (delivery_is_clean(&sets->sloppy.keys, slot)) return NULL;
    local = sets_local_of_slot(sets, slot);
    return local != NULL && !local_set_may_write(local) &&
                   may_change_keys(local)
               ? local
               : NULL;
}

/* A recovered copy must lack the key too, as the other copies do. */
static void
note_dropped(void *context, uint32_t slot, uint64_t hash, enum store_drop why)
{
    struct sets *sets = context;
    const struct dropped_key key = {hash, slot, why};

    CHECK_RULES(host_check_dropped(sets_local_of_slot(sets, slot), slot));
    durable_begin(sets);
    if (why == DROP_EVICTED && sets_upkeep_fork_of(sets, slot) != NULL)
        traces_add(sets->config.store, slot, hash, sets->sloppy.since,
                   &sets->traces);
    overwrite_log_removal(sets->config.store, slot, hash);
    buf_must_add(&sets->dropped, &key, sizeof(key));
}

static void
append_drops(struct sets *sets)
{
    struct local_set *local = sets->drop_entry.local;

    if (local == NULL) return;
    sets->changes.used = 0;
    wire_put_u8(&sets->changes, LOCAL_SET_DROPS);
    wire_put_varint(&sets->changes, sets->drop_entry.counts[DROP_EXPIRED]);
    wire_put_varint(&sets->changes, sets->drop_entry.counts[DROP_EVICTED]);
    wire_put_raw(&sets->changes, buf_bytes(&sets->drop_entry.items));
    if (rset_info(local->log).has_tenure)
        (void)local_set_append(local, NULL, bytes_of(NULL, 0),
                               buf_bytes(&sets->changes));
    sets->drop_entry.local = NULL;
    sets->drop_entry.items.used = 0;
    memset(sets->drop_entry.counts, 0, sizeof(sets->drop_entry.counts));
}

/* A slot's stamps follow its keys, because dropping a key can raise them. */
static void
encode_drops(struct sets *sets, bool is_locked)
{
    const struct dropped_key *keys = (const void *)sets->dropped.data;
    size_t count = sets->dropped.used / sizeof(*keys);
    struct buf *items = &sets->drop_entry.items;
    struct store *store = sets->config.store;

    for (size_t i = 0; i < count; i++) {
        uint32_t slot = keys[i].slot;
        struct local_set *local = sets_local_of_slot(sets, slot);

        if (local != sets->drop_entry.local) append_drops(sets);
        sets->drop_entry.local = local;
        sets->drop_entry.counts[keys[i].why]++;
        if (!is_locked) store_lock(store, slot);
        read_leases_note_keys(local, &(struct store_key){.slot = slot}, 1);
        overwrite_log_remains(store, slot, keys[i].hash);
        local->is_damaged |= !changes_put_key(items, store, slot, keys[i].hash);
        if (i + 1 == count || keys[i + 1].slot != slot)
            changes_put_stamps(items, store, slot);
        if (!is_locked) store_unlock(store, slot);
    }
    sets->dropped.used = 0;
}

/* A command may take the slot next. Its entry must follow that of the drops. */
static void
note_visited(void *context)
{
    if (lock_order.sets == SETS_MODE_SHARED) encode_drops(context, true);
}

static bool
exclude(void *context, bool must)
{
    if (lock_order.sets == SETS_MODE_SHARED) append_drops(context);
    if (must) guard_exclude(context);
    return guard_try_exclude(context);
}

static void
end_dropping(void *context)
{
    struct sets *sets = context;

    lock_yield();
    if (sets->traces.used > 0)
        traces_store(sets->config.store, &sets->traces, sets->time.wall_ms);
    encode_drops(sets, false);
    append_drops(sets);
    lock_order.is_dropping = false;
    guard_leave(sets);
}

/* ---- Commands ---- */

static void
note_read(void *context, uint32_t slot, uint64_t hash)
{
    struct sets *sets = context;
    uint32_t worker = lock_order.worker & ~(uint32_t)EXECUTION_IN_BRANCH;
    struct local_set *local;

    /* Such a ring divides before it evicts. Reports would make each of its
     * nodes work for the reads of all. */
    if ((slot & (ORDER_READ_REPEATED | STORE_READ_MISSED)) &&
        sets->config.view->auto_copies > RING_AUTO_COPIES)
        return;
    slot &= ~(uint32_t)ORDER_READ_REPEATED;
    if (lock_order.sets == SETS_MODE_EXECUTING ||
        (lock_order.worker & EXECUTION_IN_BRANCH)) {
        reads_keep(&sets->executions[worker], slot, hash);
    } else if (lock_order.sets != SETS_MODE_NONE && !lock_order.is_dropping &&
               (local = sets_local_of_slot(sets, slot % STORE_READ_MISSED))) {
        reads_note(local, slot, hash);
    }
}

/* Steps cannot interleave, so the write keeps the lock from here on. */
static void
begin_logging(void *context)
{
    (void)execution_lock(context);
    durable_begin(context);
}

void
sets_upkeep_attach(struct sets *sets)
{
    sets->order = (struct store_order){.begin = begin_dropping,
                                       .exclude = exclude,
                                       .visited = note_visited,
                                       .logging = begin_logging,
                                       .may_drop = may_drop,
                                       .delays_expiry = delays_expiry,
                                       .confirmed_ms = confirmed_ms,
                                       .dropped = note_dropped,
                                       .end = end_dropping,
                                       .read = note_read,
                                       .self = sets};
    store_set_order(sets->config.store, &sets->order);
}

/* ---- Ticks ---- */

/* The store keeps each tombstone for a while longer by itself. Without a
 * quorum, those that may be undelivered go only with a floor. */
static void
raise_horizon(struct local_set *local)
{
    const struct sets *sets = local->sets;
    const struct sets_limits *limits = &sets->sloppy.limits;
    struct store *store = sets->config.store;
    struct stamp known = store_forgotten(store, local->slots[0]);
    struct stamp horizon = stamp_next(STAMP_NEVER, sets_stamp_ms(sets), 0);

    if (local_set_may_write(local)) {
        horizon.bits = min_u64(horizon.bits, limits->horizon.bits);
    } else if (!limits->has_pressure || !policy_evicts_all(store)) {
        return;
    } else {
        horizon.bits = min_u64(limits->horizon.bits, sets->sloppy.since.bits);
    }
    if (rset_info(local->log).position.index != local->horizon_index ||
        limits->has_pressure) {
        local->horizon_index = rset_info(local->log).position.index;
        local->written_ms = sets_stamp_ms(sets) + HORIZON_MS;
    }
    if (horizon.bits > known.bits && stamp_wall_ms(known) <= local->written_ms)
        local_set_raise_horizon(local, horizon);
}

static bool
was_idle(const struct local_set *local, const struct rset_request *now)
{
    const struct rset_request *then = (const void *)local->idle.data;

    for (size_t i = 0; i < local->idle.used / sizeof(*then); i++) {
        if (then[i].session == now->session)
            return then[i].run == now->run && then[i].sequence == now->sequence;
    }
    return false;
}

static void
release_idle_sessions(struct local_set *local)
{
    struct buf waiting = {0};
    struct rset_request last;

    for (size_t i = 0; rset_session(local->log, i, &last); i++) {
        if (last.answered >= last.sequence) continue;
        if (was_idle(local, &last) && local_set_may_write(local)) {
            last.answered = last.sequence;
            rset_release(local->log, &last);
        } else {
            buf_must_add(&waiting, &last, sizeof(last));
        }
    }
    buf_deinit(&local->idle);
    local->idle = waiting;
}

/* Until the handover has ended, a set of the generation before may need them.
 */
void
sets_upkeep_drop_strays(struct sets *sets)
{
    const struct ring_sets *table = sets->present.table;
    struct store *store = sets->config.store;
    uint64_t dropped = 0;

    sets->is_freeing_strays = false;
    if (table == NULL || sets->before.table != NULL) return;
    while (sets->stray_slot < table->slot_count && dropped < STRAY_ENTRIES) {
        uint32_t slot = sets->stray_slot++;

        if (sets_local_of_slot(sets, slot) != NULL) continue;
        if (!delivery_is_clean(&sets->sloppy.keys, slot) ||
            !store_visit_slot(store, slot)) {
            sets->stray_slot = slot;
            break;
        }
        dropped += store_slot_entries(store, slot);
        store_forget_slot(store, slot);
        store_unlock(store, slot);
    }
    sets->is_freeing_strays = dropped >= STRAY_ENTRIES;
    sets->status.has_strays = sets->stray_slot < table->slot_count;
}

void
sets_upkeep_tick(struct sets *sets)
{
    int64_t now_ms = sets->time.now_ms;
    struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        if (local->ledger.bytes > 0 && local_set_may_write(local))
            transactions_forget(local);
        if (now_ms >= sets->release_ms && local_set_may_write(local))
            release_idle_sessions(local);
        if (now_ms >= sets->horizon_ms && may_change_keys(local))
            raise_horizon(local);
        read_leases_allow(local);
        distance_update_set(local);
        rset_tick(local->log);
    }
    if (now_ms >= sets->release_ms) sets->release_ms = now_ms + RELEASE_MS;
    if (now_ms >= sets->horizon_ms) sets->horizon_ms = now_ms + HORIZON_MS;
    sets_upkeep_drop_strays(sets);
    if (sets->changes.room > BUFFER_KEPT) buf_deinit(&sets->changes);
    if (sets->drop_entry.items.room > BUFFER_KEPT)
        buf_deinit(&sets->drop_entry.items);
    if (sets->dropped.room > BUFFER_KEPT) buf_deinit(&sets->dropped);
}
