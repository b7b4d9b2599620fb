/*
 * set.h - one owner's part in the log of one replica set.
 *
 * This is a state machine without I/O, clocks or locks. Its host keeps the
 * keys, the commit log and the links, and calls it from one thread at a time.
 * Owners are numbered from 0 in the same way on every node. README describes
 * the protocol.
 */
#ifndef CLUSTER_REPLICATION_LOG_SET_H
#define CLUSTER_REPLICATION_LOG_SET_H

#include "base/slice.h"
#include "storage/version/position.h"

struct rset;

enum { RSET_NO_OWNER = UINT8_MAX, RSET_GROUPS_MAX = 8, RSET_EXPECT_MAX = 16 };

/* Callbacks may call only the functions that take a const set, and those under
 * "Repair". The bytes that they receive are borrowed. */
struct rset_host {
    /* Return a tenure greater than `above` that no node has ever used. */
    uint64_t (*new_tenure)(void *context, uint64_t above);
    /* Apply an entry's changes to the keys. Under repair, apply a change set
     * only to its base version, and otherwise fetch the key again. `log` is
     * not called then: the host logs each key that it changes, also by a piece,
     * so that the next checkpoint covers it. */
    void (*apply)(void *context, struct bytes changes);
    /* Optional. These changes, of at most RSET_EXPECT_MAX entries, are likely
     * to be applied next. */
    void (*expect)(void *context, const struct bytes *changes, uint32_t count);
    /* Add an entry to the commit log. rset_replay() needs its header. */
    void (*log)(void *context, struct position position, struct bytes header,
                struct bytes changes);
    /* Add rset_checkpoint() to the commit log. It and all before it must be
     * durable before any later message or client's reply leaves, and before
     * any later change is durable. */
    void (*save)(void *context);
    /* Optional. This owner has answered a candidate or changed its role. The
     * texts read "ACT [OTHER]: REASON"; `other` may be RSET_NO_OWNER. */
    void (*explain)(void *context, const char *act, uint32_t other,
                    const char *reason);

    /* At the primary or a feeder: start comparing keys with `follower`. This
     * replaces any earlier comparison. Keys must be replaced one by one, never
     * cleared. */
    void (*begin_repair)(void *context, uint32_t follower);
    /* At either end: a piece from rset_send_piece(). */
    void (*receive_piece)(void *context, uint32_t from, struct bytes piece);
    /* At the follower: return false if a key has yet to be fetched again. The
     * primary must then call rset_end_repair() once more. */
    bool (*has_all_keys)(void *context);
    /* Optional. This copy, whose repair never ended, starts a new log at
     * `start`. */
    void (*lead_from_mixed_copy)(void *context, struct position start);
    /* Optional, at either end: a message from rset_send_check(). */
    void (*receive_check)(void *context, uint32_t from, struct bytes check);

    /* Optional. Notes are the host's state besides the keys. Unlike changes,
     * they are replayed from the commit log, and are whole under repair. Take
     * those of an entry, also at the primary, or replace all by
     * `write_notes`'s. */
    void (*take_notes)(void *context, struct bytes notes, bool replaces);
    void (*write_notes)(void *context, struct buf *out);

    /* Both or neither; without them, this owner holds and grants no leases.
     * Read a positive clock that also runs while the machine sleeps. */
    int64_t (*lease_clock_ms)(void *context);
    /* rset_lease() may have changed, and rset_lease_tick() is needed. No read
     * may begin under the earlier lease once this returns. */
    void (*lease_changed)(void *context);

    /* Optional. Return true if all owners can read a message's earlier run. */
    bool (*may_name_runs)(void *context);
};

/* table.h provides these for all sets of a node. */
struct rset_links {
    /* Deliver `head` and `body` as one message to rset_receive() at owner `to`,
     * in order. Call rset_link_reset() if any message may have been lost. */
    void (*send)(void *context, uint32_t to, struct bytes head,
                 struct bytes body);
    /* Optional: the same for a large body, which need not be copied. */
    void (*send_slice)(void *context, uint32_t to, struct bytes head,
                       struct slice body);
    /* Optional: rset_flush() may have something to send. */
    void (*changed)(void *context, size_t backlog_bytes);
    void *context;
};

