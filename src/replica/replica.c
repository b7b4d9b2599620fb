#include "replica/replica.h"

#include "base/memory.h"
#include "replica/dirty.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "replica/wants.h"
#include "version/counter.h"

#include <string.h>

/* Defaults, until the settings are applied. */
enum {
    LEAN_LEAST = 64, /* a shorter value is hardly larger than its stub */
    HINTS_BYTES = 64 * 1024 * 1024,
};
#define FORGET_MS (INT64_C(24) * 3600 * 1000)

struct replica *
replica_new(const struct replica_config *config)
{
    struct replica *replica = mem_must_zero(sizeof(*replica));
    size_t bytes = config->slot_count * sizeof(*replica->slots);
    uint32_t i;

    ASSERT(config->slot_count > 0);
    replica->store = config->store;
    replica->slot_count = config->slot_count;
    replica->ceiling = config->ceiling;
    replica->slots = mem_try_table(bytes);
    ASSERT(replica->slots != NULL);
    memset(replica->slots, 0, bytes);
    replica->under_way =
        mem_must_zero(config->slot_count * sizeof(*replica->under_way));
    for (i = 0; i < config->slot_count; i++) {
        replica->slots[i].promised = config->ceiling;
        replica->slots[i].promised_to = RING_NOBODY;
        replica->slots[i].lent_to = RING_NOBODY;
    }
    replica->wants = wants_new();
    replica->uncommitted = uncommitted_new();
    replica->lean_least = LEAN_LEAST;
    atomic_init(&replica->hints_max_bytes, HINTS_BYTES);
    atomic_init(&replica->forget_ms, FORGET_MS);
    atomic_init(&replica->read_quorum, 1);
    atomic_init(&replica->write_quorum, 1);
    return replica;
}

void
replica_free(struct replica *replica)
{
    uint32_t i;

    if (replica == NULL) return;
    for (i = 0; i < RING_NUMBERS; i++) {
        dirty_free(atomic_load(&replica->dirty[i]));
    }
    ASSERT(atomic_load(&replica->hints) == NULL); /* see held_free */
    wants_free(replica->wants);
    uncommitted_free(replica->uncommitted);
    mem_free(replica->slots);
    mem_free(replica->under_way);
    mem_free(replica);
}

uint32_t
replica_primary(const struct replica *replica, const struct ring_list *list)
{
    uint32_t i, away = RING_NOBODY, second = RING_NOBODY, third = RING_NOBODY;

    for (i = 0; i < list->count; i++) {
        uint32_t health = replica_health(replica, list->owners[i]);

        if (!(health & PEER_REACHABLE)) continue;
        if (!(health & (PEER_PASSIVE | PEER_AWAY))) return list->owners[i];
        if (!(health & PEER_PASSIVE)) {
            if (away == RING_NOBODY) away = list->owners[i];
        } else if (health & PEER_RETURNING) {
            if (third == RING_NOBODY) third = list->owners[i];
        } else if (second == RING_NOBODY) {
            second = list->owners[i];
        }
    }
    if (away != RING_NOBODY) return away;
    return second != RING_NOBODY ? second : third;
}

uint32_t
replica_cut(uint32_t quorum, const struct ring_list *list)
{
    if (quorum > list->count) quorum = list->count;
    return quorum > 0 ? quorum : 1;
}

uint32_t
replica_w(const struct replica *replica, const struct ring_list *list)
{
    return replica_cut(
        atomic_load_explicit(&replica->write_quorum, memory_order_relaxed),
        list);
}

uint32_t
replica_r(const struct replica *replica, const struct ring_list *list)
{
    return replica_cut(
        atomic_load_explicit(&replica->read_quorum, memory_order_relaxed),
        list);
}

uint32_t
replica_reached(const struct replica *replica, const struct ring_list *list)
{
    uint32_t reached = 0, i;

    for (i = 0; i < list->count; i++) {
        reached += list->owners[i] == replica->self ||
                   (replica_health(replica, list->owners[i]) & PEER_REACHABLE);
    }
    return reached;
}

bool
replica_can_be_elected(const struct replica *replica,
                       const struct ring_list *list)
{
    return replica_reached(replica, list) >=
           replica_overlap(list->count, replica_w(replica, list));
}

/* ---- under the slot's lock ---- */

bool
replica_holds(const struct replica *replica, uint32_t slot, uint32_t list_hash)
{
    const struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    if (atomic_load_explicit(&replica->is_alone, memory_order_relaxed)) {
        return true;
    }
    return state->tenure != TENURE_NONE && state->list_hash == list_hash;
}

bool
replica_may_write(const struct replica *replica, uint32_t slot,
                  uint32_t list_hash)
{
    return replica_holds(replica, slot, list_hash) &&
           (atomic_load_explicit(&replica->is_alone, memory_order_relaxed) ||
            LIKELY(!replica_is_lent(replica, slot)));
}

bool
replica_is_lent(const struct replica *replica, uint32_t slot)
{
    uint32_t to = replica->slots[slot].lent_to;

    return UNLIKELY(to != RING_NOBODY) && to != replica->self;
}

static void
end_tenure(struct replica *replica, struct slot_state *state)
{
    if (state->tenure == TENURE_NONE) return;
    state->tenure = TENURE_NONE;
    state->promiser_count = 0;
    state->is_short = false;
    atomic_fetch_add_explicit(&replica->tenures_lost, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&replica->wanted, 1, memory_order_relaxed);
}

