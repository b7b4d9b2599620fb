/*
 * A load finds the prefix to keep of an ordered log, runs the replay threads
 * (log_replay.h), and then tidies the directory.
 */
#include "system/server/log_load.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "storage/log/manifest.h"
#include "storage/persist/set_recovery.h"
#include "system/os/disk/log_origin.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"
#include "system/server/log_replay.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

enum { CUT_LEAST = 256 * 1024 }; /* less is not worth a change */

void
log_load_expect(struct log_load *load, const struct manifest *manifest,
                bool has_replicas)
{
    uint32_t i;

    load->has_replicas = has_replicas;
    for (i = 0; i < load->count; i++) {
        const struct manifest_entry *entry =
            manifest_find(manifest, load->files[i].id);

        if (entry == NULL) continue;
        load->segments[i].synced =
            entry->bytes - (entry->has_end ? LOG_FRAME_BYTES : 0);
    }
}

void
log_load_order(struct log_load *load, struct set_recovery *recovery,
               bool has_lost_segments)
{
    load->sets = recovery;
    load->has_lost_segments = has_lost_segments;
}

const struct log_disk_file *
log_load_files(const struct log_load *load, uint32_t *count, bool *is_kept)
{
    *is_kept = load->is_kept;
    *count = load->count;
    return load->files;
}

uint64_t
log_load_damaged_bytes(const struct log_load *load)
{
    return atomic_load(&load->lost_bytes);
}

/* ---- an ordered log ---- */

/* Return false if the segment itself must be scanned. */
static bool
scan_footer(struct log_load *load, uint32_t at)
{
    struct log_prefix *prefix = &load->sets->prefix;
    const struct segment *segment = &load->segments[at];
    struct log_reader reader;
    struct log_frame frame;
    uint64_t previous;

    if (segment->footer.to == 0 ||
        !log_segments_begin_footer(load, at, &reader))
        return false;
    if (!frame_head_is_ordered(segment->file.data, &previous) &&
        !prefix->is_ordered) {
        log_prefix_scan(prefix, load->files[at].id, segment->file);
        return true; /* that has read only its header */
    }
    while (log_reader_next_any(&reader, &frame)) {
        if (frame.kind != LOG_KIND_MARK) continue;
        log_prefix_scan_summary(prefix, load->files[at].id, segment->file,
                                frame.payload);
        return true;
    }
    return false;
}

/* This can read the whole log, and the ring removes a node whose load makes no
 * progress. So it counts as the load's first part. */
static void
find_prefix(struct log_load *load)
{
    struct log_prefix *prefix = &load->sets->prefix;
    uint64_t scanned = 0;
    uint32_t i;

    for (i = 0; i < load->count && log_segments_map_again(load, i); i++) {
        struct segment *segment = &load->segments[i];

        segment->is_summarized = scan_footer(load, i);
        if (!segment->is_summarized) {
            log_segments_read(load->disk, segment, segment->file);
            log_prefix_scan(prefix, load->files[i].id, segment->file);
        }
        log_prefix_note_synced(prefix, segment->synced);
        segment->marks_end = log_prefix_scanned(prefix);
        scanned += segment->bytes.size;
        atomic_store(&load->facts->loaded_bytes, scanned / SCAN_SHARE);
        log_segments_put_aside(load, i);
    }
    log_prefix_finish(prefix);
    load->sets->copied_below =
        log_origin_check(load->disk, log_prefix_open_segment(prefix));
    for (i = 0; i < load->count; i++) {
        load->segments[i].is_kept_in_part =
            !log_prefix_keeps_segment(prefix, load->files[i].id);
    }
}

static bool
has_unread(const struct log_load *load)
{
    uint32_t i;

    for (i = 0; i < load->count; i++) {
        if (atomic_load(&load->segments[i].is_unread)) return true;
    }
    return false;
}

