/*
 *   begin --> LOADING --(a thread: log_load)--> OPEN --> end
 *     |                                        ^    |
 *     +---- appendonly no ----> CLOSED --------+    |   CONFIG SET appendonly
 *                                 ^-----------------+
 */
#include "server/log_setup.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "command/info.h"
#include "command/save_rules.h"
#include "node/catalog_sync.h"
#include "node/log.h"
#include "node/save.h"
#include "os/clock.h"
#include "os/crash.h"
#include "os/file_memory.h"
#include "os/log_reads.h"
#include "os/loop.h"
#include "os/process.h"
#include "os/signals.h"
#include "os/snapshot_dir.h"
#include "persist/disk_tier.h"
#include "persist/footer.h"
#include "persist/recovery.h"
#include "persist/set_recovery.h"
#include "server/log_survey.h"
#include "store/tier.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

enum {
    PATIENCE_MS = 10 * 1000, /* for free space, when stopping */
    TEMPORARY_SEGMENT_BYTES_MIN = 4 * 1024 * 1024,
};

static struct log_facts *
facts_of(const struct log_setup *setup)
{
    return &node_shared(setup->node)->log_facts;
}

/* Where the log is, or is being loaded from. */
static struct log_disk *
disk_in_use(const struct log_setup *setup)
{
    return setup->temporary != NULL ? setup->temporary : setup->disk;
}

static bool
is_kept(const struct log_setup *setup)
{
    if (node_is_ordered(setup->node)) return setup->is_ordered;
    return settings_int(setup->settings, SETTING_APPENDONLY) != 0;
}

/* Values may be on disk alone. */
static bool
has_tier(const struct log_setup *setup)
{
    return settings_int(setup->settings, SETTING_DISK_MAX_BYTES) > 0;
}

static bool
is_wanted(const struct log_setup *setup)
{
    return is_kept(setup) || has_tier(setup);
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

static int
open_disk(struct log_setup *setup)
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
    if (err == ERR_OK && has_tier(setup)) log_disk_limit_mapping(setup->disk);
    mem_free(name);
    return err;
}

/* ---- open, closed ---- */

/* With appendonly no the log has only what memory has no room for, and the next
 * start removes it: not one that was kept, and whose directive got lost. */
