/*
 * inside.h - what the files of coord/ share.
 *
 *   coord.c    life, links, dispatch of frames, time
 *   op.c       ops: pool, client's queue, how one ends
 *   route.c    where a command is run
 *   quorum.c   the quorum of a command
 *   execute.c  running it here: guard, what it changed
 *   copies.c   COPY: both ends
 *   acks.c     ACK, NACK: what became of copies
 *   shortfall.c  a write whose copies were not enough
 *   versions.c VERSIONS: reads of a quorum, both ends
 *   hedge.c    answers that are late: another owner is asked, too
 *   acting.c   a stand-in runs commands for owners that can't be reached
 *   fetch.c    FETCH: keys of an open tenure, lost values; both ends
 *   loans.c    LEND, LENT, BACK: slots of several nodes for one command
 *   request.c  REQUEST, REPLY: commands run elsewhere, both ends
 *   parts.c    commands over keys of several nodes: split and joined
 *   whole.c    commands over all keys, EXEC
 *   await.c    WAIT
 *   waits.c    in which slots ops wait
 *   queue.c    in which slots a client has any
 */
#ifndef COORD_INSIDE_H
#define COORD_INSIDE_H

#include "base/memory.h"
#include "bus/wire.h"
#include "coord/coord.h"

enum {
    OPS_MAX = 65536,          /* of one worker */
    OP_ARGS_KEEP = 64 * 1024, /* a longer command is not run a second time */
    OP_BEFORE_MAX = 4096,     /* a larger one is not kept to be put back */
    HOPS_QUICK = 3,           /* then it rests before each */
    HOPS_REST_MS = 50,
    RETRY_MS = 5,
    STANDINS_MAX = 8, /* looked at behind a list */
    /* on a link: above it an owner counts as not there, and writes wait */
    COPIES_UNSENT_MOST = 4 * LINK_OUT_SOFT,
    HEDGE_LEAST_MS = 2, /* no answer is late before */
    COPY_AGE_MAX_MS = 10 * 1000,
    BUFFERS_KEPT = 1 << 20, /* bytes of each, between two turns */
};

enum op_step {
    STEP_FREE,
    STEP_RETRY,     /* waits for a tenure, a primary, a map */
    STEP_ASKED,     /* a peer runs it */
    STEP_FETCHING,  /* promisers send what they have of its keys */
    STEP_BORROWING, /* another node is asked for the tenures of slots */
    STEP_COPIES,    /* ran here; waits for acknowledgements */
    STEP_VERSIONS,  /* read here; waits for others' versions */
    STEP_PARTS,     /* its parts are under way */
    STEP_AWAIT,     /* kula.wait: until others have enough */
    STEP_DONE,      /* the reply is whole */
};

/* Who wants a reply. */
struct asker {
    struct client *client; /* of this worker; NULL: */
    struct link *link;     /* a peer's REQUEST (NULL when it is lost), or */
    uint64_t request_id;
    struct op *parent; /* the op that this is a part of */
    uint32_t part;
    uint8_t hops;      /* how often it was passed on */
    bool is_loading;   /* the peer, which takes no copy then */
    int64_t rested_ms; /* route_may_pass_on */
    int64_t deadline_ms;
};

/* What an execution changed or read, of one key. */
struct touched {
    uint32_t slot, db;
    uint64_t hash;
    uint64_t version;      /* store_version() before (writes), at (reads) */
    struct stamp newest;   /* after (writes), at (reads) */
    struct stamp tenure;   /* under which it was written */
    struct stamp fetched;  /* open tenure under which its key was fetched */
    uint32_t before_bytes; /* of the record before, in op->before */
    uint32_t merged;       /* of its slot, at reads */
    bool is_before_kept;   /* it is there, or there was none */
    bool is_unfenced; /* written under a short tenure: merges by stamp alone */
    bool is_changed;
    bool is_witness; /* not changed, and no other key of its slot is: that the
                      * slot's tenure stands is to be confirmed, too */
    bool is_counter; /* and it is one: it adds up wherever it is merged */
};

/* Who was asked to keep a copy for an owner. */
struct standin {
    uint16_t number, target;
    bool has_taken; /* what the target was to have */
};

