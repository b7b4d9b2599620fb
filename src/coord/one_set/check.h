/*
 * check.h - assert the rules of the README where a command runs or gets its
 * verdict. Call these functions through CHECK_RULES(), before that step.
 */
#ifndef COORD_ONE_SET_CHECK_H
#define COORD_ONE_SET_CHECK_H

#include "base/rule.h"
#include "coord/state.h"

void op_check_verdict(const struct coord *coord, const struct op *op,
                      enum verdict_of_set verdict);
/* The op is about to answer. */
void op_check_finish(const struct op *op);
/* The op waits to be routed again. */
void op_check_retry(const struct op *op);
/* The op is sent, or its write runs here. */
void op_check_attempt(const struct op *op);

/* ---- With the sets' lock ---- */

void op_check_write(const struct execution *exec, const struct cmd_call *call);
/* A reply stops waiting for this copy, which is not late. */
void op_check_delay_ends(const struct local_set *local, uint64_t index);
void op_check_round(const struct execution *exec,
                    const struct local_set *local);
void op_check_look_up(const struct execution *exec, bool is_local);
/* The read has run, and has its ticket. */
void op_check_looked(const struct execution *exec, const struct cmd_call *call);
void op_check_sloppy(const struct execution *exec, const struct cmd_call *call);
void op_check_shipment(const struct op *op, const struct local_set *local);

/* ---- With the slot's lock ---- */

void op_check_leased(const struct sets *sets, const struct store_key *key,
                     int64_t now_ms);

#endif
