/*
 * The command is routed again after each LENT, and continues from loans->next.
 */
#include "coord/borrow.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/lease_queue.h"
#include "coord/loans.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/route.h"
#include "coord/state.h"
#include "replica/loan.h"

#include <stdlib.h>

static int
compare_loans(const void *a, const void *b)
{
    const struct loan *left = a, *right = b;

    if (left->home != right->home) return left->home < right->home ? -1 : 1;
    return (left->slot > right->slot) - (left->slot < right->slot);
}

/* Return NULL if a home is unreachable. */
static struct loans *
loans_of(struct coord *coord, const struct cmd_call *call)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count, i, kept = 0;
    const struct store_key *keys = cmd_located_keys(call, &count);
    struct loans *loans =
        mem_must_zero(sizeof(*loans) + count * sizeof(*loans->loan));

    for (i = 0; i < count; i++) {
        struct loan *loan = &loans->loan[i];

        loan->slot = keys[i].slot;
        loan->home = (uint16_t)replica_primary(coord->replica,
                                               ring_map_list(map, loan->slot));
        if (loan->home == RING_NOBODY ||
            !coord_link_is_usable(coord, loan->home)) {
            mem_free(loans);
            return NULL;
        }
    }
    qsort(loans->loan, count, sizeof(*loans->loan), compare_loans);
    for (i = 0; i < count; i++) {
        if (i == 0 || loans->loan[i].slot != loans->loan[i - 1].slot)
            loans->loan[kept++] = loans->loan[i];
    }
    loans->count = kept;
    loans->id = atomic_fetch_add(&coord->replica->loans, 1) + 1;
    return loans;
}

static bool
is_good(struct coord *coord, const struct loans *loans, const struct loan *loan)
{
    const struct replica *replica = coord->replica;
    const struct slot_state *state = &replica->slots[loan->slot];
    const struct ring_list *list =
        ring_map_list(replica_map(replica), loan->slot);
    bool is;

    if (replica_primary(replica, list) != loan->home) return false;
    if (!loan->is_got) return true;
    if (loan->home != replica->self && loan->link == NULL) return false;
    store_lock(coord->store, loan->slot);
    is = loan->home == replica->self
             ? state->lent_to == replica->self && state->loan == loans->id
             : state->is_borrowed && state->loan == loans->id &&
                   state->promised_to == replica->self;
    store_unlock(coord->store, loan->slot);
    return is;
}

static bool
are_good(struct coord *coord, const struct loans *loans)
{
    uint32_t i;

    for (i = 0; i < loans->count; i++) {
        if (!is_good(coord, loans, &loans->loan[i])) return false;
    }
    return true;
}

static void
send_lend(struct coord *coord, struct op *op, struct link *link, uint32_t count)
{
    const struct ring_map *map = replica_map(coord->replica);
    struct loans *loans = op->loans;
    struct loan *loan = &loans->loan[loans->next];
    int64_t left = op->asker.deadline_ms - coord_now(coord);
    struct frame frame = {.type = FRAME_LEND, .request_id = op->id};
    struct stamp top = STAMP_NEVER;
    size_t place;
    uint32_t i;

    frame.timeout_ms = left < 1           ? 1
                       : left > INT32_MAX ? INT32_MAX
                                          : (uint32_t)left;
    for (i = 0; i < count; i++) {
        store_lock(coord->store, loan[i].slot);
        top.bits =
            max_u64(top.bits, replica_top(coord->replica, loan[i].slot).bits);
        store_unlock(coord->store, loan[i].slot);
        loan[i].link = link;
    }
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_u64(&link->out, loans->id);
    wire_put_u64(&link->out, top.bits);
    wire_put_varint(&link->out, count);
    for (i = 0; i < count; i++) {
        wire_put_varint(&link->out, loan[i].slot);
        wire_put_u32(&link->out, ring_map_list(map, loan[i].slot)->hash);
    }
    if (op_is_branch(op)) wire_put_u8(&link->out, 1);
    link_end(link, place, true, coord_now(coord));
    op->asked[0] = link;
    op->asked_count = 1;
    op_set_step(coord, op, STEP_BORROWING);
    stat_add(&coord->stats.loans);
    coord->effects.wake(coord->effects.self, link);
}

/* Return true if the op has the lease of the next home's slots. */
static bool
lease_own(struct coord *coord, struct op *op)
{
    struct loans *loans = op->loans;
    uint32_t count = loans_group_size(loans, loans->next), i;
    uint16_t *slots = mem_must_array(NULL, count, sizeof(*slots));
    const struct lease_request request = {.kind = LEASE_LOAN,
                                          .worker = coord->env->worker,
                                          .ticket =
                                              lease_queue_ticket(coord, op)};
    bool is_granted;

    for (i = 0; i < count; i++)
        slots[i] = (uint16_t)loans->loan[loans->next + i].slot;
    if (loans->lease == NULL)
        loans->lease = leases_enter(lease_table(coord), &request, slots, count);
    is_granted = leases_try(lease_table(coord), loans->lease, coord_now(coord));
    if (!is_granted && op->spec->key_shape != CMD_KEYS_NONE &&
        lease_queue_is_stuck(coord, slots, count))
        op_mark(op, OP_CROSS);
    mem_free(slots);
    return is_granted;
}

/* Reserve the next slots whose home is this node. Return false if one is busy.
 */
