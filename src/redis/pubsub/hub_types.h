/*
 * hub_types.h - the parts of hub.h that other headers embed.
 */
#ifndef REDIS_PUBSUB_HUB_TYPES_H
#define REDIS_PUBSUB_HUB_TYPES_H

#include "base/hash_index.h"

#include <stdatomic.h>

struct hub;

/* In hub_signals.listening, beside the classes of config/events.h: some client
 * in the ring tracks keys. */
enum { HUB_TRACKING = 1 << 30 };

enum { HUB_DEBTS_BYTES = 512 }; /* in debts.c, a bit for each node */

/* What the hub publishes for reading without its lock. */
struct hub_signals {
    /* The enabled event classes, if the ring has a subscriber, and
     * HUB_TRACKING. While it is 0, commands need not report anything. */
    _Atomic uint32_t listening;
    _Atomic bool is_synced;   /* all reachable nodes' subscriptions are known */
    _Atomic bool must_ship;   /* worker 0 is to call hub_ship() */
    _Atomic bool must_save;   /* see hub_begin_saving_debts() */
    _Atomic int64_t awake_ms; /* see hub_note_time() */
    _Atomic uint64_t confirmed;    /* see hub_ticket() */
    _Atomic uint64_t due;          /* a bit per worker: call hub_take() */
    _Atomic uint64_t unroused;     /* workers to wake; cleared by who does it */
    _Atomic uint64_t must_recheck; /* workers: see hub_begin_recheck() */
};

/* Client ids are unique in a ring: the node's number, less one, is above these
 * bits. */
enum { HUB_CLIENT_ID_BITS = 40 };

struct hub_client {
    struct hash_link by_id;
    uint64_t id;
    uint32_t worker;
};

struct hub_route {
    uint32_t types;     /* ITEM_BITs; other items are skipped */
    uint64_t writer;    /* the client whose command it was, or 0 */
    uint32_t skip_node; /* gets no invalidations; 0: none */
    bool is_local;      /* no other node gets any */
};

#endif
