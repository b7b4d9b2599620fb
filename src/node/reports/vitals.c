#include "node/reports/vitals.h"

#include "node/links/round_trips.h"
#include "node/reports/timing.h"
#include "node/services/service/api.h"
#include "node/storage/disk_limit.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/stats/latency.h"

#include <inttypes.h>

enum { PERIOD_MS = 1000, PERIODS = 5 };

enum figure {
    THREADS,
    CPU_PERCENT,
    PRIMARY_SLOTS,
    READ_MEAN_US,
    WRITE_MEAN_US,
    READ_P99_US,
    WRITE_P99_US,
    FIGURES,
};

static const char *const names[FIGURES] = {
    "threads",       "cpu_percent", "primary_slots", "read_mean_us",
    "write_mean_us", "read_p99_us", "write_p99_us",
};

struct reading {
    int64_t now_ms; /* 0: none yet */
    uint64_t cpu_us;
    struct timing_waits waits[2]; /* reads, writes */
};

struct vitals {
    struct reading last_tick, periods[PERIODS]; /* the oldest first */
    _Atomic uint64_t figures[FIGURES];
    _Atomic uint64_t disk_free_bytes, disk_total_bytes;
    _Atomic int64_t backup_s;
};

static struct vitals *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_VITALS);
}

/* ---- histograms ---- */

static uint64_t
growth(uint64_t before, uint64_t now)
{
    return now - min_u64(before, now);
}

static struct timing_waits
waits_between(const struct timing_waits *before, const struct timing_waits *now)
{
    struct timing_waits waits = {.total_us =
                                     growth(before->total_us, now->total_us)};

    for (uint32_t i = 0; i < COORD_BUCKETS; i++) {
        waits.counts[i] = growth(before->counts[i], now->counts[i]);
        waits.calls += waits.counts[i];
    }
    return waits;
}

/* Estimate the longest wait, apart from the `skipped` longest, within a factor
 * of two. If none is skipped, the estimate is never too high. */
static uint64_t
longest_us(const struct timing_waits *waits, uint64_t skipped)
{
    uint64_t calls = waits->calls, rest_us = waits->total_us;
    uint64_t bound_us = COORD_FIRST_BUCKET_US;
    uint32_t i = 0;

    if (calls == 0) return 0;
    for (; calls - waits->counts[i] > skipped; i++, bound_us *= 2) {
        calls -= waits->counts[i];
        rest_us = growth(waits->counts[i] * bound_us, rest_us);
    }
    return max_u64(bound_us / 2, min_u64(rest_us / calls, bound_us));
}

/* ---- sampling ---- */

static uint64_t
count_primary_slots(const struct node *node)
{
    const struct ring *ring = node_ring(node);
    const struct ring_map *map;
    uint32_t count = 0;

    if (ring == NULL) return store_slot_count(node_shared(node)->store);
    map = ring_view_map(ring_view(ring));
    if (map == NULL || atomic_load(&node_shared(node)->is_loading)) return 0;
    for (uint32_t slot = 0; slot < ring_map_slot_count(map);
         slot += ring_map_run(map, slot)) {
        if (ring_primary(ring, slot) == ring_view(ring)->self)
            count += ring_map_run(map, slot);
    }
    return count;
}

static void
end_period(struct vitals *vitals, const struct reading *now)
{
    const struct reading *oldest = &vitals->periods[0];

    vitals->figures[CPU_PERCENT] = growth(oldest->cpu_us, now->cpu_us) /
                                   (uint64_t)(now->now_ms - oldest->now_ms) /
                                   10;
    for (uint32_t i = 0; i < ARRAY_LEN(now->waits); i++) {
        struct timing_waits waits =
            waits_between(&oldest->waits[i], &now->waits[i]);

        vitals->figures[READ_MEAN_US + i] =
            waits.calls > 0 ? waits.total_us / waits.calls : 0;
        vitals->figures[READ_P99_US + i] =
            longest_us(&waits, waits.calls / 100);
    }
    memmove(vitals->periods, vitals->periods + 1, (PERIODS - 1) * sizeof(*now));
    vitals->periods[PERIODS - 1] = *now;
}