bool
replica_promise(struct replica *replica, uint32_t slot, struct stamp tenure,
                uint32_t holder)
{
    struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    if (LIKELY(tenure.bits == state->promised.bits)) {
        return holder == state->promised_to;
    }
    if (tenure.bits < state->promised.bits) return false;
    end_tenure(replica, state);
    state->promised = tenure;
    state->promised_to = (uint16_t)holder;
    store_note_stamp(replica->store, tenure); /* for the ceiling */
    return true;
}

void
replica_shorten(struct replica *replica, uint32_t slot, int64_t wall_ms)
{
    struct slot_state *state = &replica->slots[slot];

    if (state->is_lacking) return;
    state->promised = store_mint(replica->store, slot, wall_ms);
    state->is_short = state->is_lacking = true;
    state->is_unfillable = false;
    replica_saw_short(replica, slot, state->promised);
    atomic_fetch_add_explicit(&replica->short_tenures, 1, memory_order_relaxed);
}

void
replica_lose(struct replica *replica, uint32_t slot, struct stamp seen)
{
    struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    /* a refusal of a tenure that was renewed since says nothing */
    if (seen.bits != 0 && seen.bits <= state->promised.bits) return;
    end_tenure(replica, state);
    if (seen.bits == 0) return;
    state->promised = seen;
    state->promised_to = (uint16_t)stamp_node(seen);
}

bool
replica_is_settled(const struct replica *replica, uint32_t slot)
{
    ASSERT(slot < replica->slot_count);
    return replica->slots[slot].is_settled ||
           atomic_load_explicit(&replica->is_alone, memory_order_relaxed);
}

void
replica_unsettle(struct replica *replica, uint32_t slot)
{
    struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    if (!state->is_settled) {
        state->has_lost |= state->is_complete; /* more than doubt */
        state->is_complete = state->is_caught_up = false;
        return;
    }
    state->is_settled = state->is_caught_up = false;
    state->has_lost = true;
    atomic_fetch_add_explicit(&replica->unsettled, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&replica->wanted, 1, memory_order_relaxed);
}

/* ---- copies in doubt ---- */

void
replica_doubt_all(struct replica *replica)
{
    uint32_t slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        struct slot_state *state = &replica->slots[slot];

        store_lock(replica->store, slot);
        if (state->is_settled) {
            end_tenure(replica, state);
            replica_unsettle(replica, slot);
            state->is_complete = !state->is_partial;
        }
        state->has_lost = true; /* what it was compared with may be deleted */
        state->is_doubtful = true;
        state->is_caught_up = false;
        store_unlock(replica->store, slot);
    }
}

void
replica_set_repaired(struct replica *replica, uint32_t slot,
                     struct stamp repaired, struct stamp forgotten)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    bool is_lacking = false;
    uint32_t i;

    store_set_repaired(replica->store, slot, repaired, forgotten);
    for (i = 0; i < list->count; i++)
        is_lacking |=
            (replica_health(replica, list->owners[i]) & PEER_DOWN) != 0;
    if (is_lacking) store_log_forgotten(replica->store, slot);
}

struct stamp
replica_forgotten_by(const struct replica *replica, uint32_t slot,
                     struct stamp through)
{
    const struct slot_state *state = &replica->slots[slot];

    if (!state->is_doubtful || through.bits <= state->compared.bits ||
        through.bits <= store_repaired(replica->store, slot).bits)
        return STAMP_NEVER;
    return through;
}

bool
replica_is_relic(struct replica *replica, uint32_t from,
                 const struct store_key *key, struct stamp newest)
{
    struct stamp forgotten = {
        atomic_load_explicit(&replica->forgotten[from], memory_order_relaxed)};
    struct record here;

    if (newest.bits > forgotten.bits) return false;
    if (!store_head_of(replica->store, key->slot, key->hash, 0, &here))
        return true;
    /* one begun anew would have the old amounts added to it */
    return here.kind == RECORD_VALUE && record_is_counter(&here) &&
           counter_is_after(here.value, forgotten);
}

/* ---- what a copy is worth to others ---- */

enum worth
replica_worth(const struct replica *replica, const struct ring_map *map,
              uint32_t slot)
{
    const struct slot_state *state = &replica->slots[slot];

    if (state->is_partial && (state->is_settled || state->is_kept))
        return WORTH_PARTIAL;
    if (ring_list_owns(ring_map_list(map, slot), replica->self)) {
        return state->is_settled  ? WORTH_SETTLED
               : state->is_gained ? WORTH_FILLING
                                  : WORTH_NONE;
    }
    return state->is_kept ? WORTH_SETTLED : WORTH_NONE;
}

bool
replica_has_slot(const struct replica *replica, const struct ring_map *map,
                 uint32_t slot)
{
    const struct ring_list *list = ring_map_list(map, slot);

    if (ring_list_owns(list, replica->self) || list->pending == replica->self ||
        replica->slots[slot].is_kept)
        return true;
    /* it may have what others have not, once it is known what was deleted */
    return store_slot_entries(replica->store, slot) > 0 &&
           !replica->slots[slot].is_doubtful;
}

/* ---- stubs ---- */

void
replica_note_stub(struct replica *replica, uint32_t slot)
{
    struct slot_state *state = &replica->slots[slot];

    if (state->is_lacking_values) return;
    state->is_lacking_values = true;
    atomic_fetch_add(&replica->lacking, 1);
}

bool
replica_uses_stubs(const struct replica *replica)
{
    return !atomic_load(&replica->is_alone) &&
           (atomic_load(&replica->is_lean) || store_has_stubs(replica->store) ||
            atomic_load(&replica->lacking) > 0);
}
