/* Transitions, the pool, and the counts of waiting operations. */
#include "cluster.h"
#include "coord/client_slots.h"
#include "coord/dispatch.h"
#include "coord/ordering.h"

static struct client client;

/* An op in STEP_RETRY that names one slot, and whose reply goes nowhere. */
static struct op *
new_op(struct coord *coord, const char *name, uint32_t slot)
{
    struct cmd_call call = {.client = &client,
                            .spec = cmd_find_name(bytes_str(name)),
                            .key = {.slot = slot}};
    struct op *op;

    coord->asker = (struct asker){.deadline_ms = INT64_MAX};
    coord->op = NULL;
    op = op_for_call(coord, &call);
    cr_assert(call.is_taken && op_for_call(coord, &call) == op);
    op_note_slots(op, &call);
    coord->op = NULL;
    return op;
}

CASE(op, working_steps_are_entered_only_from_retry)
{
    enum op_step from, to;

    for (to = STEP_FORWARDED; to <= STEP_AWAIT; to++) {
        for (from = STEP_FREE; from <= STEP_DONE; from++)
            cr_expect(op_may_change_step(from, to) == (from == STEP_RETRY));
        cr_expect(op_may_change_step(to, STEP_DONE));
        cr_expect(not(op_may_change_step(to, STEP_FREE)));
    }
    for (to = STEP_FREE; to <= STEP_DONE; to++) {
        cr_expect(op_may_change_step(STEP_DONE, to) == (to == STEP_FREE));
        cr_expect(op_may_change_step(STEP_FREE, to) == (to == STEP_RETRY));
    }
}

CASE_ABORTS(op, a_step_cannot_be_skipped)
{
    struct op *op;

    cluster_begin(3);
    op = new_op(cluster_coord(1), "set", 1);
    op_set_step(cluster_coord(1), op, STEP_FETCHING);
    op_set_step(cluster_coord(1), op, STEP_COPIES);
}

CASE_ABORTS(op, an_op_is_not_answered_twice)
{
    struct op *op;

    cluster_begin(3);
    op = cluster_send(1, "GET k");
    dispatch(cluster_coord(1), outcome_of(op, OUTCOME_DONE));
    dispatch(cluster_coord(1), outcome_of(op, OUTCOME_DONE));
}

#ifdef KULA_CHECKED
CASE_ABORTS(op, the_state_of_another_step_is_not_accessible)
{
    cluster_begin(3);
    op_write(new_op(cluster_coord(1), "set", 1))->acked_count = 0;
}
#endif

CASE(op, a_reused_op_has_a_new_id_and_no_history)
{
    struct coord *coord;
    struct op *op;
    uint64_t id;

    cluster_begin(3);
    coord = cluster_coord(1);
    op = new_op(coord, "set", 1);
    id = op->id;
    op_mark(op, OP_HAS_RUN);
    op->basis = BASIS_STAND_IN;
    op->value_search = VALUE_GONE;
    cr_expect(op_find(coord, id) == op);
    dispatch(coord, outcome_of(op, OUTCOME_DONE));
    cr_expect(op_find(coord, id) == NULL);
    cr_assert(new_op(coord, "get", 2) == op);
    cr_expect(op_find(coord, id) == NULL);
    cr_expect(op_find(coord, 12345) == NULL);
    cr_expect(op->history == 0 && op->basis == BASIS_FULL_TENURE &&
              op->value_search == VALUE_NOT_ASKED && !op->is_write);
    cluster_end();
}

static bool
fails_with(const char *name, enum op_step step, bool has_run, const char *error)
{
    struct coord *coord = cluster_coord(1);
    struct op *op = new_op(coord, name, 1);

    op_set_step(coord, op, step);
    if (has_run) op_mark(op, OP_HAS_RUN);
    return op_fail(coord, op).kind == OUTCOME_DONE &&
           memcmp(op->reply.data, error, strlen(error)) == 0;
}

CASE(op, only_a_write_that_may_have_run_is_uncertain)
{
    cluster_begin(3);
    cr_expect(fails_with("set", STEP_RETRY, false, "-NOQUORUM"));
    cr_expect(fails_with("set", STEP_FETCHING, false, "-NOQUORUM"));
    cr_expect(fails_with("set", STEP_RETRY, true, "-UNCERTAIN"));
    cr_expect(fails_with("set", STEP_FORWARDED, false, "-UNCERTAIN"));
    cr_expect(fails_with("get", STEP_FORWARDED, false, "-NOQUORUM"));
    cluster_end();
}

