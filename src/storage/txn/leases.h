/*
 * leases.h - slots that a transaction holds across turns, and the queues
 * of those who wait for them.
 *
 * Unlike a slot's mutex, a lease may last for many round trips. There is one
 * table per node. Each lease belongs to one worker, which creates and frees it.
 *
 *     kind          is granted, or ready to run, when none of its slots
 *     transaction   is held, or has an earlier waiter
 *     command       is held by a transaction; it is never granted
 *
 * A lease gets all its slots at once, and all queues are ordered by one ticket
 * number. So waiters on one node neither deadlock nor starve.
 *
 * The table has its own lock, under which nothing else is locked.
 */
#ifndef STORAGE_TXN_LEASES_H
#define STORAGE_TXN_LEASES_H

#include "base/lock.h"
#include "storage/store/store.h"

enum lease_kind { LEASE_TRANSACTION, LEASE_COMMAND };

struct lease_request {
    enum lease_kind kind;
    uint32_t worker;
    uint64_t owner;  /* a transaction; its leases do not exclude each other */
    uint64_t ticket; /* from leases_ticket() */
    bool is_script;
};

struct lease;
struct slot_queue;

struct leases {
    _Atomic uint32_t held; /* by transactions */
    struct store *store;
    struct slot_queue *queues; /* owned; by slot, NULL until needed */
    alignas(64) struct lock lock;
    _Atomic uint64_t tickets;
    _Atomic uint32_t walks;         /* see walks.h */
    _Atomic uint64_t ready_workers; /* bitmap: a waiter has become ready */
};

/* The store's expiry and eviction leave a transaction's slots alone. */
void leases_init(struct leases *leases, struct store *store);
void leases_deinit(struct leases *leases);

uint64_t leases_ticket(struct leases *leases);

/* Return true if any transaction holds a slot. */
static inline bool
leases_any(const struct leases *leases)
{
    return UNLIKELY(atomic_load_explicit(&leases->held, memory_order_relaxed) !=
                    0);
}

struct holder {
    uint64_t owner; /* 0: no transaction holds the slot */
    int64_t since_ms;
    bool is_script;
};

/* The answer is final only while the slot's mutex is locked: a transaction that
 * gets the slot later sees what is done under that mutex. */
struct holder leases_holder(struct leases *leases, uint32_t slot);

/* An owner that no lease excludes. A transaction's id is odd. */
enum { LEASE_OVERRIDE = 2 };

/* Return true if a transaction other than `owner` holds the slot. */
static inline bool
leases_excludes(struct leases *leases, uint32_t slot, uint64_t owner)
{
    uint64_t holder =
        leases_any(leases) ? leases_holder(leases, slot).owner : 0;

    return holder != 0 && holder != owner && owner != LEASE_OVERRIDE;
}

/* Add a request to the queues of `count` slots, which may repeat. Slots that
 * its owner holds already are left out. Return NULL if none remains. */
struct lease *leases_enter(struct leases *leases,
                           const struct lease_request *request,
                           const uint16_t *slots, uint32_t count);
/* Grant the lease if it is its turn. Return true if it is granted. */
bool leases_try(struct leases *leases, struct lease *lease, int64_t now_ms);
/* Return true, once, if the waiter's turn has come. */
bool leases_is_ready(struct lease *lease);
enum lease_kind leases_kind(const struct lease *lease);
/* Release or withdraw the lease, and free it. Return a bitmap of the workers
 * whose waiters have become ready. NULL is allowed. */
WARN_UNUSED uint64_t leases_leave(struct leases *leases, struct lease *lease);

#endif
