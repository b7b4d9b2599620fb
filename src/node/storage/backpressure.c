#include "node/storage/backpressure.h"

static void
judge_progress(struct backpressure *pressure, const struct log_stats *stats,
               int64_t now_ms)
{
    if (now_ms - pressure->began_ms < BACKPRESSURE_DRAIN_MS) {
        pressure->file_bytes = max_u64(pressure->file_bytes, stats->file_bytes);
    } else if (stats->file_bytes < pressure->file_bytes) {
        pressure->file_bytes = stats->file_bytes;
        pressure->until_ms = now_ms + BACKPRESSURE_PATIENCE_MS;
    } else if (now_ms >= pressure->until_ms) {
        pressure->state = BACKPRESSURE_RESTING;
        pressure->cleaned = stats->cleaned;
        pressure->until_ms = now_ms + BACKPRESSURE_PATIENCE_MS;
    }
}

bool
backpressure_step(struct backpressure *pressure, bool is_behind,
                  const struct log_stats *stats, int64_t now_ms)
{
    if (!is_behind) {
        pressure->state = BACKPRESSURE_OFF;
    } else if (pressure->state == BACKPRESSURE_ON) {
        judge_progress(pressure, stats, now_ms);
    } else if (pressure->state == BACKPRESSURE_OFF ||
               (now_ms >= pressure->until_ms &&
                stats->cleaned != pressure->cleaned)) {
        *pressure =
            (struct backpressure){.state = BACKPRESSURE_ON,
                                  .began_ms = now_ms,
                                  .until_ms = now_ms + BACKPRESSURE_PATIENCE_MS,
                                  .file_bytes = stats->file_bytes};
    }
    return pressure->state == BACKPRESSURE_ON;
}
