#include "sim/availability.h"

#include "base/memory.h"
#include "cluster/member/layout.h"
#include "cluster/replication/host/state.h"
#include "sim/bounds.h"
#include "sim/check.h"

enum { LOOK_MS = 50 };

struct availability {
    struct sim *sim;
    struct verdict *verdict;
    uint32_t nodes, slot_count;
    int64_t unserved_ms[SIM_NODES_MAX]; /* when that was last so */
    uint64_t losses[SIM_NODES_MAX];     /* that `holders` reflects */
    uint32_t full;                      /* the nodes with full disks, as bits */
    int64_t filled_ms; /* when one of them last filled, or started */
    int64_t rests_until_ms[SIM_NODES_MAX]; /* its log, after a full disk */
    int64_t *excused_until_ms; /* owned; by slot, for a need of such a log */
    uint32_t *holders; /* owned; by slot, the nodes that have its data */
};

/* The ring at one moment. Each field has a bit for each node. */
struct network {
    uint32_t running;
    uint32_t links[SIM_NODES_MAX]; /* in both directions */
    const struct layout *layout;   /* the latest; NULL if no node runs */
};

static bool
is_running(struct sim *sim, uint32_t node)
{
    return sim_is_up(sim, node) && !sim_is_paused(sim, node) &&
           members_standing(sim_members(sim, node)) != MEMBERS_LOADING &&
           members_layout(sim_members(sim, node)) != NULL &&
           sets_status(sim_sets(sim, node))->epoch != 0;
}

static bool
is_full(struct sim *sim, uint32_t node)
{
    const struct disk *disk = sim_disk(sim, node);

    return disk != NULL && (disk->room_bytes == DISK_NO_ROOM ||
                            disk->errors[LOG_TASK_MAKE] != 0 ||
                            disk->errors[LOG_TASK_SYNC] != 0);
}

static bool
carries(const struct sim *sim, uint32_t from, uint32_t to)
{
    return !sim_is_cut(sim, from, to) && !sim_is_throttled(sim, from, to);
}

static struct network
survey(const struct availability *availability)
{
    struct sim *sim = availability->sim;
    struct network network = {0};

    for (uint32_t a = 0; a < availability->nodes; a++) {
        const struct layout *layout;

        if (!is_running(sim, a)) continue;
        network.running |= 1U << a;
        layout = members_layout(sim_members(sim, a));
        if (network.layout == NULL || layout->epoch > network.layout->epoch)
            network.layout = layout;
        for (uint32_t b = 0; b < availability->nodes; b++) {
            if (a == b || (carries(sim, a, b) && carries(sim, b, a)))
                network.links[a] |= 1U << b;
        }
    }
    return network;
}

static bool
is_member(const struct ring_sets *table, uint32_t slot, uint32_t number)
{
    return table != NULL &&
           ring_set_member_index(ring_sets_of_slot(table, slot), number) >= 0;
}

/* A suspended worker may be in the middle of changing the sets. */
static bool
has_whole_copy(const struct sets *sets, uint32_t slot)
{
    const struct generation *present = &sets->present;
    const struct local_set *local;

    if (lock_is_taken(&sets->lock) || present->table == NULL) return false;
    local = present->views[present->table->of_slot[slot]].local;
    return local != NULL && rset_info(local->log).is_whole;
}

