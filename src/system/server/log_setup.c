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
#include "system/os/disk/log_origin.h"
#include "system/os/disk/log_space.h"
#include "system/os/disk/snapshot_dir.h"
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

enum log_policy
log_setup_policy(const struct log_setup *setup)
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
void
log_setup_note_kept(const struct log_setup *setup)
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

void
log_setup_begin_ordered(struct log_setup *setup, bool is_filling)
{
    struct set_recovery *recovery = empty_recovery();

    log_origin_renew(log_setup_disk(setup), 0);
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
                                .policy = log_setup_policy(setup)};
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
        log_origin_renew(
            log_setup_disk(setup),
            min_u64(setup->recovery->copied_below, config.next_id));
        node_order_log(setup->node, setup->log, setup->recovery,
                       wall_time_ms(setup->node));
        setup->recovery = NULL;
    } else if (setup->is_ordered) {
        log_setup_begin_ordered(setup, setup->saved_end != 0);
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
        log_setup_note_kept(setup);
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
