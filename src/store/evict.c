/*
 * Choose the entries to evict or move to disk. inside.h describes heat and the
 * two hands; maxmemory.c decides when and how much to evict.
 */
#include "store/evict.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/memory.h"

#include <string.h>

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
    SAMPLE_SHARE = 16, /* between those bounds, this part of all keys */
    LAPS_SWITCH = 2,   /* laps without a victim until the hands alternate */
    LAPS_MOST = 16,    /* enough for alternating hands to cool any entry */
    GHOST_BITS_LEAST = 10,
    GHOST_BITS_MOST = 28,
};

/* Fingerprints of entries that left FRESH, by hash; newer ones replace. */
struct ghosts {
    uint32_t bits;
    _Atomic uint16_t mark[];
};

static uint64_t
total_keys(const struct store *store)
{
    uint64_t total = 0;
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++)
        total += store_count(store, db);
    return total;
}

/* ---- ghosts ---- */

static void
ghosts_make(struct store *store)
{
    uint64_t total = total_keys(store);
    uint32_t bits = GHOST_BITS_LEAST;
    struct ghosts *ghosts;
    size_t bytes;

    total -= min_u64(total, store_away_count(store));
    /* with a tier, what is there now is more than will be: the index grows */
    if (store->tier.read != NULL) total /= 2;
    while (bits < GHOST_BITS_MOST && (UINT64_C(1) << bits) < total)
        bits++;
    bytes = sizeof(*ghosts) + ((size_t)sizeof(uint16_t) << bits);
    ghosts = mem_try(bytes);
    if (ghosts == NULL) return; /* it does without */
    memset((void *)ghosts, 0, bytes);
    ghosts->bits = bits;
    atomic_store_explicit(&store->evictor.ghosts, ghosts, memory_order_release);
}

static uint16_t
ghost_mark(uint64_t hash)
{
    return (uint16_t)(hash >> 32 | 1);
}

void
inside_remember(struct store *store, uint64_t hash)
{
    struct ghosts *ghosts =
        atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);

    if (ghosts == NULL) return;
    atomic_store_explicit(&ghosts->mark[hash >> (64 - ghosts->bits)],
                          ghost_mark(hash), memory_order_relaxed);
}

static bool
is_ghost(const struct store *store, uint64_t hash)
{
    struct ghosts *ghosts =
        atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);

    return ghosts != NULL &&
           atomic_load_explicit(&ghosts->mark[hash >> (64 - ghosts->bits)],
                                memory_order_relaxed) == ghost_mark(hash);
}

void
evict_prefetch_ghost(const struct store *store, uint64_t hash)
{
    const struct ghosts *ghosts =
        atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);

    if (ghosts != NULL)
        __builtin_prefetch(&ghosts->mark[hash >> (64 - ghosts->bits)]);
}

void
inside_warm_up(struct store *store, struct place place, uint64_t hash)
{
    if (is_ghost(store, hash)) {
        place_set_heat(place, HEAT_MAIN);
        return;
    }
    if (store->is_single) {
        atomic_store_explicit(&store->evictor.fresh_count,
                              atomic_load_explicit(&store->evictor.fresh_count,
                                                   memory_order_relaxed) +
                                  1,
                              memory_order_relaxed);
    } else {
        atomic_fetch_add_explicit(&store->evictor.fresh_count, 1,
                                  memory_order_relaxed);
    }
}

bool
inside_is_worth_memory(const struct store *store, uint64_t hash, uint64_t bytes)
{
    bool is_first = atomic_load_explicit(&store->evictor.ghosts,
                                         memory_order_relaxed) == NULL;

    return is_first || is_ghost(store, hash) || !store_tier_lacks(store, bytes);
}

/* ---- hands ---- */

static bool
is_volatile_policy(uint32_t policy)
{
    return policy >= POLICY_VOLATILE_LRU;
}

/* A few large values may be all that is wanted. */
static bool
has_enough(const struct search *search)
{
    return search->enough > 0 && search->bytes >= search->enough;
}

/* False: there is no memory for one. */
static bool
leave_tombstone(struct store *store, struct found *found, struct object *object,
                uint64_t hash, int64_t wall_ms)
{
    struct bytes name = object_key(object);
    struct store_key key = {.hash = hash, .db = object_db(object)};
    struct buf copy = {0};
    struct tail seen;

    if (buf_add(&copy, name.data, name.size) != ERR_OK) return false;
    key.slot = slot_index(store, found->slot);
    key.name = buf_bytes(&copy); /* the object is about to go */
    found->tag = hash_tag(hash, found->table->depth);
    inside_bury(store, found, &key, inside_mint(store, found->slot, wall_ms),
                inside_seen(store, found, wall_ms, &seen), false);
    buf_deinit(&copy);
    return true;
}

