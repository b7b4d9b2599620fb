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
    const char *action; /* one word */
    const char *text;   /* follows "node N" */
};

struct transition {
    const struct transition_kind *kind;
    int64_t wall_ms;
    uint32_t number;
};

/* Zeroed memory has seen nothing. */
struct transitions {
    struct transition list[TRANSITIONS_MAX]; /* oldest first */
    uint32_t count;
    uint32_t self; /* this node's number when the record began */
    struct seen_member {
        uint8_t state; /* see transitions.c */
        uint32_t run;  /* the low bits of began_ms */
    } seen[RING_NUMBERS];
};

/* Compare a numbered member with how it was last seen. */
void transitions_see(struct transitions *transitions,
                     const struct member_view *view, int64_t wall_ms);
/* Do that for all members, once this node serves. Until then it knows little
 * of the others. */
void transitions_note(struct transitions *transitions,
                      const struct members *members, int64_t wall_ms);

#endif
