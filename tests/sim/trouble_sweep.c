/*
 * One node's trouble stays on that node. This crosses every trouble with every
 * kind of client (sweep_clients.h), at the primary and at a follower, on three
 * nodes and on five. It prints the longest waits at the other nodes. In a ring
 * of two data centres, it does so for the clients at home and for those away.
 *
 *     trouble_sweep [--seed N] [--filter 'frozen/primary/3']
 *
 * The filter is a shell pattern. Without one, only a few cells run unless
 * KULA_FULL=1. SIM_NOISY=1 prints the nodes' logs.
 */
#include "cluster/replication/host/sets.h"
#include "node/services/service/api.h"
#include "redis/pubsub/hub.h"
#include "sim/inside.h"
#include "sim/sweep_clients.h"
#include "sim/trouble_world.h"
#include "support/plain.h"

#include <fnmatch.h>

enum {
    SECOND_MS = 1000,
    STEP_MS = 100,
    ONSET_MS = 12 * SECOND_MS,  /* for the ring to react */
    LASTING_MS = 6 * SECOND_MS, /* from then on, commands are prompt */
    LONG_CUT_MS = 40 * SECOND_MS,
    DISK_BYTES = 32 * TROUBLE_MIB,
    HOME = 0x15, /* the nodes of two data centres */
    AWAY = 0x2a,
    SITES_NODES = 6,
    FEW_PAGES = 300,
    MANY_PAGES = 5000, /* above maxmemory */
};

enum phase { ONSET, LASTING, RECOVERY, PHASES };

struct cell {
    const struct trouble *trouble;
    char name[48];
    uint32_t nodes;
    bool is_primary;
    struct trouble_world world;
    struct sweep_clients *clients;
    bool is_away;      /* the clients are, in a ring of two data centres */
    uint32_t troubled; /* a bit for each node */
    uint32_t node;     /* in trouble, if only one is */
    uint32_t peer;     /* an owner that is a follower at first */
    uint32_t writer_node;
    struct sim_conn *flooded; /* a subscriber at the node in trouble */
    int64_t began_ms;
    uint32_t primary, changes; /* of the clients' keys */
    struct buf *table;
    bool has_failed;
};

struct trouble {
    const char *name;
    /* Begin it, and go on with it. This is called every 100 ms. */
    void (*apply)(struct cell *cell, int64_t elapsed_ms);
    /* Check that it was real and that the ring has reacted, and end it. */
    void (*end)(struct cell *cell);
    uint32_t pages;
    bool ends_process;
};

#define CHECK(cell, condition, ...)                                            \
    do {                                                                       \
        if (condition) break;                                                  \
        (cell)->has_failed = true;                                             \
        printf("  %s: ", (cell)->name);                                        \
        printf(__VA_ARGS__);                                                   \
        putchar('\n');                                                         \
    } while (0)

static bool
is_cell(const struct cell *cell, const char *pattern)
{
    return fnmatch(pattern, cell->name, 0) == 0;
}

static bool
is_troubled(const struct cell *cell, uint32_t node)
{
    return cell->troubled >> node & 1;
}

/* A node counts its network as slow only if most of its links are. Here only
 * those to two followers carry a load. */
static bool
is_unnoticed(const struct cell *cell)
{
    return is_cell(cell, "narrow/primary/5");
}

/* ---- The troubles ---- */

static void
kill_node(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms == 0) sim_crash(cell->world.sim, cell->node, false);
}

static void
restart_node(struct cell *cell)
{
    trouble_world_restart(&cell->world, cell->node);
}

static void
freeze(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms == 0)
        sim_pause(cell->world.sim, cell->node, cell->began_ms + 3 * SECOND_MS);
}

static void
stutter(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms % (2 * SECOND_MS) == 0)
        sim_pause(cell->world.sim, cell->node,
                  cell->began_ms + elapsed_ms + SECOND_MS);
}

