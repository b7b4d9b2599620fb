/*
 * The start, in an order in which each step can still say what is wrong:
 *
 *   1. directory, log          problems go to standard error until here
 *   2. background, limits
 *   3. loops, identity         a running ring of release 0.1 ends it here
 *   4. listeners, bus          a taken port ends it here
 *   5. node, pid file, workers, data, "Ready", supervisor
 *   6. serve; then all of it backwards
 */
#include "system/server/server.h"

#include "base/err.h"
#include "base/lock.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/choices.h"
#include "node/evict.h"
#include "node/reports/mistakes.h"
#include "node/reports/vitals.h"
#include "node/services/autoscale/scaler.h"
#include "node/storage/log.h"
#include "node/storage/save.h"
#include "node/topology_host.h"
#include "redis/command/acl/user_file.h"
#include "storage/store/eviction/pressure.h"
#include "system/admin/http.h"
#include "system/os/disk/log_file.h"
#include "system/os/disk/log_reads.h"
#include "system/os/disk/small_file.h"
#include "system/os/loop/loop.h"
#include "system/os/net/errand.h"
#include "system/os/net/tls.h"
#include "system/os/process/clock.h"
#include "system/os/process/crash.h"
#include "system/os/process/hook.h"
#include "system/os/process/process.h"
#include "system/os/process/signals.h"
#include "system/server/acl_file.h"
#include "system/server/backup_files.h"
#include "system/server/config_file.h"
#include "system/server/identity.h"
#include "system/server/log_loader.h"
#include "system/server/log_start.h"
#include "system/server/log_stop.h"
#include "system/server/memory_watch.h"
#include "system/server/pause_meter.h"
#include "system/server/preflight.h"
#include "system/server/prepare.h"
#include "system/server/reload.h"
#include "system/server/ring_setup.h"
#include "system/server/ring_watch.h"
#include "system/server/saver.h"
#include "system/server/start_errors.h"
#include "system/server/start_timer.h"
#include "system/server/tls_setup.h"
#include "system/server/trainer.h"
#include "system/server/upgrade.h"
#include "system/server/usable_cores.h"
#include "system/server/wall_time.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct server {
    struct settings *settings;
    struct loops *loops;
    struct node *node;
    struct identity identity;
    struct ring_setup ring;
    struct saver saver;
    struct pause_meter *pause_meter;
    struct chore *trainer;
    struct log_setup log;
    struct tls_setup tls;
    struct mistakes *mistakes;
    int64_t disk_due_ms;              /* when its free space is next measured */
    _Atomic enum store_policy policy; /* as last given to the store */
    struct upgrade upgrade;
    struct user_list users; /* of its files, as at the start */
    struct hook hook;
    struct usable_cores cores;
    struct http *http;
    struct reload reload;
    struct ring_watch ring_watch;
    struct start_timer *start_timer;
    char config_file[PATH_MAX]; /* absolute; "": none that can be rewritten */
    char executable[PATH_MAX];
    struct lock rewrite_lock;
    uint32_t worker_count;
    uint64_t program_bytes; /* resident pages of files without a log */
    int daemon_fd, signal_fd;
    bool has_pid_file;
    bool is_serving; /* the workers have been started */
    struct memory_watch memory_watch;
    bool is_unsaved;         /* the snapshot at its stop has failed */
    _Atomic bool has_failed; /* while it was serving already */
};

/* ---- configuration ---- */

uint32_t
server_configure(struct settings *settings, const struct options *options,
                 struct buf *problems)
{
    uint32_t count = config_file_load_all(settings, options, NULL, problems);

    /* After a rejected line, further checks would judge the wrong values. */
    return count > 0 ? count : preflight_config(settings, problems);
}

/* Before the directory changes. */
static void
remember_paths(struct server *server, const struct options *options)
{
    const char *last =
        options->file_count > 0 ? options->files[options->file_count - 1] : "-";
    ssize_t size = readlink("/proc/self/exe", server->executable, PATH_MAX - 1);

    server->executable[size > 0 ? size : 0] = '\0';
    if (strcmp(last, "-") != 0 && realpath(last, server->config_file) == NULL) {
        server->config_file[0] = '\0';
    }
}

