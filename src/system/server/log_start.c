#include "system/server/log_start.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/services/settings/catalog_sync.h"
#include "node/storage/log.h"
#include "node/storage/save.h"
#include "redis/command/server/save_rules.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/footer.h"
#include "storage/persist/set_recovery.h"
#include "storage/store/tier.h"
#include "system/os/disk/file_memory.h"
#include "system/os/disk/log_reads.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/os/loop/loop.h"
#include "system/os/process/process.h"
#include "system/server/identity.h"
#include "system/server/log_survey.h"
#include "system/server/prepare.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* Return true if the save rules begin a log once the node is back in its ring.
 */
static bool
will_imply_log(const struct log_setup *setup, enum save_obstacle directory)
{
    return save_was_in_ring(setup->node) &&
           save_rules_imply_log(setup->settings) &&
           (directory == SAVE_UNHINDERED ||
            (directory == SAVE_NO_LINKS &&
             settings_is_set(setup->settings, SETTING_SAVE)));
}

static void
tell_ignored(const struct log_setup *setup, enum save_obstacle directory)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    bool is_ignored;

    (void)log_survey_directory(setup->dir_fd, ".", setup->rdb.name);
    is_ignored = log_survey_directory(setup->dir_fd, name, NULL) &&
                 !log_setup_is_wanted(setup);
    if (is_ignored && will_imply_log(setup, directory)) {
        log_line(LOG_LEVEL_NOTICE,
                 "The last run did not keep the commit log in '%s', so it is "
                 "out of date. A new one replaces it, with the ring's keys",
                 name);
    } else if (is_ignored) {
        log_line(LOG_LEVEL_WARNING,
                 "appendonly is no: the commit log in '%s' is not loaded, and "
                 "CONFIG SET appendonly yes, or a save rule in a ring, will "
                 "delete it; to load it, start again with --appendonly yes",
                 name);
    }
    mem_free(name);
}

static size_t
read_value(void *self, uint64_t place, char *out, size_t size)
{
    return log_reads_now(self, place, out, size);
}

static bool
read_cached(void *self, uint64_t place, char *out, size_t size)
{
    return log_reads_cached(self, place, out, size);
}

static bool
grow_heads(void *self)
{
    return file_memory_grow(self, MAPPED_HEAP_GROWTH);
}

static bool
is_page_out(void *self, const void *at, size_t size, uint64_t *place)
{
    if (!file_memory_is_out(self, at, size, place)) return false;
    *place += LOG_READS_OTHER;
    return true;
}

/* Values may leave memory, and then what is left of their keys, too. */
static void
begin_tier(struct log_setup *setup)
{
    struct log_reads *reads = log_disk_reads(setup->disk);
    struct disk_tier_io tier = {
        .read = read_value, .self = reads, .read_cached = read_cached};

    /* an entry is never larger than its value's part of the log */
    setup->heads = file_memory_new(
        setup->dir_fd,
        min_u64((uint64_t)settings_int(setup->settings, SETTING_DISK_MAX_BYTES),
                MAPPED_HEAP_MAX));
    if (setup->heads != NULL) {
        tier.heads = (struct mapped_heap_memory){
            file_memory_first(setup->heads), grow_heads, setup->heads};
        tier.is_out = is_page_out;
        log_reads_from_other(reads, file_memory_descriptor(setup->heads));
    } else {
        log_line(LOG_LEVEL_WARNING,
                 "Cannot create the disk tier's key file (%s); all keys stay "
                 "in memory",
                 strerror(errno));
    }
    log_reads_allow(reads, prepare_tier_files(setup->settings));
    disk_tier_attach(node_shared(setup->node)->store, &tier);
    loops_read_from(setup->loops, reads);
    log_disk_set_footer(setup->disk, footer_write);
}

/* Values were on disk alone, and now all have to be in memory: most would be
 * evicted at once, and for good, if only a directive got lost. */
