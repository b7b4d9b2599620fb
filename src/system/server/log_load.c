/*
 * Each thread reads the heads of all frames, which lie one behind the other,
 * and looks closer at its own: their sums are checked, then some dozens of keys
 * are asked for at once, so that the waits for memory overlap (as a session
 * does with its commands), then they are put in place.
 *
 *   segments  | 1 | 2 | 3 | ... | last: cut behind its last frame | unused |
 *   thread 0    ------------------------>   slots 0, 2, 4 ...       removed
 *   thread 1    ------------------------>   slots 1, 3, 5 ...
 *
 * Threads at distant positions would hold data that was never in memory at the
 * same time, so one that is far ahead waits for the others.
 *
 * With a disk tier the values of the older segments are left where they are.
 * Then the footer says all there is to know of a segment that has one.
 *
 * A log may have more segments than a process may have mappings. Only the first
 * MAPPED_MOST stay mapped between the passes. Each later one is mapped while it
 * is read, and no thread leads another by more than that many.
 */
#include "system/server/log_load.h"

#include "base/err.h"
#include "base/lock.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "storage/log/manifest.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/recovery.h"
#include "storage/persist/set_format.h"
#include "storage/persist/set_recovery.h"
#include "storage/store/compression/compression.h"
#include "storage/store/replicate.h"
#include "storage/store/tier.h"
#include "system/os/process/clock.h"
#include "system/os/process/crash.h"
#include "system/os/process/process.h"
#include "system/os/process/signals.h"
#include "system/server/memory_watch.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

enum {
    BATCH = 64,
    LINES_MAX = 20,           /* about damage */
    PROGRESS_PERCENT = 10,    /* a line each ... */
    PROGRESS_EVERY_MS = 1000, /* ... but not more often */
    CUT_LEAST = 256 * 1024,   /* less is not worth a change */
    LEAD_SHARE = 32,          /* of maxmemory; see keep_pace */
    PACE_US = 100,
    WATCH_BYTES = 128 * 1024, /* of frames, between looks at the memory */
    MAPPED_MOST = 256,
    SCAN_SHARE = 10, /* of the progress, for find_prefix */
};

struct segment {
    struct bytes file;       /* its data is NULL while it is not mapped */
    struct bytes bytes;      /* without its footer */
    struct log_range footer; /* empty: none */
    uint64_t end;            /* what follows is empty; thread 0 */
    uint64_t marks_end;      /* likewise, for the marks of an ordered log */
    uint64_t synced;         /* entries below it were once intact on disk */
    bool is_summarized;      /* the prefix was found without reading it */
    bool is_kept_in_part;    /* by the prefix, so its footer says too much */
    bool has_no_head;        /* nothing in it can be found */
    bool has_end;            /* thread 0 */
    _Atomic bool is_unread;  /* read error, so some changes are lost */
    _Atomic bool is_hurt;
    _Atomic uint32_t readers; /* that have not yet read it */
};

struct log_load {
    const struct log_disk *disk;
    struct log_disk_file *files; /* owned */
    struct segment *segments;    /* owned; one for each file */
    uint32_t count;
    struct store *store;
    struct load_facts *facts;
    int64_t wall_ms;
    bool is_kept; /* what has been read is safe on disk */
    bool has_replicas;
    struct set_recovery *sets; /* NULL: the log is not ordered */
    bool has_lost_segments;
    _Atomic bool has_discarded;
    uint32_t discarded_segments; /* the oldest ones, in all slots; thread 0 */
    uint32_t delay_us;
    uint64_t max_bytes;    /* maxmemory; 0: none */
    uint64_t memory_limit; /* of the machine or container */
    struct memory_watch memory;
    const struct part *parts; /* during log_load_run */
    struct lock map_lock;
    _Atomic int map_error; /* an errno, which has stopped the load */
    _Atomic bool is_stopping;
    _Atomic uint64_t damages, lost_bytes;
};

/* One thread's share. */
struct part {
    struct log_load *all;
    struct recovery load;
    struct log_reader reader;
    struct log_frame frames[BATCH];
    uint32_t frame_count;
    bool is_short;       /* they are of a footer */
    uint64_t done_bytes; /* in the segments before */
    uint64_t unwatched_bytes;
    size_t released;                /* offset of the last release of pages */
    _Atomic uint64_t applied_bytes; /* its position in the whole log */
    uint64_t allowed_bytes; /* how far it may go without a look at the others */
    uint64_t said_percent;
    int64_t said_ms;
    pthread_t thread;
};

