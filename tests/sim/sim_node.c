/*
 * One node's life in the world: started with the files of its last life, or
 * none; crashed, paused; its clock; what it asks of its loop.
 */
#include "sim/inside.h"

#include "base/err.h"
#include "base/memory.h"
#include "bus/busy.h"
#include "cluster/replication/host/state.h"
#include "cluster/topology/weights.h"
#include "config/derived.h"
#include "coord/waits.h"
#include "node/inside.h"
#include "node/services/settings/state.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/training.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- its effects ---- */

static bool
effect_post(void *self, uint32_t from, uint32_t to, struct message *message)
{
    struct sim_node *node = self;
    struct sim *sim = node->sim;
    uint64_t most_ms = (uint64_t)sim->config.rouse_most_ms;

    (void)from;
    inside_push(sim, (struct event){
                         .at_ms = sim->now_ms +
                                  (int64_t)rng_below(&sim->rng, most_ms + 1),
                         .type = EVENT_MESSAGE,
                         .node = node->index,
                         .worker = to,
                         .message = message,
                     });
    return true;
}

static void
effect_wake(void *self, uint32_t worker, struct session *session)
{
    struct sim_node *node = self;
    struct sim_conn *conn = session->loop_data;

    if (conn == NULL || node->is_crashing) return;
    inside_push(node->sim, (struct event){.at_ms = node->sim->now_ms,
                                          .type = EVENT_WAKE,
                                          .node = node->index,
                                          .worker = worker,
                                          .conn_id = conn->id});
}

static void
effect_shutdown(void *self)
{
    struct sim_node *node = self;

    node->is_down = true;
}

static const char *
effect_config_rewrite(void *self)
{
    (void)self;
    return NULL;
}

static void
effect_config_changed(void *self, enum setting id)
{
    struct sim_node *node = self;

    node->is_set_by_command[id] = true;
}

static void
effect_bus_connect(void *self, uint32_t worker, struct link *link,
                   const char *host, uint16_t port)
{
    struct sim_node *node = self;

    if (!node->is_crashing)
        net_connect(node->sim, node->index, worker, link, host, port);
}

static void
effect_bus_wake(void *self, uint32_t worker, struct link *link)
{
    struct sim_node *node = self;

    if (!node->is_crashing) net_wake(node->sim, node->index, worker, link);
}

static bool
effect_save(void *self, enum node_file file, struct bytes bytes)
{
    struct sim_node *node = self;

    if (node->is_crashing) return false;
    ASSERT((uint32_t)file < FILES);
    node->files[file].used = 0;
    buf_must_add(&node->files[file], bytes.data, bytes.size);
    return true;
}

void
sim_keep_saves_prompt(struct sim *sim)
{
    sim->has_prompt_saves = true;
}

/* A disk that takes seconds now and then. */
static void
effect_save_soon(void *self)
{
    struct sim_node *node = self;
    struct sim *sim = node->sim;
    uint64_t most_ms =
        rng_below(&sim->rng, 16) == 0 && !sim->has_prompt_saves ? 6000 : 20;

    if (node->is_crashing) return;
    inside_push(sim,
                (struct event){.at_ms = sim->now_ms +
                                        (int64_t)rng_below(&sim->rng, most_ms),
                               .type = EVENT_SAVE,
                               .node = node->index});
}

static void
effect_random(void *self, void *out, size_t size)
{
    struct sim_node *node = self;
    uint8_t *at = out;

    while (size-- > 0)
        *at++ = (uint8_t)rng_next(&node->sim->rng);
}

static void
effect_log(void *self, const char *line)
{
    struct sim_node *node = self;

    sim_trace_add(node->sim, bytes_str(line));
    if (node->sim->is_noisy) {
        printf("%8lld ms  node %u: %s\n", (long long)node->sim->now_ms,
               node->index, line);
    }
}

/* Only stories have values on disk, and theirs are lost. */
static void
effect_read(void *self, uint32_t worker, struct value_read *read)
{
    struct sim_node *node = self;
    struct sim *sim = node->sim;

    inside_push(sim, (struct event){.at_ms = sim->now_ms +
                                             (int64_t)rng_below(&sim->rng, 9),
                                    .type = EVENT_FETCHED,
                                    .node = node->index,
                                    .worker = worker,
                                    .context = read});
}