struct op {
    uint64_t id;              /* place in the pool, and a generation */
    struct op *next;          /* in the client's queue; in the free list */
    struct op *older, *newer; /* all live ones, in order of their birth */
    struct asker asker;
    enum op_step step;
    uint32_t waits_in; /* slot, of one that op_waits(); or WAITS_ANYWHERE */
    const struct cmd_spec *spec;
    uint32_t flags;    /* the client's, CLIENT_NO_TOUCH */
    struct quorum own; /* what the connection says */
    uint8_t proto;
    uint8_t db;
    bool is_write;
    bool is_silent; /* CLIENT REPLY OFF or SKIP */
    bool is_held;   /* its asker has not taken the reply yet */
    int64_t retry_ms;
    int64_t late_ms; /* the answer that was asked for last is late, from then
                      * on; INT64_MAX */
    uint16_t hedged; /* asked as well, as others were late */
    /* kept from one life of this place to the next, for their room */
    struct buf args; /* wire form, kept while it may be run again */
    struct buf reply;
    struct buf before;  /* records of what was written over, one by one */
    struct buf behind;  /* replied at once after it */
    uint16_t *acked_by; /* owned; members, of their own copies, each once */
    uint32_t acked_room;

    /* what begins as zero stands together, and in op_new()'s order: that makes
     * a few wide stores of it */
    uint32_t acked_count;
    struct quorum quorum; /* in full; of the last execution here */
    bool has_lost;        /* a copy of it is perhaps stored somewhere */
    bool is_resent;       /* as repairs: of counters, once */
    bool is_beaten;       /* a newer version was met: its own copy is gone */
    bool is_stale;        /* refused for its tenure */
    bool is_followed;     /* what is sent of it is a later write of this
                           * node's, upon  it: it must not run again, nor be
                           * taken back */
    bool is_told;         /* the asking peer has the reply: EXECUTED */
    bool has_run;     /* it has changed something here, or may have elsewhere */
    bool is_short;    /* the tenure it was executed under was */
    bool is_spanning; /* over slots of several nodes, which it may wait for */
    bool is_fetched;  /* the keys of open tenures were asked for */
    bool has_lost_value; /* the disk here has, or never had it, and other owners
                          * were asked */
    bool is_value_gone; /* all of them (sloppy: that are not DOWN), and none has
                         * it */
    bool is_elsewhere;  /* others have it newer, and this node has no room */
    bool is_unacked;    /* counted as such in its slots, see struct under_way */
    bool wants_retry;   /* STEP_COPIES: something is to be sent again; VERSIONS:
                         * another owner is to be asked */
    bool may_hedge;     /* STEP_ASKED: any owner may be asked */
    bool is_acting;     /* it ran here for the owners: this copy counts */
    bool is_passed_on;  /* a peer's write, and others have run some of it */
    struct link *told;  /* on which, until its copy is acknowledged */
    uint32_t arg_count;
    uint32_t weight; /* its part of client->op_bytes, or of the link's `owed` */
    uint32_t asked_count;       /* answers that are still awaited */
    uint32_t tried;             /* bits: owners asked, by place in the list */
    uint32_t acks, acks_needed; /* STEP_VERSIONS: answers */
    uint32_t out;               /* copies neither acknowledged nor lost */
    uint32_t run; /* executions so far: acknowledgements name theirs */
    uint32_t standin_count;
    uint32_t touched_count;
    uint32_t flushed;    /* slots that FLUSHALL is done with */
    struct parts *parts; /* owned; STEP_PARTS */
    struct await *await; /* owned; STEP_AWAIT */
    struct loans *loans; /* owned; what it has borrowed until it is DONE */

    /* what the counts above speak of */
    struct touched one, *touched; /* &one, or owned */
    struct link *asked[RING_OWNERS_MAX];
    int64_t asked_ms; /* when the last of them was asked */
    struct standin standins[RING_OWNERS_MAX]; /* each member once */
};

static inline void
op_prefetch(const struct op *op)
{
    const char *at = (const char *)op, *end = at + sizeof(*op);

    for (; at < end; at += 64)
        __builtin_prefetch(at, 1);
}

/* A copy under way on a link, in the order they were sent. */
struct sent_copy {
    struct op *op; /* NULL: a hint is handed over */
    struct hint hint;
    uint32_t run;
    uint16_t target; /* whom a stand-in keeps it for; else RING_NOBODY */
    bool is_refused;
};

/* How quick a peer is with one kind of answers. */
struct pace {
    uint32_t late;    /* few of them take longer: 1/1024 ms */
    uint8_t warm;     /* answers so far, few */
    bool is_probe;    /* it was asked after a pause */
    int64_t asked_ms; /* last */
};

