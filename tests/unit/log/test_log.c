/*
 * What the log wants done, one task at a time, and what it says of it, against
 * a disk that is slow, full or broken (support/disk.h).
 */
#include "base/buf.h"
#include "base/err.h"
#include "base/memory.h"
#include "storage/log/inside.h"
#include "storage/log/room.h"
#include "storage/log/walk.h"
#include "support/case.h"
#include "support/disk.h"

#include <errno.h>
#include <stdio.h>

enum {
    SEGMENT = 64 * 1024,
    KIND = LOG_KIND_FREE,
    BIG = 3 * SEGMENT,
    MIB = 1024 * 1024,
};

struct world {
    struct disk *disk;
    struct log *log;
    int64_t now_ms;
};

static struct world
make_world(enum log_policy policy)
{
    struct world world = {.disk = disk_new(1), .now_ms = 5000};

    world.log = disk_log(world.disk, SEGMENT, policy);
    (void)disk_work(world.disk, world.log, world.now_ms);
    return world;
}

static void
drop_world(struct world *world)
{
    log_free(world->log);
    disk_free(world->disk);
}

/* Appends a frame of a slot; returns the position that its reply waits for. */
static uint64_t
say(struct world *world, uint16_t slot, size_t size)
{
    char *text = mem_must_zero(size + 1);
    struct log_frame frame = {
        .slot = slot, .kind = KIND, .payload = bytes_of(text, size)};

    log_append(world->log, &frame, &slot, 1);
    mem_free(text);
    return log_position(world->log);
}

static int64_t
work(struct world *world)
{
    return disk_work(world->disk, world->log, world->now_ms);
}

static struct log_task
next(struct world *world)
{
    struct log_task task;

    log_next(world->log, world->now_ms, &task);
    return task;
}

static void
done(struct world *world, struct log_task *task)
{
    int error = disk_carry_out(world->disk, task);

    log_done(world->log, task, error, world->now_ms);
}

static void
note_slot(void *self, const struct log_reader *reader,
          const struct log_frame *frame)
{
    struct buf *slots = self;

    (void)reader;
    buf_must_printf(slots, "%u ", frame->slot);
}

/* The slots of all frames that can be read, in their order. */
static bool
disk_says(struct disk *disk, const char *wanted)
{
    struct buf slots = {0};
    struct disk_found found;
    bool is_right;

    disk_read(disk, &found, note_slot, &slots);
    is_right = bytes_equal(buf_bytes(&slots), bytes_str(wanted)) &&
               found.refused + found.damaged == 0;
    if (!is_right)
        printf("read: %.*s; %u files refused, %u places damaged\n",
               (int)slots.used, slots.data, found.refused, found.damaged);
    buf_deinit(&slots);
    return is_right;
}

/* ---- the limit on unsynced bytes ---- */

Test(log, unsynced_bytes_start_a_sync_and_then_hold_writers)
{
    struct world world = make_world(LOG_SYNC_NO);
    struct log_task task;

    log_limit_unsynced(world.log, 16000);
    (void)say(&world, 1, 6000);
    cr_expect(next(&world).kind == LOG_TASK_WAIT);
    (void)say(&world, 2, 6000);
    cr_expect(log_wants_thread(world.log) && !log_is_behind(world.log));
    task = next(&world);
    cr_assert(task.kind == LOG_TASK_SYNC);
    (void)say(&world, 3, 6000);
    cr_expect(log_is_congested(world.log) && log_is_behind(world.log));
    done(&world, &task);
    cr_expect(log_is_behind(world.log) == false);
    (void)say(&world, 4, 12000);
    cr_expect(log_is_behind(world.log));
    log_limit_unsynced(world.log, 0);
    cr_expect(log_is_behind(world.log) == false);
    drop_world(&world);
}

/* ---- failed writes ---- */

/* Fails once `*self` writes have succeeded. */
static int
limited_writer(void *self, uint64_t id, char *memory, uint64_t at,
               const struct bytes *head, const struct bytes *body)
{
    int *left = self;

    (void)id;
    if (*left == 0) return ENOSPC;
    --*left;
    if (body->size > 0)
        memcpy(memory + at + head->size, body->data, body->size);
    memcpy(memory + at, head->data, head->size);
    return 0;
}