/* The ring takes half as much again as the link carries. */
static void
narrow(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms > 0) return;
    cell->world.writer.batch = 3;
    trouble_world_narrow(&cell->world, cell->node, NARROW_BYTES_PER_MS);
    for (uint32_t i = 0; i < cell->nodes; i++)
        sim_limit(cell->world.sim, cell->node, i, NARROW_BYTES_PER_MS);
}

static void
widen(struct cell *cell)
{
    CHECK(cell,
          trouble_world_sickness(&cell->world, cell->node) != SICK_NONE ||
              is_unnoticed(cell),
          "the node keeps its clients");
    sim_unthrottle(cell->world.sim);
}

static void
cut_link(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms == 0)
        sim_partition(cell->world.sim, 1U << cell->node, 1U << cell->peer);
}

/* It outlasts the feeds of messages. */
static void
mend_link(struct cell *cell)
{
    (void)sim_run(cell->world.sim, cell->began_ms + LONG_CUT_MS);
    sim_heal(cell->world.sim);
}

/* Other files take 2 MB a second, until nothing is left. */
static void
crowd_disk(struct cell *cell, int64_t elapsed_ms)
{
    uint64_t bytes = sim_meters_free_bytes(&cell->world.meters, cell->node);

    (void)elapsed_ms;
    cell->world.writer.batch = 3;
    sim_meters_leave_free(&cell->world.meters, cell->node,
                          bytes - min_u64(bytes, 200 * 1024));
}

static void
free_disk(struct cell *cell)
{
    CHECK(cell, cell->world.was_full[cell->node], "the disk did not fill");
    cell->world.meters.nodes[cell->node].other_bytes = 0;
}

/* A load takes between half of the most and all of it. */
static void
load(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms > 0) return;
    sim_crash(cell->world.sim, cell->node, false);
    cell->world.log.load_most_ms = 2 * (ONSET_MS + LASTING_MS + SECOND_MS);
    restart_node(cell);
}

static void
expect_loading(struct cell *cell)
{
    CHECK(cell, node_shared(sim_node(cell->world.sim, cell->node))->is_loading,
          "the load has ended");
}

static void
refill(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms > 0) return;
    sim_crash(cell->world.sim, cell->node, false);
    log_node_wipe(cell->world.sim, cell->node);
    sim_set_setting(cell->world.sim, SETTING_TRANSFER_RATE, "300kb");
    restart_node(cell);
}

static void
expect_refill(struct cell *cell)
{
    CHECK(cell, sim_ring_view(cell->world.sim, cell->node)->unsettled > 0,
          "the refill has ended");
    CHECK(cell, trouble_world_sickness(&cell->world, cell->node) == SICK_NONE,
          "the refill made the node sick");
}

static bool
is_beside_full(const struct cell *cell)
{
    return is_cell(cell, "*+full/*");
}

static void
ignore_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context, (void)conn, (void)bytes;
}

/* Give the others a maxmemory with room for one more chunk, and containers of
 * which that is the default share. The writer will publish instead. */
static void
shrink_others(struct cell *cell)
{
    struct trouble_world *world = &cell->world;

    for (uint32_t node = 0; node < cell->nodes; node++) {
        uint64_t bytes =
            sim_meters_resident_bytes(&world->meters, node) + 3 * TROUBLE_MIB;

        if (node == cell->node) continue;
        store_limit(sim_store(world->sim, node), bytes, POLICY_ALLKEYS_LRU);
        world->meters.nodes[node].memory_bytes = bytes / 4 * 5;
    }
    cell->flooded =
        sim_connect(world->sim, cell->node, 0, NULL, NULL, ignore_bytes);
    sim_send(world->sim, cell->flooded, BYTES_LIT("SUBSCRIBE flood0\r\n"));
    (void)sim_run_for(world->sim, SECOND_MS);
    world->writer.command = "PUBLISH";
    world->writer.prefix = "flood";
    world->writer.pages = 1;
    world->writer.page_bytes = LARGE_PAGE_BYTES;
}

