#include "node/shard_map.h"

#include "base/memory.h"
#include "member/ring_view.h"

static bool
is_active(const struct shard_roster *roster, uint32_t number)
{
    return roster->is_usable[number] &&
           !(roster->health[number] & PEER_PASSIVE);
}

void
shard_map_add_usable(struct shard_roster *roster, uint32_t number,
                     uint32_t health)
{
    roster->is_usable[number] = true;
    roster->health[number] = health;
    if (is_active(roster, number))
        roster->active[roster->active_count++] = (uint16_t)number;
}

/* ---- masters ---- */

/* Until an election, guess the first reachable owner in the best condition. */
static uint32_t
likely_master(const struct shard_roster *roster, const struct ring_list *list)
{
    uint32_t best = RING_NOBODY, best_rank = UINT32_MAX;

    for (uint32_t i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i];
        uint32_t health = roster->health[number];
        uint32_t rank = health & PEER_RETURNING   ? 3
                        : health & PEER_PROBATION ? 2
                                                  : (health & PEER_AWAY) != 0;

        if (roster->is_usable[number] && (health & PEER_REACHABLE) &&
            rank < best_rank) {
            best = number;
            best_rank = rank;
        }
    }
    return best;
}

static uint16_t
choose_master(const struct shard_roster *roster, uint32_t primary,
              const struct ring_list *list)
{
    uint32_t number =
        is_active(roster, primary) ? primary : likely_master(roster, list);

    if (number == RING_NOBODY && roster->active_count > 0)
        number = roster->active[list->hash % roster->active_count];
    return number == roster->self ? SHARD_SELF : (uint16_t)number;
}

/* An anchor is the slot that lend_slots() tries first, so raising the feature
 * level leaves the slots of an undivided ring where they are. */
static void
place_anchors(uint16_t *masters, const struct shard_roster *roster,
              const struct ring_map *map)
{
    uint32_t count = ring_map_slot_count(map);
    bool is_master[RING_NUMBERS] = {false};

    for (uint32_t slot = 0; slot < count; slot++)
        is_master[masters[slot]] = true;
    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        uint16_t shown = number == roster->self ? SHARD_SELF : (uint16_t)number;

        if (number < count &&
            (is_master[shown] ||
             (is_active(roster, number) && ring_map_owned(map, number) > 0)))
            masters[count - 1 - number] = shown;
    }
}

/* Release 0.5 gives a slot only to an owner that leads nothing. A node that
 * disagreed with it would redirect clients in a circle. */
static void
lend_slots(uint16_t *masters, const struct shard_roster *roster,
           const struct ring_map *map)
{
    uint32_t count = ring_map_slot_count(map);
    uint16_t held[RING_NUMBERS] = {0};

    for (uint32_t slot = 0; slot < count; slot++)
        held[masters[slot]]++;
    for (uint32_t i = 0; i < roster->active_count; i++) {
        uint16_t number = roster->active[i];
        uint16_t shown = number == roster->self ? SHARD_SELF : number;

        for (uint32_t step = 0; step < count && held[shown] == 0; step++) {
            uint32_t slot = count - 1 - (number + step) % count;

            if (held[masters[slot]] < 2 ||
                !ring_list_owns(ring_map_list(map, slot), number))
                continue;
            held[masters[slot]]--;
            masters[slot] = shown;
            held[shown]++;
        }
    }
}

/* ---- replicas ---- */

static struct shard_node *
node_of(const struct shard_roster *roster, uint32_t number)
{
    return &roster->nodes[roster->index_of[number]];
}

/* Return the replica's index, or replica_count if the master lacks it. */
static uint32_t
find_replica(const struct shard_node *master, uint16_t number)
{
    uint32_t at = 0;

    while (at < master->replica_count && master->replicas[at] != number)
        at++;
    return at;
}

static void
add_replica(struct shard_node *master, uint16_t number)
{
    uint32_t at = find_replica(master, number);

    if (at == SHARD_REPLICAS_MAX) return;
    if (at == master->replica_count) master->replica_count++;
    master->replicas[at] = number;
    master->replica_slots[at]++;
}

/* An anchor's owners may have none of the master's other slots, and would
 * forward nearly all reads. So they count only if it has no other replicas. */