static void
note_kept(const struct log_setup *setup)
{
    if (setup->disk == NULL ||
        (log_disk_note(setup->disk, LOG_DISK_KEPT, is_kept(setup)) == ERR_OK &&
         log_disk_note(setup->disk, LOG_DISK_TIER, has_tier(setup)) == ERR_OK))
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

/* Objects remember their places: no segment's number is used twice. */
static void
count_on(struct log_setup *setup, const struct log_disk_file *files,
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

/* The lock is held. `files` are there already. */
static int
open_log(struct log_setup *setup, const struct log_disk_file *files,
         uint32_t count, bool is_new)
{
    struct log_config config = {.position = setup->position,
                                .damage = setup->damage,
                                .policy = policy(setup)};
    uint32_t i;

    count_on(setup, files, count);
    config.next_id = setup->next_id;
    node_size_log(setup->settings, &config);
    if (setup->temporary != NULL) { /* spare segments take disk space */
        uint64_t live = info_live_bytes(node_shared(setup->node)->store);

        config.policy = LOG_SYNC_NO;
        while (config.segment_bytes > live / 8 &&
               config.segment_bytes > TEMPORARY_SEGMENT_BYTES_MIN)
            config.segment_bytes /= 2;
    }
    process_random(&config.seed, sizeof(config.seed));
    setup->log = log_new(&config);
    for (i = 0; i < count; i++)
        log_adopt(setup->log, files[i].id, files[i].bytes, files[i].has_end);
    if (setup->recovery != NULL) {
        node_order_log(setup->node, setup->log, setup->recovery,
                       (int64_t)(clock_wall_us() / 1000));
        setup->recovery = NULL;
    }
    if (log_disk_start(disk_in_use(setup), setup->log, moved, setup) !=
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
        atomic_store(&facts_of(setup)->is_on_demand, false);
    }
    atomic_store(&setup->kicked, disk_in_use(setup));
    node_set_log(setup->node, setup->log, is_new);
    return ERR_OK;
}

/* The lock is held. A temporary log is removed. */
static void
close_log(struct log_setup *setup)
{
    struct log_facts *facts = facts_of(setup);

    if (setup->log != NULL) {
        node_set_log(setup->node, NULL, false);
        log_disk_stop(disk_in_use(setup));
        atomic_store(&setup->kicked, NULL);
        setup->next_id = log_next_id(setup->log);
        setup->position = log_position(setup->log);
    }
    if (setup->temporary != NULL) log_disk_remove_temporary(setup->dir_fd);
    if (setup->log != NULL || setup->temporary != NULL) retire(setup);
    atomic_store(&facts->is_on_demand, atomic_load(&facts->can_open));
}

static int
make_temporary(struct log_setup *setup)
{
    log_disk_remove_temporary(setup->dir_fd);
    if (log_disk_open(&setup->temporary, setup->dir_fd, SNAPSHOT_TEMPORARY) ==
        ERR_OK)
        return ERR_OK;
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
        make_temporary(setup) == ERR_OK &&
        open_log(setup, NULL, 0, true) != ERR_OK)
        close_log(setup);
    is_open = setup->log != NULL;
    lock_drop(&setup->lock);
    return is_open;
}

static void
report_save(const struct log_setup *setup)
{
    struct log_stats stats;
    int error = log_error(setup->log);

    if (!atomic_load(&facts_of(setup)->save_failed)) {
        log_line(LOG_LEVEL_NOTICE, "Snapshot saved");
        return;
    }
    log_stats(setup->log, &stats);
    if (error == 0) error = stats.snapshot_error;
    log_line(LOG_LEVEL_WARNING, "Cannot save a snapshot: %s",
             strerror(error != 0 ? error : ENOSPC));
}

void
log_setup_close_temporary(struct log_setup *setup)
{
    lock_take(&setup->lock);
    if (setup->temporary != NULL && setup->log != NULL) {
        report_save(setup);
        close_log(setup);
    }
    lock_drop(&setup->lock);
}

/* What lies there is of a time when other things were true. */
static int
remove_log(struct log_setup *setup)
{
    struct log_disk_file *files = NULL;
    uint32_t count = 0;
    int err = open_disk(setup);

    if (err != ERR_OK) return err;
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

static int
begin_anew(struct log_setup *setup)
{
    int err = remove_log(setup);

    return err == ERR_OK ? open_log(setup, NULL, 0, true) : err;
}

/* The lock is held. */
static void
follow_settings(struct log_setup *setup)
{
    if (setup->temporary != NULL) {
        if (!is_wanted(setup)) return;
        close_log(setup); /* a save that still waits goes on with the new log */
    }
    if (!is_wanted(setup)) {
        close_log(setup);
        note_kept(setup);
    } else if (setup->log != NULL) {
        log_set_policy(setup->log, policy(setup));
        log_disk_kick(setup->disk);
        note_kept(setup);
    } else if (begin_anew(setup) != ERR_OK &&
               settings_compute(setup->settings, SETTING_APPENDONLY,
                                bytes_str("no")) == ERR_OK) {
        log_line(LOG_LEVEL_WARNING,
                 "Cannot open the commit log; appendonly was reset to no");
    }
}

void
log_setup_changed(struct log_setup *setup)
{
    lock_take(&setup->lock);
    /* who reads the log back looks at the settings in the end */
    if (setup->load == NULL) follow_settings(setup);
    lock_drop(&setup->lock);
}

bool
log_setup_needs_restart(const struct log_setup *setup)
{
    return is_kept(setup) !=
           (settings_int(setup->settings, SETTING_APPENDONLY) != 0);
}

void
log_setup_kick(struct log_setup *setup)
{
    struct log_disk *disk = atomic_load(&setup->kicked);

    if (disk != NULL) log_disk_kick(disk);
}

/* ---- the start ---- */

/* Hash the ids and sizes of the segments. Return 0 if they cannot be listed. */
static uint64_t
take_fingerprint(const struct log_setup *setup)
{
    struct log_disk_file *files = NULL;
    uint32_t count = 0, i;
    uint64_t hash = 0;

    if (log_disk_list(setup->disk, &files, &count) != ERR_OK) count = 0;
    for (i = 0; i < count; i++)
        hash = hash_mix(hash_mix(hash, files[i].id), files[i].bytes) | 1;
    mem_free(files);
    return hash;
}

static void
tell_ignored(const struct log_setup *setup)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);

    (void)log_survey_directory(setup->dir_fd, ".", setup->rdb.name);
    if (log_survey_directory(setup->dir_fd, name, NULL) && !is_wanted(setup)) {
        log_line(LOG_LEVEL_WARNING,
                 "appendonly is no: the commit log in '%s' is not loaded, and "
                 "CONFIG SET appendonly yes will delete it; to load it, start "
                 "again with --appendonly yes",
                 name);
    }
    mem_free(name);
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
    disk_tier_attach(node_shared(setup->node)->store, &tier);
    loops_read_from(setup->loops, reads);
    if (!setup->is_ordered) log_disk_set_footer(setup->disk, footer_write);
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

    if (has_tier(setup) || !log_disk_has(disk_in_use(setup), LOG_DISK_TIER))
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

    if (err == ERR_OK && setup->rdb.has_old_log) err = remove_log(setup);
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

/* Decide whether this run can take snapshots, and loads the last one. */
static void
plan_snapshots(struct log_setup *setup)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    struct log_facts *facts = facts_of(setup);
    bool is_ordered =
        settings_int(setup->settings, SETTING_ORDERED_REPLICATION) != 0;
    bool can_open = !is_ordered && !snapshot_dir_is_reserved(name);
    bool is_writable = faccessat(setup->dir_fd, ".", W_OK, 0) == 0;
    bool is_in_ring = save_was_in_ring(setup->node);
    bool has_snapshot = can_open && snapshot_dir_find_autoload(setup->dir_fd);

    mem_free(name);
    if (can_open) log_disk_remove_temporary(setup->dir_fd);
    facts->can_open = facts->is_on_demand = can_open;
    facts->is_reloaded = can_open && is_writable && !is_in_ring;
    setup->loads_snapshot = has_snapshot && !is_kept(setup) && !is_in_ring;
    if (has_snapshot && !setup->loads_snapshot) {
        log_line(
            LOG_LEVEL_WARNING, "The directory '" SNAPSHOT "' is not loaded: %s",
            is_kept(setup)
                ? "with appendonly yes, only the commit log is. To convert "
                  "a snapshot, load it with appendonly no and use CONFIG "
                  "SET appendonly yes"
                : "in a ring, it could bring deleted keys back");
    }
    if (!(can_open && is_writable) && !is_kept(setup) &&
        save_rules_exist(setup->settings)) {
        log_line(LOG_LEVEL_WARNING,
                 "save has no effect, and all data is lost at a restart: %s",
                 can_open ? "the data directory is not writable"
                 : is_ordered
                     ? "experimental-ordered-replication needs appendonly yes"
                     : "snapshots need the directory that appenddirname names");
    }
}

