/*
 * sending.h - write the sets' messages to the links that a worker carries.
 */
#ifndef CLUSTER_REPLICATION_HOST_SENDING_H
#define CLUSTER_REPLICATION_HOST_SENDING_H

#include "cluster/replication/host/state.h"

/* The entry of a full batch of writes fits, and so is never split. */
enum { SENDING_FRAME_BYTES = 156 * 1024 };

/* With the lock. With `has_news`, wake the other carriers that have work. */
void sending_begin(struct sets *sets, uint32_t worker, bool has_news);
/* After dropping the lock: copy and checksum the frames. */
void sending_end(struct sets *sets, uint32_t worker);
/* With the lock: have every carrier check that its link is still there. */
void sending_tick(struct sets *sets);
void sending_deinit(struct sets *sets);

#endif
