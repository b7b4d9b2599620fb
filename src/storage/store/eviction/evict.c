/*
 * Choose the entries to evict or move to disk. heat.h describes the hands;
 * maxmemory.c decides when and how much to evict.
 */
#include "storage/store/eviction/evict.h"

#include "storage/object/codec.h"
#include "storage/store/counts.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/candidates.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/horizon.h"
#include "storage/store/index_hook.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/stamp_time.h"
#include "storage/store/store.h"
#include "storage/store/table.h"
#include "storage/store/tier.h"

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
    WRITTEN_SHARE = 7,  /* one in so many WRITTEN entries are many */
    SAMPLE_SHARE = 16,  /* between those bounds, this part of all keys */
    SPARSE_SHARE = 128, /* of a lap without a victim: both hands move */
    QUICK_SHARE = 16,   /* a lap that evicts less takes next to no time */
    LAPS_SWITCH = 2,    /* laps without a victim until the hands alternate */
    REST_MS = 100,  /* of the main hand, after a gentle search has given up */
    LAPS_MOST = 16, /* enough for alternating hands to cool any entry */
    LAPS_UNREAD = PLACE_AGE_MAX + 2, /* of the LRU hand, to evict a new key */
    VICTIMS_MOST = 16,               /* from one sample */
    TTL_SAMPLES = 16,                /* candidates for each victim */
    RANDOM_SAMPLES = 4,
    LOOP_ODDS = 2,        /* in a loop, one in so many visits evicts */
    SAMPLE_SWEEPS = 4096, /* for one sample, at most */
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
    int64_t idle_ms =
        stamp_time_ms(store, search->wall_ms) - stamp_wall_ms(object->stamp);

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
    uint64_t bytes = object_total_bytes(object);

    /* With the value on disk, a key's rows are nearly all that it frees. */
    bytes += index_hook_evicted(store, slot, hash, object);
    listener_lost(store, LOSS_EVICTED, slot, object);
    order_note_dropped(store, slot, hash, DROP_EVICTED);
    search->bytes += bytes;
    search->disk_bytes +=
        codec_logged_bytes(object) + object_external_bytes(object);
    search->passed = 0;
    if (has_copies && !search->is_requested) {
        atomic_fetch_add_explicit(&store->evictor.pressure_bytes, bytes,
                                  memory_order_relaxed);
        store->evictor.ahead_bytes += bytes;
    }
    if (has_copies)
        (void)horizon_raise_evicted(store, slot, object_newest(object));
    if (heat_of(found->place) < HEAT_MAIN ||
        (search->is_by_age && store->evictor.demand.mode == DEMAND_LOOP)) {
        heat_add_ghost(store, hash);
        if (search->is_by_age)
            demand_note_entry(&store->evictor.demand, DEMAND_GHOST);
    }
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
    return heat_is_decided_here(store, slot);
}