CASE(op, waiting_ops_are_counted_in_their_slot)
{
    struct coord *coord;
    struct op *op;

    cluster_begin(3);
    coord = cluster_coord(1);
    op = new_op(coord, "set", 7);
    dispatch(coord, outcome_wait(op, 5));
    cr_expect(eq(i64, coord->retry_ms, coord_now(coord) + 5));
    cr_expect(slot_waits_has_others(coord, 7));
    cr_expect(not(slot_waits_has_others(coord, 8)));
    coord->op = op; /* it does not wait for itself */
    cr_expect(not(slot_waits_has_others(coord, 7)));
    coord->op = NULL;
    op_set_step(coord, op, STEP_FORWARDED);
    cr_expect(not(slot_waits_has_others(coord, 7)));
    cr_expect(eq(u32, coord->waiting_count, 0));
    cluster_end();
}

/* A write from node 2 that waits in the slot. */
static struct op *
new_peer_op(struct coord *coord, uint32_t slot)
{
    struct op *op = new_op(coord, "set", slot);

    op->asker.link = cluster_link(1, 2);
    dispatch(coord, outcome_wait(op, 5));
    return op;
}

CASE(op, a_peers_request_looks_only_at_the_waiting_ops_of_its_slot)
{
    struct op *first, *second, *other;
    struct coord *coord;

    cluster_begin(3);
    coord = cluster_coord(1);
    first = new_peer_op(coord, 7);
    other = new_peer_op(coord, 8);
    second = new_peer_op(coord, 7);
    dispatch(coord, outcome_wait(first, 5)); /* it stays the older one */
    cr_expect(peer_ops_first(&coord->peer_ops, 8) == other &&
              other->peer_next == NULL && coord->peer_ops.others == NULL);
    coord->asker.link = cluster_link(1, 3);
    cr_expect(ordering_of(coord, 7, false) == ORDER_FREE);
    coord->asker.link = cluster_link(1, 2);
    cr_expect(ordering_of(coord, 7, false) == ORDER_WAIT);
    coord->op = first;
    cr_expect(ordering_of(coord, 7, false) == ORDER_FREE);
    coord->op = second;
    cr_expect(ordering_of(coord, 7, false) == ORDER_WAIT);
    op_set_step(coord, first, STEP_FORWARDED);
    cr_expect(ordering_of(coord, 7, false) == ORDER_FREE);
    cr_expect(peer_ops_first(&coord->peer_ops, 7) == second &&
              second->peer_next == NULL);
    coord->op = NULL;
    first->asker.link = second->asker.link = other->asker.link = NULL;
    cluster_end();
}

CASE(op, an_op_that_ends_wakes_only_its_own_slot)
{
    struct coord *coord;
    struct op *same, *other;

    cluster_begin(3);
    coord = cluster_coord(1);
    same = new_op(coord, "set", 7);
    other = new_op(coord, "set", 8);
    op_wait(coord, same, 5);
    op_wait(coord, other, 5);
    slot_waits_wake(&coord->waits, new_op(coord, "set", 7));
    slot_waits_begin(&coord->waits);
    cr_expect(slot_waits_is_woken(&coord->waits, same));
    cr_expect(not(slot_waits_is_woken(&coord->waits, other)));
    slot_waits_begin(&coord->waits);
    cr_expect(not(slot_waits_is_woken(&coord->waits, same)));
    cluster_end();
}

CASE(op, the_slot_filter_misses_no_slot_of_a_long_pipeline)
{
    const char *one, *two;
    uint32_t i;

    cluster_begin(3);
    one = cluster_key(1);
    two = cluster_key(2);
    for (i = 0; i < 40; i++)
        cluster_send(1, "GET %s", one);
    cr_expect(client_slots_may_have(cluster_client(1),
                                    world_slot(cluster_world(), one), NULL));
    cr_expect(not(client_slots_may_have(
        cluster_client(1), world_slot(cluster_world(), two), NULL)));
    cluster_send(1, "MGET %s %s", one, two);
    cr_expect(client_slots_may_have(cluster_client(1),
                                    world_slot(cluster_world(), two), NULL));
    cluster_end();
}

CASE(op, malformed_arguments_are_not_decoded)
{
    struct coord *coord;

    cluster_begin(3);
    coord = cluster_coord(1);
    cr_assert(op_decode_args(coord, BYTES_LIT("\3get\1k"), 2));
    cr_expect(bytes_equal(coord->args[1], BYTES_LIT("k")));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get\1k"), 0)));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get\1k"), 1)));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get\5k"), 2)));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get"), UINT32_MAX)));
    cluster_end();
}
