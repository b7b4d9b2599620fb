/*
 * disk_limit.h - the usable part of disk-max-bytes, or of the file system.
 */
#ifndef NODE_STORAGE_DISK_LIMIT_H
#define NODE_STORAGE_DISK_LIMIT_H

#include "config/settings.h"

struct cmd_shared;
struct upkeep_log;

/* The limit for log_limit_unsynced(); 0 without a disk tier. */
uint64_t disk_limit_unsynced(const struct settings *settings);
/* Like disk_limit_capacity(), but the file system is a limit too. 0: no log. */
uint64_t disk_limit_log_capacity(const struct cmd_shared *shared);
/* Return a warning if the disk limits a cache or will soon refuse writes, or
 * else NULL. `free_bytes` is the free space in `dir`. */
const char *disk_limit_warning(const struct cmd_shared *shared,
                               uint64_t free_bytes);
/* Call it when compaction has finished a segment. */
void disk_limit_note_compacted(struct upkeep_log *upkeep);

#endif
