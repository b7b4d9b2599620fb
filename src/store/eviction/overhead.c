#include "store/eviction/overhead.h"

enum {
    DATA_SHARE = 24,
    SMALL_DATA_SHARE = 64,
    STEP_BYTES = 1 << 20,
    ALLOWANCE_LEAST = 256 << 20,
    ALLOWANCE_SHARE = 4,       /* of maxmemory, if that is more */
    TRANSFER_BYTES = 32 << 20, /* for links, scripts and a backup's log */
    RESIDENT_TIMES = 2, /* the allocator keeps freed buffers for a while */
    DECAY_SHARE = 16,   /* in each tick */
    EMPTY_BYTES = 1 << 20,
};

/* Eviction can go a step too far, which matters in a small cache. */
static uint64_t
share(uint64_t data_bytes)
{
    uint64_t most = data_bytes / DATA_SHARE;

    return max_u64(data_bytes / SMALL_DATA_SHARE,
                   most - min_u64(most, STEP_BYTES));
}

/* Half of the host's spare memory is left for growth between two samples. */
static uint64_t
allowance(const struct overhead *overhead, uint64_t max_bytes)
{
    if (max_bytes == 0 || overhead->host_bytes <= max_bytes) return 0;
    return min_u64((overhead->host_bytes - max_bytes) / 2,
                   max_u64(ALLOWANCE_LEAST, max_bytes / ALLOWANCE_SHARE));
}

/* The oldest peak is replaced, but does not rise by what transfers explain. */
static void
end_second(struct overhead *overhead)
{
    uint64_t second = overhead->samples / OVERHEAD_SAMPLES_PER_SECOND;
    uint64_t *oldest = &overhead->peaks[second % OVERHEAD_SECONDS];
    uint64_t rise = overhead->peak - min_u64(overhead->peak, *oldest);
    uint64_t sum = atomic_exchange(&overhead->transfer_bytes, 0);

    *oldest = overhead->peak;
    if (sum > 0)
        *oldest -=
            min_u64(rise, TRANSFER_BYTES + RESIDENT_TIMES * sum /
                                               OVERHEAD_SAMPLES_PER_SECOND);
    overhead->peak = 0;
}

uint64_t
overhead_charge(struct overhead *overhead, uint64_t bytes, uint64_t data_bytes,
                uint64_t max_bytes)
{
    /* What a starting node allocates will stay. */
    bool is_starting = overhead->samples == 0;
    uint64_t lasting = bytes, burst;

    for (uint32_t i = 0; i < OVERHEAD_SECONDS; i++) {
        if (is_starting &&
            (data_bytes < EMPTY_BYTES || overhead->peaks[i] == 0))
            overhead->peaks[i] = bytes;
        lasting = min_u64(lasting, overhead->peaks[i]);
    }
    if (is_starting && data_bytes < EMPTY_BYTES) return bytes;
    overhead->peak = max_u64(overhead->peak, bytes);
    if (atomic_load(&overhead->transfer_bytes) > 0)
        overhead->buffer_bytes = bytes;
    burst = min_u64(bytes - lasting, RESIDENT_TIMES * overhead->buffer_bytes);
    overhead->buffer_bytes -= overhead->buffer_bytes / DECAY_SHARE;
    if (++overhead->samples % OVERHEAD_SAMPLES_PER_SECOND == 0)
        end_second(overhead);
    burst -= min_u64(burst, share(data_bytes));
    return bytes - min_u64(burst, allowance(overhead, max_bytes));
}