static bool
is_too_much(const struct log_setup *setup)
{
    uint64_t most = (uint64_t)settings_int(setup->settings, SETTING_MAXMEMORY);
    const struct log_disk_file *files;
    uint64_t bytes = 0;
    uint32_t count, i;
    bool is_safe;

    if (log_setup_has_tier(setup) ||
        !log_disk_has(log_setup_disk(setup), LOG_DISK_TIER))
        return false;
    files = log_load_files(setup->load, &count, &is_safe);
    for (i = 0; i < count; i++)
        bytes += files[i].bytes;
    if (most == 0 || bytes <= most) return false;
    log_line(LOG_LEVEL_WARNING,
             "cannot start: disk-max-bytes is 0, and the log's %" PRIu64
             " MiB may exceed maxmemory: start with --disk-max-bytes or a "
             "larger --maxmemory; to evict what does not fit, remove the file "
             "'tier' in the %s's directory",
             bytes >> 20, setup->loads_snapshot ? "snapshot" : "log");
    return true;
}

static void
kick(void *self)
{
    log_setup_kick(self);
}

/* Decide on dump.rdb, and discard what an interrupted load of it has logged. */
static int
begin_rdb(struct log_setup *setup)
{
    struct cmd_shared *shared = node_shared(setup->node);
    int err = rdb_load_begin(&setup->rdb, shared, setup->dir_fd);

    if (err == ERR_OK && setup->rdb.has_old_log) err = log_setup_remove(setup);
    if (err == ERR_OK && setup->rdb.has_old_log)
        err = log_disk_note(setup->disk, LOG_DISK_KEPT, false);
    if (err != ERR_OK) return err;
    if (setup->loads_snapshot) rdb_load_deinit(&setup->rdb);
    if (setup->rdb.name == NULL) return rdb_load_end(&setup->rdb);
    rdb_load_libraries(&setup->rdb);
    (void)catalog_sync_save(setup->node);
    setup->rdb.kick = kick;
    setup->rdb.self = setup;
    /* The first worker looks after the log meanwhile. */
    store_share(shared->store, true);
    node_begin_load(setup->node);
    return ERR_OK;
}

static enum save_obstacle
examine_directory(const struct log_setup *setup)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    bool is_reserved = snapshot_dir_is_reserved(name);

    mem_free(name);
    if (is_reserved) return SAVE_RESERVED_NAME;
    if (faccessat(setup->dir_fd, ".", W_OK, 0) != 0) return SAVE_READ_ONLY;
    return snapshot_dir_has_links(setup->dir_fd, IDENTITY_FILE)
               ? SAVE_UNHINDERED
               : SAVE_NO_LINKS;
}

/* Decide whether this run can take snapshots, and loads the last one. */
static void
plan_snapshots(struct log_setup *setup, enum save_obstacle directory)
{
    struct log_facts *facts = log_setup_facts(setup);
    bool can_open = directory != SAVE_RESERVED_NAME;
    bool is_in_ring = save_was_in_ring(setup->node);
    bool has_snapshot = can_open && snapshot_dir_find_autoload(setup->dir_fd);

    if (can_open) log_disk_remove_snapshot(setup->dir_fd, SNAPSHOT_TEMPORARY);
    if (can_open) log_disk_remove_snapshot(setup->dir_fd, SNAPSHOT_BACKUP);
    facts->can_open = facts->is_on_demand = can_open;
    save_limit_directory(setup->node, directory);
    facts->is_reloaded = directory == SAVE_UNHINDERED && !is_in_ring;
    facts->cannot_save = !can_open || directory == SAVE_READ_ONLY;
    setup->rdb.lacks_links = directory == SAVE_NO_LINKS;
    /* With appendonly, the snapshot becomes the log if there is none yet. */
    setup->loads_snapshot =
        has_snapshot && !is_in_ring &&
        (!log_setup_is_kept(setup) ||
         !rdb_load_has_segments(setup->settings, setup->dir_fd));
    if (has_snapshot && !setup->loads_snapshot && !setup->is_implied) {
        log_line(LOG_LEVEL_WARNING,
                 "The directory '" SNAPSHOT "' is not loaded: %s",
                 is_in_ring ? "in a ring, it could bring deleted keys back"
                            : "with appendonly yes, only the commit log is");
    }
    if (has_snapshot && is_in_ring) snapshot_dir_end_autoload(setup->dir_fd);
}

/* Recovery may rename and truncate files, so it works on links to them. Where
 * none can be made, it only reads the snapshot. */
