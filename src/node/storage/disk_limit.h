/*
 * disk_limit.h - the usable part of disk-max-bytes, or of the file system.
 */
#ifndef NODE_STORAGE_DISK_LIMIT_H
#define NODE_STORAGE_DISK_LIMIT_H

#include "config/settings.h"

struct cmd_shared;
struct log_config;
struct log_stats;
struct node;
struct upkeep_log;
struct worker;

/* Choose the size of a tier's segments, and of its whole log before writers
 * wait for compaction. `file_system_bytes` is 0 if unknown. `pending_bytes` is
 * a lower disk-max-bytes that may soon apply, or 0. */
void disk_limit_size_log(const struct settings *settings,
                         uint64_t file_system_bytes, uint64_t pending_bytes,
                         struct log_config *config);
/* The limit for log_limit_unsynced(); 0 without a disk tier. */
uint64_t disk_limit_unsynced(const struct settings *settings);
/* Like disk_limit_capacity(), but the file system is a limit too. 0: no log. */
uint64_t disk_limit_log_capacity(const struct cmd_shared *shared);
/* Return the live bytes at which this node's disk makes it evict or refuse
 * keys, for its peers to plan with (peer_disks.h). */
uint64_t disk_limit_reported_capacity(const struct cmd_shared *shared);
/* Return a warning if the disk limits a cache or will soon refuse writes, or
 * else NULL. `free_bytes` is the free space in `dir`. For worker 0. */
const char *disk_limit_warning(const struct node *node, uint64_t free_bytes);
/* Call it in each tick of worker 0. */
void disk_limit_tick(struct worker *worker, const struct log_stats *stats,
                     uint64_t live_bytes);
/* Call it when compaction has finished a segment. */
void disk_limit_note_compacted(struct upkeep_log *upkeep);

#endif
