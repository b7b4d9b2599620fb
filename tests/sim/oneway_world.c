/*
 * The host of the owners, and the oracles. A whole copy must have the digests
 * that the primary had at its position. At the end of a repair it must also
 * have the same values, and a sound store.
 */
#include "oneway_world.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/memory.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/lookup.h"
#include "storage/types/overlay.h"
#include "unit/store/ring.h"

enum { TURNS_MAX = 200000 };

struct moment {
    struct position position;
    uint64_t digest;
    uint64_t contents; /* only where a repair may end */
};

void
world_expect(struct world *world, bool condition, const char *failure)
{
    if (!condition && world->failure == NULL) world->failure = failure;
}

/* ---- oracles ---- */

static uint64_t
mix_bytes(uint64_t hash, struct bytes bytes)
{
    for (size_t at = 0; at < bytes.size; at += 8) {
        uint64_t word = 0;

        memcpy(&word, bytes.data + at, min_u64(8, bytes.size - at));
        hash = hash_mix(hash, word);
    }
    return hash_mix(hash, bytes.size);
}

struct walk {
    uint64_t sum;
    bool is_ordered;
};

static bool
add_element(void *context, const struct element *element)
{
    struct walk *walk = context;
    uint64_t hash = hash_mix((uint64_t)element->score, element->expire_ms);

    hash = mix_bytes(mix_bytes(hash, element->name), element->value);
    walk->sum = walk->is_ordered ? hash_mix(walk->sum, hash) : walk->sum + hash;
    return true;
}

static uint64_t
contents_of_object(struct store *store, const struct object *object)
{
    uint64_t hash = hash_mix(object->stamp.bits, object_expiry_ms(object));
    struct collection_view view;
    struct collection *collection;
    struct walk walk = {0};

    hash =
        hash_mix(hash, (object->flags & OBJECT_TOMBSTONE) | object_db(object));
    hash = mix_bytes(hash, object_key(object));
    if (!object_is_collection(object)) {
        hash = hash_mix(hash, object->flags & (OBJECT_RAW | OBJECT_TEXT));
        hash = mix_bytes(hash, object_vector(object));
        hash = mix_bytes(hash, object_siblings(object));
        return mix_bytes(hash, object_value(object));
    }
    collection = collection_view_open(&view, store, object);
    walk.is_ordered =
        collection->type != TYPE_HASH && collection->type != TYPE_SET;
    collection->now_ms = 0;
    if (collection->type != TYPE_BYTES) {
        collection_walk(collection, 0, collection_count(collection), false,
                        add_element, &walk);
    }
    hash = hash_mix(hash_mix(hash, collection->type), walk.sum);
    hash = mix_bytes(hash, collection_bytes(collection));
    collection_view_close(&view);
    return hash;
}

static uint64_t
contents_of(const struct node *node)
{
    struct store_entry entries[64];
    uint64_t sum = 1;

    for (uint32_t slot = 0; slot < node->world->slot_count; slot++) {
        uint64_t next = 0;

        store_lock(node->store, slot);
        do {
            uint32_t count =
                store_entries(node->store, slot, next, 64, entries, &next);

            for (uint32_t i = 0; i < count; i++) {
                struct found found =
                    lookup_by_hash(node->store, slot, entries[i].hash);

                sum +=
                    contents_of_object(node->store, place_object(found.place));
            }
        } while (next != 0);
        store_unlock(node->store, slot);
    }
    return sum;
}

static uint64_t
digest_of(const struct node *node)
{
    struct store *store = node->store;
    uint64_t hash = 0;

    for (uint32_t slot = 0; slot < node->world->slot_count; slot++) {
        store_lock(store, slot);
        hash = hash_mix(hash, store_digest(store, slot));
        store_unlock(store, slot);
        hash = hash_mix(hash, store_repaired(store, slot).bits);
        hash = hash_mix(hash, store_forgotten(store, slot).bits);
        hash = hash_mix(hash, store_evicted(store, slot).bits);
    }
    return hash;
}

