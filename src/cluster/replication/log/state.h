/*
 * state.h - the state of a set, and the functions that its files share.
 */
#ifndef CLUSTER_REPLICATION_LOG_STATE_H
#define CLUSTER_REPLICATION_LOG_STATE_H

#include "base/timing.h"
#include "cluster/replication/log/check.h"
#include "cluster/replication/log/sessions.h"

/* What a primary or feeder sends to one follower. */
struct set_stream {
    enum {
        STREAM_NONE,
        STREAM_PROBING, /* waiting for a status that echoes `round` */
        STREAM_ENTRIES,
        STREAM_REPAIR, /* entries and pieces; it began in `round` */
        STREAM_FED,    /* the primary leaves that to the follower's feeder */
    } state;
    uint64_t round;
    uint64_t sent; /* the last index */
};

/* Our lease from one run of another owner. Requests are named by their time. */
struct set_holding {
    uint64_t first_ask, ask; /* since the last release; 0: none */
    uint64_t offered;        /* granted, and usable once we have `needs` */
    struct position needs;
    uint64_t usable;
};

/* Another owner as a holder. This outlasts its runs and its removal. */
struct set_holder {
    int64_t named_until_ms;
    /* At the primary. */
    uint64_t timed_index; /* the last entry on which it was timed */
    int64_t due_ms;       /* when it must have that; 0: it has */
    int64_t refused_until_ms, backoff_ms;
    bool is_late; /* with that entry */
    bool is_slow; /* it has had none in time since it was refused */
};

struct set_leases {
    bool is_active;    /* otherwise no rule of lease.c has anything to do */
    uint32_t allowed;  /* see rset_lease_allow() */
    uint32_t named;    /* holders, according to any owner */
    uint32_t grantors; /* that our lease needs */
    int64_t asked_ms, until_ms;
    uint64_t tenure; /* in which we asked; a later promise ends our lease */
    uint32_t lag_ms; /* that a holder may have */
    int64_t recalled_until_ms; /* an owner that is not heard may hold a lease */
    uint64_t held_index, held_commits, refusals;
    struct set_holder holders[RING_OWNERS_MAX];
};

struct set_feeding {
    uint32_t distant;     /* see rset_note_distant() */
    uint32_t first;       /* in the order of neighbours that may feed */
    uint32_t stall_ticks; /* for which the feeder has brought nothing */
    uint32_t shunned;     /* neighbours that have stalled */
    uint32_t shun_ticks;  /* until those may feed again */
    uint64_t failures;
};

struct set_owner {
    struct set_status status; /* its latest; zeroed unless `is_heard` */
    uint64_t run;
    uint64_t earlier_run; /* the one that we knew before; not saved */
    bool is_heard;        /* in that run, and after it learned of our run */
    bool is_reachable;
    bool is_accounted; /* losses.c; a restart or removal clears it */
    uint64_t received; /* the sequence of its last message */

    struct set_status told; /* the last status sent to it */
    bool must_tell;
    bool takes_delta; /* it will have `told` and our runs, unless a link resets
                       */
    uint64_t sent;    /* the sequence of our last message */
    uint64_t round;   /* the last that we asked it to echo */
    struct set_stream stream;
    int32_t repair_ticks; /* for which it has needed a repair; see stream.c */
    uint64_t wrong_round; /* in which rset_repair() began; 0: it has ended */

    struct set_holding holding;
    uint64_t grant; /* the last request of this run that we have granted */
    uint64_t answered_tenure; /* so that a refusal is explained only once */
};

