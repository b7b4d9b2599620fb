#include "system/server/server_effects.h"

#include "base/err.h"
#include "base/log_line.h"
#include "node/evict.h"
#include "storage/store/eviction/pressure.h"
#include "system/os/disk/log_reads.h"
#include "system/os/net/errand.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"
#include "system/server/acl_file.h"
#include "system/server/backup_files.h"
#include "system/server/config_file.h"
#include "system/server/prepare.h"
#include "system/server/server_state.h"
#include "system/server/wall_time.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

static bool
on_post(void *self, uint32_t from, uint32_t to, struct message *message)
{
    struct server *server = self;

    (void)from;
    return loops_post(server->loops, to, message);
}

static int64_t
on_resumed_ms(void *self)
{
    return loops_resumed_ms(((struct server *)self)->loops);
}

static void
on_wake(void *self, uint32_t worker, struct session *session)
{
    struct server *server = self;

    loops_wake(server->loops, worker, session);
}

static void
on_shutdown(void *self)
{
    struct server *server = self;

    loops_stop(server->loops);
}

static int64_t
on_lease_clock(void *self)
{
    (void)self;
    return clock_boot_ms();
}

static const char *
on_config_rewrite(void *self)
{
    struct server *server = self;
    const char *error;

    if (server->config_file[0] == '\0') {
        return "The server is running without a config file";
    }
    lock_take(&server->rewrite_lock);
    error = config_file_rewrite(server->settings, server->config_file);
    lock_drop(&server->rewrite_lock);
    if (error == NULL) reload_note_rewrite(&server->reload);
    return error;
}

static const char *
on_read_acl_file(void *self, struct buf *text)
{
    const struct server *server = self;

    return acl_file_read(server->settings, AT_FDCWD, text);
}

static const char *
on_write_acl_file(void *self, struct bytes text)
{
    const struct server *server = self;

    return acl_file_write(server->settings, text);
}

/* In import-mode, keys neither expire nor are evicted. */
bool
server_effects_apply_memory_limit(struct server *server)
{
    const struct settings *settings = server->settings;
    struct store *store = node_shared(server->node)->store;
    bool imports = settings_int(settings, SETTING_IMPORT_MODE) != 0;
    enum store_policy policy =
        imports ? POLICY_NOEVICTION
                : (enum store_policy)settings_int(settings,
                                                  SETTING_MAXMEMORY_POLICY);

    if (imports) cmd_expect_kept_keys(node_shared(server->node));
    store_keep_expired(store, imports, wall_time_ms(server->node));
    store_approach_limit(
        store, (uint64_t)settings_int(settings, SETTING_MAXMEMORY), policy);
    return atomic_exchange(&server->policy, policy) != policy &&
           policy != POLICY_NOEVICTION;
}

void
server_effects_apply_compression(struct server *server)
{
    store_compress_cold(
        node_shared(server->node)->store,
        settings_int(server->settings, SETTING_RDBCOMPRESSION) != 0);
}

static const char *
on_config_refused(void *self, enum setting id)
{
    const struct server *server = self;
    char why[TLS_WHY_BYTES];

    if (settings_is_tls(id) && !tls_setup_check_change(&server->tls, why)) {
        log_line(LOG_LEVEL_WARNING, "CONFIG SET: %s", why);
        return "Unable to update TLS configuration. Check server logs.";
    }
    if (id == SETTING_APPENDONLY) return log_setup_refusal(&server->log);
    return id == SETTING_DIR ? prepare_refuses_directory(server->settings)
                             : NULL;
}

static void
on_config_changed(void *self, enum setting id)
{
    struct server *server = self;
    const struct settings *settings = server->settings;

    if (id == SETTING_LOGLEVEL) {
        log_set_level((enum log_level)settings_int(settings, id));
    } else if (id == SETTING_MAXMEMORY || id == SETTING_MAXMEMORY_POLICY ||
               id == SETTING_IMPORT_MODE) {
        if (server_effects_apply_memory_limit(server))
            evict_note_new_policy(server->node);
    } else if (id == SETTING_RDBCOMPRESSION) {
        server_effects_apply_compression(server);
    } else if (id == SETTING_MAXCLIENTS) {
        uint64_t wanted = (uint64_t)settings_int(settings, id);

        if (prepare_files(settings) < wanted) {
            log_line(LOG_LEVEL_WARNING,
                     "maxclients %" PRIu64
                     ": the open-file limit is too low, so some connections "
                     "will fail; raise 'ulimit -n'",
                     wanted);
        }
        if (settings_int(settings, SETTING_DISK_MAX_BYTES) > 0 &&
            server->log.disk != NULL)
            log_reads_allow(log_disk_reads(server->log.disk),
                            prepare_tier_files(settings));
    } else if (settings_is_tls(id)) {
        (void)tls_setup_load(&server->tls);
    } else if (id == SETTING_BIND_SOURCE_ADDR) {
        ring_setup_source(settings, server->loops);
    } else if (id == SETTING_TCP_KEEPALIVE) {
        loops_keepalive(server->loops, settings_int(settings, id));
    } else if (id == SETTING_OOM_SCORE_ADJ ||
               id == SETTING_OOM_SCORE_ADJ_VALUES) {
        prepare_oom_score(settings);
    } else if (id == SETTING_APPENDONLY || id == SETTING_APPENDFSYNC ||
               id == SETTING_SAVE) {
        log_setup_changed(&server->log, id);
    } else if (id == SETTING_DIR) {
        if (prepare_directory(server->settings) != ERR_OK) {
            log_line(LOG_LEVEL_WARNING, "dir: %s", strerror(errno));
        }
    }
}