/* Of a link: link->coord_data. */
struct coord_link {
    struct coord_link *next, *prev; /* all of this worker */
    struct link *link;              /* whose it is */
    uint64_t serial;                /* of no other link ever */
    uint32_t refusals;              /* copies that were refused */
    size_t owed;                    /* bytes of replies that it is still to get,
                                     * as far as they are known */
    uint32_t number;                /* the member's */
    struct sent_copy *sent;         /* owned ring of `room`, a power of two */
    uint32_t room;
    uint64_t first; /* number of the oldest in the ring; copies_sent is last */
    bool last_copy_taken;
    uint32_t hints_out;    /* under way on it */
    int64_t full_until_ms; /* it has refused a copy for lack of room: it gets
                            * none before */
    struct pace versions, requests;
};

enum { FULL_MS = 500 };

/* The copy with this number, counted from 0. */
static inline struct sent_copy *
coord_sent_at(const struct coord_link *to, uint64_t number)
{
    return &to->sent[number & (to->room - 1)];
}

#define WAITS_ANYWHERE UINT32_MAX

/* Ops that wait (op_waits), by their slot. */
struct waits {
    uint32_t *in;             /* owned; how many, of each slot */
    uint32_t count, words;    /* in all; of the sets: */
    uint64_t *woken, *waking; /* owned; slots in which an op has ended, for the
                               * next retry and for the present one */
    bool is_woken, is_waking;
};

struct coord {
    struct parked *parked, *parked_last; /* parked.c; in order of their time */
    struct replica *replica;
    struct store *store;
    struct cmd_env *env;
    struct coord_effects effects;
    struct cmd_router router;
    struct cmd_guard guard_write, guard_read;
    struct cmd_guard guard_acting_write, guard_acting_read;
    struct coord_stats stats;
    struct op **pool; /* owned; all ops ever, by place */
    uint32_t pool_count, live_count;
    struct coord_link *links;
    uint64_t serial;  /* of the newest link */
    uint64_t *awaits; /* owned; ids of ops in STEP_AWAIT */
    uint32_t await_count;
    uint64_t taken_seen;    /* replica->tenures_taken */
    uint32_t waiting_count; /* of ops, see op_waits */
    struct waits waits;
    struct lending *lendings; /* owned; what others have asked for, oldest
                               * first */
    uint32_t lending_count;
    bool has_freed;
    struct op *free;
    struct op *oldest, *newest;
    int64_t retry_ms;    /* the earliest of all ops' */
    int64_t deadline_ms; /* as well, or earlier */
    int64_t timeout_ms;  /* quorum-timeout-ms */
    bool is_changed;
    int64_t standins_ms;    /* when hints are looked at next */
    bool is_flushing_hints; /* coord_flush_hints() was called */
    bool is_redirecting;    /* the last look found hints to redirect */
    uint32_t hedges;        /* what may be spent on them: hedge.c */
    int64_t hedge_ms;       /* when late answers are looked for next */
    struct client **due;    /* owned; clients to be told at the turn's end */
    uint32_t due_count, due_room;
    /* the execution of the moment */
    struct asker asker;
    struct op *op;        /* run again; NULL: for the first time */
    struct quorum quorum; /* of its keys, in full */
    bool is_short;        /* of the tenures one was promised by too few */
    bool lacks_owners;    /* a sloppy write can reach fewer than the ring's W */
    bool wants_fetch;     /* the guard said no because a tenure is open, */
    bool wants_loan;      /* because a slot is on loan, */
    bool wants_value;     /* because the disk has lost a value */
    struct touched *touched; /* owned */
    uint32_t touched_count, touched_room;
    uint32_t *named; /* owned; of many touched, places + 1 by hash */
    uint32_t named_room;
    struct buf before;     /* their records before, as op->before */
    struct buf records;    /* changed keys, encoded one behind another */
    uint32_t *record_ends; /* owned; as touched[] that are changed */
    uint32_t record_count, record_room;
    struct buf scratch;
    /* keys of the batch that is being read, their names in its bytes */
    struct store_key expected[FRAME_BATCH_PARTS];
    uint32_t expected_count, expected_at;
    struct bytes *args; /* owned; decoded arguments */
    uint32_t args_room;
    struct reply reply;  /* of what is run for a peer or a part */
    struct client proxy; /* who runs it */
};

