/*
 *   begin --> LOADING --(a thread: log_load)--> OPEN --> end
 *     |                                        ^    |
 *     +---- appendonly no ----> CLOSED --------+    |   CONFIG SET appendonly
 *                                 ^-----------------+
 */
#include "system/server/log_setup.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/storage/disk_limit.h"
#include "node/storage/log.h"
#include "node/storage/save.h"
#include "redis/command/server/info/info.h"
#include "redis/command/server/save_rules.h"
#include "storage/log/order.h"
#include "storage/log/room.h"
#include "storage/persist/set_recovery.h"
#include "system/os/disk/file_memory.h"
#include "system/os/disk/log_space.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"
#include "system/server/wall_time.h"

#include <errno.h>
#include <string.h>

enum { SEGMENT_BYTES_MIN = 4 * 1024 * 1024, SEGMENTS_PER_DISK = 16 };

struct log_facts *
log_setup_facts(const struct log_setup *setup)
{
    return &node_shared(setup->node)->log_facts;
}

struct log_disk *
log_setup_disk(const struct log_setup *setup)
{
    return setup->temporary != NULL ? setup->temporary : setup->disk;
}

bool
log_setup_is_kept(const struct log_setup *setup)
{
    if (node_has_ring(setup->node)) return setup->is_ordered;
    return settings_int(setup->settings, SETTING_APPENDONLY) != 0;
}

bool
log_setup_has_tier(const struct log_setup *setup)
{
    return settings_int(setup->settings, SETTING_DISK_MAX_BYTES) > 0;
}

bool
log_setup_is_wanted(const struct log_setup *setup)
{
    return log_setup_is_kept(setup) || log_setup_has_tier(setup);
}

static enum log_policy
policy(const struct log_setup *setup)
{
    static const enum log_policy policies[] = {
        [FSYNC_EVERYSEC] = LOG_SYNC_EVERYSEC,
        [FSYNC_ALWAYS] = LOG_SYNC_ALWAYS,
        [FSYNC_NO] = LOG_SYNC_NO,
    };

    return policies[settings_int(setup->settings, SETTING_APPENDFSYNC)];
}

int
log_setup_open_disk(struct log_setup *setup)
{
    char *name;
    int err;

    if (setup->disk != NULL) return ERR_OK;
    name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    err = log_disk_open(&setup->disk, setup->dir_fd, name);
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING,
                 "Cannot open the commit log directory '%s': %s", name,
                 strerror(errno));
    } else if (log_disk_is_snapshot(setup->disk)) {
        log_line(LOG_LEVEL_WARNING,
                 "SAVE and BGSAVE are disabled because a snapshot would "
                 "replace the commit log in '%s'; use another appenddirname",
                 name);
    }
    if (err == ERR_OK && log_setup_has_tier(setup))
        log_disk_limit_mapping(setup->disk);
    mem_free(name);
    return err;
}

/* ---- open, closed ---- */

/* With save rules the next start must have the latest data, as in Redis. While
 * there is a log, only the log has that, whatever appendonly says by then. */
static bool
is_next_source(const struct log_setup *setup)
{
    return setup->is_implied ||
           (log_setup_is_kept(setup) && save_rules_exist(setup->settings) &&
            atomic_load(&log_setup_facts(setup)->can_open));
}

/* With appendonly no the log has only what memory has no room for, and the next
 * start removes it: not one that was kept, and whose directive got lost. */
static void
note_kept(const struct log_setup *setup)
{
    if (setup->disk == NULL) return;
    /* The last snapshot is as outdated as after a flush. A closed log remains
     * what a start loads, until log_setup_note_snapshot(). */
    if (!log_setup_is_kept(setup) && log_disk_has(setup->disk, LOG_DISK_KEPT)) {
        atomic_store(&log_setup_facts(setup)->was_flushed, true);
        if (!log_setup_has_tier(setup) &&
            save_rules_apply(node_shared(setup->node)))
            return;
    }
    if ((!log_setup_is_wanted(setup) ||
         log_disk_note(setup->disk, LOG_DISK_SUPERSEDED, false) == ERR_OK) &&
        log_disk_note(setup->disk, LOG_DISK_IMPLIED, is_next_source(setup)) ==
            ERR_OK &&
        log_disk_note(setup->disk, LOG_DISK_KEPT, log_setup_is_kept(setup)) ==
            ERR_OK &&
        log_disk_note(setup->disk, LOG_DISK_TIER, log_setup_has_tier(setup)) ==
            ERR_OK)
        return;
    log_line(LOG_LEVEL_WARNING,
             "Cannot update the marker files in the commit log directory: %s",
             strerror(errno));
}

