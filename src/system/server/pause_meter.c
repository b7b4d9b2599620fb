#include "system/server/pause_meter.h"

#include "base/memory.h"
#include "node/sickness_host.h"
#include "system/os/process/cgroup.h"
#include "system/os/process/clock.h"
#include "system/os/threads/chore.h"

#include <stdatomic.h>

enum {
    SLEEP_MS = 30,   /* well below a quota's usual period of 100 ms */
    JITTER_MS = 20,  /* a crowded scheduler causes shorter delays */
    QUOTA_MS = 2000, /* a quota can change while the process runs */
    CALM_QUOTA_MS = 20 * 1000,
};

struct pause_meter {
    struct node *node;
    struct chore *chore;
    _Atomic bool is_over;
};

static void
measure(void *self)
{
    struct pause_meter *meter = self;
    uint64_t cores = UINT64_MAX;
    int64_t read_ms = -CALM_QUOTA_MS;

    while (!meter->is_over) {
        int64_t start_ms = clock_mono_ms(), late_ms;

        clock_rest(SLEEP_MS * 1000);
        late_ms = clock_mono_ms() - start_ms - SLEEP_MS;
        if (late_ms < JITTER_MS) late_ms = 0;
        if (start_ms >= read_ms + (late_ms > 0 ? QUOTA_MS : CALM_QUOTA_MS)) {
            read_ms = start_ms;
            cores = cgroup_read("/proc/self/cgroup", "/sys/fs/cgroup").cores;
        }
        sickness_host_note_cpu(meter->node, (uint64_t)late_ms,
                               cores > UINT32_MAX ? 0 : (uint32_t)cores);
    }
}

struct pause_meter *
pause_meter_start(struct node *node)
{
    struct pause_meter *meter = mem_must_zero(sizeof(*meter));

    meter->node = node;
    meter->chore = chore_new(measure, meter);
    if (meter->chore == NULL) {
        mem_free(meter);
        return NULL;
    }
    chore_ask(meter->chore);
    return meter;
}

void
pause_meter_stop(struct pause_meter *meter)
{
    if (meter == NULL) return;
    meter->is_over = true;
    chore_free(meter->chore);
    mem_free(meter);
}