static void
on_bus_connect(void *self, uint32_t worker, struct link *link, const char *host,
               uint16_t port)
{
    struct server *server = self;

    loops_bus_connect(server->loops, worker, link, host, port);
}

static bool
on_resolve_seed(void *self, uint32_t seed, const char *host)
{
    struct server *server = self;

    return loops_resolve_seed(server->loops, seed, host);
}

static void
on_bus_wake(void *self, uint32_t worker, struct link *link)
{
    struct server *server = self;

    loops_bus_wake(server->loops, worker, link);
}

static bool
on_save(void *self, enum node_file file, struct bytes bytes)
{
    struct server *server = self;

    return saver_write(&server->saver, file, bytes);
}

static void
on_require_level(void *self, uint32_t level)
{
    struct server *server = self;
    char why[256];

    log_line(LOG_LEVEL_NOTICE, "the ring is at feature level %" PRIu32, level);
    if (identity_set_version(&server->identity, level, why) != ERR_OK) {
        log_line(LOG_LEVEL_WARNING,
                 "%s: the feature level was not recorded; do not start an "
                 "older release in this directory",
                 why);
    }
}

static void
on_save_soon(void *self)
{
    struct server *server = self;

    saver_wake(&server->saver);
}

static void
on_save_members_later(void *self, struct bytes bytes)
{
    struct server *server = self;

    saver_queue_members(&server->saver, bytes);
}

static void
on_random(void *self, void *out, size_t size)
{
    (void)self;
    process_random(out, size);
}

static void
on_read(void *self, uint32_t worker, struct value_read *read)
{
    struct server *server = self;

    loops_read(server->loops, worker, read);
}

static void
on_log_kick(void *self)
{
    struct server *server = self;

    log_setup_kick(&server->log);
}

static bool
on_open_save_log(void *self)
{
    return log_setup_open_temporary(&((struct server *)self)->log);
}

static void
on_close_save_log(void *self)
{
    log_setup_close_temporary(&((struct server *)self)->log);
}

static void
on_retire_rdb(void *self)
{
    rdb_load_retire(&((struct server *)self)->log.rdb);
}

static void
on_log(void *self, const char *line)
{
    (void)self;
    log_line(LOG_LEVEL_NOTICE, "%s", line);
}

static void
on_hook_start(void *self, const char *command, struct bytes input,
              int64_t timeout_ms)
{
    hook_start(&((struct server *)self)->hook, command, input, timeout_ms);
}

static const char *
on_hook_poll(void *self)
{
    return hook_poll(&((struct server *)self)->hook);
}

struct node_effects
server_effects(struct server *server)
{
    return (struct node_effects){.post = on_post,
                                 .wake = on_wake,
                                 .shutdown = on_shutdown,
                                 .lease_clock_ms = on_lease_clock,
                                 .config_rewrite = on_config_rewrite,
                                 .read_acl_file = on_read_acl_file,
                                 .write_acl_file = on_write_acl_file,
                                 .config_refused = on_config_refused,
                                 .config_changed = on_config_changed,
                                 .bus_connect = on_bus_connect,
                                 .bus_wake = on_bus_wake,
                                 .resolve_seed = on_resolve_seed,
                                 .save = on_save,
                                 .require_level = on_require_level,
                                 .save_soon = on_save_soon,
                                 .save_members_later = on_save_members_later,
                                 .random = on_random,
                                 .read = on_read,
                                 .log_kick = on_log_kick,
                                 .open_save_log = on_open_save_log,
                                 .close_save_log = on_close_save_log,
                                 .retire_rdb = on_retire_rdb,
                                 .backup = &backup_files,
                                 .backup_self = &server->log,
                                 .log = on_log,
                                 .hook_start = on_hook_start,
                                 .hook_poll = on_hook_poll,
                                 .has_hung_up = loops_has_hung_up,
                                 .resumed_ms = on_resumed_ms,
                                 .errand_start = errand_start,
                                 .errand_poll = errand_poll,
                                 .errand_release = errand_release,
                                 .self = server};
}
