/*
 * New members get the balancing tokens of ring/pick.c. For a new weight, the
 * member's tokens are shuffled and followed by new ones. A binary search then
 * finds the prefix of that sequence that owns the right number of slots.
 * Tokens differ much in size, so the last ones are chosen to fit.
 */
#include "cluster/topology/tokens.h"

#include "base/memory.h"

#include <stdlib.h>

enum { FITTING_TRIES = 16, TRIMS_MAX = 4 };

/* Trimming moves extra data, so smaller imbalances are left alone. */
static const double fullness_tolerated = 1.07;

/* Pick free positions as for a new member. `out` holds half the slot count. */
static uint32_t
pick(const struct layout *draft, const struct layout_member *member,
     double weight, uint32_t vnodes, uint16_t *out)
{
    struct ring_member *rows =
        mem_must_array(NULL, draft->count, sizeof(*rows));
    double *weights = mem_must_array(NULL, draft->count, sizeof(*weights));
    struct ring_shape shape = {&draft->replicas, vnodes, draft->slot_count};
    struct ring_member self = layout_placement(member);
    struct rng rng = {draft->epoch * RING_NUMBERS + member->number};
    uint32_t count = 0, i;

    for (i = 0; i < draft->count; i++) {
        if (draft->members[i].target.token_count == 0) continue;
        weights[count] = draft->members[i].target.weight;
        rows[count++] = layout_placement(&draft->members[i]);
    }
    count = ring_pick_tokens(rows, weights, count, &self, weight, &shape, &rng,
                             out);
    mem_free(rows);
    mem_free(weights);
    return count;
}

static int
ascending(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

static void
set_tokens(struct layout_member *member, uint16_t *tokens, uint32_t count)
{
    struct layout_share share = {.weight = member->target.weight,
                                 .tokens = tokens,
                                 .token_count = count};

    layout_share_copy(&member->target, &share);
    if (count > 0)
        qsort(member->target.tokens, count, sizeof(*tokens), ascending);
    member->is_active = true;
}

void
tokens_assign(const struct layout *draft, struct layout_member *member,
              uint32_t vnodes)
{
    uint16_t *tokens = mem_must_array(NULL, draft->slot_count, sizeof(*tokens));

    set_tokens(member, tokens,
               pick(draft, member, member->target.weight, vnodes, tokens));
    mem_free(tokens);
}

static void
shuffle(uint16_t *tokens, uint32_t count)
{
    struct rng rng = {count};

    for (; count > 1; count--) {
        uint64_t at = rng_below(&rng, count);
        uint16_t last = tokens[count - 1];

        tokens[count - 1] = tokens[at];
        tokens[at] = last;
    }
}

static struct ring_map *
target_map(const struct layout *draft)
{
    struct layout target = *draft;

    target.current = NULL;
    return layout_map(&target);
}

/* Return the member's slots divided by its share by weight. If all members own
 * every slot, a weight can only shift primaries, so those are counted. */
static double
fullness(const struct layout *draft, const struct ring_map *map,
         const struct layout_member *member)
{
    double weights = 0, owned = 0, first = 0;
    uint32_t count = 0, i;

    for (i = 0; i < draft->count; i++) {
        const struct layout_member *other = &draft->members[i];

        if (other->target.token_count == 0 ||
            (draft->replicas.dc_count > 0 && other->dc != member->dc))
            continue;
        count++;
        weights += other->target.weight / member->target.weight;
        owned += ring_map_owned(map, other->number);
        first += ring_map_first(map, other->number);
    }
    if (first <= 0) return 1;
    if (owned < (double)count * draft->slot_count)
        return weights * ring_map_owned(map, member->number) / owned;
    return weights * ring_map_first(map, member->number) / first;
}

static bool
has_its_share(const struct layout *draft, const struct layout_member *member)
{
    struct ring_map *map = target_map(draft);
    bool has_share = fullness(draft, map, member) >= 1;

    ring_map_free(map);
    return has_share;
}

/* The first `count` tokens fall short of the share. Add later ones that fit,
 * and return the new count. */
static uint32_t
top_up(const struct layout *draft, struct layout_member *member,
       uint16_t *tokens, uint32_t count, uint32_t total)
{
    uint32_t end = (uint32_t)min_u64(total, count + FITTING_TRIES), i;

    for (i = count; i < end; i++) {
        tokens[count] = tokens[i];
        set_tokens(member, tokens, count + 1);
        if (!has_its_share(draft, member)) count++;
    }
    return count > 0 ? count : 1;
}

void
tokens_reweigh(const struct layout *draft, struct layout_member *member,
               double weight, uint32_t vnodes)
{
    uint32_t had = member->target.token_count, low = 1, high = had, total;
    uint16_t *tokens =
        mem_must_array(NULL, had + draft->slot_count, sizeof(*tokens));

    if (had > 0) memcpy(tokens, member->target.tokens, had * sizeof(*tokens));
    shuffle(tokens, had);
    if (had > 0 && weight > member->target.weight) {
        low = had + 1;
        /* Tokens that precede the member's own add little, so pick plenty. */
        high += pick(draft, member, 3 * weight, vnodes, tokens + had);
        shuffle(tokens + had, high - had);
    }
    member->target.weight = weight;
    total = high;
    while (low < high) {
        uint32_t middle = (low + high) / 2;

        set_tokens(member, tokens, middle);
        if (has_its_share(draft, member))
            high = middle;
        else
            low = middle + 1;
    }
    if (had > 0)
        set_tokens(member, tokens,
                   top_up(draft, member, tokens, low - 1, total));
    mem_free(tokens);
}

static double
find_fullest(const struct layout *draft, uint32_t *index)
{
    struct ring_map *map = target_map(draft);
    double most = 0;
    uint32_t i;

    for (i = 0; i < draft->count; i++) {
        double own = fullness(draft, map, &draft->members[i]);

        if (own <= most) continue;
        most = own;
        *index = i;
    }
    ring_map_free(map);
    return most;
}

void
tokens_even_out(struct layout *draft, uint32_t vnodes)
{
    struct layout_share before = {0};
    uint32_t index = 0, i;
    double most = find_fullest(draft, &index);

    for (i = 0; i < TRIMS_MAX && most > fullness_tolerated; i++) {
        struct layout_member *member = &draft->members[index];
        double was = most;

        layout_share_copy(&before, &member->target);
        tokens_reweigh(draft, member, member->target.weight, vnodes);
        most = find_fullest(draft, &index);
        if (most < was && 2 * member->target.token_count > before.token_count)
            continue;
        /* Racks or weights force the imbalance. */
        layout_share_copy(&member->target, &before);
        break;
    }
    mem_free(before.tokens);
}