static void
moved(void *self)
{
    struct log_setup *setup = self;

    node_log_moved(setup->node);
}

void
log_setup_skip_ids(struct log_setup *setup, const struct log_disk_file *files,
                   uint32_t count)
{
    if (count > 0 && files[count - 1].id >= setup->next_id)
        setup->next_id = files[count - 1].id + 1;
}

static uint64_t
turns_of(const struct log_setup *setup, uint32_t worker)
{
    return metric_get(&node_shared(setup->node)->envs[worker].metrics.turns);
}

static bool
is_unused(const struct log_setup *setup, const struct retired_log *retired)
{
    uint32_t i;

    for (i = 0; i < setup->worker_count; i++) {
        /* the turn that had begun may have fetched the log late */
        if (turns_of(setup, i) < retired->turns[i] + 3) return false;
    }
    return true;
}

static void
free_retired(struct retired_log **link)
{
    while (*link != NULL) {
        struct retired_log *retired = *link;

        *link = retired->next;
        log_free(retired->log);
        log_disk_free(retired->disk);
        mem_free(retired);
    }
}

/* Also free the earlier ones that no worker can see any more. */
static void
retire(struct log_setup *setup)
{
    struct retired_log *retired = mem_must_zero(
        sizeof(*retired) + setup->worker_count * sizeof(*retired->turns));
    struct retired_log **link = &setup->retired;
    uint32_t i;

    while (*link != NULL && !is_unused(setup, *link))
        link = &(*link)->next;
    free_retired(link);
    retired->next = setup->retired;
    retired->log = setup->log;
    retired->disk = setup->temporary;
    for (i = 0; i < setup->worker_count; i++)
        retired->turns[i] = turns_of(setup, i);
    setup->retired = retired;
    setup->log = NULL;
    setup->temporary = NULL;
}

static struct set_recovery *
empty_recovery(void)
{
    struct set_recovery *recovery = mem_must_zero(sizeof(*recovery));

    recovery->prefix.boot = process_boot_id();
    log_prefix_finish(&recovery->prefix);
    set_recovery_finish(recovery);
    return recovery;
}

/* Give the replica sets a log that has none of their present records. */
static void
begin_ordered_log(struct log_setup *setup, bool is_filling)
{
    struct set_recovery *recovery = empty_recovery();

    if (is_filling) recovery->prefix.cut = setup->saved_end;
    node_begin_ordered_log(setup->node, setup->log, recovery,
                           wall_time_ms(setup->node));
    if (is_filling) log_begin_filling(setup->log);
}

/* Compaction needs several segments, so a small disk gets small ones. On a full
 * disk, a spare one must still hold the live data of any existing file. */
static uint32_t
fit_segment(const struct log_setup *setup, const struct log_disk_file *files,
            uint32_t count)
{
    uint64_t share = log_space_free(setup->dir_fd) / SEGMENTS_PER_DISK;
    uint64_t least = SEGMENT_BYTES_MIN;
    uint32_t bytes = LOG_SEGMENT_BYTES;

    for (uint32_t i = 0; i < count; i++) {
        share += files[i].bytes / SEGMENTS_PER_DISK;
        least = max_u64(least, files[i].bytes);
    }
    while (bytes > share && bytes / 2 >= least)
        bytes /= 2;
    return bytes;
}

int
log_setup_open(struct log_setup *setup, const struct log_disk_file *files,
               uint32_t count, bool is_new)
{
    struct log_config config = {.position = setup->position,
                                .damage = setup->damage,
                                .policy = policy(setup)};
    uint32_t i;

    log_setup_skip_ids(setup, files, count);
    config.next_id = setup->next_id;
    disk_limit_size_log(setup->settings, log_space_total(setup->dir_fd),
                        setup->pending_tier_bytes, &config);
    if (setup->temporary != NULL) { /* spare segments take disk space */
        uint64_t live = info_live_bytes(node_shared(setup->node)->store);

        config.policy = LOG_SYNC_NO;
        while (config.segment_bytes > live / 8 &&
               config.segment_bytes > SEGMENT_BYTES_MIN)
            config.segment_bytes /= 2;
    } else if (!log_setup_has_tier(setup)) {
        config.segment_bytes = fit_segment(setup, files, count);
    }
    process_random(&config.seed, sizeof(config.seed));
    setup->log = log_new(&config);
    for (i = 0; i < count; i++)
        log_adopt(setup->log, files[i].id, files[i].bytes, files[i].has_end);
    if (setup->recovery != NULL) {
        node_order_log(setup->node, setup->log, setup->recovery,
                       wall_time_ms(setup->node));
        setup->recovery = NULL;
    } else if (setup->is_ordered) {
        begin_ordered_log(setup, setup->saved_end != 0);
    }
    if (log_disk_start(log_setup_disk(setup), setup->log, moved, setup) !=
        ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot start the commit log thread: %s",
                 strerror(errno));
        if (setup->is_ordered) retire(setup); /* the replica sets have it */
        log_free(setup->log);
        setup->log = NULL;
        return ERR_SYSTEM;
    }
    if (setup->temporary == NULL) {
        note_kept(setup);
        setup->has_last_snapshot = false;
        atomic_store(&log_setup_facts(setup)->is_on_demand, false);
    }
    atomic_store(&setup->kicked, log_setup_disk(setup));
    node_set_log(setup->node, setup->log, is_new);
    return ERR_OK;
}

