#include "node/overfull.h"

#include "cluster/topology/gauges.h"
#include "node/services/service/api.h"

#include <stdio.h>

/* Append to a list of nodes. One that does not fit is cut off. */
static void
add_label(char *list, size_t room, const struct member_view *view)
{
    size_t used = strlen(list);
    bool has_name = view->extras->name[0] != '\0';

    (void)snprintf(list + used, room - used, "%snode %u%s%s%s",
                   used > 0 ? ", " : "", view->number, has_name ? " (" : "",
                   view->extras->name, has_name ? ")" : "");
}

/* A member that is down receives no copies. This node's own flag can be stale,
 * and each write checks its memory anyway. Return false if there is none. */
static bool
find_members(struct worker *worker, bool is_overfull[RING_NUMBERS])
{
    const struct ring *ring = worker_ring(worker);
    struct node_labels *labels = &worker_shared(worker)->labels, now = {0};
    struct member_view view;
    bool has_any = false;
    uint32_t i;

    ring_enter(worker);
    for (i = 0; i < members_count(ring_members(ring)); i++) {
        if (!members_at(ring_members(ring), i, &view) || view.number == 0 ||
            view.number >= RING_NUMBERS)
            continue;
        if (view.is_self) {
            if (worker_env(worker)->router != NULL)
                add_label(now.own, sizeof(now.own), &view);
        } else if (view.health == MEMBER_UP &&
                   (view.extras->gauges[GAUGE_FLAGS] & FLAG_OVERFULL)) {
            is_overfull[view.number] = has_any = true;
            add_label(now.overfull, sizeof(now.overfull), &view);
        }
    }
    ring_leave(worker);
    lock_take(&labels->lock);
    memcpy(labels->own, now.own, sizeof(now.own));
    memcpy(labels->overfull, now.overfull, sizeof(now.overfull));
    lock_drop(&labels->lock);
    return has_any;
}

void
overfull_second(struct worker *worker)
{
    const struct ring_view *view = ring_view(worker_ring(worker));
    const struct ring_map *map = ring_view_map(view);
    struct cmd_shared *shared = worker_shared(worker);
    bool is_overfull[RING_NUMBERS] = {false};
    bool has_any = map != NULL && find_members(worker, is_overfull);
    uint64_t bits = 0;
    uint32_t slot, i;

    for (slot = 0; has_any && slot < view->slot_count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (slot % 64 == 0) bits = 0;
        for (i = 0; i < list->count; i++)
            bits |= (uint64_t)is_overfull[list->owners[i]] << slot % 64;
        if (slot % 64 == 63 || slot + 1 == view->slot_count)
            atomic_store(&shared->overfull_slots[slot / 64], bits);
    }
    atomic_store(&shared->has_overfull_slots, has_any);
}
