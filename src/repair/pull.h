/*
 * pull.h - fetch the large collections that this node wants (replica/wants.h).
 *
 *     ask with the local version --+--> a record, or nothing --> done
 *         ^         ^              +--> change sets --> more? --+--> done
 *         |         +---------------------------------------------+
 *         +-- merge <-- last piece <-- piece <-- ... <-- piece <--+
 *
 * Each answer is about 64 KB, so no worker is kept for long. Pieces are logged
 * as they arrive, and the finished collection replaces the key at once. The
 * functions run on worker 0.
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
