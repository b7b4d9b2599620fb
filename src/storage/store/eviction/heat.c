#include "storage/store/eviction/heat.h"

#include "base/memory.h"
#include "storage/store/counts.h"
#include "storage/store/table.h"
#include "storage/store/tier.h"

#include <string.h>

enum {
    COUNTERS = 32768,
    GHOST_BITS_LEAST = 10,
    GHOST_BITS_MOST = 28,
    EPOCH_MASK = 63, /* the part of a ghost that says when it was made */
    NO_GHOST = EPOCH_MASK + 1,
    /* A ghost up to this age admits its key to MAIN, ... */
    ADMITTING_EPOCHS = DEMAND_EPOCHS * 2,
    /* ... and below this one, plain LRU would have had the key. */
    REGRETTED_EPOCHS = DEMAND_EPOCHS * 3 / 4,
};

/* Fingerprints of entries that left FRESH, by hash; newer ones replace. */
struct ghosts {
    /* Owned. Readers take no lock, so outgrown tables stay. Together they are
     * smaller than this one. */
    struct ghosts *outgrown;
    uint32_t bits;
    _Atomic uint16_t mark[];
};

static struct ghosts *
ghosts_of(const struct store *store)
{
    return atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);
}

void
heat_fit_ghosts(struct store *store, uint64_t total)
{
    struct ghosts *old = ghosts_of(store), *ghosts;
    uint32_t bits = old != NULL ? old->bits : GHOST_BITS_LEAST;
    size_t bytes;

    total -= min_u64(total, store_external_count(store));
    /* with a tier, what is there now is more than will be: the index grows */
    if (store->tier != NULL) total /= 2;
    while (bits < GHOST_BITS_MOST && (UINT64_C(1) << bits) < total)
        bits++;
    if (old != NULL && bits == old->bits) return;
    bytes = sizeof(*ghosts) + ((size_t)sizeof(uint16_t) << bits);
    ghosts = mem_try(bytes);
    if (ghosts == NULL) return; /* it does without */
    memset((void *)ghosts, 0, bytes);
    ghosts->outgrown = old;
    ghosts->bits = bits;
    atomic_store_explicit(&store->evictor.ghosts, ghosts, memory_order_release);
}

void
heat_free_ghosts(struct store *store)
{
    struct ghosts *ghosts = atomic_exchange(&store->evictor.ghosts, NULL);

    while (ghosts != NULL) {
        struct ghosts *outgrown = ghosts->outgrown;

        mem_free(ghosts);
        ghosts = outgrown;
    }
}

/* Never 0, and without the bits of EPOCH_MASK. */
static uint16_t
fingerprint(uint64_t hash)
{
    return (uint16_t)max_u64(hash & (UINT16_MAX - EPOCH_MASK), EPOCH_MASK + 1);
}

void
heat_add_ghost(struct store *store, uint64_t hash)
{
    struct ghosts *ghosts = ghosts_of(store);
    uint32_t epoch = store->evictor.demand.epoch & EPOCH_MASK;

    if (ghosts == NULL) return;
    atomic_store_explicit(&ghosts->mark[hash >> (64 - ghosts->bits)],
                          (uint16_t)(fingerprint(hash) | epoch),
                          memory_order_relaxed);
}

/* Return the age of the key's ghost in epochs, or NO_GHOST. */
static uint32_t
ghost_age(const struct store *store, uint64_t hash)
{
    struct ghosts *ghosts = ghosts_of(store);
    uint32_t mark;

    if (ghosts == NULL) return NO_GHOST;
    mark = atomic_load_explicit(&ghosts->mark[hash >> (64 - ghosts->bits)],
                                memory_order_relaxed);
    if ((mark ^ fingerprint(hash)) > EPOCH_MASK) return NO_GHOST;
    return (store->evictor.demand.epoch - mark) & EPOCH_MASK;
}

bool
heat_is_ghost(const struct store *store, uint64_t hash)
{
    return ghost_age(store, hash) != NO_GHOST;
}

void
heat_prefetch_ghost(const struct store *store, uint64_t hash)
{
    const struct ghosts *ghosts = ghosts_of(store);

    if (ghosts != NULL) PREFETCH(&ghosts->mark[hash >> (64 - ghosts->bits)]);
}

/* Set whether a miss of the key awaits its write. Return whether one did. */
static bool
swap_missed(struct store *store, uint64_t hash, bool is_missed)
{
    struct evictor *evictor = &store->evictor;
    _Atomic uint16_t *mark =
        &evictor->missed[(hash >> 32) % ARRAY_LEN(evictor->missed)];
    bool was_missed =
        atomic_load_explicit(mark, memory_order_relaxed) == fingerprint(hash);

    if (was_missed != is_missed)
        atomic_store_explicit(mark, is_missed ? fingerprint(hash) : 0,
                              memory_order_relaxed);
    return was_missed;
}