struct rset_options {
    struct rset_links links;
    const struct rset_host *host;
    void *context;
    uint32_t owners;
    uint32_t quorum;   /* electors that commit an entry; at most a majority */
    uint32_t learners; /* a bit for each owner that counts in no quorum */
    uint32_t away;     /* likewise, but only in commits and elections */
    uint32_t self;
    uint64_t run;        /* greater than for any earlier rset_new() here */
    size_t backlog_max;  /* bytes of entries kept for followers */
    size_t replies_max;  /* bytes of replies kept for each session */
    bool waits_for_sync; /* an entry counts here only after rset_synced() */
};

/* ---- Starting and stopping ---- */

enum rset_start {
    /* All that this owner has acknowledged is here, or the set is new. */
    RSET_INTACT,
    /* The keys are gone. The checkpoint was the last act of the previous run,
     * and has not been used for another start. Not with waits_for_sync. */
    RSET_STOPPED,
    /* The keys are those of the last entry replayed, if any. Later entries and
     * checkpoints may be lost. */
    RSET_TRUNCATED,
    /* Any key may be missing. */
    RSET_DAMAGED,
    /* This owner has never run the set, and lacks the keys that it began with.
     */
    RSET_UNFILLED,
};

struct rset *rset_new(const struct rset_options *options);
void rset_free(struct rset *set);
/* Before rset_start(), load the last checkpoint and then the entries logged
 * after it. After ERR_SYNTAX, start with RSET_DAMAGED. */
WARN_UNUSED int rset_restore(struct rset *set, struct bytes checkpoint);
WARN_UNUSED int rset_replay(struct rset *set, struct bytes header);
/* Before rset_start() of a set that continues sealed ones: the keys are theirs.
 * `base` is not zero, and differs if any of the seals does. With RSET_UNFILLED
 * its tenure is 0, and its index only ranks the copies that are not whole. */
void rset_inherit(struct rset *set, struct position base);
/* Before rset_start(): the state may be from a copy of this owner's files,
 * which it has since gone beyond. See "Restored copies". */
void rset_suspect_restore(struct rset *set);
/* All other owners start as unreachable. */
void rset_start(struct rset *set, enum rset_start how);
void rset_checkpoint(const struct rset *set, struct buf *out);
/* The same without remembered replies and notes, which RSET_STOPPED does not
 * use. */
void rset_checkpoint_stop(const struct rset *set, struct buf *out);

/* Refuse writes, and step down once another owner is up to date. */
void rset_stop(struct rset *set);
/* Undo rset_stop(). */
void rset_resume(struct rset *set);
/* Return true if an owner that stays has all our entries. That never happens if
 * all stop, so the host also has a deadline. Stopping earlier without a commit
 * log loses a copy. */
bool rset_may_stop(const struct rset *set);

/* ---- Events ---- */

enum rset_priority { RSET_ANY, RSET_PREFERRED, RSET_FIRST_CHOICE };

/* An owner that has caught up replaces a primary of a lower priority. */
void rset_prefer(struct rset *set, enum rset_priority priority);
/* Reads ask these owners last; a bit for each. With its own bit, a primary
 * hands over however long its writes must pause for that. */
void rset_avoid(struct rset *set, uint32_t owners);
/* These owners are in other data centres; a bit for each. Away from the
 * primary, one owner gets the entries and feeds its neighbours. All pass the
 * same `turn`, which varies that owner by set. Call it after rset_start(). */
void rset_note_distant(struct rset *set, uint32_t owners, uint32_t turn);
/* Return a bit for each owner that says it may have lost entries. */
uint32_t rset_doubted(const struct rset *set);

/* What an owner's commit log still takes. */
enum rset_disk { RSET_DISK_FREE, RSET_DISK_NO_GROWTH, RSET_DISK_FULL };

/* A follower that is short of space gets entries only while commits need it. */
void rset_note_disk(struct rset *set, enum rset_disk disk);
/* At the primary: the worst among the followers that commits need. */
enum rset_disk rset_needed_disk(const struct rset *set);
/* Drop committed entries until the backlog has at most this size. */
void rset_trim(struct rset *set, size_t backlog_bytes);
/* The failure detector's verdict. It affects progress, never safety. */
void rset_reachable(struct rset *set, uint32_t owner, bool is_reachable);
/* The ring has removed this owner for good. The set no longer waits for it, and
 * loses what only removed owners had. */
