/*
 * own_copy.h - let a follower of an undivided ring search its own copy, so that
 * the primary does not do all the scanning.
 *
 * The copy must be shown to have every acknowledged write before the scan, and
 * what the scan saw must commit before the reply. The README has the rules.
 */
#ifndef COORD_SEARCH_OWN_COPY_H
#define COORD_SEARCH_OWN_COPY_H

#include "cluster/replication/log/set.h"
#include "coord/state.h"

/* A copy's log loses no entry while all of these stay the same. */
struct copy_history {
    uint64_t set; /* 0: only primaries search this ring */
    uint64_t run, repairs;
};

/* A follower's proof, for all rounds of one search. */
struct copy_proof {
    struct copy_history history;
    struct rset_read read;
    bool is_complete;
    bool is_schema_confirmed;
    uint32_t primary; /* the number of the node that confirms it */
    int64_t asked_ms; /* 0 while the first round is queued */
};

/* A wait for the entries that a scan may have seen. It starts as zero. */
struct copy_commit {
    bool has_begun;
    uint64_t index;
    int64_t due_ms;
};

enum copy_verdict {
    COPY_READY,
    COPY_PENDING, /* the op sleeps until the sets advance, or its timer fires */
    COPY_REFUSED,
};

/* Begin the proof of a client's search. Leave *proof alone if the primary
 * should scan. */
void own_copy_begin(struct coord *coord, const struct cmd_call *call,
                    struct bytes index_encoding, struct copy_proof *proof);
/* Return this node's present history, whatever its role. */
struct copy_history own_copy_history(struct coord *coord);
/* Return true if the copy has that history, and is whole and unsealed. */
bool own_copy_is_intact(struct coord *coord, struct copy_history history);

/* These two are for an op in STEP_SEARCH, before and after its scan. */
enum copy_verdict own_copy_prove(struct coord *coord, struct op *op,
                                 struct copy_proof *proof);
enum copy_verdict own_copy_await_commit(struct coord *coord, struct op *op,
                                        struct copy_history history,
                                        struct copy_commit *commit);

#endif