/* To disk. False: it has to stay. */
static bool
send_away(struct store *store, struct found *found, struct search *search)
{
    struct object *object = place_object(found->place);
    size_t bytes = object_bytes(object);
    uint64_t hash;

    if (heat_of(found->place) < HEAT_MAIN) {
        hash = inside_hash(store, object_db(object), object_key(object));
        inside_remember(store, hash);
    }
    if (!inside_send_away(store, found)) return false;
    object = place_object(found->place);
    search->passed = 0;
    search->bytes += bytes;
    if (!heads_has(store->heads, object)) search->bytes -= object_bytes(object);
    return true;
}

static void
evict(struct store *store, struct found *found, struct search *search)
{
    struct object *object = place_object(found->place);
    uint64_t hash = inside_hash(store, object_db(object), object_key(object));
    uint32_t slot = slot_index(store, found->slot);
    bool has_copies = store->hooks.evicted != NULL, is_buried = false;
    bool is_told = has_copies && !is_volatile_policy(search->policy);

    search->bytes += object_bytes(object);
    search->disk_bytes += object_bytes(object) + inside_away_bytes(object);
    search->passed = 0;
    if (has_copies && !search->is_requested) {
        atomic_fetch_add_explicit(&store->evictor.pressure_bytes,
                                  object_bytes(object), memory_order_relaxed);
    }
    if (is_told) {
        store->hooks.evicted(store->hooks.self, slot, hash,
                             object_newest(object));
        (void)inside_raise_evicted(store, slot, object_newest(object));
    }
    if (heat_of(found->place) < HEAT_MAIN) inside_remember(store, hash);
    if (has_copies && !is_told) {
        is_buried =
            leave_tombstone(store, found, object, hash, search->wall_ms);
    }
    if (is_buried) {
        store->hooks.evicted(store->hooks.self, slot, hash, STAMP_NEVER);
    } else {
        journal_gone(store, slot, object, is_told);
        inside_take_out(store, found, object, hash, search->wall_ms);
    }
    atomic_fetch_add_explicit(&store->evicted, 1, memory_order_relaxed);
}

/* In a ring: only where this node decides. The slot is locked. */
static bool
may_evict(const struct store *store, const struct search *search, uint32_t slot)
{
    if (store->slots[slot].used == 0) return false;
    if (search->is_to_disk) return true;
    if (search->may != NULL && !search->may(search->self, slot)) return false;
    return store->hooks.may_evict == NULL ||
           store->hooks.may_evict(store->hooks.self, slot);
}

bool
inside_evict_away(struct store *store, struct found *found, int64_t wall_ms)
{
    struct search search = {.policy = atomic_load_explicit(
                                &store->evictor.policy, memory_order_relaxed),
                            .wall_ms = wall_ms};

    if (search.policy == POLICY_NOEVICTION) return false;
    if (is_volatile_policy(search.policy) && !place_has_expiry(found->place))
        return false;
    if (!may_evict(store, &search, slot_index(store, found->slot)))
        return false;
    evict(store, found, &search);
    inside_shrink(store, found->table);
    return true;
}

/* How much warmer than the coldest an entry may be and still go: it grows when
 * many were looked at for few that went. */
static uint32_t
hurry_of(const struct search *search)
{
    uint64_t fair = PATIENCE + search->evicted * PATIENCE_EACH;

    if (LIKELY(search->seen < fair)) return 0;
    return (uint32_t)min_u64((search->seen - fair) / PATIENCE + 1, HEAT_TOP);
}