struct rset {
    struct rset_options options;
    struct set_status *own; /* the status of owners[self] */
    struct set_sessions sessions;
    struct byte_queue backlog; /* the last entries, tagged with their tenures */
    struct position base;      /* the position before the backlog */
    struct shared_block *lent; /* see rset_lend() */
    struct slice tail;         /* see rset_share_tail() */
    struct buf header;         /* scratch space for set_copy_append() */
    struct buf head;           /* likewise, for the start of a message */
    uint64_t round;
    uint64_t repairs;
    uint32_t removed;  /* a bit for each owner */
    uint32_t electors; /* those that are neither learners nor away */
    uint32_t late;     /* those that did not answer the last overdue read */
    uint32_t avoided;  /* see rset_avoid() */
    bool is_avoided;   /* this owner itself */
    enum rset_priority priority;
    uint64_t past_commits[SET_BEHIND_TICKS]; /* by tick, the oldest first */
    uint64_t stop_round; /* statuses that echo it know that we are stopping */
    uint64_t later_run;
    uint64_t remembered_run; /* the last of ours that this copy accounts for */
    uint64_t first_index; /* at a primary: that of its tenure's first entry */

    /* At a primary; see rset_note_disk(). */
    uint32_t spared; /* followers that get no entries */
    enum rset_disk needed_disk;

    uint32_t executing; /* writes; see rset_begin_write() */
    bool has_delayed_election;
    bool is_pinned, wants_seal; /* pin.h */

    /* At a follower; see rset_defer(). */
    enum { PACE_IN_STEP, PACE_DEFERRING, PACE_CATCHING_UP } pace;
    uint64_t declined_tenure; /* in which own->has_declined was set */

    bool has_provisional; /* see rset_withhold() */
    bool is_stalled;      /* a primary that has no commit quorum to send to */

    /* A repair is under way, and has applied entries through `cursor`. */
    bool is_receiving;
    struct position cursor;
    /* The primary's log end as it learned of our run. */
    struct position recovery_end;

    uint32_t lost, last_lost; /* losses.c */
    bool was_repaired;        /* a repair has begun in this run */
    bool is_unproven;         /* see rset_is_unproven() */

    uint64_t jump_index; /* see set_copy_jump() */
    struct set_feeding feeding;
    struct set_leases leases;
    struct set_history history;

    struct set_owner owners[];
};

static inline bool
set_is_removed(const struct rset *set, uint32_t owner)
{
    return set->removed >> owner & 1;
}

static inline bool
set_is_voter(const struct rset *set, uint32_t owner)
{
    return !(set->options.learners >> owner & 1);
}

static inline bool
set_is_elector(const struct rset *set, uint32_t owner)
{
    return set->electors >> owner & 1;
}

/* Return true if a primary keeps its role only for the writes that execute. */
static inline bool
set_is_deposed(const struct rset *set)
{
    for (uint32_t i = 0; set->has_delayed_election && i < set->options.owners;
         i++) {
        if (set->owners[i].status.promise > set->own->promise) return true;
    }
    return false;
}

/* Return true at a follower whose entries may be held back or deferred, or for
 * which no write waits. */
static inline bool
set_may_lag(const struct rset *set)
{
    return (set->own->disk != RSET_DISK_FREE || set->own->has_declined ||
            set->pace != PACE_IN_STEP ||
            !set_is_voter(set, set->options.self)) &&
           set->own->role != SET_PRIMARY;
}

/* Baseline x86-64 has no popcount instruction, and a mask has only 8 bits. */
static inline uint32_t
set_mask_count(uint32_t owners)
{
    const uint64_t bits_of_nibble = UINT64_C(0x4332322132212110);

    return (uint32_t)((bits_of_nibble >> 4 * (owners & 15) & 15) +
                      (bits_of_nibble >> 4 * (owners >> 4 & 15) & 15));
}

static inline uint32_t
set_remaining(const struct rset *set)
{
    return set->options.owners - set_mask_count(set->removed);
}

static inline uint32_t
set_count_voters(const struct rset *set, uint32_t owners)
{
    return set_mask_count(owners & ~set->options.learners);
}

static inline uint32_t
set_remaining_voters(const struct rset *set)
{
    return set->options.owners -
           set_mask_count(set->removed | set->options.learners);
}

/* The electors that meet every commit quorum. */
static inline uint32_t
set_election_quorum(const struct rset *set)
{
    return set_mask_count(set->electors) - set->options.quorum + 1;
}

