#include "store/heat.h"

#include "base/memory.h"
#include "store/counts.h"
#include "store/table.h"
#include "store/tier.h"

#include <string.h>

enum { GHOST_BITS_LEAST = 10, GHOST_BITS_MOST = 28 };

/* Fingerprints of entries that left FRESH, by hash; newer ones replace. */
struct ghosts {
    uint32_t bits;
    _Atomic uint16_t mark[];
};

void
heat_make_ghosts(struct store *store)
{
    uint64_t total = counts_all_keys(store);
    uint32_t bits = GHOST_BITS_LEAST;
    struct ghosts *ghosts;
    size_t bytes;

    total -= min_u64(total, store_external_count(store));
    /* with a tier, what is there now is more than will be: the index grows */
    if (store->tier != NULL) total /= 2;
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
heat_add_ghost(struct store *store, uint64_t hash)
{
    struct ghosts *ghosts =
        atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);

    if (ghosts == NULL) return;
    atomic_store_explicit(&ghosts->mark[hash >> (64 - ghosts->bits)],
                          ghost_mark(hash), memory_order_relaxed);
}

bool
heat_is_ghost(const struct store *store, uint64_t hash)
{
    struct ghosts *ghosts =
        atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);

    return ghosts != NULL &&
           atomic_load_explicit(&ghosts->mark[hash >> (64 - ghosts->bits)],
                                memory_order_relaxed) == ghost_mark(hash);
}

void
heat_prefetch_ghost(const struct store *store, uint64_t hash)
{
    const struct ghosts *ghosts =
        atomic_load_explicit(&store->evictor.ghosts, memory_order_acquire);

    if (ghosts != NULL) PREFETCH(&ghosts->mark[hash >> (64 - ghosts->bits)]);
}

void
heat_init(struct store *store, struct place place, uint64_t hash)
{
    if (heat_is_ghost(store, hash)) {
        place_set_heat(place, HEAT_MAIN);
        return;
    }
    counts_add(store, &store->evictor.fresh_count, 1);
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

void
heat_touch(struct store *store, struct place place)
{
    uint32_t heat = place_heat(place);

    if (heat >= HEAT_TOP) {
        if (UNLIKELY(heat > HEAT_TOP)) place_set_heat(place, heat_of(place));
        return;
    }
    if (heat < HEAT_MAIN) {
        counts_add(store, &store->evictor.fresh_count, -1);
        heat = HEAT_MAIN;
    }
    place_set_heat(place, heat + 1);
}