/* Recovery may rename and truncate files, so it works on links to them. */
static int
link_snapshot(struct log_setup *setup)
{
    char *name = settings_text(setup->settings, SETTING_APPENDDIRNAME);
    int err = has_tier(setup) ? remove_log(setup) : make_temporary(setup);

    if (err == ERR_OK)
        err = snapshot_dir_link(setup->dir_fd,
                                has_tier(setup) ? name : SNAPSHOT_TEMPORARY);
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING,
                 "cannot start: cannot load the directory '" SNAPSHOT
                 "': %s; move it away to do without it",
                 strerror(errno));
    }
    mem_free(name);
    return err;
}

static int
prepare_load(struct log_setup *setup)
{
    char why[LOG_LOAD_WHY];
    struct log_survey survey;
    int err = log_survey_segments(disk_in_use(setup),
                                  node_has_replicas(setup->node), &survey);

    if (err != ERR_OK) return err;
    setup->damage.lost_segments = survey.lost_segments;
    setup->next_id = survey.last_id + 1;
    err = log_load_new(&setup->load, disk_in_use(setup), why);
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot start: the %s: %s",
                 setup->loads_snapshot ? "snapshot" : "log", why);
        return err;
    }
    if (is_too_much(setup)) return ERR_STATE;
    /* One-way repair removes surplus keys, so nothing need be discarded. */
    log_load_expect(setup->load, survey.manifest,
                    node_has_replicas(setup->node) && !setup->is_ordered);
    log_load_order(setup->load, setup->recovery, survey.lost_segments > 0);
    node_begin_load(setup->node);
    return ERR_OK;
}

