/*
 * participant.h - a primary's side of a cross-node transaction (cross.h).
 *
 * A branch is its leases and its staged keys. It belongs to the worker that got
 * its first request. It ends when the coordinator says so, when their link
 * breaks or falls silent, or when it has not been renewed for twice
 * quorum-timeout-ms.
 *
 * A coordinator that has no link to a primary uses another member of the set as
 * a relay. Both then have a branch for that set alone.
 *
 * LEASE payload: u64 transaction | u8 1: renew, 0: end | [u64 settled set].
 * It is not answered. It can also name a lock (cross_lock.h).
 */
#ifndef COORD_TXN_PARTICIPANT_H
#define COORD_TXN_PARTICIPANT_H

#include "coord/state.h"

struct branch_news {
    uint64_t transaction;
    bool keeps;
    uint64_t
        settled_set; /* it has decided, and all others have finished; or 0 */
};

/* Run KULA.STAGE. */
WARN_UNUSED struct outcome participant_stage(struct coord *coord,
                                             struct routing *routing,
                                             struct cmd_call *call);
/* Renew or end a transaction's branch at a member, or here (RING_NOBODY). */
void participant_tell(struct coord *coord, uint32_t number,
                      struct branch_news news);
/* Handle LEASE. */
void participant_frame(struct coord *coord, struct link *link,
                       const struct frame *frame);
bool participant_uses_link(const struct coord *coord, const struct link *link);
/* End the branches of a link, or all if it is NULL. */
void participant_link_lost(struct coord *coord, const struct link *link);
/* End the branches that were not renewed. Probe the links of the others, so
 * that silence on them is noticed soon. */
void participant_turn(struct coord *coord);

#endif
