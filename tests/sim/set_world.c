/*
 * set_world.c - the links, failure detectors and scheduler of set_world.h.
 */
#include "set_world.h"

#include "base/memory.h"

#include <stdarg.h>
#include <stdio.h>

enum { SETTLE_ROUNDS_MAX = 5000, TICK_ROUNDS_MAX = 200 };
enum { SMALL_BUDGET = 1, LARGE_BUDGET = 4096 };

struct world *
world_new(uint64_t seed, const struct rset_options *options)
{
    struct world *world = mem_must_zero(sizeof(*world));
    struct version none = {0};

    world->rng.state = seed;
    world->options = *options;
    world->preferred = RSET_NO_OWNER;
    buf_must_add(&world->versions, &none, sizeof(none));
    FOR_NODES(world, node) {
        node->world = world;
        node->id = (uint32_t)(node - world->nodes);
    }
    return world;
}

void
world_free(struct world *world)
{
    FOR_NODES(world, node) {
        client_end_writes(node, true);
        rset_free(node->set);
        resend_deinit(&node->resend);
        byte_queue_clear(&node->disk);
        for (uint32_t to = 0; to < NODES_MAX; to++) {
            byte_queue_clear(&world->links[node->id][to].messages);
            byte_queue_clear(&world->links[node->id][to].stale);
        }
    }
    buf_deinit(&world->reasons);
    buf_deinit(&world->versions);
    buf_deinit(&world->prefixes);
    mem_free(world);
}

uint32_t
world_random(struct world *world, uint32_t bound)
{
    return (uint32_t)rng_below(&world->rng, bound);
}

void
world_fail(struct world *world, const char *format, ...)
{
    va_list arguments;

    if (world->failure[0] != '\0') return;
    va_start(arguments, format);
    (void)vsnprintf(world->failure, sizeof(world->failure), format, arguments);
    va_end(arguments);
    if (world->is_noisy) printf("FAILED: %s\n", world->failure);
}

void
world_trace(const struct owner *node, const char *event)
{
    struct rset_info info;

    if (!node->world->is_noisy || node->set == NULL) return;
    info = rset_info(node->set);
    printf("%u %-16s tenure %llu primary %u at (%llu,%llu) commit %llu%s%s\n",
           node->id, event, (unsigned long long)info.tenure, info.primary,
           (unsigned long long)info.position.tenure,
           (unsigned long long)info.position.index,
           (unsigned long long)info.commit, info.is_whole ? " whole" : "",
           info.is_repairing ? " repairing" : "");
}

void
world_send(struct owner *from, uint32_t to, enum traffic traffic,
           struct bytes message)
{
    from->world->totals.messages += traffic == TRAFFIC_SET;
    byte_queue_push(&from->world->links[from->id][to].messages, traffic,
                    message, bytes_of(NULL, 0));
}

void
world_hold(struct world *world, uint32_t a, uint32_t b, bool is_held)
{
    if (a != b)
        world->links[a][b].is_held = world->links[b][a].is_held = is_held;
}

void
world_isolate(struct world *world, uint32_t a, bool is_held)
{
    FOR_NODES(world, node)
        world_hold(world, a, node->id, is_held);
}

/* Some of the oldest messages may still arrive, even after newer ones. */
void
world_reset_link(struct world *world, uint32_t from, uint32_t to)
{
    struct link *link = &world->links[from][to];
    uint32_t kept = world_random(world, (uint32_t)link->messages.count + 1);

    for (uint32_t i = 0; i < kept && from != to; i++) {
        byte_queue_push(&link->stale, byte_queue_at(&link->messages, i)->tag,
                        byte_queue_get(&link->messages, i), bytes_of(NULL, 0));
    }
    byte_queue_clear(&link->messages);
    link->has_unreported_loss = true;
}

static bool
deliver(struct owner *node, uint32_t from, struct byte_queue *queue)
{
    enum traffic traffic;
    struct buf message = {0};

    if (queue->count == 0 || node->world->links[from][node->id].is_held)
        return false;
    traffic = (enum traffic)byte_queue_at(queue, 0)->tag;
    buf_must_add(&message, byte_queue_at(queue, 0)->data,
                 byte_queue_at(queue, 0)->size);
    byte_queue_pop(queue);
    if (traffic != TRAFFIC_SET) {
        client_receive(node, traffic, buf_bytes(&message));
    } else if (rset_receive(node->set, from, buf_bytes(&message)) != 0) {
        world_fail(node->world, "a message was refused as malformed");
    }
    buf_deinit(&message);
    return true;
}

static bool
detect(struct owner *node, uint32_t peer)
{
    struct world *world = node->world;
    bool hears = world->nodes[peer].set != NULL &&
                 !world->links[peer][node->id].is_held &&
                 !world->links[node->id][peer].is_held;

    if (peer == node->id || node->hears[peer] == hears ||
        (node->is_detector_slow && !hears))
        return false;
    node->hears[peer] = hears;
    rset_reachable(node->set, peer, hears);
    return true;
}