static bool
keep_own(struct coord *coord, struct op *op)
{
    struct loans *loans = op->loans;

    if (loans->next < loans->count &&
        loans->loan[loans->next].home == coord->replica->self &&
        !op_is_branch(op) && !lease_own(coord, op))
        return false;
    for (; loans->next < loans->count; loans->next++) {
        struct loan *loan = &loans->loan[loans->next];

        if (loan->home != coord->replica->self) break;
        store_lock(coord->store, loan->slot);
        loan->is_got = replica_keep_for(coord->replica, loan->slot,
                                        coord->replica->self, loans->id);
        store_unlock(coord->store, loan->slot);
        if (!loan->is_got) return false;
    }
    return true;
}

static struct outcome
ask_next_home(struct coord *coord, struct op *op)
{
    const struct loans *loans = op->loans;
    struct link *link = coord_link_to(coord, loans->loan[loans->next].home);

    if (link == NULL) {
        loans_end(coord, op);
        return loans_wait(coord, op);
    }
    send_lend(coord, op, link, loans_group_size(loans, loans->next));
    return outcome_none();
}

struct outcome
borrow_run(struct coord *coord, struct cmd_call *call)
{
    bool has_args = op_keep_call(coord, call);
    struct op *op = coord->op;

    if (!has_args) return op_error(coord, op, "ERR out of memory");
    if (op->loans != NULL && !are_good(coord, op->loans)) loans_end(coord, op);
    if (op->loans == NULL) {
        op_note_slots(op, call);
        op->loans = loans_of(coord, call);
    }
    if (op->loans == NULL) return route_wait(coord, call);
    if (!keep_own(coord, op)) return loans_wait(coord, op);
    if (op->loans->next < op->loans->count) return ask_next_home(coord, op);
    return execute_write(coord, call);
}

bool
borrow_own_slots(struct coord *coord, struct op *op)
{
    const struct replica *replica = coord->replica;
    const struct ring_map *map = replica_map(replica);
    struct loans *loans = op->loans;
    uint32_t slot;

    if (loans == NULL) {
        loans = mem_must_zero(sizeof(*loans) +
                              replica->slot_count * sizeof(*loans->loan));
        loans->id = atomic_fetch_add(&coord->replica->loans, 1) + 1;
        for (slot = 0; slot < replica->slot_count; slot++) {
            if (replica_primary(replica, ring_map_list(map, slot)) !=
                replica->self)
                continue;
            loans->loan[loans->count++] =
                (struct loan){.slot = slot, .home = (uint16_t)replica->self};
        }
        op->loans = loans;
    }
    return keep_own(coord, op);
}

/* Take over one slot of a LENT. Return true if its tenure is now here. */
static bool
take_lent(struct coord *coord, struct loans *loans, struct loan *loan,
          const struct handover *handover)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), loan->slot);
    struct slot_state *state = &coord->replica->slots[loan->slot];
    enum taken taken = TAKEN_NOT;

    store_lock(coord->store, loan->slot);
    if (!state->is_borrowed && state->lent_to == RING_NOBODY) {
        taken = replica_take_over(coord->replica, loan->slot, list, loan->home,
                                  handover, coord_wall(coord));
    }
    if (taken != TAKEN_NOT) {
        state->is_borrowed = true;
        state->loan = loans->id;
        loan->is_got = true;
    }
    store_unlock(coord->store, loan->slot);
    if (taken == TAKEN_PART) {
        coord_wake_keeper(coord);
    }
    return taken != TAKEN_NOT;
}

static bool
read_lent(struct coord *coord, struct loans *loans, struct wire_reader *reader,
          uint64_t count, bool *is_whole)
{
    uint32_t size = loans_group_size(loans, loans->next), i;

    *is_whole = count == size;
    if (count != 0 && count != size) return false;
    for (i = 0; i < count; i++) {
        struct loan *loan = &loans->loan[loans->next + i];
        uint64_t slot;
        struct handover handover = handover_read(reader, &slot);

        if (reader->is_bad || slot != loan->slot) return false;
        if (!take_lent(coord, loans, loan, &handover)) *is_whole = false;
    }
    return wire_is_done(reader);
}

static void
refuse_lent(struct coord *coord, struct link *link, uint64_t id)
{
    struct frame frame = {.type = FRAME_BACK};
    size_t place = link_begin(link, &frame, coord_wall(coord));

    wire_put_u64(&link->out, id);
    wire_put_varint(&link->out, 0);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

struct outcome
borrow_answer(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t id = wire_u64(&reader), count = wire_varint(&reader);
    bool is_whole;

    if (op == NULL || op->step != STEP_BORROWING || op->asked[0] != link ||
        loans_id(op) != id) {
        refuse_lent(coord, link, id); /* nobody waits for it any more */
        return outcome_none();
    }
    if (count == 0 && reader.at < reader.end && wire_u8(&reader) == 1 &&
        !op_is_branch(op))
        op_mark(op, OP_CROSS);
    if (reader.is_bad ||
        !read_lent(coord, op->loans, &reader, count, &is_whole)) {
        link_break(link, "malformed loan frame");
        return outcome_none();
    }
    if (is_whole) {
        op->loans->next += (uint32_t)count;
        return outcome_of(op, OUTCOME_RUN_AGAIN);
    }
    if (count == 0)
        coord->effects.exchange(coord->effects.self,
                                coord_link_of(link)->number);
    loans_end(coord, op);
    return loans_wait(coord, op);
}