/* No entry that an owner has acknowledged is later than this, unless it may
 * have lost some. It votes and answers reads with this position. */
static inline struct position
set_status_claim(const struct set_status *status)
{
    return position_max(status->position, status->floor);
}

static inline bool
set_status_is_whole(const struct set_status *status)
{
    return !status->may_have_lost && !status->is_repairing &&
           !position_less(status->position, status->floor);
}

/* Most restored copies have only been moved, and lack nothing. */
static inline bool
set_status_is_loss(const struct set_status *status)
{
    return status->may_have_lost && !status->is_restored;
}

/* Return true at a follower that passes the log on to this neighbour. */
static inline bool
set_feeds(const struct rset *set, uint32_t to)
{
    const struct set_status *status = &set->owners[to].status;

    return set->own->can_feed && status->feeder == set->options.self + 1 &&
           status->promise == set->own->promise;
}

static inline bool
set_is_fed_by(const struct rset *set, uint32_t from)
{
    const struct set_status *status = &set->owners[from].status;

    return set->own->feeder == from + 1 && status->can_feed &&
           status->promise == set->own->promise;
}

/* Return how many more owners of a scope's group must join those in `have`. */
static inline uint32_t
set_scope_lacks(const struct rset *set, const struct rset_scope *scope,
                uint32_t group, uint32_t have, uint32_t able)
{
    uint32_t owners = scope->groups[group] & ~set->removed &
                      ~set->options.learners &
                      (scope->is_preference ? able | have : UINT32_MAX);
    uint32_t needed = (uint32_t)min_u64(scope->copies, set_mask_count(owners));
    uint32_t found = set_mask_count(owners & have);

    return found < needed ? needed - found : 0;
}

static inline bool
set_scope_is_met(const struct rset *set, const struct rset_scope *scope,
                 uint32_t have, uint32_t able)
{
    for (uint32_t group = 0; group < scope->group_count; group++) {
        if (set_scope_lacks(set, scope, group, have, able) > 0) return false;
    }
    return true;
}

/* ---- copy.c: this owner's copy of the log ---- */

void set_copy_save(struct rset *set);
/* Followers that lack any entry so far will be repaired. */
void set_copy_drop_backlog(struct rset *set);
/* Records are what a copy has besides its keys: sessions and the host's notes.
 */
void set_copy_record(struct rset *set, const struct set_entry *entry);
void set_copy_write_records(const struct rset *set, struct buf *out);
WARN_UNUSED bool set_copy_read_records(struct rset *set, struct bytes records);
/* Continue from `position`, with an empty backlog. */
void set_copy_jump(struct rset *set, struct position position);
bool set_entry_follows(const struct set_entry *entry, struct position position);
/* Record and log the entry that follows this copy's position. */
void set_copy_add(struct rset *set, const struct set_entry *entry,
                  struct bytes header);
/* At the primary: give `entry` the next position, and add it. */
void set_copy_append(struct rset *set, struct set_entry *entry);
/* Return true if the backlog has every entry after `position`. */
bool set_copy_continues(const struct rset *set, struct position position);

/* ---- commit.c ---- */

/* Advance the commit index, and trim the backlog. */
void set_commit_advance(struct rset *set);
void set_commit_trim(struct rset *set, size_t backlog_bytes);
/* Return the index that would have committed without leases. */
uint64_t set_commit_unheld(const struct rset *set);

/* ---- losses.c ---- */

/* Call it before the tenure's first entry. `is_proven`: by a quorum's votes. */
void set_losses_begin_tenure(struct rset *set, bool is_proven);

/* ---- lease.c ---- */

static inline int64_t
set_lease_now_ms(const struct rset *set)
{
    return set->options.host->lease_clock_ms(set->options.context);
}

/* Call these before and after set_commit_advance(), while leases are active. */
void set_lease_advance(struct rset *set, int64_t now_ms);
void set_lease_time_holders(struct rset *set, int64_t now_ms);
/* Both must be followed by set_lease_advance(). The second refuses holders that
 * are overdue. */