/* A coordinator resends after a loss in either direction. */
static bool
report_loss(struct owner *node, uint32_t peer)
{
    struct link *link = &node->world->links[node->id][peer];
    struct owner *other = &node->world->nodes[peer];

    if (!link->has_unreported_loss) return false;
    link->has_unreported_loss = false;
    if (peer != node->id) rset_link_reset(node->set, peer);
    if (node->route == peer) node->route = RSET_NO_OWNER;
    if (other->route == node->id) other->route = RSET_NO_OWNER;
    return true;
}

static bool
flush(struct owner *node, uint32_t peer)
{
    struct world *world = node->world;
    uint64_t before = world->totals.messages;

    if (peer == node->id) return false;
    rset_flush(node->set, peer,
               world_random(world, 2) ? SMALL_BUDGET : LARGE_BUDGET);
    return world->totals.messages > before;
}

enum action {
    DELIVER,
    FLUSH,
    CLIENT,
    SYNC,
    DETECT,
    REPORT_LOSS,
    COMPARE,
    DELIVER_STALE,
    ACTIONS
};

static bool
act(struct owner *node, uint32_t peer, enum action action)
{
    struct link *in = &node->world->links[peer][node->id];
    bool has_acted = false;

    if (node->set == NULL) return false;
    switch (action) {
    case DELIVER: has_acted = deliver(node, peer, &in->messages); break;
    case FLUSH: has_acted = flush(node, peer); break;
    case CLIENT: has_acted = client_step(node); break;
    case SYNC: has_acted = owner_sync(node); break;
    case DETECT: has_acted = detect(node, peer); break;
    case REPORT_LOSS: has_acted = report_loss(node, peer); break;
    case COMPARE: has_acted = owner_compare_key(node, peer); break;
    default: has_acted = deliver(node, peer, &in->stale); break;
    }
    if (has_acted) check_owner(node);
    return has_acted;
}

void
world_tell(struct owner *from, struct owner *to)
{
    (void)act(from, to->id, FLUSH);
    while (act(to, from->id, DELIVER))
        continue;
}

/* Let `from` do one thing that concerns `to`. Returns false if nothing is due.
 */
static bool
step_link(struct world *world, uint32_t from, uint32_t to)
{
    uint32_t first = world_random(world, ACTIONS);

    for (uint32_t i = 0; i < ACTIONS; i++) {
        if (act(&world->nodes[from], to, (enum action)((first + i) % ACTIONS)))
            return true;
    }
    return false;
}

/* Syncs, repairs and stale messages are slow, so that faults meet them. */
void
world_step(struct world *world)
{
    static const enum action weighted[] = {
        DELIVER, DELIVER, DELIVER, DELIVER,     DELIVER, DELIVER,      DELIVER,
        FLUSH,   FLUSH,   FLUSH,   FLUSH,       FLUSH,   CLIENT,       CLIENT,
        DETECT,  DETECT,  SYNC,    REPORT_LOSS, COMPARE, DELIVER_STALE};
    uint32_t owners = world->options.owners;
    struct owner *node = &world->nodes[world_random(world, owners)];
    uint32_t peer = world_random(world, owners);

    (void)act(node, peer, weighted[world_random(world, ARRAY_LEN(weighted))]);
}

/* Polling a read can make a message due, so one quiet round is not enough. */
static bool
becomes_idle(struct world *world, uint32_t rounds)
{
    uint32_t quiet_rounds = 0;

    for (uint32_t round = 0; round < rounds; round++) {
        bool has_acted = false;

        FOR_NODES(world, from) {
            FOR_NODES(world, to)
                has_acted |= step_link(world, from->id, to->id);
        }
        quiet_rounds = has_acted ? 0 : quiet_rounds + 1;
        if (quiet_rounds == 2 || world->failure[0] != '\0') return true;
    }
    return false;
}

void
world_settle(struct world *world)
{
    if (!becomes_idle(world, SETTLE_ROUNDS_MAX))
        world_fail(world, "the set never becomes idle");
}

void
world_tick(struct world *world, uint32_t ticks)
{
    for (; ticks > 0; ticks--) {
        FOR_NODES(world, node) {
            if (node->set != NULL) rset_tick(node->set);
        }
        /* A client that is refused keeps asking. */
        (void)becomes_idle(world, TICK_ROUNDS_MAX);
    }
}

struct owner *
world_primary(struct world *world)
{
    struct owner *primary = NULL;

    FOR_NODES(world, node) {
        if (node->set == NULL || rset_info(node->set).primary != node->id)
            continue;
        if (primary == NULL ||
            rset_info(node->set).tenure > rset_info(primary->set).tenure)
            primary = node;
    }
    return primary;
}
