/*
 * evict.h - share eviction among the primaries. For worker 0 of a node with a
 * ring.
 */
#ifndef NODE_EVICT_H
#define NODE_EVICT_H

#include "node/services/service/service.h"

struct bus_link;
struct log;
struct ring;

void evict_join(struct ring *ring); /* the store is in a ring now */
/* Handle EVICT; any worker. Return false if it is malformed. */
bool evict_frame(struct ring *ring, uint32_t from, struct bytes payload);
bool evict_is_waiting(const struct ring *ring);
/* Worker 0: at the end of its turns, and every second. */
void evict_ship(struct worker *worker);
void evict_second(struct worker *worker);

/* ---- a full disk ---- */

/* Send each key of the list (persist/nominees.h) to its primary. */
void evict_ask_for_keys(struct worker *worker, struct bytes nominees);
/* Return true while a primary has yet to answer that, for a limited time. */
bool evict_awaits_answer(struct worker *worker);
/* Handle EVICT_KEYS, on any worker. Return false if it is malformed. */
bool evict_keys_frame(struct worker *worker, struct bus_link *link,
                      struct bytes payload);
/* Ask for their shares of `bytes` of memory. Return false if no other node
 * leads a key that could be evicted here. */
bool evict_ask_for_bytes(struct worker *worker, uint64_t bytes);
/* Call it in each turn, to ask for and end delays (storage/backpressure.h). */
void evict_pace_writes(struct worker *worker, struct log *log, bool is_behind);

/* Call it on any worker, with or without a bus, when eviction has been allowed.
 * Writes then ignore for a moment which owners were full before. */
void evict_note_new_policy(struct node *node);
/* The same if a CONFIG SET for all nodes has raised maxmemory from `old_bytes`.
 * A change of this node alone says nothing about the other owners. */
void evict_note_ring_limit(struct worker *worker, int64_t old_bytes);

extern const struct service evict_service;

#endif
