/*
 * An attempt takes four steps:
 *
 *  1. Keep the old sets, without the members that break a rule.
 *  2. Resize each primary's sets to its share. One without a set gets one.
 *  3. Fill the vacancies with the least loaded nodes.
 *  4. While a node is too far from its share, exchange a follower, in a whole
 *     set or in a part that is split off.
 *
 * Groups with equal members are "twins". They end as one replica set with one
 * primary, so steps 3 and 4 avoid twins that have different primaries.
 */
#include "ring/grouping.h"

#include "base/memory.h"

#include <math.h>

enum { EXCHANGES_PER_NODE = 16, RESIZE_STEPS = 8 };

/* Step 4 leaves a node alone between these multiples of its share. */
static const double load_low = 0.88, load_high = 1.08;
static const double load_gap_least = 0.02;

struct group {
    struct copyset set;
    uint64_t hash;   /* of the members, in any order */
    uint32_t filled; /* a bit for each member that already has the data */
};

struct tally {
    int32_t owned, led, quota; /* slots; `quota` is what `led` must become */
    bool has_given;
};

struct attempt {
    const struct shares *shares;
    struct rng rng;
    struct tally *nodes;
    struct group *groups;
    uint32_t count, live; /* all groups, and those with slots */
    uint32_t *table;      /* index + 1 of the complete groups, by hash */
    uint32_t mask;
};

struct exchange {
    struct group *group;
    uint32_t seat, node, slots;
    double score;
};

/* ---- groups ---- */

static double
load_of(const struct attempt *attempt, uint32_t node)
{
    return attempt->nodes[node].owned / attempt->shares->of[node].owned;
}

static double
lead_load(const struct attempt *attempt, uint32_t node, uint32_t more)
{
    return (attempt->nodes[node].led + (double)more) /
           fmax(attempt->shares->of[node].led, 1);
}

static uint32_t
sets_left(const struct attempt *attempt, uint32_t used)
{
    uint32_t most = COPYSETS_PER_NODE_MAX * attempt->shares->count;

    return most > used ? most - used : 0;
}

/* A random number from 0 to 1. */
static double
noise(struct attempt *attempt)
{
    return (double)(rng_next(&attempt->rng) >> 32) / UINT32_MAX;
}

static uint64_t
node_hash(uint32_t node)
{
    return rng_next(&(struct rng){node});
}

/* Return true if the node may replace member `seat`, or be added there. */
static bool
may_sit(const struct shares *shares, const struct copyset *set, uint32_t seat,
        uint32_t node)
{
    const struct share *share = &shares->of[node];
    uint32_t racks[RING_OWNERS_MAX + 1] = {share->rack};
    uint32_t copies = 1, repeats = 0;

    if (copyset_has(set, node)) return false;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct share *other = &shares->of[set->members[i]];
        uint32_t at = 0;

        if (i == seat || other->pool != share->pool) continue;
        racks[copies] = other->rack;
        while (racks[at] != other->rack)
            at++;
        repeats += at < copies++;
    }
    return copies <= shares->pools[share->pool].copies &&
           repeats <= shares->pools[share->pool].repeats;
}

static void
resize(struct attempt *attempt, struct group *group, int32_t change)
{
    attempt->live -= group->set.size > 0;
    group->set.size += (uint32_t)change;
    attempt->live += group->set.size > 0;
    attempt->nodes[group->set.members[0]].led += change;
    for (uint32_t i = 0; i < group->set.count; i++)
        attempt->nodes[group->set.members[i]].owned += change;
}

static void
transfer(struct attempt *attempt, struct group *from, struct group *to,
         uint32_t slots)
{
    resize(attempt, from, -(int32_t)slots);
    resize(attempt, to, (int32_t)slots);
}

static void
add_member(struct attempt *attempt, struct group *group, uint32_t node)
{
    group->set.members[group->set.count++] = (uint16_t)node;
    group->hash ^= node_hash(node);
    attempt->nodes[node].owned += (int32_t)group->set.size;
}