static void
effect_log_kick(void *self)
{
    struct sim_node *node = self;

    if (!node->is_crashing) log_node_kick(node->sim, node->index);
}

static int64_t
lease_clock_us(const struct sim_node *node)
{
    int64_t ms = node->sim->now_ms - node->lease_clock.from_ms;

    return node->lease_clock.us +
           (ms > 0 ? ms * (1000000 + node->lease_clock.drift_ppm) / 1000 : 0);
}

/* No two nodes' clocks have the same origin. */
static int64_t
effect_lease_clock(void *self)
{
    const struct sim_node *node = self;

    return (node->index + 1) * INT64_C(100000) + lease_clock_us(node) / 1000;
}

void
sim_lease_clock(struct sim *sim, uint32_t index, int64_t from_ms,
                int64_t drift_ppm)
{
    struct sim_node *node = &sim->nodes[index];

    node->lease_clock.us = lease_clock_us(node);
    node->lease_clock.from_ms = from_ms;
    node->lease_clock.drift_ppm = drift_ppm;
}

/* ---- settings ---- */

static void
set(struct settings *settings, enum setting id, const char *value)
{
    char why[SETTING_WHY_BYTES];
    struct bytes arg = bytes_str(value);

    if (settings_set(settings, id, &arg, 1, why) != ERR_OK) {
        fprintf(stderr, "setting %s: %s\n", value, why);
        abort();
    }
}

void
sim_set_setting(struct sim *sim, enum setting id, const char *value)
{
    uint32_t i, count = sim->net != NULL ? sim->config.nodes : 1;

    for (i = 0; i < count; i++) {
        set(sim->nodes[i].settings, id, value);
        sim->nodes[i].is_set_by_command[id] = false;
    }
}

/* Settings outlive the process, as if its file were rewritten. A ring-wide
 * value that no tick has published must not: one node's file would differ from
 * the others', which only an operator can correct. */
static void
lose_unpublished_settings(struct sim_node *node)
{
    uint32_t row = 0;

    if (node->node->ring == NULL) return;
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        const char *agreed;

        if (settings_scope(id) != FOR_RING) continue;
        agreed = ring_settings(node->node->ring)->agreed.text[row++];
        if (!node->is_set_by_command[id]) continue;
        node->is_set_by_command[id] = false;
        if (agreed[0] != '\0') {
            set(node->settings, id, agreed);
        } else if (settings_can_derive(id)) {
            settings_unset(node->settings, id);
        }
    }
}

static void
set_named(struct settings *settings, const char *name, const char *value)
{
    int id = settings_find(bytes_str(name));

    if (id >= 0) set(settings, (enum setting)id, value);
}

static void
set_from_ring(struct sim_node *node, const struct sim_ring *ring)
{
    char text[16];

    (void)snprintf(text, sizeof(text), "%u", ring->replicas);
    set_named(node->settings, "replicas", ring->is_auto ? "auto" : text);
    (void)snprintf(text, sizeof(text), "%u", ring->read_quorum);
    /* Naming the default would turn read leases off. Some large seeds do. */
    if (ring->read_quorum != 0 &&
        (ring->read_quorum != 2 || ring->replicas != 3 || ring->is_strict ||
         node->sim->config.seed / 1000000 % 4 == 3))
        set_named(node->settings, "read-quorum", text);
    (void)snprintf(text, sizeof(text), "%u", ring->write_quorum);
    if (ring->write_quorum != 0)
        set_named(node->settings, "write-quorum", text);
    set_named(node->settings, "quorum-mode",
              ring->is_strict ? "strict" : "sloppy");
    set_named(node->settings, "conflict-policy",
              ring->keeps_siblings ? "siblings" : "lww");
    if (ring->scope != NULL) set_named(node->settings, "scope", ring->scope);
    if (ring->home != NULL)
        set_named(node->settings, "home-datacenter", ring->home);
    if (ring->only_home_votes)
        set_named(node->settings, "only-home-votes", "yes");
}

static void
set_datacenters(const struct sim_node *node, struct member_config *member)
{
    const struct sim_ring *ring = node->sim->config.ring;
    char name[16];
    uint32_t i;

    for (i = 0; i < ring->datacenters; i++) {
        (void)snprintf(name, sizeof(name), "dc%u", i + 1);
        member->replicas.dcs[i].dc = ring_name_hash(bytes_str(name));
        member->replicas.dcs[i].count = ring->replicas;
        if (node->index % ring->datacenters == i)
            (void)snprintf(member->facts.dc, sizeof(member->facts.dc), "%s",
                           name);
    }
    member->replicas.is_auto = ring->is_auto;
    member->replicas.dc_count = ring->datacenters;
    member->replicas.count =
        ring->replicas * (uint32_t)max_u64(ring->datacenters, 1);
}