static void
update_holders(struct availability *availability, const struct layout *layout,
               uint32_t node)
{
    struct sim *sim = availability->sim;
    uint32_t number = members_self_number(sim_members(sim, node));
    bool has_lost = availability->losses[node] != sim_losses(sim, node);

    availability->losses[node] = sim_losses(sim, node);
    for (uint32_t slot = 0; slot < layout->slot_count; slot++) {
        uint32_t *holders = &availability->holders[slot];

        if (has_lost || !(is_member(layout->sets, slot, number) ||
                          is_member(layout->sets_before, slot, number)))
            *holders &= ~(1U << node);
        else if (!(*holders >> node & 1) &&
                 has_whole_copy(sim_sets(sim, node), slot))
            *holders |= 1U << node;
    }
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
has_quorum(struct sim *sim, const struct network *network, uint32_t nodes,
           const struct ring_set *set)
{
    uint32_t voters = 0;

    for (; nodes != 0; nodes &= nodes - 1) {
        uint32_t node = (uint32_t)__builtin_ctz(nodes);
        int index = ring_set_member_index(
            set, members_self_number(sim_members(sim, node)));

        if (index >= 0 && ring_set_is_voter(set, (uint32_t)index) &&
            !is_full(sim, node))
            voters |= 1U << node;
    }
    return has_clique(network, voters,
                      (uint32_t)max_u64(set->quorum, ring_set_overlap(set)));
}

static bool
reaches_all(const struct availability *availability,
            const struct network *network, uint32_t node,
            const struct ring_sets *table)
{
    for (uint32_t slot = 0; table != NULL && slot < table->slot_count; slot++) {
        uint32_t holders = availability->holders[slot];

        if (slot > 0 && table->of_slot[slot] == table->of_slot[slot - 1] &&
            holders == availability->holders[slot - 1])
            continue;
        if (!has_quorum(availability->sim, network,
                        holders & network->running & network->links[node],
                        ring_sets_of_slot(table, slot)))
            return false;
    }
    return true;
}

static bool
is_served(const struct availability *availability,
          const struct network *network, uint32_t node)
{
    return (network->running >> node & 1) &&
           !members_self_is_removed(sim_members(availability->sim, node)) &&
           reaches_all(availability, network, node, network->layout->sets) &&
           reaches_all(availability, network, node,
                       network->layout->sets_before);
}

/* Note the slots for which `node` has no quorum without the resting logs. Once
 * it has one, the primary needs time to hand over. */
static void
excuse_slots(struct availability *availability, const struct network *network,
             uint32_t node, const struct ring_sets *table)
{
    int64_t now_ms = sim_now_ms(availability->sim), until_ms = 0;
    uint32_t able = network->running & network->links[node];

    for (uint32_t i = 0; i < availability->nodes; i++) {
        if (now_ms >= availability->rests_until_ms[i]) continue;
        able &= ~(1U << i);
        if (availability->rests_until_ms[i] > until_ms)
            until_ms = availability->rests_until_ms[i];
    }
    if (until_ms == 0 || table == NULL) return;
    if (until_ms > now_ms + BOUND_RECOVERY_MS)
        until_ms = now_ms + BOUND_RECOVERY_MS;
    for (uint32_t slot = 0; slot < table->slot_count; slot++) {
        if (!has_quorum(availability->sim, network,
                        availability->holders[slot] & able,
                        ring_sets_of_slot(table, slot)))
            availability->excused_until_ms[slot] = until_ms;
    }
}

static void
look(struct availability *availability)
{
    struct network network = survey(availability);
    uint32_t full = 0;

    for (uint32_t left = network.running; left != 0; left &= left - 1)
        update_holders(availability, network.layout,
                       (uint32_t)__builtin_ctz(left));
    for (uint32_t node = 0; node < availability->nodes; node++) {
        if (!(network.running >> node & 1)) continue;
        if (is_full(availability->sim, node)) {
            full |= 1U << node;
        } else if (availability->full >> node & 1) {
            availability->rests_until_ms[node] =
                sim_now_ms(availability->sim) + BOUND_LOG_RECOVERY_MS;
        }
    }
    for (uint32_t node = 0; node < availability->nodes; node++) {
        if (!is_served(availability, &network, node)) {
            availability->unserved_ms[node] = sim_now_ms(availability->sim);
            continue;
        }
        excuse_slots(availability, &network, node, network.layout->sets);
        excuse_slots(availability, &network, node, network.layout->sets_before);
    }
    if (network.layout != NULL)
        availability->slot_count = network.layout->slot_count;
    if (full & ~availability->full)
        availability->filled_ms = sim_now_ms(availability->sim);
    availability->full = full;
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

    *availability = (struct availability){
        .sim = sim,
        .verdict = verdict,
        .nodes = nodes,
        .holders = mem_must_zero(SLOT_COUNT * sizeof(uint32_t)),
        .excused_until_ms = mem_must_zero(SLOT_COUNT * sizeof(int64_t)),
    };
    for (uint32_t node = 0; node < nodes; node++) {
        availability->unserved_ms[node] = -BOUND_RECOVERY_MS;
        availability->losses[node] = sim_losses(sim, node);
    }
    keep_looking(availability);
    return availability;
}

void
availability_free(struct availability *availability)
{
    if (availability == NULL) return;
    mem_free(availability->holders);
    mem_free(availability->excused_until_ms);
    mem_free(availability);
}

static bool
begins(struct bytes reply, const char *with)
{
    return reply.size >= strlen(with) &&
           memcmp(reply.data, with, strlen(with)) == 0;
}

static bool
needs_resting_log(const struct availability *availability,
                  const struct answered_command *command)
{
    uint32_t count =
        command->key_count > 0 ? command->key_count : availability->slot_count;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t slot = command->key_count > 0
                            ? slot_of(bytes_str(command->keys[i])) %
                                  availability->slot_count
                            : i;

        if (command->sent_ms < availability->excused_until_ms[slot])
            return true;
    }
    return false;
}

void
availability_judge(struct availability *availability,
                   const struct answered_command *command)
{
    struct bytes reply =
        command->reply.size > 0 ? command->reply : BYTES_LIT("nothing\r\n");
    bool is_misconf = begins(reply, "-MISCONF");

    if (availability == NULL ||
        !(command->reply.size == 0 || begins(command->reply, "-NOQUORUM") ||
          begins(command->reply, "-BUSY a key is locked") ||
          begins(command->reply, "-UNCERTAIN") || is_misconf))
        return;
    look(availability);
    if (command->sent_ms <
        availability->unserved_ms[command->node] + BOUND_RECOVERY_MS)
        return;
    /* A primary refuses writes until it has handed over. */
    if (is_misconf &&
        command->sent_ms < availability->filled_ms + BOUND_RECOVERY_MS)
        return;
    if (is_misconf && needs_resting_log(availability, command)) return;
    verdict_add(
        availability->verdict,
        "node %u reaches all quorums, but a %s of %lld got at %lld: %.*s",
        command->node, command->is_transaction ? "transaction" : "command",
        (long long)command->sent_ms, (long long)sim_now_ms(availability->sim),
        (int)min_u64(reply.size - 2, 60), reply.data);
}
