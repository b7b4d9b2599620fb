/*
 * Several groupings are tried. For each, the slots are dealt to the sets that
 * have most of their old owners. The one with the lowest cost wins.
 */
#include "ring/copysets.h"

#include "base/memory.h"
#include "ring/grouping.h"

#include <math.h>
#include <stdlib.h>

/* A try takes longer in a larger ring, which gets fewer. */
enum { TRIES_MIN = 2, TRIES_MAX = 96, TRIES_TIMES_NODES = 1024 };

/* Consecutive slots with the same old owners. */
struct range {
    struct copyset owners; /* those that remain */
    uint32_t first, dealt;
    bool has_primary;
};

struct search {
    const struct copyset_request *request;
    struct shares shares;
    struct range *ranges; /* longest first, so that sets give up fragments */
    struct copyset *old;
    uint32_t range_count, old_count;
    /* Node i owns the ranges by_node[starts[i]] up to starts[i + 1]. */
    uint32_t *by_node, *starts;
    double least_moves; /* slot copies that any placement must make */
};

/* The slots that a node gains and loses in a change's first step, and later. */
struct flow {
    uint32_t gained[2], lost[2];
};

struct deal {
    struct flow *flows;      /* by node, unless it is NULL */
    struct ring_list *lists; /* receives the owners, unless it is NULL */
    uint32_t moves;          /* slot copies to be made */
    uint32_t blocked;        /* slots that a node that is down would receive */
};

/* ---- the old placement ---- */

static int
by_members(const void *left, const void *right)
{
    const struct copyset *a = left, *b = right;

    if (a->count != b->count) return a->count < b->count ? -1 : 1;
    return memcmp(a->members, b->members, sizeof(a->members));
}

/* Largest first, but sets that have lost all members last. */
static int
by_size(const void *left, const void *right)
{
    const struct copyset *a = left, *b = right;

    if ((a->count == 0) != (b->count == 0)) return a->count == 0 ? 1 : -1;
    if (a->size != b->size) return a->size > b->size ? -1 : 1;
    return by_members(a, b);
}

static int
by_length(const void *left, const void *right)
{
    const struct range *a = left, *b = right;
    int order = by_size(&a->owners, &b->owners);

    return order != 0 ? order : (int)a->first - (int)b->first;
}

static void
read_ranges(struct search *search)
{
    const struct ring_map *map = search->request->before;
    const struct shares *shares = &search->shares;

    search->ranges =
        mem_must_array(NULL, shares->slot_count, sizeof(*search->ranges));
    for (uint32_t slot = 0; slot < shares->slot_count;
         slot += ring_map_run(map, slot)) {
        const struct ring_list *list = ring_map_target(map, slot);
        struct range range = {.first = slot,
                              .owners.size = ring_map_run(map, slot)};

        for (uint32_t i = 0; i < list->count; i++) {
            uint16_t node = shares->index[list->owners[i]];

            if (node == SHARES_NONE) continue;
            range.owners.members[range.owners.count++] = node;
            range.has_primary |= i == 0;
        }
        search->ranges[search->range_count++] = range;
    }
    qsort(search->ranges, search->range_count, sizeof(*search->ranges),
          by_length);
}

/* A set ends with its primary, unless moves must be direct. */
static void
find_old_sets(struct search *search)
{
    struct copyset *old =
        mem_must_array(NULL, search->range_count, sizeof(*old));
    uint32_t count = 0, kept = 0;

    for (uint32_t i = 0; i < search->range_count; i++) {
        if (search->ranges[i].has_primary ||
            search->request->aim == COPYSETS_DIRECT)
            old[count++] = search->ranges[i].owners;
    }
    qsort(old, count, sizeof(*old), by_members);
    for (uint32_t i = 0; i < count; i++) {
        if (kept > 0 && by_members(&old[kept - 1], &old[i]) == 0)
            old[kept - 1].size += old[i].size;
        else
            old[kept++] = old[i];
    }
    qsort(old, kept, sizeof(*old), by_size);
    search->old = old;
    search->old_count = kept;
}