/* The primary is the first to reach each position. */
static struct moment *
moment_at(const struct node *node, struct position position)
{
    struct buf *history = &node->world->history;
    struct moment *all = (struct moment *)(void *)history->data;
    struct moment moment = {.position = position};

    for (size_t i = history->used / sizeof(moment); i-- > 0;) {
        if (position_equal(all[i].position, position)) return &all[i];
    }
    moment.digest = digest_of(node);
    buf_must_add(history, &moment, sizeof(moment));
    return (struct moment *)(void *)(history->data + history->used) - 1;
}

/* ---- the host ---- */

static void
on_send(void *context, uint32_t to, struct bytes head, struct bytes body)
{
    struct node *node = context;

    byte_queue_push(&node->links[to], 0, head, body);
}

static uint64_t
on_new_tenure(void *context, uint64_t above)
{
    struct world *world = ((struct node *)context)->world;

    return world->last_tenure = max_u64(world->last_tenure, above) + 1;
}

static void
on_apply(void *context, struct bytes changes)
{
    struct node *node = context;
    int error = oneway_apply(node->oneway, changes, node->world->wall_ms);

    world_expect(node->world, error == ERR_OK, "an entry was not applied");
}

static void
on_log(void *context, struct position position, struct bytes header,
       struct bytes changes)
{
    struct node *node = context;

    (void)header;
    (void)changes;
    world_expect(node->world,
                 moment_at(node, position)->digest == digest_of(node),
                 "an entry led to other digests");
}

static void
on_save(void *context)
{
    struct node *node = context;
    struct rset_info info = rset_info(node->set);
    struct world *world = node->world;

    if (node->was_repairing && !info.is_repairing) {
        const struct moment *moment = moment_at(node, info.position);

        world_expect(world, moment->digest == digest_of(node),
                     "a repair ended with other digests");
        world_expect(world, moment->contents == contents_of(node),
                     "a repair ended with other values");
        world_expect(world, store_ok(node->store), "the store is unsound");
        world->repairs++;
    }
    node->was_repairing = info.is_repairing;
}

static void
on_begin_repair(void *context, uint32_t follower)
{
    oneway_begin_repair(((struct node *)context)->oneway, follower);
}

static void
on_piece(void *context, uint32_t from, struct bytes piece)
{
    struct node *node = context;
    struct world *world = node->world;

    world->pieces[(uint8_t)piece.data[0]]++;
    world->piece_bytes += piece.size;
    world->largest_piece = max_u64(world->largest_piece, piece.size);
    if (piece.data[0] == TELL_EQUAL) {
        moment_at(node, rset_info(node->set).position)->contents =
            contents_of(node);
    }
    world_expect(world,
                 oneway_receive_piece(node->oneway, from, piece,
                                      world->wall_ms) == ERR_OK,
                 "a piece was refused");
}

static bool
on_end(void *context)
{
    return oneway_has_all_keys(((struct node *)context)->oneway);
}

static void
start_node(struct node *node, enum rset_start how)
{
    static const struct rset_host host = {
        .new_tenure = on_new_tenure,
        .apply = on_apply,
        .log = on_log,
        .save = on_save,
        .begin_repair = on_begin_repair,
        .receive_piece = on_piece,
        .has_all_keys = on_end,
    };
    struct world *world = node->world;
    static struct repair_counts counts;
    const struct repair_scope scope = {.store = node->store,
                                       .slots = world->slots,
                                       .slot_count = world->slot_count,
                                       .counts = &counts};
    struct buf checkpoint = {0};

    if (node->set != NULL) rset_checkpoint(node->set, &checkpoint);
    oneway_free(node->oneway);
    rset_free(node->set);
    node->set = rset_new(&(struct rset_options){
        .links = {.send = on_send, .context = node},
        .host = &host,
        .context = node,
        .owners = world->owners,
        .quorum = world->quorum,
        .self = node->id,
        .run = ++node->run,
        .backlog_max = world->backlog_max,
    });
    node->oneway = oneway_new(node->set, &scope);
    if (checkpoint.used > 0 && rset_restore(node->set, buf_bytes(&checkpoint)))
        abort();
    buf_deinit(&checkpoint);
    rset_start(node->set, how);
}