/* ---- heads ---- */

static int
refuse(char why[LOG_LOAD_WHY], const struct log_disk_file *file,
       const char *text)
{
    char name[LOG_DISK_NAME_ROOM];

    log_disk_name(file->id, name);
    (void)snprintf(why, LOG_LOAD_WHY, "%s: %s", name, text);
    return ERR_SYNTAX;
}

/* Zeros are in the place of what the disk can't give: damage, which ends no
 * start. But a file of nothing else is not one that was never written to. */
static void
read_part(const struct log_disk *disk, struct segment *segment,
          struct bytes part)
{
    if (log_disk_read(disk, part) != ERR_OK)
        atomic_store(&segment->is_unread, true);
}

/* Head and end are looked at first: not to meet a page there that the disk
 * can't give. */
static void
read_ends(const struct log_disk *disk, struct segment *segment)
{
    struct bytes file = segment->file;
    size_t head = min_u64(file.size, LOG_HEAD_BYTES);
    size_t last = min_u64(file.size, LOG_FOOTER_BYTES);

    if (file.size == 0) return;
    read_part(disk, segment, bytes_of(file.data, head));
    read_part(disk, segment, bytes_of(file.data + file.size - last, last));
}

static void
unmap_segment(struct segment *segment)
{
    if (segment->file.data != NULL) log_disk_unmap(segment->file);
    segment->file.data = segment->bytes.data = NULL;
}

/* A pass is done with the segment, and another will follow. */
static void
put_aside(struct log_load *load, uint32_t at)
{
    if (at < MAPPED_MOST) {
        log_disk_release(load->disk, load->segments[at].file);
    } else {
        unmap_segment(&load->segments[at]);
    }
}

/* Map it again if need be. A failure stops the load, and returns false. */
static bool
map_again(struct log_load *load, uint32_t at)
{
    struct segment *segment = &load->segments[at];
    struct bytes file;

    lock_take(&load->map_lock);
    if (segment->file.data == NULL && segment->file.size > 0) {
        if (log_disk_map_first(load->disk, &load->files[at], segment->file.size,
                               &file) == ERR_OK) {
            segment->file.data = segment->bytes.data = file.data;
            read_ends(load->disk, segment);
        } else {
            atomic_store(&load->map_error, errno);
            log_load_stop(load);
        }
    }
    lock_drop(&load->map_lock);
    return !atomic_load(&load->is_stopping);
}

/* What is not ours ends the start; what was ours and is damaged does not. */
static int
check_head(struct segment *segment, const struct log_disk_file *file,
           char why[LOG_LOAD_WHY])
{
    static const char *const texts[] = {
        [LOG_REFUSED_STRANGE] =
            "not a Kula log segment; move it out of the directory",
        [LOG_REFUSED_VERSION] =
            "unsupported log format; use the Kula version that wrote it",
        [LOG_REFUSED_ORDER] =
            "written on a machine with a different byte order",
    };
    struct log_reader reader;
    enum log_refusal refusal;
    bool is_hurt;

    if (log_reader_init(&reader, segment->bytes, &is_hurt) == ERR_OK) {
        atomic_store(&segment->is_hurt, is_hurt);
        return ERR_OK;
    }
    segment->has_no_head = true;
    refusal = log_refusal(segment->bytes);
    return refusal == LOG_REFUSED_HURT ? ERR_OK
                                       : refuse(why, file, texts[refusal]);
}

int
log_load_new(struct log_load **out, const struct log_disk *disk,
             char why[LOG_LOAD_WHY])
{
    struct log_load *load = mem_must_zero(sizeof(*load));
    int err;
    uint32_t i;

    *out = load;
    load->disk = disk;
    err = log_disk_list(disk, &load->files, &load->count);
    if (err != ERR_OK) {
        (void)snprintf(why, LOG_LOAD_WHY, "cannot list the directory: %s",
                       strerror(errno));
        return err;
    }
    load->segments = mem_must_zero((load->count + 1) * sizeof(*load->segments));
    for (i = 0; i < load->count && err == ERR_OK; i++) {
        struct segment *segment = &load->segments[i];

        err = log_disk_map(disk, &load->files[i], &segment->file);
        segment->bytes = segment->file;
        if (err == ERR_OK) {
            read_ends(disk, segment);
            segment->footer = log_take_footer(&segment->bytes);
            err = check_head(segment, &load->files[i], why);
            put_aside(load, i);
        } else {
            (void)refuse(why, &load->files[i], strerror(errno));
        }
    }
    return err;
}

