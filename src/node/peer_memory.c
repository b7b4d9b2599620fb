#include "node/peer_memory.h"

#include "cluster/member/condition.h"
#include "cluster/member/layout.h"
#include "node/services/service/api.h"
#include "redis/command/container.h"
#include "ring/sets.h"

static void
lower(struct container_figures *least, const struct members *members,
      uint32_t number)
{
    struct sickness_report report = members_condition(members, number).report;
    struct member_view view;

    if (report.limit_bytes == 0 || !members_by_number(members, number, &view) ||
        view.health != MEMBER_UP)
        return;
    least->limit_bytes = min_u64(least->limit_bytes, report.limit_bytes);
    least->room_bytes = min_u64(least->room_bytes, report.room_bytes);
}

static struct container_figures
least_of_owners(const struct members *members)
{
    const struct layout *layout = members_layout(members);
    uint32_t self = members_self_number(members);
    struct container_figures least = {UINT64_MAX, UINT64_MAX};

    if (layout == NULL || layout->sets == NULL) return least;
    for (uint32_t i = 0; i < layout->sets->count; i++) {
        const struct ring_set *set = &layout->sets->sets[i];

        if (ring_set_member_index(set, self) < 0) continue;
        for (uint32_t k = 0; k < set->member_count; k++) {
            if (set->members[k] != self)
                lower(&least, members, set->members[k]);
        }
    }
    return least;
}

/* Count the primaries of this node's replica sets, which may include itself.
 * Stop at a number at which they are unlikely to write all at once. */
static uint32_t
count_primaries(const struct members *members)
{
    enum { PRIMARIES_MAX = 16 };
    const struct layout *layout = members_layout(members);
    uint32_t self = members_self_number(members), count = 0;
    uint16_t seen[PRIMARIES_MAX];

    if (layout == NULL || layout->sets == NULL) return 0;
    for (uint32_t i = 0; i < layout->sets->count && count < PRIMARIES_MAX;
         i++) {
        const struct ring_set *set = &layout->sets->sets[i];
        uint16_t primary = set->members[set->preferred];
        uint32_t at = 0;

        if (ring_set_member_index(set, self) < 0) continue;
        while (at < count && seen[at] != primary)
            at++;
        if (at == count) seen[count++] = primary;
    }
    return count;
}

void
peer_memory_exchange(const struct cmd_env *env, const struct ring *ring,
                     struct sickness_report *own)
{
    struct container_figures figures = container_own_figures(env);
    uint64_t share =
        figures.room_bytes / max_u64(count_primaries(ring_members(ring)), 1);

    /* Primaries take the difference of the two figures for this node's data. */
    own->limit_bytes = figures.limit_bytes - figures.room_bytes + share;
    own->room_bytes = share;
    figures = least_of_owners(ring_members(ring));
    env->shared->peer_room_bytes = figures.room_bytes;
    env->shared->peer_limit_bytes = figures.limit_bytes;
}
