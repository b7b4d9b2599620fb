/*
 * copy_wait.h - let reads through a node see the writes that it has
 * acknowledged, although their primary is in another data centre.
 *
 * Under scope local, such reads use a copy that no write waits for, and a reply
 * can overtake its entry. So the reply names the entry:
 *
 *     REPLY payload: u8 SET_WRITTEN | reply | position (replies.h)
 *
 * The client's node delays it until the copy that serves its reads has
 * committed that entry. A node outside the set asks that copy's owner:
 *
 *     ASK_COPY payload: varint set, tenure, index. COPY_READY has none.
 *
 * The write itself goes straight to the primary, so that owner's failure cannot
 * put it in doubt. A copy that takes more than a second is late, and its worker
 * delays no reply for it until it has caught up.
 */
#ifndef COORD_ONE_SET_COPY_WAIT_H
#define COORD_ONE_SET_COPY_WAIT_H

#include "coord/op.h"
#include "coord/state.h"

static inline bool
copy_wait_has_scope(const struct coord *coord, const struct op *op)
{
    return op->set.is_written || op->set.scope.group_count != 0 ||
           op->own.scope == SCOPE_LOCAL || coord->view->scope == SCOPE_LOCAL;
}

/* A quick test for an op that answers a peer: return false unless it has a
 * write that scope local may hide from later reads. */
static inline bool
copy_wait_may_apply(const struct coord *coord, const struct op *op)
{
    return op->set.has_committed && (copy_wait_has_scope(coord, op) ||
                                     coord->env->shared->prefixes != NULL);
}

/* Append the position of such a write to its reply and return true, if its
 * client's node may be in another data centre. */
bool copy_wait_add_position(const struct coord *coord, struct op *op);

/* For a numbered write in STEP_RETRY that has got SET_WRITTEN. */
WARN_UNUSED struct outcome copy_wait_take(struct coord *coord, struct op *op,
                                          struct position position);
/* As waiting_poll(), for an op in STAGE_DELAYED. */
WARN_UNUSED struct outcome copy_wait_poll(struct coord *coord, struct op *op);
WARN_UNUSED struct outcome copy_wait_take_answer(struct coord *coord,
                                                 const struct frame *frame);

/* At the owner that is asked. Call the second after any progress of the sets.
 */
void copy_wait_take_question(struct coord *coord, struct link *link,
                             const struct frame *frame);
void copy_wait_turn(struct coord *coord);
void copy_wait_link_lost(struct coord *coord, const struct link *link);

#endif