static void
find_replicas(const uint16_t *masters, const struct shard_roster *roster,
              const struct ring_map *map)
{
    uint32_t count = ring_map_slot_count(map);

    for (uint32_t slot = 0; slot < count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);
        struct shard_node *master = node_of(roster, masters[slot]);
        uint32_t number =
            masters[slot] == SHARD_SELF ? roster->self : masters[slot];

        if (roster->has_anchors && slot + number == count - 1 &&
            master->replica_count > 0)
            continue;
        for (uint32_t i = 0; i < list->count; i++) {
            if (is_active(roster, list->owners[i]))
                add_replica(master, node_of(roster, list->owners[i])->number);
        }
    }
}

/* A bipartite matching of masters and replicas. Arrays are by `number`. */
struct matching {
    const struct shard_roster *roster;
    bool allows_own; /* a replica may follow its own node */
    bool is_master[RING_NUMBERS], is_taken[RING_NUMBERS];
    struct shard_node *follower[RING_NUMBERS];
    /* Of one search: the master that would take each replica. */
    const struct shard_node *wanted_by[RING_NUMBERS];
    uint16_t queue[RING_NUMBERS];
};

static bool
is_untried(const struct matching *matching, const struct shard_node *replica)
{
    return replica->replica_port != 0 &&
           matching->wanted_by[replica->number] == NULL;
}

/* Return the untried replica with most of the master's slots, or NULL. */
static struct shard_node *
next_candidate(const struct matching *matching, struct shard_node *master)
{
    struct shard_node *best =
        matching->allows_own && is_untried(matching, master) ? master : NULL;
    uint32_t most = 0;

    for (uint32_t i = 0; i < master->replica_count; i++) {
        struct shard_node *node =
            node_of(matching->roster, master->replicas[i]);

        if (node == master || !is_untried(matching, node) ||
            master->replica_slots[i] <= most)
            continue;
        best = node;
        most = master->replica_slots[i];
    }
    return best;
}

/* Each master on the search's path passes its follower to the one before. */
static void
take_replica(struct matching *matching, struct shard_node *replica)
{
    matching->is_taken[replica->number] = true;
    while (replica != NULL) {
        uint16_t master = matching->wanted_by[replica->number]->number;
        struct shard_node *released = matching->follower[master];

        replica->follows = master;
        matching->follower[master] = replica;
        replica = released;
    }
}

/* Search breadth first for an augmenting path. */
static void
find_follower(struct matching *matching, uint16_t first)
{
    uint32_t queued = 1;

    memset(matching->wanted_by, 0, sizeof(matching->wanted_by));
    matching->queue[0] = first;
    for (uint32_t at = 0; at < queued; at++) {
        struct shard_node *master =
            node_of(matching->roster, matching->queue[at]);
        struct shard_node *replica;

        while ((replica = next_candidate(matching, master)) != NULL) {
            matching->wanted_by[replica->number] = master;
            if (!matching->is_taken[replica->number]) {
                take_replica(matching, replica);
                return;
            }
            ASSERT(queued < RING_NUMBERS);
            matching->queue[queued++] = replica->follows;
        }
    }
}

static void
match_masters(struct matching *matching)
{
    for (uint32_t number = 1; number < RING_NUMBERS; number++) {
        uint16_t shown =
            number == matching->roster->self ? SHARD_SELF : (uint16_t)number;

        if (matching->is_master[shown] && matching->follower[shown] == NULL)
            find_follower(matching, shown);
    }
}

/* Prefer followers on other nodes. The second round leaves no master out,
 * because every replica could follow its own node. */
static void
choose_followed(const uint16_t *masters, const struct shard_roster *roster,
                uint32_t slot_count)
{
    struct matching *matching = mem_must_zero(sizeof(*matching));

    matching->roster = roster;
    for (uint32_t slot = 0; slot < slot_count; slot++)
        matching->is_master[masters[slot]] = true;
    match_masters(matching);
    matching->allows_own = true;
    match_masters(matching);
    mem_free(matching);
}

void
shard_map_assign(const struct shard_roster *roster, const struct ring_map *map,
                 uint16_t *masters)
{
    uint32_t count = ring_map_slot_count(map);

    for (uint32_t slot = 0; slot < count; slot++)
        masters[slot] =
            choose_master(roster, masters[slot], ring_map_list(map, slot));
    if (roster->has_anchors) {
        place_anchors(masters, roster, map);
    } else {
        lend_slots(masters, roster, map);
    }
    find_replicas(masters, roster, map);
    choose_followed(masters, roster, count);
}

bool
shard_map_replicates(const struct shard_roster *roster, uint16_t master)
{
    const struct shard_node *node = node_of(roster, master);

    return master == SHARD_SELF ||
           find_replica(node, SHARD_SELF) < node->replica_count;
}