/* ---- effects: called by workers ---- */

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
/* Return true if the store has got another policy, and that one evicts. */
static bool
apply_memory_limit(struct server *server)
{
    const struct settings *settings = server->settings;
    struct store *store = node_shared(server->node)->store;
    bool imports = settings_int(settings, SETTING_IMPORT_MODE) != 0;
    enum store_policy policy =
        imports ? POLICY_NOEVICTION
                : (enum store_policy)settings_int(settings,
                                                  SETTING_MAXMEMORY_POLICY);

    if (imports) cmd_expect_held_keys(node_shared(server->node));
    store_hold_expired(store, imports, wall_time_ms(server->node));
    store_approach_limit(
        store, (uint64_t)settings_int(settings, SETTING_MAXMEMORY), policy);
    return atomic_exchange(&server->policy, policy) != policy &&
           policy != POLICY_NOEVICTION;
}

static void
apply_packing(struct server *server)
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
        if (apply_memory_limit(server)) evict_note_new_policy(server->node);
    } else if (id == SETTING_RDBCOMPRESSION) {
        apply_packing(server);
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

/* ---- hooks: called by worker 0's loop ---- */

/* As in Redis, a second SIGINT insists. A second SIGTERM does not. */
static void
stop_on_signal(struct server *server, int number)
{
    int64_t options = settings_int(
        server->settings, number == SIGINT ? SETTING_SHUTDOWN_ON_SIGINT
                                           : SETTING_SHUTDOWN_ON_SIGTERM);
    bool insists = number == SIGINT && (node_is_stopping(server->node) ||
                                        save_is_stopping(server->node));

    if (!insists && save_before_stop(server->node, options)) return;
    (void)worker_stop(node_worker(server->node, 0),
                      insists || (options & SHUTDOWN_NOW) != 0);
}

static void
reload_files(struct server *server, const char *cause)
{
    log_line(LOG_LEVEL_NOTICE, "%s: reloading", cause);
    reload_apply(&server->reload, server->node);
    if (tls_setup_is_on(server->settings)) (void)tls_setup_load(&server->tls);
}

static void
on_signal(void *self, int number)
{
    struct server *server = self;

    if (number == SIGTERM || number == SIGINT) {
        log_line(LOG_LEVEL_WARNING, "received %s: stopping",
                 number == SIGTERM ? "SIGTERM" : "SIGINT");
        start_timer_stop(server->start_timer);
        process_notify("STOPPING=1\n");
        stop_on_signal(server, number);
    } else if (number == SIGUSR1) {
        if (log_file_reopen() != ERR_OK) {
            log_line(LOG_LEVEL_WARNING, "cannot reopen the log file: %s",
                     strerror(errno));
        } else {
            log_line(LOG_LEVEL_NOTICE, "log file reopened");
        }
    } else {
        reload_files(server, "received SIGHUP");
    }
}

/*
 * What counts for maxmemory is what only this process can give back: its own
 * memory, and the program. Pages of the log belong to the kernel, which takes
 * them when it needs them; they are resident while somebody writes or reads
 * there, and no eviction of keys would change that.
 */
static void
leave_out_log(struct server *server, struct process_use *use)
{
    const struct cmd_shared *shared = node_shared(server->node);

    if (atomic_load(&shared->log) == NULL &&
        !atomic_load(&shared->loading.is_on))
        server->program_bytes = use->file_bytes;
    if (use->file_bytes > server->program_bytes)
        use->rss_bytes -= use->file_bytes - server->program_bytes;
}

static void
tick_tls(struct server *server, struct process_facts *facts)
{
    struct loop_tls_counts counts = loops_tls_counts(server->loops);

    tls_setup_tick(&server->tls, clock_mono_ms());
    reload_poll_secret(&server->reload, clock_mono_ms());
    atomic_store(&facts->tls_expiry_s,
                 atomic_load(&server->tls.expiry.first_s));
    mistakes_note_near_expiry(
        server->node,
        tls_expiry_near_end_s(&server->tls.expiry,
                              (int64_t)(clock_wall_us() / 1000000)));
    atomic_store(&facts->tls_failures, counts.failures);
    atomic_store(&facts->tls_bytes, tls_memory_bytes());
    atomic_store(&facts->tls_links, counts.tls_links);
    atomic_store(&facts->plain_links, counts.plain_links);
}

static void
tick_disk(struct server *server)
{
    enum { EVERY_MS = 5000 };
    struct statvfs disk;

    if (clock_mono_ms() < server->disk_due_ms) return;
    server->disk_due_ms = clock_mono_ms() + EVERY_MS;
    /* As in df's percentage, reserved blocks are neither used nor free. */
    if (statvfs(".", &disk) == 0)
        vitals_note_disk(server->node, disk.f_bavail * disk.f_frsize,
                         (disk.f_blocks - disk.f_bfree + disk.f_bavail) *
                             disk.f_frsize);
}

static void
stop_as_failed(struct server *server)
{
    atomic_store(&server->has_failed, true);
    loops_stop(server->loops);
}

static uint64_t
on_tick(void *self)
{
    struct server *server = self;
    struct process_facts *facts = &node_shared(server->node)->facts;
    struct process_use use;

    tick_tls(server, facts);
    tick_disk(server);
    if (ring_watch_poll(&server->ring_watch, server->settings,
                        server->reload.directory, clock_mono_ms()))
        reload_files(server, "the ring file has changed");
    if (server->is_serving && !server->has_failed &&
        !reload_tick(&server->reload, server->node))
        stop_as_failed(server);
    default_save_tick(&server->reload.default_save, server->node,
                      server->identity.dir_fd);
    start_timer_set_saving(server->start_timer, save_is_stopping(server->node));
    if (server->is_serving) mistakes_tick(server->node);
    if (server->is_serving)
        memory_watch_refill(&server->memory_watch, server->node);
    saver_tick(&server->saver);
    if (server->is_serving) upgrade_tick(&server->upgrade, server->node);
    if (scaler_needs_cores(server->node))
        scaler_set_cores(server->node,
                         usable_cores_get(&server->cores, server->loops,
                                          server->worker_count));
    process_use(&use);
    leave_out_log(server, &use);
    atomic_store_explicit(&facts->rss_bytes, use.rss_bytes,
                          memory_order_relaxed);
    if (use.rss_bytes > metric_get(&facts->rss_peak_bytes)) {
        atomic_store_explicit(&facts->rss_peak_bytes, use.rss_bytes,
                              memory_order_relaxed);
    }
    atomic_store_explicit(&facts->cpu_user_us, use.user_us,
                          memory_order_relaxed);
    atomic_store_explicit(&facts->cpu_sys_us, use.sys_us, memory_order_relaxed);
    return use.rss_bytes;
}

/* ---- start ---- */

static const char *
supervised_by(const struct settings *settings)
{
    int64_t mode = settings_int(settings, SETTING_SUPERVISED);

    if (mode != SUPERVISED_NO && mode != SUPERVISED_UPSTART &&
        process_is_supervised_by_systemd()) {
        return "systemd";
    }
    if (mode != SUPERVISED_NO && mode != SUPERVISED_SYSTEMD &&
        process_is_supervised_by_upstart()) {
        return "upstart";
    }
    return "no";
}

static void
fill_facts(struct server *server)
{
    struct process_facts *facts = &node_shared(server->node)->facts;
    uint8_t id[20];
    uint32_t i;

    facts->total_memory_bytes = process_memory_total();
    facts->memory_limit_bytes = process_memory_limit();
    facts->measure_bytes = memory_watch_measure;
    facts->pid = getpid();
    facts->start_wall_ms = (int64_t)(clock_wall_us() / 1000);
    (void)snprintf(facts->executable, sizeof(facts->executable), "%.1000s",
                   server->executable);
    (void)snprintf(facts->config_file, sizeof(facts->config_file), "%.1000s",
                   server->config_file);
    process_os_name(facts->os, sizeof(facts->os));
    (void)snprintf(facts->multiplexing_api, sizeof(facts->multiplexing_api),
                   "%s", loops_api(server->loops));
    process_random(id, sizeof(id));
    for (i = 0; i < sizeof(id); i++) {
        (void)snprintf(facts->run_id + 2 * i, 3, "%02x", id[i]);
    }
    (void)snprintf(facts->supervised, sizeof(facts->supervised), "%s",
                   supervised_by(server->settings));
    (void)on_tick(server);
}

/* Keys are served from now on; by any thread. */
static void
tell_ready(struct server *server)
{
    start_timer_stop(server->start_timer);
    start_errors_end(false);
    log_line(LOG_LEVEL_NOTICE, "Ready to accept connections");
    if (server->daemon_fd >= 0) process_daemon_ready(server->daemon_fd);
    if (!strcmp(supervised_by(server->settings), "systemd")) {
        process_notify("STATUS=Ready to accept connections\nREADY=1\n");
    }
}

static void
on_started(void *self)
{
    struct server *server = self;

    if (server->daemon_fd >= 0) {
        process_leave_terminal();
        log_file_take_stderr();
    }
    if (!log_loader_start(&server->log)) tell_ready(server);
}

static int
make_loops(struct server *server)
{
    const struct loop_hooks hooks = {on_signal, on_tick, server, on_started};
    int err = loops_new(&server->loops, server->worker_count, &hooks);

    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot create the event loop: %s",
                 strerror(errno));
        return err;
    }
    server->tls.settings = server->settings;
    server->tls.loops = server->loops;
    return tls_setup_load(&server->tls) ? ERR_OK : ERR_STATE;
}

