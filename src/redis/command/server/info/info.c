/*
 * INFO: sections and fields as Redis has them, in its order. Collectors read
 * them by name, some by place, so a field of something that is not here is
 * present with a neutral value.
 */
#include "redis/command/server/info/info.h"
#include "redis/command/scripting.h"
#include "redis/command/server/cluster/cluster.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/derived.h"
#include "config/policy_name.h"
#include "redis/command/search/definitions.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/connection/role.h"
#include "redis/command/server/info/info_keyspace.h"
#include "redis/command/server/info/info_stats.h"
#include "redis/command/server/save.h"
#include "redis/pubsub/lanes.h"
#include "redis/pubsub/waiters.h"
#include "storage/index/indexes.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/training.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/tier.h"

#include <stdio.h>

void
info_sample(struct cmd_shared *shared, int64_t now_ms)
{
    uint64_t counters[RATE_COUNT] = {0};
    uint64_t used_bytes = info_used_bytes(shared);
    uint32_t i;

    for (i = 0; i < shared->worker_count; i++) {
        const struct metrics *metrics = &shared->envs[i].metrics;

        counters[RATE_COMMANDS] += metric_get(&metrics->commands_processed);
        counters[RATE_INPUT_BYTES] += metric_get(&metrics->net_input_bytes);
        counters[RATE_OUTPUT_BYTES] += metric_get(&metrics->net_output_bytes);
    }
    rates_sample(&shared->rates, counters, now_ms);
    if (atomic_load_explicit(&shared->rates.startup_bytes,
                             memory_order_relaxed) == 0) {
        atomic_store_explicit(&shared->rates.startup_bytes,
                              max_u64(used_bytes, 1), memory_order_relaxed);
    }
    if (used_bytes >
        atomic_load_explicit(&shared->rates.peak_bytes, memory_order_relaxed)) {
        atomic_store_explicit(&shared->rates.peak_bytes, used_bytes,
                              memory_order_relaxed);
    }
}

void
info_human(char out[24], uint64_t bytes)
{
    static const char units[] = "KMGTPE";
    double size = (double)bytes;
    int unit = -1;

    while (size >= 1024 && unit < 5) {
        size /= 1024;
        unit++;
    }
    if (unit < 0) {
        (void)snprintf(out, 24, "%lluB", (unsigned long long)bytes);
    } else {
        (void)snprintf(out, 24, "%.2f%c", size, units[unit]);
    }
}

/* Some clients send INFO on each connection, and printf is slow. */
static void
put_int(struct info *info, const char *name, int64_t value)
{
    char digits[24] = ":";

    buf_must_add(info->out, name, strlen(name));
    buf_must_add(info->out, digits, 1 + number_format_int(digits + 1, value));
    buf_must_add(info->out, "\r\n", 2);
}

/* A value may be a path, which must not end the line. */
static void
put(struct info *info, const char *name, const char *value)
{
    buf_must_printf(info->out, "%s:", name);
    for (; *value != '\0'; value++)
        buf_must_add(info->out, (unsigned char)*value < ' ' ? "_" : value, 1);
    buf_must_add(info->out, "\r\n", 2);
}

static void
put_size(struct info *info, const char *name, uint64_t bytes)
{
    char human[24];

    info_human(human, bytes);
    buf_must_printf(info->out, "%s:%llu\r\n%s_human:%s\r\n", name,
                    (unsigned long long)bytes, name, human);
}

/* Fields that always say the same: text ready to be sent. */
static void
put_fixed(struct info *info, const char *text)
{
    buf_must_add(info->out, text, strlen(text));
}

#define SUM(info, name) sum((info), offsetof(struct metrics, name))

static uint64_t
sum(const struct info *info, size_t offset)
{
    uint64_t total = 0;
    uint32_t i;

    for (i = 0; i < info->shared->worker_count; i++) {
        const char *metrics = (const char *)&info->shared->envs[i].metrics;

        total += metric_get(
            (const _Atomic uint64_t *)(const void *)(metrics + offset));
    }
    return total;
}

#define MAX(info, name) largest((info), offsetof(struct metrics, name))

static uint64_t
largest(const struct info *info, size_t offset)
{
    uint64_t most = 0;
    uint32_t i;

    for (i = 0; i < info->shared->worker_count; i++) {
        const char *metrics = (const char *)&info->shared->envs[i].metrics;

        most = max_u64(
            most, metric_get((const _Atomic uint64_t *)(const void *)(metrics +
                                                                      offset)));
    }
    return most;
}