void rset_remove(struct rset *set, uint32_t owner);
void rset_link_reset(struct rset *set, uint32_t owner);
/* ERR_SYNTAX: the message is malformed, and the link should be reset. */
WARN_UNUSED int rset_receive(struct rset *set, uint32_t from,
                             struct bytes message);
/* The host has opened or closed its commit log: see waits_for_sync. */
void rset_wait_for_sync(struct rset *set, bool waits);
/* The commit log is durable through `position`. */
void rset_synced(struct rset *set, struct position position);
/* Send what is due to `to`, with entries until they reach `budget` bytes. Call
 * this for each owner after a batch of other calls, and when a link drains.
 * With a budget of 0, for a full link, nothing is sent. */
void rset_flush(struct rset *set, uint32_t to, size_t budget);
/* Call every 100 ms. It makes due what can wait for the next message, but has
 * found none; followers keep their last entries until then. It also limits how
 * long a commit waits for one copy's repair, or writes for a handover. */
void rset_tick(struct rset *set);

/* ---- Writes ---- */

/* A session is one coordinator's stream of writes to this set. */
struct rset_request {
    uint32_t session;  /* names a node and one of its workers */
    bool is_urgent;    /* others wait for it; only for rset_admit() */
    uint64_t run;      /* a later run replaces the session */
    uint64_t sequence; /* 1, 2, 3 ... */
    uint64_t after;    /* an earlier request that must run first, or 0 */
    uint64_t answered; /* requests through this one need no reply */
    uint64_t since;    /* the tenure to which it was first sent */
};

/* A point in this copy's history, for a reply that depends on it. */
struct rset_ticket {
    uint64_t repairs;
    uint64_t index;
};

enum rset_admission {
    RSET_EXECUTE,   /* execute it, and then call rset_append() */
    RSET_DUPLICATE, /* it has run; send `reply` when `ticket` commits */
    RSET_UNCERTAIN, /* it may have run, and must not run now */
    RSET_REFUSED,   /* not now or not here; the coordinator resends it */
    RSET_EARLY,     /* request->after has not run */
    RSET_SEALED,    /* once `ticket` commits, it can never run in this set */
};

enum rset_outcome {
    RSET_PENDING,
    RSET_COMMITTED,
    RSET_SUPERSEDED, /* it cannot be told here; resend, or read again */
};

/* The last byte of the reply to a request that has run only in part. No request
 * that must follow it will run. */
enum { RSET_REPLY_PARTIAL = 1 };

/* Return true at a primary that has capacity for another entry, and no seal. */
bool rset_may_append(const struct rset *set);
/* `reply` is valid until the set next changes. Between RSET_EXECUTE and its
 * rset_append(), only other sessions may append or be admitted. Any further
 * event needs rset_begin_write(). */
enum rset_admission rset_admit(const struct rset *set,
                               const struct rset_request *request,
                               struct bytes *reply, struct rset_ticket *ticket);
/* Return true at a primary that has no reason to give up its role. */
bool rset_is_steady(const struct rset *set);
/* Between these calls, a steady primary keeps its role through all events. The
 * host must not seal, damage or free the set. If the second returns true, call
 * rset_elect() after the write's rset_append(). */
void rset_begin_write(struct rset *set);
WARN_UNUSED bool rset_end_write(struct rset *set);
void rset_elect(struct rset *set);
/* Log a write that the host has executed, even if it changed nothing. `request`
 * is NULL for the primary's own writes, such as evictions. An empty reply
 * cancels the request: neither it nor any that must follow it will run. `notes`
 * go to every copy's host. */
struct rset_ticket rset_append(struct rset *set,
                               const struct rset_request *request,
                               struct bytes reply, struct bytes changes,
                               struct bytes notes);
/* Until it is called with NULL, the backlog refers to changes that lie in this
 * block instead of copying them. For rset_append() and rset_receive(). */