static int
open_ports(struct server *server)
{
    int err = prepare_listeners(server->settings, server->loops);

    if (err != ERR_OK) return err;
    err = ring_setup_init(&server->ring, server->settings, &server->identity,
                          server->loops);
    loops_keepalive(server->loops,
                    settings_int(server->settings, SETTING_TCP_KEEPALIVE));
    if (err == ERR_OK &&
        !tls_setup_announce(&server->tls, server->ring.ring.member.facts.host))
        return ERR_STATE;
    return err;
}

static int
make_saver(struct server *server)
{
    if (saver_start(&server->saver, &server->ring)) return ERR_OK;
    log_line(LOG_LEVEL_WARNING,
             "cannot start: failed to create the thread that saves node state");
    return ERR_SYSTEM;
}

/* Preflight has checked the files, but they may have changed since. */
static int
load_users(struct server *server)
{
    struct buf problems = {0};
    uint32_t count;

    cmd_table_init();
    count = acl_file_load(server->settings, server->settings, AT_FDCWD,
                          &server->users, &problems);
    if (server->identity.version < FEATURE_LEVEL_5 &&
        access(ring_setup_file_name(NODE_FILE_MEMBERS), F_OK) == 0)
        count += !user_file_fits_level_4(&server->users, &problems);
    if (count > 0)
        log_line(LOG_LEVEL_WARNING, "cannot start: %.*s",
                 (int)problems.used - 1, problems.data);
    buf_deinit(&problems);
    return count == 0 ? ERR_OK : ERR_SYNTAX;
}

