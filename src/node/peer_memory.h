/*
 * peer_memory.h - how much memory the other owners have for a large write.
 *
 * A follower must take every entry, so its primary refuses what would not fit
 * there (command/container.h). Members report their memory limit, and what
 * their data leaves of it. Buffers do not count: they are gone before the
 * report arrives. Primaries do not know of each other's writes, so a follower
 * reports only one primary's share of its free memory.
 */
#ifndef NODE_PEER_MEMORY_H
#define NODE_PEER_MEMORY_H

struct cmd_env;
struct ring;
struct sickness_report;

/* Put this node's figures into its report, and publish the least of the live
 * members that share a replica set with it. The ring lock is held. */
void peer_memory_exchange(const struct cmd_env *env, const struct ring *ring,
                          struct sickness_report *own);

#endif