void rset_lend(struct rset *set, struct shared_block *block);
/* For rset_host.apply: the changes end with the bytes of `tail`, to which the
 * backlog may refer instead of copying them. It takes over the reference. */
void rset_share_tail(struct rset *set, struct slice tail);
/* Call right after appending an entry that omits its changes. The followers get
 * them by repair, and the entry commits then. */
void rset_drop_backlog(struct rset *set);
/* End the set's writes, so that others can take its slots. Requires
 * rset_may_append(). */
void rset_seal(struct rset *set);
/* Free a session's replies through `request->answered`, for a coordinator that
 * is idle or silent. Requires rset_may_append(). */
void rset_release(struct rset *set, const struct rset_request *request);
/* Get the highest request of session number `index`, with `answered` set to the
 * last one released. Returns false after the last session. */
bool rset_session(const struct rset *set, size_t index,
                  struct rset_request *last);
/* `copies` above the commit quorum waits for more, at the primary only. */
enum rset_outcome rset_outcome(const struct rset *set,
                               struct rset_ticket ticket, uint32_t copies);

/* ---- Scopes ---- */

/* Asks for `copies` in each group of owners, or for all that a group has. */
struct rset_scope {
    uint8_t groups[RSET_GROUPS_MAX]; /* bit masks */
    uint8_t group_count;
    uint8_t copies;
    bool is_preference; /* owners that are unable to answer are left out */
};

/* At the primary: return true if the scope has acknowledged `ticket`. */
bool rset_is_in_scope(const struct rset *set, struct rset_ticket ticket,
                      const struct rset_scope *scope);

/* ---- Reads ---- */

struct rset_read {
    uint64_t round;
    uint32_t copies;
    bool has_copies;   /* that many owners have answered */
    bool is_confirmed; /* and they satisfy the scope */
    struct position needs;
    struct rset_scope scope; /* set by the host */
    bool is_overdue;         /* set by the host; every owner is then asked */
};

/* One of these serves all reads that arrived before the call. They see every
 * committed write if `copies` is at least owners - quorum + 1. */
struct rset_read rset_begin_read(struct rset *set, uint32_t copies);
/* Return false if the owners that are away would have to confirm such a read.
 */
bool rset_reaches_electors(const struct rset *set, uint32_t copies);
/* Return true if the keys may be looked up now. The reply then waits until
 * `ticket` commits. */
bool rset_poll_read(struct rset *set, struct rset_read *read,
                    struct rset_ticket *ticket);

/* ---- Read leases ---- */

struct rset_lease {
    int64_t until_ms; /* a read that arrived before then needs no round */
    uint64_t commit;
    uint64_t
        floor; /* the keys reflect entries up to here that were not applied */
    bool names_holders;
    uint64_t refusals, held_commits; /* totals, as the primary */
};

struct rset_lease rset_lease(const struct rset *set);
/* Leases are exchanged only with these owners; a bit for each. It takes effect
 * with the next event. */
void rset_lease_allow(struct rset *set, uint32_t owners);
/* Before rset_start(): an earlier run may have granted leases until this time.
 */
void rset_lease_recall(struct rset *set, int64_t ended_ms);
/* Ask for a lease that replaces a round of `copies` owners, or renew it. With a
 * length of 0, release it. */
void rset_lease_ask(struct rset *set, uint32_t copies, uint32_t length_ms);
/* End grants and judge holders. Call it after the messages that have arrived.
 * Return the longest delay until the next call, or 0 if none is needed. */
int64_t rset_lease_tick(struct rset *set);

/* ---- Without a quorum ---- */

struct rset_outage {
    bool awaits_owner; /* one is reachable, but has not spoken in this set */
    /* The owner that should take provisional writes. RSET_NO_OWNER: the set can
     * commit or elect, or a reachable primary decides that. */
    uint32_t acting;
    uint32_t
        holder;    /* the reachable holder of our promise, if it was elected */
    bool has_keys; /* this copy is as good as any that can be expected */
    bool is_detached; /* it neither follows the log nor is being repaired */
    bool may_append;  /* at a primary, even if it is stalled or its backlog full
                       */
};

