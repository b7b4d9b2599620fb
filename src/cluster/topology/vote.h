/*
 * vote.h - single-decree Paxos on the next layout.
 */
#ifndef CLUSTER_TOPOLOGY_VOTE_H
#define CLUSTER_TOPOLOGY_VOTE_H

#include "cluster/member/layout.h"

/* The first byte of every topology message. */
enum vote_message {
    VOTE_PREPARE = 1,
    VOTE_PROMISE,
    VOTE_ACCEPT,
    VOTE_ACCEPTED,
    VOTE_REJECTED,
    VOTE_PROGRESS
};

/* The proposer. Zero it, then set the first three fields. */
struct vote {
    struct members *members;
    /* A majority has accepted the layout. Takes ownership. */
    void (*decided)(void *self, struct layout *layout);
    void *self;
    uint64_t epoch, electorate; /* as of the start of the round */
    uint64_t ballot, highest_seen, value_ballot;
    uint8_t awaited; /* VOTE_PROMISE, VOTE_ACCEPTED, or 0 between rounds */
    uint32_t answers;
    bool has_answered[RING_NUMBERS];
    struct buf value;
};

void vote_deinit(struct vote *vote);
/* Start a round for an encoded layout. Another proposer's layout may win it. A
 * round that fails ends silently; the caller starts another. */
void vote_start(struct vote *vote, struct bytes value);
/* Return false if the message is malformed. */
bool vote_receive(struct vote *vote, uint32_t from, struct bytes message);
bool vote_is_voter(const struct members *members,
                   const struct member_view *view);
/* Return the node whose ballot this one has last promised, or RING_NOBODY. */
uint32_t vote_proposer(struct members *members);
/* Return true if more than half of the voters are UP. */
bool vote_has_majority(const struct members *members);

#endif