/* ---- op.c ---- */
void op_init_router(struct coord *coord);
struct op *op_new(struct coord *coord, const struct cmd_call *call);
struct op *op_find(struct coord *coord, uint64_t id); /* NULL: long gone */
/* Keeps a command's arguments; false: too long to be kept. */
bool op_keep_args(struct op *op, const struct cmd_call *call);
/* So that what is behind it, on one of its slots, is known to be. */
void op_note_slots(struct op *op, const struct cmd_call *call);
/* Arguments in wire form to coord->args; false: malformed. */
bool op_args(struct coord *coord, struct bytes wire, uint32_t count);
/* The reply is whole: tells whoever asked. */
void op_done(struct coord *coord, struct op *op);
void op_error(struct coord *coord, struct op *op, const char *text);
/* NOQUORUM or UNCERTAIN, by what may have happened. */
void op_fail(struct coord *coord, struct op *op);
/* One reason less to keep it. */
void op_release(struct coord *coord, struct op *op);
void op_wait(struct coord *coord, struct op *op, int64_t retry_ms);
/* Runs it again from the start. */
void op_again(struct coord *coord, struct op *op);
void op_set_reply(struct op *op, struct bytes reply);
/* To send a large command to others takes its time: a second more for each
 * 16 MiB. */
int64_t op_extra_ms(const struct cmd_call *call);

/* In this step it will run, perhaps once more, and what comes behind it on its
 * slots waits. Among them: a transaction that only reads, which goes where
 * writes go and is compared like a read; a peer's write that was passed on. */
static inline bool
op_waits(const struct op *op, enum op_step step)
{
    switch (step) {
    case STEP_RETRY:
    case STEP_FETCHING:
    case STEP_BORROWING: return true;
    case STEP_VERSIONS: return op->is_write;
    case STEP_ASKED:
    case STEP_PARTS: return op->is_write && op->asker.hops > 0;
    case STEP_COPIES:
    case STEP_AWAIT:
    case STEP_DONE:
    case STEP_FREE: return false;
    }
    return false;
}

/* ---- loans.c ---- */
/* Runs a write here once the tenures of all its slots are here. */
void loans_run(struct coord *coord, struct cmd_call *call, struct op *op);
/* Keeps all slots whose primary this node is; false: it is to wait for one. */
bool loans_keep_all(struct coord *coord, struct op *op);
/* Gives back what it has. */
void loans_end(struct coord *coord, struct op *op);
void loans_free(struct op *op);
/* 0: it has none. */
uint64_t loans_id(const struct op *op);
/* One of its slots is on loan: tried again when it comes back. */
void loans_wait(struct coord *coord, struct op *op);
/* A write ends, in this step; it was in STEP_COPIES. */
void loans_answered(struct coord *coord, struct op *op, enum op_step step);
/* It is DONE, and no copy of it is under way. */
void loans_acked(struct coord *coord, struct op *op);
/* It is DONE, and has loans: kept a little, for its last copies. */
void loans_linger(struct coord *coord, struct op *op);
void loans_link_lost(struct op *op, const struct link *link);
void loans_lend(struct coord *coord, struct link *link,
                const struct frame *frame);
void loans_lent(struct coord *coord, struct link *link,
                const struct frame *frame);
void loans_back(struct coord *coord, struct link *link,
                const struct frame *frame);
/* What was asked for on the link, or all (NULL). */
void loans_lost(struct coord *coord, const struct link *link);
void loans_turn(struct coord *coord);
int64_t loans_deadline_ms(const struct coord *coord);

/* ---- queue.c ---- */
/* False: nothing that the client has under way names the slot, or several. */
bool queue_may_have(struct client *client, uint32_t slot);
/* It was the oldest. */
void queue_left(struct client *client, const struct op *op);

/* ---- waits.c ---- */
void waits_init(struct waits *waits, uint32_t slot_count);
void waits_deinit(struct waits *waits);
void waits_enter(struct waits *waits, struct op *op); /* it names one slot */
void waits_leave(struct waits *waits, struct op *op); /* it has a slot */
/* Another than the present op may wait for something in the slot. */
bool waits_has_others(const struct coord *coord, uint32_t slot);
/* It has ended: those behind it in its slots are tried again. */
void waits_wake(struct waits *waits, const struct op *op);
void waits_begin(struct waits *waits); /* a retry */
bool waits_is_woken(const struct waits *waits, const struct op *op);

