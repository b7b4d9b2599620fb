#include "coord/one_set/client_order.h"

#include "coord/client_slots.h"
#include "coord/scatter/parts.h"

/* Return true if the op may use slots that it does not name. */
static bool
has_any_slots(const struct op *op)
{
    if (op->step == STEP_PARTS) return !parts_is_scan(op) && !op_is_split(op);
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

/* Only a write can pass a write, because a read may run on another copy.
 * `latest` is the last of the earlier writes so far. Naming it covers the
 * others only if it follows them. */
static bool
may_pass(const struct op *op, const struct op *earlier,
         const struct op **latest)
{
    if (!op->is_write || earlier->set.request.sequence == 0 ||
        earlier->set.id != op->set.id)
        return false;
    if (*latest != NULL &&
        earlier->set.request.after != (*latest)->set.request.sequence)
        return false;
    *latest = earlier;
    return true;
}

static bool
has_key(const struct op *op, uint64_t hash)
{
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (op->touched[i].hash == hash) return true;
    }
    return false;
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
are_like_batches(const struct op *op, const struct op *other)
{
    return op_is_batch(op) && op_is_batch(other) &&
           op->is_write == other->is_write && op->set.id == other->set.id;
}

static bool
may_pass_read(const struct op *op, const struct op *earlier)
{
    return are_like_batches(op, earlier)
               ? !op->is_write && earlier->step == STEP_IN_SET
               : is_simple_read(op) && is_simple_read(earlier);
}

static bool
shares_a_slot(const struct op *op, const struct op *other, bool has_moved)
{
    if (are_like_batches(op, other)) return true;
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (op_has_slot(other, op->touched[i].slot) ||
            (has_moved && has_key(other, op->touched[i].hash)))
            return true;
    }
    return false;
}

static bool
may_share_a_slot(struct client *client, const struct op *op,
                 const struct op *own)
{
    if (op->touched_count == 0 || op_is_batch(op)) return true;
    for (uint32_t i = 0; i < op->touched_count; i++) {
        if (client_slots_may_have(client, op->touched[i].slot, own))
            return true;
    }
    return false;
}

bool
client_order_allows(struct op *op, uint64_t *after)
{
    const struct op *latest = NULL;
    struct op *own = op, *read = NULL, *first;
    struct client *client;
    bool has_moved;

    while (own->asker.parent != NULL) /* a part splits again with its set */
        own = own->asker.parent;
    client = own->asker.client;
    *after = 0;
    op->set.shown = op->set.least = (struct position){0};
    op->set.is_early = false;
    first = op_first_in_line(own);
    if (first == own || op_is_branch(op)) return true;
    has_moved = may_have_moved(op, first);
    if (client != NULL && !has_moved && !may_share_a_slot(client, op, own))
        return true;
    for (struct op *earlier = first; earlier != own; earlier = earlier->next) {
        if (earlier->step == STEP_DONE) continue;
        if (has_any_slots(earlier)) return false;
        if (!shares_a_slot(op, earlier, has_moved)) continue;
        if (may_pass_read(op, earlier) && !op->set.must_wait && !has_moved) {
            read = earlier;
        } else if (!may_pass(op, earlier, &latest)) {
            return false;
        }
    }
    if (read != NULL) op->set.is_early = read->set.is_passed = true;
    if (latest != NULL) *after = latest->set.request.sequence;
    return true;
}

static bool
is_next_in_line(const struct op *op, const struct op *later)
{
    if (later->step == STEP_DONE) return false;
    return op_is_batch(op)
               ? are_like_batches(op, later)
               : !op_is_batch(later) && op_has_slot(later, op->touched->slot);
}

/* The next command in the slot is the one that has passed this read. */
static void
tell_next(const struct op *op, struct position shown)
{
    struct op *next = op->next;

    while (next != NULL && !is_next_in_line(op, next))
        next = next->next;
    if (next == NULL || !next->set.is_early) return;
    next->set.is_early = false;
    next->set.least =
        shown.index != 0 ? shown : (struct position){UINT64_MAX, UINT64_MAX};
}

bool
client_order_accepts(struct op *op)
{
    if (op->asker.client == NULL) return true;
    if (op->set.is_early || position_less(op->set.shown, op->set.least)) {
        op->set.is_early = op->set.is_confirmed = false;
        op->set.least = (struct position){0};
        op->set.must_wait = true;
        op->outbox.used = 0;
        return false;
    }
    if (op->set.is_passed) tell_next(op, op->set.shown);
    return true;
}

void
client_order_note_split(const struct op *op)
{
    if (op->set.is_passed) tell_next(op, (struct position){0});
}
