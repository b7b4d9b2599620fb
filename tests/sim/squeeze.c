#include "sim/squeeze.h"

#include "storage/store/state.h"

/* The nodes stay just above the seven eighths at which they shed. */
void
squeeze_memory(struct sim *sim, uint32_t nodes, int64_t max_bytes, int64_t ms)
{
    int64_t ballast[32] = {0};

    for (; ms > 0; ms -= 100) {
        for (uint32_t node = 0; node < nodes; node++) {
            if (!sim_is_up(sim, node)) continue;
            ballast[node] =
                max_bytes / 100 * 92 - store_used_bytes(sim_store(sim, node));
            sim_store(sim, node)->table_bytes += ballast[node];
        }
        (void)sim_run_for(sim, 100);
        for (uint32_t node = 0; node < nodes; node++) {
            if (sim_is_up(sim, node))
                sim_store(sim, node)->table_bytes -= ballast[node];
        }
    }
}