static inline void
op_set_step(struct coord *coord, struct op *op, enum op_step step)
{
    if (op_waits(op, op->step)) coord->waiting_count--;
    if (UNLIKELY(op->waits_in != WAITS_ANYWHERE))
        waits_leave(&coord->waits, op);
    if (op_waits(op, step)) {
        coord->waiting_count++;
        if (op->touched_count == 1) waits_enter(&coord->waits, op);
    }
    if (step == STEP_COPIES) op->is_unacked = true;
    if (op->step == STEP_COPIES && step != STEP_COPIES)
        loans_answered(coord, op, step);
    op->step = step;
}

/* ---- expect.c ---- */
/* store_key() of what a peer has sent: perhaps known already. */
struct store_key expect_key(struct coord *coord, uint32_t db,
                            struct bytes name);
/* Something is about to happen in this slot. */
void expect_slot(const struct coord *coord, uint32_t slot);

/* ---- route.c ---- */
enum place_kind {
    PLACE_HERE,
    PLACE_THERE,
    PLACE_ACTING, /* here, for the owners: acting.c */
    PLACE_PARTS,
    PLACE_BEHIND, /* when something of its client before it has run */
    PLACE_NOWHERE,
};
struct place {
    enum place_kind kind;
    uint32_t number; /* THERE */
    bool may_hedge;  /* THERE: any owner will do */
    bool is_standin; /* it relies on stand-ins, which take single keys */
};
/* call->key or call->keys are filled. */
struct place route_place(struct coord *coord, const struct cmd_call *call,
                         bool is_write);
/* Nothing of its client on these slots is still to run, here or elsewhere. */
bool route_is_free(const struct coord *coord, const struct cmd_call *call);
/* Nobody can be asked now: later again, until the deadline. */
void route_wait(struct coord *coord, struct cmd_call *call);
/* Until something of its client has run. */
void route_wait_behind(struct coord *coord, struct cmd_call *call);
void route_run(struct coord *coord, struct cmd_call *call);
bool route_is_usable(const struct coord *coord, uint32_t number);
/* What has been passed on often rests each time: those who disagree about whose
 * it is may agree by then. */
bool route_may_pass_on(const struct coord *coord);
/* While this node loads: who is asked about the slot, always the same of those
 * that answer, as a client is to see its own writes; or RING_NOBODY. */
uint32_t route_any(const struct coord *coord, uint32_t slot);
/* And a copy can be sent there at once: its link is not full. */
bool route_has_room(const struct coord *coord, uint32_t number);
/* The member owns all the slots that the op names. */
bool route_owns_all(const struct coord *coord, const struct op *op,
                    uint32_t number);
const struct store_key *route_keys(const struct cmd_call *call,
                                   uint32_t *count);

/* ---- quorum.c ---- */
/* What the call's connection, its keys' prefixes and the ring say; of several
 * keys the strictest. A safe conditional write is strict. */
struct quorum route_quorum(const struct coord *coord,
                           const struct cmd_call *call);
/* Count the members that the failure detector has not given up on. */
uint32_t quorum_survivors(const struct coord *coord, const uint16_t *numbers,
                          uint32_t count);
/* Return true if too few members survive for this node to run the command, so
 * that waiting is pointless. */
bool quorum_is_lost(const struct coord *coord, const struct cmd_call *call);

/* ---- execute.c ---- */
void execute_init(struct coord *coord);
void execute_write(struct coord *coord, struct cmd_call *call, struct op *op);
void execute_read(struct coord *coord, struct cmd_call *call, struct op *op);
/* The slot's tenure allows a write of coord->quorum's mode; else the keeper is
 * told what is missing. Slot locked. */
bool execute_has_tenure(struct coord *coord, uint32_t slot, uint32_t list_hash);
/* The slot is about to be written, by a command of coord->quorum: its tenure is
 * one to be remembered. True: a short one, for this command. Slot locked. */
bool execute_note_tenure(const struct coord *coord, uint32_t slot);
void execute_forget(struct coord *coord);
/* It is tried again: not the primary yet, or keys are to be fetched first. */
void execute_not_now(struct coord *coord, struct cmd_call *call, struct op *op);
struct touched *execute_add_touched(struct coord *coord,
                                    const struct store_key *key);
/* What is in `store` now, to coord->records, if it has changed. */
void execute_note_after(struct coord *coord, struct store *store,
                        const struct store_key *key, uint32_t at);
/* Something was changed: the op that brings it to others. */
struct op *execute_keep(struct coord *coord, struct cmd_call *call,
                        struct op *op, size_t start);
/* Takes coord->touched over. */
void execute_keep_touched(struct coord *coord, struct op *op);
/* The reply from `start` on is whole: tells whoever asked. */
void execute_finish(struct coord *coord, struct cmd_call *call, struct op *op,
                    size_t start);
