/*
 * term_map.c - the Bloom filters of a block's rows.
 *
 * With about 16 bits for each term, one row in 200 is a candidate in vain.
 */
#include "storage/index/term_map.h"

#include "base/memory.h"

enum {
    PROBES = 3,
    TERMS_PER_WORD = 4, /* 64 rows share a word */
    SIZE_LEAST = 8,
    ROW_TERMS_MAX = 4000, /* a longer list would fill its filter */
    ASKED_MAX = 128,      /* further terms cost more than the rows' own lists */
    PROBE_COST = 10,
};

uint32_t
term_map_share(uint32_t count)
{
    return count <= ROW_TERMS_MAX ? count : 0;
}

bool
term_map_refit(struct term_map *map)
{
    uint32_t best = map->terms / TERMS_PER_WORD + SIZE_LEAST;
    uint64_t *words;

    if (map->terms == 0 ||
        (map->size >= best - best / 4 && map->size <= best + best / 2))
        return false;
    if (map->size < best) best += best / 5;
    words = mem_try(best * sizeof(*words));
    if (words == NULL) return false;
    mem_free(map->words);
    *map = (struct term_map){.words = memset(words, 0, best * sizeof(*words)),
                             .size = best,
                             .terms = map->terms};
    return true;
}

static uint64_t *
word_of(const struct term_map *map, uint64_t term, uint32_t probe)
{
    uint64_t part = (uint16_t)(term >> TERMS_LOW_BITS * (probe + 1));

    return &map->words[part * map->size >> 16];
}

void
term_map_put(struct term_map *map, uint64_t row, struct term_list terms)
{
    uint32_t cleared = map->used & row ? map->size : 0;
    uint64_t *words = map->words;

    for (uint32_t i = 0; i < cleared; i++)
        words[i] &= ~row;
    map->used &= ~row;
    map->unmapped &= ~row;
    if (terms.count == 0) return;
    if (words == NULL || term_map_share(terms.count) == 0) {
        map->unmapped |= row;
        return;
    }
    map->used |= row;
    for (uint32_t i = 0; i < terms.count; i++)
        for (uint32_t probe = 0; probe < PROBES; probe++)
            *word_of(map, terms.entries[i], probe) |= row;
}

static uint64_t
rows_with(const struct term_map *map, uint64_t term)
{
    uint64_t rows = map->used;

    for (uint32_t probe = 0; map->words != NULL && probe < PROBES; probe++)
        rows &= *word_of(map, term, probe);
    return rows;
}

uint64_t
term_map_any(const struct term_map *map, struct term_list terms)
{
    uint64_t rows = 0;

    if (terms.count > ASKED_MAX) return map->used | map->unmapped;
    for (uint32_t i = 0; i < terms.count; i++)
        rows |= rows_with(map, terms.entries[i]);
    return terms.count > 0 ? rows | map->unmapped : 0;
}

uint64_t
term_map_all(const struct term_map *map, struct term_list terms)
{
    uint64_t rows = UINT64_MAX;

    for (uint32_t i = 0; i < terms.count && i < ASKED_MAX; i++)
        rows &= rows_with(map, terms.entries[i]);
    return rows | map->unmapped;
}

uint32_t
term_map_cost(struct term_list terms)
{
    return (uint32_t)min_u64(terms.count, ASKED_MAX) * PROBES * PROBE_COST;
}

void
term_map_deinit(struct term_map *map)
{
    mem_free(map->words);
}