static int
open_snapshot_once(struct log_setup *setup, enum save_obstacle directory)
{
    if (directory == SAVE_UNHINDERED &&
        log_setup_make_temporary(setup) == ERR_OK) {
        if (snapshot_dir_link(setup->dir_fd, SNAPSHOT_TEMPORARY) == ERR_OK)
            return ERR_OK;
        log_setup_close(setup);
    }
    return log_disk_open_read_only(&setup->temporary, setup->dir_fd, SNAPSHOT);
}

static int
open_snapshot(struct log_setup *setup, enum save_obstacle directory)
{
    bool is_lasting = log_setup_is_wanted(setup);
    int err = is_lasting ? log_setup_link_snapshot(setup)
                         : open_snapshot_once(setup, directory);

    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING,
                 "cannot start: cannot load the directory '" SNAPSHOT
                 "': %s; correct that, or move it away to do without its keys",
                 strerror(errno));
        /* The next start must not take a part of it for the log. */
        if (is_lasting) log_setup_discard(setup);
    }
    return err;
}

static int
prepare_load(struct log_setup *setup)
{
    char why[LOG_LOAD_WHY];
    struct log_survey survey;
    int err = log_survey_segments(log_setup_disk(setup),
                                  node_has_replicas(setup->node), &survey);

    if (err != ERR_OK) return err;
    setup->damage.lost_segments = survey.lost_segments;
    setup->next_id = survey.last_id + 1;
    err = log_load_new(&setup->load, log_setup_disk(setup), why);
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot start: the %s: %s",
                 setup->loads_snapshot ? "snapshot" : "log", why);
        return err;
    }
    if (is_too_much(setup)) return ERR_STATE;
    /* One-way repair removes surplus keys, so nothing need be discarded. An
     * upgrade merges the copies instead. */
    log_load_expect(setup->load, survey.manifest,
                    node_has_replicas(setup->node) &&
                        (!setup->is_ordered || setup->joins_copies));
    log_load_order(setup->load, setup->recovery, survey.lost_segments > 0);
    node_begin_load(setup->node);
    return ERR_OK;
}

static bool
has_note(const struct log_setup *setup, enum log_disk_note note)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    int fd = openat(setup->dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool has_it = fd >= 0 && log_disk_has_at(fd, note);

    if (fd >= 0) (void)close(fd);
    mem_free(name);
    return has_it;
}

/* Save rules also take over a log that only appendonly has kept. If later runs
 * went without it, it could bring deleted keys back. A ring member with its own
 * rule still loads it, rather than replace it by an empty one. */
static bool
takes_over_log(const struct log_setup *setup, enum save_obstacle directory)
{
    return (directory == SAVE_UNHINDERED || directory == SAVE_NO_LINKS) &&
           has_note(setup, LOG_DISK_KEPT) &&
           save_rules_imply_log(setup->settings) &&
           (setup->has_fresh_log ||
            (save_was_in_ring(setup->node) &&
             settings_is_set(setup->settings, SETTING_SAVE)));
}

/* File times say that it is abandoned, which is no proof enough to delete it.
 */
static void
set_log_aside(struct log_setup *setup)
{
    if (log_setup_open_disk(setup) != ERR_OK ||
        log_disk_retire(setup->disk, UINT64_MAX) != ERR_OK)
        return;
    log_setup_discard(setup);
    log_line(LOG_LEVEL_WARNING,
             "The last run did not use the commit log, so it is not loaded. "
             "Its files now end in " LOG_DISK_STALE ", and can be deleted");
}

/* A disk tier writes a log anyway, and snapshots would pin a second copy of it.
 * So under the default rules a single node keeps that log, from an empty one
 * on.
 */
static bool
begins_tier_log(struct log_setup *setup)
{
    return log_setup_has_tier(setup) && !save_was_in_ring(setup->node) &&
           !settings_is_set(setup->settings, SETTING_SAVE) &&
           save_rules_imply_log(setup->settings) &&
           !has_note(setup, LOG_DISK_KEPT) && log_setup_remove(setup) == ERR_OK;
}

/* A node saves its first peer before it begins its log. After a crash in
 * between, the snapshot is still the latest saved data. The time rules out a
 * later run of release 1.0, which leaves the marker in a ring. */