/* The failure hits small frames, large frames, segment heads and END frames. */
CASE(log, a_failed_write_is_not_synced_and_the_log_recovers)
{
    int limit;

    for (limit = 0; limit < 20; limit++) {
        struct world world = make_world(LOG_SYNC_ALWAYS);
        struct buf slots = {0};
        uint64_t position = 0;
        uint16_t slot = 0;
        int left = limit;

        log_set_writer(world.log, limited_writer, &left);
        while (log_may_write(world.log)) {
            slot++;
            position = say(&world, slot, slot % 2 ? 100 : SEGMENT / 3);
            buf_must_printf(&slots, "%u ", slot);
            (void)work(&world);
        }
        cr_expect(log_error(world.log) == ENOSPC);
        cr_expect(log_synced(world.log) < position);
        cr_expect(log_synced(world.log) >= log_failed_at(world.log));
        cr_expect(log_take_missed(world.log) == LOG_NO_SLOT);
        left = 100;
        world.now_ms = work(&world);
        (void)work(&world);
        cr_expect(log_may_write(world.log) == false);
        cr_expect(log_take_missed(world.log) == slot);
        position = say(&world, slot, 100);
        cr_expect(log_take_missed(world.log) == LOG_NO_SLOT);
        (void)work(&world);
        cr_expect(log_may_write(world.log) && log_error(world.log) == 0);
        cr_expect(log_synced(world.log) >= position);
        buf_must_add(&slots, "", 1);
        cr_expect(disk_says(world.disk, slots.data));
        buf_deinit(&slots);
        drop_world(&world);
    }
}

/* ---- syncs ---- */

CASE(log, a_sync_takes_all_that_came_during_the_one_before)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint64_t first = say(&world, 1, 100), last;
    struct log_task task;

    cr_expect(log_wants_thread(world.log) && !log_wants_thread(world.log));
    task = next(&world);
    cr_assert(task.kind == LOG_TASK_SYNC);
    (void)say(&world, 2, 100);
    last = say(&world, 3, 100);
    cr_expect(log_synced(world.log) < first);
    done(&world, &task);
    cr_expect(log_synced(world.log) == first);
    (void)work(&world);
    cr_expect(log_synced(world.log) == last);
    cr_expect(world.disk->done[LOG_TASK_SYNC] == 2);
    drop_world(&world);
}

CASE(log, with_everysec_a_sync_begins_a_second_after_the_last)
{
    struct world world = make_world(LOG_SYNC_EVERYSEC);
    uint64_t first = say(&world, 1, 100), last;

    cr_expect(log_wants_thread(world.log));
    (void)work(&world);
    cr_expect(log_synced(world.log) >= first); /* the last was long ago */
    last = say(&world, 2, 100);
    cr_expect(log_wants_thread(world.log));
    cr_expect(work(&world) == world.now_ms + 1000);
    cr_expect(log_synced(world.log) < last);
    (void)say(&world, 2, 100);
    cr_expect(not(log_wants_thread(world.log))); /* it will come by itself */
    world.now_ms += 999;
    (void)work(&world);
    cr_expect(log_synced(world.log) < last);
    world.now_ms += 1;
    (void)work(&world);
    cr_expect(log_synced(world.log) > last);
    drop_world(&world);
}

CASE(log, without_syncs_one_comes_when_a_segment_is_full)
{
    struct world world = make_world(LOG_SYNC_NO);
    uint64_t first = say(&world, 1, SEGMENT / 2);

    world.now_ms += 100000;
    (void)work(&world);
    cr_expect(log_synced(world.log) < first);
    (void)say(&world, 2, SEGMENT / 2);
    (void)work(&world);
    cr_expect(log_synced(world.log) >= first);
    cr_expect(world.disk->done[LOG_TASK_CLOSE] == 1);
    log_set_policy(world.log, LOG_SYNC_ALWAYS);
    cr_expect(log_wants_thread(world.log));
    (void)work(&world);
    cr_expect(log_synced(world.log) == log_position(world.log));
    drop_world(&world);
}

CASE(log, closing_saves_everything_and_leaves_no_spare_file)
{
    struct world world = make_world(LOG_SYNC_NO);

    (void)say(&world, 1, SEGMENT / 2);
    (void)say(&world, 2, SEGMENT / 2);
    (void)say(&world, 3, 0);
    log_close(world.log);
    cr_expect(work(&world) == INT64_MAX);
    cr_expect(world.disk->count == 2);
    cr_expect(world.disk->files[1].bytes ==
              LOG_HEAD_BYTES + SEGMENT / 2 + 3 * LOG_FRAME_BYTES);
    disk_crash(world.disk, true);
    cr_expect(disk_says(world.disk, "1 2 3 "));
    drop_world(&world);
}

