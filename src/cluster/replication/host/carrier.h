/*
 * carrier.h - which worker sends to a peer. The lock must be held.
 *
 * A peer's channel starts at home: on worker 0's link. With three workers or
 * more, the channels are spread over the others. If a slow command holds up the
 * worker that sends or receives, another one takes the channel over, and asks
 * the peer with an empty CARRIER frame to answer on its link.
 *
 * A move restarts the stream, like a new link. Entries recover from that in one
 * round trip. Repairs would start again, so channels move only while all sets
 * are calm. Provisional writes must precede worker 0's DEAD_KEYS frames, so the
 * host's own messages bring a channel home, until they have arrived.
 */
#ifndef CLUSTER_REPLICATION_HOST_CARRIER_H
#define CLUSTER_REPLICATION_HOST_CARRIER_H

#include "cluster/replication/host/state.h"

/* In a turn: take the channel if this worker should have it. Return the unsent
 * bytes on its link, or SIZE_MAX if this worker cannot send to the peer. */
size_t carrier_open(struct sets *sets, struct sets_peer *peer, uint32_t worker);
/* A SETS frame has arrived. */
void carrier_note_frame(struct sets_peer *peer, uint32_t worker);
/* Return false if the channel must stay where it is. */
bool carrier_accept(struct sets *sets, struct sets_peer *peer, uint32_t worker);
/* Keep the channel at home for a while. */
void carrier_recall(struct sets *sets, struct sets_peer *peer);
/* Send a message of the host; see rset_table_send(). */
void carrier_send(struct sets *sets, uint16_t node, struct bytes message);

#endif
