/*
 * cross_dry.h - find a script's undeclared keys in a dry run.
 *
 * Each undeclared key costs a round trip. So at the second one, the attempt
 * releases its leases and goes on as a dry run, in which unknown keys are
 * absent. That sends no request and has no effect, except that it collects the
 * keys that the next attempt leases at once. A loop over large values also
 * starts a dry run, which predicts its commands (cross_ahead.h).
 */
#ifndef COORD_TXN_CROSS_DRY_H
#define COORD_TXN_CROSS_DRY_H

#include "coord/txn/cross_state.h"

/* Answer a located command and return true, if the attempt is a dry run or now
 * becomes one. */
bool cross_dry_run(struct cross *cross, struct cmd_call *call);
/* Charge a dry run for a millisecond of Lua code. */
void cross_dry_pause(struct cross *cross);
/* After a dry run: forget the keys that it has not used, and restart. */
void cross_dry_end(struct cross *cross);
/* After taking leases: if that has failed, restart without the keys of the dry
 * run. It may have invented one that is not available. */
void cross_dry_check_leases(struct cross *cross);

#endif
