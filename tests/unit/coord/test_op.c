/* Transitions, the pool, and the counts of waiting operations. */
#include "bed.h"
#include "coord/dispatch.h"
#include "coord/one_set/verdict.h"

static struct client client;
static struct coord *coord;

/* An op in STEP_RETRY that names one slot, and whose reply goes nowhere. */
static struct op *
new_op(const char *name, uint32_t slot)
{
    struct cmd_call call = {.client = &client,
                            .spec = cmd_find_name(bytes_str(name)),
                            .key = {.slot = slot}};
    struct routing routing = {.asker.deadline_ms = INT64_MAX};
    struct op *op;

    op = op_for_call(coord, &routing, &call);
    cr_assert(call.is_taken && op_for_call(coord, &routing, &call) == op);
    op_note_slots(op, &call);
    return op;
}

CASE(op, working_steps_are_entered_only_from_retry)
{
    enum op_step from, to;

    for (to = STEP_FORWARDED; to <= STEP_IN_SET; to++) {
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

    coord = bed_begin();
    op = new_op("set", 1);
    op_set_step(coord, op, STEP_PARTS);
    op_set_step(coord, op, STEP_IN_SET);
}

/* This is a slow assertion, which test programs must have in every build. */
CASE_ABORTS(op, an_unanswered_write_is_not_taken_for_refused)
{
    struct op *op;

    coord = bed_begin();
    op = new_op("set", 1);
    op->set.is_foreign = true;
    op_set_step(coord, op, STEP_FORWARDED);
    cr_expect(verdict_apply(coord, op, SET_AGAIN).kind != OUTCOME_NONE);
}

CASE_ABORTS(op, an_op_is_not_answered_twice)
{
    struct op *op;

    coord = bed_begin();
    op = new_op("get", 1);
    dispatch(coord, outcome_of(op, OUTCOME_DONE));
    dispatch(coord, outcome_of(op, OUTCOME_DONE));
}

CASE(op, a_reused_op_has_a_new_id_and_no_history)
{
    struct op *op;
    uint64_t id;

    coord = bed_begin();
    op = new_op("set", 1);
    id = op->id;
    op_mark(op, OP_HAS_RUN);
    cr_expect(op_find(coord, id) == op);
    dispatch(coord, outcome_of(op, OUTCOME_DONE));
    cr_expect(op_find(coord, id) == NULL);
    cr_assert(new_op("get", 2) == op);
    cr_expect(op_find(coord, id) == NULL);
    cr_expect(op_find(coord, 12345) == NULL);
    cr_expect(op->history == 0 && !op->is_write);
    bed_end();
}

static bool
fails_with(const char *name, enum op_step step, bool has_run, const char *error)
{
    struct op *op = new_op(name, 1);

    op_set_step(coord, op, step);
    if (has_run) op_mark(op, OP_HAS_RUN);
    return op_fail(coord, op).kind == OUTCOME_DONE &&
           memcmp(op->reply.data, error, strlen(error)) == 0;
}

CASE(op, only_a_write_that_may_have_run_is_uncertain)
{
    coord = bed_begin();
    cr_expect(fails_with("set", STEP_RETRY, false, "-NOQUORUM"));
    cr_expect(fails_with("set", STEP_IN_SET, false, "-NOQUORUM"));
    cr_expect(fails_with("set", STEP_RETRY, true, "-UNCERTAIN"));
    cr_expect(fails_with("set", STEP_FORWARDED, false, "-UNCERTAIN"));
    cr_expect(fails_with("get", STEP_FORWARDED, false, "-NOQUORUM"));
    bed_end();
}

CASE(op, waiting_ops_are_counted_in_their_slot)
{
    struct op *op;

    coord = bed_begin();
    op = new_op("set", 7);
    dispatch(coord, outcome_wait(op, WAIT_KEY));
    cr_expect(eq(i64, coord->retry_ms, coord_now(coord) + 5));
    cr_expect(slot_waits_has_others(coord, NULL, 7));
    cr_expect(not(slot_waits_has_others(coord, NULL, 8)));
    /* It does not wait for itself. */
    cr_expect(not(slot_waits_has_others(coord, op, 7)));
    op_set_step(coord, op, STEP_FORWARDED);
    cr_expect(not(slot_waits_has_others(coord, NULL, 7)));
    cr_expect(eq(u32, coord->waiting_count, 0));
    bed_end();
}

CASE(op, an_op_that_ends_wakes_only_its_own_slot)
{
    struct op *same, *other;

    coord = bed_begin();
    same = new_op("set", 7);
    other = new_op("set", 8);
    op_wait(coord, same, WAIT_KEY);
    op_wait(coord, other, WAIT_KEY);
    slot_waits_wake(&coord->waits, new_op("set", 7));
    slot_waits_begin(&coord->waits);
    cr_expect(slot_waits_is_woken(&coord->waits, same));
    cr_expect(not(slot_waits_is_woken(&coord->waits, other)));
    slot_waits_begin(&coord->waits);
    cr_expect(not(slot_waits_is_woken(&coord->waits, same)));
    bed_end();
}

static struct queue_item *
queue_on(struct client *owner, uint32_t slot)
{
    struct store_key keys[] = {{.slot = slot}, {.slot = slot}};
    struct queue_item *item = queue_item_new(coord);

    queue_item_append(coord, item, owner);
    queue_item_link(coord, item, keys, ARRAY_LEN(keys));
    return item;
}

CASE(op, an_item_finds_only_its_own_clients_items_on_its_slot)
{
    struct queue_item *first, *last;
    struct client other = {0};

    coord = bed_begin();
    first = queue_on(&client, 7);
    cr_expect(queue_key_neighbour(queue_on(&client, 8)->keys, false) == NULL);
    cr_expect(queue_key_neighbour(queue_on(&other, 7)->keys, false) == NULL);
    last = queue_on(&client, 7);
    cr_expect(queue_key_neighbour(last->keys, false)->item == first);
    cr_expect(queue_key_neighbour(first->keys, true)->item == last);
    cr_expect(queue_key_neighbour(&last->keys[1], false) == NULL);
    coord->router.forget(coord, &client);
    coord->router.forget(coord, &other);
    bed_end();
}

CASE(op, malformed_arguments_are_not_decoded)
{
    coord = bed_begin();
    cr_assert(op_decode_args(coord, BYTES_LIT("\3get\1k"), 2));
    cr_expect(bytes_equal(coord->args[1], BYTES_LIT("k")));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get\1k"), 0)));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get\1k"), 1)));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get\5k"), 2)));
    cr_expect(not(op_decode_args(coord, BYTES_LIT("\3get"), UINT32_MAX)));
    bed_end();
}
