#include "storage/store/eviction/overhead.h"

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
    TEMPORARY_LEAST = 4 << 20, /* less is the ordinary coming and going */
    CLIENTS_SHARE = 16,        /* of maxmemory; not exempt */
    HOST_SHARE = 10,           /* left free without a maxmemory below it */
    USUAL_TICKS = 1024,        /* far longer than a burst */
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
spare(const struct overhead *overhead, uint64_t max_bytes)
{
    if (max_bytes == 0 || overhead->host_bytes <= max_bytes) return 0;
    return (overhead->host_bytes - max_bytes) / 2;
}

static uint64_t
allowance(const struct overhead *overhead, uint64_t max_bytes)
{
    uint64_t bytes = spare(overhead, max_bytes);

    return min_u64(bytes - min_u64(bytes, overhead->exempt_bytes),
                   max_u64(ALLOWANCE_LEAST, max_bytes / ALLOWANCE_SHARE));
}

void
overhead_note_heap(struct overhead *overhead, uint64_t live_bytes,
                   uint64_t store_bytes, uint64_t fall_bytes)
{
    int64_t held = (int64_t)live_bytes - (int64_t)store_bytes;
    int64_t shrunk = overhead->store_bytes - (int64_t)store_bytes;

    if (shrunk > 0) fall_bytes -= min_u64(fall_bytes, (uint64_t)shrunk);
    overhead->store_bytes = (int64_t)store_bytes;
    overhead->freed_bytes = fall_bytes >= TEMPORARY_LEAST ? fall_bytes : 0;
    if (overhead->samples == 0 || held < overhead->usual_bytes)
        overhead->usual_bytes = held;
    overhead->buffer_bytes =
        max_u64(overhead->buffer_bytes,
                (uint64_t)(held - overhead->usual_bytes) + fall_bytes);
    overhead->usual_bytes += (held - overhead->usual_bytes) / USUAL_TICKS;
}

static uint64_t
lasting_bytes(const struct overhead *overhead, uint64_t bytes)
{
    for (uint32_t i = 0; i < OVERHEAD_SECONDS; i++)
        bytes = min_u64(bytes, overhead->peaks[i]);
    return bytes;
}

/* The overhead that scripts and clients cannot explain. A burst must be no part
 * of that: they would reuse its pages, and keep it counted until it is lasting.
 * The same goes for what a script's heap adds before its size is reported. */
static uint64_t
baseline(const struct overhead *overhead)
{
    return overhead->samples > 0 ? lasting_bytes(overhead, overhead->rest_bytes)
                                 : overhead->rest_bytes;
}

/* Their blocks stay resident for a moment after a feed has ended. */
uint64_t
overhead_without_feeds(struct overhead *overhead, uint64_t bytes,
                       uint64_t rss_bytes, uint64_t max_bytes)
{
    uint64_t host = overhead->host_bytes;
    uint64_t most = spare(overhead, max_bytes) > 0
                        ? max_bytes + spare(overhead, max_bytes)
                        : host - host / HOST_SHARE;
    uint64_t growth = bytes - min_u64(bytes, baseline(overhead));
    uint64_t feeds =
        overhead->rest_bytes > 0 ? min_u64(overhead->feed_bytes, growth) : 0;

    overhead->feed_bytes -= overhead->feed_bytes / DECAY_SHARE;
    overhead->feed_budget = most - min_u64(most, rss_bytes - feeds);
    return bytes - feeds;
}

/* The sizes are estimates, so they only ever explain growth. Freed memory needs
 * no space on the host, because the tick returns it. */
uint64_t
overhead_exempt(struct overhead *overhead, uint64_t bytes, uint64_t max_bytes)
{
    uint64_t clients = atomic_load(&overhead->client_bytes);
    uint64_t scripts = atomic_load(&overhead->script_bytes);
    uint64_t growth = bytes - min_u64(bytes, baseline(overhead));
    uint64_t rise = bytes - min_u64(bytes, overhead->rest_bytes);
    /* Lua's many small blocks are rounded up, and leave gaps. */
    uint64_t held = (scripts >= TEMPORARY_LEAST ? scripts + scripts / 2 : 0) +
                    clients - min_u64(clients, max_bytes / CLIENTS_SHARE);

    /* A buffer stays resident for a moment after its size is no longer
     * reported, and one sample that nothing explains could evict every key. */
    held = max_u64(held, overhead->held_bytes);
    overhead->held_bytes = held - held / DECAY_SHARE;
    if (max_bytes == 0 || overhead->rest_bytes == 0) growth = rise = 0;
    overhead->exempt_bytes =
        min_u64(growth, min_u64(held, spare(overhead, max_bytes)));
    rise = min_u64(rise, overhead->exempt_bytes +
                             RESIDENT_TIMES * overhead->freed_bytes);
    overhead->rest_bytes = bytes - max_u64(overhead->exempt_bytes, rise);
    return overhead->rest_bytes;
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
    uint64_t burst;

    for (uint32_t i = 0; is_starting && i < OVERHEAD_SECONDS; i++) {
        if (data_bytes < EMPTY_BYTES || overhead->peaks[i] == 0)
            overhead->peaks[i] = bytes;
    }
    if (is_starting && data_bytes < EMPTY_BYTES) return bytes;
    overhead->peak = max_u64(overhead->peak, bytes);
    if (atomic_load(&overhead->transfer_bytes) > 0)
        overhead->buffer_bytes = bytes;
    burst = min_u64(bytes - lasting_bytes(overhead, bytes),
                    RESIDENT_TIMES * overhead->buffer_bytes);
    overhead->buffer_bytes -= overhead->buffer_bytes / DECAY_SHARE;
    if (++overhead->samples % OVERHEAD_SAMPLES_PER_SECOND == 0)
        end_second(overhead);
    burst -= min_u64(burst, share(data_bytes));
    return bytes - min_u64(burst, allowance(overhead, max_bytes));
}
