#include "node/services/shards/shard_map.h"

#include "cluster/member/ring_view.h"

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
    uint32_t best = RING_NOBODY, best_preference = UINT32_MAX;

    for (uint32_t i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i];
        uint32_t health = roster->health[number];
        uint32_t preference = health & PEER_RETURNING ? 3
                              : health & PEER_PROBATION
                                  ? 2
                                  : (health & PEER_AWAY) != 0;

        if (roster->is_usable[number] && (health & PEER_REACHABLE) &&
            preference < best_preference) {
            best = number;
            best_preference = preference;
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

        if (slot + number == count - 1 && master->replica_count > 0) continue;
        for (uint32_t i = 0; i < list->count; i++) {
            if (is_active(roster, list->owners[i]))
                add_replica(master, node_of(roster, list->owners[i])->number);
        }
    }
}

/* Give each replica the other master from which it takes most reads. */
static void
choose_followed(const struct shard_roster *roster)
{
    uint16_t followers[RING_NUMBERS] = {0};

    for (uint32_t i = 0; i < roster->active_count; i++) {
        struct shard_node *node = node_of(roster, roster->active[i]);
        uint32_t most = 0;

        if (node->replica_port == 0) continue;
        for (uint32_t k = 0; k < roster->active_count; k++) {
            const struct shard_node *master =
                node_of(roster, roster->active[k]);
            uint32_t at = find_replica(master, node->number), share;

            if (master == node || at == master->replica_count) continue;
            share =
                master->replica_slots[at] / (1U + followers[master->number]);
            if (share <= most) continue;
            most = share;
            node->follows = master->number;
        }
        followers[node->follows]++;
    }
}

/* A master without a follower takes back its own replica, which may leave
 * another without one. The result does not depend on the order of the nodes. */
static void
recall_replicas(const uint16_t *masters, const struct shard_roster *roster,
                uint32_t slot_count)
{
    uint16_t held[RING_NUMBERS] = {0}, followers[RING_NUMBERS] = {0};

    for (uint32_t slot = 0; slot < slot_count; slot++)
        held[masters[slot]]++;
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->nodes[i].replica_port != 0)
            followers[roster->nodes[i].follows]++;
    }
    for (uint32_t i = 0; i < roster->count; i++) {
        struct shard_node *node = &roster->nodes[i];

        while (node->replica_port != 0 && held[node->number] > 1 &&
               followers[node->number] == 0) {
            uint16_t former = node->follows;

            node->follows = node->number;
            followers[node->number]++;
            followers[former]--;
            node = node_of(roster, former);
        }
    }
}

void
shard_map_assign(const struct shard_roster *roster, const struct ring_map *map,
                 uint16_t *masters)
{
    uint32_t count = ring_map_slot_count(map);

    for (uint32_t slot = 0; slot < count; slot++)
        masters[slot] =
            choose_master(roster, masters[slot], ring_map_list(map, slot));
    place_anchors(masters, roster, map);
    find_replicas(masters, roster, map);
    choose_followed(roster);
    recall_replicas(masters, roster, count);
}

bool
shard_map_replicates(const struct shard_roster *roster, uint16_t master)
{
    const struct shard_node *node = node_of(roster, master);

    return master == SHARD_SELF ||
           find_replica(node, SHARD_SELF) < node->replica_count;
}