void
log_load_free(struct log_load *load)
{
    uint32_t i;

    if (load == NULL) return;
    for (i = 0; load->segments != NULL && i < load->count; i++)
        unmap_segment(&load->segments[i]);
    mem_free(load->segments);
    mem_free(load->files);
    mem_free(load);
}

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

void
log_load_stop(struct log_load *load)
{
    atomic_store(&load->is_stopping, true);
}

const struct log_disk_file *
log_load_files(const struct log_load *load, uint32_t *count, bool *is_kept)
{
    *is_kept = load->is_kept;
    *count = load->count;
    return load->files;
}

/* ---- damage ---- */

uint64_t
log_load_damaged_bytes(const struct log_load *load)
{
    return atomic_load(&load->lost_bytes);
}

static void
report(struct log_load *load, uint32_t at, struct log_range range,
       enum log_read what)
{
    char name[LOG_DISK_NAME_ROOM];

    atomic_store(&load->segments[at].is_hurt, true);
    atomic_fetch_add(&load->lost_bytes, range.to - range.from);
    if (atomic_fetch_add(&load->damages, 1) >= LINES_MAX) return;
    log_disk_name(load->files[at].id, name);
    log_line(LOG_LEVEL_WARNING, "%s: %zu bytes at %zu %s", name,
             range.to - range.from, range.from,
             what == LOG_READ_TORN
                 ? "are an incomplete last write; skipping them"
                 : "are damaged; the changes in them are lost");
}

static void
report_sum(struct log_load *load)
{
    uint64_t damages = atomic_load(&load->damages);

    if (damages <= LINES_MAX) return;
    log_line(LOG_LEVEL_WARNING,
             "the log is damaged in %" PRIu64 " places, %" PRIu64
             " bytes in total; run kula-ctl log check for details",
             damages, atomic_load(&load->lost_bytes));
}

/* ---- reading ---- */

/* What is still to be read, at most. */
static uint64_t
rest_bytes(const struct part *part)
{
    return atomic_load_explicit(&part->all->facts->total_bytes,
                                memory_order_relaxed) -
           part->done_bytes - part->reader.at;
}

static void
make_room(struct store *store)
{
    store_tier_room(store, (int64_t)(clock_wall_us() / 1000));
}

static void
watch_memory(struct part *part)
{
    struct log_load *load = part->all;

    part->unwatched_bytes = 0;
    memory_watch_load(&load->memory, load->memory_limit,
                      (part->done_bytes + part->reader.at) * 100 /
                          (load->facts->total_bytes + 1));
}

static void
put_batch(struct part *part)
{
    struct store *store = part->all->store;
    struct store_key keys[BATCH];
    const struct store_key *key_of[BATCH] = {NULL};
    uint32_t key_count = 0, i;

    for (i = 0; i < part->frame_count; i++) {
        if (!recovery_key(store, &part->frames[i], &keys[key_count])) continue;
        key_of[i] = &keys[key_count];
        store_prefetch_slot(store, &keys[key_count++]);
    }
    for (i = 0; i < key_count; i++)
        store_prefetch_bucket(store, &keys[i]);
    for (i = 0; i < key_count; i++)
        store_prefetch_object(store, &keys[i]);
    /* the youngest values are those that stay in memory */
    part->load.leaves_values = store_tier_lacks(store, rest_bytes(part));
    /* No hand can run here, since a thread allocates only for its own slots. */
    compression_expect(store, rest_bytes(part));
    for (i = 0; i < part->frame_count; i++) {
        part->load.key = key_of[i];
        if (part->is_short) {
            recovery_apply_footer(store, &part->load, &part->frames[i],
                                  part->all->wall_ms);
        } else {
            recovery_apply(store, &part->load, &part->reader, &part->frames[i],
                           part->all->wall_ms);
        }
        part->unwatched_bytes += LOG_FRAME_BYTES + part->frames[i].payload.size;
        if (UNLIKELY(part->unwatched_bytes >= WATCH_BYTES)) watch_memory(part);
    }
    part->frame_count = 0;
    make_room(store);
}