CASE(log, closing_saves_everything_though_the_disk_is_full)
{
    struct world world = make_world(LOG_SYNC_EVERYSEC);

    world.disk->room_bytes = (uint64_t)2 * SEGMENT;
    (void)say(&world, 1, SEGMENT / 2);
    (void)say(&world, 2, SEGMENT / 2); /* into the spare file */
    (void)work(&world);
    (void)say(&world, 3, 0);
    log_close(world.log);
    cr_expect(work(&world) == INT64_MAX);
    cr_expect(log_synced(world.log) >= log_position(world.log));
    disk_crash(world.disk, true);
    cr_expect(disk_says(world.disk, "1 2 3 "));
    drop_world(&world);
}

/* Who has waited for the log before need not be told that it is another. */
CASE(log, positions_go_on_where_the_log_before_has_ended)
{
    const struct log_config config = {
        .segment_bytes = SEGMENT, .next_id = 1, .position = 12345};
    struct log *log = log_new(&config);
    struct log_stats stats;

    cr_expect(log_position(log) == 12345 && log_synced(log) == 12345);
    log_stats(log, &stats);
    cr_expect(stats.appended == 0 && stats.unsynced == 0);
    log_free(log);
}

/* ---- what finds no room ---- */

/* As soon as there is room for it. */
static void
write_missed(struct world *world, uint16_t slot, size_t size)
{
    (void)work(world);
    cr_expect(log_take_missed(world->log) == slot);
    (void)say(world, slot, size);
}

CASE(log, a_frame_larger_than_a_segment_gets_one_of_its_own)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint64_t wanted = say(&world, 5, BIG);

    cr_expect(log_take_missed(world.log) == LOG_NO_SLOT); /* not yet */
    (void)work(&world);
    cr_expect(log_synced(world.log) < wanted);
    write_missed(&world, 5, BIG);
    cr_expect(log_take_missed(world.log) == LOG_NO_SLOT);
    (void)work(&world);
    cr_expect(log_synced(world.log) >= wanted);
    (void)say(&world, 6, 0);
    (void)work(&world);
    disk_crash(world.disk, true);
    cr_expect(disk_says(world.disk, "5 6 "));
    drop_world(&world);
}

/* The spare segment is too small for what waits, and goes when there is a large
 * one: nobody may take it meanwhile. */
CASE(log, a_segment_on_its_way_out_is_not_taken)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    struct log_task task;

    (void)say(&world, 5, BIG);
    do {
        task = next(&world);
        if (task.kind == LOG_TASK_REMOVE) break;
        done(&world, &task);
    } while (task.kind != LOG_TASK_WAIT);
    cr_assert(task.kind == LOG_TASK_REMOVE);
    (void)say(&world, 1, SEGMENT / 2);
    (void)say(&world, 2, SEGMENT / 2); /* takes what was made for the other */
    done(&world, &task);
    write_missed(&world, 5, BIG);
    write_missed(&world, 5, BIG);
    cr_expect(log_take_missed(world.log) == LOG_NO_SLOT);
    (void)work(&world);
    cr_expect(log_synced(world.log) == log_position(world.log));
    cr_expect(disk_says(world.disk, "1 2 5 "));
    drop_world(&world);
}

/* What has no room keeps nobody else from having some. */
CASE(log, a_frame_too_large_for_the_disk_costs_others_nothing)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint32_t i;

    (void)work(&world);
    world.disk->room_bytes = (uint64_t)5 * SEGMENT;
    cr_expect(log_room_for(world.log, 4 * SEGMENT) == LOG_ROOM_SOON);
    (void)work(&world);
    cr_expect(log_room_for(world.log, 4 * SEGMENT) == LOG_ROOM_NONE);
    cr_expect(log_may_write(world.log));
    for (i = 0; i < SEGMENT / 1000; i++) { /* beyond the end of one segment */
        (void)say(&world, 1, 1000);
        (void)work(&world);
    }
    cr_expect(log_may_write(world.log));
    cr_expect(log_synced(world.log) == log_position(world.log)); /* all */
    world.disk->room_bytes = 0;
    world.now_ms += 5000;
    (void)work(&world);
    cr_expect(log_room_for(world.log, 4 * SEGMENT) == LOG_ROOM_SOON);
    (void)work(&world);
    cr_expect(log_room_for(world.log, 4 * SEGMENT) == LOG_ROOM_NOW);
    drop_world(&world);
}

