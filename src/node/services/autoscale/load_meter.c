/*
 * Every figure comes from counters and samples that are kept anyway.
 */
#include "node/services/autoscale/load_meter.h"

#include "cluster/replication/host/sets.h"
#include "cluster/topology/gauges.h"
#include "cluster/topology/weights.h"
#include "node/services/service/api.h"
#include "redis/command/server/info/info.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/shed.h"
#include "storage/store/tier.h"

#include <math.h>

enum {
    USABLE_PERCENT = 90, /* of a node's capacity, for planning */
    HOT_STALE_S = 10,    /* without a sample, after which no key is hot */
    FULL_FORGOTTEN_MS = 24 * 3600 * 1000,
};

/* ---- CPU and traffic ---- */

/* Return the growth of a counter, which CONFIG RESETSTAT may have restarted. */
static double
advance(uint64_t *last, uint64_t now)
{
    uint64_t growth = now - min_u64(now, *last);

    *last = now;
    return (double)growth;
}

static uint64_t
command_ticks(const struct node *node)
{
    uint32_t count = cmd_count();
    uint64_t ticks = 0;

    for (uint32_t worker = 0; worker < node_worker_count(node); worker++) {
        for (uint32_t i = 0; i < count; i++)
            ticks += metric_get(
                &worker_env(node_worker(node, worker))->stats[i].ticks);
    }
    return ticks;
}

/* Truncated names may be equal for different keys. */
static uint16_t
slot_of_key(const struct store *store, const struct hot_key *key)
{
    if (key->name_bytes > sizeof(key->name)) return (uint16_t)key->hash;
    return (uint16_t)store_key(store, key->db, hot_key_name(key)).slot;
}

/* Boyer and Moore's majority vote. The ranks add up to all uses of keys. */
static struct scale_traffic
find_hot_slot(struct cmd_shared *shared, int64_t now_ms)
{
    struct hot_keys *hot = &shared->hot_keys;
    uint16_t slots[HOT_KEYS] = {0}, slot = 0;
    double lead = 0, all = 0, uses = 0;

    lock_take(&hot->lock);
    for (uint32_t i = 0; i < HOT_KEYS; i++) {
        const struct hot_key *key = &hot->keys[i];

        if (key->rank <= 0 || now_ms / 1000 > hot->second + HOT_STALE_S)
            continue;
        slots[i] = slot_of_key(shared->store, key);
        all += key->rank;
        lead += slots[i] == slot ? key->rank : -key->rank;
        if (lead >= 0) continue;
        lead = -lead;
        slot = slots[i];
    }
    for (uint32_t i = 0; i < HOT_KEYS; i++)
        uses += slots[i] == slot ? hot->keys[i].rank : 0;
    lock_drop(&hot->lock);
    return (struct scale_traffic){.hot_percent =
                                      (uint8_t)(all > 0 ? 100 * uses / all : 0),
                                  .hot_slot = slot};
}

/* Older samples fade, but the proportions outlast a pause in the traffic. */
static struct scale_mix
take_mix(struct hot_keys *hot)
{
    uint8_t shares[REQUEST_KINDS] = {0}, slots[REQUEST_KINDS] = {0};
    struct request_mix *mix = &hot->mix;
    double all = 0;

    lock_take(&hot->lock);
    for (uint32_t i = 0; i < REQUEST_KINDS; i++)
        all += mix->requests[i];
    for (uint32_t i = 0; all >= 1 && i < REQUEST_KINDS; i++) {
        shares[i] = (uint8_t)round(SCALE_MIX_WHOLE * mix->requests[i] / all);
        slots[i] = shares[i] > 0
                       ? (uint8_t)round(mix->slots[i] / mix->requests[i])
                       : 1;
        mix->requests[i] *= 0.75;
        mix->slots[i] *= 0.75;
    }
    lock_drop(&hot->lock);
    return (struct scale_mix){shares[REQUEST_WRITE], shares[REQUEST_GATHER],
                              shares[REQUEST_TRANSACTION],
                              slots[REQUEST_GATHER],
                              slots[REQUEST_TRANSACTION]};
}

