#include "cluster/member/ring_view.h"

#include "base/memory.h"
#include "ring/quorum_plan.h"

/* Defaults, until the settings are applied. */
enum {
    LEAN_LEAST = 64, /* a shorter value is hardly larger than its stub */
    HINTS_BYTES = 64 * 1024 * 1024,
};

struct ring_view *
ring_view_new(struct store *store)
{
    struct ring_view *view = mem_must_zero(sizeof(*view));

    view->store = store;
    view->slot_count = store_slot_count(store);
    view->lean_least = LEAN_LEAST;
    atomic_init(&view->hints_max_bytes, HINTS_BYTES);
    atomic_init(&view->watched_until_ms, INT64_MAX);
    atomic_init(&view->read_quorum, 1);
    atomic_init(&view->write_quorum, 1);
    atomic_init(&view->r_as_set, 1);
    atomic_init(&view->w_as_set, 1);
    return view;
}

uint8_t
ring_view_as_set(const struct ring_view *view, uint32_t owners)
{
    return quorum_plan_as_set(owners, view->auto_copies);
}

/* Not sloppy_w: min-replicas-to-write may differ among the nodes. */
uint32_t
ring_view_least_w(const struct ring_view *view)
{
    uint32_t w = view->write_quorum, sloppy = view->sloppy_quorum;

    return sloppy != 0 && sloppy < w ? sloppy : w;
}

/* A member keeps the data centre with which it entered the map. */
bool
ring_view_is_local_owner(const struct ring_view *view, uint32_t number)
{
    const struct ring_map *map = ring_view_map(view);

    if (map == NULL || !ring_map_has_member(map, number) ||
        ring_map_owned(map, number) == 0)
        return false;
    return ring_map_dc(map, number) == (ring_map_has_member(map, view->self)
                                            ? ring_map_dc(map, view->self)
                                            : ring_view_dc(view, view->self));
}

uint32_t
ring_view_cap(uint32_t quorum, const struct ring_list *list)
{
    return quorum_plan_cap(quorum, list->count);
}

uint32_t
ring_view_w(const struct ring_view *view, const struct ring_list *list)
{
    return ring_view_cap(
        atomic_load_explicit(&view->write_quorum, memory_order_relaxed), list);
}

uint32_t
ring_view_r(const struct ring_view *view, const struct ring_list *list)
{
    return ring_view_cap(
        atomic_load_explicit(&view->read_quorum, memory_order_relaxed), list);
}