static uint64_t
count_clients(const struct cmd_shared *shared)
{
    struct info info = {.shared = shared};

    return SUM(&info, clients_connected);
}

static void
put_zone(struct info *info)
{
    char *zone = settings_zone(info->shared->settings);

    zone[strcspn(zone, "\r\n")] = '\0';
    put(info, "availability_zone", zone);
    mem_free(zone);
}

static void
info_server(struct info *info)
{
    const struct process_facts *facts = &info->shared->facts;
    const struct cmd_env *env = info->call->env;
    const struct settings *settings = info->shared->settings;
    int64_t hz = settings_int(settings, SETTING_HZ);
    int64_t up_s = (env->host_ms - facts->start_wall_ms) / 1000;

    if (up_s < 0) up_s = 0;
    put(info, "redis_version", KULA_REDIS_VERSION);
    put_fixed(info, "redis_git_sha1:00000000\r\nredis_git_dirty:0\r\n"
                    "redis_build_id:0\r\n");
    put(info, "redis_mode",
        cluster_is_client(info->call) ? "cluster" : "standalone");
    put(info, "os", facts->os);
    put_int(info, "arch_bits", (int64_t)sizeof(void *) * 8);
    put_fixed(info, "monotonic_clock:POSIX clock_gettime\r\n");
    put(info, "multiplexing_api", facts->multiplexing_api);
    put_fixed(info, "atomicvar_api:c11-builtin\r\n");
    buf_must_printf(info->out, "gcc_version:%d.%d.%d\r\n", __GNUC__,
                    __GNUC_MINOR__, __GNUC_PATCHLEVEL__);
    put_int(info, "process_id", facts->pid);
    put(info, "process_supervised",
        facts->supervised[0] != '\0' ? facts->supervised : "no");
    put(info, "run_id", facts->run_id);
    put_int(info, "tcp_port", settings_main_port(settings));
    put_int(info, "server_time_usec", (int64_t)env->wall_us);
    put_int(info, "uptime_in_seconds", up_s);
    put_int(info, "uptime_in_days", up_s / (24 * 3600));
    put_int(info, "hz", hz);
    put_int(info, "configured_hz", hz);
    put_int(info, "lru_clock", (env->wall_ms / 1000) & 0xffffff);
    put(info, "executable", facts->executable);
    put(info, "config_file", facts->config_file);
    put_int(info, "io_threads_active", info->shared->worker_count > 1);
    put_zone(info);
    put(info, "server_name", "kula");
    put(info, "kula_version", KULA_VERSION);
}

static void
info_clients_section(struct info *info)
{
    put_int(info, "connected_clients", (int64_t)count_clients(info->shared));
    put_int(info, "cluster_connections", 0);
    put_int(info, "maxclients",
            settings_int(info->shared->settings, SETTING_MAXCLIENTS));
    put_int(info, "client_recent_max_input_buffer",
            (int64_t)MAX(info, recent_input_bytes));
    put_int(info, "client_recent_max_output_buffer",
            (int64_t)MAX(info, recent_output_bytes));
    put_int(info, "blocked_clients", (int64_t)SUM(info, clients_blocked));
    put_int(info, "tracking_clients", (int64_t)SUM(info, clients_tracking));
    put_int(info, "pubsub_clients", (int64_t)SUM(info, clients_subscribed));
    put_int(info, "watching_clients", (int64_t)SUM(info, clients_watching));
    put_fixed(info, "clients_in_timeout_table:0\r\n");
    put_int(info, "total_watched_keys", (int64_t)SUM(info, clients_watches));
    put_int(info, "total_blocking_keys",
            (int64_t)waiters_key_count(info->shared->waiters));
    put_fixed(info, "total_blocking_keys_on_nokey:0\r\n");
}

static double
ratio(uint64_t a, uint64_t b)
{
    return b > 0 ? (double)a / (double)b : 0;
}