/* Add an empty group with those members of `model` that the rules allow. */
static struct group *
add_group(struct attempt *attempt, uint32_t primary,
          const struct copyset *model)
{
    struct group *group = &attempt->groups[attempt->count++];

    *group = (struct group){.hash = 0};
    add_member(attempt, group, primary);
    for (uint32_t i = 0; model != NULL && i < model->count; i++) {
        if (may_sit(attempt->shares, &group->set, group->set.count,
                    model->members[i]))
            add_member(attempt, group, model->members[i]);
    }
    return group;
}

static void
index_group(struct attempt *attempt, const struct group *group)
{
    uint64_t at = group->hash;

    while (attempt->table[at & attempt->mask] != 0)
        at++;
    attempt->table[at & attempt->mask] =
        (uint32_t)(group - attempt->groups) + 1;
}

/* Find another group with this hash, if possible with the same primary. */
static struct group *
find_twin(const struct attempt *attempt, const struct group *group,
          uint64_t hash)
{
    struct group *twin = NULL;

    for (uint64_t at = hash; attempt->table[at & attempt->mask] != 0; at++) {
        struct group *other =
            &attempt->groups[attempt->table[at & attempt->mask] - 1];

        if (other == group || other->hash != hash || other->set.size == 0)
            continue;
        if (other->set.members[0] == group->set.members[0]) return other;
        twin = other;
    }
    return twin;
}

static bool
is_rival(const struct group *group, const struct group *twin)
{
    return twin != NULL && twin->set.members[0] != group->set.members[0];
}

/* ---- steps 1 and 2: primaries ---- */

/* The old primary stays, unless the home data centre has changed. */
static uint32_t
choose_primary(const struct attempt *attempt, const struct copyset *old)
{
    uint32_t best = SHARES_NONE;

    for (uint32_t i = 0; i < old->count; i++) {
        uint32_t node = old->members[i];

        if (attempt->shares->of[node].led <= 0) continue;
        if (i == 0) return node;
        if (best == SHARES_NONE || lead_load(attempt, node, old->size) <
                                       lead_load(attempt, best, old->size))
            best = node;
    }
    return best;
}

static void
keep_old_sets(struct attempt *attempt, const struct grouping_start *start)
{
    uint32_t extra = 0;

    for (uint32_t i = 0; i < start->old_count; i++) {
        uint32_t primary = choose_primary(attempt, &start->old[i]);
        struct group *group;

        if (primary == SHARES_NONE ||
            (attempt->nodes[primary].led > 0 && extra++ >= start->extra_max))
            continue;
        group = add_group(attempt, primary, &start->old[i]);
        group->filled = (1U << group->set.count) - 1;
        resize(attempt, group, (int32_t)start->old[i].size);
    }
}

/* Round each share towards what the node leads now, so that rounding moves as
 * few slots as possible. */
static void
set_quotas(struct attempt *attempt)
{
    const struct shares *shares = attempt->shares;
    int32_t left = (int32_t)shares->slot_count;

    for (uint32_t i = 0; i < shares->count; i++) {
        struct tally *node = &attempt->nodes[i];

        node->quota =
            (int32_t)shares->of[i].led + (node->led > shares->of[i].led);
        left -= node->quota;
    }
    while (left != 0) {
        int32_t step = left > 0 ? 1 : -1;
        uint32_t best = 0;
        double most = 0;

        for (uint32_t i = 0; i < shares->count; i++) {
            double error = step * (shares->of[i].led - attempt->nodes[i].quota);

            if (error <= most) continue;
            most = error;
            best = i;
        }
        attempt->nodes[best].quota += step;
        left -= step;
    }
}

/* Find the primary's group whose members most need to grow or to shrink. */
static struct group *
group_to_resize(const struct attempt *attempt, uint32_t primary, bool grows)
{
    struct group *best = NULL;
    double best_load = 0;

    for (uint32_t i = 0; i < attempt->count; i++) {
        struct group *group = &attempt->groups[i];
        double load = 0;

        if (group->set.members[0] != primary || group->set.size == 0) continue;
        for (uint32_t k = 0; k < group->set.count; k++)
            load += load_of(attempt, group->set.members[k]) / group->set.count;
        if (best != NULL && grows != (load < best_load)) continue;
        best = group;
        best_load = load;
    }
    return best;
}

/* A new group starts either alone, or with the members of an old one, which
 * then need not receive the slots that the old one gives up. */
