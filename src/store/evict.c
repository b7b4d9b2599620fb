/*
 * Choose the entries to evict or move to disk. heat.h describes the two hands;
 * maxmemory.c decides when and how much to evict.
 */
#include "store/evict.h"

#include "base/err.h"
#include "store/candidates.h"
#include "store/causality.h"
#include "store/clock.h"
#include "store/counts.h"
#include "store/entry.h"
#include "store/heat.h"
#include "store/horizon.h"
#include "store/lookup.h"
#include "store/observer.h"
#include "store/order.h"
#include "store/policy.h"
#include "store/replicate.h"
#include "store/slot.h"
#include "store/store.h"
#include "store/table.h"
#include "store/tier.h"
#include "store/tombstone.h"

enum {
    HAND_BUCKETS = 8,   /* buckets looked at under one lock */
    PATIENCE = 8192,    /* entries judged until warmer ones go, too */
    PATIENCE_EACH = 64, /* and for each that went so many more */
    DISK_TURNS = 8,     /* so many sweeps for each slot, and ... */
    DISK_SWEEPS = 4096, /* ... at least, for what can go to disk */
    LOOK_AGAIN = 16,    /* sweeps until it is asked whether any are left */
    FRESH_SHARE = 10,   /* one in so many entries may be FRESH or AGED */
    SAMPLE_LEAST = 32,  /* candidates from which that share is estimated */
    SAMPLE_MOST = 4096,
    SAMPLE_SHARE = 16,  /* between those bounds, this part of all keys */
    SPARSE_SHARE = 128, /* of a lap without a victim: both hands move */
    LAPS_SWITCH = 2,    /* laps without a victim until the hands alternate */
    REST_MS = 100,  /* of the main hand, after a gentle search has given up */
    LAPS_MOST = 16, /* enough for alternating hands to cool any entry */
};

/* A few large values may be all that is wanted. */
static bool
has_enough(const struct search *search)
{
    return search->enough > 0 && search->bytes >= search->enough;
}

/* A large collection that is being written would have to come back at once.
 * One that takes half of the memory would do so after every write. */
static bool
is_in_use(const struct store *store, const struct object *object,
          const struct search *search)
{
    enum { LARGE_BYTES = 2 * 1024 * 1024, RECENT_MS = 1000 };
    uint64_t bytes = object_total_bytes(object);
    int64_t idle_ms = search->wall_ms - stamp_wall_ms(object->stamp);

    return object_is_indirect(object) && bytes > LARGE_BYTES &&
           idle_ms > -RECENT_MS && idle_ms < RECENT_MS &&
           (!search->is_hurried ||
            bytes > atomic_load(&store->evictor.max_bytes) / 2);
}

/* To disk. False: it has to stay. */
static bool
spill(struct store *store, struct found *found, struct search *search)
{
    struct object *object = place_object(found->place);
    uint64_t bytes = object_total_bytes(object), hash;

    if (is_in_use(store, object, search)) return false;
    if (heat_of(found->place) < HEAT_MAIN) {
        hash = lookup_object_hash(store, object);
        heat_add_ghost(store, hash);
    }
    if (!store->tier->spill(store, found)) return false;
    object = place_object(found->place);
    search->passed = 0;
    search->bytes += bytes;
    if (!mapped_heap_has(store->heads, object))
        search->bytes -= min_u64(bytes, object_bytes(object));
    return true;
}