/* Scripts and functions share their interpreters. */
static void
info_memory_scripts(struct info *info)
{
    struct scripting_stats stats = scripting_stats(info->call);

    put_size(info, "used_memory_lua", stats.lua_bytes);
    put_int(info, "used_memory_vm_eval", (int64_t)stats.lua_bytes);
    put_int(info, "used_memory_scripts_eval", (int64_t)stats.script_bytes);
    put_int(info, "number_of_cached_scripts", (int64_t)stats.script_count);
    put_int(info, "number_of_functions", (int64_t)stats.function_count);
    put_int(info, "number_of_libraries", (int64_t)stats.library_count);
    put_int(info, "used_memory_vm_functions", 0);
    put_size(info, "used_memory_vm_total", stats.lua_bytes);
    put_int(info, "used_memory_functions", (int64_t)stats.library_bytes);
    put_size(info, "used_memory_scripts",
             stats.script_bytes + stats.library_bytes);
}

static void
info_compression(struct info *info)
{
    const struct store *store = info->shared->store;
    struct dictionary_counts counts = training_counts(store);

    put_int(info, "compression_saved_bytes",
            (int64_t)compression_saved_bytes(store));
    put_int(info, "compression_dictionaries", counts.kept);
    put_int(info, "compression_dictionaries_trained", (int64_t)counts.added);
    put_int(info, "compression_dictionaries_damaged", (int64_t)counts.damaged);
}

static void
info_memory_used(struct info *info, const struct info_memory *memory)
{
    uint64_t net =
        memory->used_bytes - min_u64(memory->startup_bytes, memory->used_bytes);

    put_size(info, "used_memory", memory->used_bytes);
    put_size(info, "used_memory_rss", memory->rss_bytes);
    put_size(info, "used_memory_peak", memory->peak_bytes);
    buf_must_printf(info->out, "used_memory_peak_perc:%.2f%%\r\n",
                    100 * ratio(memory->used_bytes, memory->peak_bytes));
    put_int(info, "used_memory_overhead", (int64_t)memory->overhead_bytes);
    put_int(info, "used_memory_startup", (int64_t)memory->startup_bytes);
    put_int(info, "used_memory_program",
            (int64_t)metric_get(&info->shared->facts.program_bytes));
    put_int(info, "used_memory_dataset", (int64_t)memory->dataset_bytes);
    buf_must_printf(info->out, "used_memory_dataset_perc:%.2f%%\r\n",
                    100 * ratio(min_u64(memory->dataset_bytes, net), net));
    put_int(info, "allocator_allocated", (int64_t)memory->allocated_bytes);
    put_int(info, "allocator_active", (int64_t)memory->active_bytes);
    put_int(info, "allocator_resident", (int64_t)memory->resident_bytes);
    put_fixed(info, "allocator_muzzy:0\r\n");
    put_size(info, "total_system_memory",
             info->shared->facts.total_memory_bytes);
    info_memory_scripts(info);
}

static void
put_setting(struct info *info, const char *name, enum setting id)
{
    struct buf text = {0};

    settings_show(info->shared->settings, id, &text);
    buf_must_printf(info->out, "%s:%.*s\r\n", name, (int)text.used,
                    text.data != NULL ? text.data : "");
    buf_deinit(&text);
}

/* Job queues read maxmemory_policy to learn whether their keys are safe. */
static void
info_eviction(struct info *info)
{
    const struct store *store = info->shared->store;
    const struct policy_rules *rules = policy_rules(store);
    struct policy_rule rule =
        policy_get_database(rules, info->call->client->db);

    if (rule.is_set) {
        put(info, "maxmemory_policy", policy_name_of(rule.policy));
    } else {
        put_setting(info, "maxmemory_policy", SETTING_MAXMEMORY_POLICY);
    }
    put_int(info, "maxmemory_policy_rules", rules != NULL ? rules->count : 0);
    put_size(info, "used_memory_protected", policy_protected_bytes(store));
    put_size(info, "used_memory_unevictable", policy_unevictable_bytes(store));
}

