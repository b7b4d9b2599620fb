#include "cluster/replication/host/scrub.h"

#include "cluster/replication/host/distance.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/read_leases.h"
#include "storage/store/counts.h"
#include "storage/store/overwrite.h"
#include "storage/store/reclaim.h"
#include "storage/store/scrub.h"
#include "storage/store/tier.h"

#include <stdio.h>

enum {
    TICK_MS = 100,
    PASS_TICKS = 512,     /* so a pass takes at least 50 s */
    TICK_BYTES = 2 << 20, /* read in the steps of one tick */
    TICK_ENTRIES_MIN = 256,
    STEP_BYTES = 32 * 1024,
    ENTRY_COST = 2, /* visits: for its checksum, and for the digest */
};

/* Return NULL unless other members can replace what this copy drops. */
static struct local_set *
repairable(const struct sets *sets, uint32_t slot)
{
    const struct generation *present = &sets->present;
    struct local_set *local =
        present->views[present->table->of_slot[slot]].local;

    return local != NULL && local->set->member_count > 1 ? local : NULL;
}

static void
note_damage(struct local_set *local, uint32_t slot, const char *what)
{
    const struct sets_config *config = &local->sets->config;
    char line[96];

    if (local->is_damaged) return;
    local->is_damaged = true;
    local->sets->is_calm = false;
    read_leases_publish(local);
    (void)snprintf(
        line, sizeof(line),
        "replica: slot %u had %s values; repairing from other owners", slot,
        what);
    config->log(config->log_context, line);
}

static bool
has_other_whole_copy(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    if (!info.has_tenure) return info.primary != RSET_NO_OWNER;
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        if (i != local->self && rset_follower(local->log, i).keeps_up)
            return true;
    }
    return false;
}

/* The last copy keeps serving its other keys, unless a repair needs this one.
 */
static bool
may_drop_unreadable(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return info.has_tenure
               ? rset_has_successor(local->log) || local->repairing != 0
               : has_other_whole_copy(local);
}

/* The value is read once more, since the error may have been transient. */
static void
drop_unreadable(struct sets *sets, struct store_key key)
{
    struct local_set *local = repairable(sets, key.slot);
    struct store *store = sets->config.store;
    struct record record;

    if (local == NULL || !may_drop_unreadable(local)) return;
    guard_exclude(sets);
    store_lock(store, key.slot);
    if (!overwrite_export(store, key.slot, key.hash, &record) &&
        store_head_of(store, key.slot, key.hash, 0, &record)) {
        durable_begin(sets);
        overwrite_remove(store, key.slot, key.hash);
        note_damage(local, key.slot, "unreadable");
    }
    store_unlock(store, key.slot);
}

/* A wrong digest keeps a repair from ending, also at a feeder. Only their
 * headers show which values compaction has lost. */
static bool
is_suspect(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);
    const struct sets *sets = local->sets;
    bool is_source = info.has_tenure || distance_may_feed(local);

    for (uint32_t i = 0; is_source && i < sets->peer_count; i++) {
        int member = ring_set_member_index(local->set, sets->peers[i].node);

        if (member >= 0 && sets->peers[i].is_reachable &&
            (info.has_tenure || !sets->peers[i].is_distant) &&
            !rset_follower(local->log, (uint32_t)member).keeps_up)
            return true;
    }
    return info.is_repairing || store_unreadable(local->sets->config.store) > 0;
}

/* In a handover, a slot's keys belong to sets of two generations. */
static bool
is_paused(const struct sets *sets)
{
    for (uint32_t i = 0; i < sets->before.own_count; i++) {
        if (sets->before.views[sets->before.own[i]].local != NULL) return true;
    }
    return sets->present.table == NULL;
}

bool
sets_scrub_will_replace(const struct sets *sets, uint32_t slot)
{
    const struct local_set *local =
        is_paused(sets) ? NULL : repairable(sets, slot);

    return local != NULL && has_other_whole_copy(local);
}

static uint64_t
demand_of(const struct store *store)
{
    return store_count_all(store) * ENTRY_COST / PASS_TICKS + TICK_ENTRIES_MIN;
}

bool
sets_scrub_step(struct sets *sets)
{
    struct store *store = sets->config.store;
    uint32_t count = store_slot_count(store), budget = RECLAIM_STEP_ENTRIES;
    uint64_t end_bytes = sets->scrub_bytes + STEP_BYTES;
    bool is_limited = sets->scrub_allowance < demand_of(store);

    for (; sets->scrub_slots > 0 && sets->scrub_bytes < TICK_BYTES &&
           sets->scrub_debt < sets->scrub_allowance && !is_paused(sets);
         sets->scrub_slots--) {
        uint32_t slot = sets->scrub_slot % count;
        struct local_set *local = repairable(sets, slot);
        bool is_urgent;

        if (sets->scrub_bytes >= end_bytes) return true;
        sets->scrub_slot++;
        if (local == NULL || !store_visit_within(store, slot, &budget))
            continue;
        is_urgent = is_suspect(local);
        if (!is_urgent && is_limited)
            sets->scrub_debt += (uint64_t)store->slots[slot].used * ENTRY_COST;
        if ((is_urgent ? store_scrub_slot : scrub_resident)(store, slot,
                                                            &sets->scrub_bytes))
            note_damage(local, slot, "corrupt");
        store_unlock(store, slot);
    }
    sets->scrub_slots = 0;
    return false;
}

void
sets_scrub_tick(struct sets *sets)
{
    struct store *store = sets->config.store;
    struct store_key keys[UNREADABLE_KEYS_MAX];
    uint32_t count;

    if (sets->time.now_ms < sets->scrub_ms || is_paused(sets)) return;
    sets->scrub_ms = sets->time.now_ms + TICK_MS;
    count = store_take_unreadable(store, keys);
    for (uint32_t i = 0; i < count; i++)
        drop_unreadable(sets, keys[i]);
    while (sets_scrub_step(sets))
        ;
    sets->scrub_debt -= min_u64(sets->scrub_debt, sets->scrub_allowance);
    sets->scrub_slots = store_slot_count(store) / PASS_TICKS + 1;
    sets->scrub_bytes = 0;
    sets->scrub_allowance =
        sweep_allowance(store, SWEEP_SCRUB, demand_of(store));
}
