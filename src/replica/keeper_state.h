/*
 * keeper_state.h - the keeper's state for tenures and settling. Worker 0 only.
 *
 * The keeper (repair/keeper.h) drives the modules of this folder. They request
 * comparisons with keeper_want, and repair/ reports each result back.
 *
 * A result counts only if its comparison or election began after the state that
 * it is meant for. The counter `seq` orders those events.
 */
#ifndef REPLICA_KEEPER_STATE_H
#define REPLICA_KEEPER_STATE_H

#include "base/rng.h"
#include "replica/effects.h"
#include "replica/replica.h"

enum {
    PARTNERS_MAX = 2 * RING_OWNERS_MAX,
    ASKS_MAX = 16,
    DUEL_MS = 1000, /* a tenure retaken this soon counts as contested */
    PLAN_MS = 100,  /* between plans while work is outstanding */
};

/* The purpose of a comparison, most urgent first. */
enum level { LEVEL_OPEN, LEVEL_SETTLE, LEVEL_ROUND, LEVELS };

enum role {
    ROLE_NONE,
    ROLE_OWNER,
    ROLE_PENDING,
    ROLE_KEPT, /* a former owner that still has a copy */
};

/* The keeper's view of one slot. The 16-bit masks index `partners`. */
struct kept_slot {
    uint16_t partners[PARTNERS_MAX]; /* the other owners, then former owners */
    uint8_t partner_count, owner_count;
    uint8_t role;         /* enum role */
    uint8_t before_count; /* size of the list that it was gained from, or 0 */
    bool is_served;       /* PENDING: the copy is complete */
    bool is_asked;        /* an election is running */
    bool is_in_round;
    bool has_past;    /* a former owner is no longer a member */
    uint16_t before;  /* owners of the previous list */
    uint16_t done;    /* compared since `since` */
    uint16_t whole;   /* were settled when compared */
    uint16_t filling; /* were being filled when compared */
    uint16_t past;    /* have dropped their copy */
    uint64_t since;
    struct stamp open;      /* the OPEN tenure that the next two refer to */
    uint64_t open_since;    /* `seq` when it was promised */
    uint8_t open_done;      /* compared; indexes slot_state.promisers */
    uint16_t round_done;    /* compared in this round */
    uint16_t round_whole;   /* and settled */
    uint32_t round_brought; /* slot_state.brought when the round began */
    uint64_t told;          /* the digest when repaired-through was last sent */
    struct stamp
        changed; /* the slot's clock when that digest was new; STAMP_NEVER once
                    a forgotten-through above it was sent */
    struct stamp above;   /* the next tenure must exceed this */
    int64_t ask_after_ms; /* no election before this */
    int64_t expects_ms;   /* until then a former primary may be finishing */
    int64_t won_ms;       /* when a tenure was last won */
    int64_t asked_ms;     /* the first election since then, or 0 */
    /* The first and last of a series of declined elections. */
    int64_t declined_ms, last_declined_ms;
    struct stamp yielded; /* the promise that this node last waited for */
    uint8_t duels;        /* consecutive contested wins */
    int64_t over_ms;      /* KEPT: when the handover finished, or 0 */
};

struct peer {
    uint32_t number;
    uint64_t *want[LEVELS]; /* owned; bitmaps of the slots to compare */
    uint32_t want_count[LEVELS];
    int64_t retry_ms;      /* no comparison starts before this */
    int64_t full_until_ms; /* a disk is full: only rounds run until then */
    uint32_t failures;     /* failed comparisons, minus later successes */
    struct buf given;      /* owned; the GIVE frame being built */
    int64_t give_ms; /* since when writes in flight have delayed a GIVE, or 0 */
    bool is_awaited; /* they still do */
    struct compare *compare; /* belongs to repair/ */
};

struct ask_peer {
    uint32_t number;
    bool is_answered, is_lost;
};