CASE(log, a_full_disk_refuses_writes_before_there_is_no_room)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint32_t count = 0;

    world.disk->room_bytes = (uint64_t)4 * SEGMENT;
    while (log_may_write(world.log) && count < 1000) {
        (void)say(&world, 1, 1000);
        (void)work(&world);
        count++;
    }
    cr_expect(count > 3 * SEGMENT / 1100 && count < 1000);
    cr_expect(log_error(world.log) == ENOSPC);
    cr_expect(log_synced(world.log) == log_position(world.log)); /* none lost */
    world.disk->room_bytes = 0;
    world.now_ms += 500;
    (void)work(&world);
    cr_expect(log_may_write(world.log) && log_error(world.log) == 0);
    drop_world(&world);
}

CASE(log, writers_that_are_faster_than_the_disk_are_told_before_one_is_missed)
{
    struct world world = make_world(LOG_SYNC_EVERYSEC);
    struct log_stats stats;
    uint32_t i, waits = 0;

    for (i = 0; i < 1000; i++) {
        if (log_is_behind(world.log)) {
            waits++;
            (void)work(&world);
            cr_assert(log_is_behind(world.log) == false);
        }
        (void)say(&world, 1, 1000);
    }
    log_stats(world.log, &stats);
    cr_expect(waits > 1 && waits < 50);
    cr_expect(stats.missed == 0 && log_may_write(world.log));
    drop_world(&world);
}

CASE(log, slots_that_were_missed_on_a_full_disk_are_asked_for_later)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint64_t last;

    world.disk->room_bytes = 1;
    (void)say(&world, 1, SEGMENT - 1000);
    (void)say(&world, 2, SEGMENT - 1000);
    (void)say(&world, 4, SEGMENT - 1000);
    (void)say(&world, 700, 2000);
    last = say(&world, 30, 2000);
    (void)say(&world, 3, 10);       /* there is room for that */
    write_missed(&world, 30, 2000); /* in vain */
    cr_expect(log_synced(world.log) < last);
    world.disk->room_bytes = 0;
    world.now_ms += 500;
    write_missed(&world, 30, 2000);
    write_missed(&world, 700, 2000);
    (void)work(&world);
    cr_expect(log_synced(world.log) < last); /* it may not be the last */
    cr_expect(log_take_missed(world.log) == LOG_NO_SLOT);
    (void)work(&world);
    cr_expect(log_synced(world.log) == log_position(world.log));
    cr_expect(disk_says(world.disk, "1 2 4 3 30 700 "));
    drop_world(&world);
}

CASE(log, segments_that_are_used_up_quickly_are_made_in_advance)
{
    struct world world = make_world(LOG_SYNC_EVERYSEC);
    uint32_t i;

    for (i = 0; i < 10; i++) {
        (void)say(&world, 1, SEGMENT - 1000);
        (void)work(&world);
        world.now_ms += 100;
    }
    for (i = 0; i < AHEAD_MOST; i++) { /* now the disk is busy */
        (void)say(&world, 2, SEGMENT - 1000);
        cr_expect(log_take_missed(world.log) == LOG_NO_SLOT);
    }
    drop_world(&world);
}

/* ---- the size of segments ---- */

enum { FULL_BYTES = 4 * FIRST_BYTES };

static void
open_growing(struct world *world)
{
    log_free(world->log);
    world->log = disk_log(world->disk, FULL_BYTES, LOG_SYNC_EVERYSEC);
    (void)work(world);
}

static struct world
make_growing_world(void)
{
    struct world world = {.disk = disk_new(1), .now_ms = 5000};

    open_growing(&world);
    return world;
}

static void
write_mebibytes(struct world *world, uint32_t count, int64_t each_ms)
{
    for (uint32_t i = 0; i < count; i++) {
        world->now_ms += each_ms;
        (void)say(world, 1, MIB);
        (void)work(world);
    }
}

static uint64_t
disk_bytes(const struct world *world)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < world->disk->count; i++)
        bytes += world->disk->files[i].bytes;
    return bytes;
}

CASE(log, an_empty_log_is_small_and_dirties_no_page_also_after_a_restart)
{
    struct world world = make_growing_world();

    cr_expect(disk_bytes(&world) == 3 * FIRST_BYTES);
    (void)say(&world, 1, 10);
    log_close(world.log);
    (void)work(&world);
    open_growing(&world);
    cr_expect(disk_bytes(&world) <= 3 * FIRST_BYTES + 2 * PAGE);
    cr_expect(world.disk->done[LOG_TASK_TOUCH] == 0);
    drop_world(&world);
}