/* What was replied from `start` on belongs to the op. */
void execute_take_reply(struct op *op, struct reply *reply, size_t start);

/* ---- copies.c ---- */
/* Nobody has acknowledged this execution yet. */
void copies_begin(struct op *op);
/* Sends coord->records to the other owners; ends the op if that is enough. */
void copies_send(struct coord *coord, struct op *op);
/* For each changed slot W owners have it, this node and stand-ins included. */
bool copies_are_enough(const struct coord *coord, const struct op *op);
/* How a copy is to be taken; in its flags. */
enum copy_flag {
    COPY_PLAIN = 0,
    COPY_REPAIR = 1, /* no tenure is checked */
    COPY_HINT = 2,   /* to be kept for another */
    COPY_SHORT = 4,  /* of a tenure that fewer have promised than should */
    COPY_ADOPT = 8,  /* of the primary before, to the holder of the tenure */
    COPY_KEPT = 16,  /* REPAIR: a stand-in hands over what it kept */
};
/*
 * The changed records among these that concern the member, as they are now, in
 * one copy: it is taken, and acknowledged, as a whole. False: it can't be sent;
 * or there is no such record; or what is here does not have `touched` in it
 * (REPAIR: is sent anyway).
 */
bool copies_send_now(struct coord *coord, struct op *op, uint32_t number,
                     const struct touched *touched, uint32_t count,
                     enum copy_flag how);
/* Every other member that owns, or is to own, one of the changed slots. */
uint32_t copies_targets(const struct coord *coord, const struct op *op,
                        uint16_t *out, uint32_t room);
/* The record that is here is what was written, or has it in it: a later write
 * of this node, nobody else having been the primary meanwhile; and it was
 * written in tenure. Slot locked. */
bool copies_are_still_of(struct coord *coord, const struct touched *touched,
                         const struct record *record);
/* This node may write the slot, for its present list. Slot locked. */
bool copies_holds_tenure(const struct coord *coord, uint32_t slot);
void copies_frame(struct coord *coord, struct link *link,
                  const struct frame *frame);
/* Owners of the written slots that can be sent a copy now, self included, are
 * at least W (coord->quorum) each. Sets coord->lacks_owners. */
bool copies_can_reach(struct coord *coord, const struct cmd_call *call);
/* Return true if fewer owners than the ring's W can be sent a copy now. */
bool copies_lack_owners(const struct coord *coord, uint32_t slot);

/* What copies.c, acks.c and standins.c share. */
enum nack_why { /* copies.c says what follows */
                NACK_LIST = 1,
                NACK_STALE = 2,
                NACK_BEATEN = 3,
                NACK_LACKING = 4,
                NACK_FULL = 5,
                NACK_LATER = 6,
                NACK_DISK = 7,
};
/* The member has taken its copy, or the one for `target` (else RING_NOBODY). */
void copies_note_ack(struct op *op, uint32_t number, uint32_t target);
/* The member owns the slot, or is about to. */
bool copies_wants(const struct coord *coord, uint32_t slot, uint32_t number);
void copies_push(struct coord_link *to, const struct link *link,
                 const struct sent_copy *copy);
void copies_put_records(struct coord *coord, const struct op *op,
                        uint32_t number, struct buf *out);
struct incoming {
    uint32_t list_hash, slot, from;
    struct stamp tenure;
    struct record record;
    struct store_key key; /* unless it is a floor */
};
void copies_mark_dirty(struct coord *coord, const struct op *op,
                       uint32_t number);

/* ---- acks.c ---- */
void copies_nack(struct coord *coord, struct link *link,
                 const struct frame *frame);
void copies_acked(struct coord *coord, struct link *link);
void copies_lost(struct coord *coord, struct link *link);

/* ---- shortfall.c ---- */
/* No more answers will come, and they were not enough. */
void shortfall(struct coord *coord, struct op *op);
/* Its lists or its tenure were others: now again, or in a moment. */
void shortfall_retry(struct coord *coord, struct op *op);
void shortfall_retry_soon(struct coord *coord, struct op *op);

/* ---- standins.c ---- */
/* The changed records that `target` can't be sent go to a stand-in; false: to
 * nobody: there is none, or the op is strict. */