static void
info_memory_section(struct info *info)
{
    struct info_memory memory;

    info_memory(info->call->env, &memory);
    info_memory_used(info, &memory);
    put_size(info, "maxmemory",
             (uint64_t)settings_int(info->shared->settings, SETTING_MAXMEMORY));
    info_eviction(info);
    buf_must_printf(
        info->out,
        "allocator_frag_ratio:%.2f\r\nallocator_frag_bytes:%lld\r\n"
        "allocator_rss_ratio:%.2f\r\nallocator_rss_bytes:%lld\r\n"
        "rss_overhead_ratio:%.2f\r\nrss_overhead_bytes:%lld\r\n"
        "mem_fragmentation_ratio:%.2f\r\nmem_fragmentation_bytes:%lld\r\n",
        ratio(memory.active_bytes, memory.allocated_bytes),
        (long long)(memory.active_bytes - memory.allocated_bytes),
        ratio(memory.resident_bytes, memory.active_bytes),
        (long long)(memory.resident_bytes - memory.active_bytes),
        ratio(memory.rss_bytes, memory.resident_bytes),
        (long long)(memory.rss_bytes - memory.resident_bytes),
        ratio(memory.rss_bytes, memory.used_bytes),
        (long long)(memory.rss_bytes - memory.used_bytes));
    put_fixed(info, "mem_not_counted_for_evict:0\r\n"
                    "mem_replication_backlog:0\r\n"
                    "mem_total_replication_buffers:0\r\n"
                    "mem_clients_slaves:0\r\n");
    put_int(info, "mem_clients_normal", (int64_t)memory.clients_bytes);
    put_fixed(info, "mem_cluster_links:0\r\nmem_aof_buffer:0\r\n");
    put(info, "mem_allocator", mem_allocator_name());
    put_fixed(info, "mem_overhead_db_hashtable_rehashing:0\r\n");
    put_fixed(info, "active_defrag_running:0\r\n"
                    "lazyfree_pending_objects:0\r\nlazyfreed_objects:0\r\n");
    info_compression(info);
}

/* Redis's words, and percent as it has them. */
static void
info_loading(struct info *info)
{
    const struct load_facts *facts = &info->shared->loading;
    uint64_t total = metric_get(&facts->total_bytes);
    uint64_t loaded = metric_get(&facts->loaded_bytes);
    int64_t start_s = atomic_load(&facts->start_wall_s);
    int64_t now_s = info->call->env->wall_ms / 1000, left_s = 1;

    if (!atomic_load(&facts->is_on)) return;
    if (loaded > 0)
        left_s = (int64_t)((double)(now_s - start_s) *
                           (double)(total - loaded) / (double)loaded);
    put_int(info, "loading_start_time", start_s);
    put_int(info, "loading_total_bytes", (int64_t)total);
    put_int(info, "loading_rdb_used_mem", 0);
    put_int(info, "loading_loaded_bytes", (int64_t)loaded);
    buf_must_printf(info->out, "loading_loaded_perc:%.2f\r\n",
                    total > 0 ? (double)loaded * 100 / (double)total : 0.0);
    put_int(info, "loading_eta_seconds", left_s);
}

static void
info_saves(struct info *info)
{
    const struct log_facts *facts = &info->shared->log_facts;
    bool is_saving = save_state(info->shared) != SAVE_NONE;
    uint64_t saved_changes = atomic_load(&facts->saved_changes);

    put_int(info, "rdb_changes_since_last_save",
            (int64_t)(store_changes(info->shared->store) - saved_changes));
    put_int(info, "rdb_bgsave_in_progress", is_saving);
    put_int(
        info, "rdb_last_save_time",
        atomic_load_explicit(&info->shared->last_save_s, memory_order_relaxed));
    put(info, "rdb_last_bgsave_status",
        atomic_load(&facts->save_failed) ? "err" : "ok");
    put_int(info, "rdb_last_bgsave_time_sec",
            atomic_load(&facts->save_took_ms) / 1000);
    put_int(info, "rdb_current_bgsave_time_sec",
            is_saving ? (info->call->env->now_ms -
                         atomic_load(&facts->save_began_ms)) /
                            1000
                      : -1);
    put_int(info, "rdb_saves", (int64_t)metric_get(&facts->saves));
    put_fixed(info, "rdb_last_cow_size:0\r\nrdb_last_load_keys_expired:0\r\n");
    put_int(info, "rdb_last_load_keys_loaded",
            (int64_t)metric_get(&info->shared->loading.frames));
}

uint64_t
info_live_bytes(const struct store *store)
{
    struct store_stats stats;

    store_stats(store, &stats);
    return stats.object_bytes + store_disk_bytes(store) +
           compression_unlogged_bytes(store) +
           store_count_all(store) * LOG_FRAME_BYTES;
}

