/*
 * held.h - copies that this node holds as a stand-in (fallback node).
 *
 * They live in a separate store, replica->held, until hinted handoff has
 * delivered them. All functions are thread-safe, and need no lock unless they
 * say so.
 */
#ifndef REPAIR_HELD_H
#define REPAIR_HELD_H

#include "repair/hints.h"
#include "replica/replica.h"

/* Create replica->held and replica->hints if they do not exist. */
void held_init(struct replica *replica);
/* Free both, before replica_free. Accepts NULL. */
void held_free(struct replica *replica);
/* Drop a held copy unless a hint still refers to it. */
void held_drop(struct replica *replica, uint32_t slot, uint64_t hash,
               int64_t wall_ms);
/* The hint's target `from` no longer owns the slot. Redirect the hint to
 * another owner, which passes the copy on (replica_spread). */
void held_pass_hint(struct replica *replica, uint32_t from,
                    const struct hint *hint, int64_t wall_ms);
/* Do that for all hints of a removed member. They may name the last copies. */
void held_pass_all(struct replica *replica, uint32_t number, int64_t wall_ms);
uint64_t held_hint_count(const struct replica *replica);
/* Return true if hints-max-bytes allows a copy of `bytes` and `hints` more
 * hints. */
bool held_has_room(struct replica *replica, size_t bytes, uint32_t hints);
/* Merge a held record into this node's own copy of the slot, which must be
 * locked. */
void held_adopt(struct replica *replica, const struct store_key *key,
                const struct record *record, int64_t wall_ms);
/* Do that for all held copies of a slot that this node now owns or will own. */
void held_adopt_slot(struct replica *replica, uint32_t slot, int64_t wall_ms);

#endif
