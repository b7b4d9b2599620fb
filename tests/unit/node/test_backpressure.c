#include "node/storage/backpressure.h"

#include "support/case.h"

enum { STEP_MS = 100, LONG_MS = 20 * BACKPRESSURE_PATIENCE_MS };

struct scene {
    struct backpressure pressure;
    struct log_stats stats;
    int64_t now_ms;
};

/* Stay behind for LONG_MS. Return for how much of it writes were delayed. */
static int64_t
delayed_ms(struct scene *scene, uint64_t segments_each, uint64_t freed_each)
{
    int64_t total = 0;

    for (int64_t ms = 0; ms < LONG_MS; ms += STEP_MS) {
        if (backpressure_step(&scene->pressure, true, &scene->stats,
                              scene->now_ms))
            total += STEP_MS;
        scene->now_ms += STEP_MS;
        scene->stats.cleaned += segments_each;
        scene->stats.file_bytes -= freed_each;
    }
    return total;
}

CASE(backpressure, lasts_while_the_log_shrinks)
{
    struct scene scene = {.stats.file_bytes = 1000};

    cr_expect(backpressure_step(&scene.pressure, true, &scene.stats, 0));
    scene.stats.file_bytes *= 2; /* by entries that were under way */
    cr_expect(delayed_ms(&scene, 1, 1) == LONG_MS);
    cr_expect(not(
        backpressure_step(&scene.pressure, false, &scene.stats, scene.now_ms)));
}

CASE(backpressure, a_stalled_disk_delays_writes_once)
{
    struct scene scene = {.stats.file_bytes = 1000};

    cr_expect(delayed_ms(&scene, 0, 0) == BACKPRESSURE_PATIENCE_MS);
    cr_expect(delayed_ms(&scene, 1, 1) == LONG_MS - STEP_MS);
}

CASE(backpressure, futile_compaction_does_not_stop_the_ring)
{
    struct scene scene = {.stats.file_bytes = 1000};

    cr_expect(delayed_ms(&scene, 1, 0) == LONG_MS / 2);
}