struct ask_slot {
    uint16_t slot;
    uint32_t list_hash;
    uint8_t answered, granted, settled, equal; /* masks of the list's owners */
    uint16_t declined_by; /* an owner that follows another, or RING_NOBODY */
    bool is_refused, is_differing;
};

/* An election: one stamp, requested for many slots. */
struct ask {
    uint64_t request;
    struct stamp stamp;
    int64_t sent_ms, enough_ms; /* enough_ms is 0 until enough have promised */
    struct ask_slot *slots;     /* owned */
    uint32_t count;
    struct ask_peer *peers; /* owned */
    uint32_t peer_count;
    bool is_for_primary; /* owners may decline it; see relay.h */
};

struct keeper {
    struct replica *replica;
    struct repair *repair; /* belongs to repair/ */
    struct keeper_effects effects;
    struct rng rng;
    int64_t now_ms, wall_ms; /* of this step */
    struct kept_slot *slots;
    /* The list that was asked about last in this plan, and its primary. */
    const struct ring_list *acting_list;
    uint32_t acting;
    struct peer *peers; /* ascending by number */
    uint32_t peer_count;
    /* By member: */
    uint64_t placed[RING_NUMBERS / 64];  /* bitmap: may hold copies */
    uint64_t removed[RING_NUMBERS / 64]; /* bitmap: REMOVED */
    uint64_t
        forgot[RING_NUMBERS / 64]; /* bitmap: purging without it was logged */
    int64_t down_ms[RING_NUMBERS]; /* DOWN since, or 0 */
    uint64_t seq, request;
    uint32_t wanted_seen;
    int64_t planned_ms, plan_ms, again_ms, publish_ms, settled_ms;
    uint32_t passive;     /* this node's PEER_PASSIVE flags at the last plan */
    int64_t passive_ms;   /* when they last changed */
    int64_t returned_ms;  /* when it last returned or left probation, or 0 */
    int64_t links_ms;     /* when the wait for links ends (publish.c), or 0 */
    int64_t connected_ms; /* when all peers were last reachable */
    int64_t partitioned_ms; /* until when may_be_partitioned holds */
    int64_t freed_ms;       /* the step that freed_entries counts for */
    uint32_t freed_entries;
    bool is_served_new;
    int64_t partial_ms; /* a join announces no part of its slots before then */
    uint32_t partial_waits;
    struct ask asks[ASKS_MAX];
    uint32_t ask_count;
    struct keeper_status status;
    struct buf scratch;
};

static inline const struct ring_list *
keeper_list(const struct keeper *keeper, uint32_t slot)
{
    return ring_map_list(replica_map(keeper->replica), slot);
}

static inline bool
bit_is_set(const uint64_t *bits, uint32_t at)
{
    return (bits[at / 64] >> at % 64 & 1) != 0;
}

/* Return NULL if the member is not a peer in the current map. */
struct peer *keeper_peer(struct keeper *keeper, uint32_t number);
bool keeper_is_placed(const struct keeper *keeper, uint32_t number);
/* Return the member's index in kept->partners, or partner_count. */
uint32_t keeper_partner_index(const struct kept_slot *kept, uint32_t number);
/* Return the mask of the partners that will never answer for this slot. */
uint32_t keeper_gone_partners(const struct keeper *keeper,
                              const struct kept_slot *kept);
/* replica_primary(), cached within a plan: neighbouring slots often share a
 * list. */
uint32_t keeper_primary(struct keeper *keeper, const struct ring_list *list);
/* Request a comparison of the slot with a member, if that is reachable. */
void keeper_want(struct keeper *keeper, uint32_t number, uint32_t slot,
                 enum level level);
/* Make the next plan due now. */
void keeper_replan(struct keeper *keeper);
/* Return false if the link is closed or full. */
bool keeper_send(struct keeper *keeper, uint32_t to, uint8_t type,
                 uint64_t request, struct bytes payload);
void keeper_log(struct keeper *keeper, const char *format, ...)
    PRINTF_LIKE(2, 3);

#endif
