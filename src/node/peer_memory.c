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

void
peer_memory_exchange(const struct cmd_env *env, const struct ring *ring,
                     struct sickness_report *own)
{
    struct container_figures figures = container_own_figures(env);

    own->limit_bytes = figures.limit_bytes;
    own->room_bytes = figures.room_bytes;
    figures = least_of_owners(ring_members(ring));
    env->shared->peer_room_bytes = figures.room_bytes;
    env->shared->peer_limit_bytes = figures.limit_bytes;
}