/* Thread 0 speaks for all: they are about as far. */
static void
tell_progress(struct part *part)
{
    struct load_facts *facts = part->all->facts;
    uint64_t done = part->done_bytes + part->reader.at;
    uint64_t total =
        atomic_load_explicit(&facts->total_bytes, memory_order_relaxed);
    int64_t now_ms = clock_mono_ms();
    uint64_t percent;

    if (part->all->sets != NULL && done < total)
        done += (total - done) / SCAN_SHARE;
    atomic_store_explicit(&facts->loaded_bytes, done, memory_order_relaxed);
    if (now_ms < part->said_ms + PROGRESS_EVERY_MS) return;
    part->said_ms = now_ms;
    percent = done * 100 / (total + 1);
    if (percent < part->said_percent + PROGRESS_PERCENT) return;
    part->said_percent = percent / PROGRESS_PERCENT * PROGRESS_PERCENT;
    log_line(LOG_LEVEL_NOTICE, "reading the log: %" PRIu64 " %%", percent);
}

static void
rest(const struct part *part)
{
    uint32_t i;

    for (i = 0; i < part->frame_count; i++) {
        if (atomic_load(&part->all->is_stopping)) return;
        clock_rest(part->all->delay_us);
    }
}

static uint64_t
least_applied(const struct part *parts)
{
    uint64_t least = UINT64_MAX;

    for (uint32_t i = 0; i < parts->load.parts; i++)
        least = min_u64(least, atomic_load(&parts[i].applied_bytes));
    return least;
}

/* The last thread never waits. The others lead it by so little of the log that
 * what they add from there is small beside maxmemory. */
static void
keep_pace(struct part *part)
{
    const struct log_load *load = part->all;
    uint64_t at = part->done_bytes + part->reader.at;
    uint64_t lead = max_u64(load->max_bytes / LEAD_SHARE, LOG_RELEASE_BYTES);

    if (load->max_bytes == 0) return;
    atomic_store(&part->applied_bytes, at);
    while (at > part->allowed_bytes && !atomic_load(&load->is_stopping)) {
        part->allowed_bytes = least_applied(load->parts) + lead;
        if (at > part->allowed_bytes) clock_rest(PACE_US);
    }
}

static void
finish_batch(struct part *part)
{
    uint64_t before = part->load.frames;

    if (UNLIKELY(part->all->delay_us > 0)) rest(part);
    if (part->frame_count > 0) put_batch(part);
    atomic_fetch_add_explicit(&part->all->facts->frames,
                              part->load.frames - before, memory_order_relaxed);
    if (part->load.part == 0) tell_progress(part);
    keep_pace(part);
}

/* Damage at `offset` may hide a deletion in `slot`, or in any slot. Drop what
 * was loaded so far, so that it comes from the other owners. Unsynced bytes are
 * exempt, because a power failure damages them on all owners at once. */
static void
discard_earlier(struct part *part, uint32_t at, uint64_t offset, uint32_t slot)
{
    struct log_load *load = part->all;
    uint32_t i;

    if (!load->has_replicas || offset >= load->segments[at].synced) return;
    finish_batch(part);
    for (i = part->load.part; i < store_slot_count(load->store);
         i += part->load.parts) {
        if (slot != LOG_ANY_SLOT && slot != i) continue;
        store_lock(load->store, i);
        store_forget_slot(load->store, i);
        store_unlock(load->store, i);
    }
    atomic_store(&load->has_discarded, true);
    if (slot == LOG_ANY_SLOT && part->load.part == 0)
        load->discarded_segments = at + 1;
}

/* Apply the batch and unmap what has been read, if enough has. */
static void
release_behind(struct part *part, const struct log_reader *reader)
{
    if (LIKELY(!log_is_release_due(part->released, reader->at))) return;
    finish_batch(part);
    log_disk_release(part->all->disk, bytes_of(reader->bytes.data, reader->at));
    part->released = reader->at;
}

/* Every thread looks at each group, and the first notes the sets' records. */
static bool
is_in_prefix(const struct part *part, const struct log_frame *frame)
{
    struct set_recovery *sets = part->all->sets;
    const struct log_reader *reader = &part->reader;

    if (part->load.part == 0) return set_recovery_read(sets, reader, frame);
    return log_prefix_keeps(&sets->prefix,
                            log_place(reader->id, reader->frame_at));
}