static void
evict(struct store *store, struct found *found, struct search *search)
{
    struct object *object = place_object(found->place);
    uint64_t hash = lookup_object_hash(store, object);
    uint32_t slot = slot_index(store, found->slot);
    bool has_copies = store->hooks.may_evict != NULL;

    listener_lost(store, LOSS_EVICTED, slot, object);
    order_note_dropped(store, slot, hash, DROP_EVICTED);
    search->bytes += object_total_bytes(object);
    search->disk_bytes +=
        object_total_bytes(object) + object_external_bytes(object);
    search->passed = 0;
    if (has_copies && !search->is_requested) {
        atomic_fetch_add_explicit(&store->evictor.pressure_bytes,
                                  object_total_bytes(object),
                                  memory_order_relaxed);
    }
    if (has_copies)
        (void)horizon_raise_evicted(store, slot, object_newest(object));
    if (heat_of(found->place) < HEAT_MAIN) heat_add_ghost(store, hash);
    observer_remove(store, slot, object, has_copies);
    entry_unlink(store, found, object, hash, search->wall_ms);
    atomic_fetch_add_explicit(&store->evicted, 1, memory_order_relaxed);
}

/* In a ring: only where this node decides. The slot is locked. */
static bool
may_evict(const struct store *store, const struct search *search, uint32_t slot)
{
    if (store->slots[slot].used == 0) return false;
    if (search->is_to_disk) return true;
    if (store_is_leased(store, slot) || !order_may_drop(store, slot))
        return false;
    if (search->may != NULL && !search->may(search->self, slot)) return false;
    return store->hooks.may_evict == NULL ||
           store->hooks.may_evict(store->hooks.self, slot);
}

bool
evict_external(struct store *store, struct found *found, int64_t wall_ms)
{
    struct search search = {.wall_ms = wall_ms, .is_requested = true};
    uint32_t slot = slot_index(store, found->slot);

    if (!candidates_update(store, slot, found->place) ||
        !may_evict(store, &search, slot))
        return false;
    evict(store, found, &search);
    slot_shrink_table(store, found->table);
    return true;
}

/* How much warmer than the coldest an entry may be and still go: it grows when
 * many were looked at for few that went. */
static uint32_t
hurry_of(const struct search *search)
{
    uint64_t fair = PATIENCE + search->evicted * PATIENCE_EACH;

    if (UNLIKELY(search->is_hurried)) return HEAT_TOP;
    if (LIKELY(search->seen < fair)) return 0;
    return (uint32_t)min_u64((search->seen - fair) / PATIENCE + 1, HEAT_TOP);
}

/* A stub has no heat, but a ghost if another owner has read its value. If it is
 * spared at every other visit, it lasts as long as a value that is never read.
 */
static bool
spares_stub(const struct store *store, const struct search *search,
            struct place place)
{
    return search->seen % 2 == 0 ||
           (hurry_of(search) == 0 &&
            heat_is_ghost(store,
                          lookup_object_hash(store, place_object(place))));
}

/* Judges one entry; true if it has to go. */
static bool
judge(const struct store *store, const struct search *search,
      struct place place, bool is_fresh_hand)
{
    uint32_t heat = heat_of(place);
    uint32_t hurry = hurry_of(search);

    if (hurry == HEAT_TOP) return true;
    if (heat == HEAT_EXTERNAL) {
        return !(search->spares_stubs && spares_stub(store, search, place)) &&
               !mapped_heap_has(search->spares, place_object(place));
    }
    if (is_fresh_hand) {
        if (heat >= HEAT_MAIN) return false;
        if (heat == HEAT_FRESH && hurry == 0) {
            place_set_heat(place, HEAT_AGED);
            return false;
        }
    } else {
        if (heat < HEAT_MAIN) return false;
        if (heat > HEAT_MAIN + hurry) {
            place_set_heat(place, heat - 1);
            return false;
        }
    }
    return true;
}

/* For volatile policies: on to a slot, and there to a table, that may hold
 * something with an expiry. The slots' times are one dense array. */
static void
skip_lasting_slots(struct store *store, struct hand *hand)
{
    uint32_t i;

    for (i = 0; i < store->slot_count; i++) {
        if (atomic_load_explicit(&store->expire_at[hand->slot],
                                 memory_order_relaxed) != EXPIRE_NEVER) {
            return;
        }
        slot_hand_next(store, hand);
    }
}

