#include "cluster/replication/host/lost_quorum.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/local_set.h"
#include "cluster/replication/log/losses.h"
#include "storage/store/eviction/candidates.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/lookup.h"
#include "storage/store/overwrite.h"
#include "storage/store/reclaim.h"

enum { LISTED = 128 };

void
lost_quorum_note_removed(struct sets *sets,
                         const uint64_t removed[RING_NUMBERS / 64])
{
    for (uint32_t i = 0; i < RING_NUMBERS / 64; i++) {
        sets->present.lost[i] |= removed[i];
        sets->before.lost[i] |= removed[i];
    }
}

/* A rival needs the votes of an election quorum. While fewer owners have lost
 * their data, one of its voters would depose this primary before they count
 * again. So five copies with a W of 2 keep their keys if two followers crash.
 */
static bool
is_current(const struct local_set *local, uint32_t losses)
{
    return !rset_is_unproven(local->log) &&
           (uint32_t)__builtin_popcount(losses) <
               ring_set_election_quorum(local->set);
}

/* With a W of 1, the user has accepted that any loss costs writes. */
static bool
has_lost_quorum(struct local_set *local)
{
    const struct sets *sets = local->sets;
    const struct generation *generation;
    uint32_t losses = rset_losses(local->log), count = 0;

    if (LIKELY(losses == 0) || is_current(local, losses)) return false;
    generation = ring_sets_find(sets->present.table, local->set->id) != NULL
                     ? &sets->present
                     : &sets->before;
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        uint32_t node = local->set->members[i];

        count += (losses >> i & 1) &&
                 (!(local->removed >> i & 1) ||
                  (generation->lost[node / 64] >> node % 64 & 1));
    }
    return local->set->quorum > 1 && count >= local->set->quorum;
}

/* The slot is locked. Return the number of keys that were dropped. */
static uint64_t
evict_each(struct store *store, uint32_t slot)
{
    struct store_entry entries[LISTED];
    uint64_t next = 0, dropped = 0;

    do {
        uint32_t count =
            store_entries(store, slot, next, LISTED, entries, &next);

        for (uint32_t i = 0; i < count; i++) {
            struct found found = lookup_by_hash(store, slot, entries[i].hash);

            if (!candidates_update(store, slot, found.place)) continue;
            store_raise_evicted(store, slot, entries[i].newest);
            overwrite_remove(store, slot, entries[i].hash);
            dropped++;
        }
    } while (next != 0);
    return dropped;
}

/* A pure cache gets floors, as from a flush, and frees the keys later. */
static struct lost_quorum_report
drop_evictable(const struct local_set *local)
{
    struct store *store = local->sets->config.store;
    struct lost_quorum_report report = {.slots = local->set->slot_count};
    bool evicts_all = policy_evicts_all(store);
    int64_t wall_ms = local->sets->time.wall_ms;

    for (uint32_t i = 0; i < local->set->slot_count; i++) {
        uint32_t slot = local->slots[i];

        store_lock(store, slot);
        if (!evicts_all && policy_evicts_some(store))
            report.dropped_keys += evict_each(store, slot);
        for (uint32_t db = 0; db < store_db_end(store); db++) {
            uint32_t keys = store_slot_keys(store, slot, db);

            *(evicts_all ? &report.dropped_keys : &report.kept_keys) += keys;
            if (evicts_all && keys > 0)
                store_raise_floor_lazily(
                    store, slot, db, store_mint(store, slot, wall_ms), wall_ms);
        }
        store_unlock(store, slot);
    }
    return report;
}

static void
discard(struct local_set *local)
{
    struct sets *sets = local->sets;
    struct lost_quorum_report report;

    durable_begin(sets);
    report = drop_evictable(local);
    if (report.dropped_keys + report.kept_keys == 0) return;
    sets->lost_quorum.dropped_keys += report.dropped_keys;
    sets->lost_quorum.kept_keys += report.kept_keys;
    sets->lost_quorum.slots += report.slots;
    if (report.dropped_keys == 0) return;
    store_count_drops(sets->config.store, 0, report.dropped_keys);
    /* The entry has only its flags, so that all followers are repaired. */
    (void)local_set_append_notes(local, NULL, bytes_of(NULL, 0),
                                 BYTES_LIT("\0"), bytes_of(NULL, 0));
    rset_drop_backlog(local->log);
    guard_note_progress(sets);
}

/* A copy with a seal has all entries of its set. Its successors decide for
 * themselves. */
void
lost_quorum_check(struct local_set *local)
{
    if (LIKELY(!has_lost_quorum(local))) return;
    guard_exclude(local->sets);
    if (!rset_info(local->log).has_tenure) return;
    rset_accept_losses(local->log);
    if (rset_outage(local->log).may_append && !local->is_handed_over)
        discard(local);
}

struct lost_quorum_report
lost_quorum_take_report(struct sets *sets)
{
    struct lost_quorum_report report = {0};

    if (sets->lost_quorum.slots == 0) return report;
    report.slots = atomic_exchange(&sets->lost_quorum.slots, 0);
    report.dropped_keys = atomic_exchange(&sets->lost_quorum.dropped_keys, 0);
    report.kept_keys = atomic_exchange(&sets->lost_quorum.kept_keys, 0);
    return report;
}