static void
add_new_groups(struct attempt *attempt)
{
    uint32_t old_count = attempt->count;
    uint32_t next = (uint32_t)rng_below(&attempt->rng, old_count + 1);
    bool has_model = old_count > 0 && rng_below(&attempt->rng, 2) == 0;

    for (uint32_t i = 0; i < attempt->shares->count; i++) {
        const struct copyset *model = NULL;

        if (attempt->nodes[i].led > 0 || attempt->nodes[i].quota == 0) continue;
        if (has_model) model = &attempt->groups[next++ % old_count].set;
        resize(attempt, add_group(attempt, i, model), attempt->nodes[i].quota);
    }
}

static void
meet_quotas(struct attempt *attempt)
{
    for (uint32_t i = 0; i < attempt->shares->count; i++) {
        const struct tally *node = &attempt->nodes[i];
        int32_t sign = node->quota > node->led ? 1 : -1;
        uint32_t left = (uint32_t)(sign * (node->quota - node->led));
        uint32_t step = left / RESIZE_STEPS + 1;

        while (left > 0) {
            struct group *group = group_to_resize(attempt, i, sign > 0);
            uint32_t slots = (uint32_t)min_u64(step, left);

            ASSERT(group != NULL);
            if (sign < 0) slots = (uint32_t)min_u64(slots, group->set.size);
            resize(attempt, group, sign > 0 ? (int32_t)slots : -(int32_t)slots);
            left -= slots;
        }
    }
}

/* ---- steps 3 and 4: followers ---- */

static uint32_t
choose_follower(struct attempt *attempt, const struct group *group)
{
    const struct shares *shares = attempt->shares;
    uint32_t best = SHARES_NONE;
    double least = HUGE_VAL;

    for (uint32_t i = 0; i < shares->count; i++) {
        double load = load_of(attempt, i) + load_gap_least * noise(attempt) +
                      group->set.size / shares->of[i].owned / 2;

        if (load >= least || !may_sit(shares, &group->set, group->set.count, i))
            continue;
        load += is_rival(group,
                         find_twin(attempt, group, group->hash ^ node_hash(i)));
        if (load >= least) continue;
        least = load;
        best = i;
    }
    ASSERT(best != SHARES_NONE);
    return best;
}

static void
fill_vacancies(struct attempt *attempt)
{
    uint32_t copies = attempt->shares->copies;

    for (uint32_t i = 0; i < attempt->count; i++) {
        if (attempt->groups[i].set.count == copies)
            index_group(attempt, &attempt->groups[i]);
    }
    for (uint32_t i = 0; i < attempt->count; i++) {
        struct group *group = &attempt->groups[i];

        if (group->set.count == copies) continue;
        while (group->set.count < copies)
            add_member(attempt, group, choose_follower(attempt, group));
        index_group(attempt, group);
    }
}

static uint64_t
hash_after(const struct exchange *exchange)
{
    return exchange->group->hash ^ node_hash(exchange->node) ^
           node_hash(exchange->group->set.members[exchange->seat]);
}

/* Return the cost of an exchange, in sets. Moving a set's worth of data costs
 * as much as one more set. */
static double
price_of(const struct attempt *attempt, const struct exchange *exchange,
         double set_slots)
{
    const struct group *group = exchange->group;
    const struct group *twin = find_twin(attempt, group, hash_after(exchange));
    double price = is_rival(group, twin) ? 20 : 0.25;

    if (group->filled >> exchange->seat & 1)
        price += exchange->slots / set_slots;
    if (exchange->slots == group->set.size ||
        (twin != NULL && !is_rival(group, twin)))
        return price;
    return sets_left(attempt, attempt->live) > 0 ? price + 1 : HUGE_VAL;
}

/* Try the exchange for the whole group, and for the part that makes both loads
 * equal. The gain is the fall in the sum of slots squared over share. */
static void
consider(struct attempt *attempt, struct exchange exchange, double set_slots,
         struct exchange *best)
{
    const struct shares *shares = attempt->shares;
    const struct copyset *set = &exchange.group->set;
    uint32_t from = set->members[exchange.seat], to = exchange.node;
    double gap = load_of(attempt, from) - load_of(attempt, to);
    double slope = 1 / shares->of[from].owned + 1 / shares->of[to].owned;