/* The node's subscriber is sent 1.6 MB a second. */
static void
kill_in_flood(struct cell *cell, int64_t elapsed_ms)
{
    cell->world.writer.batch = 2;
    kill_node(cell, elapsed_ms);
}

static void
freeze_in_flood(struct cell *cell, int64_t elapsed_ms)
{
    cell->world.writer.batch = 2;
    if (elapsed_ms == 0)
        sim_pause(cell->world.sim, cell->node,
                  cell->began_ms + ONSET_MS + LASTING_MS);
}

static void
end_flood(struct cell *cell)
{
    struct sim *sim = cell->world.sim;
    struct hub_stats stats;

    cell->world.writer.batch = 0;
    hub_stats(node_shared(sim_node(sim, cell->writer_node))->hub, &stats);
    CHECK(cell, stats.feeds_lost > 0, "the flood did not end the feed");
    for (uint32_t node = 0; node < cell->nodes; node++) {
        const struct sim_meter *meter = &cell->world.meters.nodes[node];

        CHECK(cell, meter->peak_bytes <= meter->memory_bytes,
              "node %u has outgrown its container", node);
    }
    sim_disconnect(sim, cell->flooded);
    if (cell->trouble->ends_process) restart_node(cell);
}

static const struct trouble TROUBLES[] = {
    {"killed", kill_node, restart_node, FEW_PAGES, true},
    {"frozen", freeze, NULL, FEW_PAGES, false},
    {"stuttering", stutter, NULL, FEW_PAGES, false},
    {"narrow", narrow, widen, FEW_PAGES, false},
    {"cut", cut_link, mend_link, FEW_PAGES, false},
    {"short-disk", crowd_disk, free_disk, MANY_PAGES, false},
    {"loading", load, expect_loading, FEW_PAGES, true},
    {"refilled", refill, expect_refill, MANY_PAGES, true},
    {"killed+full", kill_in_flood, end_flood, MANY_PAGES, true},
    {"frozen+full", freeze_in_flood, end_flood, MANY_PAGES, false},
};

static void
cut_wan(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms == 0) sim_partition(cell->world.sim, HOME, AWAY);
}

static void
mend_wan(struct cell *cell)
{
    sim_heal(cell->world.sim);
}

/* The home takes half as much again as each link to the other site carries. */
static void
narrow_wan(struct cell *cell, int64_t elapsed_ms)
{
    if (elapsed_ms > 0) return;
    cell->world.writer.batch = 3;
    for (uint32_t home = 0; home < cell->nodes; home += 2) {
        for (uint32_t away = 1; away < cell->nodes; away += 2) {
            sim_limit(cell->world.sim, home, away, NARROW_BYTES_PER_MS);
            sim_limit(cell->world.sim, away, home, NARROW_BYTES_PER_MS);
        }
    }
}

static void
widen_wan(struct cell *cell)
{
    sim_unthrottle(cell->world.sim);
}

static void
lose_site(struct cell *cell, int64_t elapsed_ms)
{
    for (uint32_t node = 0; elapsed_ms == 0 && node < cell->nodes; node++) {
        if (is_troubled(cell, node)) sim_crash(cell->world.sim, node, true);
    }
}

static void
restart_site(struct cell *cell)
{
    for (uint32_t node = 0; node < cell->nodes; node++) {
        if (is_troubled(cell, node)) {
            trouble_world_restart(&cell->world, node);
        } else if (cell->is_away) {
            /* This copy cannot prove that it is current. If it is elected, it
             * keeps only protected keys (host/lost_quorum.h). */
            store_limit(sim_store(cell->world.sim, node), 0, POLICY_NOEVICTION);
        }
    }
}

/* The site that is lost is the one without the clients. */
static const struct trouble SITE_TROUBLES[] = {
    {"wan-cut", cut_wan, mend_wan, FEW_PAGES, false},
    {"wan-narrow", narrow_wan, widen_wan, FEW_PAGES, false},
    {"site-lost", lose_site, restart_site, FEW_PAGES, true},
};

