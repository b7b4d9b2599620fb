/*
 * stubs.h - commands on keys whose values only other owners keep.
 *
 * Except where noted, these functions run in an execution.
 */
#ifndef COORD_ONE_SET_STUBS_H
#define COORD_ONE_SET_STUBS_H

#include "coord/op.h"
#include "coord/state.h"

bool set_stubs_fetch(struct execution *exec, struct cmd_call *call);

/* For a guard's `enter`. Return false if the command must wait for values. */
static inline bool
set_stubs_enter(struct execution *exec, struct cmd_call *call)
{
    exec->op->set.awaits_value = exec->op->set.lacks_value = false;
    return LIKELY(store_external_count(exec->coord->store) == 0) ||
           set_stubs_fetch(exec, call);
}

/* For its `extend`. After false, a transaction fetches the value. */
static inline bool
set_stubs_extend(const struct cmd_call *call)
{
    return !store_has_stubs(call->store) ||
           !store_is_stub(call->store, &call->keys[call->key_count - 1]);
}

/* Its `lost`: a read that has entered treats a stub as absent. */
enum cmd_lost set_stubs_lost(void *self, bool is_stub);

/* Like set_stubs_enter(), for a transaction's stage. No lock may be held. */
bool set_stubs_stage(struct coord *coord, struct op *op,
                     const struct cmd_call *call);

#endif
