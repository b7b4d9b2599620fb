#include "coord/one_set/own_reads.h"

#include "cluster/replication/host/forks/peer_writes.h"
#include "coord/one_set/waiting.h"
#include "coord/queue/queue_item.h"
#include "coord/quorum.h"

/* A flush names no slots, so it marks them all. */
static void
mark_slots(const struct coord *coord, const struct op *op)
{
    struct sets *sets = coord->ordered.sets;
    uint32_t count =
        op->touched_count > 0 ? op->touched_count : coord->view->slot_count;

    waiting_lock(coord);
    for (uint32_t i = 0; i < count; i++)
        own_writes_mark(sets, op->set.holder,
                        op->touched_count > 0 ? op->touched[i].slot : i);
    sets_leave(sets);
}

void
own_reads_note_reply(struct coord *coord, const struct op *op)
{
    ASSERT(op->set.holder != RING_NOBODY);
    if (op->asker.hops > 0 && op->asker.parent != NULL)
        op->asker.parent->set.holder = op->set.holder;
    /* The holder marks them too: it may find the primary before the client's
     * node does, and must not pass the next write on ahead of this one. */
    if (op->is_write &&
        (op->asker.hops == 0 || op->set.holder == coord_self(coord)))
        mark_slots(coord, op);
}

/* Without marks, a relay would hide the provisional writes instead. */
void
own_reads_note_answer(struct coord *coord, const struct op *op, uint32_t node,
                      bool is_served)
{
    struct sets *sets = coord->ordered.sets;
    bool is_numbered = op->is_write && op->set.id != 0;

    /* Only a numbered write proves a quorum, and only others use the relay. */
    if (LIKELY(is_served ? !is_numbered : op->set.id != 0) ||
        op->touched_count == 0 || coord_is_alone(coord) ||
        LIKELY(sets_is_ordered(sets, op->touched->slot)))
        return;
    waiting_lock(coord);
    sets_note_relay(sets, sets_id(sets, op->touched->slot), node, is_served);
    sets_leave(sets);
}

/* A write in doubt must get its verdict. A phase may hold the locks that a
 * delivery waits for, so its transaction has waited before it began. */
static bool
is_exempt(const struct op *op)
{
    return op_has(op, OP_HAS_RUN) || op_is_branch(op) || op_is_batch(op) ||
           op_is_window(op);
}

/* Another node checks its own reads, and its writes before it numbers them. But
 * it may not have known yet that the outage has ended. */
static bool
guest_must_wait(struct coord *coord, const struct store_key *keys,
                uint32_t count)
{
    struct sets *sets = coord->ordered.sets;
    bool must_wait = false;

    waiting_lock(coord);
    for (uint32_t i = 0; i < count; i++)
        must_wait |= peer_writes_are_awaited(sets, keys[i].slot);
    sets_leave(sets);
    return must_wait;
}

bool
own_reads_must_wait(struct coord *coord, const struct cmd_call *call,
                    struct op *op)
{
    uint32_t count, place;
    const struct store_key *keys = cmd_located_keys(call, &count);
    struct quorum quorum;

    if (is_exempt(op)) return false;
    if (op->asker.hops > 0 && (!op->is_write || op->set.is_foreign))
        return guest_must_wait(coord, keys, count);
    place = own_reads_locate(coord, keys, count);
    if (place == OWN_WRITES_PENDING) return true;
    /* A read that needs a quorum never shows provisional writes. A write that
     * needs one must not reach the primary through a relay before they have. */
    quorum = quorum_of_call(coord, call);
    if (op->is_write ||
        (quorum.mode != MODE_STRICT && quorum.scope != SCOPE_EACH))
        op->set.must_run_at = (uint16_t)place;
    return false;
}

/* Only an item with keys can wait in its queue again. */
static bool
can_return(const struct op *op)
{
    return op->asker.item != NULL && op->asker.item->key_count > 0;
}

bool
own_reads_is_for_exec(const struct op *op)
{
    if (op->is_write || op->touched_count == 0) return false;
    op = op_root(op);
    return op->spec->route == CMD_ROUTE_WATCH ||
           (op->asker.client != NULL && op_reads_for_exec(op->asker.client));
}

bool
own_reads_leave_watch(const struct op *op)
{
    struct client *client = op->asker.client;
    struct queue_item *item = op->asker.item;

    if (client == NULL || !can_return(op) || item->is_unwatched ||
        item->kind.quorum.mode == MODE_STRICT ||
        !reply_is_error_of(buf_bytes(&op->reply), "NOQUORUM ") ||
        ((client->flags & CLIENT_TRACKING) && client->watched_count == 0))
        return false;
    client->has_weak_read = client->watched_count > 0;
    item->is_unwatched = true;
    if (client->flags & CLIENT_TRACKING) return true;
    item->kind.flags &= ~(uint32_t)(CLIENT_WATCHING | CLIENT_NEEDS_ROUND);
    item->kind.own.r = client->quorum.r;
    return true;
}

bool
own_reads_leave_watch_early(const struct coord *coord, const struct op *op)
{
    const struct op *root = op_root(op);

    if (root->spec->route == CMD_ROUTE_WATCH || can_return(root) ||
        sets_is_ordered(coord->ordered.sets, op->touched->slot) ||
        sets_is_waiting(coord->ordered.sets, op->touched->slot))
        return false;
    root->asker.client->has_weak_read = true;
    return true;
}

uint32_t
own_reads_locate(struct coord *coord, const struct store_key *keys,
                 uint32_t count)
{
    struct sets *sets = coord->ordered.sets;
    uint32_t place = OWN_WRITES_ANYWHERE;

    if (coord_is_alone(coord) || !own_writes_exist(sets)) return place;
    /* Ask for all slots at once. PENDING is the highest value. */
    waiting_lock(coord);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t found = own_writes_locate(sets, keys[i].slot);

        /* With max_u64(), the vectoriser of GCC 16.2 crashes at -O3. */
        if (found > place) place = found;
    }
    sets_leave(sets);
    return place;
}

/* The script starts again after the wait. If each wait cleared one slot, its
 * time would grow with the square of its keys. */
bool
own_reads_delay_undeclared(struct coord *coord, const struct store_key *key)
{
    if (own_reads_locate(coord, key, 1) != OWN_WRITES_PENDING) return false;
    waiting_lock(coord);
    own_writes_ask_ahead(coord->ordered.sets);
    sets_leave(coord->ordered.sets);
    return true;
}

bool
own_reads_delay_listings(struct coord *coord)
{
    struct sets *sets = coord->ordered.sets;
    bool must_wait;

    if (coord_is_alone(coord) || !own_writes_exist(sets)) return false;
    waiting_lock(coord);
    must_wait = peer_writes_any_are_awaited(sets);
    sets_leave(sets);
    return must_wait;
}