/* Judges one entry; true if it has to go. */
static bool
judge(const struct search *search, struct place place, bool is_fresh_hand)
{
    uint32_t heat = heat_of(place);
    uint32_t hurry = hurry_of(search);

    if (hurry == HEAT_TOP) return true;
    if (heat == HEAT_AWAY) {
        return !search->spares_stubs &&
               !heads_has(search->spares, place_object(place));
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

/* The hand's present table, moved on past ends; NULL when the slot is done. */
struct table *
inside_hand_table(struct slot *slot, struct hand *hand)
{
    while (hand->table < slot_table_count(slot)) {
        struct table *table = slot_table(slot, hand->table);

        if (hand->bucket < table->bucket_count) return table;
        hand->bucket = 0;
        hand->table = inside_next_table(slot, table, hand->table);
    }
    return NULL;
}

void
inside_hand_next(struct store *store, struct hand *hand)
{
    hand->slot = (hand->slot + 1) & (store->slot_count - 1);
    hand->table = hand->bucket = 0;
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
        inside_hand_next(store, hand);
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
    struct table *table = inside_hand_table(slot, hand);

    while (table != NULL) {
        if (table->expire_at != EXPIRE_NEVER &&
            (hand->bucket > 0 || has_volatile(table))) {
            return table;
        }
        table->expire_at = EXPIRE_NEVER;
        if (slot->dir == NULL) {
            atomic_store_explicit(&store->expire_at[hand->slot], EXPIRE_NEVER,
                                  memory_order_relaxed);
        }
        hand->bucket = table->bucket_count;
        table = inside_hand_table(slot, hand);
    }
    return NULL;
}

_Static_assert(HEAT_RETURNED < 12 && HEAT_AWAY >= 12 && HEAT_TOMBSTONE >= 12,
               "the upper two bits tell what is in memory");

/* Most entries may be away, and the hand is to pass them quickly. True: it is
 * in memory, or there is none. */
static inline bool
is_in_memory(uint64_t meta, uint32_t at)
{
    return (meta >> (at * META_HEAT_BITS) & 12) != 12;
}

static inline bool
are_all_away(uint64_t meta)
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
        __builtin_prefetch(&table->buckets[b]);
}

/* Start loading the objects that a sweep from this position will evict. */
static void
prefetch_victims(struct table *table, uint32_t from, uint32_t heat)
{
    uint32_t b, i;

    for (b = from; b < from + HAND_BUCKETS && b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};

            if (place_heat(place) == heat)
                __builtin_prefetch(place_object(place));
        }
    }
}

/* Looks at up to HAND_BUCKETS buckets under one lock. */
static void
sweep(struct store *store, struct hand *hand, bool is_fresh_hand,
      struct search *search)
{
    bool is_volatile = is_volatile_policy(search->policy);
    uint64_t before = search->evicted, seen = search->seen;
    uint32_t at, looked, i;
    struct table *table;
    struct slot *slot;

    if (is_volatile) skip_lasting_slots(store, hand);
    at = hand->slot;
    slot = &store->slots[at];
    store_lock(store, at);
    table = !may_evict(store, search, at) ? NULL
            : is_volatile ? hand_volatile_table(store, slot, hand)
                          : inside_hand_table(slot, hand);
    if (table != NULL && !search->is_to_disk)
        prefetch_victims(table, hand->bucket,
                         is_fresh_hand ? HEAT_AGED : HEAT_MAIN);
    for (looked = 0; table != NULL && looked < HAND_BUCKETS; looked++) {
        struct bucket *bucket = &table->buckets[hand->bucket];
        uint64_t meta = bucket->meta;

        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {slot, table, {bucket, i}, 0, false};

            if (search->is_to_disk && are_all_away(meta)) break;
            if (bucket->entry[i] == 0) continue;
            if (search->is_to_disk && !is_in_memory(meta, i)) continue;
            if (heat_of(found.place) == HEAT_TOMBSTONE) continue;
            search->seen++;
            if (is_volatile && !place_has_expiry(found.place)) continue;
            store->evictor.sampled++;
            store->evictor.sampled_fresh += heat_of(found.place) < HEAT_MAIN;
            if (!judge(search, found.place, is_fresh_hand)) continue;
            if (!search->is_to_disk) {
                evict(store, &found, search);
            } else if (!send_away(store, &found, search)) {
                continue;
            }
            search->evicted++;
        }
        if (++hand->bucket == table->bucket_count || has_enough(search)) break;
    }
    if (search->evicted > before && !search->is_to_disk)
        inside_shrink(store, table);
    if (table != NULL && search->is_to_disk) expect_next(table, hand);
    if (table == NULL || inside_hand_table(slot, hand) == NULL) {
        inside_hand_next(store, hand);
        search->passed++;
    }
    search->barren = search->seen > seen ? 0 : search->barren + 1;
    store_unlock(store, at);
}

/* Evicts the entry that expires first, or any for a random policy, of some
 * buckets at the hand. */
