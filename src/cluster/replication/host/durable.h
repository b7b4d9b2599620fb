/*
 * durable.h - keep the sets' entries and checkpoints in the commit log.
 *
 * The lock must be held. Without a log, these functions do nothing. All that is
 * logged from the first change to durable_commit() is one step (log/order.h).
 */
#ifndef CLUSTER_REPLICATION_HOST_DURABLE_H
#define CLUSTER_REPLICATION_HOST_DURABLE_H

#include "cluster/replication/host/state.h"
#include "storage/persist/set_log.h"

/* A checkpoint is: u8 flags | u64 run | u64 ran_through | rset_checkpoint(). */
enum durable_flag {
    DURABLE_STRICT = 1,  /* later entries counted only once they were synced */
    DURABLE_VOTED = 2,   /* a tenure may have begun in the set */
    DURABLE_CHANGED = 4, /* its keys may differ from its predecessors' */
    DURABLE_DAMAGED = 8, /* the log lacks some of its keys */
    DURABLE_RESTORED = 16, /* the node may have run sets that the log lacks */
};

/* A set that the log knows. */
struct stored_set {
    uint64_t id;
    struct logged_set *logged;
    struct local_set *local; /* NULL: it has ended, or has not started yet */
    uint64_t saved;          /* the number of its last durable_save() */
    size_t entry_bytes, checkpoint_bytes; /* since and of the last checkpoint */
    struct stored_set *next, *next_touched;
    bool is_touched;
};

struct durable {
    struct log *_Atomic log; /* borrowed */
    struct set_log *set_log;
    struct set_recovery *recovery; /* owned; NULL once the sets have started */
    struct stored_set *all, *touched; /* owned; those of this step */
    struct buf scratch;
    uint64_t ran_through; /* the log has each later set that has run here */
    uint64_t barrier;     /* nothing may leave until this is synced; 0: none */
    int64_t barrier_ms;   /* since when */
    _Atomic uint64_t awaited; /* the last position that waits for a sync */
    bool is_in_step, wants_barrier;
    bool is_strict;         /* appendfsync always */
    bool has_direct_writes; /* a lone node also writes outside the lock */
    bool has_lost_values;
    bool is_filling; /* opened in this run, and still without the older keys */
    _Atomic bool is_waived;  /* durable_waive() */
    int64_t waive_ms;        /* no attempt before */
    _Atomic uint64_t synced; /* log_synced() at the last durable_poll() */
};

/* Take ownership of a finished recovery, and make the log ordered. */
void durable_open(struct sets *sets, struct log *log,
                  struct set_recovery *recovery);
/* Log nothing more, not even the end of a set. */
void durable_close(struct sets *sets);
/* Forget the recovered sets that have not been started. */
void durable_end_recovery(struct sets *sets);

void durable_attach(struct local_set *local);
/* The set has ended here. */
void durable_detach(struct local_set *local);

/* Call before the first change to a set's keys. */
void durable_begin(struct sets *sets);
void durable_append(struct local_set *local, struct position position,
                    struct bytes header);
/* Log a checkpoint, and raise the barrier. */
void durable_save(struct local_set *local);
/* Log a checkpoint of each set that the log asks for, as set_log_wanted() does.
 */
void durable_serve(struct sets *sets, uint64_t below_id);
/* End the step. Return true if a commit or a read may have completed. */
bool durable_commit(struct sets *sets);
/* Act on what has been synced. The result is the same. */
bool durable_poll(struct sets *sets);
/* Return true if the log lacks something, and durable_waive() may be tried. */
bool durable_may_waive(const struct sets *sets);
/* The disk refuses the log. Let no entry and no checkpoint wait for it until it
 * is complete again. Return false, and change nothing, if the new stamp `run`
 * cannot be saved outside the log. */
bool durable_waive(struct sets *sets, uint64_t run);
/* Stop waiting for the checkpoints. All their sets must have ended here, and no
 * message of those may still be queued. */
void durable_lift_barrier(struct sets *sets);

/* Return true while no frame and no reply may leave. */
static inline bool
durable_is_saving(const struct sets *sets)
{
    const struct durable *durable = sets->durable;

    return durable != NULL && (durable->barrier != 0 || durable->wants_barrier);
}

/* Return true if durable_poll() has something to do. Needs no lock. */
bool durable_is_due(const struct sets *sets);

#endif