static void
index_ranges(struct search *search)
{
    uint32_t nodes = search->shares.count;
    uint32_t *starts = mem_must_zero((nodes + 1) * sizeof(*starts));

    for (uint32_t i = 0; i < search->range_count; i++) {
        for (uint32_t k = 0; k < search->ranges[i].owners.count; k++)
            starts[search->ranges[i].owners.members[k]]++;
    }
    for (uint32_t i = 0; i < nodes; i++)
        starts[i + 1] += starts[i];
    search->by_node =
        mem_must_array(NULL, starts[nodes] + 1, sizeof(*search->by_node));
    for (uint32_t i = search->range_count; i-- > 0;) {
        for (uint32_t k = 0; k < search->ranges[i].owners.count; k++)
            search->by_node[--starts[search->ranges[i].owners.members[k]]] = i;
    }
    search->starts = starts;
}

/* Count what the nodes that are far below their share must receive, or else the
 * copies that have lost their owner. */
static double
count_least_moves(const struct search *search)
{
    const struct shares *shares = &search->shares;
    double all = (double)shares->copies * shares->slot_count;
    double lost = all, lacking = 0;

    if (search->request->aim == COPYSETS_FEWEST) return all;
    for (uint32_t i = 0; i < shares->count; i++) {
        double owned = 0;

        for (uint32_t k = search->starts[i]; k < search->starts[i + 1]; k++)
            owned += search->ranges[search->by_node[k]].owners.size;
        lost -= owned;
        if (owned < 0.75 * shares->of[i].owned)
            lacking += shares->of[i].owned - owned;
    }
    return fmax(fmax(lost, lacking), all / shares->count / 4);
}

/* ---- dealing slots ---- */

static uint32_t
count_common(const struct copyset *a, const struct copyset *b)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < a->count; i++)
        count += copyset_has(b, a->members[i]);
    return count;
}

static bool
is_blocked(const struct shares *shares, const struct range *range,
           const struct copyset *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        if (shares->of[set->members[i]].node->is_down &&
            !copyset_has(&range->owners, set->members[i]))
            return true;
    }
    return false;
}

/* A slot gains one owner in each step, its primary first. Where the order is
 * open, gains count as early and losses as late. */
static void
count_flows(struct flow *flows, const struct copyset *from,
            const struct copyset *to, uint32_t slots)
{
    bool gains_primary = !copyset_has(from, to->members[0]);
    bool takes_steps = count_common(to, from) + 1 < to->count;

    for (uint32_t i = 0; i < to->count; i++) {
        if (!copyset_has(from, to->members[i]))
            flows[to->members[i]].gained[i > 0 && gains_primary] += slots;
    }
    for (uint32_t i = 0; i < from->count; i++) {
        if (!copyset_has(to, from->members[i]))
            flows[from->members[i]].lost[takes_steps] += slots;
    }
}

/* Give the set slots of the range, and deduct them from its size. Slots that
 * would wait for a node that is down stay where they are, if they can. */
static void
give(const struct shares *shares, struct range *range, struct copyset *set,
     struct deal *deal)
{
    uint32_t slots =
        (uint32_t)min_u64(set->size, range->owners.size - range->dealt);
    const struct copyset *owners = set;
    struct ring_list list = {.count = (uint8_t)set->count};

    deal->moves += slots * (set->count - count_common(set, &range->owners));
    if (is_blocked(shares, range, set)) {
        deal->blocked += slots;
        if (range->owners.count == set->count) owners = &range->owners;
    }
    if (deal->flows != NULL)
        count_flows(deal->flows, &range->owners, owners, slots);
    for (uint32_t i = 0; i < list.count; i++)
        list.owners[i] = (uint16_t)shares->of[owners->members[i]].node->number;
    for (uint32_t i = 0; deal->lists != NULL && i < slots; i++)
        deal->lists[range->first + range->dealt + i] = list;
    range->dealt += slots;
    set->size -= slots;
}

/* Give the set free slots that `common` of its members already own. */
static void
give_related(struct search *search, struct copyset *set, uint32_t common,
             struct deal *deal)
{
    for (uint32_t i = 0; i + common <= set->count; i++) {
        const uint32_t *start = &search->starts[set->members[i]];

        for (uint32_t k = start[0]; k < start[1] && set->size > 0; k++) {
            struct range *range = &search->ranges[search->by_node[k]];

            if (range->dealt < range->owners.size &&
                count_common(set, &range->owners) >= common)
                give(&search->shares, range, set, deal);
        }
    }
}

static struct deal
deal_slots(struct search *search, const struct grouping *grouping,
           struct deal deal)
{
    size_t bytes = grouping->count * sizeof(*grouping->sets);
    struct copyset *sets = memcpy(mem_must(bytes), grouping->sets, bytes);
    struct range *range = search->ranges;

