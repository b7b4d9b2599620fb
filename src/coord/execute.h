/*
 * execute.h - run a command on this node's store and capture what it did.
 *
 * A guard surrounds the handler, under the locks of the command's slots:
 *
 *   enter   A write needs each slot's tenure, and fetched keys while it is
 *           open. A read needs settled slots. Each key's version is noted.
 *   run     The handler.
 *   leave   Keys whose version differs have changed. Their records are encoded
 *           once, into coord->exec.records. A read notes what it saw.
 *
 * So a handler declares nothing, but must change only the keys that it names
 * or, in a script, that the guard has let it add.
 * The call's op, if it has one, is coord->op.
 */
#ifndef COORD_EXECUTE_H
#define COORD_EXECUTE_H

#include "command/branch_format.h"
#include "coord/state.h"

void execute_init(struct coord *coord);
void execute_deinit(struct coord *coord);

/* Run a write and replicate it. One that changes nothing is compared like a
 * read. If the guard refuses, the op fetches, waits or fails. */
WARN_UNUSED struct outcome execute_write(struct coord *coord,
                                         struct cmd_call *call);
/* Run a read, and confirm it with R - 1 other owners. */
WARN_UNUSED struct outcome execute_read(struct coord *coord,
                                        struct cmd_call *call);
/* Run a command that does not involve the ring, without a guard. */
WARN_UNUSED struct outcome execute_local(struct coord *coord,
                                         struct cmd_call *call);
/* Run KULA.STAGE, if a write could run now. It changes nothing. */
WARN_UNUSED struct outcome
execute_stage(struct coord *coord, struct cmd_call *call, bool will_write);
/* The call's reply, from offset `start` of its buffer, is complete. */
WARN_UNUSED struct outcome execute_finish(struct coord *coord,
                                          struct cmd_call *call, size_t start);
/* Finish the call with an error instead of running it. */
WARN_UNUSED struct outcome
execute_refuse(struct coord *coord, struct cmd_call *call, const char *text);
/* The same for the request of a branch. */
WARN_UNUSED struct outcome execute_refuse_branch(struct coord *coord,
                                                 struct cmd_call *call,
                                                 enum branch_result why);

/* ---- for modules with their own way of writing ---- */

/* Replace a reply that exceeded the client's limit or the available memory. */
void execute_check_reply(const struct cmd_call *call, size_t start);
/* Move the reply and the outbox into the op. */
void execute_take_reply(struct op *op, const struct cmd_call *call,
                        size_t start);
/* Reply and return true if the call is a branch whose lease another has. */
bool execute_refuse_lost_lease(struct cmd_call *call);
/* Clear coord->exec, except for the quorum and lacks_owners. */
void execute_forget(struct coord *coord);
/* Return true if the tenure allows a write with coord->exec.quorum. Otherwise
 * tell the keeper what is missing. The slot must be locked. */
bool execute_has_tenure(struct coord *coord, uint32_t slot, uint32_t list_hash);
/* Record the tenure of a locked slot that is about to be written. Return true
 * if it is short for this command. */
bool execute_note_tenure(const struct coord *coord, uint32_t slot);
struct touched *execute_add_touched(struct coord *coord,
                                    const struct store_key *key);
/* If touched key number `at` has changed in `store`, capture its record. */
void execute_note_after(struct coord *coord, struct store *store,
                        const struct store_key *key, uint32_t at);
/* Move the reply and the captured changes into the call's op, and return it. */
struct op *execute_keep(struct coord *coord, struct cmd_call *call,
                        size_t start);
/* The call did not run: act on coord->exec.obstacle. */
WARN_UNUSED struct outcome execute_not_now(struct coord *coord,
                                           struct cmd_call *call);

#endif
