/*
 * overhead.h - how much of the memory outside the data counts for maxmemory.
 *
 * Overhead that was reached in each of the last 30 seconds is lasting, and
 * counts in full. The rest is a burst of buffers, which is gone sooner than
 * evicted keys could return. It counts only up to a small share of the data,
 * and again where it exceeds the allowance:
 *
 *     | lasting | share | allowance           | excess |
 *       counts    counts  may exceed maxmemory  counts
 */
#ifndef STORE_OVERHEAD_H
#define STORE_OVERHEAD_H

#include "base/base.h"

enum { OVERHEAD_SECONDS = 30, OVERHEAD_SAMPLES_PER_SECOND = 10 };

struct overhead {
    uint64_t host_bytes; /* the process's memory limit; 0: no allowance */
    uint64_t samples;
    uint64_t peaks[OVERHEAD_SECONDS];
    uint64_t peak; /* of the current second */
};

/* Take one tick's sample of the overhead, and return the bytes that count. */
uint64_t overhead_charge(struct overhead *overhead, uint64_t bytes,
                         uint64_t data_bytes, uint64_t max_bytes);

struct store;

/* Set host_bytes. Call it from the thread that runs store_tick(). */
void store_set_host_memory(struct store *store, uint64_t bytes);

#endif