/* ---- life ---- */

/* Between -most and most. */
static int64_t
either_way(struct rng *rng, int64_t most)
{
    return (int64_t)rng_below(rng, (uint64_t)most * 2 + 1) - most;
}

void
inside_node_init(struct sim *sim, uint32_t index)
{
    struct sim_node *node = &sim->nodes[index];
    const struct sim_ring *ring = sim->config.ring;
    uint32_t i;

    node->sim = sim;
    node->index = index;
    node->settings = settings_new();
    if (ring == NULL) {
        memcpy(node->hash_seed, (uint8_t[]){1, 2, 3}, 3);
        return;
    }
    set_from_ring(node, ring);
    for (i = 0; i < sizeof(node->hash_seed); i++)
        node->hash_seed[i] = (uint8_t)rng_next(&sim->rng);
    node->offset_ms = either_way(&sim->rng, ring->clock_offset_ms);
    node->drift_ppm = either_way(&sim->rng, ring->drift_ppm);
}

static double
weight_of(const struct sim_node *node)
{
    double set = settings_decimal(node->settings, SETTING_RING_WEIGHT);

    if (set > 0) return set;
    return weights_derive(
        (uint64_t)settings_int(node->settings, SETTING_MAXMEMORY),
        node->sim->config.workers);
}

/* The ring as this node's configuration and files have it. */
static void
ring_config(struct sim_node *node, struct node_ring *out)
{
    const struct sim_ring *ring = node->sim->config.ring;
    struct member_config *member = &out->member;
    struct sim *sim = node->sim;
    uint32_t i, seeds = ring->seeds > 0 ? ring->seeds : sim->config.nodes;

    if (!node->has_id) {
        effect_random(node, node->id.bytes, NODE_ID_BYTES);
        node->has_id = true;
    }
    member->self = node->id;
    member->incarnation = (uint64_t)sim_wall_ms(sim, node->index);
    memcpy(member->hash_seed, node->hash_seed, sizeof(node->hash_seed));
    (void)snprintf(member->facts.host, sizeof(member->facts.host), "node%u",
                   node->index);
    member->facts.port = 6379;
    member->facts.bus_port = BUS_PORT;
    (void)snprintf(member->facts.dc, sizeof(member->facts.dc), "dc1");
    (void)snprintf(member->facts.rack, sizeof(member->facts.rack), "rack%u",
                   ring->racks != 0 ? node->index % ring->racks : node->index);
    (void)snprintf(member->facts.version, sizeof(member->facts.version), "1");
    member->facts.weight = ring->derives_weights ? weight_of(node) : 1;
    member->facts.workers = sim->config.workers;
    member->vnodes = ring->vnodes;
    member->frees_at_once = ring->frees_numbers;
    member->slot_count = sim->config.slots;
    set_datacenters(node, member);
    for (i = 0; i < seeds; i++) {
        (void)snprintf(member->seeds[i].host, sizeof(member->seeds[i].host),
                       "node%u", i);
        member->seeds[i].port = BUS_PORT;
    }
    member->seed_count = seeds;
    member->node_timeout_ms = 3000;
    member->rng_seed = rng_next(&sim->rng);
    member->saved = buf_bytes(&node->files[NODE_FILE_MEMBERS]);
    (void)snprintf(out->link.name, sizeof(out->link.name), "sim");
    memcpy(out->link.secret, "secret", 6);
    out->link.secret_bytes = 6;
    out->link.self = node->id;
    out->repair_ms = ring->repair_ms;
    out->now_ms = sim->now_ms;
    out->stopped = buf_bytes(&node->files[NODE_FILE_STOPPED]);
    out->debts = buf_bytes(&node->files[NODE_FILE_DEBTS]);
    if (node->files[NODE_FILE_LEAD].used > 0)
        out->lead_ms = bytes_little(node->files[NODE_FILE_LEAD].data, 8);
    if (node->files[NODE_FILE_CEILING].used == sizeof(out->ceiling.bits)) {
        memcpy(&out->ceiling.bits, node->files[NODE_FILE_CEILING].data,
               sizeof(out->ceiling.bits));
    }
}

