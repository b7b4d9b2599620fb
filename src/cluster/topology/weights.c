#include "cluster/topology/weights.h"

#include "base/memory.h"
#include "cluster/topology/gauges.h"

#include <math.h>

enum { QUARTERS_MAX = 64 };

double
weights_derive(uint64_t memory_bytes, uint32_t worker_count)
{
    uint64_t quarters = min_u64(memory_bytes >> 30, worker_count * UINT64_C(2));

    return (double)max_u64(min_u64(quarters, QUARTERS_MAX), 1) / 4;
}

static bool
is_equal(double a, double b)
{
    return !islessgreater(a, b);
}

static double
size_of(const struct members *members, uint32_t number)
{
    struct member_view view;

    return members_by_number(members, number, &view)
               ? gauges_unpack_size(view.extras->gauges)
               : 0;
}

/* In a tie the derived weight wins, because it also suits nodes of other sizes.
 */
static double
most_common(const double *weights, uint32_t count, double derived)
{
    double best = 0;
    uint32_t most = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t votes = 0;

        if (is_equal(weights[i], best)) continue;
        for (uint32_t k = i; k < count; k++)
            votes += is_equal(weights[k], weights[i]);
        if (votes + is_equal(weights[i], derived) <= most) continue;
        most = votes;
        best = weights[i];
    }
    return best;
}

/* Where each data centre has its own copies, their weights are unrelated. */
double
weights_of_equals(const struct members *members, const struct layout *layout,
                  const struct layout_member *member)
{
    double size = size_of(members, member->number), *weights, weight;
    uint32_t count = 0;

    if (size <= 0) return 0;
    weights = mem_must_array(NULL, layout->count, sizeof(*weights));
    for (uint32_t i = 0; i < layout->count; i++) {
        const struct layout_member *other = &layout->members[i];

        if (other->target.token_count > 0 &&
            (layout->replicas.dc_count == 0 || other->dc == member->dc) &&
            is_equal(size_of(members, other->number), size))
            weights[count++] = other->target.weight;
    }
    weight = most_common(weights, count, size);
    mem_free(weights);
    return weight;
}
