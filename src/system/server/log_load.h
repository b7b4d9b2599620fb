/*
 * log_load.h - reads the log of earlier lives back into the store, with several
 * threads: each goes through all segments and takes the slots that are its.
 *
 * What is damaged is left out and said in the log; the rest counts.
 */
#ifndef SYSTEM_SERVER_LOG_LOAD_H
#define SYSTEM_SERVER_LOG_LOAD_H

#include "redis/command/command.h"
#include "system/os/disk/log_disk.h"

enum { LOG_LOAD_WHY = 256, LOG_LOAD_THREADS_MAX = 8 };

struct log_load;
struct set_recovery;

/* Looks at the heads of all segments. ERR_SYNTAX: one is not of this log or of
 * another version; ERR_SYSTEM: one cannot be read; `why` says which. */
WARN_UNUSED int log_load_new(struct log_load **load,
                             const struct log_disk *disk,
                             char why[LOG_LOAD_WHY]);
void log_load_free(struct log_load *load); /* NULL is fine */
/* Take from the manifest which bytes were synced. With replicas, damage in them
 * discards the earlier entries that the lost frames may have deleted. */
void log_load_expect(struct log_load *load, const struct manifest *manifest,
                     bool has_replicas);
/* Keep only a prefix of an ordered log, and finish `recovery` (borrowed) with
 * its replica sets. NULL: the log is not ordered. */
void log_load_order(struct log_load *load, struct set_recovery *recovery,
                    bool has_lost_segments);
/* key-load-delay: microseconds for each entry, to see what happens meanwhile.
 */
void log_load_delay(struct log_load *load, uint32_t delay_us);
/* Before log_load_run: the time by which keys count as expired. */
void log_load_set_time(struct log_load *load, int64_t wall_ms);

/*
 * Fills the store, which nobody else uses meanwhile (store_share), and cuts off
 * what the last life had prepared and not used. ERR_STATE: log_load_stop was
 * called; ERR_MEMORY: not all of it fits into memory; ERR_SYSTEM: errno.
 * `max_bytes` is maxmemory, which limits how far apart the threads may be.
 */
WARN_UNUSED int log_load_run(struct log_load *load, struct store *store,
                             struct load_facts *facts, uint32_t thread_count,
                             uint64_t max_bytes);
void log_load_stop(struct log_load *load); /* any thread */

/* After log_load_run: the segments that are there, ascending. *is_kept false:
 * the disk does not keep them, so all is to be written anew. */
const struct log_disk_file *log_load_files(const struct log_load *load,
                                           uint32_t *count, bool *is_kept);
/* After log_load_run: the bytes skipped as corrupt or partly written. */
uint64_t log_load_damaged_bytes(const struct log_load *load);

#endif