/* The heat of a key that fills a miss. */
static uint32_t
heat_after_miss(struct store *store, uint64_t hash)
{
    if (ghost_age(store, hash) > ADMITTING_EPOCHS) return HEAT_FRESH;
    demand_note_return(&store->evictor.demand);
    return HEAT_MAIN;
}

void
heat_note_miss(struct store *store, struct place place, uint64_t hash)
{
    if (place.bucket != NULL && place_heat(place) == HEAT_WRITTEN) {
        heat_restore(store, place, heat_after_miss(store, hash));
    } else if (swap_missed(store, hash, true)) {
        return; /* polling for one key is no demand for more */
    }
    if (ghost_age(store, hash) < REGRETTED_EPOCHS)
        demand_note_hit(&store->evictor.demand, DEMAND_GHOST);
}

void
heat_init(struct store *store, struct place place, uint64_t hash)
{
    uint32_t heat = HEAT_WRITTEN;

    if (!heat_ranks_by_age(store)) {
        heat = heat_is_ghost(store, hash) ? HEAT_MAIN : HEAT_FRESH;
    } else if (swap_missed(store, hash, false)) {
        heat = heat_after_miss(store, hash);
    }
    place_set_heat(place, heat);
    place_set_age(place, 0);
    if (heat == HEAT_FRESH) counts_add(store, &store->evictor.fresh_count, 1);
}

void
heat_release(struct store *store, struct place place)
{
    if (heat_of(place) < HEAT_MAIN)
        counts_add(store, &store->evictor.fresh_count, -1);
}

void
heat_restore(struct store *store, struct place place, uint32_t heat)
{
    heat_release(store, place);
    place_set_heat(place, heat);
    if (heat_of(place) < HEAT_MAIN)
        counts_add(store, &store->evictor.fresh_count, 1);
}

/* A count-min sketch with two counters for each key. Threads may lose each
 * other's increments. */
struct use_counts {
    _Atomic uint32_t at[COUNTERS];
};

static _Atomic uint32_t *
counter_of(const struct store *store, const struct found *found, uint32_t which)
{
    uint64_t hash =
        hash_mix((uint64_t)(found->slot - store->slots), found->tag);

    return &store->use.counts->at[(hash >> 32 * which) % COUNTERS];
}

static NOINLINE void
count_hot(struct store *store, const struct found *found)
{
    if (store->use.counts == NULL) {
        struct use_counts *counts = mem_must_zero(sizeof(*counts)),
                          *none = NULL;

        if (!atomic_compare_exchange_strong(&store->use.counts, &none, counts))
            mem_free(counts);
    }
    for (uint32_t i = 0; i < 2; i++) {
        _Atomic uint32_t *counter = counter_of(store, found, i);
        uint32_t count = atomic_load_explicit(counter, memory_order_relaxed);

        atomic_store_explicit(counter, count + (count < UINT32_MAX),
                              memory_order_relaxed);
    }
}

void
heat_note_hot(struct store *store, const struct found *found)
{
    uint32_t policy =
        atomic_load_explicit(&store->policies.fallback, memory_order_relaxed);

    if (UNLIKELY(policy == POLICY_ALLKEYS_LFU || policy == POLICY_VOLATILE_LFU))
        count_hot(store, found);
}

uint64_t
heat_hot_count(const struct store *store, const struct found *found)
{
    if (store->use.counts == NULL) return 0;
    return min_u64(*counter_of(store, found, 0), *counter_of(store, found, 1));
}

void
heat_decay_counts(struct store *store)
{
    struct use_counts *counts = store->use.counts;

    for (uint32_t i = 0; counts != NULL && i < COUNTERS; i++) {
        uint64_t count =
            atomic_load_explicit(&counts->at[i], memory_order_relaxed);

        atomic_store_explicit(&counts->at[i], (uint32_t)(count * 7 / 8),
                              memory_order_relaxed);
    }
}

static NOINLINE void
rejuvenate(struct store *store, const struct found *found)
{
    if (heat_is_decided_here(store, (uint32_t)(found->slot - store->slots)))
        demand_note_hit(&store->evictor.demand, heat_class(found->place));
    place_set_age(found->place, 0);
}

void
heat_touch(struct store *store, const struct found *found)
{
    struct place place = found->place;
    uint32_t heat = place_heat(place);

    if (UNLIKELY(place_age(place) > 0)) rejuvenate(store, found);
    if (heat == HEAT_TOP) {
        heat_note_hot(store, found);
        return;
    }
    if (UNLIKELY(heat > HEAT_TOP)) {
        place_set_heat(place, heat_of(place) + (heat == HEAT_WRITTEN));
        return;
    }
    if (heat < HEAT_MAIN) {
        counts_add(store, &store->evictor.fresh_count, -1);
        heat = HEAT_MAIN;
    }
    place_set_heat(place, heat + 1);
}
