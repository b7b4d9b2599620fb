/*
 * early_reply.h - a forwarded write in one round trip.
 *
 * If two copies commit an entry, a follower knows of the commit as soon as it
 * has the entry. So the primary answers a follower's request at once, and that
 * node holds the reply until the entry has arrived:
 *
 *     REPLY payload: u8 SET_ONCE_COMMITTED | reply | position (replies.h)
 */
#ifndef COORD_ONE_SET_EARLY_REPLY_H
#define COORD_ONE_SET_EARLY_REPLY_H

#include "cluster/replication/host/access.h"
#include "coord/op.h"

/* At the primary, under the sets' lock, after the op's entry was appended.
 * Answer it if that is safe. It still waits for the commit, without an asker.
 */
void early_reply_send(struct coord *coord, struct op *op,
                      const struct local_set *local);
/* At the client's node, for an op in STEP_RETRY that has the reply. */
WARN_UNUSED struct outcome early_reply_take(struct coord *coord, struct op *op,
                                            struct position position);

#endif