struct rset_outage rset_outage(const struct rset *set);
/* Return true if this copy may lack entries from before it met its primary, and
 * the reachable owners can supply them. */
bool rset_awaits_copy(const struct rset *set);
/* Return true if no reachable owner that stays has all our entries, and one
 * can still get them. `silent` has a bit for each that is suspected or down. */
bool rset_is_last_holder(const struct rset *set, uint32_t silent);
/* Say whether the keys have provisional writes that may not have committed, and
 * which tenure's primary has them all. No other primary may repair this copy.
 */
void rset_withhold(struct rset *set, bool has_provisional,
                   uint64_t delivered_to);
/* Call before changing the keys without an entry; not at a primary. The copy
 * goes on voting and standing with its position, and needs a repair. */
void rset_fork(struct rset *set);

/* ---- Repair ---- */

/* The copy has lost a key; not in a callback. A primary sends its last entries
 * and steps down. The copy goes on voting with its position, and needs a
 * repair. */
void rset_damage(struct rset *set);
/* In `apply`, which has changed no key: this copy cannot take the entry. It is
 * repaired instead, and votes with the position before that entry. */
void rset_ask_for_repair(struct rset *set);

/* In `apply` of a whole copy, which has changed no key: a slow read has a slot.
 * The copy ignores entries until rset_catch_up() has them sent again. */
void rset_defer(struct rset *set);
bool rset_is_deferring(const struct rset *set);
void rset_catch_up(struct rset *set);

/* Send part of the comparison. Keys in it must be the current ones. Returns
 * false if the repair with that owner has ended or was abandoned. */
bool rset_send_piece(struct rset *set, uint32_t to, struct bytes piece);
/* At the repair's source: every difference has been sent. */
void rset_end_repair(struct rset *set, uint32_t follower);
/* Send a message between the primary and a whole follower, which gets it only
 * at the position that the primary has now. Returns false if it was not sent.
 */
bool rset_send_check(struct rset *set, uint32_t to, struct bytes check);
/* At the primary, and not in a callback: repair a whole follower whose keys are
 * wrong. Returns false if it does not follow now, or another is under repair.
 */
bool rset_repair(struct rset *set, uint32_t follower);

/* ---- State ---- */

struct rset_info {
    uint32_t primary;    /* a reachable one that can commit, or RSET_NO_OWNER */
    bool has_tenure;     /* this is a primary, even if it cannot commit now */
    bool is_established; /* it is `primary`, and its tenure has committed */
    uint64_t tenure;     /* the highest that this owner has promised */
    struct position position;
    uint64_t commit;
    struct position seal; /* zero if the log has none */
    bool may_have_lost;
    bool is_restored; /* that is the only reason for may_have_lost */
    bool is_repairing;
    bool may_lag;  /* it is a learner, or its entries may be delayed */
    bool is_whole; /* a prefix of the log, with all that it has acknowledged */
    uint64_t repairs;
    /* If not 0, others know this later run of ours and ignore us. The host must
     * start the set again with a greater one. */
    uint64_t later_run;
    uint64_t mixed_tenure; /* the last that began from a copy under repair */
    size_t backlog_bytes, reply_bytes;
};

struct rset_info rset_info(const struct rset *set);
/* Parts of that, which every write needs. */
uint64_t rset_own_tenure(const struct rset *set); /* 0 unless `has_tenure` */
bool rset_is_established(const struct rset *set);
bool rset_is_repairing(const struct rset *set);
uint64_t rset_last_index(const struct rset *set);
uint64_t rset_later_run(const struct rset *set);

struct rset_feeder {
    uint32_t owner;    /* that feeds this one, or RSET_NO_OWNER */
    uint64_t failures; /* feeders that stalled or became unreachable */
};

struct rset_feeder rset_feeder(const struct rset *set);

/* Another owner, as the primary sees it. */
struct rset_follower {
    uint64_t acknowledged; /* an index */
    bool keeps_up;         /* it is reachable, whole and gets entries */
};

struct rset_follower rset_follower(const struct rset *set, uint32_t owner);
/* At the primary: return true if rset_damage() would leave a whole follower
 * with all entries. */
bool rset_has_successor(const struct rset *set);

#endif