    if (gap < load_gap_least || !may_sit(shares, set, exchange.seat, to))
        return;
    for (uint32_t is_part = 0; is_part < 2; is_part++) {
        double gain;

        exchange.slots = is_part ? (uint32_t)(gap / slope + 0.5) : set->size;
        gain = exchange.slots *
               (2 * gap - exchange.slots * slope - load_gap_least);
        if (gain <= 0 || exchange.slots > set->size) continue;
        exchange.score = gain * (1 + noise(attempt) / 2) /
                         price_of(attempt, &exchange, set_slots);
        if (exchange.score > best->score) *best = exchange;
    }
}

static void
apply(struct attempt *attempt, const struct exchange *exchange)
{
    struct group *from = exchange->group;
    struct group *to = find_twin(attempt, from, hash_after(exchange));

    if (to == NULL || is_rival(from, to)) {
        to = &attempt->groups[attempt->count++];
        *to = (struct group){from->set, hash_after(exchange),
                             from->filled & ~(1U << exchange->seat)};
        to->set.members[exchange->seat] = (uint16_t)exchange->node;
        to->set.size = 0;
        index_group(attempt, to);
    }
    transfer(attempt, from, to, exchange->slots);
}

/* Make the best exchange for the node. Return false if none helps. */
static bool
correct(struct attempt *attempt, uint32_t node)
{
    const struct shares *shares = attempt->shares;
    double set_slots = shares->of[node].owned / shares->copies;
    bool takes = load_of(attempt, node) < 1;
    struct exchange best = {.group = NULL};

    for (uint32_t i = 0; i < attempt->count; i++) {
        struct exchange next = {.group = &attempt->groups[i], .node = node};

        if (next.group->set.size == 0) continue;
        for (next.seat = 1; next.seat < shares->copies; next.seat++) {
            if (takes) {
                consider(attempt, next, set_slots, &best);
            } else if (next.group->set.members[next.seat] == node) {
                for (next.node = 0; next.node < shares->count; next.node++)
                    consider(attempt, next, set_slots, &best);
            }
        }
    }
    if (best.group != NULL) apply(attempt, &best);
    return best.group != NULL;
}

static void
even_out(struct attempt *attempt)
{
    uint32_t count = attempt->shares->count, left = EXCHANGES_PER_NODE * count;
    uint32_t node = (uint32_t)rng_below(&attempt->rng, count);

    for (uint32_t idle = 0; idle < count && left > 0;
         node = (node + 1) % count) {
        double load = load_of(attempt, node);

        idle++;
        if ((load < load_low || load > load_high) && correct(attempt, node)) {
            idle = 0;
            left--;
        }
    }
}

/* ---- direct moves ---- */

/* Sets with vacancies are cut into pieces, so that many nodes share the fill.
 */
static void
keep_in_pieces(struct attempt *attempt, const struct copyset *old,
               uint32_t count)
{
    const struct shares *shares = attempt->shares;
    uint64_t cuts = min_u64(2ULL * shares->count, sets_left(attempt, count));
    uint32_t vacant = 0;

    for (uint32_t i = 0; i < count; i++)
        vacant += old[i].count < shares->copies ? old[i].size : 0;
    for (const struct copyset *set = old; set < old + count; set++) {
        uint32_t pieces = 1, left = set->size;

        if (set->count < shares->copies)
            pieces += (uint32_t)(cuts * set->size / max_u64(vacant, 1));
        for (; left > 0; pieces--) {
            struct group piece = {.set.size = (left + pieces - 1) / pieces};
            uint32_t primary = set->count > 0
                                   ? set->members[0]
                                   : choose_follower(attempt, &piece);

            resize(attempt, add_group(attempt, primary, set),
                   (int32_t)piece.set.size);
            left -= piece.set.size;
        }
    }
}

/* Find the fullest node above `load` that `node` can replace somewhere. */
static struct exchange
find_giver(struct attempt *attempt, uint32_t node, double load)
{
    struct exchange best = {.score = load};

    for (uint32_t i = 0; i < attempt->count; i++) {
        struct group *group = &attempt->groups[i];

        for (uint32_t seat = 0; seat < group->set.count; seat++) {
            load = load_of(attempt, group->set.members[seat]);
            if (group->set.size > 0 && load > best.score &&
                may_sit(attempt->shares, &group->set, seat, node))
                best = (struct exchange){group, seat, node, 0, load};
        }
    }
    return best;
}

