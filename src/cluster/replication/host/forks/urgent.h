/*
 * urgent.h - deliver single slots ahead of the others, for own_writes.h and
 * peer_writes.h.
 *
 * The ordinary deliveries visit all slots, and can take minutes. A second pair
 * visits only those that some node's command waits for. Delivering a cell twice
 * changes nothing, so the pairs know nothing of each other. Only the ordinary
 * one lets this node drop hints or have its keys repaired.
 *
 * While a delivery is slow but advances, its holder answers that the writes are
 * still at itself. The node that has asked then does not give them up.
 *
 * The lock must be held.
 */
#ifndef CLUSTER_REPLICATION_HOST_FORKS_URGENT_H
#define CLUSTER_REPLICATION_HOST_FORKS_URGENT_H

#include "cluster/replication/host/state.h"

void urgent_init(struct sets *sets);
void urgent_deinit(struct sets *sets);

/* At the node that asks. */
enum {
    URGENT_REPEAT_TICKS = 3, /* the question may have been lost with its link */
    URGENT_GIVE_UP_TICKS = 30, /* the holder does not reach the primary */
};

/* Return a question's age after a further tick. `is_advancing` says that the
 * holder has reported progress during it. */
static inline uint8_t
urgent_next_age(uint8_t age, bool is_advancing)
{
    return (uint8_t)((is_advancing ? age % URGENT_REPEAT_TICKS : age) + 1);
}

static inline void
urgent_send_question(struct sets *sets, uint16_t holder, uint32_t slot)
{
    const struct cells_message question = {
        .kind = CELLS_HURRY, .id = ++sets->sloppy.last_id, .set = slot};

    sets->sloppy.keys_host.links.send(sets, holder, &question);
}

/* Take CELLS_HURRY. */
void urgent_ask(struct sets *sets, uint16_t node,
                const struct cells_message *question);
/* Take a target's answer to any delivery, after the ordinary ones have. */
void urgent_answer(struct sets *sets, const struct cells_message *answer);
/* Needs exclusive use unless it is idle. Return when to be called again. */
int64_t urgent_turn(struct sets *sets);

static inline bool
urgent_is_idle(const struct sets *sets)
{
    const struct urgent *urgent = &sets->sloppy.urgent;

    return urgent->keys.slots == NULL && urgent->hints.slots == NULL &&
           urgent->questions.used == 0;
}

#endif