CASE(log, segments_grow_only_when_they_fill_quickly)
{
    struct world world = make_growing_world();

    write_mebibytes(&world, 4, 10 * 1000);
    cr_expect(log_spare(world.log)->size == FIRST_BYTES);
    write_mebibytes(&world, 3, 1);
    cr_expect(log_spare(world.log)->size == FULL_BYTES);
    cr_expect(not(log_has_missed(world.log)));
    cr_expect(disk_says(world.disk, "1 1 1 1 1 1 1 "));
    drop_world(&world);
}

CASE(log, segments_grow_for_a_large_frame_and_stay_as_large_as_an_old_one)
{
    struct world world = make_growing_world();

    cr_expect(log_room_for(world.log, 5 * MIB) == LOG_ROOM_SOON);
    (void)work(&world);
    (void)say(&world, 1, 5 * MIB);
    (void)say(&world, 2, 5 * MIB);
    cr_expect(not(log_has_missed(world.log)));
    log_close(world.log);
    (void)work(&world);
    open_growing(&world);
    cr_expect(log_spare(world.log)->size == FULL_BYTES);
    drop_world(&world);
}

/* A quota is not in the free space that the disk reports. */
CASE(log, a_disk_that_refuses_larger_segments_goes_on_with_small_ones)
{
    struct world world = make_growing_world();

    world.disk->room_bytes = 5 * FIRST_BYTES;
    write_mebibytes(&world, 7, 1);
    cr_expect(log_spare(world.log)->size == FIRST_BYTES);
    cr_expect(log_error(world.log) == 0 && log_may_grow(world.log));
    cr_expect(not(log_refuses_large(world.log)));
    drop_world(&world);
}

/* ---- rewriting ---- */

/* What is there already is synced first. */
static void
begin_rewrite(struct world *world)
{
    uint64_t first = log_rewrite_begin(world->log);

    if (first == 0) {
        (void)work(world);
        first = log_rewrite_begin(world->log);
    }
    cr_assert(first > 0);
}

static void
rewrite(struct world *world, uint16_t slots)
{
    uint16_t i;

    begin_rewrite(world);
    for (i = 0; i < slots; i++) {
        (void)say(world, i, 10);
        (void)work(world);
    }
    log_rewrite_end(world->log);
}

CASE(log, older_segments_go_when_the_new_ones_are_on_disk)
{
    struct world world = make_world(LOG_SYNC_NO);
    struct log_stats stats;
    uint32_t i;

    for (i = 0; i < 5; i++) {
        (void)say(&world, 9, SEGMENT / 2);
        (void)work(&world);
    }
    rewrite(&world, 3);
    cr_expect(world.disk->done[LOG_TASK_REMOVE] == 0);
    (void)work(&world);
    cr_expect(disk_says(world.disk, "0 1 2 "));
    log_stats(world.log, &stats);
    cr_expect(stats.rewrites == 1 && !stats.is_rewriting);
    cr_expect(stats.segments <= 1 + AHEAD_MOST && stats.bytes < 4 * PAGE);
    disk_crash(world.disk, true);
    cr_expect(disk_says(world.disk, "0 1 2 "));
    drop_world(&world);
}

CASE(log, a_segment_that_cannot_be_removed_keeps_the_younger_ones)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);

    (void)say(&world, 8, SEGMENT / 2);
    (void)say(&world, 9, SEGMENT / 2);
    (void)work(&world);
    world.disk->errors[LOG_TASK_REMOVE] = EIO;
    rewrite(&world, 2);
    cr_expect(work(&world) == world.now_ms + 500);
    cr_expect(disk_says(world.disk, "8 9 0 1 "));
    world.disk->errors[LOG_TASK_REMOVE] = 0;
    world.now_ms += 500;
    (void)work(&world);
    cr_expect(disk_says(world.disk, "0 1 "));
    drop_world(&world);
}

/* As a new log does, whose first segment is short: on a small disk the next one
 * has room as soon as that is closed, and nobody is refused meanwhile. */
CASE(log, what_is_cut_off_a_segment_makes_room_at_once)
{
    struct world world = {.disk = disk_new(1), .now_ms = 5000};

    world.disk->room_bytes = 2 * SEGMENT + SEGMENT / 2;
    world.log = disk_log(world.disk, SEGMENT, LOG_SYNC_ALWAYS);
    (void)work(&world);
    (void)say(&world, 1, 10);
    cr_assert(log_switch_segment(world.log) > 0);
    (void)say(&world, 2, SEGMENT / 2);
    (void)work(&world);
    cr_expect(log_may_grow(world.log));
    drop_world(&world);
}

