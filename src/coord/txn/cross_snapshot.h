/*
 * cross_snapshot.h - replace a script's many writes to a key by their result.
 */
#ifndef COORD_TXN_CROSS_SNAPSHOT_H
#define COORD_TXN_CROSS_SNAPSHOT_H

#include "coord/txn/cross_state.h"

/* Overwrite each key whose steps are much larger than its value by that value,
 * so that cross_effects_compact() can drop them. No reply may be outstanding.
 */
void cross_snapshot(struct cross *cross);

#endif
