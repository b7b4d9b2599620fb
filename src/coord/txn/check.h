/*
 * check.h - assert the rules of storage/txn/README at the steps of a two-phase
 * commit. Call these functions through CHECK_RULES().
 */
#ifndef COORD_TXN_CHECK_H
#define COORD_TXN_CHECK_H

#include "base/rule.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"
#include "storage/txn/branch_format.h"

/* ---- At a primary, with the sets' lock ---- */

/* The phase is about to execute. */
void txn_check_phase(const struct local_set *local,
                     const struct branch_head *head);
/* ASK has its answer. `fence` was the node's before that. */
void txn_check_asked(const struct local_set *local,
                     const struct branch_head *head, enum branch_result result,
                     uint64_t fence);
/* A request's entry has been appended. */
void txn_check_entry(const struct local_set *local, struct bytes changes,
                     bool has_notes);

/* ---- At whoever ends the transaction ---- */

/* DECIDE had this reply, and the prepares will be finished. */
void txn_check_outcome(struct bytes reply, bool commits);
/* The same for ASK. */
void txn_check_recovered(struct bytes reply, bool commits);
/* FINISH or POLL had these replies, and the outcome will be forgotten. */
void txn_check_settled(const struct parts *round, enum branch_phase phase);

#endif