static void
measure_work(struct load_meter *meter, const struct worker *worker,
             uint64_t *gauges)
{
    struct node *node = worker_node(worker);
    const struct process_facts *facts = &node_shared(node)->facts;
    int64_t now_ms = worker_env(worker)->now_ms;
    struct scale_traffic traffic = find_hot_slot(node_shared(node), now_ms);
    double core_percent_us =
        (double)max_u64((uint64_t)(now_ms - meter->sampled_ms), 1) * 10;
    double us_per_percent =
        core_percent_us *
        (meter->cores > 0 ? meter->cores : node_worker_count(node));
    double cpu_us = advance(&meter->cpu_us, metric_get(&facts->cpu_user_us) +
                                                metric_get(&facts->cpu_sys_us));
    double command_us = advance(&meter->command_ticks, command_ticks(node)) *
                        worker_env(worker)->limits.us_per_tick;
    /* Entries are applied under one lock, whichever thread does it. Time in
     * which its holder did not run is no load. */
    double serial_us = fmin(
        cpu_us, advance(&meter->serial_ticks,
                        sets_status(ring_sets(node_ring(node)))->locked_ticks) *
                    worker_env(worker)->limits.us_per_tick);
    double percent = fmax(cpu_us / us_per_percent, serial_us / core_percent_us);

    meter->sampled_ms = now_ms;
    traffic.mix = take_mix(&node_shared(node)->hot_keys);
    traffic.execution =
        (uint8_t)min_u64(UINT8_MAX, (uint64_t)(command_us / us_per_percent));
    gauges[SCALE_CPU] = min_u64(100, (uint64_t)round(percent));
    gauges[GAUGE_TRAFFIC] = gauges_pack_traffic(traffic);
}

/* ---- storage ---- */

/* Count memory or the disk; the fuller one decides. 0 is no limit. */
static void
count_space(uint64_t *gauges, uint64_t used, uint64_t capacity)
{
    uint64_t usable = capacity / 100 * USABLE_PERCENT;

    if (capacity == 0) return;
    gauges[GAUGE_FREE] =
        min_u64(gauges[GAUGE_FREE], usable - min_u64(usable, used));
    gauges[SCALE_MEMORY] =
        max_u64(gauges[SCALE_MEMORY], min_u64(100, used * 100 / capacity));
}

/* Free cells count as room. They are what a division leaves behind, and the
 * store gathers them before it evicts. */
struct crowding_memory
load_meter_memory(const struct cmd_shared *shared)
{
    const struct store *store = shared->store;
    int64_t limit = settings_int(shared->settings, SETTING_MAXMEMORY);
    int64_t data = store_data_bytes(store);
    int64_t room = limit - (store_used_bytes(store) - data);
    struct store_stats stats;

    store_stats(store, &stats);
    data -= (int64_t)(stats.heap_bytes - stats.object_bytes +
                      shed_lent_bytes(store));
    if (room < 1) room = 1;
    return (struct crowding_memory){
        .held_bytes = (data > 0 ? (uint64_t)data : 0) + store_disk_bytes(store),
        .room_bytes = limit > 0 ? (uint64_t)room : 0};
}

/*
 * Memory pressure is how close the node is to refusing writes. A node that
 * evicts, or can move values to disk, fills any amount of memory by design, so
 * only what it cannot free counts. A pure cache has space for any slots.
 */