static void
make_node(struct server *server)
{
    struct node_config config = {
        .settings = server->settings,
        .worker_count = server->worker_count,
        .store = {.slot_count = 16384,
                  .node = server->identity.node_number,
                  .wall_ms = (int64_t)(clock_wall_us() / 1000),
                  .is_single = server->worker_count == 1},
        .ring = server->ring.has_bus ? &server->ring.ring : NULL,
        .catalog = buf_bytes(&server->ring.catalog),
        .users = &server->users,
        .effects = {.post = on_post,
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
                    .self = server},
    };

    memcpy(config.name, server->identity.node_id, sizeof(config.name));
    memcpy(config.store.hash_seed, server->identity.hash_seed,
           sizeof(config.store.hash_seed));
    process_random(&config.store.rng_seed, sizeof(config.store.rng_seed));
    server->ring.ring.now_ms = clock_mono_ms();
    server->node = node_new(&config);
    node_shared(server->node)->read_wall_us = wall_time_us;
    buf_deinit(&server->ring.catalog);
    (void)apply_memory_limit(server);
    apply_packing(server);
    fill_facts(server);
    start_timer_watch(server->start_timer, &node_shared(server->node)->loading);
}

static int
load_identity(struct server *server)
{
    char why[256];
    int err = identity_load(&server->identity, ".", why);

    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot start: %s", why);
    } else if (!server->identity.is_kept) {
        char dir[PATH_MAX];

        log_line(LOG_LEVEL_NOTICE,
                 "user %u cannot write %s, so the node ID is valid for this "
                 "run only; set dir to a writable directory",
                 (unsigned)geteuid(),
                 getcwd(dir, sizeof(dir)) != NULL ? dir : "the data directory");
    }
    return err;
}