/* ---- The oracles ---- */

static const char *const KIND_NAMES[SWEEP_KINDS] = {
    "GET",     "SET",  "MULTI", "script", "pub.scr",
    "PUBLISH", "SCAN", "pop",   "subscr", "tracking"};

static int
column_width(enum sweep_kind kind)
{
    return (int)max_u64(5, strlen(KIND_NAMES[kind]));
}

/* The first row that fits a cell and a kind of client applies. Those above the
 * last three are the known exceptions, which the manual lists. */
static const struct limit {
    const char *cells, *kinds;
    int64_t most_ms;
} LIMITS[] = {
    /* It flushes once a node has been silent for two seconds. */
    {"*/primary/*", "tracking", 2200},
    /* At the ends of a cut link, these use no relay. */
    {"cut/primary/*", "pop", 1200},
    {"cut/primary/*", "SCAN", 4000},
    {"cut/follower/5", "SCAN", 4000},
    /* Requests queue behind other data until the node has handed over. One
     * SCAN may ask it many times, and in a divided ring it leads some set. */
    {"narrow/*/5", "SCAN", 15000},
    {"narrow/primary/*", "*", 2000},
    /* The usual limits. */
    {"*/5", "SCAN", 1000},
    {"*/primary/*", "*", 1000},
    {"*", "*", 500},
};

static int64_t
limit_ms(const struct cell *cell, enum sweep_kind kind)
{
    const struct limit *limit = LIMITS;

    while (!is_cell(cell, limit->cells) ||
           fnmatch(limit->kinds, KIND_NAMES[kind], 0) != 0)
        limit++;
    return limit->most_ms;
}

/* A new primary lacks the messages of its predecessor's scripts. */
static bool
may_unsubscribe(const struct cell *cell, uint32_t node)
{
    /* The feed to the frozen node has ended in both directions. */
    if (is_cell(cell, "frozen+full/*") &&
        (node == cell->node || node == cell->writer_node))
        return true;
    /* Publishers do not wait for another data centre, so a site that loses its
     * power can take acknowledged messages with it. */
    if (is_cell(cell, "site-lost/*")) return true;
    if (is_cell(cell, "cut/*")) return node == cell->node || node == cell->peer;
    return cell->changes > 0 || is_cell(cell, "narrow/primary/*") ||
           (is_troubled(cell, node) && cell->trouble->ends_process);
}

static void
check_messages(struct cell *cell, uint32_t node)
{
    CHECK(cell,
          !sweep_clients_was_unsubscribed(cell->clients, node) ||
              may_unsubscribe(cell, node),
          "node %u closed its subscriber", node);
    for (uint32_t from = 0; from < cell->nodes; from++) {
        uint32_t plain =
            sweep_clients_missed(cell->clients, node, from, SWEEP_PUBLISH);
        uint32_t scripted = sweep_clients_missed(cell->clients, node, from,
                                                 SWEEP_PUBLISHING_SCRIPT);

        if (is_troubled(cell, from) && cell->trouble->ends_process) continue;
        CHECK(cell, plain == 0 && scripted == 0,
              "node %u missed %u plain and %u scripts' messages from node %u",
              node, plain, scripted, from);
    }
}

static void
check_keys(struct cell *cell)
{
    for (uint32_t node = 0; node < cell->nodes; node++) {
        uint64_t evicted = trouble_world_evicted(&cell->world, node);

        CHECK(cell, evicted == 0, "node %u has evicted %llu keys", node,
              (unsigned long long)evicted);
        CHECK(cell,
              is_troubled(cell, node) ||
                  trouble_world_sickness(&cell->world, node) == SICK_NONE,
              "node %u is sick too", node);
    }
}

