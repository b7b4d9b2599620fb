/*
 * A command is parked whatever it waits for, if one of its slots is leased. One
 * that is only behind an earlier command thus runs in the same gap between two
 * transactions.
 */
#include "coord/txn/parking.h"

#include "coord/one_set/check.h"
#include "coord/one_set/waiting.h"
#include "coord/txn/key_locks.h"
#include "coord/txn/lease_queue.h"

/* Return the transaction that has had one of the op's slots for longest. */
static struct holder
oldest_holder(const struct coord *coord, const struct op *op)
{
    struct holder oldest = {.since_ms = INT64_MAX};
    uint32_t i;

    for (i = 0; i < op->touched_count && leases_any(lease_table(coord)); i++) {
        struct holder one =
            leases_holder(lease_table(coord), op->touched[i].slot);

        if (one.owner != 0 && one.since_ms < oldest.since_ms) oldest = one;
    }
    return oldest;
}

/* A batch skips the commands that meet a lease. */
static bool
must_park(const struct coord *coord, const struct op *op)
{
    return (!op_is_branch(op) || op_has(op, OP_MAY_PARK)) && !op_is_batch(op) &&
           !op_is_window(op) && oldest_holder(coord, op).owner != 0;
}

static bool
follows_outage(const struct coord *coord, const struct op *op)
{
    enum { TIMEOUTS = 8 }; /* a holder waits less long for a quorum */
    bool is_young =
        coord_now(coord) - op->parked_ms < TIMEOUTS * coord->timeout_ms;
    bool follows;

    if (coord_is_alone(coord)) return false;
    waiting_lock(coord);
    follows = set_locks_follow_outage(coord, is_young);
    sets_leave(coord->ordered.sets);
    return follows;
}

static bool
has_waited_enough(const struct coord *coord, const struct op *op,
                  struct holder holder)
{
    int64_t most_ms = settings_int(coord->env->shared->settings,
                                   SETTING_BUSY_REPLY_THRESHOLD);

    if (holder.owner == 0 || most_ms == 0 ||
        coord_now(coord) - holder.since_ms < most_ms)
        return false;
    /* A low threshold is meant for scripts, not for ordinary contention. */
    return holder.is_script ||
           (coord_now(coord) - op->parked_ms >= coord->timeout_ms &&
            !follows_outage(coord, op));
}

static struct outcome
give_up(struct coord *coord, struct op *op, struct holder holder)
{
    if (op_has(op, OP_HAS_RUN)) return outcome_of(op, OUTCOME_FAILED);
    return op_error(coord, op,
                    holder.is_script
                        ? "BUSY Redis is busy running a script. You can only "
                          "call SCRIPT KILL or SHUTDOWN NOSAVE."
                        : "BUSY transactions have kept a key of this command "
                          "locked for too long; nothing was written");
}

struct outcome
parking_wait(struct coord *coord, struct op *op, enum wait_reason reason)
{
    bool wants_lease =
        op->waiter != NULL && leases_kind(op->waiter) == LEASE_TRANSACTION;
    struct holder holder;

    CHECK_RULES(op_check_retry(op));
    op_wait(coord, op, reason);
    if (!wants_lease && op->waiter == NULL && must_park(coord, op))
        op->waiter = lease_queue_enter(
            coord, op, (struct lease_request){.kind = LEASE_COMMAND});
    /* Look again after entering: a release before that has woken nobody. */
    if (!wants_lease && !must_park(coord, op)) {
        if (op->waiter != NULL) lease_queue_leave(coord, &op->waiter);
        return outcome_none();
    }
    holder = oldest_holder(coord, op);
    if (op->parked_ms == 0) op->parked_ms = coord_now(coord);
    if (has_waited_enough(coord, op, holder)) return give_up(coord, op, holder);
    op_extend(coord, op);
    op_set_timer(coord, op, (uint32_t)(coord->timeout_ms / 8 + 1));
    return outcome_none();
}