static void
resume_first_join(struct log_setup *setup, enum save_obstacle directory)
{
    if (directory != SAVE_UNHINDERED || !will_imply_log(setup, directory) ||
        has_note(setup, LOG_DISK_KEPT) || setup->last_run_ms == 0 ||
        snapshot_dir_single_ms(setup->dir_fd) < setup->last_run_ms)
        return;
    if (log_setup_link_snapshot(setup) != ERR_OK ||
        log_disk_note(setup->disk, LOG_DISK_IMPLIED, true) != ERR_OK)
        log_setup_discard(setup);
}

/* Either choice could lose keys, and only the operator knows which matter. */
static bool
has_two_histories(const struct log_setup *setup)
{
    char *name;

    if (!log_setup_is_kept(setup) || setup->has_fresh_log ||
        setup->loads_snapshot || save_was_in_ring(setup->node) ||
        !has_note(setup, LOG_DISK_SUPERSEDED) ||
        !snapshot_dir_find_autoload(setup->dir_fd))
        return false;
    name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    log_line(LOG_LEVEL_WARNING,
             "cannot start: the directory '" SNAPSHOT "' has keys that were "
             "saved after the commit log in '%s' was last used. Move '%s' away "
             "to keep those keys, or '" SNAPSHOT "' to go back to the log",
             name, name);
    mem_free(name);
    return true;
}

static void
find_implied_log(struct log_setup *setup, enum save_obstacle directory)
{
    if (settings_int(setup->settings, SETTING_APPENDONLY) != 0) return;
    if (has_note(setup, LOG_DISK_IMPLIED) || takes_over_log(setup, directory) ||
        (directory == SAVE_UNHINDERED && begins_tier_log(setup))) {
        log_setup_imply(setup, true);
        save_begin_with_log(setup->node);
    } else if (save_was_in_ring(setup->node)) {
        save_begin_empty(setup->node);
        if (directory == SAVE_UNHINDERED && has_note(setup, LOG_DISK_KEPT) &&
            save_rules_imply_log(setup->settings) && !log_setup_has_tier(setup))
            set_log_aside(setup);
    }
}

static void
begin_order(struct log_setup *setup)
{
    setup->is_ordered = node_has_ring(setup->node) &&
                        settings_int(setup->settings, SETTING_APPENDONLY) != 0;
    if (!setup->is_ordered) return;
    setup->recovery = mem_must_zero(sizeof(*setup->recovery));
    setup->recovery->prefix.boot = process_boot_id();
}

int
log_start_prepare(struct log_setup *setup)
{
    enum save_obstacle directory = examine_directory(setup);
    int err;

    setup->next_id = 1;
    resume_first_join(setup, directory);
    find_implied_log(setup, directory);
    begin_order(setup);
    plan_snapshots(setup, directory);
    if (has_two_histories(setup)) return ERR_STATE;
    err = begin_rdb(setup);
    if (err != ERR_OK) return err;
    tell_ignored(setup, directory);
    if (log_setup_is_wanted(setup)) err = log_setup_open_disk(setup);
    /* This run may end while it loads, and the log would then look abandoned.
     */
    if (err == ERR_OK && setup->is_implied)
        (void)log_disk_note(setup->disk, LOG_DISK_IMPLIED, true);
    if (err != ERR_OK) return err;
    if (log_setup_has_tier(setup)) begin_tier(setup);
    if (log_setup_has_tier(setup) && !log_setup_is_kept(setup) &&
        log_disk_has(setup->disk, LOG_DISK_KEPT)) {
        log_line(LOG_LEVEL_WARNING,
                 "cannot start: appendonly no with disk-max-bytes would delete "
                 "the existing commit log: start with --appendonly yes, or "
                 "move the log away");
        return ERR_STATE;
    }
    if (setup->loads_snapshot) {
        err = open_snapshot(setup, directory);
        return err == ERR_OK ? prepare_load(setup) : err;
    }
    if (!log_setup_is_wanted(setup)) return ERR_OK;
    if (setup->rdb.name != NULL) return log_setup_open(setup, NULL, 0, false);
    if (!log_setup_is_kept(setup)) return log_setup_open_new(setup);
    return prepare_load(setup);
}
