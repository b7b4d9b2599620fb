/*
 * op.h - an operation: a command that could not be answered at once.
 *
 * An op is a header plus a union with one member per step. It is routed and
 * executed only in STEP_RETRY, so every other step is entered from there:
 *
 *     FREE --> RETRY <--> FORWARDED, FETCHING, BORROWING,
 *               |  |      COPIES, VERSIONS, PARTS
 *               |  v         |
 *               | AWAIT      |
 *               v  v         |
 *               DONE <-------+        DONE --> FREE
 *
 * An op is freed when its asker has the reply and none of its copies is in
 * flight. A copy that is lost after the reply must still mark its slots dirty.
 */
#ifndef COORD_OP_H
#define COORD_OP_H

#include "bus/link.h"
#include "command/command.h"
#include "coord/ordered/state.h"
#include "coord/outcome.h"
#include "ring/map.h"

struct coord;

enum op_step {
    STEP_FREE,
    STEP_RETRY,     /* is being routed, or waits to be routed again */
    STEP_FORWARDED, /* a peer runs it: forward.c */
    STEP_FETCHING,  /* other owners send its keys: fetch.c */
    STEP_BORROWING, /* asks a peer for tenures: borrow.c */
    STEP_COPIES,    /* wrote here and waits for W: replicate.c */
    STEP_VERSIONS,  /* read here and waits for R: quorum_read.c */
    STEP_PARTS,     /* waits for its parts: scatter_gather.c */
    STEP_AWAIT,     /* waits for replicas to catch up: wait_replicas.c */
    STEP_IN_SET,    /* waits for a commit or a read: ordered/waiting.c */
    STEP_DONE,      /* the reply is complete */
};

/* Who gets the reply. At most one of client, link and parent is set. */
struct asker {
    struct client *client; /* a client of this worker */
    struct link *link;     /* a peer's REQUEST */
    uint64_t request_id;
    struct op *parent; /* the op that this one is a part of */
    uint32_t part;
    uint8_t hops;      /* how often the command was forwarded */
    bool is_loading;   /* the peer is loading and takes no copy */
    bool is_unordered; /* a branch: it waits for no earlier command */
    bool is_direct;    /* the peer confirms its read itself: direct_read.h */
    int64_t rested_ms; /* see route_may_pass_on() */
    int64_t deadline_ms;
};

/* One key that an execution changed or read. */
struct touched {
    uint32_t slot, db;
    uint64_t hash;
    uint64_t version;      /* before a write, or as read */
    struct stamp newest;   /* after a write, or as read */
    struct stamp previous; /* the newest before a write */
    struct stamp tenure;   /* under which it was written */
    struct stamp fetched;  /* the open tenure under which it was fetched */
    uint32_t before_bytes; /* size of its previous record in op->before */
    uint32_t merged;       /* the slot's merge count when it was read */
    bool is_before_kept;   /* that record was kept, or the key was absent */
    bool is_unfenced; /* written under a short tenure: merges by stamp alone */
    bool is_changed;  /* in STEP_VERSIONS: the other owner needs a repair */
    bool is_witness;  /* its slot was only read, and its tenure is confirmed */
    bool needs_base;  /* its record is of no use to a stand-in */
    bool is_held;     /* written under a completed tenure; see COPY_HELD */
    bool is_first_held; /* and none was accepted under it before */
    bool is_counter;    /* changed, and adds up wherever it is merged */
    bool is_delta;      /* its record is change sets */
    bool is_grouped;    /* until W owners have it; see write_groups.h */
};

/* Facts about an op's past. They are set once and survive retries. */
enum op_history {
    OP_HAS_RUN = 1 << 0,       /* it changed something, or may have */
    OP_MAY_HAVE_COPY = 1 << 1, /* another node may hold one of its copies */
    OP_RESENT = 1 << 2,        /* its counters were resent as repairs */
    OP_SPANNING = 1 << 3,      /* forwarded with slots of several primaries */
    OP_PASSED_ON = 1 << 4,     /* a peer's write that other nodes ran part of */
    OP_READ_ELSEWHERE = 1 << 5, /* the newest version does not fit here */
    OP_READ_AT_PRIMARY =
        1 << 6,               /* a collection keeps changing under the read */
    OP_CROSS = 1 << 7,        /* it must run as a cross-node transaction */
    OP_OWNS_CLIENT = 1 << 8,  /* an EXEC that may change its connection */
    OP_HAS_BRANCH = 1 << 9,   /* a KULA.STAGE that has found its branch */
    OP_ONE_OF_MANY = 1 << 10, /* see BRANCH_ONE_OF_MANY */
    OP_KEY_BY_KEY = 1 << 12,  /* a stand-in runs it, one key at a time */
    OP_NOT_DIRECT = 1 << 11,  /* a direct read found different versions */
};

