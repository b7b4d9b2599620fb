#include "sim/meters.h"

#include "node/services/service/api.h"
#include "node/sickness_host.h"
#include "redis/pubsub/hub_state.h"
#include "sim/inside.h"
#include "storage/log/room.h"
#include "storage/store/state.h"
#include "system/os/disk/log_space.h"

enum { SAMPLE_MS = 20, PROGRAM_BYTES = 24 << 20 };

/* A snapshot's files are hard links to segments. */
static struct snapshot_space
snapshot_space(const struct disk *disk)
{
    struct snapshot_space space = {0};

    for (uint32_t i = 0; disk->snapshot != NULL && i < disk->snapshot->count;
         i++) {
        const struct disk_file *file = &disk->snapshot->files[i];

        if (disk->count > 0 && file->id >= disk->files[0].id) {
            space.shared += file->bytes;
        } else {
            space.own += file->bytes;
        }
    }
    return space;
}

/* Return what the log and its snapshot leave of the file system. */
static uint64_t
unlogged_bytes(const struct sim_meters *meters, uint32_t node)
{
    const struct disk *disk = sim_disk(meters->sim, node);
    uint64_t bytes = meters->nodes[node].file_system_bytes;

    bytes -= min_u64(bytes, snapshot_space(disk).own);
    for (uint32_t i = 0; i < disk->count; i++)
        bytes -= min_u64(bytes, disk->files[i].bytes);
    return bytes;
}

uint64_t
sim_meters_free_bytes(const struct sim_meters *meters, uint32_t node)
{
    uint64_t bytes = unlogged_bytes(meters, node);

    return bytes - min_u64(bytes, meters->nodes[node].other_bytes);
}

void
sim_meters_leave_free(struct sim_meters *meters, uint32_t node,
                      uint64_t free_bytes)
{
    uint64_t bytes = unlogged_bytes(meters, node);

    meters->nodes[node].other_bytes = bytes - min_u64(bytes, free_bytes);
}

static void
measure_disk(struct sim_meters *meters, uint32_t node)
{
    struct sim_meter *meter = &meters->nodes[node];
    struct sim *sim = meters->sim;
    struct snapshot_space snapshot;

    if (sim_log(sim, node) == NULL || meter->file_system_bytes == 0) return;
    snapshot = snapshot_space(sim_disk(sim, node));
    sim_disk(sim, node)->room_bytes =
        meter->file_system_bytes - meter->other_bytes - snapshot.own;
    if (sim->now_ms < meter->disk_due_ms && meter->life == sim_life(sim, node))
        return;
    meter->life = sim_life(sim, node);
    meter->disk_due_ms = sim->now_ms + LOG_SPACE_MS;
    log_note_snapshot(sim_log(sim, node), snapshot);
    log_note_free(sim_log(sim, node), sim_meters_free_bytes(meters, node),
                  meter->file_system_bytes);
}

/* The nodes share one heap, so they cannot be measured. */
uint64_t
sim_meters_resident_bytes(const struct sim_meters *meters, uint32_t node)
{
    const struct cmd_shared *shared = node_shared(sim_node(meters->sim, node));
    const struct store *store = shared->store;
    uint64_t bytes = PROGRAM_BYTES + (uint64_t)store_data_bytes(store) +
                     heap_idle_bytes(store->heap) +
                     heap_released_bytes(store->heap);
    struct dlist *link;

    DLIST_FOR(link, &shared->hub->peers)
        bytes += feed_backlog(&PEER_OF(link)->feed);
    return bytes;
}

static void
measure_memory(struct sim_meters *meters, uint32_t node)
{
    struct process_facts *facts =
        &node_shared(sim_node(meters->sim, node))->facts;
    struct sim_meter *meter = &meters->nodes[node];

    if (meter->memory_bytes == 0) return;
    facts->memory_limit_bytes = meter->memory_bytes;
    facts->rss_bytes = sim_meters_resident_bytes(meters, node);
    meter->peak_bytes = max_u64(meter->peak_bytes, facts->rss_bytes);
}

/* A long turn uses the CPU. A pause is noticed when it ends. */
static void
measure(struct sim_meters *meters, uint32_t node)
{
    struct sim_meter *meter = &meters->nodes[node];
    struct sim *sim = meters->sim;

    if (sim_is_paused(sim, node)) {
        if (!sim->nodes[node].is_busy) {
            meter->paused_ms += SAMPLE_MS;
            return;
        }
        node_shared(sim_node(sim, node))->facts.cpu_user_us += SAMPLE_MS * 1000;
    }
    sickness_host_note_cpu(sim_node(sim, node), meter->paused_ms, 0);
    meter->paused_ms = 0;
    measure_disk(meters, node);
    measure_memory(meters, node);
}

static void
measure_all(void *context)
{
    struct sim_meters *meters = context;
    struct sim *sim = meters->sim;

    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        if (sim_is_up(sim, i)) measure(meters, i);
    }
    sim_at(sim, sim->now_ms + SAMPLE_MS, measure_all, meters);
}

void
sim_meters_start(struct sim_meters *meters, struct sim *sim)
{
    meters->sim = sim;
    measure_all(meters);
}