static void
check_waits(struct cell *cell, struct sweep_waits phases[PHASES][SWEEP_KINDS])
{
    for (enum sweep_kind kind = 0; kind < SWEEP_KINDS; kind++) {
        const struct sweep_waits *lasting = &phases[LASTING][kind];
        int64_t ms = 0;

        if (!sweep_clients_have(cell->clients, kind)) {
            buf_must_printf(cell->table, " %*s", column_width(kind), "-");
            continue;
        }
        for (enum phase phase = 0; phase < PHASES; phase++) {
            if (phases[phase][kind].longest_ms > ms)
                ms = phases[phase][kind].longest_ms;
        }
        buf_must_printf(cell->table, " %*lld", column_width(kind),
                        (long long)ms);
        CHECK(cell, ms <= limit_ms(cell, kind), "%s waited %lld ms",
              KIND_NAMES[kind], (long long)ms);
        CHECK(cell, lasting->slow * 10 < lasting->count || is_unnoticed(cell),
              "%u of %u waits of %s were long while the trouble lasted",
              lasting->slow, lasting->count, KIND_NAMES[kind]);
    }
}

/* ---- A cell ---- */

static void
prepare(struct cell *cell, uint64_t seed)
{
    struct trouble_world *world = &cell->world;
    uint32_t owners[SIM_NODES_MAX];
    bool has_sites = cell->nodes == SITES_NODES;

    trouble_world_start(
        world,
        &(struct trouble_config){
            .seed = seed,
            .nodes = cell->nodes,
            .workers = 1 + seed % 2,
            .datacenters = has_sites ? 2 : 0,
            .scope = has_sites ? "local" : NULL,
            .disk_bytes = cell->trouble->apply == crowd_disk ? DISK_BYTES
                                                             : 8 * DISK_BYTES,
            .memory = cell->trouble->apply == crowd_disk ? "4mb" : NULL});
    trouble_world_owners(world, "{k}", owners);
    cell->node = owners[cell->is_primary ? 0 : 1];
    cell->peer = owners[2];
    cell->writer_node = owners[cell->is_primary ? 1 : 0];
    cell->troubled = 1U << cell->node;
    if (has_sites) {
        cell->troubled = cell->is_away ? HOME : AWAY;
        cell->writer_node = cell->is_away && cell->trouble->ends_process;
    }
    world->writer.prefix = SWEEP_PAGE_PREFIX;
    trouble_world_fill(world, cell->writer_node, cell->trouble->pages);
    trouble_world_write(world, cell->writer_node, 0, cell->trouble->pages);
    cell->clients = sweep_clients_start(
        world->sim, (struct sweep_config){cell->nodes, cell->troubled,
                                          cell->trouble->pages, cell->is_away});
    /* Entries for the clients' slot are on the WAN when it fails. */
    if (has_sites && cell->writer_node == 0) world->writer.batch = 1;
    if (has_sites) (void)sim_run_for(world->sim, SECOND_MS);
    if (is_beside_full(cell)) shrink_others(cell);
}

/* Count the changes of primary that the writer's node sees. */
static void
watch_primary(void *context)
{
    struct cell *cell = context;
    struct sim *sim = cell->world.sim;
    uint32_t slot =
        store_key(sim_store(sim, cell->writer_node), 0, BYTES_LIT("{k}")).slot;
    uint32_t primary = sets_primary(sim_sets(sim, cell->writer_node), slot);

    if (primary != RING_NOBODY) {
        cell->changes +=
            cell->primary != RING_NOBODY && primary != cell->primary;
        cell->primary = primary;
    }
    sim_at(sim, sim_now_ms(sim) + STEP_MS, watch_primary, cell);
}

static void
apply_until(struct cell *cell, int64_t end_ms)
{
    struct sim *sim = cell->world.sim;

    for (int64_t ms; (ms = sim_now_ms(sim) - cell->began_ms) < end_ms;) {
        cell->trouble->apply(cell, ms);
        (void)sim_run_for(sim, STEP_MS);
    }
}

