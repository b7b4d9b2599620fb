#include "system/server/server_hooks.h"

#include "base/err.h"
#include "base/log_line.h"
#include "config/choices.h"
#include "node/reports/mistakes.h"
#include "node/reports/vitals.h"
#include "node/services/autoscale/scaler.h"
#include "node/storage/save.h"
#include "storage/store/compression/flood.h"
#include "system/os/disk/log_file.h"
#include "system/os/net/tls.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"
#include "system/os/process/program_pages.h"
#include "system/server/server_state.h"
#include "system/server/start_timer.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/statvfs.h>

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

void
server_hooks_signal(void *self, int number)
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
    enum { EVERY_MS = 5000 };
    const struct cmd_shared *shared = node_shared(server->node);

    if (atomic_load(&shared->log) == NULL &&
        !atomic_load(&shared->loading.is_on)) {
        server->program_bytes = use->file_bytes;
    } else if (clock_mono_ms() >= server->program_due_ms) {
        uint64_t bytes = program_pages_bytes();

        server->program_due_ms = clock_mono_ms() + EVERY_MS;
        if (bytes > 0) server->program_bytes = min_u64(bytes, use->file_bytes);
    }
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
tick_flood(struct server *server)
{
    struct store *store = node_shared(server->node)->store;

    flood_tick(store, flood_is_possible(store) &&
                          saturation_measure(&server->saturation, server->loops,
                                             server->worker_count));
}

void
server_hooks_fail(struct server *server)
{
    atomic_store(&server->has_failed, true);
    loops_stop(server->loops);
}

uint64_t
server_hooks_tick(void *self)
{
    struct server *server = self;
    struct process_facts *facts = &node_shared(server->node)->facts;
    struct process_use use;

    tick_tls(server, facts);
    tick_disk(server);
    tick_flood(server);
    limit_reader_tick(&server->limit_reader, clock_mono_ms());
    if (ring_watch_poll(&server->ring_watch, server->settings,
                        server->reload.directory, clock_mono_ms()))
        reload_files(server, "the ring file has changed");
    if (server->is_serving && !server->has_failed &&
        !reload_tick(&server->reload, server->node))
        server_hooks_fail(server);
    start_timer_set_saving(server->start_timer, save_is_stopping(server->node));
    if (server->is_serving) mistakes_tick(server->node);
    if (server->is_serving)
        memory_watch_refill(&server->memory_watch, server->node);
    saver_tick(&server->saver);
    if (server->is_serving && !server->has_failed &&
        !upgrade_tick(&server->upgrade, server->node))
        server_hooks_fail(server);
    if (scaler_needs_cores(server->node))
        scaler_set_cores(server->node,
                         usable_cores_get(&server->cores, server->loops,
                                          server->worker_count));
    process_use(&use);
    leave_out_log(server, &use);
    atomic_store_explicit(&facts->rss_bytes, use.rss_bytes,
                          memory_order_relaxed);
    atomic_store_explicit(&facts->program_bytes, server->program_bytes,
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