bool
evict_external(struct store *store, struct found *found, int64_t wall_ms)
{
    struct search search = {.wall_ms = wall_ms, .is_requested = true};
    uint32_t slot = slot_index(store, found->slot);

    if (!candidates_may_evict(store, slot, found->place) ||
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

/* What the modes of an LRU policy do; see heat.h. */
static const struct {
    uint32_t fresh_percent; /* above which the fresh hand moves */
    uint32_t fresh_step;    /* that it adds to an age; 2 halves its laps */
    uint32_t spared_heat;   /* the least that buys more laps */
} MODES[] = {
    [DEMAND_RECENCY] = {100, 1, HEAT_TOP + 1},
    [DEMAND_FREQUENCY] = {100 / FRESH_SHARE, 2, HEAT_MAIN + 2},
    [DEMAND_SCAN] = {80, 1, HEAT_TOP},
    [DEMAND_LOOP] = {100, 1, HEAT_TOP},
};

/* Return true if the entry was read often enough to buy more laps. */
static bool
spend_heat(struct place place, enum demand_mode mode, uint32_t price)
{
    uint32_t heat = place_heat(place);

    if (heat < MODES[mode].spared_heat || heat > HEAT_TOP) return false;
    place_set_heat(place, heat - price);
    place_set_age(place, 1);
    return true;
}

/* Return true if an entry of the greatest age gets more laps. */
static bool
extend_life(const struct evictor *evictor, struct place place)
{
    uint32_t heat = place_heat(place);

    if (heat == HEAT_FRESH || heat == HEAT_WRITTEN) {
        place_set_heat(place, heat == HEAT_FRESH ? HEAT_AGED : HEAT_MAIN);
        return true;
    }
    return evictor->sampled_written * WRITTEN_SHARE <= evictor->sampled &&
           spend_heat(place, evictor->demand.mode, 1);
}

/* Return true if the entry is old enough to go, and otherwise age it. */
static bool
judge_by_age(struct evictor *evictor, const struct search *search,
             struct place place, bool is_fresh_hand)
{
    uint32_t hurry = hurry_of(search), age = place_age(place);

    demand_note_entry(&evictor->demand, heat_class(place));
    evictor->lap_candidates += !is_fresh_hand;
    if (hurry == HEAT_TOP) return true;
    if (is_fresh_hand && heat_of(place) >= HEAT_MAIN) return false;
    /* Laps within one search give no key a chance to be read. Popular keys stay
     * young through them, at the usual price. */
    if (search->laps > 1 && age > 0 &&
        spend_heat(place, DEMAND_FREQUENCY, search->laps % PLACE_AGE_MAX == 1))
        return false;
    if (evictor->demand.mode == DEMAND_LOOP && place_heat(place) < HEAT_TOP &&
        rng_below(&evictor->rng, LOOP_ODDS) == 0)
        return true;
    age += is_fresh_hand ? MODES[evictor->demand.mode].fresh_step : 1;
    if (age + hurry / 2 <= PLACE_AGE_MAX) {
        place_set_age(place, age);
        return false;
    }
    return is_fresh_hand || hurry > 0 || !extend_life(evictor, place);
}

/* Return true if the entry is cold enough to go, and otherwise cool it. */
static bool
judge_by_heat(const struct store *store, const struct search *search,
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

static bool
judge(struct store *store, const struct search *search, struct place place,
      bool is_fresh_hand)
{
    store->evictor.sampled++;
    store->evictor.sampled_fresh += heat_of(place) < HEAT_MAIN;
    store->evictor.sampled_written += place_heat(place) == HEAT_WRITTEN;
    return search->is_by_age
               ? judge_by_age(&store->evictor, search, place, is_fresh_hand)
               : judge_by_heat(store, search, place, is_fresh_hand);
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
        if (dir_bits(slot) == 0) {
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

static_assert(HEAT_WRITTEN < 12 && HEAT_EXTERNAL >= 12 && HEAT_TOMBSTONE >= 12,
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
prefetch_victims(struct table *table, uint32_t from, bool is_by_age,
                 bool is_fresh_hand)
{
    uint32_t heat = is_fresh_hand ? HEAT_AGED : HEAT_MAIN, b, i;

    for (b = from; b < from + HAND_BUCKETS && b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};

            if (!is_by_age ? place_heat(place) == heat
                : is_fresh_hand
                    ? place_heat(place) < HEAT_MAIN && place_age(place) > 1
                    : place_age(place) == PLACE_AGE_MAX)
                PREFETCH(place_object(place));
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
    if (table == NULL) {
        slot_hand_next(store, hand);
        search->passed++;
        search->barren++;
        order_unlock(store, at);
        return;
    }
    if (!search->is_to_disk)
        prefetch_victims(table, hand->bucket, search->is_by_age, is_fresh_hand);
    for (looked = 0; looked < HAND_BUCKETS; looked++) {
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
            if (!judge(store, search, found.place, is_fresh_hand)) continue;
            if (!search->is_to_disk) {
                if (!candidates_may_evict(store, at, found.place)) continue;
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
    if (search->is_to_disk) expect_next(table, hand);
    if (slot_hand_table(slot, hand) == NULL) {
        slot_hand_next(store, hand);
        search->passed++;
    }
    search->barren = search->seen > seen ? 0 : search->barren + 1;
    order_unlock(store, at);
}

/* The candidates with the lowest ranks among those met, in ascending order. */
struct sample {
    struct victim {
        int64_t rank; /* the expiry, or a random number */
        uint64_t hash;
        uint32_t slot;
    } best[VICTIMS_MOST + 1];
    uint32_t count;
    uint64_t met;
};

static void
add_to_sample(struct store *store, struct sample *sample, uint32_t slot,
              const struct object *object, bool is_by_expiry)
{
    int64_t rank = is_by_expiry ? object_expiry_ms(object)
                                : (int64_t)(rng_next(&store->evictor.rng) >> 1);
    uint32_t at = sample->count;

    sample->met++;
    for (; at > 0 && sample->best[at - 1].rank > rank; at--)
        sample->best[at] = sample->best[at - 1];
    if (at == VICTIMS_MOST) return;
    sample->best[at] =
        (struct victim){rank, lookup_object_hash(store, object), slot};
    sample->count += sample->count < VICTIMS_MOST;
}

/* Add the candidates of some buckets at the main hand. */
static void
extend_sample(struct store *store, struct search *search, struct sample *sample)
{
    bool is_volatile = policy_is_volatile(search->policy);
    struct hand *hand = &store->evictor.main;
    uint64_t before = sample->met;
    struct table *table;
    uint32_t at, i;

    if (!lock_next_slot(store, hand, search)) return;
    at = hand->slot;
    table = table_to_judge(store, hand, search);
    for (i = 0; table != NULL && i < HAND_BUCKETS * BUCKET_ENTRIES; i++) {
        uint32_t b = hand->bucket + i / BUCKET_ENTRIES;
        struct place place;

        if (b >= table->bucket_count) break;
        place = (struct place){&table->buckets[b], i % BUCKET_ENTRIES};
        if (place.bucket->entry[place.at] == 0) continue;
        if (heat_of(place) == HEAT_TOMBSTONE) continue;
        if (is_volatile && !place_has_expiry(place)) continue;
        if (search->is_by_marks && !place_is_candidate(place)) continue;
        add_to_sample(store, sample, at, place_object(place),
                      search->policy == POLICY_VOLATILE_TTL);
    }
    search->barren = sample->met > before ? 0 : search->barren + 1;
    hand->bucket += HAND_BUCKETS;
    if (table == NULL || slot_hand_table(&store->slots[at], hand) == NULL)
        slot_hand_next(store, hand);
    order_unlock(store, at);
}

/* The slot was unlocked meanwhile, so the key may have changed or gone. */
static void
evict_victim(struct store *store, struct search *search,
             const struct victim *victim)
{
    struct found found;

    if (!store_visit_slot(store, victim->slot)) return;
    found = lookup_by_hash(store, victim->slot, victim->hash);
    if (found.place.bucket != NULL && may_evict(store, search, victim->slot) &&
        candidates_may_evict(store, victim->slot, found.place)) {
        evict(store, &found, search);
        search->evicted++;
        slot_shrink_table(store, found.table);
    }
    order_unlock(store, victim->slot);
}

/* For volatile-ttl and the random policies. A slot often has only one key, so a
 * sample spans slots, for one lap at most. */
static void
evict_from_sample(struct store *store, struct search *search, uint64_t wanted)
{
    uint64_t each =
        search->policy == POLICY_VOLATILE_TTL ? TTL_SAMPLES : RANDOM_SAMPLES;
    const struct hand *hand = &store->evictor.main;
    struct sample sample;
    uint32_t moved = 0, sweeps = 0;

    sample.met = sample.count = 0;
    wanted = min_u64(wanted, VICTIMS_MOST);
    do {
        uint32_t from = hand->slot;

        extend_sample(store, search, &sample);
        if (hand->slot != from || (hand->table == 0 && hand->bucket == 0))
            moved += ((hand->slot - from - 1) & (store->slot_count - 1)) + 1;
    } while (sample.met > 0 && sample.met < wanted * each &&
             moved < store->slot_count && ++sweeps < SAMPLE_SWEEPS);
    wanted = min_u64(wanted, (sample.met + each - 1) / each);
    for (uint32_t i = 0; i < wanted && !has_enough(search); i++)
        evict_victim(store, search, &sample.best[i]);
}

/* True if nothing is there that the policy lets go. */
static bool
is_nothing_left(const struct store *store, uint32_t policy)
{
    return policy_is_volatile(policy) ? counts_all_expires(store) == 0
                                      : store_count_all(store) == 0;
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
    if (search->is_to_disk) return store_count_all(store) > 0;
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
        evictor->sampled_written /= 2;
    }
    if (search->is_by_age)
        return search->passed <= store->slot_count &&
               evictor->sampled_fresh * 100 >
                   evictor->sampled * MODES[evictor->demand.mode].fresh_percent;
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
    uint64_t laps = search->is_by_age && !is_resting(store, search)
                        ? LAPS_UNREAD
                        : LAPS_SWITCH;

    if (search->passed <= store->slot_count * laps) return false;
    if (!is_resting(store, search)) store->evictor.gave_up_ms = search->wall_ms;
    return true;
}

/* Call it after the LRU hand has moved from this slot. */
static void
count_lap(struct evictor *evictor, uint32_t from)
{
    if (evictor->lru.slot >= from) return;
    evictor->demand.candidates = evictor->lap_candidates;
    evictor->lap_candidates = 0;
}

/* A search may end with a few early victims. The laps of the next one then give
 * keys no more of a chance to be read than its own would have. */
static void
count_quick_lap(struct evictor *evictor, uint64_t evicted)
{
    bool is_quick = (evicted - evictor->lap_evicted) * QUICK_SHARE <
                    evictor->lap_candidates;

    evictor->quick_laps = is_quick ? evictor->quick_laps + 1 : 0;
    evictor->lap_evicted = evicted;
}

/* Move one hand of an LRU policy, and keep the time of demand.h. */
static void
sweep_by_age(struct store *store, bool is_fresh_hand, struct search *search)
{
    struct evictor *evictor = &store->evictor;
    uint32_t from = evictor->lru.slot;
    uint64_t before = search->evicted;

    sweep(store, is_fresh_hand ? &evictor->fresh : &evictor->lru, is_fresh_hand,
          search);
    if (evictor->lru.slot < from) {
        search->laps++;
        count_quick_lap(evictor, store->evicted);
    }
    count_lap(evictor, from);
    if (search->evicted > before)
        demand_advance(&evictor->demand, search->evicted - before);
}

/* Age the entries of the slots that this node leads, or of the others, for this
 * part of a turnover. */
static void
age_slots(struct store *store, bool is_led, double turnover)
{
    enum { TABLES_MOST = 16384, WORK_MOST = 1 << 20 };
    struct evictor *evictor = &store->evictor;
    struct hand *hand = is_led ? &evictor->lru : &evictor->copies;
    double *work = &evictor->aging_due[is_led];

    *work += (PLACE_AGE_MAX + 0.5) * turnover *
             (double)(store_count_all(store) + store->slot_count);
    if (*work > WORK_MOST) *work = WORK_MOST;
    for (uint32_t i = 0; i<TABLES_MOST && * work> 0; i++) {
        uint32_t at = hand->slot;
        struct slot *slot = &store->slots[at];
        struct table *table;

        if (!store_visit_slot(store, at)) return;
        table = slot_hand_table(slot, hand);
        *work -= 1 + (table != NULL ? table->used : 0);
        if (table != NULL && heat_is_decided_here(store, at) == is_led) {
            while (hand->bucket < table->bucket_count)
                bucket_age(&table->buckets[hand->bucket++]);
            if (is_led) evictor->lap_candidates += table->used;
        }
        hand->bucket = TABLE_BUCKETS_MAX;
        if (slot_hand_table(slot, hand) == NULL) slot_hand_next(store, hand);
        store_unlock(store, at);
        if (is_led) count_lap(evictor, at);
    }
}

void
evict_age(struct store *store, uint64_t data_bytes)
{
    enum { SHRUNK_SHARE = 8 }; /* of the capacity; less is no new filling */
    struct evictor *evictor = &store->evictor;
    int64_t capacity = (int64_t)evictor->max_bytes - evictor->other_bytes;
    uint64_t bytes = data_bytes - min_u64(data_bytes, evictor->aged_bytes);
    uint64_t total = store->evicted;
    uint64_t evicted = total - min_u64(total, evictor->aged_evicted);
    double grown;

    evictor->aged_evicted = total;
    if (bytes > 0 ||
        data_bytes + evictor->max_bytes / SHRUNK_SHARE < evictor->aged_bytes)
        evictor->aged_bytes = data_bytes;
    if (capacity <= 0 || !heat_ranks_by_age(store)) return;
    grown = (double)bytes / (double)capacity;
    age_slots(store, true, evicted == 0 ? grown : 0);
    if (store->hooks.may_evict != NULL)
        age_slots(store, false,
                  grown +
                      (double)evicted / (double)(store_count_all(store) + 1));
}

uint32_t
evict_batch(struct store *store, struct search *search, uint32_t wanted)
{
    struct evictor *evictor = &store->evictor;
    uint32_t policy = search->policy;
    uint64_t goal = search->evicted + wanted;
    uint64_t total = store_count_all(store), left;
    bool is_heat =
        policy == POLICY_ALLKEYS_LRU || policy == POLICY_ALLKEYS_LFU ||
        policy == POLICY_VOLATILE_LRU || policy == POLICY_VOLATILE_LFU ||
        policy >= POLICY_ALLKEYS_LRM;

    search->spares_stubs = store->tier == NULL;
    search->is_by_age = heat_ranks_by_age(store);
    if (search->sweeps == 0) search->laps = evictor->quick_laps;
    if (!may_continue(store, search)) return 0;
    heat_fit_ghosts(store, total);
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
            evict_from_sample(store, search, goal - search->evicted);
            continue;
        }
        if (search->is_gentle && gives_up(store, search)) break;
        if (search->is_gentle && is_resting(store, search)) is_fresh = true;
        if (search->is_by_age) {
            sweep_by_age(store, is_fresh, search);
            continue;
        }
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
    (void)index_hook_evicted(store, slot, hash, object);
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
    if (evicted > 0) store->evictor.ahead_bytes = 0;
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
