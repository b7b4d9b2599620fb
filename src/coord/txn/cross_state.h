/*
 * cross_state.h - a transaction at its coordinator, for cross*.c alone.
 *
 * All functions run on its fiber, and may suspend it. Once the attempt has been
 * abandoned they do nothing.
 */
#ifndef COORD_TXN_CROSS_STATE_H
#define COORD_TXN_CROSS_STATE_H

#include "base/fiber.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"
#include "redis/command/txn/nest.h"
#include "redis/pubsub/hub.h"
#include "storage/txn/branch_format.h"
#include "storage/txn/key_set.h"
#include "storage/txn/lock_id.h"

#define CROSS_NOWHERE UINT32_MAX

/* A range of one of the transaction's buffers. */
struct extent {
    size_t at, size;
};

/* The keys with one primary and one owner list. They commit together. Sites
 * with the same primary share a branch. */
struct cross_site {
    /* Of the primary. RING_NOBODY: this node, which is alone. With a relay, it
     * is above all nodes' numbers, and differs for each set. */
    uint32_t number;
    uint32_t next_hop; /* the primary or the relay */
    uint32_t slot;     /* of one of the keys */
    uint64_t fence;    /* of the primary, in its last reply */
    uint64_t moment;   /* of its prepare */
    uint64_t set;      /* while it commits in two phases; 0: it takes no part */
    bool has_branch, writes, is_committed;
    bool has_room;    /* for a script's writes, in its last reply */
    bool must_decide; /* it cannot prepare; see cross_preload.c */
    bool is_settled;  /* it has decided, and all others have finished */
};

struct cross_key {
    uint32_t site; /* or CROSS_NOWHERE */
    uint32_t mark; /* the last request that listed it */
    uint64_t version, bytes;
    struct watch_token watch;
    size_t step_bytes; /* used by cross_snapshot.c alone */
    struct buf copy;   /* owned; see cross_copies.h */
    bool has_copy, is_leased;
    bool is_seen; /* the transaction depends on `version` */
    bool is_watched;
    bool has_read_copy; /* which its owners must count as a use */
};

/* A command as one site runs it. */
struct cross_step {
    uint32_t site;            /* CROSS_NOWHERE: it has run here */
    uint32_t first_key, keys; /* in cross->step_keys */
    uint32_t arg_count;
    struct extent args, imports; /* in cross->log */
    struct extent reply, outbox; /* in cross->answers */
    uint8_t db, proto;
    uint8_t role; /* enum branch_role, if it is sent with its imports */
    bool is_write, is_random, needs_room;
    bool is_overwrite; /* it leaves nothing of its keys' earlier values */
    bool is_twin;      /* repeats the step before it, at another site */
    bool is_answered;
    bool lacks_keys; /* `reply` has their names */
};

/* A command whose reply is still to be put together. */
struct cross_result {
    const struct cmd_spec *spec;
    uint32_t first_step, steps;
    bool is_split;    /* one step per key */
    bool is_deferred; /* see call_stats_is_deferred() */
};

/* Site `from` must not commit before site `to`. */
struct cross_move {
    uint32_t from, to;
};

enum cross_ending {
    CROSS_RUNNING,
    CROSS_RESTART,  /* at once, with the keys that it has learned */
    CROSS_LOCKED,   /* shortly; a key's primary says when that is in vain */
    CROSS_RETRY,    /* shortly, unless it has failed for too long */
    CROSS_ANSWERED, /* nothing was written, and `verdict` is the reply */
    CROSS_FAILED,   /* NOQUORUM, or UNCERTAIN if has_committed */
    CROSS_NEEDLESS, /* nothing was written, and one set can now run it */
};

/* What a script's SCAN has read ahead: cross_scan.h. */
struct cross_scan {
    struct buf options;      /* the arguments after the cursor, in wire form */
    struct buf found, names; /* struct scanned_key, by position; their text */
    uint64_t at, end;        /* the positions for which `found` is complete */
    uint32_t page, next;     /* in `found`: the last page, and its end */
    uint32_t leased;         /* earlier ones need no further request */
    uint32_t db, switches;
    uint32_t step; /* keys that each primary looks at */
};