void
sim_start(struct sim *sim, uint32_t index)
{
    struct sim_node *node = &sim->nodes[index];
    struct node_ring *ring = NULL;
    struct node_config config = {
        .worker_count = sim->config.workers,
        .settings = node->settings,
        .catalog = buf_bytes(&node->files[NODE_FILE_CATALOG]),
        .store = {.slot_count = sim->config.slots,
                  .node = sim->net != NULL ? 1 : index + 1,
                  .rng_seed = rng_next(&sim->rng),
                  .is_single = sim->config.workers == 1},
        .effects = {.post = effect_post,
                    .wake = effect_wake,
                    .shutdown = effect_shutdown,
                    .config_rewrite = effect_config_rewrite,
                    .config_changed = effect_config_changed,
                    .bus_connect = effect_bus_connect,
                    .bus_wake = effect_bus_wake,
                    .save = effect_save,
                    .save_soon = effect_save_soon,
                    .random = effect_random,
                    .lease_clock_ms = effect_lease_clock,
                    .log = effect_log,
                    .read = effect_read,
                    .log_kick = effect_log_kick,
                    .self = node},
    };
    uint32_t worker;

    ASSERT(node->node == NULL);
    node->life++;
    node->missed_ms = 0;
    node->is_lost = false;
    memcpy(config.store.hash_seed, node->hash_seed, sizeof(node->hash_seed));
    if (sim->net != NULL) {
        ring = mem_must_zero(sizeof(*ring));
        ring_config(node, ring);
        config.ring = ring;
    } else if (node->life == 1) { /* see the log's README for what goes back */
        node->offset_ms = (int64_t)rng_below(&sim->rng, 1000) - 500;
    }
    config.store.wall_ms = sim_wall_ms(sim, index);
    node->node = node_new(&config);
    mem_free(ring);
    if (node->node == NULL) abort();
    if (sim->config.compresses && (index + node->life) % 3 != 0) {
        compression_force(node->node->shared.store);
        training_start(node->node->shared.store, NULL, NULL);
        training_force(node->node->shared.store);
    }
    if (sim->net != NULL && sim->config.ring->lean_least > 0)
        node->node->ring->view->lean_least = sim->config.ring->lean_least;
    /* Only a node's first run founds a ring at the highest level. If that is
     * denied, the ring raises itself to the floor. */
    if (sim->net != NULL && sim->config.ring->has_level_12 && sim->events == 0)
        node->node->ring->is_first_run = false;
    node_await_ceiling(node->node, sim->now_ms, config.store.wall_ms);
    log_node_start(sim, index);
    for (worker = 0; worker < sim->config.workers; worker++) {
        int64_t late_ms = (int64_t)rng_below(&sim->rng, TICK_MS);

        node->workers[worker].deadline_ms = 0;
        inside_push(sim, (struct event){.at_ms = sim->now_ms + late_ms,
                                        .type = EVENT_TICK,
                                        .node = index,
                                        .worker = worker});
    }
}

/* For every-wait. */
static void
record_waits(const struct node *node)
{
    const char *path = getenv("SIM_WAITS");
    FILE *file = path != NULL ? fopen(path, "a") : NULL;

    if (file == NULL) return;
    for (enum wait_reason reason = 0; reason < WAIT_REASON_COUNT; reason++) {
        bool is_reached = false;

        for (uint32_t i = 0; i < node->worker_count; i++) {
            const struct coord *coord = node->workers[i].coord;

            is_reached |= coord != NULL && coord->stats.waits[reason].count > 0;
        }
        (void)fprintf(file, "%s %d\n", waits_name(reason), is_reached);
    }
    (void)fclose(file);
}

static void
end(struct sim *sim, uint32_t index, bool silent)
{
    struct sim_node *node = &sim->nodes[index];
    uint32_t i;

    if (node->node == NULL) return;
    sim->turn.is_open = false;
    node->is_crashing = true;
    log_node_crash(sim, index, silent);
    sim_finish_turns(sim, index); /* only to free their memory */
    inside_close_all(sim, index, silent);
    if (sim->net != NULL) net_node_gone(sim, index, silent);
    record_waits(node->node);
    lose_unpublished_settings(node);
    node_free(node->node);
    node->node = NULL;
    log_node_forget(sim, index);
    sim->turn.is_open = false;
    node->is_crashing = false;
    node->is_busy = false;
    for (i = 0; i < WORKERS_MAX; i++) {
        node->workers[i].woken_count = 0;
        node->workers[i].busy_ms = 0;
    }
}