/* Also records LATENCY's events ring-read and ring-write. */
static void
vitals_tick(struct worker *worker)
{
    static const char *const events[] = {"ring-read", "ring-write"};
    struct node *node = worker_node(worker);
    struct vitals *vitals = state_of(node);
    const struct process_facts *facts = &node_shared(node)->facts;
    const struct reading now = {
        worker_env(worker)->now_ms,
        metric_get(&facts->cpu_user_us) + metric_get(&facts->cpu_sys_us),
        {timing_waits(node, false), timing_waits(node, true)},
    };

    for (uint32_t i = 0; i < PERIODS && vitals->last_tick.now_ms == 0; i++)
        vitals->periods[i] = now;
    for (uint32_t i = 0; i < ARRAY_LEN(events); i++) {
        struct timing_waits waits =
            waits_between(&vitals->last_tick.waits[i], &now.waits[i]);

        latency_note(node_shared(node), events[i], longest_us(&waits, 0) / 1000,
                     worker_env(worker)->wall_ms);
    }
    vitals->last_tick = now;
    if (now.now_ms - vitals->periods[PERIODS - 1].now_ms >= PERIOD_MS)
        end_period(vitals, &now);
}

void
vitals_note_disk(struct node *node, uint64_t free_bytes, uint64_t total_bytes)
{
    state_of(node)->disk_free_bytes = free_bytes;
    state_of(node)->disk_total_bytes = total_bytes;
}

uint64_t
vitals_free_bytes(const struct node *node)
{
    return state_of(node)->disk_total_bytes > 0
               ? state_of(node)->disk_free_bytes
               : UINT64_MAX;
}

void
vitals_note_backup(struct node *node, int64_t wall_ms)
{
    state_of(node)->backup_s = wall_ms / 1000;
}

/* ---- reports ---- */

static uint64_t
figure_of(const struct node *node, enum figure which)
{
    if (which == THREADS) return node_worker_count(node);
    if (which == PRIMARY_SLOTS) return count_primary_slots(node);
    return state_of(node)->figures[which];
}

/* Advance *number to the next member with a measured link. */
static bool
next_link(const struct ring *ring, uint32_t *number, struct round_trip *trip)
{
    while (ring != NULL && ++*number < RING_NUMBERS) {
        *trip = round_trips_get(ring, *number);
        if (trip->us != 0) return true;
    }
    return false;
}

void
vitals_reply(const struct node *node, struct reply *reply)
{
    uint32_t number = 0, count = 0;
    struct round_trip trip;
    size_t place;

    reply_map(reply, FIGURES + 1);
    for (enum figure which = 0; which < FIGURES; which++)
        admin_pair_int(reply, names[which], (int64_t)figure_of(node, which));
    reply_bulk_str(reply, "links");
    place = reply_defer(reply);
    for (; next_link(node_ring(node), &number, &trip); count++) {
        reply_map(reply, 3);
        admin_pair_int(reply, "number", number);
        admin_pair_int(reply, "round_trip_us", trip.us);
        admin_pair_int(reply, "clock_offset_ms", trip.clock_offset_ms);
    }
    reply_set_array(reply, place, count);
}

void
vitals_info(const struct node *node, struct buf *out)
{
    struct round_trip trip;
    uint32_t number = 0;

    for (enum figure which = 0; which < FIGURES; which++)
        buf_must_printf(out, "%s%s=%" PRIu64, which == 0 ? "vitals:" : ",",
                        names[which], figure_of(node, which));
    buf_must_printf(out,
                    "\r\ndir_free_bytes:%" PRIu64 "\r\ndir_total_bytes:%" PRIu64
                    "\r\nlast_backup_time:%" PRId64 "\r\n",
                    atomic_load(&state_of(node)->disk_free_bytes),
                    atomic_load(&state_of(node)->disk_total_bytes),
                    atomic_load(&state_of(node)->backup_s));
    buf_must_printf(out, "log_capacity_bytes:%" PRIu64 "\r\n",
                    disk_limit_log_capacity(node_shared(node)));
    while (next_link(node_ring(node), &number, &trip))
        buf_must_printf(out,
                        "link_%u:round_trip_us=%d,clock_offset_ms=%lld\r\n",
                        number, trip.us, (long long)trip.clock_offset_ms);
}

const struct service vitals_service = {
    .id = SERVICE_VITALS,
    .node_bytes = sizeof(struct vitals),
    .tick = vitals_tick,
};
