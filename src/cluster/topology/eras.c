/*
 * Writes name their node by number. So the leader notes the removed numbers,
 * and frees them only when the horizon has passed that moment. Later removals
 * stay for the next era, or a ring that changes all the time would never free
 * any.
 */
#include "cluster/topology/eras.h"

#include "base/rule.h"

uint32_t
eras_count_removed(const struct layout *layout)
{
    uint32_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(layout->removed); i++)
        count += (uint32_t)__builtin_popcountll(layout->removed[i]);
    return count;
}

/* A ring of one keeps a row, which tells it from a node that was always alone.
 */
static uint32_t
count_kept(const struct layout *layout)
{
    return layout->count == 1;
}

static void
note(struct eras *eras, const struct layout *layout, int64_t stamp_ms)
{
    eras->era = layout->era;
    eras->noted_ms = stamp_ms;
    memcpy(eras->noted, layout->removed, sizeof(eras->noted));
}

/* A node that has a number but no entry would lose it. */
static bool
has_newcomer(const struct members *members)
{
    struct member_view view;

    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (members_is_newcomer(members, &view)) return true;
    }
    return members_has_open_claim(members);
}

static bool
names_removed(const struct layout *layout)
{
    if (layout->sets == NULL || layout->sets_before != NULL ||
        layout->current != NULL)
        return true;
    for (uint32_t i = 0; i < layout->sets->count; i++) {
        const struct ring_set *set = &layout->sets->sets[i];

        for (uint32_t k = 0; k < set->member_count; k++) {
            if (layout_is_removed(layout, set->members[k])) return true;
        }
    }
    return false;
}

static void
check_next(const struct eras *eras, const struct layout *layout,
           const struct layout *next, int64_t horizon_ms)
{
    ASSERT_RULE(6, horizon_ms > eras->noted_ms && eras->era == layout->era);
    for (size_t i = 0; i < ARRAY_LEN(next->removed); i++)
        ASSERT_RULE(
            6, (layout->removed[i] & ~next->removed[i] & ~eras->noted[i]) == 0);
}

struct layout *
eras_step(struct eras *eras, const struct members *members,
          const struct eras_input *input)
{
    const struct layout *layout = members_layout(members);
    struct layout *next;
    uint32_t spare;

    if (layout == NULL || layout->era == MEMBER_ERA_MAX ||
        eras_count_removed(layout) <=
            max_u64(members_removed_max(members), count_kept(layout)))
        return NULL;
    /* A clock that was set back must not delay this until it has caught up. */
    if (eras->noted_ms == 0 || eras->era != layout->era ||
        eras->noted_ms > input->stamp_ms)
        note(eras, layout, input->stamp_ms);
    if (!input->is_allowed || input->horizon_ms <= eras->noted_ms ||
        names_removed(layout) || has_newcomer(members))
        return NULL;
    next = layout_copy(layout);
    next->epoch++;
    next->era++;
    spare = eras_count_removed(layout) - count_kept(layout);
    for (uint32_t i = 1; i < RING_NUMBERS && spare > 0; i++) {
        uint64_t bit = UINT64_C(1) << i % 64;

        if (!(eras->noted[i / 64] & next->removed[i / 64] & bit)) continue;
        next->removed[i / 64] &= ~bit;
        spare--;
    }
    CHECK_RULES(check_next(eras, layout, next, input->horizon_ms));
    return next;
}
