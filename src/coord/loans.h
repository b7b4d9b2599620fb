/*
 * loans.h - the tenures that an operation has borrowed.
 *
 * A write over slots with different primaries (their homes) runs at one of
 * them, which borrows the other tenures until the write is answered:
 *
 *   borrower (borrow.c)                   home (lend.c)
 *     | LEND {slots} -------------------> | reserves the slots and waits
 *     | <------------- LENT {tenures} --- | until no write is in flight
 *     | (the next home, ...)              |
 *     | runs, COPY, ACK                   |
 *     | BACK {tenures} -----------------> | resumes
 *
 * Homes are asked in the order of their numbers, and each first leases all its
 * slots at once (txn/leases.h), also for its own commands. Transactions do the
 * same, so there is no deadlock. The commit of a transaction has its leases.
 *
 * A loan ends with BACK, with its link, or half a second after its deadline.
 * The home then acquires the tenures in the usual way: safety rests on the
 * tenures alone.
 *
 * LEND payload (the frame's timeout is the time left):
 *     u64 loan | u64 stamp that the tenures must exceed | varint count |
 *     each, ascending: varint slot, u32 list hash | for a commit: u8 1
 * LENT payload (count 0: the receiver of LEND is not their home):
 *     u64 loan | varint count | each, ascending: varint slot, u64 tenure (0:
 *     none to give), u8 1 if its copy is settled, u64 digest | with count 0, if
 *     a transaction has had a slot for long: u8 1
 * BACK payload: as LENT. Slots that it omits were not taken. It also cancels a
 *     LEND that has not been answered.
 */
#ifndef COORD_LOANS_H
#define COORD_LOANS_H

#include "coord/state.h"

enum { LOAN_LINGER_MS = 50 }; /* wait for an answered write's last copies */

struct loan {
    struct link *link; /* that carried its LEND; NULL: none yet, or lost */
    uint32_t slot;
    uint16_t home;
    bool is_got;
};

struct loans {
    uint64_t id;
    uint32_t count;
    struct lease *lease; /* owned; of this node's own slots */
    uint32_t next;       /* the first that has not been got */
    struct loan loan[];  /* sorted by home, then slot */
};

/* Return 0 if the op is NULL or has no loans. */
uint64_t loans_id(const struct op *op);
/* Count the loans from `at` on that have the same home. */
uint32_t loans_group_size(const struct loans *loans, uint32_t at);
/* Give everything back and free op->loans. */
void loans_end(struct coord *coord, struct op *op);
void loans_link_lost(struct op *op, const struct link *link);

/* Note that something waits for a slot, and that a slot has come free. These
 * work across workers. */
void loans_note_wait(struct coord *coord);
void loans_note_freed(struct coord *coord);
/* Make the op wait for a slot that is on loan. */
WARN_UNUSED struct outcome loans_wait(struct coord *coord, struct op *op);

/* A slot is lent only while no write is in flight in it. These count a write
 * out: when it leaves STEP_COPIES for `step`, and after its last copy. */
void loans_answered(struct coord *coord, struct op *op, enum op_step step);
void loans_acked(struct coord *coord, struct op *op);
/* The same for a pipelined write that changed nothing. */
void loans_confirmed(struct coord *coord, uint32_t slot);

#endif
