/*
 * A node's log: what os/ does with files and a thread, here with a disk in
 * memory (support/disk.h) and one event for each task. A crash keeps what the
 * disk keeps; the next life reads it back before it answers anybody.
 */
#include "sim/inside.h"

#include "base/hash.h"
#include "base/memory.h"
#include "node/storage/disk_limit.h"
#include "node/storage/log.h"
#include "storage/log/inside.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/set_recovery.h"

#include <errno.h>

static struct sim_log_state *
state_of(struct sim *sim, uint32_t node)
{
    return &sim->nodes[node].log;
}

/* Without maxmemory, no value would leave memory. */
static bool
has_tier(const struct sim_node *node)
{
    return settings_int(node->settings, SETTING_DISK_MAX_BYTES) > 0 &&
           settings_int(node->settings, SETTING_MAXMEMORY) > 0;
}

/* ---- the thread ---- */

static void
push(struct sim *sim, uint32_t node, int64_t at_ms)
{
    struct sim_log_state *state = state_of(sim, node);

    if (state->wake_ms > sim->now_ms && state->wake_ms <= at_ms) return;
    state->wake_ms = at_ms;
    inside_push(
        sim, (struct event){.at_ms = at_ms, .type = EVENT_LOG, .node = node});
}

/* Now and then the disk is in trouble for a while. */
static void
roll_trouble(struct sim *sim, struct sim_log_state *state)
{
    const struct sim_log *config = sim->config.log;
    int *errors = state->disk->errors;

    if (config->trouble_one_in == 0) return;
    if (rng_below(&sim->rng, config->trouble_one_in) != 0) return;
    errors[LOG_TASK_MAKE] = rng_below(&sim->rng, 3) == 0 ? ENOSPC : 0;
    errors[LOG_TASK_SYNC] = rng_below(&sim->rng, 5) == 0 ? EIO : 0;
    errors[LOG_TASK_REMOVE] = rng_below(&sim->rng, 5) == 0 ? EIO : 0;
    errors[LOG_TASK_OPEN] = rng_below(&sim->rng, 5) == 0 ? EMFILE : 0;
}

static void
begin_task(struct sim *sim, uint32_t node)
{
    struct sim_log_state *state = state_of(sim, node);
    uint64_t most = (uint64_t)sim->config.log->task_most_ms;

    log_next(state->log, sim->now_ms, &state->task);
    if (state->task.kind == LOG_TASK_WAIT) {
        push(sim, node, state->task.until_ms);
        return;
    }
    state->is_busy = true;
    push(sim, node, sim->now_ms + (int64_t)rng_below(&sim->rng, most + 1));
}

uint64_t
log_node_digest(struct sim *sim, uint32_t node)
{
    struct store *store = sim_store(sim, node);
    uint64_t sum = 0;
    uint32_t slot;

    for (slot = 0; slot < store_slot_count(store); slot++)
        sum = hash_mix(sum, store_digest(store, slot));
    return sum;
}

static void
end_load(struct sim *sim, uint32_t index)
{
    struct sim_log_state *state = state_of(sim, index);
    const struct sim_log *config = sim->config.log;
    struct node *node = sim->nodes[index].node;
    struct log_config size = {.segment_bytes = config->segment_bytes};

    ASSERT(log_node_digest(sim, index) == state->digests);
    if (has_tier(&sim->nodes[index]))
        disk_limit_size_log(sim->nodes[index].settings, 0, 0, &size);
    state->log = disk_log(state->disk, size.segment_bytes, config->policy);
    state->log->wait_bytes = size.wait_bytes; /* limits the spare segments */
    if (state->sets != NULL)
        node_order_log(node, state->log, state->sets, sim_wall_ms(sim, index));
    state->sets = NULL;
    (void)disk_work(state->disk, state->log, sim->now_ms);
    state->is_loading = state->is_busy = false;
    state->wake_ms = 0;
    node_set_log(node, state->log, false);
    node_end_load(node);
    push(sim, index, sim->now_ms);
}

/* The log was applied at the start. Only its progress is played out. */
static void
continue_load(struct sim *sim, uint32_t index)
{
    enum { STEP_MS = 1000, BYTES_PER_MS = 100 * 1000 };
    struct sim_log_state *state = state_of(sim, index);
    struct load_facts *facts = &node_shared(sim->nodes[index].node)->loading;
    int64_t done_ms = sim->now_ms - state->load_began_ms;
    int64_t left_ms = state->load_ms - done_ms;

    if (left_ms <= 0) {
        end_load(sim, index);
        return;
    }
    facts->total_bytes = (uint64_t)state->load_ms * BYTES_PER_MS;
    facts->loaded_bytes = (uint64_t)done_ms * BYTES_PER_MS;
    push(sim, index, sim->now_ms + (left_ms < STEP_MS ? left_ms : STEP_MS));
}

