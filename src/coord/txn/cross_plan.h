/*
 * cross_plan.h - turn a transaction's commands into steps, and the answers of
 * the steps into replies.
 *
 *     keys at one site             one step
 *     independent keys (MGET)      one step per key
 *     otherwise (RENAME, SUNION)   fetch excerpts; then one step at each site
 *                                  that it writes, or at the one with most data
 *     no keys                      runs here and now
 *     over all keys (KEYS, FLUSH)  runs now, across the ring, under a lock
 *                                  (cross_lock.h)
 *
 * A step stays pending until its answer is needed. So the commands of an EXEC
 * usually run only once, when they are committed.
 */
#ifndef COORD_TXN_CROSS_PLAN_H
#define COORD_TXN_CROSS_PLAN_H

#include "coord/txn/cross_state.h"

/* Add a command. It must not be a script, and call->reply is not used. */
void cross_plan(struct cross *cross, struct cmd_call *call);
/* Its halves, for a command with one key: add its step, and count it in the
 * statistics unless an earlier attempt has. A script's command is only marked
 * as due, because its time is known once it is answered. */
void cross_plan_step(struct cross *cross, const struct cmd_call *call,
                     const struct store_key *key);
void cross_plan_count(struct cross *cross, struct cmd_call *call);
/* Pass a command, and return true if no earlier attempt has counted it. */
bool cross_plan_is_new(struct cross *cross);
/* Append the replies of the commands so far. All steps must be answered. */
void cross_reply(struct cross *cross, struct reply *reply);

#endif
