/*
 * Shares follow the weights within two bounds. A node holds at most one copy of
 * a slot. A rack holds at most one if there are enough racks, and otherwise at
 * least one. Bisection finds the copies per unit of weight that add up to N.
 */
#include "ring/shares.h"

#include "base/memory.h"

#include <math.h>
#include <stdlib.h>

enum { BISECTIONS = 48 };

/* Nodes sorted by rack, and the bounds on each rack's copies. */
struct span {
    struct share *first, *end;
    double least, most;
};

static int
by_rack(const void *left, const void *right)
{
    const struct copyset_node *a = ((const struct share *)left)->node;
    const struct copyset_node *b = ((const struct share *)right)->node;

    if (a->dc != b->dc) return a->dc < b->dc ? -1 : 1;
    if (a->rack != b->rack) return a->rack < b->rack ? -1 : 1;
    return a->number < b->number ? -1 : 1;
}

static struct share *
rack_end(struct share *first, const struct share *end)
{
    struct share *at = first;

    while (at < end && at->node->dc == first->node->dc &&
           at->node->rack == first->node->rack)
        at++;
    return at;
}

static double
copies_at(struct span span, double rate)
{
    double total = 0;

    for (struct share *at = span.first; at < span.end;) {
        double sum = 0;

        for (const struct share *end = rack_end(at, span.end); at < end; at++)
            sum += fmin(1, rate * at->node->weight);
        total += fmax(span.least, fmin(span.most, sum));
    }
    return total;
}

static double
find_rate(struct span span, double copies)
{
    double low = 1e-18, high = 1e9;

    for (uint32_t i = 0; i < BISECTIONS; i++) {
        double middle = sqrt(low * high);

        if (copies_at(span, middle) < copies)
            low = middle;
        else
            high = middle;
    }
    return high;
}

static struct share_pool
divide_pool(struct share *first, struct share *end, uint32_t wanted,
            uint32_t slot_count)
{
    uint32_t copies = (uint32_t)min_u64(wanted, (uint64_t)(end - first));
    struct span span = {first, end, 0, 1};
    uint32_t racks = 0;
    double rate;

    qsort(first, (size_t)(end - first), sizeof(*first), by_rack);
    for (struct share *at = first; at < end; at = rack_end(at, end))
        racks++;
    if (racks < copies) span = (struct span){first, end, 1, copies};
    rate = find_rate(span, copies);
    for (uint32_t rack = 0; rack < racks; rack++) {
        double in_rack;

        span.end = rack_end(span.first, end);
        in_rack = find_rate((struct span){span.first, span.end, 0, copies},
                            copies_at(span, rate));
        for (; span.first < span.end; span.first++) {
            span.first->rack = rack;
            span.first->owned =
                slot_count * fmin(1, in_rack * span.first->node->weight);
        }
    }
    return (struct share_pool){copies, racks < copies ? copies - racks : 0};
}

static void
divide_leads(struct shares *shares, uint64_t home_dc)
{
    double at_home = 0;

    for (uint32_t i = 0; i < shares->count && home_dc != 0; i++) {
        if (shares->of[i].node->dc == home_dc) at_home += shares->of[i].owned;
    }
    for (uint32_t i = 0; i < shares->count; i++) {
        struct share *share = &shares->of[i];

        if (at_home + 0.5 < shares->slot_count)
            share->led = share->owned / shares->copies;
        else if (share->node->dc == home_dc)
            share->led = share->owned * shares->slot_count / at_home;
    }
}

void
shares_init(struct shares *shares, const struct copyset_request *request)
{
    const struct ring_replicas *replicas = request->replicas;
    bool is_by_dc = replicas->dc_count > 0;

    *shares = (struct shares){
        .of = mem_must_array(NULL, request->count + 1, sizeof(*shares->of)),
        .slot_count = ring_map_slot_count(request->before)};
    for (uint32_t pool = 0; pool < max_u64(replicas->dc_count, 1); pool++) {
        struct share *first = shares->of + shares->count;

        for (uint32_t i = 0; i < request->count; i++) {
            const struct copyset_node *node = &request->nodes[i];

            if (is_by_dc && node->dc != replicas->dcs[pool].dc) continue;
            ASSERT(shares->count < request->count);
            shares->of[shares->count++] =
                (struct share){.node = node, .pool = pool};
        }
        shares->pools[pool] =
            divide_pool(first, shares->of + shares->count,
                        is_by_dc ? replicas->dcs[pool].count : replicas->count,
                        shares->slot_count);
        shares->copies += shares->pools[pool].copies;
    }
    memset(shares->index, 0xff, sizeof(shares->index));
    for (uint32_t i = 0; i < shares->count; i++)
        shares->index[shares->of[i].node->number] = (uint16_t)i;
    divide_leads(shares, request->home_dc);
}

void
shares_deinit(struct shares *shares)
{
    mem_free(shares->of);
}
