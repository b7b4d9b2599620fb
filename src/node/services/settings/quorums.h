/*
 * quorums.h - what R, W and conditional-writes mean when they are not set.
 */
#ifndef NODE_SERVICES_SETTINGS_QUORUMS_H
#define NODE_SERVICES_SETTINGS_QUORUMS_H

#include "config/settings.h"

struct ring;
struct ring_replicas;

/* Return true if this quorum, R or W, changes with N. */
bool quorums_follow_n(const struct ring *ring, enum setting id);
/* Return the W that the ring would have with these replicas. */
uint32_t quorums_w_with(const struct ring *ring,
                        const struct ring_replicas *replicas);
/* Return true if only one side of a partition accepts conditional writes in
 * sloppy mode, with N = `copies`. */
bool quorums_are_safe(const struct ring *ring, uint32_t copies);
/* Return true if `sloppy-quorum majority` is in effect. */
bool quorums_need_majority(const struct ring *ring);
/* Put the settings and ring_majority() in force. Call on worker 0. */
void quorums_apply(struct ring *ring);
/* Likewise, with a new ring_view.auto_copies. */
void quorums_follow_auto(struct ring *ring, uint32_t auto_copies);

#endif
