/*
 * stub_sync.h - keep values on the first n owners and stubs on the others.
 */
#ifndef REPAIR_STUB_SYNC_H
#define REPAIR_STUB_SYNC_H

#include "repair/state.h"

/* Send VALUES requests if a turn is due. */
void stub_sync_tick(struct keeper *keeper);
int64_t stub_sync_deadline_ms(const struct keeper *keeper);
/* Process a VALUES_ANSWER. */
void stub_sync_reply(struct keeper *keeper, uint32_t from,
                     const struct frame *frame);
/* Append the answer to a VALUES frame to `out`. Return false if the frame is
 * malformed. Runs on any worker, without a lock. */
bool stub_sync_answer(struct replica *replica, uint32_t from,
                      struct bytes payload, int64_t wall_ms, struct buf *out);

#endif