bool standins_send(struct coord *coord, struct op *op, uint32_t target);
/* How many could be asked for this slot. */
uint32_t standins_count(const struct coord *coord, uint32_t slot);
/* Those that could be asked, in their order, this node included. */
uint32_t standins_fit(const struct coord *coord, uint32_t slot, uint16_t *out,
                      uint32_t room);
/* A copy for another: true if it is kept. Takes slot locks. */
bool standins_keep(struct coord *coord, uint32_t target,
                   const struct incoming *incoming, bool is_short);
/* Hands over what is kept for members that can be reached. Worker 0 alone. */
void standins_turn(struct coord *coord);
void standins_delivered(struct coord *coord, uint32_t number,
                        const struct hint *hint);
int64_t standins_deadline_ms(const struct coord *coord);

/* ---- acting.c ---- */
void acting_init(struct coord *coord);
/* A write that does not ask what was there, or adds up wherever it is merged:
 * it may run where the key's copy is missing. */
bool acting_needs_no_copy(const struct cmd_call *call);
/* The node that may run it for the slot's owners, none of which can be reached
 * for a while now; RING_NOBODY. */
uint32_t acting_node(const struct coord *coord, const struct cmd_call *call,
                     uint32_t slot);
/* At such a node. */
void acting_run(struct coord *coord, struct cmd_call *call, struct op *op);

/* ---- versions.c ---- */
void versions_ask(struct coord *coord, struct op *op);
/* One owner more; false: there is none. */
bool versions_hedge(struct coord *coord, struct op *op);
/* One that was behind has taken its record; true: the op has ended. */
bool versions_repaired(struct coord *coord, struct op *op);
/* The record has not got there: that owner, or another, is asked again. */
void versions_unrepaired(struct coord *coord, struct op *op, uint32_t number);
void versions_frame(struct coord *coord, struct link *link,
                    const struct frame *frame);
void versions_answer(struct coord *coord, struct link *link,
                     const struct frame *frame);

/* ---- hedge.c ---- */
void hedge_init(struct coord *coord);
void hedge_link_open(struct coord_link *to);
/* How long to wait for this peer before another is asked. */
uint32_t hedge_late_ms(const struct coord *coord, const struct pace *pace);
/* It has been asked; op->late_ms is when the answer is late. */
void hedge_asked(struct coord *coord, struct op *op, struct pace *pace);
void hedge_answered(struct coord *coord, struct op *op, struct link *link,
                    struct pace *pace);
/* Not waited for any more; false: it was not. */
bool hedge_forget(struct op *op, const struct link *link);
/* coord->hedge_ms has come. */
void hedge_turn(struct coord *coord);

/* ---- fetch.c ---- */
/* Of the keys of op_note_slots. */
void fetch_ask(struct coord *coord, struct op *op);
/* Of the same keys, as the disk here has lost a value: from their other owners,
 * once. */
void fetch_lost(struct coord *coord, struct op *op);
/* For a write that ran and is to be sent again, which it is once the keys are
 * here. False: nobody, or not everybody, can be asked. */
bool fetch_ask_again(struct coord *coord, struct op *op);
/* The key was fetched under this tenure, and by everybody. */
bool fetch_is_done(const struct op *op, const struct touched *touched,
                   struct stamp tenure);
void fetch_frame(struct coord *coord, struct link *link,
                 const struct frame *frame);
void fetch_records(struct coord *coord, struct link *link,
                   const struct frame *frame);

/* ---- request.c ---- */
/* What REQUEST's payload begins with; the arguments follow. */
struct request_head {
    uint8_t hops, proto, db, flags, r, w;
    uint64_t arg_count;
};
static inline struct request_head
request_read_head(struct wire_reader *reader)
{
    struct request_head head = {.hops = wire_u8(reader)};

    head.proto = wire_u8(reader);
    head.db = wire_u8(reader);
    head.flags = wire_u8(reader);
    head.r = wire_u8(reader);
    head.w = wire_u8(reader);
    head.arg_count = wire_varint(reader);
    return head;
}

enum reply_status {
    REPLY_DONE = 0,
    REPLY_EXECUTED = 1,  /* your copy came just before: that makes two */
    REPLY_AGAIN = 2,     /* not run: I am not the one, or not yet */
    REPLY_LATE = 3,      /* not run: the deadline has passed */
    REPLY_ELSEWHERE = 4, /* as DONE, and others than I have run it */
};
void request_ask(struct coord *coord, struct cmd_call *call, struct op *op,
                 uint32_t number);
void request_ask_at(struct coord *coord, struct cmd_call *call, struct op *op,
                    const struct place *place);