/* A footer does not show damage that its segment has taken since. */
static bool
has_damage_behind_footer(const struct log_load *load)
{
    for (uint32_t i = 0; i < load->count; i++) {
        const struct segment *segment = &load->segments[i];

        if (segment->is_summarized && atomic_load(&segment->is_hurt))
            return true;
    }
    return false;
}

/* Add the losses that the frames themselves do not show. */
static void
finish_sets(struct log_load *load, bool is_incomplete)
{
    struct log_prefix *prefix = &load->sets->prefix;
    struct store_stats stats;

    store_stats(load->store, &stats);
    if (is_incomplete || load->has_lost_segments || stats.evicted > 0 ||
        log_prefix_is_snapshot(prefix))
        prefix->loss = LOG_LOSS_DAMAGE;
    set_recovery_finish(load->sets);
}

/* ---- all of it ---- */

/* What it could not give now it may give later, when nobody knows any more that
 * it was wanted: cleaning would remove it. */
static void
keep_unread(const struct log_load *load, const struct log_disk_file *file)
{
    bool is_kept = log_disk_set_aside(load->disk, file->id) == ERR_OK;
    char name[LOG_DISK_NAME_ROOM];

    log_disk_name(file->id, name);
    log_line(LOG_LEVEL_WARNING, "%s: the disk could not give all of it; %s%s",
             name,
             is_kept ? "the file is kept with the suffix " LOG_DISK_ASIDE
                     : strerror(errno),
             is_kept ? "" : ": copy the file before compaction removes it");
}

static void
keep_discarded(const struct log_load *load)
{
    uint32_t kept = 0, i;

    log_line(LOG_LEVEL_WARNING,
             "The damaged commit log entries may have deleted keys; fetching "
             "the affected slots from the other owners");
    for (i = 0; i < load->discarded_segments; i++)
        kept += log_disk_set_aside(load->disk, load->files[i].id) == ERR_OK;
    if (kept == 0) return;
    log_line(LOG_LEVEL_WARNING,
             "%u segment(s) are also kept as *%s; remove those files when the "
             "ring is HEALTHY",
             kept, LOG_DISK_ASIDE);
}

/*
 * The files that nothing was written to go, and the empty end of the last that
 * something was. What is damaged stays. All that stays is on disk for
 * good then: a life that was killed may have ended before it saw to that.
 */
static bool
tidy(struct log_load *load)
{
    struct log_disk_file *tracked =
        mem_must_array(NULL, load->count + 1, sizeof(*tracked));
    uint32_t kept = 0, tracked_count = 0, i;
    bool is_safe = !log_disk_has(load->disk, LOG_DISK_UNSAFE);
    int error = 0;

    for (i = 0; i < load->count; i++) {
        struct log_disk_file *file = &load->files[i];
        const struct segment *segment = &load->segments[i];

        if (atomic_load(&segment->is_unread)) keep_unread(load, file);
        if (segment->end == 0 && !atomic_load(&segment->is_hurt) &&
            !atomic_load(&segment->is_unread) &&
            log_disk_remove(load->disk, file, 1) == ERR_OK) {
            continue;
        }
        if (segment->end > 0 && !atomic_load(&segment->is_unread) &&
            file->bytes > segment->end + CUT_LEAST)
            file->bytes = segment->end;
        if (log_disk_settle(load->disk, file) != ERR_OK) error = errno;
        file->has_end = segment->has_end;
        file->frames_end = min_u64(segment->end, segment->bytes.size);
        /* A torn write must not count as corruption at the next start. */
        if (!atomic_load(&segment->is_hurt)) {
            tracked[tracked_count++] = *file;
        } else if (segment->synced == 0 && !segment->has_no_head) {
            tracked[tracked_count++] = (struct log_disk_file){.id = file->id};
        }
        load->files[kept++] = *file;
    }
    load->count = kept;
    if (error == 0) log_disk_track(load->disk, tracked, tracked_count);
    mem_free(tracked);
    if (error != 0) {
        /* the next start's sync may succeed and say nothing of this one */
        (void)log_disk_note(load->disk, LOG_DISK_UNSAFE, true);
        log_line(LOG_LEVEL_WARNING,
                 "Cannot sync the commit log (%s); rewriting the log",
                 strerror(error));
    } else if (!is_safe) {
        log_line(LOG_LEVEL_WARNING,
                 "Commit log sync failed in a previous run; rewriting the log");
    }
    return error == 0 && is_safe;
}