void
sim_crash(struct sim *sim, uint32_t index, bool silent)
{
    const struct sim_log *log = sim->config.log;

    end(sim, index, silent);
    sim->nodes[index].losses +=
        log == NULL || (silent && log->policy != LOG_SYNC_ALWAYS);
    sim->nodes[index].is_lost = silent;
    sim->nodes[index].paused_until_ms = 0;
}

void
sim_exit(struct sim *sim, uint32_t index)
{
    sim_finish_turns(sim, index);
    log_node_close(sim, index);
    node_stopped(sim->nodes[index].node);
    sim_crash(sim, index, false);
}

void
inside_node_deinit(struct sim *sim, uint32_t index)
{
    struct sim_node *node = &sim->nodes[index];
    uint32_t i;

    end(sim, index, true);
    log_node_wipe(sim, index);
    settings_free(node->settings);
    for (i = 0; i < FILES; i++)
        buf_deinit(&node->files[i]);
    for (i = 0; i < WORKERS_MAX; i++)
        mem_free(node->workers[i].woken);
}

bool
sim_is_up(const struct sim *sim, uint32_t index)
{
    return sim->nodes[index].node != NULL;
}

uint64_t
sim_life(const struct sim *sim, uint32_t index)
{
    return sim->nodes[index].life;
}

uint64_t
sim_losses(const struct sim *sim, uint32_t index)
{
    return sim->nodes[index].losses;
}

void
sim_wipe(struct sim *sim, uint32_t index)
{
    struct sim_node *node = &sim->nodes[index];
    uint32_t i;

    ASSERT(node->node == NULL);
    log_node_wipe(sim, index);
    node->has_id = false;
    for (i = 0; i < FILES; i++)
        node->files[i].used = 0;
}

struct sim_files {
    struct node_id id;
    bool has_id;
    struct buf files[FILES]; /* owned */
    struct disk *disk;       /* owned; NULL: none */
    uint64_t reboots;
};

struct sim_files *
sim_take_files(struct sim *sim, uint32_t index)
{
    struct sim_files *taken = mem_must_zero(sizeof(*taken));
    struct sim_node *node = &sim->nodes[index];

    taken->id = node->id;
    taken->has_id = node->has_id;
    memcpy(taken->files, node->files, sizeof(node->files));
    memset(node->files, 0, sizeof(node->files));
    taken->disk = node->log.disk;
    taken->reboots = node->log.reboots;
    node->log.disk = NULL;
    sim_wipe(sim, index);
    return taken;
}

void
sim_put_files(struct sim *sim, uint32_t index, struct sim_files *files)
{
    struct sim_node *node = &sim->nodes[index];

    sim_wipe(sim, index);
    node->id = files->id;
    node->has_id = files->has_id;
    for (uint32_t i = 0; i < FILES; i++) {
        buf_deinit(&node->files[i]);
        node->files[i] = files->files[i];
    }
    node->log.disk = files->disk;
    node->log.reboots = files->reboots;
    mem_free(files);
}

struct bytes
sim_file(const struct sim *sim, uint32_t index, enum node_file file)
{
    return buf_bytes(&sim->nodes[index].files[file]);
}

void
sim_copy(struct sim *sim, uint32_t from, uint32_t to)
{
    const struct sim_node *source = &sim->nodes[from];
    struct sim_node *target = &sim->nodes[to];
    uint32_t i;

    ASSERT(target->node == NULL);
    target->id = source->id;
    target->has_id = source->has_id;
    memcpy(target->hash_seed, source->hash_seed, sizeof(target->hash_seed));
    for (i = 0; i < FILES; i++) {
        target->files[i].used = 0;
        buf_must_add(&target->files[i], source->files[i].data,
                     source->files[i].used);
    }
}

void
sim_pause(struct sim *sim, uint32_t index, int64_t until_ms)
{
    sim->nodes[index].paused_until_ms = until_ms;
    sim->nodes[index].is_busy = false;
}

