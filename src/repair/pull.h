/*
 * pull.h - fetch the values that this node wants (replica/wants.h).
 *
 *     ask for the keys --+--> complete: merge them all --> done
 *       ^                +--> a large value is missing --> piece --> ...
 *       +------------------- merge or stage <-- last piece <--------+
 *
 * A piece is about 64 KB, and so are the changes for a copy that is far behind,
 * so no worker is kept for long. The answer also has the keys that must not be
 * separated from the wanted one (replica/uncommitted.h). A snapshot of such a
 * key is staged until all are at hand. The functions run on worker 0.
 */
#ifndef REPAIR_PULL_H
#define REPAIR_PULL_H

#include "repair/state.h"

void pull_tick(struct keeper *keeper);
int64_t pull_deadline_ms(const struct keeper *keeper);
void pull_answer(struct keeper *keeper, uint32_t from,
                 const struct frame *frame);
void pull_free(struct keeper *keeper);

#endif