void
log_node_event(struct sim *sim, uint32_t node)
{
    struct sim_log_state *state = state_of(sim, node);

    if (sim->now_ms < state->wake_ms) return;
    if (state->is_loading) continue_load(sim, node);
    if (state->log == NULL) return;
    state->wake_ms = 0;
    if (state->is_busy) {
        roll_trouble(sim, state);
        log_done(state->log, &state->task,
                 disk_carry_out(state->disk, &state->task), sim->now_ms);
        state->is_busy = false;
        node_log_moved(sim->nodes[node].node);
    }
    begin_task(sim, node);
}

void
log_node_kick(struct sim *sim, uint32_t node)
{
    if (!state_of(sim, node)->is_busy) push(sim, node, sim->now_ms);
}

/* ---- lives ---- */

static void
load_frame(void *self, const struct log_reader *reader,
           const struct log_frame *frame)
{
    struct sim_node *node = self;
    struct store *store = node_shared(node->node)->store;

    if (node->log.sets != NULL &&
        !set_recovery_read(node->log.sets, reader, frame))
        return;
    if (recovery_wants(store, &node->log.load, frame)) {
        recovery_apply(
            store, &node->log.load, reader, frame,
            node_past_ms(node->node, sim_wall_ms(node->sim, node->index)));
    }
}

static void
find_prefix(struct sim_log_state *state)
{
    const struct disk *disk = state->disk;

    state->sets = mem_must_zero(sizeof(*state->sets));
    state->sets->prefix.boot = state->reboots + 1;
    for (uint32_t i = 0; i < disk->count; i++) {
        log_prefix_scan(&state->sets->prefix, disk->files[i].id,
                        bytes_of(disk->files[i].memory, disk->files[i].bytes));
    }
    log_prefix_finish(&state->sets->prefix);
}

void
log_node_start(struct sim *sim, uint32_t index)
{
    struct sim_node *node = &sim->nodes[index];
    struct sim_log_state *state = &node->log;
    const struct sim_log *config = sim->config.log;

    if (config == NULL) return;
    if (state->disk == NULL) state->disk = disk_new(rng_next(&sim->rng));
    disk_start(state->disk);
    if (has_tier(node))
        disk_tier_attach(sim_store(sim, index),
                         &(struct disk_tier_io){.read = disk_read_place,
                                                .self = state->disk});
    node_begin_load(node->node);
    state->load = (struct recovery){.parts = 1};
    if (sim_sets(sim, index) != NULL) find_prefix(state);
    disk_read(state->disk, &state->found, load_frame, node);
    if (state->sets != NULL) set_recovery_finish(state->sets);
    recovery_deinit(&state->load);
    ASSERT(state->load.unknown == 0);
    state->digests = log_node_digest(sim, index);
    state->is_loading = true;
    state->wake_ms = 0;
    state->load_began_ms = sim->now_ms;
    state->load_ms = state->next_load_ms;
    state->next_load_ms = 0;
    if (state->load_ms == 0 && config->load_most_ms != 0)
        state->load_ms =
            config->load_most_ms / 2 +
            (int64_t)rng_below(&sim->rng, (uint64_t)config->load_most_ms / 2);
    continue_load(sim, index);
}

void
sim_start_slowly(struct sim *sim, uint32_t node, int64_t load_ms)
{
    ASSERT(sim->config.log != NULL && load_ms > 0);
    state_of(sim, node)->next_load_ms = load_ms;
    sim_start(sim, node);
}

void
log_node_close(struct sim *sim, uint32_t node)
{
    struct sim_log_state *state = state_of(sim, node);

    if (state->log == NULL) return;
    if (state->is_busy)
        log_done(state->log, &state->task,
                 disk_carry_out(state->disk, &state->task), sim->now_ms);
    state->is_busy = false;
    node_set_log(sim->nodes[node].node, NULL, false);
    log_close(state->log);
    (void)disk_work(state->disk, state->log, sim->now_ms);
}

void
log_node_crash(struct sim *sim, uint32_t node, bool has_lost_power)
{
    struct sim_log_state *state = state_of(sim, node);

    state->is_loading = false;
    state->reboots += has_lost_power;
    if (state->sets != NULL) set_recovery_deinit(state->sets);
    mem_free(state->sets);
    state->sets = NULL;
    if (state->log == NULL) return;
    state->synced = log_synced(state->log);
    log_stats(state->log, &state->stats);
    disk_crash(state->disk, has_lost_power);
}

void
log_node_forget(struct sim *sim, uint32_t node)
{
    struct sim_log_state *state = state_of(sim, node);

    log_free(state->log);
    state->log = NULL;
}

void
log_node_wipe(struct sim *sim, uint32_t node)
{
    struct sim_log_state *state = state_of(sim, node);

    disk_free(state->disk);
    state->disk = NULL;
    sim->nodes[node].losses++;
}

struct log *
sim_log(struct sim *sim, uint32_t node)
{
    return state_of(sim, node)->log;
}

struct disk *
sim_disk(struct sim *sim, uint32_t node)
{
    return state_of(sim, node)->disk;
}

uint64_t
sim_log_synced(struct sim *sim, uint32_t node, struct log_stats *stats)
{
    *stats = state_of(sim, node)->stats;
    return state_of(sim, node)->synced;
}
