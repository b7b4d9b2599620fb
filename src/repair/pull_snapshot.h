/*
 * pull_snapshot.h - fetch one large collection of a pull in pieces.
 */
#ifndef REPAIR_PULL_SNAPSHOT_H
#define REPAIR_PULL_SNAPSHOT_H

#include "repair/pull_state.h"

/* Return the key whose snapshot is to be fetched now, or NULL. */
struct pulled_key *pull_snapshot_next(const struct pull *pull);
/* Append the PULL payload for its next piece. */
void pull_snapshot_ask(const struct pulled_key *key, struct buf *out);
enum pull_result pull_snapshot_answer(struct keeper *keeper, struct pull *pull,
                                      struct pulled_key *key,
                                      struct bytes payload);

#endif