/* A read: one owner more; false: there is none. */
bool request_hedge(struct coord *coord, struct op *op);
void request_frame(struct coord *coord, struct link *link,
                   const struct frame *frame);
/* What the peer asks is not run, nor is it asked to write, while so much that
 * it was sent is unread. NULL: false. */
bool request_is_held_up(const struct link *link);
void request_reply(struct coord *coord, struct link *link, uint64_t request_id,
                   enum reply_status status, struct bytes text);
/* The same, at once. */
void request_write_reply(struct coord *coord, struct link *link,
                         uint64_t request_id, enum reply_status status,
                         struct bytes text);

/* parked.c: replies that wait until this node's log is synced. */
/* True if they may have to. */
bool parked_is_on(const struct coord *coord);
/* False: nothing to wait for. */
bool parked_take(struct coord *coord, struct link *link, uint64_t request_id,
                 enum reply_status status, struct bytes text);
/* Replace the reply of a write that ran here if the log has failed. */
void parked_check_logged(const struct coord *coord, struct op *op);
void parked_turn(struct coord *coord);
void parked_lost(struct coord *coord, const struct link *link);
void parked_free(struct coord *coord);
void request_answer(struct coord *coord, struct link *link,
                    const struct frame *frame);
/* Runs kept arguments: for peers, parts, retries. False: no such command. */
bool request_run(struct coord *coord, const struct asker *asker, struct op *op);

/* ---- parts.c ---- */
void parts_run(struct coord *coord, struct cmd_call *call);
void parts_done(struct coord *coord, struct op *parent, uint32_t part,
                struct bytes reply);
void parts_free(struct parts *parts);
/* Another node has not answered. False: somebody else may be asked; else that
 * was its answer alone to give, and the op has ended without one. */
bool parts_is_unanswered(struct coord *coord, struct op *op);
bool parts_is_scan(const struct op *op); /* its parts are steps of a SCAN */
/* A command to each acting primary; each answers how many slots it has served,
 * and what it found there: it is done again until they are all. */
enum join_all { ALL_OK, ALL_COUNT, ALL_KEYS, ALL_ANY };
void parts_run_all(struct coord *coord, struct cmd_call *call,
                   enum join_all how, const struct bytes *args,
                   uint32_t arg_count);
/* The same of ALL_OK for the slots below `until` that op->flushed has not
 * passed yet; the command is run again for the others. */
void parts_run_some(struct coord *coord, struct cmd_call *call,
                    const struct bytes *args, uint32_t arg_count,
                    uint32_t until);
/* Commands one after another, their replies as one array. */
struct parts *parts_sequence(void);
void parts_sequence_add(struct parts *parts, const struct bytes *args,
                        uint32_t arg_count, uint32_t db);
void parts_run_sequence(struct coord *coord, struct cmd_call *call,
                        struct parts *parts);
/* Commands to certain nodes, side by side; the least of their numbers. */
struct parts *parts_least(uint8_t proto);
void parts_least_add(struct parts *parts, uint32_t number,
                     const struct bytes *args, uint32_t arg_count);
void parts_run_least(struct coord *coord, struct cmd_call *call,
                     struct parts *parts);

/* ---- await.c ---- */
/* WAIT; false: it is not for the ring. */
bool await_run(struct coord *coord, struct cmd_call *call);
/* All parts have answered; true: and that is the answer. */
bool await_joined(struct coord *coord, struct op *op, uint32_t least);
/* A client's write was run at the other end of the link; NULL: here. */
void await_note(struct op *op, const struct link *link, bool is_elsewhere,
                int64_t wall_ms);
/* kula.wait */
void await_serve(struct coord *coord, struct cmd_call *call);
void await_turn(struct coord *coord);
int64_t await_deadline_ms(const struct coord *coord);
void await_free(struct await *await);

/* ---- whole.c ---- */
/* True: it has dealt with the command. */
bool whole_run(struct coord *coord, struct cmd_call *call);

static inline int64_t
coord_now(const struct coord *coord)
{
    return coord->env->now_ms;
}

static inline int64_t
coord_wall(const struct coord *coord)
{
    return coord->env->wall_ms;
}

static inline struct coord_link *
coord_link_of(const struct link *link)
{
    return link->coord_data;
}

static inline void
stat_add(_Atomic uint64_t *counter)
{
    uint64_t old = atomic_load_explicit(counter, memory_order_relaxed);

    atomic_store_explicit(counter, old + 1, memory_order_relaxed);
}

#endif
