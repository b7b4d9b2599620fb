/*
 * set_log.h - append the entries and checkpoints of replica sets to the commit
 * log.
 *
 * Any thread may call these functions, but only one at a time for each
 * logged_set, in position order. A set's first checkpoint must be durable
 * before its owner acknowledges anything. Otherwise a power loss can remove
 * every trace of the set.
 */
#ifndef STORAGE_PERSIST_SET_LOG_H
#define STORAGE_PERSIST_SET_LOG_H

#include "storage/log/log.h"
#include "storage/persist/set_recovery.h"

struct set_log;
struct logged_set;

/* Make `log` ordered (log/order.h), before its first task. The caller also
 * attaches it to the store's journal. It is borrowed. Every recovered set is
 * opened, and its `logged` is set. */
struct set_log *set_log_new(struct log *log, struct set_recovery *recovery);
/* The log stays in use without the sets, and owes none of their records. */
void set_log_abandon(struct set_log *sets);
void set_log_free(struct set_log *sets); /* with all sets; accepts NULL */

/* Open a set that is not open, at position zero. This writes nothing. */
struct logged_set *set_log_open(struct set_log *sets, uint64_t id);
/* Log that the set no longer exists, and free it. Its keys are not touched.
 * Return false if the log has missed that: the set is then still open. */
WARN_UNUSED bool set_log_forget(struct logged_set *set);

/* Log an entry, whose index must follow the set's last. The store logs its
 * changes, in the same step. It may count as stored once it is synced, or if
 * log_is_covered() after the step. */
void set_log_append(struct logged_set *set, struct position position,
                    struct bytes header);

/* Make all frames and records between these calls one step (log/order.h). */
void set_log_begin_step(struct set_log *sets);
void set_log_end_step(struct set_log *sets);

/* Log a checkpoint, and ask for a sync whatever the policy. The store must be
 * at `position`, unless the blob says that the set is under repair. Return its
 * number, which rises with each checkpoint of this logged_set. */
uint64_t set_log_checkpoint(struct logged_set *set, struct position position,
                            struct bytes blob);

/* What is durable of a set, together with all earlier frames of the log. */
struct set_synced {
    uint64_t id;
    struct position position; /* falls if a checkpoint has moved it back */
    uint64_t checkpoint;      /* its number; 0: none since the set was opened */
};

/* Get up to `room` sets that have advanced since they were last reported, and
 * return their count. Call it when log_synced() has risen. Idle sets are not
 * visited. */
uint32_t set_log_take_synced(struct set_log *sets, struct set_synced *out,
                             uint32_t room);

/*
 * Get the ids of up to `room` sets that must write a checkpoint or be
 * forgotten, and return their count. Those are the sets with a missed record,
 * and those that still need a record in a segment below `below_id`.
 *
 * Call it with 0 while log_has_missed(). Before log_clean_end() or
 * log_rewrite_end() gives segments up, it must have returned 0 for them.
 */
uint32_t set_log_wanted(struct set_log *sets, uint64_t below_id, uint64_t *ids,
                        uint32_t room);
/* The same for one set. */
bool set_log_is_wanted(const struct logged_set *set, uint64_t below_id);

#endif
