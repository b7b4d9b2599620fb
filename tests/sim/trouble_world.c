#include "sim/trouble_world.h"

#include "base/err.h"
#include "cluster/member/condition.h"
#include "cluster/replication/host/sets.h"
#include "sim/check.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    STEP_MS = 10,
    SETTLE_MS = 120 * 1000,
    STEADY_LOOKS = 30,
    SEGMENT_BYTES = TROUBLE_MIB,
    FILL_BATCH = 10,
    WINDOW = 200,
};

/* ---- The writer ---- */

static void
on_replies(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct trouble_world *world = context;
    struct trouble_writer *writer = &world->writer;
    struct buf *input = &writer->input;
    int64_t now_ms = sim_now_ms(world->sim);
    size_t at = 0, size;

    (void)conn;
    ASSERT(bytes.size > 0);
    buf_must_add(input, bytes.data, bytes.size);
    while ((size = sim_reply_size(
                bytes_of(input->data + at, input->used - at))) > 0) {
        if (input->data[at] == '-' && writer->errors++ == 0)
            printf("writer, at %lld ms: %.*s", (long long)now_ms, (int)size,
                   input->data + at);
        writer->answered++;
        at += size;
    }
    memmove(input->data, input->data + at, input->used -= at);
    if (now_ms - writer->heard_ms > writer->longest_ms)
        writer->longest_ms = now_ms - writer->heard_ms;
    writer->heard_ms = now_ms;
}

static void
write_batch(struct trouble_world *world)
{
    struct trouble_writer *writer = &world->writer;
    char key[32], value[LARGE_PAGE_BYTES];
    struct buf out = {0};

    if (writer->sent == writer->answered)
        writer->heard_ms = sim_now_ms(world->sim);
    for (uint32_t i = 0;
         i < writer->batch && writer->sent - writer->answered < writer->window;
         i++) {
        memset(value, 'a' + (int)(writer->sent % 26), writer->page_bytes);
        (void)snprintf(key, sizeof(key), "%s%u", writer->prefix,
                       writer->sent++ % writer->pages);
        sim_command(&out,
                    (struct bytes[]){bytes_str(writer->command), bytes_str(key),
                                     bytes_of(value, writer->page_bytes)},
                    3);
    }
    if (out.used > 0) sim_send(world->sim, writer->conn, buf_bytes(&out));
    buf_deinit(&out);
}

void
trouble_world_write(struct trouble_world *world, uint32_t node, uint32_t batch,
                    uint32_t pages)
{
    struct trouble_writer *writer = &world->writer;

    ASSERT(writer->conn == NULL);
    writer->conn = sim_connect(world->sim, node, 0, world, NULL, on_replies);
    writer->batch = batch;
    writer->pages = pages;
}

void
trouble_world_drain(struct trouble_world *world)
{
    struct trouble_writer *writer = &world->writer;
    int64_t until_ms = sim_now_ms(world->sim) + SETTLE_MS;

    writer->batch = 0;
    while (writer->answered < writer->sent) {
        ASSERT(sim_now_ms(world->sim) < until_ms);
        (void)sim_run_for(world->sim, STEP_MS);
    }
    if (writer->conn != NULL) sim_disconnect(world->sim, writer->conn);
    writer->conn = NULL;
}

void
trouble_world_fill(struct trouble_world *world, uint32_t node, uint32_t pages)
{
    struct trouble_writer *writer = &world->writer;
    int64_t until_ms = sim_now_ms(world->sim) + SETTLE_MS;
    uint32_t end = writer->sent + pages;

    trouble_world_write(world, node, 0, UINT32_MAX);
    while (writer->sent < end) {
        ASSERT(sim_now_ms(world->sim) < until_ms);
        writer->batch = (uint32_t)min_u64(FILL_BATCH, end - writer->sent);
        (void)sim_run_for(world->sim, STEP_MS);
    }
    trouble_world_drain(world);
}

/* ---- The ring ---- */

static void
step(void *context)
{
    struct trouble_world *world = context;
    struct sim *sim = world->sim;

    write_batch(world);
    for (uint32_t i = 0; i < world->config.nodes; i++) {
        const struct ring_view *view;

        if (!sim_is_up(sim, i)) continue;
        view = sim_ring_view(sim, i);
        world->was_on_probation[i] |=
            (ring_view_health(view, view->self) & PEER_PROBATION) != 0;
        world->was_full[i] |=
            sim_log(sim, i) != NULL && !log_may_grow(sim_log(sim, i));
    }
    sim_at(sim, sim_now_ms(sim) + STEP_MS, step, world);
}

