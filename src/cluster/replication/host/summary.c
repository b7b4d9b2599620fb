#include "cluster/replication/host/summary.h"

#include "base/memory.h"
#include "cluster/replication/host/lag.h"
#include "cluster/replication/host/local_set.h"

enum { STUCK_MS = 4000 };

struct summary {
    struct lock lock;
    struct buf sets; /* struct summary_set */
    struct summary_peer peers[RING_NUMBERS];
    struct summary_totals totals;
    int64_t *hinted_ms; /* by slot, since when it has hints; NULL: none has */
};

struct summary *
summary_new(void)
{
    return mem_must_zero(sizeof(struct summary));
}

void
summary_free(struct summary *summary)
{
    buf_deinit(&summary->sets);
    mem_free(summary->hinted_ms);
    mem_free(summary);
}

static void
add_prepares(struct summary_prepares *prepares, const struct local_set *local,
             bool has_primary)
{
    const struct sets *sets = local->sets;

    for (const struct ledger_record *record = NULL;
         (record = ledger_next(&local->ledger, record));) {
        uint64_t id = ledger_set_at(&record->note, 0);
        const struct ring_set *decider;

        if (record->note.kind != LEDGER_PREPARE &&
            record->note.kind != LEDGER_PIECE)
            continue;
        prepares->count++;
        if (sets->time.now_ms < record->since_ms + STUCK_MS ||
            prepares->stuck++ > 0)
            continue;
        decider = ring_sets_find(sets->present.table, id);
        if (decider == NULL) decider = ring_sets_find(sets->before.table, id);
        prepares->awaited =
            has_primary && decider != NULL ? *decider : *local->set;
    }
}

static void
add_ledgers(const struct sets *sets, struct summary_prepares *prepares)
{
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        uint32_t primary = rset_info(local->log).primary;

        if (primary == local->self || primary == RSET_NO_OWNER)
            add_prepares(prepares, local, primary != RSET_NO_OWNER);
    }
}

/* Return true if a member is unreachable, but not yet SUSPECT. */
static bool
expects_member(const struct local_set *local)
{
    const struct sets *sets = local->sets;
    uint32_t known = local_set_silent(local) | 1U << local->self;

    for (uint32_t i = 0; i < sets->peer_count; i++) {
        int member = ring_set_member_index(local->set, sets->peers[i].node);

        if (member >= 0 && sets->peers[i].is_reachable) known |= 1U << member;
    }
    return known != (1U << local->set->member_count) - 1;
}

static void
add_set(struct summary *summary, const struct local_set *local)
{
    const struct ring_set *set = local->set;
    struct rset_info info = rset_info(local->log);
    uint32_t holder = rset_outage(local->log).holder;
    uint32_t feeder = rset_feeder(local->log).owner;
    struct summary_set row = {
        .id = set->id,
        .tenure = info.tenure,
        .holder = holder != RSET_NO_OWNER ? set->members[holder] : RING_NOBODY,
        .has_tenure = info.has_tenure,
        .has_committed = info.is_established,
        .is_settled = local_set_is_settled(local),
    };

    for (uint32_t i = 0; i < set->member_count; i++) {
        if (!sets_lag_is_dirty(local, i)) continue;
        row.dirty[row.dirty_count++] = set->members[i];
        summary->peers[set->members[i]].dirty_slots += set->slot_count;
    }
    if (row.dirty_count > 0) summary->totals.dirty_slots += set->slot_count;
    if (feeder != RSET_NO_OWNER) {
        summary->peers[set->members[feeder]].fed_slots += set->slot_count;
        summary->totals.fed_slots += set->slot_count;
    }
    if (info.primary == RSET_NO_OWNER)
        summary->totals.leaderless += set->slot_count;
    if (rset_awaits_copy(local->log))
        summary->totals.awaits_copy = true;
    else if (!row.is_settled && !expects_member(local) &&
             (info.primary == RSET_NO_OWNER || local_set_lacks_space(local)))
        summary->totals.stranded += set->slot_count;
    summary->totals.is_repairing |= info.is_repairing || local->repairing != 0;
    buf_must_add(&summary->sets, &row, sizeof(row));
}

