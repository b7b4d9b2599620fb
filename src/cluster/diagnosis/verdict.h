/*
 * verdict.h - judge a ring from its nodes' replies to KULA.STATUS.
 *
 * kula-ctl status and the web console both show this result.
 */
#ifndef CLUSTER_DIAGNOSIS_VERDICT_H
#define CLUSTER_DIAGNOSIS_VERDICT_H

#include "cluster/diagnosis/datum.h"
#include "cluster/diagnosis/problem.h"

/* A member that has not been removed. */
struct verdict_node {
    struct datum row;    /* in the first node's list */
    struct datum answer; /* its own KULA.STATUS; may be absent */
    bool is_heard;       /* it has answered, or the first node vouches for it */
    bool is_displaced;   /* another node answers at its address */
    const char *error;   /* why it is not heard */
};

struct verdict_input {
    struct datum status, topology; /* of the node that was asked first */
    const char *host;              /* of a node that announces none */
    struct verdict_node *nodes;    /* in the order to list them */
    uint32_t count;
    int64_t expected_count; /* 0: any */
};

struct verdict {
    struct problem *problems; /* owned, with their words */
    uint32_t problem_count;
    bool is_degraded;
};

struct verdict_text {
    char text[352];
};

/* The most important problem comes first. */
struct verdict verdict_judge(const struct verdict_input *input);
void verdict_deinit(struct verdict *verdict);
/* Append the problem's text. */
void verdict_put_problem(const struct verdict_input *input,
                         const struct problem *problem, struct buf *out);
/* HEALTHY, DEGRADED or NOT HEALTHY. */
const char *verdict_word(const struct verdict *verdict);
/* Return true if a finding of this kind makes the ring DEGRADED. */
bool verdict_degrades(const char *kind);

/* What a node says of itself, or else what the first one knows of it. */
struct datum verdict_own_row(const struct verdict_node *node);
/* Return true if the node is reading its log. verdict_own_row() then has its
 * loaded_percent, and the rest of its answer is from its last run. */
bool verdict_is_loading(const struct verdict_node *node);
/* Return true if the first node is, and so knows nothing of the others. */
bool verdict_is_blind(const struct verdict_input *input);
/* Return true if it answers neither the asker nor the first node. */
bool verdict_is_silent(const struct verdict_node *node);
/* Return true if a certificate is why the first node has no link to it. */
bool verdict_is_cut_off_by_tls(const struct verdict_input *input,
                               const struct verdict_node *node);
/* member, spare, joining, leaving or retiring */
const char *verdict_role(const struct verdict_input *input,
                         const struct verdict_node *node);
/* "UP", or what is the matter. */
struct verdict_text verdict_state(const struct verdict_input *input,
                                  const struct verdict_node *node);
bool verdict_is_normal(const struct verdict_text *state);
/* A row's node-name, or "node 3", or HOST:PORT if it has no number either. */
struct verdict_text verdict_name(struct datum row);
/* A row's node-name, or "node 3 (HOST:PORT)". */
struct verdict_text verdict_label(const struct verdict_input *input,
                                  struct datum row);

#endif