static bool
has_volatile(const struct table *table)
{
    const uint64_t any = ((UINT64_C(1) << BUCKET_ENTRIES) - 1)
                         << META_EXPIRY_SHIFT;
    uint32_t b;

    for (b = 0; b < table->bucket_count; b++) {
        if (table->buckets[b].meta & any) return true;
    }
    return false;
}

/* As hand_table. The times are lower bounds that stay when keys go, so a
 * table without any expiry is noted: the next turn skips it. */
static struct table *
hand_volatile_table(struct store *store, struct slot *slot, struct hand *hand)
{
    struct table *table = slot_hand_table(slot, hand);

    while (table != NULL) {
        if (table->expire_at != EXPIRE_NEVER &&
            (hand->bucket > 0 || has_volatile(table))) {
            return table;
        }
        if (!table->has_field_expiry) table->expire_at = EXPIRE_NEVER;
        if (slot->dir == NULL) {
            atomic_store_explicit(&store->expire_at[hand->slot],
                                  table->expire_at, memory_order_relaxed);
        }
        hand->bucket = table->bucket_count;
        table = slot_hand_table(slot, hand);
    }
    return NULL;
}

/* Move the hand to a slot that may have a victim. */
static void
skip_slots(struct store *store, struct hand *hand, struct search *search)
{
    uint32_t skipped = 0;

    if (!search->is_by_marks) {
        if (policy_is_volatile(search->policy)) skip_lasting_slots(store, hand);
        return;
    }
    for (; skipped < store->slot_count &&
           store->candidates.in_slot[hand->slot] == 0;
         skipped++)
        slot_hand_next(store, hand);
    search->passed += skipped;
    search->barren += skipped;
}

/* Return NULL if the hand is done with its slot, which is locked. */
static struct table *
table_to_judge(struct store *store, struct hand *hand, struct search *search)
{
    struct slot *slot = &store->slots[hand->slot];

    if (!may_evict(store, search, hand->slot)) return NULL;
    if (search->is_by_marks) {
        if (store->candidates.in_slot[hand->slot] == 0) return NULL;
        search->barren = 0; /* however many protected keys come first */
    } else if (policy_is_volatile(search->policy)) {
        return hand_volatile_table(store, slot, hand);
    }
    return slot_hand_table(slot, hand);
}

_Static_assert(HEAT_RETURNED < 12 && HEAT_EXTERNAL >= 12 &&
                   HEAT_TOMBSTONE >= 12,
               "the upper two bits tell what is in memory");

/* Most entries may be away, and the hand is to pass them quickly. True: it is
 * in memory, or there is none. */
static inline bool
is_in_memory(uint64_t meta, uint32_t at)
{
    return (meta >> (at * META_HEAT_BITS) & 12) != 12;
}

static inline bool
are_all_external(uint64_t meta)
{
    const uint64_t upper = UINT64_C(0x8888888); /* of seven entries' heat */

    return (meta & meta << 1 & upper) == upper;
}

/* The next sweep's buckets: memory is slower than all else here. */
static void
expect_next(const struct table *table, const struct hand *hand)
{
    uint32_t end = hand->bucket + HAND_BUCKETS, b;

    if (end > table->bucket_count) end = table->bucket_count;
    for (b = hand->bucket; b < end; b++)
        PREFETCH(&table->buckets[b]);
}

/* Start loading the objects that a sweep from this position will evict. */
static void
prefetch_victims(struct table *table, uint32_t from, uint32_t heat)
{
    uint32_t b, i;

    for (b = from; b < from + HAND_BUCKETS && b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};

            if (place_heat(place) == heat) PREFETCH(place_object(place));
        }
    }
}

/* Return false if the hand has passed a busy slot instead. */
static bool
lock_next_slot(struct store *store, struct hand *hand, struct search *search)
{
    skip_slots(store, hand, search);
    if (store_visit_slot(store, hand->slot)) return true;
    slot_hand_next(store, hand);
    search->passed++;
    search->barren++;
    return false;
}

