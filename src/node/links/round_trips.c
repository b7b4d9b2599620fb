#include "node/links/round_trips.h"

#include "base/ticks.h"
#include "node/inside.h"

#include <stdlib.h>

enum { PERIOD_MS = 1000, SAMPLES_LEAST = 3 };

void
round_trips_tick(struct worker *worker, struct bus_link *link)
{
    const struct cmd_env *env = worker->env;
    struct round_trip_probe *probe = &link->probe;

    if (worker->index != 0 || ticks_off || !bus_is_open(link) ||
        !link->link.is_caller || link->number == 0 || probe->sent_ticks != 0 ||
        (probe->count >= SAMPLES_LEAST &&
         env->now_ms - probe->sent_ms < PERIOD_MS))
        return;
    /* Nothing was heard after the present, so this always sends a PING. */
    (void)link_confirm(&link->link, env->now_ms, env->now_ms, env->wall_ms);
    probe->sent_ms = env->now_ms;
    probe->sent_ticks = ticks_now();
}

static int
by_value(const void *one, const void *other)
{
    const int32_t *a = one, *b = other;

    return (*a > *b) - (*a < *b);
}

static int32_t
median(const int32_t samples[ROUND_TRIP_SAMPLES], uint64_t count)
{
    int32_t sorted[ROUND_TRIP_SAMPLES];

    count = min_u64(count, ROUND_TRIP_SAMPLES);
    memcpy(sorted, samples, sizeof(sorted));
    qsort(sorted, count, sizeof(*sorted), by_value);
    return sorted[count / 2];
}

static int32_t
saturate(int64_t positive)
{
    return (int32_t)min_u64((uint64_t)positive, INT32_MAX);
}

/* A PING's id is its time. One read can bring several PONGs, and the link keeps
 * only the last id. */
void
round_trips_note_input(struct worker *worker, struct bus_link *link)
{
    struct round_trip_probe *probe = &link->probe;
    struct ring *ring = worker->node->ring;
    uint64_t at = probe->count % ROUND_TRIP_SAMPLES, ticks;

    if (probe->sent_ticks == 0 ||
        link->link.ponged_id < (uint64_t)probe->sent_ms)
        return;
    ticks = max_u64(ticks_now(), probe->sent_ticks) - probe->sent_ticks;
    probe->sent_ticks = 0;
    probe->trips_us[at] = saturate((int64_t)((double)ticks / ticks_per_us) + 1);
    if (++probe->count < SAMPLES_LEAST || link->number == 0) return;
    atomic_store(&ring->round_trips[link->number].us,
                 median(probe->trips_us, probe->count));
}

struct round_trip
round_trips_get(const struct ring *ring, uint32_t number)
{
    if (!(ring_view_health(ring->view, number) & PEER_REACHABLE))
        return (struct round_trip){0};
    return (struct round_trip){
        atomic_load(&ring->round_trips[number].us),
        atomic_load(&ring->round_trips[number].clock_offset_ms)};
}
