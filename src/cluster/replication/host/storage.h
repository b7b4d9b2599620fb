/*
 * storage.h - a node's sets and its commit log, for node/.
 *
 * These functions take the lock themselves.
 */
#ifndef CLUSTER_REPLICATION_HOST_STORAGE_H
#define CLUSTER_REPLICATION_HOST_STORAGE_H

#include "cluster/replication/host/sets.h"
#include "cluster/replication/log/set.h"
#include "storage/log/log.h"
#include "storage/persist/set_recovery.h"

/* Keep the sets in `log`, which is borrowed and has had no task yet. Takes
 * ownership of the finished `recovery`. Call it before sets_follow(). */
void sets_open_log(struct sets *sets, struct log *log,
                   struct set_recovery *recovery, struct sets_time time);
/* The same for a new, empty log while the sets run. Recovery treats its copies
 * as damaged until sets_note_log_filled() says that it has all keys. */
void sets_begin_log(struct sets *sets, struct log *log,
                    struct set_recovery *recovery, struct sets_time time);
void sets_note_log_filled(struct sets *sets, const struct log *log,
                          struct sets_time time);
/* Go on without the log. No later run trusts it. */
void sets_close_log(struct sets *sets, struct sets_time time);
/* The disk refuses `log`, and stop-writes-on-bgsave-error is no: see
 * durable_waive(). */
void sets_waive_log(struct sets *sets, struct log *log, struct sets_time time);
/* Say what this node's commit log still takes. */
void sets_note_disk(struct sets *sets, enum rset_disk disk,
                    struct sets_time time);
/* The same for the worst follower that this node's primaries need. No lock. */
enum rset_disk sets_needed_disk(const struct sets *sets);
bool sets_have_log(const struct sets *sets);
/* A lone node changes its keys without entries. */
void sets_note_alone(struct sets *sets, bool is_alone, struct sets_time time);
/* The log has lost values that memory lacks too. Every later recovery of this
 * run's sets starts them as damaged, so they are never a repair's source. */
void sets_note_lost_values(struct sets *sets, struct sets_time time);

/*
 * Write the checkpoints that the log asks for, and return with the lock held.
 * No step is open until sets_release_log(), so the caller can rewrite missed
 * frames and delete segments. Return false if a set still has an unwritten
 * record, or needs a segment below `below_id`. The lock is held in either case.
 * Only with a `below_id` of 0 may the caller lock slots.
 */
bool sets_lock_log(struct sets *sets, uint64_t below_id, struct sets_time time);
void sets_release_log(struct sets *sets);

/* A background read has ended (persist/cold_reads.h). Takes no lock. */
void sets_note_value_read(struct sets *sets);

#endif
