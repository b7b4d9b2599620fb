/*
 * nominees.h - keys that a follower with a full disk asks its primary to evict.
 *
 *     EVICT_KEYS payload:  (u16 slot | u64 key hash)*
 *
 * Unlike a number of bytes, a key is evicted once however many owners name it.
 * The primary answers each list with an empty one.
 *
 * A follower that is out of sync names each key twice in a row. If the primary
 * has dropped such a key already, it replicates the removal again.
 *
 * A payload of one byte asks any node to delay its clients' writes until the
 * sender has space (1), or to resume them (0).
 */
#ifndef STORAGE_PERSIST_NOMINEES_H
#define STORAGE_PERSIST_NOMINEES_H

#include "bus/wire.h"
#include "storage/store/store.h"

enum { NOMINEE_BYTES = 10 };

void nominees_put(struct buf *out, const struct store_key *key);
/* Read a key without a name. Return false at the end. */
bool nominees_next(struct wire_reader *reader, struct store_key *key);
/* Evict those that this node leads, unless they are protected or were read
 * recently. Return false if the list is malformed. No lock may be held. */
bool nominees_evict(struct store *store, struct bytes list, int64_t wall_ms);

#endif