static void
watchdog_round(void *context)
{
    struct sim_node *node = context;
    struct sim *sim = node->sim;
    uint32_t i;

    if (!node->is_busy || sim->now_ms != node->watchdog_ms ||
        !sim_is_paused(sim, node->index) ||
        sim->now_ms - node->busy.from_ms >= BUSY_STUCK_MS)
        return;
    if (sim->net != NULL)
        net_answer_busy(sim, node->index, UINT32_MAX, node->busy);
    for (i = 0; i < sim->config.workers; i++)
        node->workers[i].busy_ms += BUSY_ROUND_MS;
    node->watchdog_ms += BUSY_ROUND_MS;
    sim_at(sim, node->watchdog_ms, watchdog_round, node);
}

void
sim_busy(struct sim *sim, uint32_t index, int64_t until_ms)
{
    struct sim_node *node = &sim->nodes[index];
    bool is_same_turn = node->is_busy && sim_is_paused(sim, index);

    if (node->node == NULL) return;
    sim_finish_turns(sim, index);
    node->paused_until_ms = until_ms;
    if (is_same_turn) return;
    node->is_busy = true;
    node->busy.from_ms = sim->now_ms;
    node->busy.wall_ms = sim_wall_ms(sim, index);
    node->watchdog_ms = sim->now_ms + BUSY_ROUND_MS;
    sim_at(sim, node->watchdog_ms, watchdog_round, node);
}

bool
sim_is_paused(const struct sim *sim, uint32_t index)
{
    return sim->nodes[index].paused_until_ms > sim->now_ms;
}

void
sim_clock_jump(struct sim *sim, uint32_t index, int64_t by_ms)
{
    sim->nodes[index].offset_ms += by_ms;
}

void
sim_tolerate_skew(struct sim *sim, uint32_t index, int64_t ms)
{
    sim->nodes[index].node->ring->time.clock.skew_ms = ms;
}

void
sim_suspend(struct sim *sim, uint32_t index, int64_t until_ms, bool is_hidden)
{
    sim_finish_turns(sim, index);
    sim_pause(sim, index, until_ms);
    sim->nodes[index].missed_ms += until_ms - sim->now_ms;
    if (is_hidden) sim_lease_clock(sim, index, until_ms, 0);
}

int64_t
sim_true_ms(const struct sim *sim)
{
    return START_WALL_MS + sim->now_ms;
}

int64_t
sim_wall_ms(const struct sim *sim, uint32_t index)
{
    const struct sim_node *node = &sim->nodes[index];
    int64_t host_ms = sim_host_ms(sim, index);

    if (node->node == NULL) return host_ms;
    return (int64_t)node_wall_us(node->node, sim->now_ms - node->missed_ms,
                                 (uint64_t)host_ms * 1000) /
           1000;
}

int64_t
sim_host_ms(const struct sim *sim, uint32_t index)
{
    const struct sim_node *node = &sim->nodes[index];

    return sim_true_ms(sim) + node->offset_ms +
           sim->now_ms * node->drift_ppm / 1000000;
}

/* ---- what is inside ---- */

struct node *
sim_node(struct sim *sim, uint32_t index)
{
    return sim->nodes[index].node;
}

struct store *
sim_store(struct sim *sim, uint32_t index)
{
    return node_shared(sim->nodes[index].node)->store;
}

struct ring_view *
sim_ring_view(struct sim *sim, uint32_t index)
{
    struct node *node = sim->nodes[index].node;

    return node->ring != NULL ? node->ring->view : NULL;
}

struct sets *
sim_sets(struct sim *sim, uint32_t index)
{
    struct node *node = sim->nodes[index].node;

    return node->ring != NULL ? node->ring->sets : NULL;
}

struct store *
sim_hints(struct sim *sim, uint32_t index)
{
    return sim_sets(sim, index)->sloppy.hint_store.store;
}

struct members *
sim_members(struct sim *sim, uint32_t index)
{
    struct node *node = sim->nodes[index].node;

    return node->ring != NULL ? node->ring->members : NULL;
}

static void
end_stopped_nodes(void *context)
{
    sim_exit_when_stopped(context);
}

void
sim_exit_when_stopped(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        if (sim_is_up(sim, i) && sim->nodes[i].is_down) sim_exit(sim, i);
        sim->nodes[i].is_down = false;
    }
    sim_at(sim, sim_now_ms(sim) + 10, end_stopped_nodes, sim);
}
