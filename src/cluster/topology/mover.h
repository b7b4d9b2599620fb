/*
 * mover.h - changes the co-location rules of a ring that has keys.
 *
 * Each phase is a layout, and the leader takes the steps within it:
 *
 *     STABLE --> PENDING --> HOLDING --------------------> CLEANING --> STABLE
 *                round       round, copy, round            drop, round, twice
 *
 * In a round, every member confirms that it has saved the layout, that no
 * command from before it still runs, that it has no provisional write to
 * deliver, and that its commit log is synced. So:
 *
 *   - Nobody reads or writes a leaving key once the first round of HOLDING has
 *     ended. A node that is HOLDING takes no provisional write of one either.
 *   - Only the run that proposed HOLDING copies keys, and only once. It
 * proposes the switch when every copy has committed and is on disk, so no copy
 * can arrive later. Anyone else, and any failure, gives the change up.
 *   - A vote decides between the two. Either way, CLEANING drops the copies
 * that are not in their key's slot. Any leader resumes it, and the next change
 *     begins only after it.
 *
 * The round after the copy gathers what WATCH needs of each member,
 * and a third one shares it (store/watch.h). A large rule ends in several
 * changes (rule_slices.h).
 *
 * Timers decide only when to give up. tests/model/placement.pml is the model.
 * Call it under the lock of the members.
 */
#ifndef CLUSTER_TOPOLOGY_MOVER_H
#define CLUSTER_TOPOLOGY_MOVER_H

#include "base/rng.h"
#include "cluster/member/layout.h"
#include "cluster/topology/key_rules/rule_plan.h"

/* They continue the topology's messages. */
enum mover_message { MOVER_ASK = 11, MOVER_READY, MOVER_CHANGE };

enum mover_step {
    MOVER_IDLE,
    /* The three kinds of round. Messages have these numbers. */
    MOVER_ROUND,
    MOVER_GATHER,
    MOVER_SHARE,
    /* The host does these three, with key_transfer.h. */
    MOVER_COPY,
    MOVER_RESCUE,
    MOVER_DROP,
    MOVER_PROPOSE,
};

/* What a member has found of the change's keys, in all its copies. */
struct mover_census {
    uint64_t keys, bytes, largest;
    bool has_strays;
    struct key_anchor largest_key; /* hash 0: unknown */
};

struct mover_input {
    int64_t now_ms, wall_ms;
    uint32_t pinned; /* the databases, until the layout has a placement */
    struct rule_limits limits;
    uint32_t leader;
    uint32_t unreachable; /* a member, or RING_NOBODY */
    bool is_busy;         /* the owners are changing */
};

enum mover_outcome {
    MOVER_NONE,
    MOVER_WAITING,
    MOVER_DONE,
    MOVER_FAILED,
    MOVER_UNKNOWN, /* it may still take effect */
};

/* Zero it, and set the first three fields. */
struct mover {
    struct members *members;
    struct rng rng;
    struct store *store;
    struct mover_input input;
    int64_t changed_ms; /* when it last saw a change under way */
    uint64_t epoch;     /* of the layout that the next two groups are for */

    struct { /* as a member */
        uint64_t round;
        uint32_t asker;
        bool is_answered;
        bool gathers; /* the host calls watch_stamp_move() before it confirms */
        struct mover_census census;
    } probe;

    struct { /* as the leader */
        const uint8_t
            *step;       /* the rest of the phase's steps; NULL: not begun */
        uint64_t serial; /* of the present step; random */
        int64_t began_ms, next_ms;
        bool has_answered[RING_NUMBERS];
        struct mover_census census;
        struct rule_change wanted; /* id 0: none */
        char failure[PLACEMENT_TEXT_BYTES];
        bool backs_off; /* the failure is likely to recur */
    } lead;
    uint64_t driver, driver_epoch; /* of the HOLDING that it last proposed */

    struct { /* for this node's client, or its learning */
        struct rule_change change;
        enum mover_outcome outcome;
        bool has_ended; /* it is CLEANING */
        int64_t since_ms, next_ms;
        char why[PLACEMENT_TEXT_BYTES];
    } request;
};

/* Return false if the message is malformed. */
bool mover_receive(struct mover *mover, uint32_t from, struct bytes message);
/* Call every few milliseconds while mover_is_active(). If `may_propose`, return
 * the layout to vote on, if any. The caller frees it. */
struct layout *mover_run(struct mover *mover, const struct mover_input *input,
                         bool may_propose);
bool mover_is_active(const struct mover *mover);

/* Ask for a change, in place of this node's last request. The outcome is in
 * mover->request. */
void mover_request(struct mover *mover, const struct rule_change *change,
                   int64_t now_ms);

/* Return the round that this node has to confirm, or 0. */
uint64_t mover_probe(const struct mover *mover);
void mover_confirm(struct mover *mover, uint64_t round,
                   const struct mover_census *census);

/* Return the present step. `serial` tells it from every other. */
enum mover_step mover_step(const struct mover *mover, uint64_t *serial);
/* The host has ended a step. `failure` is NULL or printable. */
void mover_end_step(struct mover *mover, uint64_t serial, const char *failure);

#endif