bool
trouble_world_settle(struct trouble_world *world)
{
    int64_t until_ms = sim_now_ms(world->sim) + SETTLE_MS;
    char why[120] = "";

    for (uint32_t looks = 0; looks < STEADY_LOOKS;) {
        if (sim_now_ms(world->sim) >= until_ms) {
            printf("not steady: %s\n", why);
            return false;
        }
        (void)sim_run_for(world->sim, 100);
        looks = check_is_steady(world->sim, world->config.nodes, why)
                    ? looks + 1
                    : 0;
    }
    return true;
}

/* Without a tier, the store takes more than maxmemory, as if it compressed the
 * pages. That is how a cache outgrows its disk, and this way costs no CPU. */
void
trouble_world_restart(struct trouble_world *world, uint32_t node)
{
    const struct trouble_config *config = &world->config;
    int64_t limit = (int64_t)1024 * TROUBLE_MIB;

    sim_start(world->sim, node);
    if (config->tier != NULL && config->memory != NULL)
        limit = settings_int(node_shared(sim_node(world->sim, node))->settings,
                             SETTING_MAXMEMORY);
    store_limit(sim_store(world->sim, node), (uint64_t)limit,
                POLICY_ALLKEYS_LRU);
}

void
trouble_world_start(struct trouble_world *world,
                    const struct trouble_config *config)
{
    struct sim *sim;
    bool is_steady;

    *world = (struct trouble_world){
        .config = *config,
        .ring = {.replicas = 3,
                 .write_quorum = config->write_quorum,
                 .datacenters = config->datacenters,
                 .home = config->datacenters > 1 ? "dc1" : NULL,
                 .scope = config->scope,
                 .wan_delay_ms = 20,
                 .started = 1},
        .log = {.policy = LOG_SYNC_EVERYSEC,
                .segment_bytes = SEGMENT_BYTES,
                .task_most_ms = 3},
        .writer = {.command = "SET",
                   .prefix = "page:",
                   .page_bytes = PAGE_BYTES,
                   .window = WINDOW}};
    sim = world->sim = sim_new(&(struct sim_config){
        .seed = config->seed,
        .nodes = config->nodes,
        .workers = config->workers,
        .policy = "allkeys-lru",
        .delay_most_ms = 1,
        .ring = &world->ring,
        .log = config->disk_bytes > 0 ? &world->log : NULL});
    sim_keep_saves_prompt(world->sim);
    if (getenv("SIM_NOISY") != NULL) sim_be_noisy(sim);
    sim_crash(sim, 0, false); /* some settings are read only at the start */
    if (config->memory != NULL)
        sim_set_setting(sim, SETTING_MAXMEMORY, config->memory);
    if (config->tier != NULL)
        sim_set_setting(sim, SETTING_DISK_MAX_BYTES, config->tier);
    for (uint32_t i = 0; i < config->nodes; i++) {
        sim_wipe(sim, i);
        trouble_world_restart(world, i);
        world->meters.nodes[i].file_system_bytes = config->disk_bytes;
    }
    sim_meters_start(&world->meters, sim);
    step(world);
    is_steady = trouble_world_settle(world);
    ASSERT(is_steady);
}

void
trouble_world_end(struct trouble_world *world)
{
    trouble_world_drain(world);
    buf_deinit(&world->writer.input);
    sim_free(world->sim);
}

void
trouble_world_owners(struct trouble_world *world, const char *key,
                     uint32_t owners[SIM_NODES_MAX])
{
    struct sim *sim = world->sim;
    uint32_t slot = store_key(sim_store(sim, 0), 0, bytes_str(key)).slot;
    uint32_t primary = sets_primary(sim_sets(sim, 0), slot), count = 1;
    const struct ring_list *list =
        ring_map_list(ring_view_map(sim_ring_view(sim, 0)), slot);

    for (uint32_t i = 0; i < world->config.nodes; i++) {
        uint32_t number = sim_ring_view(sim, i)->self;

        if (ring_list_owns(list, number))
            owners[number == primary ? 0 : count++] = i;
    }
}

void
trouble_world_narrow(struct trouble_world *world, uint32_t node,
                     int64_t bytes_per_ms)
{
    for (uint32_t i = 0; i < world->config.nodes; i++)
        sim_limit(world->sim, i, node, bytes_per_ms);
}

enum sickness_cause
trouble_world_sickness(struct trouble_world *world, uint32_t node)
{
    return members_condition(sim_members(world->sim, node),
                             sim_ring_view(world->sim, node)->self)
        .cause;
}

uint64_t
trouble_world_evicted(struct trouble_world *world, uint32_t node)
{
    struct store_stats stats;

    store_stats(sim_store(world->sim, node), &stats);
    return stats.evicted;
}
