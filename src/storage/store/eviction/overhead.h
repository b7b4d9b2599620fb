/*
 * overhead.h - how much of the memory outside the data counts for maxmemory.
 *
 * Temporary memory is exempt however often it is needed: Lua's heaps, clients'
 * buffers beyond a sixteenth of maxmemory, and what commands have freed but the
 * allocator still keeps. Evicting keys would not make it any smaller. It counts
 * only where it endangers the host's limit.
 *
 * Feeds of messages never count. They may take the process halfway from
 * maxmemory to the host's limit, and must give way when anything else grows.
 *
 * Other overhead that was reached in each of the last 30 seconds is lasting,
 * and counts in full. The rest is a burst of buffers, which is gone sooner than
 * evicted keys could return. It counts only up to a small share of the data,
 * and again where it exceeds the allowance:
 *
 *     | lasting | share | allowance           | excess |
 *       counts    counts  may exceed maxmemory  counts
 *
 * The buffers of a transfer, which is a large reply or a backup, remain a burst
 * however long it takes. Growth beyond their estimated size becomes lasting.
 * Without a transfer, a burst is no larger than recent allocations can explain,
 * so other growth, such as fragmentation, counts at once.
 */
#ifndef STORAGE_STORE_EVICTION_OVERHEAD_H
#define STORAGE_STORE_EVICTION_OVERHEAD_H

#include "base/base.h"

#include <stdatomic.h>

enum { OVERHEAD_SECONDS = 30, OVERHEAD_SAMPLES_PER_SECOND = 10 };

struct overhead {
    uint64_t host_bytes;   /* the process's memory limit; 0: no allowance */
    uint64_t buffer_bytes; /* the known buffers; a peak that decays */
    uint64_t samples;
    uint64_t peaks[OVERHEAD_SECONDS];
    uint64_t peak;                   /* of the current second */
    _Atomic uint64_t transfer_bytes; /* the sum over that second's ticks */
    _Atomic uint64_t script_bytes, client_bytes;
    uint64_t held_bytes;   /* what those two explain; a peak that decays */
    uint64_t freed_bytes;  /* since the last tick; 0 if that is little */
    uint64_t exempt_bytes; /* in use, and exempt in the last tick */
    uint64_t rest_bytes;   /* not exempt then */
    uint64_t feed_bytes;   /* as reported; a peak that decays */
    uint64_t feed_budget;  /* as of the last tick */
    int64_t store_bytes;   /* that the store had allocated then */
    int64_t usual_bytes;   /* allocated by others; follows a rise slowly */
};

/* Begin a tick with the bytes that the process has allocated, those of the
 * store among them, and mem_take_fall(). */
void overhead_note_heap(struct overhead *overhead, uint64_t live_bytes,
                        uint64_t store_bytes, uint64_t fall_bytes);
/* Return the overhead without the feeds, and set their budget. */
uint64_t overhead_without_feeds(struct overhead *overhead, uint64_t bytes,
                                uint64_t rss_bytes, uint64_t max_bytes);
/* Return the overhead without its temporary memory. */
uint64_t overhead_exempt(struct overhead *overhead, uint64_t bytes,
                         uint64_t max_bytes);
/* Take one tick's sample of that, and return the bytes that count. */
uint64_t overhead_charge(struct overhead *overhead, uint64_t bytes,
                         uint64_t data_bytes, uint64_t max_bytes);

struct store;

/* Call it before each store_tick(), from the same thread. */
void store_note_memory(struct store *store, uint64_t host_bytes,
                       uint64_t buffer_bytes);
/* Likewise. After the tick, ask how much the feeds may take. */
void store_note_feeds(struct store *store, uint64_t bytes);
uint64_t store_feed_budget(const struct store *store);
/* Estimate the memory that the process needs at this moment, without `bytes`
 * that the caller has allocated. Any thread may ask. The resident size would be
 * up to a tick old, and include freed buffers that can be reused. */
uint64_t store_needed_bytes(const struct store *store, uint64_t bytes);
/* Report the sizes of all Lua states, and of all clients' buffers. */
void store_note_scripts(struct store *store, uint64_t bytes);
void store_note_clients(struct store *store, uint64_t bytes);
/* Report transfers in each tick, from any thread. `bytes` is what clients hold
 * for them. Links and backups have limited buffers, and pass 0. */
void store_note_transfer(struct store *store, uint64_t bytes);

#endif
