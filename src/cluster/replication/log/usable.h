/*
 * usable.h - which owners of a set could not help to commit a write now.
 */
#ifndef CLUSTER_REPLICATION_LOG_USABLE_H
#define CLUSTER_REPLICATION_LOG_USABLE_H

#include "base/base.h"

struct rset;

/* Bit masks of owners. */
struct rset_unusable {
    uint32_t refusing;  /* its log refuses writes, or it is mute or absent */
    uint32_t repairing; /* its copy is under repair */
};

/* As of the owners' last statuses, which followers also send to each other. */
struct rset_unusable rset_unusable(const struct rset *set);

#endif