/* Return 0 if the kernel does not tell. Every start then counts as a reboot. */
static uint64_t
read_boot_id(void)
{
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    char text[64];
    ssize_t size = fd >= 0 ? read(fd, text, sizeof(text)) : 0;
    uint64_t hash = 0;

    if (fd >= 0) (void)close(fd);
    for (ssize_t i = 0; i < size; i++)
        hash = hash_mix(hash, (uint8_t)text[i]) | 1;
    return hash;
}

static void
begin_order(struct log_setup *setup)
{
    setup->is_ordered = node_is_ordered(setup->node) &&
                        settings_int(setup->settings, SETTING_APPENDONLY) != 0;
    if (!setup->is_ordered) return;
    setup->recovery = mem_must_zero(sizeof(*setup->recovery));
    setup->recovery->prefix.boot = read_boot_id();
}

int
log_setup_begin(struct log_setup *setup)
{
    int err;

    setup->next_id = 1;
    begin_order(setup);
    plan_snapshots(setup);
    err = begin_rdb(setup);
    if (err != ERR_OK) return err;
    tell_ignored(setup);
    if (is_wanted(setup)) err = open_disk(setup);
    if (err != ERR_OK) return err;
    if (has_tier(setup)) begin_tier(setup);
    if (has_tier(setup) && !is_kept(setup) &&
        log_disk_has(setup->disk, LOG_DISK_KEPT)) {
        log_line(LOG_LEVEL_WARNING,
                 "cannot start: appendonly no with disk-max-bytes would delete "
                 "the existing commit log: start with --appendonly yes, or "
                 "move the log away");
        return ERR_STATE;
    }
    if (setup->loads_snapshot) {
        err = link_snapshot(setup);
        return err == ERR_OK ? prepare_load(setup) : err;
    }
    if (!is_wanted(setup)) return ERR_OK;
    if (setup->rdb.name != NULL) return open_log(setup, NULL, 0, false);
    if (!is_kept(setup)) return begin_anew(setup);
    setup->fingerprint = take_fingerprint(setup);
    return prepare_load(setup);
}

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
    err = log_load_run(setup->load, shared->store, &shared->loading, threads);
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
        count_on(setup, files, count);
        setup->damage.bytes = log_load_damaged_bytes(setup->load);
        if (is_kept && setup->damage.bytes == 0 &&
            setup->damage.lost_segments == 0)
            node_loaded_intact(setup->node, setup->fingerprint);
        /* CONFIG SET appendonly no may have come meanwhile */
        if (is_wanted(setup) && setup->temporary == NULL)
            err = open_log(setup, files, count, !is_kept);
    }
    log_load_free(setup->load);
    setup->load = NULL;
    if (setup->temporary != NULL) {
        close_log(setup);
        setup->damage = (struct log_damage){0};
        if (err == ERR_OK) follow_settings(setup);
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
log_setup_load(struct log_setup *setup)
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
log_setup_end(struct log_setup *setup)
{
    bool is_saved = true;
    struct log *log;

    lock_take(&setup->lock);
    if (setup->load != NULL) log_load_stop(setup->load);
    setup->rdb.is_stopped = true;
    lock_drop(&setup->lock);
    if (setup->has_loader) (void)pthread_join(setup->loader, NULL);
    setup->has_loader = false;
    if (setup->temporary == NULL || facts_of(setup)->saves_at_exit)
        finish(setup);
    if (facts_of(setup)->saves_at_exit && !is_kept(setup)) {
        is_saved = take_last_snapshot(setup);
        log_line(is_saved ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING,
                 is_saved ? "Snapshot saved"
                          : "The snapshot lacks the writes of the last moments "
                            "before the stop; check the disk");
    }
    log = setup->log;
    close_log(setup);
    setup->fingerprint = log != NULL && is_kept(setup) && log_is_complete(log)
                             ? take_fingerprint(setup)
                             : 0;
    return is_saved;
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
