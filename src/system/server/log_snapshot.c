/*
 * Provide the temporary log from which a node without one takes a snapshot, and
 * make a finished snapshot what the next start loads.
 */
#include "system/server/log_setup.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/storage/save.h"
#include "redis/command/server/save_rules.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <string.h>

bool
log_setup_open_temporary(struct log_setup *setup)
{
    bool is_open;

    lock_take(&setup->lock);
    if (setup->log == NULL && setup->load == NULL &&
        log_setup_make_temporary(setup) == ERR_OK &&
        log_setup_open(setup, NULL, 0, true) != ERR_OK)
        log_setup_close(setup);
    is_open = setup->log != NULL;
    lock_drop(&setup->lock);
    return is_open;
}

void
log_setup_note_last_snapshot(struct log_setup *setup)
{
    setup->has_last_snapshot = true;
    if (atomic_load(&log_setup_facts(setup)->is_reloaded))
        snapshot_dir_note_single(setup->dir_fd, clock_wall_us() / 1000);
}

/* This run goes without that log, perhaps by mistake, so it is not deleted. */
static void
supersede_log(const struct log_setup *setup)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);

    if (store_count_all(node_shared(setup->node)->store) > 0 &&
        rdb_load_has_segments(setup->settings, setup->dir_fd))
        (void)log_disk_note_in(setup->dir_fd, name, LOG_DISK_SUPERSEDED);
    mem_free(name);
}

void
log_setup_note_snapshot(struct log_setup *setup)
{
    log_line(LOG_LEVEL_NOTICE, "Snapshot saved");
    save_note_error(setup->node, 0);
    setup->has_last_snapshot = false;
    if (!save_rules_can_apply(node_shared(setup->node))) return;
    log_setup_note_last_snapshot(setup);
    if (log_setup_is_wanted(setup)) return;
    /* A start would prefer a log. */
    if (save_rules_apply(node_shared(setup->node))) log_setup_discard(setup);
    supersede_log(setup);
}

static void
report_save(struct log_setup *setup)
{
    int64_t began_ms = atomic_load(&log_setup_facts(setup)->save_began_ms);
    struct log_stats stats;
    int error = log_error(setup->log);

    if (began_ms <= setup->reported_save_ms) return; /* it served a backup */
    setup->reported_save_ms = began_ms;
    if (!atomic_load(&log_setup_facts(setup)->save_failed)) {
        if (!atomic_load(&log_setup_facts(setup)->wants_cancel))
            log_setup_note_snapshot(setup);
        return;
    }
    log_stats(setup->log, &stats);
    if (error == 0) error = stats.snapshot_error;
    save_note_error(setup->node, error);
    log_line(LOG_LEVEL_WARNING, "Cannot save a snapshot: %s",
             strerror(error != 0 ? error : ENOSPC));
}

void
log_setup_close_temporary(struct log_setup *setup)
{
    lock_take(&setup->lock);
    if (setup->temporary != NULL && setup->log != NULL) {
        report_save(setup);
        log_setup_close(setup);
    }
    lock_drop(&setup->lock);
}