/* What the log itself knows. */
static void
info_log(struct info *info, struct log *log)
{
    const struct log_facts *facts = &info->shared->log_facts;
    struct log_stats stats;
    double fresh;

    log_stats(log, &stats);
    /* what was rewritten is counted by what was looked at: a little more */
    fresh = (double)(stats.appended - min_u64(stats.rewritten, stats.appended));
    put_int(info, "aof_current_size", (int64_t)stats.bytes);
    put_int(info, "aof_base_size", (int64_t)stats.base_bytes);
    put_fixed(info, "aof_pending_rewrite:0\r\naof_buffer_length:0\r\n");
    put_int(info, "aof_pending_bio_fsync", stats.unsynced > 0);
    put_fixed(info, "aof_delayed_fsync:0\r\n");
    put_setting(info, "log_fsync", SETTING_APPENDFSYNC);
    /* objects are counted with the unused ends of their cells */
    put_int(
        info, "log_live_bytes",
        (int64_t)min_u64(info_live_bytes(info->shared->store), stats.bytes));
    put_int(info, "log_segments", stats.segments);
    put_int(info, "log_lost_segments", stats.damage.lost_segments);
    put_int(info, "log_damaged_bytes", (int64_t)stats.damage.bytes);
    put_int(info, "log_syncs", (int64_t)stats.syncs);
    put_int(info, "log_last_sync_age_ms",
            stats.synced_ms != 0 ? info->call->env->now_ms - stats.synced_ms
                                 : -1);
    put_int(info, "log_sync_errors", (int64_t)stats.sync_errors);
    put(info, "log_error", log_error(log) != 0 ? log_error_text(log) : "");
    put_int(info, "log_unsynced_bytes", (int64_t)stats.unsynced);
    put_int(info, "log_missed_changes", (int64_t)stats.missed);
    buf_must_printf(info->out, "log_write_amplification:%.2f\r\n",
                    fresh > 0 ? (double)stats.appended / fresh : 1.0);
    put_int(info, "log_snapshot_bytes",
            (int64_t)atomic_load(&facts->saved_bytes));
}

/* Values that are on disk alone. */
static void
info_disk(struct info *info)
{
    const struct store *store = info->shared->store;
    uint64_t away = store_external_count(store);

    away -= min_u64(away, store_stub_count(store));
    put_int(info, "disk_max_bytes",
            settings_int(info->shared->settings, SETTING_DISK_MAX_BYTES));
    put_int(info, "disk_only_keys", (int64_t)away);
    put_int(info, "disk_only_paged_keys", (int64_t)store_paged_count(store));
    put_int(info, "disk_only_bytes", (int64_t)store_disk_bytes(store));
    put_int(info, "disk_reads", (int64_t)store_fetched(store));
    put_int(info, "disk_read_errors", (int64_t)store_unreadable(store));
    put_int(info, "disk_full", store_is_disk_full(store));
}

static void
info_persistence(struct info *info)
{
    const struct log_facts *facts = &info->shared->log_facts;
    bool is_on_demand = atomic_load(&facts->is_on_demand);
    struct log *log = is_on_demand ? NULL : atomic_load(&info->shared->log);
    bool is_rewriting = !is_on_demand && atomic_load(&facts->is_rewriting);
    struct log_stats stats = {0};

    if (log != NULL) log_stats(log, &stats);
    put_int(info, "loading", atomic_load(&info->shared->is_loading));
    put_fixed(info, "async_loading:0\r\ncurrent_cow_peak:0\r\n"
                    "current_cow_size:0\r\ncurrent_cow_size_age:0\r\n"
                    "current_fork_perc:0.00\r\n"
                    "current_save_keys_processed:0\r\n"
                    "current_save_keys_total:0\r\n");
    info_saves(info);
    put_int(info, "aof_enabled",
            log != NULL &&
                settings_int(info->shared->settings, SETTING_APPENDONLY) != 0);
    /* A new log lacks keys already before the tick that begins its rewrite. */
    put_int(info, "aof_rewrite_in_progress",
            is_rewriting || (log != NULL && !is_on_demand &&
                             atomic_load(&facts->is_partial)));
    put_int(info, "aof_rewrite_scheduled", atomic_load(&facts->wants_rewrite));
    put_int(info, "aof_last_rewrite_time_sec",
            atomic_load(&facts->rewrite_took_ms) / 1000);
    put_int(info, "aof_current_rewrite_time_sec",
            is_rewriting ? (info->call->env->now_ms -
                            atomic_load(&facts->rewrite_began_ms)) /
                               1000
                         : -1);
    put(info, "aof_last_bgrewrite_status",
        atomic_load(&facts->rewrite_failed) ? "err" : "ok");
    put_int(info, "aof_rewrites", (int64_t)atomic_load(&facts->rewrites));
    put_fixed(info, "aof_rewrites_consecutive_failures:0\r\n");
    put(info, "aof_last_write_status",
        log == NULL || log_error(log) == 0 ? "ok" : "err");
    put_fixed(info, "aof_last_cow_size:0\r\nmodule_fork_in_progress:0\r\n"
                    "module_fork_last_cow_size:0\r\n");
    if (log != NULL) info_log(info, log);
    info_disk(info);
    info_loading(info);
}