/* What a script is expected to call: cross_ahead.h. */
struct cross_ahead {
    struct buf called, predicted; /* in this attempt; in the last dry run */
    struct buf replies;           /* of the calls that were staged ahead */
    struct wire_reader unused;    /* those that the script has yet to ask for */
    uint32_t round_trips;         /* of predicted calls */
    bool is_recording, is_given_up;
    struct cross_repeat {
        const struct cmd_spec *spec;
        uint64_t hash;    /* of the key, when it was last staged */
        struct buf reply; /* then */
        uint32_t round_trips;
    } repeats[4];
};

/* Its lock on all keys: cross_lock.h. */
struct cross_lock {
    uint64_t id;         /* 0: it has none */
    struct buf sets;     /* uint64_t ids */
    struct lease *lease; /* on a single node */
    uint32_t inner_ids;
    bool is_needed;
    bool is_waived; /* the attempt goes on without, since a set has no quorum */
    bool is_ending;
    bool has_room; /* there was memory for writes when it began */
};

struct cross {
    struct nest nest; /* must be first */
    struct coord *coord;
    struct op *op;
    struct fiber *fiber;
    struct parts *round; /* yielded, and not yet the op's */
    bool is_asleep, is_cancelled;
    bool is_publishing; /* it sleeps until its messages have arrived */
    struct hub_sent sent;
    int64_t renew_ms;
    uint64_t slice_us, slice_ticks, slice_work;

    /* The outermost command. Only a copy may be run or located again. */
    struct cmd_call call;
    struct bytes *args;         /* owned; its arguments */
    struct key_list call_keys;  /* its keys */
    struct key_list fiber_keys; /* the worker's list while the fiber runs */
    struct client client;
    struct reply reply;
    struct buf killed;      /* of an EXEC: varint command, bytes reply */
    struct key_set key_set; /* grows across attempts */
    struct buf keys;        /* struct cross_key, by position in key_set */
    struct buf spare_head, spare_commands; /* of cross_request.c */
    struct buf transfers;                  /* of cross_preload.c */
    uint64_t planned, counted; /* commands: in this attempt, and in any */
    uint64_t resumed_ticks;    /* op->spent lacks the fiber's time since then */
    bool is_count_due;         /* for the script's current command */
    uint32_t attempts, dry_runs;
    uint32_t misses;    /* commands on undeclared keys since the last dry run */
    bool has_guesses;   /* a dry run has added keys since the last leases */
    bool is_contended;  /* it takes its leases in order */
    bool has_committed; /* something may have been written */
    bool needs_leases;  /* it cannot be a short commit */
    bool has_failed_part; /* of a write with CMD_SPAN_EACH */
    struct cross_lock lock;

    /* The present attempt. */
    uint64_t id;
    int64_t wall_ms, watch_ms;
    struct nest_limits limits;
    uint8_t flags; /* enum branch_flag, of all its requests */
    bool needs_room, is_rolled_back;
    uint64_t timeline; /* of this attempt; 0: it has run no function */
    bool is_short;     /* it has taken no leases: cross_short.h */
    bool is_walking;   /* it waits for SCAN, KEYS or the like */
    uint32_t dry_work; /* cross_dry.h */
    size_t copy_bytes;
    struct cross_scan scan;
    struct cross_ahead ahead;
    int64_t began_ms, recover_until_ms;
    bool is_in_doubt; /* the last commit may have written something */
    enum cross_ending ending;
    struct buf verdict;
    struct buf sites, steps, results, moves; /* arrays of the structs above */
    struct buf step_keys;                    /* uint32_t positions */
    struct buf log, answers, outbox;
    uint32_t first_pending; /* earlier steps have been staged */
    uint32_t mark;
    struct effects_meter effects;         /* cross_effects.h */
    size_t compacted_bytes, sifted_bytes; /* what was left the last time */
};

