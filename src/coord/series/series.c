#include "coord/series/series.h"

#include "cluster/replication/host/read_leases.h"
#include "redis/command/buffer_budget.h"

enum { SPARES_MAX = 256, BUFFER_KEPT = 16 * 1024 };

struct series *
series_new(struct coord *coord, struct client_queue *queue, int64_t wall_ms)
{
    struct series *series = coord->items.spare_series;

    if (LIKELY(series != NULL)) {
        coord->items.spare_series = series->next;
        coord->items.spare_series_count--;
        series->data.used = series->parts.used = 0;
    } else {
        series = mem_must(sizeof(*series));
        series->data = series->parts = (struct buf){0};
    }
    memset(&series->queue, 0,
           offsetof(struct series, reads) - offsetof(struct series, queue));
    series->queue = queue;
    series->number = ++queue->series.last;
    series->turn = coord->reads.turn;
    series->wall_ms = wall_ms;
    series->move_era = coord->env->shared->move_era;
    return series;
}

static void
destroy(struct series *series)
{
    buf_deinit(&series->data);
    buf_deinit(&series->parts);
    mem_free(series);
}

void
series_free(struct coord *coord, struct series *series)
{
    coord->items.series_bytes -= series->large_bytes;
    if (coord->items.spare_series_count == SPARES_MAX ||
        series->data.room > BUFFER_KEPT || series->parts.room > BUFFER_KEPT) {
        destroy(series);
        return;
    }
    series->next = coord->items.spare_series;
    coord->items.spare_series = series;
    coord->items.spare_series_count++;
}

void
series_free_spares(struct coord *coord)
{
    for (struct series *series; (series = coord->items.spare_series) != NULL;) {
        coord->items.spare_series = series->next;
        destroy(series);
    }
    coord->items.spare_series_count = 0;
}

bool
series_keeps_large(struct coord *coord, struct series *series, size_t bytes)
{
    struct client *client = series->queue->client;

    if (coord->items.series_bytes < buffer_budget_unseen(coord->env)) {
        series->large_bytes += bytes;
        coord->items.series_bytes += bytes;
        return true;
    }
    /* So that the read's next attempt is known to be large. */
    if (client != NULL) client->op_largest = max_u64(client->op_largest, bytes);
    return false;
}

/* All three only grow within one set, so different states have different sums.
 */
uint64_t
series_mark(const struct coord *coord, const struct cmd_call *call)
{
    const struct sets *sets = coord->ordered.sets;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    uint64_t mark = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t set = sets->ids[keys[i].slot];

        mark += sets->leases.last_entries[keys[i].slot] +
                read_leases_of(sets, set)->serial +
                set * UINT64_C(0x9e3779b97f4a7c15);
    }
    return mark;
}
