/*
 * watch.h - keeps the WATCH of an absent key valid when the key changes slots.
 *
 * Its token (store.h) is its slot's clock. It has changed if its entry, or its
 * last removal (removals.h), has a later stamp. Two things make that work in
 * another slot. Both happen while the keys are held
 * (topology/mover.h):
 *
 *   - The move gets a stamp above every clock in the ring. Every node mints
 *     above that stamp before the switch, so later writes exceed all tokens.
 *   - Every node gets a summary of all nodes' removals, which shows the writes
 *     in the old slot.
 *
 * A node that has started since the last move has no summary. It reports a
 * moved key as changed.
 */
#ifndef STORAGE_STORE_WATCH_H
#define STORAGE_STORE_WATCH_H

#include "base/buf.h"
#include "storage/store/store.h"

/* Record removals from now on. A store outside a ring starts by itself, at the
 * first WATCH of an absent key. All slots must be locked. */
void watch_start(struct store *store);
/* A repair has made the slot equal to another copy, whose removals this one may
 * have missed. Locks the slot. */
void watch_note_repair(struct store *store, uint32_t slot);
/* The deletion of an absent key has left a tombstone, in place of the entry
 * stamped `before`. That fails no WATCH at this node. */
void watch_note_noop(struct store *store, const struct store_key *key,
                     struct stamp before, struct stamp tombstone);
/* A provisional write has arrived, which such a tombstone may hide. */
void watch_note_late_write(struct store *store, const struct store_key *key);

/* The steps of a move, in order. Those that take
 * bytes return false if they are malformed. */

/* At its new owners: an entry that is copied counts as removed from its old
 * slot. */
void watch_note_copy(struct store *store, const struct store_key *key,
                     struct stamp newest);
/* At each node: raise the move's stamp above its clocks, which locks each slot
 * in turn. Then report. */
void watch_stamp_move(struct store *store);
void watch_write_report(struct store *store, struct buf *out);
/* At the leader. */
bool watch_take_report(struct store *store, struct bytes report);
void watch_write_summary(struct store *store, struct buf *out);
/* At each node. */
bool watch_take_summary(struct store *store, struct bytes summary);

#endif