/* A hint waits for each absent owner. If none is absent, it is on its way to
 * the primary. */
static void
add_hints(const struct sets *sets, const bool *is_present, uint32_t slot,
          uint32_t count)
{
    const struct ring_set *set = ring_sets_of_slot(sets->present.table, slot);
    struct summary_peer *peers = sets->summary->peers;
    uint32_t absent = 0;

    for (uint32_t i = 0; i < set->member_count; i++) {
        if (is_present[set->members[i]]) continue;
        peers[set->members[i]].hints += count;
        absent++;
    }
    if (absent == 0) peers[sets->primaries[slot] % RING_NUMBERS].hints += count;
}

static void
survey_hints(const struct sets *sets)
{
    struct summary *summary = sets->summary;
    struct store *store = sets->sloppy.hint_store.store;
    uint32_t slot_count = store_slot_count(store);
    int64_t *oldest_ms = &summary->totals.oldest_hint_ms;
    bool is_present[RING_NUMBERS] = {0};

    if (summary->hinted_ms == NULL)
        summary->hinted_ms = mem_must_zero(slot_count * sizeof(int64_t));
    is_present[sets->self] = true;
    for (uint32_t i = 0; i < sets->peer_count; i++)
        is_present[sets->peers[i].node] = sets->peers[i].is_reachable;
    for (uint32_t slot = 0; slot < slot_count; slot++) {
        int64_t *since_ms = &summary->hinted_ms[slot];

        if (delivery_is_clean(&sets->sloppy.hints, slot)) {
            *since_ms = 0;
            continue;
        }
        if (*since_ms == 0) *since_ms = sets->time.wall_ms;
        if (*oldest_ms == 0 || *since_ms < *oldest_ms) *oldest_ms = *since_ms;
        store_lock(store, slot);
        add_hints(sets, is_present, slot, store_slot_entries(store, slot));
        store_unlock(store, slot);
    }
}

void
summary_update(struct sets *sets)
{
    struct summary *summary = sets->summary;
    const struct generation *present = &sets->present;

    lock_take(&summary->lock);
    summary->sets.used = 0;
    if (summary->totals.dirty_slots > 0 || summary->totals.fed_slots > 0 ||
        summary->hinted_ms != NULL)
        memset(summary->peers, 0, sizeof(summary->peers));
    summary->totals = (struct summary_totals){
        .entries_sent = sets->entries_sent,
        .entries_applied = sets->entries_applied,
        .feeder_failures = sets->feeder_failures,
    };
    for (uint32_t i = 0; i < present->own_count; i++) {
        const struct local_set *local = present->views[present->own[i]].local;

        if (local != NULL) add_set(summary, local);
    }
    summary->totals.held_keys = sets->ledgers.held_keys;
    if (!ledger_locks_nothing(&sets->ledgers))
        add_ledgers(sets, &summary->totals.prepares);
    if (sets->status.hint_count > 0) {
        survey_hints(sets);
    } else {
        mem_free(summary->hinted_ms);
        summary->hinted_ms = NULL;
    }
    lock_drop(&summary->lock);
}

struct summary_set
summary_of_slot(const struct sets *sets, uint32_t slot)
{
    struct summary *summary = sets->summary;
    uint64_t id = sets->ids[slot];
    struct summary_set found = {0};
    const struct summary_set *rows;

    lock_take(&summary->lock);
    rows = (const void *)summary->sets.data;
    for (size_t i = 0; i < summary->sets.used / sizeof(*rows); i++) {
        if (rows[i].id == id) found = rows[i];
    }
    lock_drop(&summary->lock);
    return found;
}

struct summary_peer
summary_of_peer(const struct sets *sets, uint32_t node)
{
    struct summary_peer peer;

    lock_take(&sets->summary->lock);
    peer = sets->summary->peers[node];
    lock_drop(&sets->summary->lock);
    return peer;
}

struct summary_totals
summary_totals(const struct sets *sets)
{
    struct summary_totals totals;

    lock_take(&sets->summary->lock);
    totals = sets->summary->totals;
    lock_drop(&sets->summary->lock);
    return totals;
}