static void
run_cell(struct cell *cell, uint64_t seed)
{
    struct sweep_waits phases[PHASES][SWEEP_KINDS];

    prepare(cell, seed);
    watch_primary(cell);
    cell->began_ms = sim_now_ms(cell->world.sim);
    apply_until(cell, ONSET_MS);
    sweep_clients_take_waits(cell->clients, phases[ONSET]);
    apply_until(cell, ONSET_MS + LASTING_MS);
    sweep_clients_take_waits(cell->clients, phases[LASTING]);
    if (cell->trouble->end != NULL) cell->trouble->end(cell);
    CHECK(cell, trouble_world_settle(&cell->world),
          "the ring does not recover");
    trouble_world_drain(&cell->world);
    sweep_clients_stop(cell->clients);
    sweep_clients_take_waits(cell->clients, phases[RECOVERY]);
    check_waits(cell, phases);
    CHECK(cell,
          sweep_clients_errors(cell->clients) + cell->world.writer.errors == 0,
          "clients got errors");
    check_keys(cell);
    for (uint32_t node = 0; node < cell->nodes; node++)
        check_messages(cell, node);
    sweep_clients_free(cell->clients);
    trouble_world_end(&cell->world);
}

/* Between them, these show the effect of each kind of protection. */
static bool
is_quick(const struct cell *cell)
{
    return is_cell(cell, "frozen/*/3") || is_cell(cell, "narrow/follower/3") ||
           is_cell(cell, "short-disk/follower/3") ||
           is_cell(cell, "frozen+full/follower/3") ||
           is_cell(cell, "wan-cut/away/6");
}

enum {
    NODE_CELLS = 4 * ARRAY_LEN(TROUBLES),
    CELLS = NODE_CELLS + 2 * ARRAY_LEN(SITE_TROUBLES),
};

static struct cell
cell_at(uint32_t i)
{
    struct cell cell = {0};
    const char *place;

    if (i < NODE_CELLS) {
        cell.trouble = &TROUBLES[i / 4];
        cell.is_primary = i & 2;
        cell.nodes = i & 1 ? 5 : 3;
        place = cell.is_primary ? "primary" : "follower";
    } else {
        cell.trouble = &SITE_TROUBLES[(i - NODE_CELLS) / 2];
        cell.is_away = i & 1;
        cell.nodes = SITES_NODES;
        place = cell.is_away ? "away" : "home";
    }
    (void)snprintf(cell.name, sizeof(cell.name), "%s/%s/%u", cell.trouble->name,
                   place, cell.nodes);
    return cell;
}

int
main(int argc, char **argv)
{
    const char *full = getenv("KULA_FULL");
    const char *filter = full != NULL && strcmp(full, "1") == 0 ? "*" : NULL;
    uint64_t seed = plain_option(argc, argv, "--seed", 1);
    struct plain tally = {0};
    struct buf table = {0};

    for (int i = 1; i + 1 < argc; i++) {
        if (strcmp(argv[i], "--filter") == 0) filter = argv[i + 1];
    }
    buf_must_printf(&table, "%-23s", "longest wait (ms)");
    for (enum sweep_kind kind = 0; kind < SWEEP_KINDS; kind++)
        buf_must_printf(&table, " %*s", column_width(kind), KIND_NAMES[kind]);
    for (uint32_t i = 0; i < CELLS; i++) {
        struct cell cell = cell_at(i);

        cell.table = &table;
        if (filter != NULL ? !is_cell(&cell, filter) : !is_quick(&cell))
            continue;
        buf_must_printf(&table, "\n%-23s", cell.name);
        run_cell(&cell, seed);
        tally.passed += !cell.has_failed;
        tally.failed += cell.has_failed;
        plain_report(&tally, tally.failed - cell.has_failed, cell.name);
    }
    printf("%.*s\n", (int)table.used, table.data);
    buf_deinit(&table);
    return plain_end(&tally) || tally.passed == 0;
}
