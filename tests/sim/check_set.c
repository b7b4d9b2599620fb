/*
 * check_set.c - the oracles for one replica set. README lists them.
 */
#include "set_world.h"

struct prefix {
    struct position position;
    struct keys keys;
};

static const struct version *
version_at(const struct world *world, uint32_t version)
{
    return (const struct version *)(const void *)world->versions.data + version;
}

uint32_t
check_new_version(struct world *world, uint32_t parent,
                  const struct rset_request *writer)
{
    struct version version = {parent, version_at(world, parent)->depth + 1,
                              *writer};

    for (uint32_t at = parent; at != 0; at = version_at(world, at)->parent) {
        const struct rset_request *earlier = &version_at(world, at)->writer;

        if (earlier->session != writer->session || earlier->run != writer->run)
            continue;
        if (earlier->sequence == writer->sequence)
            world_fail(world, "a write took effect twice");
        if (earlier->sequence > writer->sequence)
            world_fail(world, "a session's writes ran out of order");
        break;
    }
    buf_must_add(&world->versions, &version, sizeof(version));
    return (uint32_t)(world->versions.used / sizeof(version) - 1);
}

bool
check_includes(const struct world *world, uint32_t later, uint32_t earlier)
{
    while (version_at(world, later)->depth > version_at(world, earlier)->depth)
        later = version_at(world, later)->parent;
    return later == earlier;
}

void
check_committed(struct world *world, const struct keys *keys)
{
    for (uint32_t key = 0; key < KEYS && !world->has_lost_too_much; key++) {
        uint32_t *committed = &world->committed.version[key];

        if (check_includes(world, keys->version[key], *committed)) {
            *committed = keys->version[key];
        } else if (!check_includes(world, *committed, keys->version[key])) {
            world_fail(world, "a committed write was lost");
        }
    }
}

void
check_prefix(const struct owner *node, struct position position)
{
    struct world *world = node->world;
    struct prefix prefix = {position, node->keys};
    const struct prefix *all = (const void *)world->prefixes.data;
    size_t i = world->prefixes.used / sizeof(prefix);

    while (i > 0 && !position_equal(all[i - 1].position, position))
        i--;
    if (i == 0) {
        buf_must_add(&world->prefixes, &prefix, sizeof(prefix));
    } else if (memcmp(&all[i - 1].keys, &node->keys, sizeof(node->keys)) != 0) {
        world_fail(world, "the copy of owner %u is not a prefix of the log",
                   node->id);
    }
}

void
check_owner(struct owner *node)
{
    enum { ENTRY_BYTES_MAX = 200 };
    struct world *world = node->world;
    struct rset_info info = rset_info(node->set);

    if (info.is_whole) node->has_lost = false;
    if (info.is_restored && !world->has_lost_any)
        world_fail(world, "owner %u suspects a restore for no reason",
                   node->id);
    if (info.commit > 0 && info.commit == info.position.index)
        check_committed(world, &node->keys);
    if (info.mixed_tenure != 0) {
        world->totals.mixed = 1;
        if (!world->has_lost_any)
            world_fail(world,
                       "a copy under repair led, though nothing was lost");
    }
    if (info.reply_bytes >
        world->options.owners * (world->options.replies_max + ENTRY_BYTES_MAX))
        world_fail(world, "the remembered replies exceed their budget");
}

static void
check_backlogs(struct world *world, const struct owner *primary)
{
    size_t most = 0;

    rset_tick(primary->set);
    world_settle(world);
    FOR_NODES(world, node) {
        if (node->set == NULL) most = world->options.backlog_max;
    }
    FOR_NODES(world, node) {
        if (node->set != NULL && rset_info(node->set).backlog_bytes > most)
            world_fail(world, "owner %u keeps too large a backlog", node->id);
    }
}

/* Nothing but the followers' backlogs may need a tick. */
void
check_converged(struct world *world)
{
    const struct owner *primary = world_primary(world);

    if (primary == NULL) {
        world_fail(world, "the set has no primary");
        return;
    }
    FOR_NODES(world, node) {
        struct rset_info info;

        if (node->set == NULL) continue;
        info = rset_info(node->set);
        world_trace(node, "has settled");
        if (!info.is_whole || info.commit != info.position.index ||
            !position_equal(info.position, rset_info(primary->set).position))
            world_fail(world, "owner %u has not caught up", node->id);
        if (node->id == world->preferred && node != primary)
            world_fail(world, "the preferred owner does not lead");
        if (client_is_waiting(node))
            world_fail(world, "a client of owner %u still waits", node->id);
        if (!world->has_lost_too_much &&
            memcmp(&node->keys, &world->committed, sizeof(node->keys)) != 0)
            world_fail(world, "a committed write was lost");
    }
    check_backlogs(world, primary);
}
