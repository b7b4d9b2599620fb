/*
 * state.h - the keeper's state for comparisons and repair. Worker 0 only.
 */
#ifndef REPAIR_STATE_H
#define REPAIR_STATE_H

#include "repair/range.h"
#include "repair/transfer.h"
#include "replica/keeper_state.h"

enum phase {
    PHASE_IDLE,
    PHASE_ROOT,
    PHASE_GROUPS,
    PHASE_PAUSE,
    PHASE_RANGES,
    PHASE_PULLS, /* its remaining slots wait for large collections */
};

/* A slot whose entries are being compared. */
struct active {
    uint32_t slot;
    uint64_t from, to;     /* the hash range that was sent last */
    uint64_t end;          /* of the current run of pieces; 0: no bound */
    uint64_t differing[4]; /* bitmap of the pieces still to compare */
    uint8_t piece_bits;    /* the slot has 2^piece_bits pieces */
    uint64_t *wants;       /* owned; hashes that the peer asked for */
    uint32_t want_count, wants_sent;
    bool is_begun, is_walked, is_asked;
    bool awaits_pulls;    /* one side is fetching a large collection */
    uint8_t part;         /* the enum range_part that was sent last */
    struct stamp through; /* forgotten-through at that time */
};

/* The comparison with one peer. */
struct compare {
    enum phase phase;
    enum level level;
    bool has_paused;
    uint64_t request, seq;
    int64_t until_ms;     /* end of the wait for an answer, or of the pause */
    struct stamp learn;   /* the round's stamp, which both clocks must reach */
    uint16_t *slots;      /* owned; ascending; still to be compared */
    uint32_t count, next; /* RANGES: `next` is the next to become active */
    struct active active[RANGE_SECTIONS];
    uint32_t active_count;
};

struct round {
    bool is_running;
    bool is_lacking; /* a peer may be left out, so ask which copies are settled
                      */
    struct stamp stamp; /* the round covers everything up to this */
    uint64_t seq;
    int64_t next_ms;
    uint32_t differing;
};

enum { LEAN_WANTS = 16 };

/* A slot in the current VALUES request. */
struct lean_slot {
    uint16_t slot;
    uint8_t place;     /* this node's position in the owner list */
    uint8_t whole;     /* mask of the earlier owners that have all values */
    uint16_t answered; /* mask of the partners that sent all they have */
    uint32_t list_hash, want_count;
    uint64_t digest, wants[LEAN_WANTS];
};

struct lean {
    int64_t next_ms;
    uint64_t turn; /* the current request number */
    uint32_t at;   /* the slot where the next turn starts */
    bool has_got;  /* this turn made progress, so the next follows soon */
    struct lean_slot *slots; /* owned; NULL until needed */
    uint32_t count;
};

struct repair {
    int64_t repair_ms; /* between rounds */
    struct round round;
    int64_t tokens, refill_ms; /* anti-entropy's budget, in microseconds */
    uint32_t budget_percent;
    struct lean lean;
    struct transfer transfer;
    struct pull *pulls; /* pull.c; NULL until needed */
    int64_t patient_ms; /* pulls that begin before then are patient */
    int64_t scrub_ms;
    uint32_t scrub_slot;
};

#endif
