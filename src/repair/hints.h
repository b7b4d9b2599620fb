/*
 * hints.h - which held copies still have to be delivered, and to whom.
 *
 * A hint is {target, slot, key hash, stamp}. It refers to a copy in
 * replica->held. Writing a key again for the same target updates its hint.
 * Hints are delivered newest first. If a hint does not fit the limit, the
 * writer marks the slot dirty.
 *
 * All functions are thread-safe.
 */
#ifndef REPAIR_HINTS_H
#define REPAIR_HINTS_H

#include "base/lock.h"
#include "ring/map.h"
#include "version/stamp.h"

enum { HINT_BYTES = 48 /* of memory, the index included */ };

struct hint {
    uint64_t hash;
    uint32_t slot;
    uint32_t serial;    /* hints_put() gives another to each */
    struct stamp stamp; /* the newest of the copy when it was taken */
};

struct hints;

struct hints *hints_new(uint64_t max_bytes);
void hints_free(struct hints *hints); /* NULL is fine */
void hints_limit(struct hints *hints, uint64_t max_bytes);
/* Return false if the limit is reached. */
bool hints_put(struct hints *hints, uint32_t target, const struct hint *hint);
/* Return up to `room` of the target's waiting hints, newest first, and mark
 * them as in flight. */
uint32_t hints_take(struct hints *hints, uint32_t target, struct hint *out,
                    uint32_t room);
/* Remove a hint that was delivered or is obsolete, unless its key was put again
 * since. */
void hints_done(struct hints *hints, uint32_t target, const struct hint *hint);
/* Make a hint in flight wait again. */
void hints_failed(struct hints *hints, uint32_t target,
                  const struct hint *hint);
/* Do that for all of a target's hints, because its link broke. */
void hints_reset(struct hints *hints, uint32_t target);
/* True if any target still waits for this key. */
bool hints_has(struct hints *hints, uint32_t slot, uint64_t hash);
uint64_t hints_count(struct hints *hints); /* of all targets */
uint32_t hints_count_of(struct hints *hints, uint32_t target);
/* The smallest stamp, or UINT64_MAX if there are no hints. */
uint64_t hints_oldest(struct hints *hints);
/* The first target at or after `from` that has hints, or RING_NOBODY. */
uint32_t hints_target(struct hints *hints, uint32_t from);
/* Drop the hints of a REMOVED member. */
void hints_forget(struct hints *hints, uint32_t target);

#endif
