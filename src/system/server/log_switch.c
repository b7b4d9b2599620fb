/*
 * Turn the commit log on or off while the node runs: for CONFIG SET, or because
 * the save rules imply it.
 */
#include "system/server/log_setup.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/storage/log.h"
#include "node/storage/save.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/server/wall_time.h"

/* Return true if no snapshot has replaced the log that this run has closed. */
static bool
has_closed_log(const struct log_setup *setup)
{
    return setup->disk != NULL && !log_setup_has_tier(setup) &&
           log_disk_has(setup->disk, LOG_DISK_IMPLIED);
}

/* Leave only the latest saved data in the log's directory, if there is any. */
static int
keep_saved_data(struct log_setup *setup)
{
    bool is_valid;

    if (has_closed_log(setup)) return ERR_OK;
    if (!setup->has_last_snapshot || log_setup_link_snapshot(setup) != ERR_OK)
        return log_setup_remove(setup);
    (void)log_disk_check(setup->disk, &is_valid);
    return ERR_OK;
}

/* Return the place behind the saved data, or 0 if the log needs no filling. */
static uint64_t
find_saved_end(const struct log_setup *setup, const struct log_disk_file *files,
               uint32_t count)
{
    if (count > 0)
        return log_place(files[count - 1].id, files[count - 1].bytes);
    if (store_count_all(node_shared(setup->node)->store) == 0) return 0;
    return log_place(setup->next_id, 0);
}

/* From now on a start loads the log, which lacks keys until its rewrite ends.
 * So it begins with what a start would have loaded, and a crash returns to
 * that. The rewrite lists the keys of each slot, which drops those deleted
 * since. */
int
log_setup_open_new(struct log_setup *setup)
{
    struct log_disk_file *files = NULL;
    uint32_t count = 0;
    int err = keep_saved_data(setup);

    if (err == ERR_OK) err = log_disk_list(setup->disk, &files, &count);
    if (err == ERR_OK && setup->saved_end == 0)
        setup->saved_end = find_saved_end(setup, files, count);
    if (err == ERR_OK) err = log_setup_open(setup, files, count, true);
    mem_free(files);
    return err;
}

/* A disk tier's log is open already, and has all the keys. */
static void
follow_order(struct log_setup *setup)
{
    bool is_kept = settings_int(setup->settings, SETTING_APPENDONLY) != 0;

    if (!node_has_ring(setup->node) || setup->is_ordered == is_kept) return;
    setup->is_ordered = is_kept;
    if (!is_kept) {
        node_end_ordered_log(setup->node, wall_time_ms(setup->node));
    } else if (log_setup_has_tier(setup) && setup->log != NULL) {
        log_setup_begin_ordered(setup, false);
    }
}

void
log_setup_follow_settings(struct log_setup *setup)
{
    follow_order(setup);
    /* A save that still waits goes on with the new log. */
    if (setup->temporary != NULL && log_setup_is_wanted(setup))
        log_setup_close(setup);
    if (!log_setup_is_wanted(setup)) {
        if (setup->temporary == NULL) log_setup_close(setup);
        log_setup_note_kept(setup);
    } else if (setup->log != NULL) {
        log_set_policy(setup->log, log_setup_policy(setup));
        log_disk_kick(setup->disk);
        log_setup_note_kept(setup);
    } else if (log_setup_open_new(setup) != ERR_OK &&
               settings_compute(setup->settings, SETTING_APPENDONLY,
                                bytes_str("no")) == ERR_OK) {
        setup->is_implied = false;
        follow_order(setup);
        log_line(LOG_LEVEL_WARNING,
                 "Cannot open the commit log; appendonly was reset to no");
    }
}

void
log_setup_imply(struct log_setup *setup, bool is_on)
{
    if (settings_compute(setup->settings, SETTING_APPENDONLY,
                         bytes_str(is_on ? "yes" : "no")) != ERR_OK)
        return;
    setup->is_implied = is_on;
    log_line(LOG_LEVEL_NOTICE,
             is_on ? "appendonly is on, because the save rules keep this "
                     "node's data in the commit log"
                   : "appendonly is off again, because no save rule needs it");
}

static void
follow_save_rules(struct log_setup *setup)
{
    if (atomic_load(&node_shared(setup->node)->loading.is_on)) return;
    if (!save_needs_log(setup->node)) {
        if (setup->is_implied && !save_needed_log(setup->node))
            log_setup_imply(setup, false);
    } else if (settings_int(setup->settings, SETTING_APPENDONLY) == 0 &&
               atomic_load(&log_setup_facts(setup)->can_open)) {
        log_setup_imply(setup, true);
    }
}

void
log_setup_changed(struct log_setup *setup, enum setting id)
{
    bool was_implied;

    lock_take(&setup->lock);
    was_implied = setup->is_implied;
    if (id == SETTING_APPENDONLY) setup->is_implied = false;
    follow_save_rules(setup);
    /* who reads the log back looks at the settings in the end */
    if (setup->load == NULL) log_setup_follow_settings(setup);
    if (setup->load == NULL && save_is_in_ring(setup->node)) {
        /* The snapshot would be outdated if the node were ever alone again. */
        snapshot_dir_end_autoload(setup->dir_fd);
        setup->has_last_snapshot = false;
        if (was_implied && !log_setup_is_wanted(setup))
            log_setup_discard(setup);
    }
    lock_drop(&setup->lock);
}

const char *
log_setup_refusal(const struct log_setup *setup)
{
    if (!node_has_ring(setup->node) ||
        setup->is_ordered ==
            (settings_int(setup->settings, SETTING_APPENDONLY) != 0))
        return NULL;
    return atomic_load(&node_shared(setup->node)->loading.is_on)
               ? "it cannot be changed while the data is being loaded"
               : NULL;
}