static void
write_pid_file(struct server *server)
{
    char *path = settings_text(server->settings, SETTING_PIDFILE);
    bool is_daemon = server->daemon_fd >= 0;
    const char *name =
        path[0] == '\0' && is_daemon ? "/var/run/kula.pid" : path;

    if (name[0] != '\0') {
        if (process_write_pid_file(name) == ERR_OK) {
            server->has_pid_file = true;
        } else {
            log_line(LOG_LEVEL_WARNING, "cannot write the pid file '%s': %s",
                     name, strerror(errno));
        }
    }
    mem_free(path);
}

static void
remove_files(struct server *server)
{
    char *pid_file = settings_text(server->settings, SETTING_PIDFILE);
    char *socket_path = settings_text(server->settings, SETTING_UNIXSOCKET);

    if (server->has_pid_file) {
        (void)unlink(pid_file[0] != '\0' ? pid_file : "/var/run/kula.pid");
    }
    if (socket_path[0] != '\0') (void)unlink(socket_path);
    mem_free(pid_file);
    mem_free(socket_path);
}

static void
on_loaded(void *self, bool is_ok)
{
    struct server *server = self;

    if (is_ok) {
        tell_ready(server);
    } else {
        stop_as_failed(server);
    }
}

/* Tell a start script that this directory can never join the ring again. */
static void
mark_removed(const struct server *server)
{
    char why[SMALL_FILE_WHY];

    if (small_file_save(server->identity.dir_fd, "kula.removed",
                        BYTES_LIT("This node was removed from its ring. To "
                                  "join again, empty this directory.\n"),
                        why) != ERR_OK)
        log_line(LOG_LEVEL_WARNING, "cannot save kula.removed: %s", why);
}

static int
serve(struct server *server)
{
    int err;

    server->reload.default_save =
        default_save_begin(server->settings, server->identity.dir_fd);
    settings_freeze(server->settings);
    write_pid_file(server);
    prepare_announce(server->settings, server->loops, server->worker_count);
    node_await_ceiling(server->node, clock_mono_ms(),
                       (int64_t)(clock_wall_us() / 1000));
    server->is_serving = true;
    err = loops_run(server->loops, server->node, server->signal_fd);
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot start the workers: %s",
                 strerror(errno));
    }
    start_timer_stop(server->start_timer);
    start_timer_set_saving(server->start_timer, true);
    http_stop(server->http);
    server->is_unsaved = !log_stop(&server->log);
    saver_stop(&server->saver); /* it may be writing the ceiling */
    node_stopped(server->node);
    if (topology_host_is_removed(server->node)) mark_removed(server);
    remove_files(server);
    return atomic_load(&server->has_failed) ? ERR_STATE : err;
}

static int
begin_log(struct server *server)
{
    server->log.settings = server->settings;
    server->log.node = server->node;
    server->log.worker_count = server->worker_count;
    server->log.dir_fd = server->identity.dir_fd;
    server->log.pending_tier_bytes =
        limit_guard_pending_tier_bytes(&server->reload.limit);
    server->log.loaded = on_loaded;
    server->log.self = server;
    server->log.loops = server->loops;
    server->log.joins_copies = server->upgrade.is_pending;
    return log_start_prepare(&server->log);
}

/*
 * The end of the process frees all keys at once. One by one takes seconds for
 * millions of them, and all that time the next server could not have this
 * directory. A sanitizer, which has the allocator of libc, wants to see it.
 */
static void
let_go(struct node *node)
{
    if (!strcmp(mem_allocator_name(), "libc")) node_free(node);
}

static int
report_errno(const char *action)
{
    log_line(LOG_LEVEL_WARNING, "cannot start: cannot %s: %s", action,
             strerror(errno));
    return ERR_SYSTEM;
}

static int
start_threads(struct server *server)
{
    server->trainer = trainer_start(server->node);
    if (server->trainer == NULL ||
        (node_has_ring(server->node) &&
         (server->pause_meter = pause_meter_start(server->node)) == NULL))
        return report_errno("create a thread");
    return http_start(&server->http, server->node, server->loops);
}

