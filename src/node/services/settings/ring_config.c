/*
 * Apply ring-wide values of per-node settings.
 *
 * A process applies each version of a line once. A later CONFIG SET therefore
 * overrides it on that node, until a restart or the next ring-wide change.
 */
#include "node/services/settings/ring_config.h"

#include "base/err.h"
#include "base/memory.h"
#include "node/services/service/api.h"
#include "node/services/settings/state.h"

#include <stdio.h>

/*
 * Lines come from peers and are stored in clear text, so this is an allow list.
 * It has no secrets, access controls, paths, addresses or commands. It omits
 * appendonly, because a node must know at start-up whether to load its log.
 */
static const enum setting allowed[] = {
    SETTING_APPENDFSYNC,
    SETTING_AUTO_AOF_REWRITE_MIN_SIZE,
    SETTING_AUTO_AOF_REWRITE_PERCENTAGE,
    SETTING_BACKGROUND_BUDGET,
    SETTING_BUSY_REPLY_THRESHOLD,
    SETTING_CLIENT_OUTPUT_BUFFER_LIMIT,
    SETTING_CLIENT_QUERY_BUFFER_LIMIT,
    SETTING_CLUSTER_ALIASES,
    SETTING_CLUSTER_REDIRECTS,
    SETTING_CLUSTER_SLOT_STATS_ENABLED,
    SETTING_FORGET_AFTER,
    SETTING_HINTS_MAX_BYTES,
    SETTING_IMPORT_MODE,
    SETTING_LATENCY_MONITOR_THRESHOLD,
    SETTING_LATENCY_TRACKING,
    SETTING_LATENCY_TRACKING_INFO_PERCENTILES,
    SETTING_LOGLEVEL,
    SETTING_MAXCLIENTS,
    SETTING_MAXMEMORY,
    SETTING_MAXMEMORY_POLICY,
    SETTING_MULTI_KEY_ISOLATION,
    SETTING_NOTIFY_KEYSPACE_EVENTS,
    SETTING_PIPELINE_ORDER,
    SETTING_PROTO_MAX_BULK_LEN,
    SETTING_QUORUM_ERROR_DISCONNECT,
    SETTING_QUORUM_TIMEOUT_MS,
    SETTING_RDBCOMPRESSION,
    SETTING_READ_LEASE_MS,
    SETTING_SCRIPT_CACHE_SIZE,
    SETTING_SCRIPT_MAX_DEPTH,
    SETTING_SCRIPT_MAX_MEMORY,
    SETTING_SCRIPT_TIME_LIMIT,
    SETTING_SERVER_VIEW,
    SETTING_SHUTDOWN_ON_SIGINT,
    SETTING_SHUTDOWN_ON_SIGTERM,
    SETTING_SHUTDOWN_TIMEOUT,
    SETTING_SLOPPY_AFTER_MS,
    SETTING_SLOWLOG_LOG_SLOWER_THAN,
    SETTING_SLOWLOG_MAX_LEN,
    SETTING_STOP_WRITES_ON_BGSAVE_ERROR,
    SETTING_STREAM_IDMP_DURATION,
    SETTING_STREAM_IDMP_MAXSIZE,
    SETTING_TCP_KEEPALIVE,
    SETTING_TIMEOUT,
    SETTING_TRACKING_TABLE_MAX_KEYS,
};

bool
ring_config_allows(enum setting id)
{
    size_t i;

    for (i = 0; i < ARRAY_LEN(allowed); i++)
        if (allowed[i] == id) return true;
    return false;
}

struct ring_config_key
ring_config_key(enum setting id)
{
    struct ring_config_key key;

    (void)snprintf(key.text, sizeof(key.text), "config:%s", settings_name(id));
    return key;
}

const struct pair *
ring_config_find(const struct pairs *pairs, const char *key)
{
    uint32_t i;

    for (i = 0; i < pairs->count; i++) {
        if (bytes_equal(pairs->list[i].name, bytes_str(key)))
            return &pairs->list[i];
    }
    return NULL;
}

const struct pair *
ring_config_value(const struct pairs *pairs, enum setting id,
                  struct bytes *value)
{
    struct ring_config_key key = ring_config_key(id);
    const struct pair *line = ring_config_find(pairs, key.text);

    if (line == NULL || line->value.data[0] != '=') return NULL;
    *value = bytes_of(line->value.data + 1, line->value.size - 1);
    return line;
}

bool
ring_config_claim(struct ring *ring, enum setting id, const struct pair *line)
{
    struct applied_line *applied = &ring_settings(ring)->applied[id];
    /* Concurrent changes can share a version and differ in value. */
    uint64_t hash = ring_name_hash(line->value);

    if (line->version < applied->version ||
        (line->version == applied->version && hash == applied->hash))
        return false;
    *applied = (struct applied_line){line->version, hash};
    return true;
}

static void
apply_line(struct ring *ring, enum setting id, const struct pair *pair,
           struct bytes value)
{
    struct settings *settings = ring_shared(ring)->settings;
    const struct node_effects *effects = node_effects(ring_node(ring));
    char why[SETTING_WHY_BYTES];
    struct buf line = {0};
    bool is_claimed, is_set;

    lock_take(ring_lock(ring));
    is_claimed = ring_config_claim(ring, id, pair);
    is_set = is_claimed && settings_set(settings, id, &value, 1, why) == ERR_OK;
    lock_drop(ring_lock(ring));
    if (!is_claimed) return;
    buf_must_printf(&line, "settings: ring-wide %s ", settings_name(id));
    if (is_set) {
        effects->config_changed(effects->self, id);
        buf_must_printf(&line, "is ");
        settings_show(settings, id, &line);
    } else {
        buf_must_printf(&line, "is rejected by this node: %s", why);
    }
    buf_must_add(&line, "", 1);
    ring_log(ring, line.data);
    buf_deinit(&line);
}

void
ring_config_apply(struct ring *ring, const struct pairs *pairs)
{
    size_t i;

    for (i = 0; i < ARRAY_LEN(allowed); i++) {
        enum setting id = allowed[i];
        struct bytes value;
        const struct pair *line = ring_config_value(pairs, id, &value);

        if (line != NULL) apply_line(ring, id, line, value);
    }
}

/* ring_config_apply reports errors and runs the effects later. */
static void
recall_value(struct ring *ring, enum setting id, struct bytes value)
{
    struct settings *settings = ring_shared(ring)->settings;
    struct buf own = {0}, now = {0}, line = {0};
    char why[SETTING_WHY_BYTES];

    settings_show(settings, id, &own);
    (void)!settings_set(settings, id, &value, 1, why);
    settings_show(settings, id, &now);
    if (!bytes_equal(buf_bytes(&own), buf_bytes(&now))) {
        buf_must_add(&own, "", 1);
        buf_must_add(&now, "", 1);
        buf_must_printf(&line,
                        "settings: ring-wide %s '%s' overrides this node's "
                        "'%s'; to undo that, run 'kula-ctl config unset %s'",
                        settings_name(id), now.data, own.data,
                        settings_name(id));
        buf_must_add(&line, "", 1);
        ring_log(ring, line.data);
    }
    buf_deinit(&own);
    buf_deinit(&now);
    buf_deinit(&line);
}

void
ring_config_recall(struct ring *ring)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    struct bytes text, value;
    size_t i;

    (void)members_settings(ring_members(ring), &text);
    pairs_take(pairs, text);
    for (i = 0; i < ARRAY_LEN(allowed); i++) {
        if (ring_config_value(pairs, allowed[i], &value) != NULL)
            recall_value(ring, allowed[i], value);
    }
    mem_free(pairs);
}