/* What is left then is enough to write the oldest segment again, all of it. */
CASE(log, the_last_segment_is_for_removals_and_cleaning)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    struct log_stats stats;
    uint32_t grown = 0, removed = 0, i;

    world.disk->errors[LOG_TASK_MAKE] = ENOSPC;
    for (; log_may_grow(world.log); grown++) {
        (void)say(&world, 8, 1000);
        (void)work(&world);
    }
    cr_expect(gt(u32, grown, SEGMENT / 1000));
    for (; log_may_write(world.log); removed++)
        (void)say(&world, 9, 50);
    cr_expect(gt(u32, removed, 50));
    for (i = 0; i < SEGMENT / 1000; i++)
        (void)say(&world, 8, 1000);
    log_stats(world.log, &stats);
    cr_expect(stats.lacks_room);
    cr_expect(eq(u64, stats.missed, 0));
    world.disk->errors[LOG_TASK_MAKE] = 0;
    world.now_ms += 500;
    (void)work(&world);
    cr_expect(log_may_grow(world.log));
    drop_world(&world);
}

/* ---- a disk that loses things ---- */

CASE(log, what_a_failed_sync_has_lost_counts_when_all_is_written_anew)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint64_t before = say(&world, 1, 10), lost;

    (void)work(&world);
    world.disk->errors[LOG_TASK_SYNC] = EIO;
    lost = say(&world, 2, 10);
    (void)work(&world);
    cr_expect(log_error(world.log) == EIO && !log_may_write(world.log));
    world.disk->errors[LOG_TASK_SYNC] = 0;
    (void)say(&world, 3, 10);
    (void)work(&world);
    cr_expect(log_has_lost(world.log) && !log_may_write(world.log));
    cr_expect(log_synced(world.log) == before);
    cr_expect(not(log_needs_rewrite(world.log))); /* the disk may rest first */
    world.now_ms += LOG_REST_MS;
    (void)work(&world);
    cr_expect(log_needs_rewrite(world.log));
    rewrite(&world, 4);
    cr_expect(log_synced(world.log) == before);
    (void)work(&world);
    cr_expect(log_synced(world.log) > lost && !log_needs_rewrite(world.log));
    cr_expect(log_error(world.log) == 0 && log_may_write(world.log));
    cr_expect(log_synced(world.log) == log_position(world.log));
    disk_crash(world.disk, true);
    cr_expect(disk_says(world.disk, "0 1 2 3 "));
    drop_world(&world);
}

CASE(log, failing_syncs_do_not_fill_the_disk_with_segments)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);

    world.disk->errors[LOG_TASK_SYNC] = EIO;
    for (int i = 0; i < 100; i++) {
        (void)say(&world, 1, 10);
        (void)work(&world);
    }
    cr_expect(world.disk->count < 12, "%u segments", world.disk->count);
    drop_world(&world);
}

CASE(log, a_rewrite_that_was_lost_in_part_does_not_count)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    uint64_t lost;

    (void)say(&world, 8, 10);
    (void)work(&world);
    begin_rewrite(&world);
    world.disk->errors[LOG_TASK_SYNC] = EIO;
    lost = say(&world, 0, 10);
    (void)work(&world);
    world.disk->errors[LOG_TASK_SYNC] = 0;
    log_rewrite_end(world.log);
    world.now_ms += LOG_REST_MS;
    (void)work(&world);
    cr_expect(log_synced(world.log) < lost && log_needs_rewrite(world.log));
    cr_expect(world.disk->done[LOG_TASK_REMOVE] == 0);
    /* once more, and this time the last sync fails */
    rewrite(&world, 2);
    world.disk->errors[LOG_TASK_SYNC] = EIO;
    (void)say(&world, 1, 10);
    (void)work(&world);
    cr_expect(world.disk->done[LOG_TASK_REMOVE] == 0);
    cr_expect(log_synced(world.log) < lost);
    drop_world(&world);
}

/* ---- cleaning ---- */

/* What was not read from the disk may be damaged, and kill who touches it. */
CASE(log, a_segment_is_cleaned_when_all_of_it_has_been_read)
{
    struct world world = {.disk = disk_new(1)};
    struct bytes segment;
    struct log_task task;
    uint64_t read = 0;
    bool must_end;

    world.log = disk_log(world.disk, 4 * MIB, LOG_SYNC_ALWAYS);
    (void)work(&world);
    (void)say(&world, 1, 3 * MIB);
    cr_assert(log_switch_segment(world.log) > 0);
    (void)work(&world);
    cr_assert(log_clean_begin(world.log) == ERR_OK);
    while ((task = next(&world)).kind != LOG_TASK_WAIT) {
        cr_expect(not(log_clean_bytes(world.log, &segment, &must_end)));
        if (task.kind == LOG_TASK_READ) read += task.to - task.from;
        done(&world, &task);
    }
    cr_assert(log_clean_bytes(world.log, &segment, &must_end));
    cr_expect(read == segment.size && read > 3 * MIB);
    log_clean_end(world.log, true);
    (void)work(&world);
    drop_world(&world);
}