void set_lease_ask(struct rset *set, uint32_t copies, uint32_t length_ms,
                   int64_t now_ms);
void set_lease_judge(struct rset *set, int64_t now_ms);
/* Return the delay until a grant ends or a holder is due, or 0 if no owner uses
 * leases. */
int64_t set_lease_next_ms(const struct rset *set, int64_t now_ms);

/* ---- peers.c: statuses in both directions ---- */

/* Return the reachable owner that holds our promise, or RSET_NO_OWNER. */
uint32_t set_peers_leader(const struct rset *set);
/* Have `owner` answer with a status that echoes a new round. */
uint64_t set_peers_ask(struct rset *set, uint32_t owner);
/* Have the primary and the feeder decide again how this copy catches up. */
void set_peers_restart_streams(struct rset *set);
void set_peers_restart_stream(struct rset *set, uint32_t from);
/* Tell the links that a flush may be due. */
void set_peers_changed(const struct rset *set);
/* Make due the changes that wait for the next message. */
void set_peers_tick(struct rset *set);
bool set_peers_has_news(const struct rset *set, uint32_t to);
void set_peers_send(struct rset *set, uint32_t to, enum set_body kind,
                    struct bytes body);
/* Send one entry of the backlog without copying it first. */
void set_peers_send_entry(struct rset *set, uint32_t to,
                          const struct byte_queue_item *entry);
/* Decode a message and take its status. Return 1, 0 if the message must be
 * ignored, or ERR_SYNTAX. */
int set_peers_receive(struct rset *set, uint32_t from, struct bytes bytes,
                      struct set_message *message);

/* ---- election.c ---- */

void set_election_advance(struct rset *set);
/* At a primary or candidate. The arguments are those of the host's `explain`.
 */
void set_election_step_down(struct rset *set, uint32_t other,
                            const char *reason);
/* Return true if a reachable owner has a primary, or one can be elected. */
bool set_election_is_possible(const struct rset *set);
/* Return true if the primary takes no writes because it is about to step down.
 */
bool set_election_is_yielding(const struct rset *set);
void set_election_tick(struct rset *set);

/* ---- fork.c: what happens without a quorum ---- */

/* At the primary: the electors that can follow its backlog and acknowledge it.
 */
uint32_t set_fork_able_owners(const struct rset *set);

/* ---- feeder.c: only needed while some owner is distant ---- */

/* Call the first after each election step, and the second after each commit. */
void set_feeder_choose(struct rset *set);
void set_feeder_allow(struct rset *set);
void set_feeder_tick(struct rset *set);

/* ---- stream.c: the sending side of replication and repair ---- */

/* Decide which followers are spared because their disks are full. */
void set_stream_spare(struct rset *set, uint32_t able);
void set_stream_tick(struct rset *set);
/* Call before dropping the backlog for an entry that omits its changes. */
void set_stream_expect_long_repairs(struct rset *set);
void set_stream_flush(struct rset *set, uint32_t to, size_t budget);
/* Return true if a whole follower gets entries, and so needs no repair. */
bool set_stream_is_following(const struct rset *set, uint32_t follower);
/* Send such a follower all entries, whatever its link has queued. */
void set_stream_drain(struct rset *set, uint32_t to);
bool set_stream_is_repairing(const struct rset *set, uint32_t follower);
/* Send a piece or the end of a repair. Returns false if there is no repair. */
bool set_stream_send(struct rset *set, uint32_t to, enum set_body kind,
                     struct bytes body);
bool set_stream_send_check(struct rset *set, uint32_t to, struct bytes check);
bool set_stream_repair(struct rset *set, uint32_t follower);

/* ---- follow.c: the follower's side ---- */

bool set_follow_is_primary(const struct rset *set, uint32_t owner);
/* `from` is the primary or the feeder. */
WARN_UNUSED int set_follow_receive(struct rset *set, uint32_t from,
                                   const struct set_message *message);
/* End the doubt about lost entries, if the other owners allow it. */
void set_follow_recover(struct rset *set);

#endif
