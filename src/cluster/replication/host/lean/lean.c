/*
 * Two cursors scan the slots. The sweep goes round all of them slowly, and
 * finds surplus values. The fill visits only the unchecked ones, as fast as
 * their values arrive.
 */
#include "cluster/replication/host/lean/lean.h"

#include "base/hash.h"
#include "base/memory.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/lean/lean_exchange.h"
#include "cluster/replication/host/lean/lean_retained.h"

enum {
    SWEEP_TICKS = 10,      /* for one pass, at least */
    SWEEP_ENTRIES = 10000, /* in one tick */
    FILL_ENTRIES = 4096,   /* in one step */
    FILL_QUERIES = 512,
    FILL_BYTES = 4 << 20,
    FILL_PAUSE_MS = 5,
    FILL_RETRY_MS = 100,
};

struct lean *
lean_new(struct sets *sets, const struct ring_view *view)
{
    struct lean *lean = mem_must_zero(sizeof(*lean));

    lean->sets = sets;
    lean->store = sets->config.store;
    lean->view = view;
    lean->last_id = sets->status.run; /* above those of earlier runs */
    return lean;
}

void
lean_free(struct lean *lean)
{
    lean_exchange_deinit(lean);
    lean_retained_deinit(lean);
    buf_deinit(&lean->found);
    mem_free(lean->slots);
    mem_free(lean);
}

/* ---- Ranks ---- */

/* While owners change, the first ones of both lists keep a value. */
static uint32_t
rank_of(struct lean *lean, uint32_t slot, uint32_t node)
{
    struct ring_list now = lean_holders(lean, slot, false);
    struct ring_list target = lean_holders(lean, slot, true);
    uint32_t rank = 0;

    while (rank < RING_OWNERS_MAX &&
           !(rank < now.count && now.owners[rank] == node) &&
           !(rank < target.count && target.owners[rank] == node))
        rank++;
    return rank;
}

/* Every tick visits all slots with the lock held. Ranking their owners would
 * take milliseconds, so it is done once for each map. */
static const struct lean_slot *
ranked_slot(struct lean *lean, uint32_t slot)
{
    struct lean_slot *ranked = &lean->slots[slot];
    uint32_t self = lean->sets->self;
    uint64_t map = ring_map_hash(ring_view_map(lean->view)) + self;

    if (ranked->map != map) {
        ranked->map = map;
        ranked->lists = lean_owner_lists(lean, slot);
        ranked->rank = rank_of(lean, slot, self);
    }
    return ranked;
}

/* ---- Unchecked slots ---- */

/* A slot can lack a value only after one of these has changed, or its rule. */
static uint64_t
conditions_of(struct lean *lean, const struct local_set *local,
              uint64_t repairs, uint32_t slot)
{
    return hash_mix(hash_mix(ranked_slot(lean, slot)->lists, local->run),
                    2 * repairs + (lean->sets->durable != NULL)) |
           1;
}

static bool
is_unchecked(struct lean *lean, uint32_t slot, uint64_t conditions)
{
    uint64_t *checked = &lean->slots[slot].checked;

    if (*checked == conditions) return false;
    store_lock(lean->store, slot);
    if (stubs_in_slot(lean->store, slot) == 0) *checked = conditions;
    store_unlock(lean->store, slot);
    return *checked != conditions;
}

uint32_t
lean_count_unchecked(struct local_set *local)
{
    struct lean *lean = local->sets->lean;
    uint64_t repairs;
    uint32_t count = 0;

    if (lean->slots == NULL || !store_has_stubs(lean->store)) return 0;
    repairs = rset_info(local->log).repairs;
    for (uint32_t i = 0; i < local->set->slot_count; i++) {
        uint32_t slot = local->slots[i];

        count +=
            is_unchecked(lean, slot, conditions_of(lean, local, repairs, slot));
    }
    lean->is_filling |= count > 0;
    return count;
}

/* ---- Scanning ---- */

static void
note_found(void *context, const struct lean_value *value)
{
    buf_must_add(context, value, sizeof(*value));
}