static void
info_traffic(struct info *info)
{
    const struct rates *rates = &info->shared->rates;

    put_int(info, "total_connections_received",
            (int64_t)SUM(info, connections_received));
    put_int(info, "total_commands_processed",
            (int64_t)SUM(info, commands_processed));
    put_int(info, "instantaneous_ops_per_sec",
            (int64_t)rates_get(rates, RATE_COMMANDS));
    put_int(info, "total_net_input_bytes", (int64_t)SUM(info, net_input_bytes));
    put_int(info, "total_net_output_bytes",
            (int64_t)SUM(info, net_output_bytes));
    put_fixed(info, "total_net_repl_input_bytes:0\r\n"
                    "total_net_repl_output_bytes:0\r\n");
    buf_must_printf(info->out,
                    "instantaneous_input_kbps:%.2f\r\n"
                    "instantaneous_output_kbps:%.2f\r\n",
                    (double)rates_get(rates, RATE_INPUT_BYTES) / 1024,
                    (double)rates_get(rates, RATE_OUTPUT_BYTES) / 1024);
    put_fixed(info, "instantaneous_input_repl_kbps:0.00\r\n"
                    "instantaneous_output_repl_kbps:0.00\r\n");
    put_int(info, "rejected_connections",
            (int64_t)SUM(info, connections_rejected));
    put_fixed(info,
              "sync_full:0\r\nsync_partial_ok:0\r\nsync_partial_err:0\r\n");
}

static void
info_stats(struct info *info)
{
    struct store_stats stats;
    struct hub_stats hub;

    store_stats(info->shared->store, &stats);
    info_traffic(info);
    put_int(info, "expired_subkeys", (int64_t)stats.expired_fields);
    put_int(info, "expired_keys", (int64_t)stats.expired);
    put_fixed(info, "expired_stale_perc:0.00\r\n"
                    "expired_time_cap_reached_count:0\r\n"
                    "expire_cycle_cpu_milliseconds:0\r\n");
    put_int(info, "evicted_keys", (int64_t)stats.evicted);
    put_int(info, "evicted_scripts",
            (int64_t)scripting_stats(info->call).evicted_scripts);
    put_int(info, "busy_scripts",
            (int64_t)scripting_stats(info->call).busy_count);
    put_int(info, "evicted_clients", (int64_t)SUM(info, evicted_clients));
    put_fixed(info, "total_eviction_exceeded_time:0\r\n"
                    "current_eviction_exceeded_time:0\r\n");
    put_int(info, "keyspace_hits", (int64_t)SUM(info, keyspace_hits));
    put_int(info, "keyspace_misses", (int64_t)SUM(info, keyspace_misses));
    hub_stats(info->shared->hub, &hub);
    put_int(info, "pubsub_channels", (int64_t)hub.topics[TOPIC_CHANNEL]);
    put_int(info, "pubsub_patterns", (int64_t)hub.topics[TOPIC_PATTERN]);
    put_int(info, "pubsubshard_channels", (int64_t)hub.topics[TOPIC_SHARD]);
    put_int(info, "pubsub_feeds_interrupted", (int64_t)hub.feeds_interrupted);
    put_int(info, "pubsub_feeds_lost", (int64_t)hub.feeds_lost);
    put_int(info, "pubsub_loss_disconnections",
            (int64_t)hub.loss_disconnections);
    put_int(info, "pubsub_dropped", (int64_t)lanes_dropped(info->shared->hub));
    put_fixed(info,
              "latest_fork_usec:0\r\n"
              "total_forks:0\r\nmigrate_cached_sockets:0\r\n"
              "slave_expires_tracked_keys:0\r\nactive_defrag_hits:0\r\n"
              "active_defrag_misses:0\r\nactive_defrag_key_hits:0\r\n"
              "active_defrag_key_misses:0\r\ntotal_active_defrag_time:0\r\n"
              "current_active_defrag_time:0\r\n");
    put_int(info, "tracking_total_keys", (int64_t)hub.topics[TOPIC_KEY]);
    put_int(info, "tracking_total_items", (int64_t)hub.tracked_items);
    put_int(info, "tracking_total_prefixes", (int64_t)hub.topics[TOPIC_PREFIX]);
    put_fixed(info, "unexpected_error_replies:0\r\n");
    put_int(info, "total_error_replies", (int64_t)SUM(info, error_replies));
    put_fixed(info, "dump_payload_sanitizations:0\r\n");
    put_int(info, "total_reads_processed", (int64_t)SUM(info, reads_processed));
    put_int(info, "total_writes_processed",
            (int64_t)SUM(info, writes_processed));
    put_fixed(info, "io_threaded_reads_processed:0\r\n"
                    "io_threaded_writes_processed:0\r\n"
                    "reply_buffer_shrinks:0\r\nreply_buffer_expands:0\r\n");
    put_int(info, "client_query_buffer_limit_disconnections",
            (int64_t)SUM(info, query_limit_disconnections));
    put_int(info, "client_output_buffer_limit_disconnections",
            (int64_t)SUM(info, output_limit_disconnections));
    put_int(info, "client_budget_pauses",
            (int64_t)SUM(info, client_budget_pauses));
    put_int(info, "acl_access_denied_auth", (int64_t)SUM(info, auth_failures));
    put_int(info, "acl_access_denied_cmd", (int64_t)SUM(info, denied_commands));
    put_int(info, "acl_access_denied_key", (int64_t)SUM(info, denied_keys));
    put_int(info, "acl_access_denied_channel",
            (int64_t)SUM(info, denied_channels));
    put_int(info, "eventloop_cycles", (int64_t)SUM(info, turns));
    put_int(info, "primary_expired_keys",
            (int64_t)metric_get(&info->shared->primary_expired));
    put_int(info, "primary_evicted_keys",
            (int64_t)metric_get(&info->shared->primary_evicted));
}

