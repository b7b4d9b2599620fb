/*
 * The start, in an order in which each step can still say what is wrong:
 *
 *   1. directory, log          problems go to standard error until here
 *   2. background, limits
 *   3. loops, identity
 *   4. listeners, bus          a taken port ends it here
 *   5. node, pid file, workers, data, "Ready", supervisor
 *   6. serve; then all of it backwards
 */
#include "system/server/server.h"

#include "base/ascii.h"
#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/choices.h"
#include "node/reports/mistakes.h"
#include "node/storage/log.h"
#include "node/topology_host.h"
#include "redis/command/acl/user_file.h"
#include "system/admin/http.h"
#include "system/os/disk/log_file.h"
#include "system/os/disk/small_file.h"
#include "system/os/loop/loop.h"
#include "system/os/process/clock.h"
#include "system/os/process/crash.h"
#include "system/os/process/hook.h"
#include "system/os/process/process.h"
#include "system/os/process/signals.h"
#include "system/server/acl_file.h"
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
#include "system/server/saver.h"
#include "system/server/server_effects.h"
#include "system/server/server_hooks.h"
#include "system/server/server_state.h"
#include "system/server/start_errors.h"
#include "system/server/start_timer.h"
#include "system/server/tls_setup.h"
#include "system/server/trainer.h"
#include "system/server/upgrade/upgrade.h"
#include "system/server/wall_time.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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
    ascii_write_hex(facts->run_id, id, sizeof(id));
    facts->run_id[2 * sizeof(id)] = '\0';
    (void)snprintf(facts->supervised, sizeof(facts->supervised), "%s",
                   supervised_by(server->settings));
    (void)server_hooks_tick(server);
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
    const struct loop_hooks hooks = {server_hooks_signal, server_hooks_tick,
                                     server, on_started};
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
    if (count > 0)
        log_line(LOG_LEVEL_WARNING, "cannot start: %.*s",
                 (int)problems.used - 1, problems.data);
    buf_deinit(&problems);
    return count == 0 ? ERR_OK : ERR_SYNTAX;
}

/* A node without a bus has no ring to remember its founding level. Its
 * directory has the level of the release that made it. */
static bool
is_founded_with_search(struct identity *identity)
{
    char why[256];

    if (!identity->is_new) return identity->version >= FEATURE_LEVEL_12;
    if (identity_set_version(identity, FEATURE_LEVEL_MAX, why) != ERR_OK)
        log_line(LOG_LEVEL_WARNING, "%s", why);
    return true;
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
        .effects = server_effects(server),
    };

    memcpy(config.name, server->identity.node_id, sizeof(config.name));
    memcpy(config.store.hash_seed, server->identity.hash_seed,
           sizeof(config.store.hash_seed));
    process_random(&config.store.rng_seed, sizeof(config.store.rng_seed));
    server->ring.ring.now_ms = clock_mono_ms();
    server->node = node_new(&config);
    node_shared(server->node)->read_wall_us = wall_time_us;
    if (!server->ring.has_bus)
        node_shared(server->node)->searches_by_default =
            is_founded_with_search(&server->identity);
    buf_deinit(&server->ring.catalog);
    (void)server_effects_apply_memory_limit(server);
    server_effects_apply_compression(server);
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
        server_hooks_fail(server);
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
    server->log.has_fresh_log = server->upgrade.has_fresh_log;
    server->log.last_run_ms = server->upgrade.last_run_ms;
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
        !limit_reader_start(&server->limit_reader, node_shared(server->node)) ||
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
    limit_reader_stop(&server->limit_reader);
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
