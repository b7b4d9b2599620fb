#include "sim/availability.h"

#include "base/memory.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/sets.h"
#include "sim/check.h"

enum {
    LOOK_MS = 50,
    RECOVERY_MS = 4000, /* for links to open again, and for gossip */
};

struct availability {
    struct sim *sim;
    struct verdict *verdict;
    uint32_t nodes;
    int64_t unserved_ms[SIM_NODES_MAX]; /* when that was last so */
};

/* The ring at one moment. Each field has a bit for each node. */
struct network {
    uint32_t running, in_sync;
    uint32_t links[SIM_NODES_MAX]; /* in both directions */
};

static bool
is_running(struct sim *sim, uint32_t node)
{
    return sim_is_up(sim, node) && !sim_is_paused(sim, node) &&
           members_standing(sim_members(sim, node)) != MEMBERS_LOADING &&
           members_layout(sim_members(sim, node)) != NULL &&
           sets_status(sim_sets(sim, node))->epoch != 0;
}

static struct network
survey(const struct availability *availability)
{
    struct sim *sim = availability->sim;
    struct network network = {0};

    for (uint32_t a = 0; a < availability->nodes; a++) {
        if (!is_running(sim, a)) continue;
        network.running |= 1U << a;
        if (sets_status(sim_sets(sim, a))->unsettled == 0)
            network.in_sync |= 1U << a;
        for (uint32_t b = 0; b < availability->nodes; b++) {
            if (a == b || (!sim_is_cut(sim, a, b) && !sim_is_cut(sim, b, a)))
                network.links[a] |= 1U << b;
        }
    }
    return network;
}

/* Return true if `needed` of the nodes all have links to each other. */
static bool
has_clique(const struct network *network, uint32_t nodes, uint32_t needed)
{
    while (needed > 0 && nodes != 0) {
        uint32_t first = (uint32_t)__builtin_ctz(nodes);

        nodes &= nodes - 1;
        if (has_clique(network, nodes & network->links[first], needed - 1))
            return true;
    }
    return needed == 0;
}

static bool
reaches_all(struct sim *sim, const struct network *network, uint32_t node,
            const struct ring_sets *table)
{
    for (uint32_t i = 0; table != NULL && i < table->count; i++) {
        const struct ring_set *set = &table->sets[i];
        uint32_t electors = ring_set_overlap(set);
        uint32_t members = 0;

        for (uint32_t left = network->in_sync & network->links[node]; left != 0;
             left &= left - 1) {
            uint32_t other = (uint32_t)__builtin_ctz(left);
            uint32_t number = members_self_number(sim_members(sim, other));
            int index = ring_set_member_index(set, number);

            if (index >= 0 && ring_set_is_voter(set, (uint32_t)index))
                members |= 1U << other;
        }
        if (!has_clique(network, members,
                        (uint32_t)max_u64(set->quorum, electors)))
            return false;
    }
    return true;
}

static bool
is_served(struct sim *sim, const struct network *network, uint32_t node)
{
    const struct layout *layout;

    if (!(network->running >> node & 1) ||
        members_self_is_removed(sim_members(sim, node)))
        return false;
    layout = members_layout(sim_members(sim, node));
    for (uint32_t left = network->running; left != 0; left &= left - 1) {
        const struct layout *other =
            members_layout(sim_members(sim, (uint32_t)__builtin_ctz(left)));

        if (other->epoch > layout->epoch) layout = other;
    }
    return reaches_all(sim, network, node, layout->sets) &&
           reaches_all(sim, network, node, layout->sets_before);
}

static void
look(struct availability *availability)
{
    struct network network = survey(availability);

    for (uint32_t node = 0; node < availability->nodes; node++) {
        if (!is_served(availability->sim, &network, node))
            availability->unserved_ms[node] = sim_now_ms(availability->sim);
    }
}

static void
keep_looking(void *context)
{
    struct availability *availability = context;

    look(availability);
    sim_at(availability->sim, sim_now_ms(availability->sim) + LOOK_MS,
           keep_looking, availability);
}

struct availability *
availability_new(struct sim *sim, uint32_t nodes, struct verdict *verdict)
{
    struct availability *availability = mem_must_zero(sizeof(*availability));

    *availability =
        (struct availability){.sim = sim, .verdict = verdict, .nodes = nodes};
    for (uint32_t node = 0; node < nodes; node++)
        availability->unserved_ms[node] = -RECOVERY_MS;
    keep_looking(availability);
    return availability;
}

void
availability_free(struct availability *availability)
{
    mem_free(availability);
}

static bool
begins(struct bytes reply, const char *with)
{
    return reply.size >= strlen(with) &&
           memcmp(reply.data, with, strlen(with)) == 0;
}

void
availability_judge(struct availability *availability,
                   const struct answered_command *command)
{
    if (availability == NULL ||
        !(begins(command->reply, "-NOQUORUM") ||
          begins(command->reply, "-BUSY a key is locked") ||
          begins(command->reply, "-UNCERTAIN")))
        return;
    look(availability);
    if (command->sent_ms <
        availability->unserved_ms[command->node] + RECOVERY_MS)
        return;
    verdict_add(
        availability->verdict,
        "node %u reaches all quorums, but a %s of %lld got at %lld: %.*s",
        command->node, command->is_transaction ? "transaction" : "command",
        (long long)command->sent_ms, (long long)sim_now_ms(availability->sim),
        (int)min_u64(command->reply.size - 2, 60), command->reply.data);
}