static void
info_replication(struct info *info)
{
    role_info(info->call, info->out);
    put_fixed(info, "master_failover_state:no-failover\r\n");
    put(info, "master_replid", info->shared->facts.run_id);
    put_fixed(info, "master_replid2:"
                    "0000000000000000000000000000000000000000\r\n");
    put_int(info, "master_repl_offset", role_offset(info->call));
    put_fixed(info, "second_repl_offset:-1\r\n"
                    "repl_backlog_active:0\r\n");
    put_int(info, "repl_backlog_size",
            settings_int(info->shared->settings, SETTING_REPL_BACKLOG_SIZE));
    put_fixed(info, "repl_backlog_first_byte_offset:0\r\n"
                    "repl_backlog_histlen:0\r\n");
}

static void
info_cpu(struct info *info)
{
    const struct process_facts *facts = &info->shared->facts;
    double sys_s =
        (double)atomic_load_explicit(&facts->cpu_sys_us, memory_order_relaxed) /
        1e6;
    double user_s = (double)atomic_load_explicit(&facts->cpu_user_us,
                                                 memory_order_relaxed) /
                    1e6;

    buf_must_printf(info->out,
                    "used_cpu_sys:%.6f\r\nused_cpu_user:%.6f\r\n"
                    "used_cpu_sys_children:0.000000\r\n"
                    "used_cpu_user_children:0.000000\r\n"
                    "used_cpu_sys_main_thread:%.6f\r\n"
                    "used_cpu_user_main_thread:%.6f\r\n",
                    sys_s, user_s, sys_s, user_s);
}

static void
info_modules(struct info *info)
{
    admin_module_info(info->shared, info->out);
}

static void
info_cluster(struct info *info)
{
    put_int(info, "cluster_enabled", cluster_is_client(info->call));
}

static void
info_tls(struct info *info)
{
    const struct process_facts *facts = &info->shared->facts;
    int64_t expiry_s = atomic_load(&facts->tls_expiry_s);

    put_int(info, "tls_port",
            settings_int(info->shared->settings, SETTING_TLS_PORT));
    if (expiry_s != 0) {
        put_int(info, "tls_cert_expires_in_seconds",
                expiry_s - info->call->wall_ms / 1000);
    }
    put_int(info, "tls_failures", (int64_t)atomic_load(&facts->tls_failures));
    put_int(info, "bus_links_tls", atomic_load(&facts->tls_links));
    put_int(info, "bus_links_plain", atomic_load(&facts->plain_links));
}