static void
begin_cleaning(struct world *world)
{
    (void)say(world, 1, 10);
    cr_assert(log_switch_segment(world->log) > 0);
    (void)work(world);
    cr_assert(log_clean_begin(world->log) == ERR_OK);
    (void)work(world);
}

CASE(log, an_end_that_was_there_at_the_start_must_be_there_when_it_is_cleaned)
{
    bool had;

    for (had = false;; had = true) {
        struct log *log = log_new(&(struct log_config){
            .segment_bytes = SEGMENT, .next_id = 8, .seed = 1});
        struct bytes segment;
        bool must_end;

        log_adopt(log, 7, 4096, had);
        cr_assert(log_clean_begin(log) == ERR_OK);
        cr_expect(not(log_clean_bytes(log, &segment, &must_end)));
        cr_expect(must_end == had);
        log_free(log);
        if (had) break;
    }
}

CASE(log, a_closed_log_lets_go_of_the_segment_that_was_being_cleaned)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    struct bytes segment;
    bool must_end;

    begin_cleaning(&world);
    cr_assert(log_clean_bytes(world.log, &segment, &must_end));
    log_close(world.log);
    cr_expect(work(&world) == world.now_ms + 1, "it is being looked at");
    cr_expect(world.disk->done[LOG_TASK_FORGET] == 0);
    log_clean_pause(world.log, 0, false);
    cr_expect(work(&world) == INT64_MAX);
    cr_expect(world.disk->done[LOG_TASK_FORGET] == 1);
    cr_expect(not(log_clean_bytes(world.log, &segment, &must_end)));
    drop_world(&world);
}

/* ---- snapshots ---- */

CASE(log, a_walk_must_be_worth_its_cost_and_ends_when_the_disk_fills)
{
    struct world world = make_growing_world();
    uint64_t first = log_first(world.log);

    write_mebibytes(&world, 7, 10 * 1000); /* two closed segments */
    cr_expect(log_walk_begin(world.log, 20 * MIB, 0) == 0);
    cr_expect(log_walk_begin(world.log, MIB, 5 * MIB) == (first >> 32) + 1);
    cr_expect(log_may_walk(world.log));
    world.disk->errors[LOG_TASK_MAKE] = ENOSPC;
    write_mebibytes(&world, 3, 10 * 1000);
    cr_expect(not(log_may_walk(world.log)));
    log_walk_cancel(world.log);
    log_rewrite_end(world.log);
    (void)work(&world);
    cr_expect(log_first(world.log) == first);
    drop_world(&world);
}

CASE(log, a_snapshot_is_the_log_of_that_moment)
{
    struct world world = make_world(LOG_SYNC_NO);
    struct log_stats stats;

    (void)say(&world, 1, SEGMENT / 2);
    (void)say(&world, 2, SEGMENT / 2);
    (void)say(&world, 3, SEGMENT / 2);
    (void)work(&world);
    cr_assert(log_snapshot(world.log) == ERR_OK);
    cr_expect(log_snapshot(world.log) == ERR_STATE);
    (void)say(&world, 4, 10);
    (void)work(&world);
    rewrite(&world, 1);
    (void)work(&world);
    cr_assert(world.disk->snapshot != NULL);
    cr_expect(disk_says(world.disk->snapshot, "1 2 3 "));
    log_stats(world.log, &stats);
    cr_expect(stats.snapshots == 1 && stats.snapshot_error == 0);
    world.disk->errors[LOG_TASK_LINK] = EMLINK;
    cr_assert(log_snapshot(world.log) == ERR_OK);
    (void)work(&world);
    log_stats(world.log, &stats);
    cr_expect(stats.snapshots == 1 && stats.snapshot_error == EMLINK);
    cr_expect(not(stats.is_snapshotting));
    drop_world(&world);
}

/* Run one task. The writers then take all the space that they may. */
static void
outrun_disk(struct world *world)
{
    struct log_task task = next(world);

    done(world, &task);
    while (!log_is_behind(world->log) || log_spare(world->log) != NULL)
        (void)say(world, 1, SEGMENT / 8);
}