/* What entitled this node to execute the write. */
enum write_basis { BASIS_FULL_TENURE, BASIS_SHORT_TENURE, BASIS_STAND_IN };

/* The search for a value that is lost on disk or kept only by other owners. */
enum value_search {
    VALUE_NOT_ASKED,
    VALUE_ASKED,
    VALUE_GONE, /* no owner has it; sloppy mode ignores those that are DOWN */
};

struct op_hedge {
    int64_t asked_ms; /* when the last peer was asked */
    int64_t late_ms;  /* when its answer is late; INT64_MAX: never */
    uint16_t extra;   /* the owner that was asked as well, or RING_NOBODY */
};

struct op_forward {
    struct op_hedge hedge;
    bool may_hedge;   /* any owner may answer */
    bool is_direct;   /* direct_read.h */
    bool has_version; /* one of its two owners has answered */
    uint64_t version;
};

struct op_read {
    struct op_hedge hedge;
    uint32_t tried; /* owners asked, as bits by position in the owner list */
    uint32_t acks, acks_needed;
    struct quorum quorum;
    uint8_t confirmed; /* with scope each: the owners that count, as bits */
};

/* A node that was asked to keep a copy for the owner `target`. */
struct standin {
    uint16_t number, target;
    bool has_taken;
};

/* Why a write must not simply be sent again, in rising order of weight. */
enum write_conflict {
    CONFLICT_NONE,
    CONFLICT_STALE,  /* an owner has promised a newer tenure */
    CONFLICT_BEATEN, /* a newer version has replaced it here */
};

struct op_write {
    uint32_t acked_count; /* of op->acked_by */
    uint32_t standin_count;
    enum write_conflict conflict;
    struct quorum quorum;
    bool is_told; /* the asking peer already has the reply: REPLY_EXECUTED */
    /* A later local write builds on it and is sent in its place, so it must
     * be neither undone nor run again. */
    bool is_followed;
    struct standin standins[RING_OWNERS_MAX]; /* each node at most once */
};

#define WAITS_ANYWHERE UINT32_MAX

struct op {
    uint64_t id;              /* generation << 32 | position in the pool */
    struct op *next;          /* in the client's queue or the free list */
    struct op *older, *newer; /* all live ops, by age */
    uint64_t serial;          /* larger in younger ops */
    struct op *peer_next, **peer_from; /* its chain in peer_ops.h, if any */
    struct asker asker;
    enum op_step step;
    uint32_t waits_in; /* its slot in slot_waits.c, or WAITS_ANYWHERE */
    int64_t retry_ms;  /* the step's timer; INT64_MAX: not set */

    uint64_t began_us; /* wall time */

    /* The command, and the state of its connection. */
    const struct cmd_spec *spec;
    uint32_t flags;    /* CLIENT_NO_TOUCH, CLIENT_LFU, CLIENT_MONITORED */
    struct quorum own; /* the connection's overrides */
    uint8_t proto, db;
    bool is_write;
    bool is_silent; /* CLIENT REPLY OFF or SKIP */

