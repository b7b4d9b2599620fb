/*
 * publish.h - report the keeper's progress to the membership layer.
 */
#ifndef REPLICA_PUBLISH_H
#define REPLICA_PUBLISH_H

#include "base/base.h"

struct keeper;

/* While joining, announce the slots that this node serves. */
void publish_served(struct keeper *keeper);
/* While RETURNING, announce that all owned slots are settled. Wait briefly for
 * the links to live members first. */
void publish_settled(struct keeper *keeper);

/* Slots that hold up a membership change. */
struct keeper_backlog {
    uint32_t unfilled;   /* pending here and not copied yet */
    uint32_t incomplete; /* owned, but unsettled or partial */
    uint32_t kept;       /* no longer owned, and not handed over yet */
};

struct keeper_backlog keeper_backlog(const struct keeper *keeper);

#endif