/* Looks at up to HAND_BUCKETS buckets under one lock. */
static void
sweep(struct store *store, struct hand *hand, bool is_fresh_hand,
      struct search *search)
{
    bool is_volatile = policy_is_volatile(search->policy);
    uint64_t before = search->evicted, seen = search->seen;
    uint32_t at, looked, i;
    struct table *table;
    struct slot *slot;

    if (!lock_next_slot(store, hand, search)) return;
    at = hand->slot;
    slot = &store->slots[at];
    table = table_to_judge(store, hand, search);
    if (table != NULL && !search->is_to_disk)
        prefetch_victims(table, hand->bucket,
                         is_fresh_hand ? HEAT_AGED : HEAT_MAIN);
    for (looked = 0; table != NULL && looked < HAND_BUCKETS; looked++) {
        struct bucket *bucket = &table->buckets[hand->bucket];
        uint64_t meta = bucket->meta;

        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {slot, table, {bucket, i}, 0, false};

            if (search->is_to_disk && are_all_external(meta)) break;
            if (bucket->entry[i] == 0) continue;
            if (search->is_to_disk && !is_in_memory(meta, i)) continue;
            if (heat_of(found.place) == HEAT_TOMBSTONE) continue;
            if (search->is_by_marks && !place_is_candidate(found.place))
                continue;
            search->seen++;
            if (is_volatile && !place_has_expiry(found.place)) continue;
            store->evictor.sampled++;
            store->evictor.sampled_fresh += heat_of(found.place) < HEAT_MAIN;
            if (!judge(store, search, found.place, is_fresh_hand)) continue;
            if (!search->is_to_disk) {
                if (!candidates_update(store, at, found.place)) continue;
                evict(store, &found, search);
            } else if (!spill(store, &found, search)) {
                continue;
            }
            search->evicted++;
        }
        if (++hand->bucket == table->bucket_count || has_enough(search)) break;
    }
    if (search->evicted > before && !search->is_to_disk)
        slot_shrink_table(store, table);
    if (table != NULL && search->is_to_disk) expect_next(table, hand);
    if (table == NULL || slot_hand_table(slot, hand) == NULL) {
        slot_hand_next(store, hand);
        search->passed++;
    }
    search->barren = search->seen > seen ? 0 : search->barren + 1;
    order_unlock(store, at);
}

/* Evicts the entry that expires first, or any for a random policy, of some
 * buckets at the hand. */
static void
sweep_for_one(struct store *store, struct hand *hand, struct search *search)
{
    bool is_volatile = policy_is_volatile(search->policy);
    struct found best = {NULL, NULL, {NULL, 0}, 0, false};
    int64_t best_at = INT64_MAX;
    struct table *table;
    struct slot *slot;
    uint32_t at, i;

    if (!lock_next_slot(store, hand, search)) return;
    at = hand->slot;
    slot = &store->slots[at];
    table = table_to_judge(store, hand, search);
    for (i = 0; table != NULL && i < HAND_BUCKETS * BUCKET_ENTRIES; i++) {
        uint32_t b = hand->bucket + i / BUCKET_ENTRIES;
        struct place place;
        int64_t expiry;

        if (b >= table->bucket_count) break;
        place = (struct place){&table->buckets[b], i % BUCKET_ENTRIES};
        if (place.bucket->entry[place.at] == 0) continue;
        if (heat_of(place) == HEAT_TOMBSTONE) continue;
        if (is_volatile && !place_has_expiry(place)) continue;
        if (search->is_by_marks && !place_is_candidate(place)) continue;
        expiry = search->policy == POLICY_VOLATILE_TTL
                     ? object_expiry_ms(place_object(place))
                     : (int64_t)(rng_next(&store->evictor.rng) >> 1);
        if (expiry > best_at) continue;
        best_at = expiry;
        best.place = place;
    }
    if (best.place.bucket != NULL && candidates_update(store, at, best.place)) {
        best.slot = slot;
        best.table = table;
        evict(store, &best, search);
        search->evicted++;
        slot_shrink_table(store, table);
    }
    search->barren = best.place.bucket != NULL ? 0 : search->barren + 1;
    hand->bucket += HAND_BUCKETS;
    if (table == NULL || slot_hand_table(slot, hand) == NULL)
        slot_hand_next(store, hand);
    order_unlock(store, at);
}