    /* State that outlives a step. All of it starts as zero. */
    uint16_t history;     /* enum op_history */
    uint8_t basis;        /* enum write_basis, of the last write */
    uint8_t value_search; /* enum value_search */
    bool is_fetched;      /* the last fetch reached every node it needed */
    bool is_unacked;      /* counted in replica->under_way[].unacked */
    bool is_uncounted;    /* a client's command: see op_stats.h */
    bool is_pipelined;    /* in STEP_VERSIONS: see noop_writes.h */
    uint32_t noop_number; /* if it is */
    uint32_t spent;       /* executing it, in 100 ns */
    bool is_untracked;    /* it wrote before any client tracked keys */
    uint32_t arg_count;   /* of args; 0: they were not kept */
    uint32_t weight;      /* bytes charged to its client or link */
    uint32_t run;         /* counts executions, to ignore stale ACKs */
    uint32_t out;         /* copies in flight */
    uint32_t asked_count, touched_count;
    struct user *user;    /* a reference; NULL: nothing is left to check */
    struct link *told;    /* where REPLY_EXECUTED went */
    struct parts *parts;  /* owned; of its last scatter */
    struct loans *loans;  /* owned; held until it is done */
    struct cross *cross;  /* owned; its transaction */
    struct lease *waiter; /* owned; its place in the queues, in STEP_RETRY */
    uint64_t ticket;      /* see lease_queue_ticket() */
    int64_t parked_ms;    /* when it first waited for a lease */

    struct touched *touched, one; /* &one, or an owned array */

    union {
        struct op_forward forward; /* STEP_FORWARDED */
        struct op_read read;       /* STEP_VERSIONS */
        struct op_write write;     /* STEP_COPIES */
        struct await *await;       /* STEP_AWAIT; owned, one allocation */
    } as;

    struct op_set set; /* with ordered replication */

    /* Buffers. The pool reuses their memory. */
    struct buf args; /* in wire form */
    struct buf reply;
    struct buf before;  /* the records that the write replaced */
    struct buf behind;  /* immediate replies that must follow this one */
    struct buf outbox;  /* op_outbox.h */
    uint16_t *acked_by; /* owners that acknowledged the write */
    uint32_t acked_room;
    struct link *asked[RING_OWNERS_MAX]; /* peers whose answer is awaited */
};

/* ---- steps ---- */

static inline void
op_check_step(const struct op *op, enum op_step step)
{
    ASSERT_SLOW(op->step == step);
}

/* The current step's member of the union. These evaluate `op` twice. */
#define op_forward(op) (op_check_step(op, STEP_FORWARDED), &(op)->as.forward)
#define op_read(op) (op_check_step(op, STEP_VERSIONS), &(op)->as.read)
#define op_write(op) (op_check_step(op, STEP_COPIES), &(op)->as.write)
#define op_await(op) (op_check_step(op, STEP_AWAIT), (op)->as.await)

bool op_may_change_step(enum op_step from, enum op_step to);
/* Assert that the transition is allowed and make it. The caller then
 * initializes the new step's member of the union. */
void op_set_step(struct coord *coord, struct op *op, enum op_step step);

/* Return true if the op may still run in this step, so later commands on its
 * slots must wait. That includes a write that changed nothing and is being
 * compared like a read, unless it is pipelined, and a peer's write that was
 * forwarded again. */
static inline bool
op_waits(const struct op *op, enum op_step step)
{
    switch (step) {
    case STEP_RETRY:
    case STEP_FETCHING:
    case STEP_BORROWING: return true;
    case STEP_VERSIONS: return op->is_write && !op->is_pipelined;
    case STEP_FORWARDED: return op->is_write && op->asker.hops > 0;
    case STEP_PARTS:
        return (op->is_write || (op->history & OP_CROSS)) && op->asker.hops > 0;
    case STEP_COPIES:
    case STEP_AWAIT:
    case STEP_IN_SET:
    case STEP_DONE:
    case STEP_FREE: return false;
    }
    return false;
}

static inline bool
op_has(const struct op *op, enum op_history fact)
{
    return (op->history & fact) != 0;
}

static inline bool
op_has_slot(const struct op *op, uint32_t slot)
{
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        if (op->touched[i].slot == slot) return true;
    }
    return false;
}

/* Return true for MGET and the like, once `touched` has their slots. */
static inline bool
op_is_split(const struct op *op)
{
    return op->spec->route == CMD_ROUTE_SPLIT && op->touched_count > 0;
}

/* Return true if the op will use only the slots in `touched`. */
static inline bool
op_has_fixed_slots(const struct op *op)
{
    return (op->spec->key_shape == CMD_KEYS_ONE && op->touched_count == 1) ||
           op_is_split(op);
}