/* ---- the world ---- */

void
world_start(struct world *world)
{
    world->wall_ms = WALL;
    world->slots = mem_must(world->store_slots * sizeof(*world->slots));
    for (uint32_t i = 0; i < world->store_slots; i++)
        world->slots[i] = i;
    FOR_NODES(world, node) {
        node->world = world;
        node->id = (uint32_t)(node - world->nodes);
        node->store = ring_store(world->store_slots, node->id + 1);
        store_share(node->store, true);
        start_node(node, RSET_INTACT);
    }
    FOR_NODES(world, node)
        world_isolate(node, false);
    world_settle(world);
}

void
world_stop(struct world *world)
{
    FOR_NODES(world, node) {
        oneway_free(node->oneway);
        rset_free(node->set);
        store_free(node->store);
        for (uint32_t i = 0; i < OWNERS_MAX; i++)
            byte_queue_clear(&node->links[i]);
    }
    mem_free(world->slots);
    buf_deinit(&world->history);
}

struct node *
world_primary(struct world *world)
{
    struct node *best = NULL;

    FOR_NODES(world, node) {
        struct rset_info info = rset_info(node->set);

        if (info.primary == node->id &&
            (best == NULL || info.tenure > rset_info(best->set).tenure))
            best = node;
    }
    return best;
}

bool
world_deliver(struct node *from, struct node *to)
{
    struct byte_queue *link = &from->links[to->id];

    if (link->count == 0 || from->is_isolated || to->is_isolated) return false;
    world_expect(to->world,
                 rset_receive(to->set, from->id, byte_queue_get(link, 0)) == 0,
                 "a message was refused");
    byte_queue_pop(link);
    return true;
}

bool
world_step(struct node *from, struct node *to)
{
    enum repair_step step = oneway_step(from->oneway, to->id);

    world_expect(from->world, step != REPAIR_NO_VALUE, "a value was missing");
    return step == REPAIR_WORKED;
}

bool
world_turn(struct world *world)
{
    bool is_busy = false;

    FOR_NODES(world, from) {
        FOR_NODES(world, to) {
            if (from == to) continue;
            rset_flush(from->set, to->id, SIZE_MAX);
            is_busy |= world_step(from, to);
            while (world_deliver(from, to))
                is_busy = true;
        }
    }
    return is_busy;
}

void
world_settle(struct world *world)
{
    uint32_t turns = 0;
    uint64_t contents;

    while (world->failure == NULL && world_turn(world))
        world_expect(world, ++turns < TURNS_MAX, "a repair does not end");
    contents = contents_of(world->nodes);
    FOR_NODES(world, node) {
        world_expect(world, rset_info(node->set).is_whole,
                     "a copy is not whole");
        world_expect(world,
                     digest_of(node) == digest_of(world->nodes) &&
                         contents_of(node) == contents && store_ok(node->store),
                     "the copies differ");
    }
}

void
world_reset_link(struct node *from, struct node *to)
{
    byte_queue_clear(&from->links[to->id]);
    rset_link_reset(from->set, to->id);
    rset_link_reset(to->set, from->id);
}

/* The isolated owner notices only when it is reconnected, so a primary goes on
 * writing a tail that will lose. */
void
world_isolate(struct node *node, bool is_isolated)
{
    node->is_isolated = is_isolated;
    FOR_NODES(node->world, peer) {
        if (peer == node) continue;
        world_reset_link(node, peer);
        world_reset_link(peer, node);
        rset_reachable(peer->set, node->id, !is_isolated);
        if (!is_isolated) rset_reachable(node->set, peer->id, true);
    }
}

void
world_restart(struct node *node)
{
    world_isolate(node, true);
    start_node(node, RSET_DAMAGED);
    world_isolate(node, false);
}