/* True if nothing is there that the policy lets go. */
static bool
is_nothing_left(const struct store *store, uint32_t policy)
{
    return policy_is_volatile(policy) ? counts_all_expires(store) == 0
                                      : counts_all_keys(store) == 0;
}

bool
evict_has_candidates(const struct store *store, uint32_t policy)
{
    if (policy == POLICY_NOEVICTION) return false;
    if (!candidates_are_marked(store)) return !is_nothing_left(store, policy);
    return candidates_are_stale(store) || store->candidates.count > 0;
}

/* Follow changes of policy, and return true if a victim may be left. */
static bool
may_continue(struct store *store, struct search *search)
{
    if (search->is_to_disk) return counts_all_keys(store) > 0;
    search->policy = atomic_load(&store->evictor.policy);
    search->is_by_marks = candidates_are_marked(store);
    while (search->policy != POLICY_NOEVICTION && candidates_are_stale(store)) {
        if (!candidates_step(store)) break;
        search->barren = 0;
        if (store->candidates.count > 0) break;
    }
    return evict_has_candidates(store, search->policy);
}

/* Return true if the search may only take marked entries, or from the slots
 * this node leads. */
static bool
is_restricted(const struct store *store, const struct search *search)
{
    return search->is_by_marks ||
           (store->hooks.may_evict != NULL && !search->is_to_disk);
}

/*
 * Return true if FRESH and AGED entries exceed their share of the candidates.
 * In a ring the store's totals say nothing about that, because most entries are
 * copies that another node evicts. A sample taken by the hands is used there.
 */
static bool
is_fresh_turn(struct store *store, const struct search *search, uint64_t total)
{
    struct evictor *evictor = &store->evictor;
    int64_t fresh =
        atomic_load_explicit(&evictor->fresh_count, memory_order_relaxed);

    if (evictor->sampled >
        min_u64(SAMPLE_LEAST + total / SAMPLE_SHARE, SAMPLE_MOST)) {
        evictor->sampled /= 2;
        evictor->sampled_fresh /= 2;
    }
    /* A tenth of few entries is very few, and the main hand would never move */
    if (search->is_sparse && search->passed > store->slot_count / SPARSE_SHARE)
        return search->sweeps % 2 != 0;
    if (search->passed > (uint64_t)store->slot_count * LAPS_SWITCH)
        return search->passed / store->slot_count % 2 != 0;
    if (is_restricted(store, search))
        return evictor->sampled_fresh * FRESH_SHARE >= evictor->sampled;
    return fresh * FRESH_SHARE >= (int64_t)total;
}

/* So many looks in vain are a turn of both hands through slots where nothing
 * may go: only in a ring, or with rules. */
static uint64_t
barren_most(const struct store *store, const struct search *search)
{
    if (search->is_by_marks) return (uint64_t)store->slot_count * 4;
    if (store->hooks.may_evict == NULL) return UINT64_MAX;
    return (uint64_t)store->slot_count * 4 +
           (uint64_t)atomic_load_explicit(&store->ring->tombstones,
                                          memory_order_relaxed);
}

static bool
is_resting(const struct store *store, const struct search *search)
{
    int64_t since_ms = search->wall_ms - store->evictor.gave_up_ms;

    return since_ms >= 0 && since_ms < REST_MS;
}