/* A frame of this thread's slots: into the batch, if it is whole. */
static bool
take_frame(struct part *part, const struct log_frame *frame)
{
    if (UNLIKELY(!log_reader_is_ok(&part->reader, frame))) {
        log_reader_damaged(&part->reader);
        return false;
    }
    if (part->all->sets != NULL && !is_in_prefix(part, frame)) return true;
    part->frames[part->frame_count++] = *frame;
    if (part->frame_count == BATCH) finish_batch(part);
    return true;
}

static void
read_frames(struct part *part, uint32_t at)
{
    struct log_load *load = part->all;
    struct segment *segment = &load->segments[at];
    /* thread 0 tells what all see; the others what they alone have looked at */
    bool is_first = part->load.part == 0, is_mine = is_first;
    struct log_range range;
    struct log_frame frame;
    size_t frame_end = 0; /* of the last frame with a valid header */

    while (!atomic_load_explicit(&load->is_stopping, memory_order_relaxed)) {
        enum log_read what = log_reader_next(&part->reader, &frame, &range);

        if (what == LOG_READ_DONE) break;
        if (UNLIKELY(what != LOG_READ_FRAME)) {
            if (is_mine) report(load, at, range, what);
            if (range.to > frame_end) {
                discard_earlier(part, at, max_u64(range.from, frame_end),
                                LOG_ANY_SLOT);
            }
            if (is_first && what == LOG_READ_TORN) segment->end = range.to;
            is_mine = is_first;
            continue;
        }
        frame_end = part->reader.at;
        if (is_first) segment->end = frame_end;
        if (recovery_wants(load->store, &part->load, &frame) &&
            UNLIKELY(!take_frame(part, &frame))) {
            is_mine = is_first || frame.slot != LOG_ANY_SLOT;
            discard_earlier(part, at, part->reader.frame_at, frame.slot);
        }
        release_behind(part, &part->reader);
    }
    if (is_first && part->reader.is_ended) {
        segment->has_end = true;
        if (segment->end > 0) segment->end = part->reader.at;
    }
    finish_batch(part);
}

static void
read_short(struct part *part, uint64_t id, const struct log_frame *frame)
{
    struct journal_reader rows = {frame->payload};
    struct log_frame row;

    while (journal_next(&rows, &row)) {
        if (row.kind >= SET_RECORD_ENTRY) {
            if (part->all->sets != NULL && part->load.part == 0)
                set_recovery_read_row(part->all->sets, id, &row);
            continue;
        }
        if (!recovery_wants(part->all->store, &part->load, &row)) continue;
        part->frames[part->frame_count++] = row;
        if (part->frame_count == BATCH) finish_batch(part);
    }
}

static struct bytes
footer_of(const struct segment *segment)
{
    return bytes_of(segment->file.data + segment->footer.from,
                    segment->footer.to - segment->footer.from);
}

/* What stays on disk need not be read. */
static bool
is_footer_enough(const struct part *part, const struct segment *segment)
{
    return segment->footer.to > 0 && !segment->is_kept_in_part &&
           store_tier_lacks(part->all->store, rest_bytes(part));
}

/* Its frames are all there, and those of this very segment. */
static bool
begin_footer(const struct log_load *load, uint32_t at,
             struct log_reader *reader)
{
    const struct segment *segment = &load->segments[at];
    struct bytes file = segment->file;
    size_t from = segment->footer.from - LOG_FRAME_BYTES; /* the END */

    return log_disk_read(load->disk, bytes_of(file.data, LOG_HEAD_BYTES)) ==
               ERR_OK &&
           log_disk_read(load->disk, bytes_of(file.data + from,
                                              file.size - from)) == ERR_OK &&
           log_reader_init_footer(reader, file, segment->footer) &&
           reader->id == load->files[at].id;
}

