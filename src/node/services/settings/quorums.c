#include "node/services/settings/quorums.h"

#include "config/derived.h"
#include "coord/quorum.h"
#include "node/services/service/api.h"
#include "ring/majority.h"

bool
quorums_follow_n(const struct ring *ring, enum setting id)
{
    return settings_is_derived(ring_shared(ring)->settings, id);
}

uint32_t
quorums_w_with(const struct ring *ring, const struct ring_replicas *replicas)
{
    return quorums_follow_n(ring, SETTING_WRITE_QUORUM)
               ? majority_of_replicas(replicas)
               : (uint32_t)ring_setting(ring, SETTING_WRITE_QUORUM);
}

bool
quorums_are_safe(const struct ring *ring, uint32_t copies)
{
    int64_t choice = ring_setting(ring, SETTING_CONDITIONAL_WRITES);
    int64_t w = ring_setting(ring, SETTING_WRITE_QUORUM);

    if (choice != CONDITIONAL_AUTO) return choice == CONDITIONAL_SAFE;
    return w > 1 || copies < 2;
}

static uint8_t
derive(struct ring *ring, enum setting id)
{
    uint32_t majority =
        ring_view(ring)->auto_copies == 0 ? ring_majority(ring) : 0;

    settings_derive(ring_shared(ring)->settings, id,
                    (int64_t)max_u64(majority, MAJORITY_LEAST));
    return (uint8_t)ring_setting(ring, id);
}

static void
apply_lease(struct ring *ring)
{
    const struct cmd_shared *shared = ring_shared(ring);
    bool is_on = settings_is_derived(shared->settings, SETTING_READ_QUORUM) ||
                 ring_setting(ring, SETTING_READ_QUORUM) == 1;

    atomic_store(&ring_view(ring)->lease_ms,
                 is_on ? (uint32_t)ring_setting(ring, SETTING_READ_LEASE_MS)
                       : 0);
}

bool
quorums_need_majority(const struct ring *ring)
{
    return ring_setting(ring, SETTING_SLOPPY_QUORUM) == SLOPPY_MAJORITY;
}

/* Whoever has asked for a number of copies still gets them. */
static void
apply_sloppy(struct ring *ring)
{
    const struct cmd_shared *shared = ring_shared(ring);
    int64_t value = ring_setting(ring, SETTING_SLOPPY_QUORUM);
    uint8_t nodes = value != SLOPPY_MAJORITY ? (uint8_t)value : 0;
    bool has_r = !settings_is_derived(shared->settings, SETTING_READ_QUORUM);
    bool has_w = !settings_is_derived(shared->settings, SETTING_WRITE_QUORUM) ||
                 ring_setting(ring, SETTING_MIN_REPLICAS_TO_WRITE) >= nodes;

    atomic_store(&ring_view(ring)->sloppy_quorum, nodes);
    atomic_store(&ring_view(ring)->sloppy_r, has_r ? 0 : nodes);
    atomic_store(&ring_view(ring)->sloppy_w, has_w ? 0 : nodes);
}

void
quorums_apply(struct ring *ring)
{
    struct ring_view *view = ring_view(ring);
    struct quorum quorum;

    apply_lease(ring);
    apply_sloppy(ring);
    /* A majority of three voters would be only two copies. */
    atomic_store(&view->three_is_majority, !view->is_spreading);
    atomic_store(&view->r_as_set, derive(ring, SETTING_READ_QUORUM));
    atomic_store(&view->w_as_set, derive(ring, SETTING_WRITE_QUORUM));
    quorum = quorum_resolve(view, (struct quorum){0}, (struct quorum){0});
    atomic_store(&view->read_quorum, quorum.r);
    atomic_store(&view->write_quorum, quorum.w);
    atomic_store(
        &view->is_conditional_safe,
        quorums_are_safe(ring, ring_replicas(ring)->is_auto
                                   ? RING_AUTO_COPIES
                                   : ring_replicas_total(ring_replicas(ring))));
}

void
quorums_follow_auto(struct ring *ring, uint32_t auto_copies)
{
    atomic_store(&ring_view(ring)->auto_copies, auto_copies);
    quorums_apply(ring);
}
