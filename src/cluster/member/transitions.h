/*
 * transitions.h - the failures, returns and joins that this node has seen.
 *
 * They are kept in memory, apart from the ring's replicated events, so that a
 * flapping node cannot push the operators' changes out of that history.
 */
#ifndef CLUSTER_MEMBER_TRANSITIONS_H
#define CLUSTER_MEMBER_TRANSITIONS_H

#include "cluster/member/member.h"

enum { TRANSITIONS_MAX = 200 };

struct transition_kind {
    const char *action;           /* one word */
    const char *text;             /* follows "node N" */
    const char *of_one, *of_many; /* in the log; NULL: it is not logged */
};

/* How each member was last seen. Zeroed memory has seen nothing. */
struct sightings {
    uint32_t self; /* this node's number when they began */
    struct seen_member {
        uint8_t state; /* see transitions.c */
        uint32_t run;  /* the low bits of began_ms */
    } seen[RING_NUMBERS];
};

struct sightings_sink {
    void (*take)(void *self, const struct transition_kind *kind,
                 uint32_t number);
    void *self;
};

/* Report how the members differ from the last call, once this node serves.
 * Until then it knows little of the others. */
void transitions_compare(struct sightings *sightings,
                         const struct members *members,
                         const struct sightings_sink *sink);

struct transition {
    const struct transition_kind *kind;
    int64_t wall_ms;
    uint32_t number;
};

/* Zeroed memory has seen nothing. */
struct transitions {
    struct transition list[TRANSITIONS_MAX]; /* oldest first */
    uint32_t count;
    struct sightings sightings;
};

/* Compare a numbered member with how it was last seen. */
void transitions_see(struct transitions *transitions,
                     const struct member_view *view, int64_t wall_ms);
/* Record what transitions_compare() reports. */
void transitions_note(struct transitions *transitions,
                      const struct members *members, int64_t wall_ms);

#endif
