#include "system/server/log_loader.h"

#include "base/err.h"
#include "base/log_line.h"
#include "storage/persist/recovery.h"
#include "system/os/process/clock.h"
#include "system/os/process/crash.h"
#include "system/os/process/process.h"
#include "system/os/process/signals.h"
#include "system/server/wall_time.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

static void
tell_end(const struct log_setup *setup, int err, int64_t took_ms)
{
    const struct load_facts *facts = &node_shared(setup->node)->loading;

    if (err == ERR_OK) {
        log_line(LOG_LEVEL_NOTICE,
                 "%s loaded: %" PRIu64 " entries, %" PRIu64 " MiB (%" PRIu64
                 " of them left on disk), %.3f seconds",
                 setup->loads_snapshot ? "Snapshot" : "Commit log",
                 atomic_load(&facts->frames),
                 atomic_load(&facts->total_bytes) >> 20,
                 atomic_load(&facts->left_bytes) >> 20, (double)took_ms / 1000);
    } else if (err != ERR_STATE) {
        log_line(LOG_LEVEL_WARNING, "Cannot load the %s: %s",
                 setup->loads_snapshot ? "snapshot" : "commit log",
                 err == ERR_MEMORY ? "it does not fit into memory"
                                   : strerror(errno));
    }
}

static int
load_all(struct log_setup *setup)
{
    struct cmd_shared *shared = node_shared(setup->node);
    uint32_t threads =
        (uint32_t)min_u64(process_core_count(), LOG_LOAD_THREADS_MAX);
    int64_t began_ms = clock_mono_ms();
    int err;

    /* no lock of the store does anything if there is one worker alone */
    store_share(shared->store, threads > 1 || setup->worker_count > 1);
    log_load_delay(setup->load, (uint32_t)settings_int(setup->settings,
                                                       SETTING_KEY_LOAD_DELAY));
    recovery_begin(shared->store, threads);
    log_load_set_time(setup->load,
                      node_past_ms(setup->node, wall_time_ms(setup->node)));
    err = log_load_run(
        setup->load, shared->store, &shared->loading, threads,
        (uint64_t)settings_int(setup->settings, SETTING_MAXMEMORY));
    recovery_end(shared->store);
    store_share(shared->store, setup->worker_count > 1);
    tell_end(setup, err, clock_mono_ms() - began_ms);
    return err;
}

static void *
loader_main(void *argument)
{
    struct log_setup *setup = argument;
    const struct log_disk_file *files;
    uint32_t count;
    bool is_kept;
    int err;

    crash_thread_begin();
    signals_block();
    err = load_all(setup);
    lock_take(&setup->lock);
    if (err == ERR_OK) {
        files = log_load_files(setup->load, &count, &is_kept);
        log_setup_skip_ids(setup, files, count);
        setup->damage.bytes = log_load_damaged_bytes(setup->load);
        /* CONFIG SET appendonly no may have come meanwhile */
        if (log_setup_is_wanted(setup) && setup->temporary == NULL)
            err = log_setup_open(setup, files, count, !is_kept);
    }
    log_load_free(setup->load);
    setup->load = NULL;
    if (setup->temporary != NULL) {
        log_setup_close(setup);
        setup->damage = (struct log_damage){0};
        if (err == ERR_OK) {
            log_setup_note_last_snapshot(setup);
            log_setup_follow_settings(setup);
        }
    }
    lock_drop(&setup->lock);
    if (err == ERR_OK) node_end_load(setup->node);
    if (err != ERR_STATE) setup->loaded(setup->self, err == ERR_OK);
    crash_thread_end();
    return NULL;
}

static void *
rdb_loader_main(void *argument)
{
    struct log_setup *setup = argument;
    int err;

    crash_thread_begin();
    signals_block();
    err = rdb_load_run(&setup->rdb);
    if (err == ERR_OK) node_end_load(setup->node);
    if (err != ERR_STATE) setup->loaded(setup->self, err == ERR_OK);
    crash_thread_end();
    return NULL;
}

bool
log_loader_start(struct log_setup *setup)
{
    int code;

    if (setup->load == NULL && setup->rdb.name == NULL) return false;
    code = pthread_create(&setup->loader, NULL,
                          setup->load != NULL ? loader_main : rdb_loader_main,
                          setup);
    setup->has_loader = code == 0;
    if (code != 0) {
        log_line(LOG_LEVEL_WARNING, "cannot start the commit log loader: %s",
                 strerror(code));
        setup->loaded(setup->self, false);
    }
    return true;
}
