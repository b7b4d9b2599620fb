/*
 * claim_rounds.h - run a command that reads keys which it does not name. Each
 * round is a part that names the keys that the round before claimed
 * (command/key_claims.h), so it is routed, ordered and checked like any
 * multi-key command.
 */
#ifndef COORD_CLAIM_ROUNDS_H
#define COORD_CLAIM_ROUNDS_H

#include "coord/op.h"

/* `command` is the result of key_claims_command(). */
WARN_UNUSED struct outcome claim_rounds_run(struct coord *coord,
                                            struct cmd_call *call,
                                            const char *command);
/* Add a round if the last one has asked for keys. */
void claim_rounds_continue(struct coord *coord, struct op *op);

#endif
