/*
 * disk_limit.h - the usable part of disk-max-bytes.
 */
#ifndef NODE_STORAGE_DISK_LIMIT_H
#define NODE_STORAGE_DISK_LIMIT_H

#include "config/settings.h"

struct upkeep_log;

/* Bytes of live data at which the log is full; 0 if it has no limit. */
uint64_t disk_limit_capacity(const struct settings *settings);
/* The limit for log_limit_unsynced(); 0 without a disk tier. */
uint64_t disk_limit_unsynced(const struct settings *settings);
/* Call it when compaction has finished a segment. */
void disk_limit_note_compacted(struct upkeep_log *upkeep);

#endif