static void
measure_storage(const struct cmd_shared *shared, uint64_t *gauges)
{
    const struct store *store = shared->store;
    bool evicts = policy_evicts_some(store);
    bool has_log = atomic_load(&shared->log) != NULL;
    uint64_t disk = disk_limit_capacity(shared->settings), on_disk;
    struct crowding_memory memory = load_meter_memory(shared);
    struct store_stats stats;

    gauges[GAUGE_FLAGS] |= gauges_pack_limits(
        (uint64_t)settings_int(shared->settings, SETTING_MAXMEMORY), disk);
    if (shared->holds_limit) gauges[GAUGE_FLAGS] |= FLAG_HOLDS_LIMIT;
    if (store_is_overfull(store)) gauges[GAUGE_FLAGS] |= FLAG_OVERFULL;
    store_stats(store, &stats);
    stats.object_bytes -= min_u64(stats.object_bytes, shed_lent_bytes(store));
    gauges[GAUGE_HELD] = memory.held_bytes;
    gauges[GAUGE_ROOM] = memory.room_bytes;
    gauges[GAUGE_DATA] = stats.object_bytes + stats.table_bytes;
    gauges[GAUGE_PAYLOAD] =
        has_log ? info_live_bytes(store) : stats.object_bytes;
    gauges[GAUGE_FREE] = UINT64_MAX;
    if (evicts && policy_evicts_all(store)) return;
    gauges[GAUGE_FLAGS] |= FLAG_NO_EVICTION;
    if (evicts) gauges[GAUGE_DATA] = policy_protected_bytes(store);
    if (disk == 0 || store_tier_is_exhausted(store))
        count_space(
            gauges, policy_unevictable_bytes(store),
            (uint64_t)settings_int(shared->settings, SETTING_MAXMEMORY));
    if (disk == 0 || !has_log) return;
    on_disk = evicts ? gauges[GAUGE_DATA] + policy_protected_disk_bytes(store)
                     : gauges[GAUGE_PAYLOAD];
    gauges[GAUGE_DATA] = max_u64(gauges[GAUGE_DATA], on_disk);
    count_space(gauges, on_disk, disk);
}

/* A cache that is flushed at each deployment soon fills again. It would spread
 * and divide each time if a node forgot its evictions any sooner. */
static void
note_evictions(struct load_meter *meter, const struct cmd_shared *shared,
               uint64_t *gauges)
{
    uint64_t maxmemory =
        (uint64_t)settings_int(shared->settings, SETTING_MAXMEMORY);
    struct store_stats stats;

    store_stats(shared->store, &stats);
    /* CONFIG RESETSTAT restarts the count. */
    if (stats.evicted != meter->evicted && stats.evicted > 0) {
        meter->has_evicted = true;
        meter->half_full_ms = meter->sampled_ms;
    }
    if (2 * gauges[GAUGE_HELD] >= gauges[GAUGE_ROOM])
        meter->half_full_ms = meter->sampled_ms;
    if ((meter->maxmemory > 0 && maxmemory > meter->maxmemory) ||
        meter->sampled_ms - meter->half_full_ms >= FULL_FORGOTTEN_MS)
        meter->has_evicted = false;
    meter->evicted = stats.evicted;
    if (maxmemory > 0) meter->maxmemory = maxmemory;
    if (meter->has_evicted) gauges[GAUGE_FLAGS] |= FLAG_HAS_EVICTED;
}

/* Return the weight that this node would derive now, or 0 with ring-weight. */
static double
present_size(const struct node *node)
{
    const struct cmd_shared *shared = node_shared(node);
    uint64_t memory =
        (uint64_t)settings_int(shared->settings, SETTING_MAXMEMORY);

    if (settings_decimal(shared->settings, SETTING_RING_WEIGHT) > 0) return 0;
    return weights_derive(memory != 0 ? memory
                                      : shared->facts.memory_limit_bytes,
                          node_worker_count(node));
}

void
load_meter_read(struct load_meter *meter, const struct worker *worker,
                uint64_t *gauges)
{
    measure_work(meter, worker, gauges);
    measure_storage(worker_shared(worker), gauges);
    note_evictions(meter, worker_shared(worker), gauges);
    gauges[GAUGE_FLAGS] |= gauges_pack_size(present_size(worker_node(worker)));
    /* Further copies that stay uncompressed would divide the ring again. */
    if (!ring_has_surplus(worker_ring(worker)) &&
        !compression_is_on(worker_shared(worker)->store))
        gauges[GAUGE_HELD] +=
            compression_saved_bytes(worker_shared(worker)->store);
}
