#include "coord/one_set/client_order.h"

#include "coord/client_slots.h"
#include "coord/one_set/sequences.h"
#include "coord/scatter/parts.h"

/* Return true if the op may use slots that it does not name. */
static bool
has_any_slots(const struct op *op)
{
    if (op->step == STEP_PARTS)
        return !parts_is_scan(op) && !op_is_split(op) && !op_is_plain_exec(op);
    return op->touched_count == 0 && op->parts != NULL &&
           (op->spec->flags & CMD_WHOLE) != 0;
}

static bool
is_simple_read(const struct op *op)
{
    return !op->is_write && op->asker.parent == NULL &&
           op->touched_count == 1 && op->spec->key_shape == CMD_KEYS_ONE &&
           !(op->spec->flags & (CMD_NESTS | CMD_ANY_KEYS | CMD_ATTEMPT));
}

/* Return the request in which the op goes to the set's log, if any. */
static struct predecessor
request_of(const struct op *op, uint64_t set)
{
    if (op->step == STEP_BATCHED) return client_order_after(op->batch, set);
    return (struct predecessor){
        op->set.id == set ? op->set.request.sequence : 0, true};
}

/* Return true if two of the client's ops may have one key in different slots.
 */
static bool
may_have_moved(const struct op *op, const struct op *first)
{
    return UNLIKELY((op->move_era & 1) || op->move_era != first->move_era ||
                    op_has(op, OP_HAS_MOVED));
}

static bool
may_pass_read(const struct op *op, const struct op *earlier)
{
    return is_simple_read(op) && is_simple_read(earlier) &&
           op->order.state != READ_PATIENT &&
           !(earlier->step == STEP_BATCHED && earlier->batch->kind.is_write);
}

/* Return true if `earlier` is already ordered after all that `op` must follow.
 */
static bool
covers(const struct op *earlier, const struct op *op)
{
    if (earlier->step != STEP_BATCHED) return false;
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (!op_has_slot(earlier, op->touched[i].slot)) return false;
    }
    return true;
}

static bool
shares_a_slot(const struct op *op, const struct op *other, bool has_moved)
{
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (op_has_slot(other, op->touched[i].slot) ||
            (has_moved && op_has_key(other, op->touched[i].hash)))
            return true;
    }
    return false;
}

static bool
may_share_a_slot(struct client *client, const struct op *op,
                 const struct op *own)
{
    if (op->touched_count == 0) return true;
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (client_slots_may_have(client, op->touched[i].slot, own))
            return true;
    }
    return false;
}

/* A walk over a client's earlier commands, from the latest. */
struct walk {
    struct coord *coord;
    uint64_t set;
    struct predecessor after; /* the latest request that the op follows */
    uint64_t oldest;          /* the oldest so far */
    struct op *read;          /* the latest read that it passes */
    bool has_moved;
};

/* Naming the latest request covers an older one only if it follows that. */
static bool
follows(struct walk *walk, struct predecessor request)
{
    if (request.sequence == 0 || walk->read != NULL ||
        (walk->oldest != 0 &&
         !sequences_follows(walk->coord, walk->set, walk->oldest,
                            request.sequence)))
        return false;
    if (walk->oldest == 0) walk->after = request;
    walk->oldest = request.sequence;
    return true;
}

static bool
follows_items(struct walk *walk, const struct op *op, const struct op *pipeline)
{
    for (uint32_t i = pipeline->command_count; i-- > 0;) {
        const struct pipeline_item *item = &pipeline_items(pipeline)[i];

        if (!item->has_reply && op_has_slot(op, item->slot) &&
            !follows(walk, client_order_after(item->batch, walk->set)))
            return false;
    }
    return !walk->has_moved; /* an item does not know its key */
}

static bool
passes_earlier(struct walk *walk, const struct op *op, struct op *earlier)
{
    for (; earlier != NULL; earlier = earlier->previous) {
        if (earlier->step == STEP_DONE) continue;
        if (has_any_slots(earlier) ||
            (earlier->is_pipeline && !follows_items(walk, op, earlier)))
            return false;
        if (!shares_a_slot(op, earlier, walk->has_moved)) continue;
        if (may_pass_read(op, earlier) && !walk->has_moved &&
            walk->oldest == 0) {
            if (walk->read == NULL) walk->read = earlier;
        } else if (!follows(walk, request_of(earlier, walk->set))) {
            return false;
        }
        if (!walk->has_moved && covers(earlier, op)) break;
    }
    return true;
}

bool
client_order_allows(struct coord *coord, struct op *op, uint64_t set,
                    struct predecessor *after)
{
    struct op *own = op;
    struct walk walk = {.coord = coord, .set = set};
    struct client *client;

    while (own->asker.parent != NULL) /* a part splits again with its set */
        own = own->asker.parent;
    client = own->asker.client;
    *after = (struct predecessor){0};
    op->order.shown = op->order.least = (struct position){0};
    op->order.batch = op->order.span = 0;
    if (op->order.state == READ_EARLY) op->order.state = READ_IN_ORDER;
    if (own->previous == NULL || op_is_branch(op)) return true;
    walk.has_moved = may_have_moved(op, op_first_in_line(own));
    if (client != NULL && !walk.has_moved && !may_share_a_slot(client, op, own))
        return true;
    if (!passes_earlier(&walk, op, own->previous)) return false;
    if (walk.read != NULL) {
        op->order.state = READ_EARLY;
        walk.read->order.is_passed = true;
    }
    *after = walk.after;
    return true;
}

/* The next command in the slot is the one that has passed this read. */
static void
tell_next(const struct op *op)
{
    struct op *next = op->next;

    while (next != NULL &&
           (next->step == STEP_DONE || !op_has_slot(next, op->touched->slot)))
        next = next->next;
    if (next == NULL || next->order.state != READ_EARLY) return;
    next->order.state = READ_IN_ORDER;
    next->order.least_batch = op->order.batch;
    next->order.least = op->order.shown.index != 0
                            ? op->order.shown
                            : (struct position){UINT64_MAX, UINT64_MAX};
}

/* The reads of one batch run in their order. */
static bool
may_show_less(const struct read_order *order)
{
    struct position earliest = order->shown;

    if (order->batch == 0 || order->batch != order->least_batch)
        earliest.index -= min_u64(order->span, earliest.index);
    return position_less(earliest, order->least);
}

bool
client_order_accepts(struct op *op)
{
    struct read_order *order = &op->order;

    if (op->asker.client == NULL) return true;
    if (order->state == READ_EARLY || may_show_less(order)) {
        order->state = READ_PATIENT;
        order->least = (struct position){0};
        op_set_restart(&op->set);
        op->outbox.used = 0;
        return false;
    }
    if (order->is_passed) tell_next(op);
    return true;
}
