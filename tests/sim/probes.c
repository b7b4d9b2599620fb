#include "sim/probes.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"

#include <stdio.h>

enum {
    PROBES_MAX = 256,
    PATIENCE_MS = 3000,
    GAP_SPREAD_MS = 3000,
    START_ONE_IN = 3, /* steps */
};

struct probe {
    struct sim_conn *conn; /* of the write in flight */
    char key[16];
    char reply[12]; /* its first bytes; empty: none yet */
    uint32_t node, acked;
    int64_t sent_ms, due_ms;
    bool ends_deleted, must_succeed;
};

struct probes {
    struct probes_config config;
    struct rng rng;
    int64_t fault_ms; /* of the latest */
    uint32_t paused;  /* bit set of nodes */
    uint32_t count;
    struct probe all[PROBES_MAX];
};

struct probes *
probes_new(const struct probes_config *config)
{
    struct probes *probes = mem_must_zero(sizeof(*probes));

    probes->config = *config;
    probes->rng.state = config->seed;
    return probes;
}

void
probes_free(struct probes *probes)
{
    uint32_t i;

    for (i = 0; probes != NULL && i < probes->count; i++) {
        if (probes->all[i].conn != NULL)
            sim_disconnect(probes->config.sim, probes->all[i].conn);
    }
    mem_free(probes);
}

void
probes_note_fault(struct probes *probes)
{
    probes->fault_ms = sim_now_ms(probes->config.sim);
}

static bool
is_serving(struct sim *sim, uint32_t node)
{
    return sim_is_up(sim, node) && !sim_is_paused(sim, node) &&
           ring_view_map(sim_ring_view(sim, node)) != NULL;
}

static bool
are_linked(struct sim *sim, uint32_t a, uint32_t b)
{
    return a == b || (!sim_is_cut(sim, a, b) && !sim_is_cut(sim, b, a));
}

/* Return true if `nodes` have W owners of each of the list's data centres. */
static bool
covers_datacenters(struct sim *sim, const struct ring_view *view,
                   const struct ring_list *list, const uint32_t *nodes,
                   uint32_t count)
{
    uint32_t i, k;

    for (i = 0; i < list->count; i++) {
        uint64_t dc = ring_view_dc(view, list->owners[i]);
        uint32_t there = 0;

        for (k = 0; k < count; k++)
            there +=
                ring_view_dc(view, sim_ring_view(sim, nodes[k])->self) == dc;
        if (there < ring_view_w(view, list)) return false;
    }
    return true;
}

/* Judge by the simulated network, not by what the nodes believe. A strict
 * write, or one of scope each, also needs the owners to be settled and linked
 * to each other. A strict one needs enough electors for an election. */
static bool
reaches_quorum(const struct probes *probes, const struct probe *probe)
{
    struct sim *sim = probes->config.sim;
    const struct ring_view *view = sim_ring_view(sim, probe->node);
    uint32_t slot = store_key(view->store, 0, bytes_str(probe->key)).slot;
    const struct ring_list *list = ring_map_list(ring_view_map(view), slot);
    uint32_t owners[SIM_NODES_MAX], count = 0, node, i;
    uint32_t w = ring_view_w(view, list);
    uint32_t electors =
        ring_list_electors(ring_view_map(view), list, view->voting_dc, w);
    uint32_t votes = 0;
    bool is_strict = atomic_load(&view->is_strict);
    bool is_each = atomic_load(&view->scope) == SCOPE_EACH;

    for (node = 0; node < probes->config.nodes; node++) {
        if (!is_serving(sim, node) || !are_linked(sim, probe->node, node) ||
            !ring_list_owns(list, sim_ring_view(sim, node)->self)) {
            continue;
        }
        owners[count++] = node;
        for (i = 0; i < list->count; i++)
            votes += list->owners[i] == sim_ring_view(sim, node)->self &&
                     (electors >> i & 1);
        for (i = 0; (is_strict || is_each) && i < count; i++) {
            if (!are_linked(sim, owners[i], node) ||
                sets_status(sim_sets(sim, node))->unsettled > 0) {
                return false;
            }
        }
    }
    if (is_each && !covers_datacenters(sim, view, list, owners, count))
        return false;
    return count >= w &&
           (!is_strict ||
            votes >=
                ring_view_overlap((uint32_t)__builtin_popcount(electors), w));
}

/* Return true if the settings let the node refuse its clients, because it has
 * links to under half of the ring's owners, and of its data centre's. */
