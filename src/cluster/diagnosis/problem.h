/*
 * problem.h - one reason why a ring is NOT HEALTHY, and its text.
 *
 * verdict.c finds problems as codes and figures. They become text only when
 * they are shown, for one node or for several.
 */
#ifndef CLUSTER_DIAGNOSIS_PROBLEM_H
#define CLUSTER_DIAGNOSIS_PROBLEM_H

#include "base/buf.h"

struct verdict_node;

/* Each has a row in problem.c. */
enum problem_code {
    PROBLEM_LOADING,
    PROBLEM_CERTIFICATE_LACKS_HOST,
    PROBLEM_CERTIFICATE_EXPIRED,
    PROBLEM_NOT_UP,
    PROBLEM_NO_ANSWER,
    PROBLEM_OTHER_NODE_ANSWERS,
    PROBLEM_TWIN,
    PROBLEM_NOT_IN_RING,
    PROBLEM_CUT_OFF,
    PROBLEM_MOVING_RESTORED_KEYS,
    PROBLEM_UNUSABLE,
    PROBLEM_TRANSACTIONS_STUCK,
    PROBLEM_LIMIT_REACHED,
    PROBLEM_REFUSES_WRITES,
    PROBLEM_UNSETTLED,
    PROBLEM_DIRTY_SLOTS,
    PROBLEM_HINTS,
    PROBLEM_MAY_LACK_WRITES,
    PROBLEM_POLICY_DIFFERS,
    PROBLEM_EVICTION_RULES_DIFFER,
    PROBLEM_HOME_DIFFERS,
    PROBLEM_OUTSIDE_REPLICAS,
    PROBLEM_VIEW_DIFFERS,
    PROBLEM_CANNOT_REACH,
    PROBLEM_MAP_DIFFERS,
    PROBLEM_NODE_COUNT,
    PROBLEM_SLOTS_MOVING,
    PROBLEM_CHANGE_RUNNING,
    PROBLEM_HOME_EMPTY,
    PROBLEM_FEW_COPIES,
    PROBLEM_NO_MAJORITY,
};

struct problem {
    enum problem_code code;
    const struct verdict_node *node; /* NULL: it is about the ring */
    int64_t count; /* a figure that may differ between the nodes of one line */
    int64_t figures[2];
    struct bytes words[2]; /* names and values to quote */
    char *copies[2];       /* of the words, which a verdict owns */
};

/* Its name in JSON, which never changes. */
const char *problem_name(enum problem_code code);
/* Return true if its text gives the address of a node that has a name. */
bool problem_shows_address(enum problem_code code);
/* Return true if two nodes have the same problem, except for its count. */
bool problem_is_like(const struct problem *one, const struct problem *other);

enum problem_subject {
    PROBLEM_OF_ONE,
    PROBLEM_OF_SEVERAL,
    PROBLEM_OF_UNEQUAL, /* several, and `count` is the highest of theirs */
};

/* Append the text that follows the names of the nodes. */
void problem_put_predicate(const struct problem *problem,
                           enum problem_subject subject, struct buf *out);

#endif
