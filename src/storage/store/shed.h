/*
 * shed.h - purge tombstones ahead of the horizon, to bound their memory.
 *
 * Shedding moves no horizon, so it discards no provisional write. It spares the
 * keys that have a receipt (receipts.h). replication/hints/README has the
 * rules.
 */
#ifndef STORAGE_STORE_SHED_H
#define STORAGE_STORE_SHED_H

#include "storage/store/store.h"

/* Called on any worker, while the store drops keys (order.h). */
struct shed_hooks {
    /* The slot's writes up to this stamp have committed. */
    struct stamp (*committed)(const void *context, uint32_t slot);
    /* Return true to spare a key that has no receipt. */
    bool (*spares)(const void *context, struct bytes key);
    const void *context;
};

struct shed_plan {
    const struct shed_hooks *hooks; /* borrowed */
    struct stamp expired, deleted;  /* shed such keys up to these stamps */
    uint64_t lent_bytes;            /* see shed_lent_bytes() */
    bool is_urgent; /* look at the spared tombstones in every lap */
    bool spares_nothing;
    bool stops_shields; /* ordered writes stamp no elements (types/overlay.h) */
};

/* The store must be in a ring. Before the first plan, it sheds nothing and
 * writes no receipts. Thread-safe. */
void shed_set_plan(struct store *store, const struct shed_plan *plan);

/* Return the free memory that tombstones have borrowed beyond their budget. It
 * still counts as free, because they are shed when keys need it. Thread-safe.
 */
uint64_t shed_lent_bytes(const struct store *store);

/* Return true if element stamps are over their budget. Thread-safe. */
bool shed_has_many_shields(const struct store *store, uint64_t max_bytes);
/* Return true if the plan says so, or if a map's first shield would find this
 * store's over budget. */
bool shed_stops_shields(const struct store *store, bool is_first);

struct shed_stats {
    uint64_t dead_bytes;    /* all tombstones except receipts */
    uint64_t deleted_bytes; /* those without an expiry */
    uint64_t spared_bytes;  /* those that this node spared in its last lap */
    uint64_t receipt_bytes, shield_bytes;
    uint64_t
        mark_bytes; /* shields, and the marks that await a map's next write */
    uint64_t shed_count;
    uint64_t late_evicted, late_kept; /* see cell_join_at_primary() */
};

/* All zero outside a ring. Thread-safe. */
struct shed_stats shed_stats(const struct store *store);

/* Shed-through is the newest stamp that a slot has shed. The commit log keeps
 * it with forgotten-through. The slot must be locked. */
void shed_set_through(struct store *store, uint32_t slot, struct stamp stamp);
void shed_load_through(struct store *store, uint32_t slot, struct stamp stamp);
struct stamp shed_through(const struct store *store, uint32_t slot);

enum shed_verdict {
    SHED_DROP,
    SHED_NOT_YET,
    SHED_SPARED,  /* counts in spared_bytes */
    SHED_RECEIPT, /* a receipt */
};

/* Judge a tombstone or an expired value. SHED_DROP records it as shed, and the
 * caller must remove it. The slot must be locked. */
enum shed_verdict shed_judge(struct store *store, uint32_t slot,
                             const struct object *object);

#endif