static bool
gives_up(struct store *store, const struct search *search)
{
    if (search->passed <= (uint64_t)store->slot_count * LAPS_SWITCH)
        return false;
    if (!is_resting(store, search)) store->evictor.gave_up_ms = search->wall_ms;
    return true;
}

uint32_t
evict_batch(struct store *store, struct search *search, uint32_t wanted)
{
    struct evictor *evictor = &store->evictor;
    uint32_t policy = search->policy;
    uint64_t goal = search->evicted + wanted;
    uint64_t total = counts_all_keys(store), left;
    bool is_heat =
        policy == POLICY_ALLKEYS_LRU || policy == POLICY_ALLKEYS_LFU ||
        policy == POLICY_VOLATILE_LRU || policy == POLICY_VOLATILE_LFU ||
        policy >= POLICY_ALLKEYS_LRM;

    search->spares_stubs = store->tier == NULL;
    if (!may_continue(store, search)) return 0;
    if (!heat_has_ghosts(store)) heat_make_ghosts(store);
    if (search->is_to_disk)
        total -= min_u64(total, store_external_count(store));
    /* two turns at least: patience has run out by then, and all may go */
    left = (uint64_t)store->slot_count * LAPS_MOST + total * 2 +
           (uint64_t)PATIENCE * HEAT_TOP;
    if (search->is_to_disk) {
        uint64_t most = (uint64_t)store->slot_count * DISK_TURNS;

        left = min_u64(left, most > DISK_SWEEPS ? most : DISK_SWEEPS);
    }
    left -= left % LOOK_AGAIN; /* beginning with a look */
    for (; search->evicted < goal && !has_enough(search) && left > 0; left--) {
        bool is_fresh = is_fresh_turn(store, search, total);

        search->sweeps++;

        if (left % LOOK_AGAIN == 0 && !may_continue(store, search)) break;
        if (search->barren > barren_most(store, search)) break;
        if (!is_heat) {
            sweep_for_one(store, &evictor->main, search);
            continue;
        }
        if (search->is_gentle && gives_up(store, search)) break;
        if (search->is_gentle && is_resting(store, search)) is_fresh = true;
        /* volatile entries may all be on the other side */
        if (policy_is_volatile(policy) && !is_restricted(store, search) &&
            (left & 64))
            is_fresh = !is_fresh;
        sweep(store, is_fresh ? &evictor->fresh : &evictor->main, is_fresh,
              search);
    }
    if (has_enough(search)) return wanted;
    return (uint32_t)(search->evicted + wanted - goal);
}

bool
store_evict(struct store *store, uint32_t slot, uint64_t hash,
            struct stamp newest, int64_t wall_ms)
{
    struct found found = lookup_by_hash(store, slot, hash);
    struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;
    struct stamp had = object != NULL ? object_newest(object) : STAMP_NEVER;
    bool has_risen = horizon_raise_evicted(store, slot, newest);

    if (object == NULL || (object->flags & OBJECT_TOMBSTONE) ||
        had.bits > newest.bits) {
        if (has_risen) observer_evicted_through(store, slot, newest);
        return false;
    }
    if (had.bits < newest.bits) observer_evicted_through(store, slot, newest);
    observer_remove(store, slot, object, true);
    entry_drop(store, &found, object, hash, wall_ms);
    atomic_fetch_add_explicit(&store->evicted, 1, memory_order_relaxed);
    return true;
}

void
store_count_drops(struct store *store, uint64_t expired, uint64_t evicted)
{
    atomic_fetch_add(&store->expired, expired);
    atomic_fetch_add(&store->evicted, evicted);
}

void
store_set_order(struct store *store, const struct store_order *order)
{
    atomic_store(&store->order, order);
}

void
store_set_evict_hooks(struct store *store,
                      const struct store_evict_hooks *hooks)
{
    ASSERT(store->ring != NULL);
    lock_take(&store->evictor.lock);
    store_lock_all(store);
    store->hooks = *hooks;
    store_unlock_all(store);
    lock_drop(&store->evictor.lock);
}