static bool
is_in_minority(const struct probes *probes, uint32_t self)
{
    struct sim *sim = probes->config.sim;
    const struct ring_view *view = sim_ring_view(sim, self);
    const struct ring_map *map = ring_view_map(view);
    uint32_t owners = 0, linked = 0, local_owners = 0, local_linked = 0;

    if (view->is_strict || view->write_quorum == 1 ||
        view->sloppy_quorum != 0 || view->sloppy_majority != 0)
        return false;
    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        bool is_linked = false;

        if (!ring_map_has_member(map, number) ||
            ring_map_owned(map, number) == 0)
            continue;
        for (uint32_t node = 0; node < probes->config.nodes; node++)
            is_linked |= is_serving(sim, node) && are_linked(sim, self, node) &&
                         sim_ring_view(sim, node)->self == number;
        owners++;
        linked += is_linked;
        if (!ring_view_is_local_owner(view, number)) continue;
        local_owners++;
        local_linked += is_linked;
    }
    return 2 * linked < owners && 2 * local_linked < local_owners;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct probe *probe = context;

    (void)conn;
    if (probe->reply[0] != 0) return;
    if (bytes.size == 0) bytes = BYTES_LIT("closed");
    memcpy(probe->reply, bytes.data,
           min_u64(bytes.size, sizeof(probe->reply) - 1));
}

static void
send_write(struct probes *probes, struct probe *probe)
{
    struct sim *sim = probes->config.sim;
    bool is_delete = probe->acked == 1 && probe->ends_deleted;
    char line[48];

    probe->node = (uint32_t)rng_below(&probes->rng, probes->config.nodes);
    if (!is_serving(sim, probe->node)) return;
    probe->conn = sim_connect(sim, probe->node, 0, probe, NULL, on_bytes);
    if (probe->conn == NULL) return;
    memset(probe->reply, 0, sizeof(probe->reply));
    probe->sent_ms = sim_now_ms(sim);
    probe->must_succeed = probes->config.checks_availability &&
                          reaches_quorum(probes, probe) &&
                          !is_in_minority(probes, probe->node);
    (void)snprintf(line, sizeof(line), "%s %s %s\r\n",
                   is_delete ? "DEL" : "SET", probe->key,
                   is_delete           ? ""
                   : probe->acked == 0 ? "old"
                                       : "new");
    sim_send(sim, probe->conn, bytes_str(line));
}

static void
finish_write(struct probes *probes, struct probe *probe)
{
    const struct probes_config *config = &probes->config;
    int64_t now_ms = sim_now_ms(config->sim);

    sim_disconnect(config->sim, probe->conn);
    probe->conn = NULL;
    probe->due_ms = INT64_MAX;
    if (probe->reply[0] != '+' && probe->reply[0] != ':') {
        if (probe->must_succeed &&
            probe->sent_ms > probes->fault_ms + PROBES_RECOVERY_MS) {
            verdict_add(config->verdict,
                        "%s at %lld: write %u failed at node %u, which reaches "
                        "W owners: %s",
                        probe->key, (long long)probe->sent_ms, probe->acked + 1,
                        probe->node, probe->reply);
        }
    } else if (++probe->acked == 1) {
        probe->due_ms = now_ms + config->gap_ms +
                        (int64_t)rng_below(&probes->rng, GAP_SPREAD_MS);
    }
}

static void
watch_nodes(struct probes *probes)
{
    struct sim *sim = probes->config.sim;
    uint32_t paused = 0, i;

    for (i = 0; i < probes->config.nodes; i++)
        paused |= (uint32_t)!is_serving(sim, i) << i;
    if (paused != probes->paused) probes_note_fault(probes);
    probes->paused = paused;
}

void
probes_step(struct probes *probes)
{
    int64_t now_ms = sim_now_ms(probes->config.sim);
    uint32_t i;

    watch_nodes(probes);
    if (probes->count < PROBES_MAX &&
        rng_below(&probes->rng, START_ONE_IN) == 0) {
        struct probe *probe = &probes->all[probes->count];

        (void)snprintf(probe->key, sizeof(probe->key), "p%u", probes->count++);
        probe->ends_deleted = rng_below(&probes->rng, 2) == 0;
    }
    for (i = 0; i < probes->count; i++) {
        struct probe *probe = &probes->all[i];

        if (probe->conn == NULL) {
            if (now_ms >= probe->due_ms) send_write(probes, probe);
        } else if (probe->reply[0] != 0 ||
                   now_ms > probe->sent_ms + PATIENCE_MS) {
            finish_write(probes, probe);
        }
    }
}

void
probes_check(struct probes *probes)
{
    uint32_t i;

    for (i = 0; probes->config.checks_order && i < probes->count; i++) {
        const struct probe *probe = &probes->all[i];
        const char *expected =
            probe->ends_deleted ? "$-1\r\n" : "$3\r\nnew\r\n";
        char line[32];

        if (probe->acked < 2) continue;
        (void)snprintf(line, sizeof(line), "GET %s", probe->key);
        if (strcmp(sim_call(probes->config.sim, 0, line), expected) == 0)
            continue;
        verdict_add(probes->config.verdict,
                    "%s: the acknowledged %s at node %u, at %lld, has lost",
                    probe->key, probe->ends_deleted ? "DEL" : "SET",
                    probe->node, (long long)probe->sent_ms);
    }
}
