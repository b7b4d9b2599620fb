/*
 * cross_ahead.h - run a script's commands at their primaries before it asks.
 *
 * A large value has no copy, so a loop over it would take a round trip for each
 * command. A dry run (cross_dry.h) predicts the script's commands instead. The
 * next attempt stages all of them in one round, and then hands the script one
 * reply after another for as long as it calls exactly what was predicted.
 *
 * The script thus sees only true replies. If it calls anything else, or ends
 * early, the attempt restarts without a prediction, which drops what was
 * staged.
 *
 * The script itself stays at its client's node. Only there can it be repeated
 * safely if a primary fails.
 */
#ifndef COORD_TXN_CROSS_AHEAD_H
#define COORD_TXN_CROSS_AHEAD_H

#include "coord/txn/cross_state.h"

/* Before an attempt. */
void cross_ahead_begin(struct cross *cross);
/* Note a script's located command, also in a dry run. Return true if it has its
 * reply, or the attempt was abandoned. Otherwise it is still located. */
bool cross_ahead_answer(struct cross *cross, struct cmd_call *call);
/* After the script: keep a dry run's commands, or check that all are used. */
void cross_ahead_end(struct cross *cross);
void cross_ahead_free(struct cross *cross);

/* The last step is the call's, and has just been staged. */
void cross_ahead_note_staged(struct cross *cross, const struct cmd_call *call);
/* Return true if the call has cost so many round trips that a dry run pays. */
bool cross_ahead_is_looping(struct cross *cross, const struct cmd_call *call);
/* In a dry run: repeat an earlier reply to a call with one key, or return
 * false. */
bool cross_ahead_guess(struct cross *cross, const struct cmd_call *call);

#endif
