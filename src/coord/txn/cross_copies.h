/*
 * cross_copies.h - a script's copies of small values.
 *
 * Each KULA.STAGE renews or drops the copies of its keys, after it has run the
 * site's pending steps. A step that a copy has answered stays pending. So a
 * copy always equals the staged key with all pending steps applied.
 */
#ifndef COORD_TXN_CROSS_COPIES_H
#define COORD_TXN_CROSS_COPIES_H

#include "coord/txn/cross_state.h"

/* Read the copies in a reply of KULA.STAGE, which listed these keys. */
void cross_copies_read(struct cross *cross, const uint32_t *keys,
                       uint32_t count, struct wire_reader *reply);
/* Run a command on the copy of its only key, into an empty reply. Return false
 * if that is not possible. The key has no copy then. */
bool cross_copies_run(struct cross *cross, struct cmd_call call,
                      struct cross_key *key, struct reply *reply);
/* Answer a script's command, which cross_plan() has just added. Return false if
 * it must be staged. */
bool cross_copies_answer(struct cross *cross, const struct cmd_call *call);

#endif