void
log_setup_close(struct log_setup *setup)
{
    struct log_facts *facts = log_setup_facts(setup);

    if (setup->log != NULL) {
        node_set_log(setup->node, NULL, false);
        if (setup->temporary != NULL) log_discard(setup->log);
        log_disk_stop(log_setup_disk(setup));
        atomic_store(&setup->kicked, NULL);
        if (setup->temporary == NULL && !log_is_filling(setup->log))
            setup->saved_end = 0;
        setup->next_id = log_next_id(setup->log);
        setup->position = log_position(setup->log);
    }
    if (setup->temporary != NULL)
        log_disk_remove_snapshot(setup->dir_fd, SNAPSHOT_TEMPORARY);
    if (setup->log != NULL || setup->temporary != NULL) retire(setup);
    atomic_store(&facts->is_on_demand, atomic_load(&facts->can_open));
}

int
log_setup_make_temporary(struct log_setup *setup)
{
    log_disk_remove_snapshot(setup->dir_fd, SNAPSHOT_TEMPORARY);
    if (log_disk_open(&setup->temporary, setup->dir_fd, SNAPSHOT_TEMPORARY) ==
        ERR_OK)
        return ERR_OK;
    save_note_error(setup->node, errno);
    log_line(LOG_LEVEL_WARNING, "Cannot create the directory '%s': %s",
             SNAPSHOT_TEMPORARY, strerror(errno));
    return ERR_SYSTEM;
}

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

int
log_setup_remove(struct log_setup *setup)
{
    struct log_disk_file *files = NULL;
    uint32_t count = 0;
    int err = log_setup_open_disk(setup);

    if (err != ERR_OK) return err;
    setup->saved_end = 0;
    err = log_disk_list(setup->disk, &files, &count);
    if (err == ERR_OK) err = log_disk_untrack(setup->disk, UINT64_MAX);
    if (err == ERR_OK) err = log_disk_remove(setup->disk, files, count);
    if (err == ERR_OK) err = log_disk_note(setup->disk, LOG_DISK_UNSAFE, false);
    mem_free(files);
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot remove the old log: %s",
                 strerror(errno));
    }
    return err;
}

void
log_setup_discard(struct log_setup *setup)
{
    if (setup->disk != NULL &&
        log_disk_note(setup->disk, LOG_DISK_IMPLIED, false) == ERR_OK &&
        log_disk_note(setup->disk, LOG_DISK_KEPT, false) == ERR_OK)
        (void)!log_setup_remove(setup);
}

int
log_setup_link_snapshot(struct log_setup *setup)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    int err = log_setup_remove(setup);

    if (err == ERR_OK) err = snapshot_dir_link(setup->dir_fd, name);
    mem_free(name);
    return err;
}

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
        begin_ordered_log(setup, false);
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
        note_kept(setup);
    } else if (setup->log != NULL) {
        log_set_policy(setup->log, policy(setup));
        log_disk_kick(setup->disk);
        note_kept(setup);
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

void
log_setup_kick(struct log_setup *setup)
{
    struct log_disk *disk = atomic_load(&setup->kicked);

    if (disk != NULL) log_disk_kick(disk);
}

void
log_setup_deinit(struct log_setup *setup)
{
    free_retired(&setup->retired);
    log_load_free(setup->load);
    if (setup->recovery != NULL) set_recovery_deinit(setup->recovery);
    mem_free(setup->recovery);
    rdb_load_deinit(&setup->rdb);
    log_disk_free(setup->disk);
    log_disk_free(setup->temporary);
    file_memory_free(setup->heads);
}