CASE(log, a_snapshot_and_a_rewrite_begin_though_writers_take_each_spare)
{
    struct world world = make_world(LOG_SYNC_NO);
    struct log_stats stats;
    uint64_t from = 0;

    for (uint32_t i = 0; i < 200; i++)
        outrun_disk(&world);
    cr_assert(log_snapshot(world.log) == ERR_OK);
    cr_expect(log_room_to_clean(world.log) == LOG_ROOM_NOW);
    for (uint32_t i = 0; i < 200; i++) {
        if (from == 0) from = log_rewrite_begin(world.log);
        outrun_disk(&world);
    }
    log_stats(world.log, &stats);
    cr_expect(from != 0 && stats.snapshots == 1 && stats.missed == 0);
    drop_world(&world);
}

CASE(log, a_snapshot_that_waits_for_a_spare_fails_if_the_disk_is_full)
{
    struct world world = make_world(LOG_SYNC_NO);
    struct log_stats stats;

    outrun_disk(&world);
    cr_assert(log_snapshot(world.log) == ERR_OK);
    world.disk->errors[LOG_TASK_MAKE] = ENOSPC;
    (void)work(&world);
    log_stats(world.log, &stats);
    cr_expect(not(stats.is_snapshotting));
    cr_expect(stats.snapshots == 0 && stats.snapshot_error == ENOSPC);
    drop_world(&world);
}

CASE(log, writers_wait_while_they_are_ahead_of_a_snapshots_rewrite)
{
    struct world world = make_growing_world();

    write_mebibytes(&world, 9, 1);
    log_pace_writers(world.log, true, 0);
    cr_expect(log_delays_writes(world.log));
    log_pace_writers(world.log, true, MIB);
    cr_expect(not(log_delays_writes(world.log)));
    drop_world(&world);
}

CASE(log, a_discarded_log_closes_without_a_sync)
{
    struct world world = make_world(LOG_SYNC_NO);

    (void)say(&world, 1, SEGMENT / 2);
    (void)say(&world, 2, SEGMENT / 2);
    log_discard(world.log);
    log_close(world.log);
    cr_expect(work(&world) == INT64_MAX);
    cr_expect(world.disk->done[LOG_TASK_SYNC] == 0 && world.disk->count == 0);
    drop_world(&world);
}

CASE(log, a_log_that_lacks_something_makes_no_snapshot)
{
    struct world world = make_world(LOG_SYNC_ALWAYS);
    struct log_stats stats;

    (void)say(&world, 1, 10);
    cr_assert(log_snapshot(world.log) == ERR_OK);
    world.disk->errors[LOG_TASK_SYNC] = EIO;
    (void)work(&world);
    world.disk->errors[LOG_TASK_SYNC] = 0;
    (void)work(&world);
    log_stats(world.log, &stats);
    cr_expect(stats.snapshots == 0 && stats.snapshot_error == EIO);
    cr_expect(log_snapshot(world.log) == ERR_STATE);
    drop_world(&world);
}

/* They are made to look unwanted and huge, which any walk would report. */
CASE(log, routine_work_does_not_walk_the_closed_segments)
{
    enum { CLOSED = 50 };
    struct world world = make_world(LOG_SYNC_ALWAYS);
    struct segment saved[CLOSED];
    struct log_stats stats;
    uint64_t bytes = 0, position = 0;

    while (world.log->count < CLOSED + 12) {
        (void)say(&world, 1, SEGMENT / 4);
        (void)work(&world);
    }
    for (uint32_t i = 0; i < CLOSED; i++) {
        saved[i] = *world.log->segments[i];
        world.log->segments[i]->state = UNWANTED;
        world.log->segments[i]->size = world.log->segments[i]->used = 1U << 30;
    }
    for (uint32_t i = 0; i < 10; i++) {
        position = say(&world, 1, SEGMENT / 4);
        (void)work(&world);
    }
    log_stats(world.log, &stats);
    log_note_free(world.log, 0, 0);
    cr_assert(stats.first_id == saved[0].id);
    for (uint32_t i = 0; i < world.log->count; i++)
        bytes += i < CLOSED ? saved[i].used : world.log->segments[i]->used;
    cr_expect(log_synced(world.log) >= position && stats.bytes == bytes);
    cr_expect(stats.file_bytes <= (uint64_t)stats.segments * SEGMENT &&
              log_disk_bytes(world.log) == stats.file_bytes);
    drop_world(&world);
}
