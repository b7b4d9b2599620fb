/*
 * keeper.h - the state machine that wins tenures and keeps copies in sync.
 *
 * There is one keeper per node. It runs on worker 0 and uses that worker's
 * links. Requests from other nodes need no keeper; see answer.h.
 *
 *     keeper_tick ----> TENURE, GIVE, DIGESTS, RANGE, REPAIRED, VALUES ---->
 * peers keeper_frame <--- PROMISE, DIGESTS_ANSWER, RANGE_ANSWER, VALUES_ANSWER
 *
 * Urgent work (tenures, settling, dirty marks) runs at once. Anti-entropy runs
 * within `background-budget`.
 */
#ifndef REPAIR_KEEPER_H
#define REPAIR_KEEPER_H

#include "replica/effects.h"
#include "replica/replica.h"

struct keeper;

struct keeper_config {
    struct replica *replica;
    uint64_t rng_seed;
    int64_t repair_ms;       /* between anti-entropy rounds; 0 means 2000 */
    uint32_t budget_percent; /* of one core; background-budget */
};

struct keeper *keeper_new(const struct keeper_config *config,
                          const struct keeper_effects *effects);
void keeper_free(struct keeper *keeper);
void keeper_set_budget(struct keeper *keeper, uint32_t percent);

/* Call before a new map is stored in replica->map. `from` is NULL for the first
 * one. Tenures of changed lists end. Gained slots become unsettled, unless this
 * node is alone or is the founder (`is_first`). Lost slots stay until their new
 * owners are settled. */
void keeper_remap(struct keeper *keeper, const struct ring_map *from,
                  const struct ring_map *to, bool is_first, int64_t now_ms,
                  int64_t wall_ms);
/* Call when a peer's health or phase has changed. */
void keeper_peer_changed(struct keeper *keeper, uint32_t number,
                         int64_t now_ms);
/* The member is gone for good, so no slot waits for its copy any more. */
void keeper_member_removed(struct keeper *keeper, uint32_t number);

/* Call every 10 ms, and when replica->wanted has changed. */
void keeper_tick(struct keeper *keeper, int64_t now_ms, int64_t wall_ms);
/* The monotonic time at which a tick next has work to do. */
int64_t keeper_deadline_ms(const struct keeper *keeper);
/* Process an answer to one of this keeper's requests. */
void keeper_frame(struct keeper *keeper, uint32_t from,
                  const struct frame *frame, int64_t now_ms, int64_t wall_ms);
void keeper_status(const struct keeper *keeper, struct keeper_status *out);

#endif