/* The arrays in buffers. Adding an item may move the others. */
#define CROSS_ITEMS(type, buf) ((struct type *)(void *)(buf).data)
#define CROSS_COUNT(type, buf) ((uint32_t)((buf).used / sizeof(struct type)))
#define cross_keys(cross) CROSS_ITEMS(cross_key, (cross)->keys)
#define cross_sites(cross) CROSS_ITEMS(cross_site, (cross)->sites)
#define cross_steps(cross) CROSS_ITEMS(cross_step, (cross)->steps)
#define cross_site_count(cross) CROSS_COUNT(cross_site, (cross)->sites)
#define cross_step_count(cross) CROSS_COUNT(cross_step, (cross)->steps)

static inline const uint32_t *
cross_keys_of(const struct cross *cross, const struct cross_step *step)
{
    return (const uint32_t *)(const void *)cross->step_keys.data +
           step->first_key;
}

static inline bool
cross_is_relayed(const struct cross_site *site)
{
    return site->number != site->next_hop;
}

static inline bool
cross_has_writes(const struct cross *cross)
{
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        if (cross_sites(cross)[i].writes) return true;
    }
    return false;
}

static inline bool
cross_is_checked(const struct cross_key *key)
{
    return key->is_seen || key->is_watched;
}

static inline struct bytes
extent_bytes(const struct buf *buf, struct extent extent)
{
    return extent.size > 0 ? bytes_of(buf->data + extent.at, extent.size)
                           : BYTES_LIT("");
}

static inline bool
cross_is_running(const struct cross *cross)
{
    return cross->ending == CROSS_RUNNING;
}

/* ---- cross_state.c ---- */

/* Abandon the attempt, unless it is already. */
void cross_abandon(struct cross *cross, enum cross_ending ending);
/* Take back cross_abandon(), unless the worker is stopping. */
void cross_revive(struct cross *cross);
/* Restart a short commit with leases. Do nothing to any other attempt. */
void cross_require_leases(struct cross *cross);
/* Abandon it with CROSS_ANSWERED. */
void cross_answer(struct cross *cross, struct bytes reply);
void cross_no_memory(struct cross *cross);
void cross_too_large(struct cross *cross);
/* Make space for `size` bytes and a few fields, or abandon the attempt and
 * return false. */
bool cross_reserve(struct cross *cross, struct buf *buf, size_t size);
/* Append to a buffer, or do likewise. */
bool cross_append(struct cross *cross, struct buf *buf, const void *data,
                  size_t size);
/* The same, returning where the bytes are. */
struct extent cross_keep(struct cross *cross, struct buf *buf,
                         struct bytes bytes);
/* Return the key's position, or KEY_SET_NONE if the attempt was abandoned. */
uint32_t cross_add_key(struct cross *cross, const struct store_key *key);
/* Return true if KULA.STAGE asks for a copy of a key that has a site. */
bool cross_wants_copy(const struct cross *cross, uint32_t key);
void cross_drop_copies(struct cross *cross);
/* Give the key a site, unless it has one. Return false if there is none. */
bool cross_place_key(struct cross *cross, uint32_t key);
/* End all branches, and find the sites' present primaries. All steps become
 * pending again. */
void cross_renew_sites(struct cross *cross);
void cross_set_branch(struct cross *cross, uint32_t number, bool has_branch);
/* Run the parts, which cross->op->parts then owns. Return false if the attempt
 * was abandoned. */
bool cross_round(struct cross *cross, struct parts *parts);
/* Give way to the event loop. */
void cross_sleep(struct cross *cross, uint32_t delay_ms);
/* Renew or end all branches. */
void cross_tell_sites(struct cross *cross, bool keeps);
/* Drop the keys that the outermost command does not name. No step or plan may
 * refer to any key. */
void cross_forget_keys(struct cross *cross);
/* Exchange a list of located keys with the worker's. */
void cross_swap_keys(struct cross *cross, struct key_list *list);
/* Locate cross->call, and add the keys that it names. */
void cross_add_declared_keys(struct cross *cross);
/* Return an id for a commit or flush of the transaction. */
uint64_t cross_new_id(struct cross *cross);
/* End all branches, and start afresh with the same keys. */
void cross_reset(struct cross *cross);
/* The same, but keep the steps. None of them may have a site. */
void cross_drop_sites(struct cross *cross);

#endif
