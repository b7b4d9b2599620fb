#include "system/server/log_stop.h"

#include "base/err.h"
#include "base/log_line.h"
#include "node/storage/save.h"
#include "system/os/process/clock.h"

enum { PATIENCE_MS = 10 * 1000 }; /* for free space */

/* What found no room when it was changed: a large value, mostly. */
static void
finish(struct log_setup *setup)
{
    int64_t until_ms = clock_mono_ms() + PATIENCE_MS;

    while (setup->log != NULL && !node_finish_log(setup->node) &&
           log_error(setup->log) == 0 && clock_mono_ms() < until_ms) {
        log_setup_kick(setup);
        clock_rest(1000);
    }
    if (setup->log != NULL && log_has_missed(setup->log)) {
        log_line(LOG_LEVEL_WARNING,
                 "The latest changes could not be written to the commit log "
                 "before shutdown and are lost; check the disk's free space");
    }
}

/* Clients were served during the save that preceded the stop. Its log has their
 * writes, so only the links are made again. */
static bool
take_last_snapshot(struct log_setup *setup)
{
    int64_t until_ms = clock_mono_ms() + PATIENCE_MS;
    struct log_stats before, after;

    if (setup->log == NULL) return false;
    do {
        log_setup_kick(setup);
        clock_rest(1000);
        log_stats(setup->log, &before);
        if (before.is_snapshotting) until_ms = clock_mono_ms() + PATIENCE_MS;
        if (log_error(setup->log) != 0 || clock_mono_ms() > until_ms)
            return false;
    } while (before.is_snapshotting || log_snapshot(setup->log) != ERR_OK);
    do {
        log_setup_kick(setup);
        clock_rest(1000);
        log_stats(setup->log, &after);
    } while (after.is_snapshotting);
    return after.snapshots > before.snapshots;
}

bool
log_stop(struct log_setup *setup)
{
    bool is_saved = true;

    lock_take(&setup->lock);
    if (setup->load != NULL) log_load_stop(setup->load);
    setup->rdb.is_stopped = true;
    lock_drop(&setup->lock);
    if (setup->has_loader) (void)pthread_join(setup->loader, NULL);
    setup->has_loader = false;
    if (setup->is_implied && save_is_log_useless(setup->node)) {
        log_line(
            LOG_LEVEL_WARNING,
            "Deleting the commit log, because the disk was too small for "
            "this node's copy. The next start gets the keys from the ring");
        log_setup_close(setup);
        log_setup_discard(setup);
        return true;
    }
    if (setup->temporary == NULL || log_setup_facts(setup)->saves_at_exit)
        finish(setup);
    if (log_setup_facts(setup)->saves_at_exit && !log_setup_is_kept(setup)) {
        is_saved = take_last_snapshot(setup);
        if (is_saved) {
            log_setup_note_snapshot(setup);
        } else {
            log_line(LOG_LEVEL_WARNING,
                     "The snapshot lacks the writes of the last moments "
                     "before the stop; check the disk");
        }
    }
    log_setup_close(setup);
    return is_saved;
}