static inline void
op_mark(struct op *op, enum op_history fact)
{
    op->history |= (uint16_t)fact;
}

/* Return true for a request of a cross-node transaction. */
static inline bool
op_is_branch(const struct op *op)
{
    return cmd_route_is_branch(op->spec->route);
}

static inline bool
op_has_timer(const struct op *op)
{
    return op->retry_ms != INT64_MAX;
}

/* Give the op a new id, so that answers to earlier requests are ignored. */
static inline void
op_renew_id(struct op *op)
{
    op->id += (uint64_t)1 << 32;
}

static inline void
op_prefetch(const struct op *op)
{
    const char *at = (const char *)op, *end = at + sizeof(*op);

    for (; at < end; at += 64)
        __builtin_prefetch(at, 1);
}

/* ---- for the steps ---- */

/* Return coord->op. If the call has none yet, create one for coord->asker and
 * set call->is_taken. */
struct op *op_for_call(struct coord *coord, struct cmd_call *call);
/* As op_for_call(), and a new op keeps the arguments. Return false if there is
 * no memory for them; coord->op is set in any case. */
bool op_keep_call(struct coord *coord, struct cmd_call *call);
/* Copy the arguments into the op. Return false if out of memory. */
bool op_keep_args(struct op *op, const struct cmd_call *call);
/* Decode arguments into coord->args. Return false if they are malformed or
 * missing, or if memory is short. */
bool op_decode_args(struct coord *coord, struct bytes wire, uint32_t count);
/* Return NULL if the op has ended or has a new id. */
struct op *op_find(struct coord *coord, uint64_t id);
/* Replace op->touched by the call's keys, so later commands can wait for it. */
void op_note_slots(struct op *op, const struct cmd_call *call);
/* Return true if the member owns every slot that the op names. */
bool op_is_owned_by(const struct coord *coord, const struct op *op,
                    uint32_t number);
bool op_has_asked(const struct op *op, const struct link *link);
/* Stop waiting for the link's answer. Return false if it was not awaited. */
bool op_forget_asked(struct op *op, const struct link *link);
/* Wake the current step after a delay. timers.c says what each step does. */
void op_set_timer(struct coord *coord, struct op *op, uint32_t delay_ms);
void op_set_reply(struct op *op, struct bytes reply);
/* Charge the op's buffers to its client or link after they have changed. */
void op_weigh(struct op *op);
/* Set an error reply and return OUTCOME_DONE. */
WARN_UNUSED struct outcome op_error(struct coord *coord, struct op *op,
                                    const char *text);
/* Take ownership of the parts, enter STEP_PARTS and return OUTCOME_SCATTER. */
WARN_UNUSED struct outcome op_scatter(struct coord *coord, struct op *op,
                                      struct parts *parts);
/* The op is not stuck, but waits for a transaction. Once half its time is used
 * up, give it more, and likewise whatever waits for it, here or at its asker.
 */
void op_extend(struct coord *coord, struct op *op);
/* The same at once, with `more_ms` on top of the timeout. */
void op_extend_now(struct coord *coord, struct op *op, uint32_t more_ms);
/* An EXEC has changed its connection, which its later commands must follow. */
void op_take_over(struct op *op, const struct client *client);
/* Extra time for moving so many bytes. */
int64_t op_transfer_ms(uint64_t bytes);
/* Extra time that a large command gets: one second per 16 MiB. */
int64_t op_extra_ms(const struct cmd_call *call);

/* ---- for the dispatcher ---- */

/* Set the reply to UNCERTAIN if a write may have happened, else NOQUORUM, and
 * return OUTCOME_DONE. */
WARN_UNUSED struct outcome op_fail(struct coord *coord, struct op *op);
/* Return to STEP_RETRY and drop the reply. */
void op_wait(struct coord *coord, struct op *op, uint32_t delay_ms);
/* Enter STEP_DONE and wake the ops that waited for this one. */
void op_end(struct coord *coord, struct op *op);
/* Free the op if it is done, no copy is in flight and no client is still to
 * collect the reply. */
void op_release(struct coord *coord, struct op *op);
/* Free every op, live or not. */
void op_free_pool(struct coord *coord);

#endif