    for (uint32_t i = 0; i < search->range_count; i++)
        search->ranges[i].dealt = 0;
    for (uint32_t common = search->shares.copies; common > 0; common--) {
        for (uint32_t i = 0; i < grouping->count; i++)
            give_related(search, &sets[i], common, &deal);
    }
    for (uint32_t i = 0; i < grouping->count; i++) {
        while (sets[i].size > 0) {
            while (range->dealt == range->owners.size)
                range++;
            give(&search->shares, range, &sets[i], &deal);
        }
    }
    mem_free(sets);
    return deal;
}

/* ---- the search ---- */

/* Return the most that a node holds during the change beyond what it holds
 * before or after, in its shares. A full cache evicts that much. */
static double
overshoot_of(const struct search *search, const struct flow *flows)
{
    double most = 0;

    for (uint32_t i = 0; i < search->shares.count; i++) {
        double first = flows[i].gained[0];
        double later = first - flows[i].lost[0] + flows[i].gained[1];
        double excess = fmax(first, later) - fmax(0, later - flows[i].lost[1]);

        most = fmax(most, excess / search->shares.of[i].owned);
    }
    return most;
}

/* The cost is in shares of the busiest node. It rises steeply near the limits
 * that the README promises. */
static double
cost_of(struct search *search, const struct grouping *grouping)
{
    struct flow *flows = mem_must_zero(search->shares.count * sizeof(*flows));
    struct deal deal =
        deal_slots(search, grouping, (struct deal){.flows = flows});
    double moves = deal.moves / search->least_moves;
    double overshoot = search->request->aim == COPYSETS_FEWEST
                           ? 0
                           : overshoot_of(search, flows);

    mem_free(flows);
    return 0.4 * overshoot + grouping->most_owned +
           50 * fmax(0, grouping->most_owned - 1.1) + grouping->most_led -
           grouping->least_owned / 2 +
           0.4 * grouping->count / search->shares.count + 0.1 * moves +
           0.5 * fmax(0, moves - 1.9) + 10 * deal.blocked / search->least_moves;
}

/* Some tries start from one set per primary, and some drop the smallest sets.
 */
static uint32_t
extra_sets(const struct search *search, uint32_t try)
{
    uint32_t nodes = search->shares.count;
    uint32_t most = (COPYSETS_PER_NODE_MAX - 2) * nodes;

    if (try % 4 == 1) return 0;
    if (try % 4 == 3 && search->old_count > nodes)
        return (uint32_t)min_u64(most, search->old_count - nodes - 1);
    return most;
}

/* The largest old sets may fit no even grouping, so some tries of a rebalance
 * keep only a few of them. */
static uint32_t
old_sets(const struct search *search, uint32_t try)
{
    if (search->request->aim != COPYSETS_FEWEST || try % 4 != 2)
        return search->old_count;
    return (uint32_t)min_u64(search->old_count, try / 4 % search->shares.count);
}

static struct grouping
best_grouping(struct search *search)
{
    uint64_t tries =
        min_u64(TRIES_MAX,
                max_u64(TRIES_MIN, TRIES_TIMES_NODES / search->shares.count));
    struct grouping best = {.sets = NULL};
    double least = 0;

    for (uint32_t i = 0; i < tries; i++) {
        struct grouping next = grouping_try(&(struct grouping_start){
            &search->shares, search->old, old_sets(search, i),
            extra_sets(search, i), (uint64_t)search->range_count << 32 | i});
        double cost = cost_of(search, &next);

        if (i > 0 && cost >= least) {
            mem_free(next.sets);
            continue;
        }
        mem_free(best.sets);
        best = next;
        least = cost;
    }
    return best;
}

struct ring_list *
copysets_place(const struct copyset_request *request)
{
    struct search search = {.request = request};
    struct grouping best = {.sets = NULL};
    struct ring_list *lists;

    shares_init(&search.shares, request);
    lists = mem_must_zero(search.shares.slot_count * sizeof(*lists));
    if (search.shares.count > 0) {
        read_ranges(&search);
        find_old_sets(&search);
        index_ranges(&search);
        search.least_moves = count_least_moves(&search);
        best =
            request->aim == COPYSETS_DIRECT
                ? grouping_direct(&search.shares, search.old, search.old_count)
                : best_grouping(&search);
        (void)deal_slots(&search, &best, (struct deal){.lists = lists});
    }
    mem_free(best.sets);
    mem_free(search.ranges);
    mem_free(search.old);
    mem_free(search.by_node);
    mem_free(search.starts);
    shares_deinit(&search.shares);
    return lists;
}
