/*
 * stamp_time.h - the time that new stamps carry. Any thread, without a lock.
 *
 * Normally it is the wall time. After the wall time has stepped back, stamps go
 * on from where they were. So compare a stamp with this time, and an expiry
 * with the wall time.
 */
#ifndef STORAGE_STORE_STAMP_TIME_H
#define STORAGE_STORE_STAMP_TIME_H

#include "base/base.h"

struct store;

/* Its lead over the wall time shrinks by this part of the time that passes. */
enum { LEAD_DECAY = 10 };

int64_t stamp_time_ms(const struct store *store, int64_t wall_ms);
/* From now on it is at least `floor_ms`. */
void stamp_time_raise(struct store *store, int64_t floor_ms);
/* Distrust wall times after `cap_ms`, except in clients' writes. 0 ends that.
 */
void stamp_time_cap(struct store *store, int64_t cap_ms);

#endif
