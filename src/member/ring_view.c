#include "member/ring_view.h"

#include "base/memory.h"

/* Defaults, until the settings are applied. */
enum {
    LEAN_LEAST = 64, /* a shorter value is hardly larger than its stub */
    HINTS_BYTES = 64 * 1024 * 1024,
};
#define FORGET_MS (INT64_C(24) * 3600 * 1000)

struct replica *
replica_new(struct store *store)
{
    struct replica *replica = mem_must_zero(sizeof(*replica));

    replica->store = store;
    replica->slot_count = store_slot_count(store);
    replica->lean_least = LEAN_LEAST;
    atomic_init(&replica->hints_max_bytes, HINTS_BYTES);
    atomic_init(&replica->forget_ms, FORGET_MS);
    atomic_init(&replica->read_quorum, 1);
    atomic_init(&replica->write_quorum, 1);
    return replica;
}

uint32_t
replica_primary(const struct replica *replica, const struct ring_list *list)
{
    uint32_t i, away = RING_NOBODY, second = RING_NOBODY, third = RING_NOBODY;

    for (i = 0; i < list->count; i++) {
        uint32_t health = replica_health(replica, list->owners[i]);

        if (!(health & PEER_REACHABLE)) continue;
        if (!(health & (PEER_PASSIVE | PEER_AWAY))) return list->owners[i];
        if (!(health & PEER_PASSIVE)) {
            if (away == RING_NOBODY) away = list->owners[i];
        } else if (health & PEER_RETURNING) {
            if (third == RING_NOBODY) third = list->owners[i];
        } else if (second == RING_NOBODY) {
            second = list->owners[i];
        }
    }
    if (away != RING_NOBODY) return away;
    return second != RING_NOBODY ? second : third;
}

uint32_t
replica_cut(uint32_t quorum, const struct ring_list *list)
{
    if (quorum > list->count) quorum = list->count;
    return quorum > 0 ? quorum : 1;
}

uint32_t
replica_w(const struct replica *replica, const struct ring_list *list)
{
    return replica_cut(
        atomic_load_explicit(&replica->write_quorum, memory_order_relaxed),
        list);
}

uint32_t
replica_r(const struct replica *replica, const struct ring_list *list)
{
    return replica_cut(
        atomic_load_explicit(&replica->read_quorum, memory_order_relaxed),
        list);
}