static int
sum_up(struct log_load *load, const struct part *parts, uint32_t count)
{
    uint64_t unknown = 0;
    bool is_full = false;
    bool is_unread = has_unread(load) || has_damage_behind_footer(load);
    uint32_t i;

    for (i = 0; i < count; i++) {
        unknown += parts[i].load.unknown;
        is_full = is_full || parts[i].load.is_full;
    }
    log_replay_report_sum(load);
    if (unknown > 0) {
        log_line(LOG_LEVEL_WARNING,
                 "%" PRIu64 " commit log entries were skipped because this "
                 "version cannot decode them",
                 unknown);
    }
    errno = atomic_load(&load->map_error);
    if (errno != 0) return ERR_SYSTEM;
    if (atomic_load(&load->is_stopping)) return ERR_STATE;
    if (is_full) return ERR_MEMORY;
    if (atomic_load(&load->has_discarded)) keep_discarded(load);
    load->is_kept = log_disk_is_read_only(load->disk) || tidy(load);
    if (load->sets != NULL)
        finish_sets(load, unknown > 0 || is_unread || !load->is_kept);
    return ERR_OK;
}

static void
say_head_is_hurt(const struct log_disk_file *file)
{
    char name[LOG_DISK_NAME_ROOM];

    log_disk_name(file->id, name);
    log_line(LOG_LEVEL_WARNING,
             "%s: the header is damaged but usable; no data is lost", name);
}

static void
begin(struct log_load *load, uint32_t thread_count)
{
    uint64_t total = 0;
    uint32_t i;

    for (i = 0; i < load->count; i++) {
        atomic_store(&load->segments[i].readers, thread_count);
        total += load->segments[i].bytes.size;
        if (atomic_load(&load->segments[i].is_hurt))
            say_head_is_hurt(&load->files[i]);
    }
    atomic_store(&load->facts->total_bytes, total);
    atomic_store(&load->facts->start_wall_s,
                 (int64_t)(clock_wall_us() / 1000000));
}

void
log_load_set_time(struct log_load *load, int64_t wall_ms)
{
    load->wall_ms = wall_ms;
}

void
log_load_delay(struct log_load *load, uint32_t delay_us)
{
    load->delay_us = delay_us;
}

int
log_load_run(struct log_load *load, struct store *store,
             struct load_facts *facts, uint32_t thread_count,
             uint64_t max_bytes)
{
    struct part *parts = mem_must_zero(thread_count * sizeof(*parts));
    uint32_t started, i;
    int err = ERR_OK;

    ASSERT(thread_count >= 1 && thread_count <= LOG_LOAD_THREADS_MAX);
    load->store = store;
    load->facts = facts;
    load->max_bytes = max_bytes;
    load->memory_limit = process_memory_limit();
    load->parts = parts;
    begin(load, thread_count);
    if (load->sets != NULL) find_prefix(load);
    for (started = 0; started < thread_count; started++) {
        struct part *part = &parts[started];
        int code;

        part->all = load;
        part->said_ms = clock_mono_ms();
        part->load.part = started;
        part->load.parts = thread_count;
        part->load.make_room = log_replay_make_room;
        code = pthread_create(&part->thread, NULL, log_replay_thread, part);
        if (code == 0) continue;
        log_load_stop(load);
        errno = code;
        err = ERR_SYSTEM;
        break;
    }
    for (i = 0; i < started; i++) {
        (void)pthread_join(parts[i].thread, NULL);
        recovery_deinit(&parts[i].load);
    }
    if (err == ERR_OK) err = sum_up(load, parts, thread_count);
    mem_free(parts);
    return err;
}
