#include "cluster/replication/host/pause.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/local_set.h"

/* Draining may begin between the first check and the count. */
bool
sets_begin_split(struct sets *sets, int64_t now_ms)
{
    if (now_ms < atomic_load(&sets->drain_until_ms)) return false;
    atomic_fetch_add(&sets->split_writes, 1);
    if (now_ms >= atomic_load(&sets->drain_until_ms)) return true;
    sets_end_split(sets);
    return false;
}

void
sets_end_split(struct sets *sets)
{
    atomic_fetch_sub(&sets->split_writes, 1);
}

void
sets_drain(struct sets *sets, int64_t until_ms)
{
    struct local_set *local;

    atomic_store(&sets->drain_until_ms, until_ms);
    sets->pause_until_ms = 0;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
        local->quiet_tenure = 0;
}

bool
sets_are_drained(const struct sets *sets)
{
    return sets->time.now_ms < atomic_load(&sets->drain_until_ms) &&
           atomic_load(&sets->split_writes) == 0;
}

void
sets_resume(struct sets *sets)
{
    sets_drain(sets, 0);
}

static bool
is_led(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return info.is_established && info.seal.index == 0 && !local->is_damaged &&
           generation_view(&local->sets->present, local->set->id) != NULL;
}

void
sets_pause(struct sets *sets)
{
    const struct bytes nothing = bytes_of(NULL, 0);
    struct local_set *local;

    sets->pause_until_ms = atomic_load(&sets->drain_until_ms);
    if (!sets_are_paused(sets)) return;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        uint64_t tenure = rset_info(local->log).tenure;

        if (local->quiet_tenure == tenure || local->ledger.prepares > 0 ||
            local->ledger.holds > 0 || !is_led(local) ||
            !local_set_may_write(local))
            continue;
        durable_begin(sets);
        local->quiet_tenure = tenure;
        local->quiet_index =
            local_set_append(local, NULL, nothing, nothing).index;
    }
}

static bool
is_quiet(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return sets_are_paused(local->sets) && is_led(local) &&
           local->quiet_tenure == info.tenure &&
           info.commit >= local->quiet_index;
}

static void
add_slots(const struct sets *sets, bool (*has)(const struct local_set *local),
          uint8_t *slots)
{
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        if (!has(local)) continue;
        for (uint32_t i = 0; i < local->set->slot_count; i++)
            slots[local->slots[i] / 8] |= (uint8_t)(1 << local->slots[i] % 8);
    }
}

void
sets_add_led_slots(const struct sets *sets, uint8_t *slots)
{
    add_slots(sets, is_led, slots);
}

void
sets_add_quiet_slots(const struct sets *sets, uint8_t *slots)
{
    add_slots(sets, is_quiet, slots);
}
