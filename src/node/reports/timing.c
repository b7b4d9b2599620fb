#include "node/reports/timing.h"

#include "coord/waits.h"
#include "node/links/bus.h"
#include "node/links/round_trips.h"
#include "node/services/service/api.h"
#include "storage/store/replicate.h"

#include <inttypes.h>

struct timing_waits
timing_waits(const struct node *node, bool is_write)
{
    struct timing_waits waits = {0};
    uint32_t worker, i;

    for (worker = 0; worker < node_worker_count(node); worker++) {
        const struct coord *coord = worker_coord(node_worker(node, worker));
        const struct coord_latency *latency;

        if (coord == NULL) continue;
        latency = &coord_stats(coord)->latency[is_write];
        waits.total_us += metric_get(&latency->total_us);
        for (i = 0; i < COORD_BUCKETS; i++)
            waits.counts[i] += metric_get(&latency->counts[i]);
    }
    for (i = 0; i < COORD_BUCKETS; i++)
        waits.calls += waits.counts[i];
    return waits;
}

/* coordinator_latency_read:le_32=0,le_64=5,...,calls=9,usec=700. The buckets
 * are cumulative, and their bounds are in microseconds. */
static void
put_latency(const struct node *node, bool is_write, struct buf *out)
{
    struct timing_waits waits = timing_waits(node, is_write);
    uint64_t calls = 0;

    buf_must_printf(out,
                    "coordinator_latency_%s:", is_write ? "write" : "read");
    for (uint32_t i = 0; i + 1 < COORD_BUCKETS; i++) {
        calls += waits.counts[i];
        buf_must_printf(out, "le_%" PRIu64 "=%" PRIu64 ",",
                        (uint64_t)COORD_FIRST_BUCKET_US << i, calls);
    }
    buf_must_printf(out, "calls=%" PRIu64 ",usec=%" PRIu64 "\r\n", waits.calls,
                    waits.total_us);
}

static void
put_wait(const struct node *node, enum wait_reason reason, struct buf *out)
{
    uint64_t count = 0, us = 0;

    for (uint32_t i = 0; i < node_worker_count(node); i++) {
        const struct coord *coord = worker_coord(node_worker(node, i));

        if (coord == NULL) continue;
        count += metric_get(&coord_stats(coord)->waits[reason].count);
        us += metric_get(&coord_stats(coord)->waits[reason].us);
    }
    if (count == 0) return;
    buf_must_printf(out,
                    "waits_%s:%" PRIu64 "\r\nwaits_%s_usec:%" PRIu64 "\r\n",
                    waits_name(reason), count, waits_name(reason), us);
}

/* Between the hosts' clocks, because the ring's time hides a wrong one. */
static uint64_t
largest_skew_ms(const struct ring *ring, const struct bus *bus)
{
    uint64_t largest = 0;
    uint32_t i;

    for (i = 0; bus != NULL && i < bus->peer_count; i++) {
        int64_t skew_ms =
            round_trips_get(ring, bus->peers[i]->number).clock_offset_ms;

        largest =
            max_u64(largest, (uint64_t)(skew_ms < 0 ? -skew_ms : skew_ms));
    }
    return largest;
}

void
timing_confirm_time(struct worker *worker, int64_t elapsed_ms,
                    int64_t *confirmed_ms)
{
    const struct bus *bus = worker_bus(worker);
    struct ring *ring = worker_ring(worker);
    int64_t latest_ms = 0;

    if (!ring_is_joined(ring)) return;
    for (uint32_t i = 0; i < bus->peer_count; i++) {
        const struct bus_link *dialled = bus->peers[i]->dial.link;

        if (bus_is_open(dialled) && dialled->link.peer_wall_ms > latest_ms)
            latest_ms = dialled->link.peer_wall_ms;
    }
    if (bus->peer_count == 0) latest_ms = worker_env(worker)->wall_ms;
    if (latest_ms == 0 && *confirmed_ms > 0)
        latest_ms = *confirmed_ms + elapsed_ms;
    *confirmed_ms = latest_ms;
    store_confirm_time(worker_shared(worker)->store, latest_ms);
}

void
timing_info(const struct worker *worker, struct buf *out)
{
    put_latency(worker_node(worker), false, out);
    put_latency(worker_node(worker), true, out);
    for (enum wait_reason reason = 0; reason < WAIT_REASON_COUNT; reason++)
        put_wait(worker_node(worker), reason, out);
    buf_must_printf(out, "clock_skew_ms_max:%" PRIu64 "\r\n",
                    largest_skew_ms(worker_ring(worker), worker_bus(worker)));
}