static void
sweep_for_one(struct store *store, struct hand *hand, struct search *search)
{
    bool is_volatile = is_volatile_policy(search->policy);
    struct found best = {NULL, NULL, {NULL, 0}, 0, false};
    int64_t best_at = INT64_MAX;
    struct table *table;
    struct slot *slot;
    uint32_t at, i;

    if (is_volatile) skip_lasting_slots(store, hand);
    at = hand->slot;
    slot = &store->slots[at];
    store_lock(store, at);
    table = !may_evict(store, search, at) ? NULL
            : is_volatile ? hand_volatile_table(store, slot, hand)
                          : inside_hand_table(slot, hand);
    for (i = 0; table != NULL && i < HAND_BUCKETS * BUCKET_ENTRIES; i++) {
        uint32_t b = hand->bucket + i / BUCKET_ENTRIES;
        struct place place;
        int64_t expiry;

        if (b >= table->bucket_count) break;
        place = (struct place){&table->buckets[b], i % BUCKET_ENTRIES};
        if (place.bucket->entry[place.at] == 0) continue;
        if (heat_of(place) == HEAT_TOMBSTONE) continue;
        if (is_volatile && !place_has_expiry(place)) continue;
        expiry = search->policy == POLICY_VOLATILE_TTL
                     ? object_expiry_ms(place_object(place))
                     : (int64_t)(rng_next(&store->evictor.rng) >> 1);
        if (expiry > best_at) continue;
        best_at = expiry;
        best.place = place;
    }
    if (best.place.bucket != NULL) {
        best.slot = slot;
        best.table = table;
        evict(store, &best, search);
        search->evicted++;
        inside_shrink(store, table);
    }
    search->barren = best.place.bucket != NULL ? 0 : search->barren + 1;
    hand->bucket += HAND_BUCKETS;
    if (table == NULL || inside_hand_table(slot, hand) == NULL)
        inside_hand_next(store, hand);
    store_unlock(store, at);
}

static uint64_t
total_expires(const struct store *store)
{
    uint64_t total = 0;
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++)
        total += store_count_expires(store, db);
    return total;
}

/* True if nothing is there that the policy lets go. */
static bool
is_nothing_left(const struct store *store, uint32_t policy)
{
    return is_volatile_policy(policy) ? total_expires(store) == 0
                                      : total_keys(store) == 0;
}

bool
evict_has_candidates(const struct store *store, uint32_t policy)
{
    return policy != POLICY_NOEVICTION && !is_nothing_left(store, policy);
}

/* Return true if the search may only take from the slots this node leads. */
static bool
is_restricted(const struct store *store, const struct search *search)
{
    return store->hooks.may_evict != NULL && !search->is_to_disk;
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
    if (search->passed > (uint64_t)store->slot_count * LAPS_SWITCH)
        return search->passed / store->slot_count % 2 != 0;
    if (is_restricted(store, search))
        return evictor->sampled_fresh * FRESH_SHARE >= evictor->sampled;
    return fresh * FRESH_SHARE >= (int64_t)total;
}

/* So many looks in vain are a turn of both hands through slots where nothing
 * may go: only in a ring. */
static uint64_t
barren_most(const struct store *store)
{
    if (store->hooks.may_evict == NULL) return UINT64_MAX;
    return (uint64_t)store->slot_count * 4 +
           (uint64_t)atomic_load_explicit(&store->ring->tombstones,
                                          memory_order_relaxed);
}

uint32_t
evict_batch(struct store *store, struct search *search, uint32_t wanted)
{
    struct evictor *evictor = &store->evictor;
    uint32_t policy = search->policy;
    uint64_t goal = search->evicted + wanted;
    uint64_t total = total_keys(store), left;
    bool is_heat =
        policy == POLICY_ALLKEYS_LRU || policy == POLICY_ALLKEYS_LFU ||
        policy == POLICY_VOLATILE_LRU || policy == POLICY_VOLATILE_LFU;

    search->spares_stubs = store->tier.read == NULL;
    if (policy == POLICY_NOEVICTION) return 0;
    if (is_nothing_left(store, policy)) return 0;
    if (atomic_load_explicit(&evictor->ghosts, memory_order_relaxed) == NULL)
        ghosts_make(store);
    if (search->is_to_disk) total -= min_u64(total, store_away_count(store));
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

        if (left % LOOK_AGAIN == 0 && is_nothing_left(store, policy)) break;
        if (search->barren > barren_most(store)) break;
        if (!is_heat) {
            sweep_for_one(store, &evictor->main, search);
            continue;
        }
        /* volatile entries may all be on the other side */
        if (is_volatile_policy(policy) && !is_restricted(store, search) &&
            (left & 64))
            is_fresh = !is_fresh;
        sweep(store, is_fresh ? &evictor->fresh : &evictor->main, is_fresh,
              search);
    }
    if (has_enough(search)) return wanted;
    return (uint32_t)(search->evicted + wanted - goal);
}
