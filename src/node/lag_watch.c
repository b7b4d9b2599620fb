#include "node/lag_watch.h"

#include "cluster/replication/host/lag.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"

enum { LAG_MS = 1000 };

#define NOT_COUNTED UINT64_MAX

/* A member that is down, or is being filled after a start or for new slots, is
 * reported as that. */
static bool
should_keep_up(const struct ring_view *view, uint32_t number)
{
    const struct ring_map *map = ring_view_map(view);

    return !(ring_view_health(view, number) &
             (PEER_SILENT | PEER_RETURNING | PEER_JOINING)) &&
           map != NULL && ring_map_pending(map, number) == 0;
}

/* Return true if the member lags alone. One that has returned catches up from
 * the backlog, and is excused unless it falls further behind. */
static bool
read_member(struct lag_record *record, struct sets *sets, uint32_t number)
{
    bool lags = sets_lag_ms(sets, number) > LAG_MS;

    record->history =
        (uint8_t)((record->history << 1 | lags) % (1 << SICKNESS_WINDOW));
    if (lags && record->excused > 0) {
        uint64_t entries = sets_lag_entries(sets, number);

        if (record->excused == NOT_COUNTED && entries > 0)
            record->excused = entries;
        if (entries <= record->excused) return false;
    }
    record->excused = 0;
    return lags && sets_lag_stands_out(sets, number, LAG_MS);
}

void
lag_watch_read(struct lag_watch *watch, const struct worker *worker,
               uint16_t laggards[SICKNESS_LAGGARDS])
{
    const struct ring *ring = worker_ring(worker);
    uint32_t count = 0;

    memset(laggards, 0, SICKNESS_LAGGARDS * sizeof(*laggards));
    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        struct lag_record *record = &watch->members[number];

        if (worker_bus(worker)->by_number[number] == NULL) {
            if (record->history != 0) record->history = 0; /* it has departed */
        } else if (!should_keep_up(ring_view(ring), number)) {
            record->history = 0;
            record->excused = NOT_COUNTED;
        } else if (read_member(record, ring_sets(ring), number) &&
                   count < SICKNESS_LAGGARDS) {
            laggards[count++] = (uint16_t)number;
        }
    }
}

bool
lag_watch_is_lasting(const struct lag_watch *watch, uint32_t number)
{
    return __builtin_popcount(watch->members[number].history) >=
           SICKNESS_BAD_READINGS;
}
