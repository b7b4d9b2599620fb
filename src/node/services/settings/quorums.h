/*
 * quorums.h - what R, W and conditional-writes mean when they are not set.
 */
#ifndef NODE_SERVICES_SETTINGS_QUORUMS_H
#define NODE_SERVICES_SETTINGS_QUORUMS_H

#include "config/settings.h"

struct ring;
struct ring_replicas;

/* A ring keeps the defaults of the release that founded it. The number is the
 * version of a line in the ring-wide settings. */
enum quorum_defaults {
    DEFAULTS_AVAILABLE,   /* R = W = 2, and auto means available */
    DEFAULTS_BY_MAJORITY, /* R = W = 2, and auto means safe if 2W > N */
    DEFAULTS_FOLLOW_N,    /* ring/majority.h; auto is also safe if W > 1 */
    DEFAULTS_SEARCH,      /* the same, and `search auto` means yes */
};

#define QUORUMS_DEFAULTS_LINE "conditional-default"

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
/* Only read-lease-ms, which also depends on the feature level. */
void quorums_apply_lease(struct ring *ring);

#endif