static double
surplus_of(const struct attempt *attempt, uint32_t node)
{
    return attempt->nodes[node].owned - attempt->shares->of[node].owned;
}

/* A node takes the givers' surplus, or more if the sets would not suffice. */
static void
take_directly(struct attempt *attempt, uint32_t node, uint32_t capacity)
{
    double above = load_of(attempt, node) < load_low ? 1 : load_high;

    while (surplus_of(attempt, node) <= -1 && attempt->count < capacity) {
        struct exchange next = find_giver(attempt, node, above);
        double lack = -surplus_of(attempt, node), slots;
        uint32_t giver;

        if (next.group == NULL) return;
        giver = next.group->set.members[next.seat];
        slots = fmax(surplus_of(attempt, giver),
                     lack / (1 + sets_left(attempt, attempt->live) / 2.0));
        next.slots =
            (uint32_t)fmin(next.group->set.size, fmin(lack, ceil(slots)));
        attempt->nodes[giver].has_given = true;
        apply(attempt, &next);
    }
}

/* ---- the result ---- */

/* The older twin's primary stays, unless the other is clearly less loaded. */
static void
merge_twins(struct attempt *attempt)
{
    for (uint32_t i = 0; i < attempt->count; i++) {
        struct group *group = &attempt->groups[i], *twin;

        while (group->set.size > 0 &&
               (twin = find_twin(attempt, group, group->hash)) != NULL) {
            if (lead_load(attempt, group->set.members[0], twin->set.size) >
                load_high *
                    lead_load(attempt, twin->set.members[0], group->set.size))
                transfer(attempt, group, twin, group->set.size);
            else
                transfer(attempt, twin, group, twin->set.size);
        }
    }
}

/* Frees the attempt. */
static struct grouping
finish(struct attempt *attempt)
{
    struct grouping result = {
        .sets = mem_must_array(NULL, attempt->live, sizeof(*result.sets)),
        .least_owned = 1};

    merge_twins(attempt);
    for (uint32_t i = 0; i < attempt->count; i++) {
        if (attempt->groups[i].set.size > 0)
            result.sets[result.count++] = attempt->groups[i].set;
    }
    for (uint32_t i = 0; i < attempt->shares->count; i++) {
        result.most_owned = fmax(result.most_owned, load_of(attempt, i));
        result.least_owned = fmin(result.least_owned, load_of(attempt, i));
        result.most_led = fmax(result.most_led, lead_load(attempt, i, 0));
    }
    mem_free(attempt->table);
    mem_free(attempt->nodes);
    mem_free(attempt->groups);
    return result;
}

static struct attempt
begin(const struct shares *shares, uint32_t capacity, uint64_t seed)
{
    struct attempt attempt = {.shares = shares, .rng = {seed}};

    while (attempt.mask < capacity)
        attempt.mask = 2 * attempt.mask + 1;
    attempt.table = mem_must_zero((attempt.mask + 1) * sizeof(*attempt.table));
    attempt.nodes = mem_must_zero(shares->count * sizeof(*attempt.nodes));
    attempt.groups = mem_must_array(NULL, capacity, sizeof(*attempt.groups));
    return attempt;
}

struct grouping
grouping_try(const struct grouping_start *start)
{
    uint32_t capacity =
        (1 + EXCHANGES_PER_NODE) * start->shares->count + start->extra_max;
    struct attempt attempt = begin(start->shares, capacity, start->seed);

    keep_old_sets(&attempt, start);
    set_quotas(&attempt);
    add_new_groups(&attempt);
    meet_quotas(&attempt);
    fill_vacancies(&attempt);
    even_out(&attempt);
    return finish(&attempt);
}

struct grouping
grouping_direct(const struct shares *shares, const struct copyset *old,
                uint32_t old_count)
{
    uint32_t capacity = EXCHANGES_PER_NODE * shares->count + old_count;
    struct attempt attempt = begin(shares, capacity, 0);

    keep_in_pieces(&attempt, old, old_count);
    fill_vacancies(&attempt);
    for (uint32_t i = 0; i < shares->count; i++) {
        if (!attempt.nodes[i].has_given) take_directly(&attempt, i, capacity);
    }
    return finish(&attempt);
}