/* False: it is damaged, and nothing was read. */
static bool
read_footer(struct part *part, uint32_t at)
{
    struct log_load *load = part->all;
    struct segment *segment = &load->segments[at];
    struct log_reader reader;
    struct log_range range;
    struct log_frame frame;

    if (!begin_footer(load, at, &reader)) return false;
    part->is_short = true;
    part->load.footer = &reader;
    while (!atomic_load_explicit(&load->is_stopping, memory_order_relaxed) &&
           log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
        read_short(part, reader.id, &frame);
        release_behind(part, &reader);
    }
    finish_batch(part);
    part->is_short = false;
    part->load.footer = NULL;
    if (part->load.part == 0) {
        segment->has_end = true; /* a footer comes behind it */
        atomic_fetch_add(&load->facts->left_bytes,
                         segment->bytes.size - footer_of(segment).size);
    }
    return true;
}

/* The disk may begin. */
static void
expect_segment(const struct part *part, uint32_t at)
{
    const struct segment *segment = &part->all->segments[at];

    if (!map_again(part->all, at)) return;
    log_disk_expect(is_footer_enough(part, segment) ? footer_of(segment)
                                                    : segment->bytes);
}

static void
read_whole(struct part *part, uint32_t at)
{
    struct segment *segment = &part->all->segments[at];
    struct bytes bytes = segment->bytes;
    bool is_hurt;

    read_part(part->all->disk, segment, bytes); /* frames tell of damage */
    if (segment->footer.to > 0 &&
        !log_footer_is_own(segment->file, segment->footer)) {
        bytes = segment->file;
        read_part(part->all->disk, segment, bytes);
    }
    if (!segment->has_no_head) {
        if (log_reader_init(&part->reader, bytes, &is_hurt) == ERR_OK) {
            part->reader.id = part->all->files[at].id;
            read_frames(part, at);
        }
        return;
    }
    discard_earlier(part, at, 0, LOG_ANY_SLOT);
    if (part->load.part == 0 && !log_is_unused(bytes)) {
        segment->end = bytes.size;
        report(part->all, at, (struct log_range){0, bytes.size},
               LOG_READ_DAMAGE);
    }
}

static void
read_segment(struct part *part, uint32_t at)
{
    struct segment *segment = &part->all->segments[at];

    part->reader.at = 0;
    if (part->load.part == 0 && at + 1 < part->all->count)
        expect_segment(part, at + 1);
    if (!is_footer_enough(part, segment) || !read_footer(part, at))
        read_whole(part, at);
    if (part->load.part == 0)
        segment->end = max_u64(segment->end, segment->marks_end);
    if (part->load.part == 0 && segment->footer.to > 0)
        segment->end = segment->file.size;
    part->done_bytes += segment->bytes.size;
    part->reader.at = 0;
    log_disk_release(part->all->disk, segment->file);
    if (atomic_fetch_sub(&segment->readers, 1) > 1) return;
    unmap_segment(segment);
}

/* Wait until few enough segments are mapped, and map this one. */
static bool
reach_segment(struct part *part, uint32_t at)
{
    struct log_load *load = part->all;

    atomic_store(&part->applied_bytes, part->done_bytes);
    while (at >= MAPPED_MOST && !atomic_load(&load->is_stopping) &&
           atomic_load(&load->segments[at - MAPPED_MOST].readers) > 0)
        clock_rest(PACE_US);
    return map_again(load, at);
}

static void *
thread_main(void *argument)
{
    struct part *part = argument;
    uint32_t i;

    crash_thread_begin();
    signals_block();
    for (i = 0; i < part->all->count && reach_segment(part, i); i++)
        read_segment(part, i);
    atomic_store(&part->applied_bytes, UINT64_MAX);
    crash_thread_end();
    return NULL;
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

    if (segment->footer.to == 0 || !begin_footer(load, at, &reader))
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

    for (i = 0; i < load->count && map_again(load, i); i++) {
        struct segment *segment = &load->segments[i];

        segment->is_summarized = scan_footer(load, i);
        if (!segment->is_summarized) {
            read_part(load->disk, segment, segment->file);
            log_prefix_scan(prefix, load->files[i].id, segment->file);
        }
        log_prefix_note_synced(prefix, segment->synced);
        segment->marks_end = log_prefix_scanned(prefix);
        scanned += segment->bytes.size;
        atomic_store(&load->facts->loaded_bytes, scanned / SCAN_SHARE);
        put_aside(load, i);
    }
    log_prefix_finish(prefix);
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
    report_sum(load);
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
    load->is_kept = tidy(load);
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
        part->load.make_room = make_room;
        code = pthread_create(&part->thread, NULL, thread_main, part);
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
