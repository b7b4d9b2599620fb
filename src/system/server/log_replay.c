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
 */
#include "system/server/log_replay.h"

#include "base/err.h"
#include "base/log_line.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/set_format.h"
#include "storage/persist/set_recovery.h"
#include "storage/store/compression/compression.h"
#include "storage/store/replicate.h"
#include "storage/store/tier.h"
#include "system/os/process/clock.h"
#include "system/os/process/crash.h"
#include "system/os/process/signals.h"

#include <inttypes.h>

enum {
    LINES_MAX = 20,           /* about damage */
    PROGRESS_PERCENT = 10,    /* a line each ... */
    PROGRESS_EVERY_MS = 1000, /* ... but not more often */
    LEAD_SHARE = 32,          /* of maxmemory; see keep_pace */
    PACE_US = 100,
    WATCH_BYTES = 128 * 1024, /* of frames, between looks at the memory */
};

/* ---- damage ---- */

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

void
log_replay_report_sum(struct log_load *load)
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

void
log_replay_make_room(struct store *store)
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
    log_replay_make_room(store);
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

/* False: it is damaged, and nothing was read. */
static bool
read_footer(struct part *part, uint32_t at)
{
    struct log_load *load = part->all;
    struct segment *segment = &load->segments[at];
    struct log_reader reader;
    struct log_range range;
    struct log_frame frame;

    if (!log_segments_begin_footer(load, at, &reader)) return false;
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

    if (!log_segments_map_again(part->all, at)) return;
    log_disk_expect(is_footer_enough(part, segment) ? footer_of(segment)
                                                    : segment->bytes);
}

static void
read_whole(struct part *part, uint32_t at)
{
    struct segment *segment = &part->all->segments[at];
    struct bytes bytes = segment->bytes;
    bool is_hurt;

    log_segments_read(part->all->disk, segment,
                      bytes); /* frames tell of damage */
    if (segment->footer.to > 0 &&
        !log_footer_is_own(segment->file, segment->footer)) {
        bytes = segment->file;
        log_segments_read(part->all->disk, segment, bytes);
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
    log_segments_unmap(segment);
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
    return log_segments_map_again(load, at);
}

void *
log_replay_thread(void *argument)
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