static void
info_search(struct info *info)
{
    struct index_stats stats =
        indexes_stats(info->shared->store, BYTES_LIT(""));
    size_t count;
    struct catalog_record **names = definitions_list(info->shared, &count);

    definitions_release(names, count);
    put_int(info, "search_number_of_indexes", (int64_t)count);
    put_int(info, "search_definitions", (int64_t)stats.indexes);
    put_int(info, "search_rows", (int64_t)stats.rows);
    put_int(info, "search_used_memory_indexes", (int64_t)stats.bytes);
    put_int(info, "search_pending_keys", (int64_t)stats.pending_keys);
    put_int(info, "search_pending_slots", (int64_t)stats.pending_slots);
    put_int(info, "search_unindexed_slots", (int64_t)stats.unindexed_slots);
}

/* Lines that node/ has. */
static void
info_ring(struct info *info)
{
    const struct cmd_host *host = info->shared->host;

    if (host != NULL && host->ring != NULL)
        host->ring(info->call, CMD_RING_INFO);
}

static void
info_services(struct info *info)
{
    const struct cmd_host *host = info->shared->host;

    if (host != NULL && host->services != NULL) host->services(info->call);
}

/* info_keyspace_reply() inserts the lines. */
static void
info_keyspace(struct info *info)
{
    info->keyspace_at = info->out->used;
}

enum { SECTION_DEFAULT = 1, SECTION_ALL = 2, SECTION_EVERYTHING = 4 };

static const struct section {
    const char *name, *title;
    uint32_t groups;
    void (*write)(struct info *info);
} sections[] = {
    {"server", "Server", 7, info_server},
    {"clients", "Clients", 7, info_clients_section},
    {"memory", "Memory", 7, info_memory_section},
    {"persistence", "Persistence", 7, info_persistence},
    {"stats", "Stats", 7, info_stats},
    {"replication", "Replication", 7, info_replication},
    {"cpu", "CPU", 7, info_cpu},
    {"modules", "Modules", 7, info_modules},
    {"commandstats", "Commandstats", SECTION_ALL | SECTION_EVERYTHING,
     info_commandstats},
    {"errorstats", "Errorstats", 7, info_errorstats},
    {"latencystats", "Latencystats", SECTION_ALL | SECTION_EVERYTHING,
     info_latencystats},
    {"cluster", "Cluster", 7, info_cluster},
    {"keyspace", "Keyspace", 7, info_keyspace},
    {"tls", "TLS", SECTION_EVERYTHING, info_tls},
    {"search", "Search", SECTION_EVERYTHING, info_search},
    {"ring", "Ring", SECTION_EVERYTHING, info_ring},
    {"services", "Services", SECTION_EVERYTHING, info_services},
};

static uint32_t
wanted(const struct cmd_call *call)
{
    uint32_t set = 0, at, i;

    for (at = 1; at < call->arg_count || call->arg_count == 1; at++) {
        uint32_t groups = 0;

        if (call->arg_count == 1 || cmd_arg_is(call, at, "default")) {
            groups = SECTION_DEFAULT;
        } else if (cmd_arg_is(call, at, "all")) {
            groups = SECTION_ALL;
        } else if (cmd_arg_is(call, at, "everything")) {
            groups = SECTION_EVERYTHING;
        }
        for (i = 0; i < ARRAY_LEN(sections); i++) {
            if (sections[i].groups & groups ||
                (groups == 0 && cmd_arg_is(call, at, sections[i].name))) {
                set |= 1u << i;
            }
        }
        if (call->arg_count == 1) break;
    }
    return set;
}

/* INFO [section [section ...]] */
void
admin_info(struct cmd_call *call)
{
    struct info info = {
        .call = call, .shared = call->env->shared, .out = &call->env->scratch};
    uint32_t set = wanted(call), i;

    info.out->used = 0;
    for (i = 0; i < ARRAY_LEN(sections); i++) {
        if (!(set & 1u << i) ||
            (sections[i].write == info_search && !cmd_has_search(info.shared)))
            continue;
        if (info.out->used > 0) put_fixed(&info, "\r\n");
        buf_must_printf(info.out, "# %s\r\n", sections[i].title);
        sections[i].write(&info);
    }
    if (info.keyspace_at > 0) {
        info_keyspace_reply(call, buf_bytes(info.out), info.keyspace_at);
    } else {
        reply_verbatim(call->reply, "txt", buf_bytes(info.out));
    }
}
