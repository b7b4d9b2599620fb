/*
 * disk_limit.h - the usable part of disk-max-bytes.
 */
#ifndef NODE_STORAGE_DISK_LIMIT_H
#define NODE_STORAGE_DISK_LIMIT_H

#include "config/settings.h"

struct log_stats;
struct upkeep_log;

/* Bytes of live data at which the log is full; 0 if it has no limit. */
uint64_t disk_limit_capacity(const struct settings *settings);
/* The limit for log_limit_unsynced(); 0 without a disk tier. */
uint64_t disk_limit_unsynced(const struct settings *settings);
/* Return true if the files are so large that writers wait for compaction. */
bool disk_limit_is_near(const struct settings *settings,
                        const struct log_stats *stats);
/* Call it when compaction has finished a segment. */
void disk_limit_note_compacted(struct upkeep_log *upkeep);

#endif
