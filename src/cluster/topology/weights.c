#include "cluster/topology/weights.h"

#include "base/memory.h"
#include "cluster/topology/gauges.h"

#include <math.h>
#include <stdlib.h>

enum { QUARTERS_MAX = 64, WEIGHT_MAX = 1000 };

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
static bool
is_comparable(const struct layout *layout, const struct layout_member *member,
              const struct layout_member *other)
{
    return other->target.token_count > 0 &&
           (layout->replicas.dc_count == 0 || other->dc == member->dc);
}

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

        if (is_comparable(layout, member, other) &&
            is_equal(size_of(members, other->number), size))
            weights[count++] = other->target.weight;
    }
    weight = most_common(weights, count, size);
    mem_free(weights);
    return weight;
}

/* Return weight / size, or 0 if the size is unknown. The gauge cannot hold the
 * largest size, and shows a quarter less. */
static double
scale_of(const struct members *members, const struct layout_member *member)
{
    double size = size_of(members, member->number);

    if (size <= 0) return 0;
    if (is_equal(4 * size, QUARTERS_MAX - 1) &&
        is_equal(4 * member->target.weight, QUARTERS_MAX))
        return 1;
    return member->target.weight / size;
}

static int
ascending(const void *a, const void *b)
{
    double first = *(const double *)a, second = *(const double *)b;

    return (first > second) - (first < second);
}

double
weights_of_newcomer(const struct members *members, const struct layout *layout,
                    const struct layout_member *member)
{
    double size = size_of(members, member->number), scale = 1, *scales;
    double weight = weights_of_equals(members, layout, member);
    uint32_t count = 0;

    if (size <= 0 || weight > 0) return weight;
    scales = mem_must_array(NULL, layout->count, sizeof(*scales));
    for (uint32_t i = 0; i < layout->count; i++) {
        scales[count] = scale_of(members, &layout->members[i]);
        count += scales[count] > 0 &&
                 is_comparable(layout, member, &layout->members[i]);
    }
    qsort(scales, count, sizeof(*scales), ascending);
    /* Any value between the two middle ones is a median. Take the nearest to 1.
     */
    if (count > 0)
        scale = fmin(fmax(1, scales[(count - 1) / 2]), scales[count / 2]);
    mem_free(scales);
    if (is_equal(scale, 1)) return 0;
    return fmin(fmax(round(100 * scale * size), 1) / 100, WEIGHT_MAX);
}

bool
weights_may_differ(const struct members *members, const struct layout *layout,
                   double weight)
{
    for (uint32_t i = 0; layout != NULL && i < layout->count; i++) {
        double scale = scale_of(members, &layout->members[i]);

        if (!is_equal(layout->members[i].target.weight, weight) ||
            (scale > 0 && !is_equal(scale, 1)))
            return true;
    }
    return false;
}