/* Steps 2 to 6; the log is open. */
static int
start_and_serve(struct server *server)
{
    int err;

    log_line(LOG_LEVEL_NOTICE, "Kula %s starts, pid %d%s%s", KULA_VERSION,
             (int)getpid(), server->config_file[0] != '\0' ? ", " : "",
             server->config_file);
    if (settings_int(server->settings, SETTING_CRASH_LOG_ENABLED))
        crash_install(log_file_descriptor(), KULA_VERSION);
    server->signal_fd = signals_open();
    if (server->signal_fd < 0) return report_errno("create the signal pipe");
    server->start_timer = start_timer_new();
    if (server->start_timer == NULL) return report_errno("create a thread");
    prepare_limits(server->settings);
    clock_calibrate_ticks();
    err = make_loops(server);
    if (err == ERR_OK)
        err = upgrade_check(&server->upgrade, server->settings, server->loops);
    if (err == ERR_OK)
        err = rdb_load_prepare(&server->log.rdb, server->settings);
    if (err == ERR_OK) err = load_identity(server);
    if (err == ERR_OK) err = load_users(server);
    if (err == ERR_OK) err = open_ports(server);
    if (err == ERR_OK)
        err = upgrade_begin(&server->upgrade, server->settings,
                            &server->identity, &server->ring.ring);
    if (err == ERR_OK) err = make_saver(server);
    if (err == ERR_OK) {
        reload_open(&server->reload, server->settings,
                    server->identity.is_kept ? server->identity.dir_fd : -1,
                    members_saved_has_peers(buf_bytes(&server->ring.saved)));
        make_node(server);
        limit_guard_attach(&server->reload.limit, server->node);
        if (node_has_ring(server->node)) server->saver.node = server->node;
        server->mistakes =
            ring_setup_watch(server->node, &server->tls, &server->reload);
        err = start_threads(server);
        if (err == ERR_OK) err = begin_log(server);
        if (err == ERR_OK) err = serve(server);
    }
    log_line(LOG_LEVEL_WARNING,
             err == ERR_OK ? "Kula has stopped" : "Kula could not start");
    start_timer_free(server->start_timer);
    user_list_deinit(&server->users);
    hook_deinit(&server->hook);
    saver_stop(&server->saver);
    pause_meter_stop(server->pause_meter);
    http_stop(server->http);
    chore_free(server->trainer);
    let_go(server->node);
    http_free(server->http);
    mem_free(server->mistakes);
    loops_free(server->loops);
    log_setup_deinit(&server->log);
    ring_setup_deinit(&server->ring);
    tls_setup_deinit(&server->tls);
    return err;
}

static int
enter_and_serve(struct server *server)
{
    struct settings *settings = server->settings;

    if (prepare_directory(settings) != ERR_OK) return SERVER_BAD_CONFIG;
    if (prepare_log(settings) != ERR_OK) return SERVER_BAD_CONFIG;
    start_errors_begin();
    if (settings_int(settings, SETTING_DAEMONIZE) &&
        settings_int(settings, SETTING_SUPERVISED) == SUPERVISED_NO) {
        server->daemon_fd = process_daemonize();
        if (server->daemon_fd < 0) {
            (void)report_errno("create the background process");
            return SERVER_FAILED;
        }
    } else if (!strcmp(supervised_by(settings), "upstart")) {
        process_upstart_stop();
    }
    return start_and_serve(server) == ERR_OK && !server->is_unsaved
               ? SERVER_OK
               : SERVER_FAILED;
}

int
server_run(struct settings *settings, const struct options *options)
{
    struct server server = {.settings = settings,
                            .ring.dir_fd = -1,
                            .daemon_fd = -1,
                            .signal_fd = -1};
    int code;

    remember_paths(&server, options);
    prepare_defaults(settings);
    server.worker_count = (uint32_t)min_u64(
        (uint64_t)settings_int(settings, SETTING_IO_THREADS), LOOP_WORKERS_MAX);
    reload_init(&server.reload, options, &server.ring.ring.link, settings);
    code = enter_and_serve(&server);
    start_errors_end(code != SERVER_OK);
    reload_deinit(&server.reload);
    return code;
}