static uint32_t
scan_table(struct lean *lean, struct lean_cursor *cursor, bool fills)
{
    struct sets *sets = lean->sets;
    const struct stub_scan scan = {
        .rank =
            sets->durable == NULL ? ranked_slot(lean, cursor->slot)->rank : 0,
        /* The fill runs too often to judge how warm a value is. */
        .least = fills ? UINT32_MAX : lean->view->lean_least,
        .wall_ms = sets->time.wall_ms,
        .visit = note_found,
        .context = &lean->found,
    };
    const struct lean_value *found;
    uint32_t entries;

    lean->found.used = 0;
    store_lock(lean->store, cursor->slot);
    entries = stubs_scan(lean->store, cursor->slot, &cursor->hash, &scan);
    store_unlock(lean->store, cursor->slot);
    found = (const void *)lean->found.data;
    for (size_t i = 0; i < lean->found.used / sizeof(*found); i++) {
        if (!found[i].is_stub) {
            lean_exchange_offer(lean, &found[i]);
            continue;
        }
        cursor->conditions = lean->slots[cursor->slot].checked = 0;
        if (fills) lean_exchange_fill(lean, &found[i]);
    }
    return entries;
}

/* Scan one table, or skip a slot. Return the number of entries. */
static uint32_t
advance(struct lean *lean, struct lean_cursor *cursor, bool fills)
{
    uint32_t slot = cursor->slot, entries = 0;
    const struct local_set *local = lean_settled_copy(lean, slot);
    uint64_t conditions =
        local != NULL
            ? conditions_of(lean, local, rset_info(local->log).repairs, slot)
            : 0;

    if (cursor->hash == 0) cursor->conditions = conditions;
    if (local == NULL || (fills && !is_unchecked(lean, slot, conditions))) {
        cursor->hash = 0;
    } else {
        entries = scan_table(lean, cursor, fills);
        if (cursor->hash == 0 && cursor->conditions == conditions)
            lean->slots[slot].checked = conditions;
    }
    if (cursor->hash == 0) cursor->slot = (slot + 1) % lean->view->slot_count;
    return entries;
}

static void
sweep(struct lean *lean)
{
    uint32_t slots = (lean->view->slot_count - 1) / SWEEP_TICKS + 1;

    for (uint32_t entries = 0; slots > 0 && entries < SWEEP_ENTRIES;) {
        entries += advance(lean, &lean->sweep, false);
        slots -= lean->sweep.hash == 0;
    }
}

static void
retain_replaced(void *context, const struct store_key *key)
{
    lean_retain(((struct sets *)context)->lean, key);
}

void
lean_tick(struct lean *lean)
{
    bool is_lean = atomic_load(&lean->view->is_lean);

    lean->is_filling = false;
    lean->sets->order.replacing = is_lean ? retain_replaced : NULL;
    if (lean->sets->present.table == NULL) return;
    if (is_lean || store_has_stubs(lean->store) || lean->queries.count > 0 ||
        lean->retained.count > 0)
        guard_exclude(lean->sets);
    lean_exchange_tick(lean);
    lean_retained_tick(lean);
    if (!store_has_stubs(lean->store) &&
        (!is_lean || !stubs_are_allowed(lean->store)))
        return;
    if (lean->slots == NULL) {
        lean->slots =
            mem_must_zero(lean->view->slot_count * sizeof(*lean->slots));
    }
    sweep(lean);
}

int64_t
lean_turn(struct lean *lean)
{
    const struct sets *sets = lean->sets;
    uint32_t slots = lean->view->slot_count, entries = 0;
    int64_t pause_ms = FILL_PAUSE_MS;

    if (LIKELY(!lean->is_filling) || lean->fills > 0) return INT64_MAX;
    if (sets->time.now_ms < lean->fill_ms) return lean->fill_ms;
    guard_exclude(lean->sets);
    while (slots > 0 && entries < FILL_ENTRIES && lean->fills < FILL_QUERIES &&
           lean->fill_bytes < FILL_BYTES &&
           store_short_bytes(lean->store) == 0) {
        entries += advance(lean, &lean->fill, true);
        slots -= lean->fill.hash == 0;
    }
    if (entries == 0 || (lean->fills > 0 && !lean->has_advanced))
        pause_ms = FILL_RETRY_MS;
    if (sets->repair_rate > 0)
        pause_ms = (int64_t)max_u64(
            (uint64_t)pause_ms, lean->fill_bytes * 1000 / sets->repair_rate);
    if (lean->fills > 0) lean->has_advanced = false;
    lean->fill_ms = sets->time.now_ms + pause_ms;
    return lean->fill_ms;
}
