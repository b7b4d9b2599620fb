/* Entries and checkpoints of replica sets. See also sim/swarms/set_log_swarm.c.
 */
#include "base/err.h"
#include "storage/log/inside.h"
#include "storage/log/order.h"
#include "storage/persist/inspect.h"
#include "storage/persist/journal.h"
#include "storage/persist/set_format.h"
#include "support/case.h"
#include "support/set_bed.h"
#include "unit/bus/golden.h"
#include "unit/store/make.h"

#include <errno.h>
#include <stdio.h>

enum { SEGMENT = 16 * 1024, SET = 7 };

static struct logged_set *
begin(struct set_bed *bed)
{
    *bed = (struct set_bed){
        .disk = disk_new(1), .segment_bytes = SEGMENT, .policy = LOG_SYNC_NO};
    set_bed_start(bed);
    set_bed_sync(bed);
    return set_log_open(bed->sets, SET);
}

static void
end(struct set_bed *bed)
{
    set_bed_end(bed);
    disk_free(bed->disk);
}

/* All that the kernel has is kept, so that a test can choose what is not. */
static const struct recovered_set *
restart(struct set_bed *bed, bool has_rebooted)
{
    set_bed_crash(bed, false);
    bed->reboots += has_rebooted;
    set_bed_end(bed);
    set_bed_start(bed);
    set_bed_sync(bed);
    return set_recovery_find(&bed->recovery, SET);
}

static struct store_key
key_of(struct set_bed *bed, uint64_t n, char name[24])
{
    (void)snprintf(name, 24, "key%u", (unsigned)n);
    return make_key(bed->store, 0, name);
}

static void
put(struct set_bed *bed, uint64_t n, struct bytes value)
{
    char name[24];
    struct store_key key = key_of(bed, n, name);

    cr_assert(store_put_plain(bed->store, &key, value, WALL) == ERR_OK);
}

static bool
has(struct set_bed *bed, uint64_t n)
{
    char name[24];
    struct store_key key = key_of(bed, n, name);

    return store_get(bed->store, &key, STORE_NO_TOUCH, WALL) != NULL;
}

/* Entry `index` sets the key of that number, and has a header of `size`. */
static bool
append(struct set_bed *bed, struct logged_set *set, uint64_t index, size_t size)
{
    static char header[4 * SEGMENT];

    memset(header, 'h', size);
    set_log_begin_step(bed->sets);
    put(bed, index, BYTES_LIT("value"));
    set_log_append(set, (struct position){1, index}, bytes_of(header, size));
    set_log_end_step(bed->sets);
    return log_is_covered(bed->log);
}

static struct disk_file *
file_at(struct set_bed *bed, uint64_t place)
{
    struct disk_file *file = bed->disk->files;

    while (file->id != place >> 32)
        file++;
    return file;
}

/* Append entries 1 to 9, and return the place of entry 8. */
static uint64_t
append_nine(struct set_bed *bed, struct logged_set *set)
{
    uint64_t index, place = 0;

    for (index = 1; index <= 9; index++) {
        if (index == 8) place = log_here(bed->log);
        cr_assert(append(bed, set, index, 10));
    }
    return place;
}

static void
erase_frame(struct set_bed *bed, uint64_t place)
{
    memset(file_at(bed, place)->memory + (uint32_t)place, 0, LOG_FRAME_BYTES);
}

CASE(set_log, recovery_gives_the_last_checkpoint_and_the_headers_after_it)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    const struct recovered_set *found;
    struct wire_reader entries;
    struct position position;
    struct bytes header;

    (void)set_log_checkpoint(set, (struct position){0}, BYTES_LIT("old"));
    cr_assert(append(&bed, set, 1, 3));
    (void)set_log_checkpoint(set, (struct position){1, 50}, BYTES_LIT("new"));
    cr_assert(append(&bed, set, 51, 0));
    set_log_append(set, (struct position){2, 52}, BYTES_LIT("e"));
    found = restart(&bed, false);
    cr_assert(found->loss == LOG_LOSS_NONE && found->checkpoint.index == 50);
    cr_expect(bytes_equal(buf_bytes(&found->blob), BYTES_LIT("new")));
    entries = wire_reader(buf_bytes(&found->entries));
    cr_assert(set_recovery_next_entry(&entries, &position, &header));
    cr_expect(position.index == 51 && header.size == 0);
    cr_assert(set_recovery_next_entry(&entries, &position, &header));
    cr_expect(position_equal(position, (struct position){2, 52}));
    cr_expect(position_equal(position, found->position));
    cr_expect(bytes_equal(header, BYTES_LIT("e")));
    cr_expect(not(set_recovery_next_entry(&entries, &position, &header)));
    cr_expect(has(&bed, 1) && has(&bed, 51));
    end(&bed);
}

CASE(set_log, a_checkpoint_is_synced_whatever_the_policy)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    struct set_synced synced;
    uint64_t number;

    cr_assert(append(&bed, set, 1, 0));
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_expect(set_log_take_synced(bed.sets, &synced, 1) == 0);
    number = set_log_checkpoint(set, (struct position){1, 1}, BYTES_LIT("b"));
    cr_expect(set_log_take_synced(bed.sets, &synced, 1) == 0);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_assert(append(&bed, set, 2, 0));
    cr_assert(set_log_take_synced(bed.sets, &synced, 1) == 1);
    cr_expect(synced.id == SET && synced.position.index == 1);
    cr_expect(synced.checkpoint == number);
    cr_expect(set_log_take_synced(bed.sets, &synced, 1) == 0);
    end(&bed);
}

CASE(set_log, an_entry_behind_a_gap_never_returns)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    const struct recovered_set *found;

    erase_frame(&bed, append_nine(&bed, set));
    found = restart(&bed, true);
    cr_expect(found->position.index == 7 && found->loss == LOG_LOSS_UNSYNCED);
    cr_expect(has(&bed, 7) && !has(&bed, 8) && !has(&bed, 9));

    /* the old entry 9 would fit behind a new entry 8 */
    cr_assert(append(&bed, found->logged, 8, 0));
    found = restart(&bed, false);
    cr_expect(found->position.index == 8 && has(&bed, 8) && !has(&bed, 9));
    cr_expect(found->loss == LOG_LOSS_UNSYNCED);

    (void)set_log_checkpoint(found->logged, found->position, BYTES_LIT(""));
    found = restart(&bed, false);
    cr_expect(found->loss == LOG_LOSS_NONE && !has(&bed, 9));
    end(&bed);
}

CASE(set_log, a_gap_in_synced_frames_is_damage_and_cuts_nothing)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    uint64_t place = append_nine(&bed, set);
    const struct recovered_set *found;

    set_bed_sync(&bed);
    (void)set_log_checkpoint(set, (struct position){1, 9}, BYTES_LIT("kept"));
    set_bed_sync(&bed);
    file_at(&bed, place)->memory[(uint32_t)place + 30] ^= 1;
    found = restart(&bed, true);
    cr_expect(found->loss == LOG_LOSS_DAMAGE && found->has_checkpoint);
    cr_expect(has(&bed, 9) && !has(&bed, 8));
    end(&bed);
}

CASE(set_log, a_gap_without_a_reboot_is_damage)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);

    erase_frame(&bed, append_nine(&bed, set));
    cr_expect(restart(&bed, false)->loss == LOG_LOSS_DAMAGE);
    end(&bed);
}

CASE(set_log, a_segment_that_is_lost_whole_is_a_gap)
{
    uint64_t lost;

    for (lost = 1; lost <= 2; lost++) {
        struct set_bed bed;
        struct logged_set *set = begin(&bed);
        uint64_t index;

        /* two spare segments are ready, and each takes one of these */
        for (index = 1; index <= 3; index++) {
            (void)append(&bed, set, index, SEGMENT / 2);
            cr_assert(log_here(bed.log) >> 32 == index);
        }
        memset(file_at(&bed, log_place(lost, 0))->memory, 0, SEGMENT);
        (void)restart(&bed, true);
        cr_expect(has(&bed, 1) == (lost == 2) && !has(&bed, 3));
        cr_expect(bed.recovery.loss == LOG_LOSS_UNSYNCED);
        end(&bed);
    }
}

CASE(set_log, a_reboot_loses_nothing_after_an_orderly_stop)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);

    cr_assert(append(&bed, set, 1, 0));
    log_close(bed.log);
    set_bed_sync(&bed);
    cr_expect(restart(&bed, true)->loss == LOG_LOSS_NONE);
    cr_expect(restart(&bed, true)->loss == LOG_LOSS_UNSYNCED);
    end(&bed);
}

CASE(set_log, an_entry_missed_on_a_full_disk_is_reported_after_a_kill)
{
    uint64_t left;

    /* with and without space for another frame */
    for (left = 0; left <= 100; left += 100) {
        static const char zeros[SEGMENT];
        struct set_bed bed;
        struct logged_set *set = begin(&bed);
        struct log_frame pad = {.kind = LOG_KIND_PAD};
        const struct recovered_set *found;

        while (log_switch_segment(bed.log) != 0) {
        }
        cr_assert(append(&bed, set, 1, SEGMENT - 1000));
        pad.payload = bytes_of(zeros, SEGMENT - (uint32_t)log_here(bed.log) -
                                          2 * LOG_FRAME_BYTES - left);
        cr_assert(log_append(bed.log, &pad, NULL, 0) != 0);
        cr_expect(not(append(&bed, set, 2, 200)));
        found = restart(&bed, false);
        cr_expect(found->position.index == 1);
        cr_expect(found->loss == LOG_LOSS_UNSYNCED);
        end(&bed);
    }
}

CASE(set_log, the_largest_frame_that_has_room_is_not_missed)
{
    static const char zeros[SEGMENT];
    struct log_frame pad = {.kind = LOG_KIND_PAD, .payload = {zeros, SEGMENT}};
    struct set_bed bed;

    (void)begin(&bed);
    while (log_switch_segment(bed.log) != 0) {
    }
    while (!log_has_room(bed.log, pad.payload.size))
        pad.payload.size--;
    cr_expect(log_append(bed.log, &pad, NULL, 0) != 0);
    end(&bed);
}

CASE(set_log, a_missed_record_holds_syncs_until_a_checkpoint_replaces_it)
{
    static const char header[2 * SEGMENT];
    const struct position first = {1, 1};
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    struct set_synced synced;
    uint64_t id;

    set_log_append(set, first, bytes_of(header, sizeof(header)));
    cr_assert(not(log_is_covered(bed.log)));
    set_bed_sync(&bed);
    cr_assert(log_take_missed(bed.log) == LOG_NO_SLOT);
    set_bed_sync(&bed);
    cr_expect(set_log_take_synced(bed.sets, &synced, 1) == 0);
    cr_assert(set_log_wanted(bed.sets, 0, &id, 1) == 1 && id == SET);
    (void)set_log_checkpoint(set, first, BYTES_LIT(""));
    cr_assert(log_take_missed(bed.log) == LOG_NO_SLOT);
    set_bed_sync(&bed);
    cr_assert(set_log_take_synced(bed.sets, &synced, 1) == 1);
    cr_expect(position_equal(synced.position, first));
    cr_expect(restart(&bed, false)->loss == LOG_LOSS_NONE);
    end(&bed);
}

CASE(set_log, a_rewrite_does_not_end_a_failed_sync_while_a_frame_is_missing)
{
    static const char header[2 * SEGMENT];
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    uint64_t synced = log_synced(bed.log);

    cr_assert(append(&bed, set, 1, 0));
    bed.disk->errors[LOG_TASK_SYNC] = EIO;
    set_bed_sync(&bed);
    bed.disk->errors[LOG_TASK_SYNC] = 0;
    while (log_rewrite_begin(bed.log) == 0)
        set_bed_sync(&bed);
    set_log_append(set, (struct position){1, 2},
                   bytes_of(header, sizeof(header)));
    cr_assert(not(log_is_covered(bed.log)));
    (void)set_log_checkpoint(set, (struct position){1, 2}, BYTES_LIT(""));
    log_rewrite_end(bed.log);
    set_bed_sync(&bed);
    cr_expect(log_synced(bed.log) == synced);
    cr_assert(log_take_missed(bed.log) == LOG_NO_SLOT);
    set_bed_sync(&bed);
    cr_expect(log_is_complete(bed.log));
    end(&bed);
}

CASE(set_log, a_log_that_was_not_ordered_is_kept_past_its_gaps)
{
    struct set_bed bed = {.disk = disk_new(1), .segment_bytes = SEGMENT};
    uint64_t place;

    bed.store = make_store(SET_BED_SLOTS, true);
    bed.log = disk_log(bed.disk, SEGMENT, LOG_SYNC_NO);
    set_bed_sync(&bed);
    journal_attach(bed.store, bed.log);
    place = log_here(bed.log);
    put(&bed, 100, BYTES_LIT("lost"));
    put(&bed, 101, BYTES_LIT("kept"));
    erase_frame(&bed, place);
    cr_assert(restart(&bed, true) == NULL);
    cr_assert(append(&bed, set_log_open(bed.sets, SET), 1, 0));
    cr_expect(restart(&bed, false)->loss == LOG_LOSS_NONE);
    cr_expect(has(&bed, 101) && !has(&bed, 100) && has(&bed, 1));
    end(&bed);
}

CASE(set_log, a_forgotten_set_is_neither_recovered_nor_asked)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    uint64_t id;

    (void)set_log_checkpoint(set, (struct position){1, 5}, BYTES_LIT("b"));
    cr_expect(set_log_wanted(bed.sets, 1, &id, 1) == 0);
    cr_expect(set_log_wanted(bed.sets, 2, &id, 1) == 1);
    cr_assert(set_log_forget(set));
    cr_expect(set_log_wanted(bed.sets, 2, &id, 1) == 0);
    cr_expect(restart(&bed, false) == NULL);
    end(&bed);
}

CASE(set_log, idle_sets_write_nothing_and_take_little_memory)
{
    enum { SETS = 5000 };
    struct set_synced synced[64];
    struct set_bed bed;
    uint64_t id, position, bytes;
    uint32_t count = 0, more;

    (void)begin(&bed);
    bed.segment_bytes = 1024 * 1024;
    (void)restart(&bed, false);
    bytes = mem_live_bytes();
    for (id = SETS; id > 0; id--) {
        (void)set_log_checkpoint(set_log_open(bed.sets, id),
                                 (struct position){1, id}, BYTES_LIT("b"));
    }
    set_bed_sync(&bed);
    while ((more = set_log_take_synced(bed.sets, synced, 64)) > 0)
        count += more;
    cr_expect(count == SETS);
    cr_expect(mem_live_bytes() - bytes < SETS * 160);
    position = log_position(bed.log);
    set_bed_sync(&bed);
    cr_expect(log_position(bed.log) == position);
    (void)restart(&bed, false);
    for (id = 1; id <= SETS; id++)
        cr_assert(set_recovery_find(&bed.recovery, id)->position.index == id);
    end(&bed);
}

static void
count_summary(void *self, const struct frame_summary *summary)
{
    (void)summary;
    ++*(uint32_t *)self;
}

static void
inspect(void *self, const struct log_reader *reader,
        const struct log_frame *frame)
{
    (void)reader;
    cr_expect(inspect_frame(frame, count_summary, self));
}

CASE(set_log, the_format_is_stable_and_can_be_inspected)
{
    struct set_bed bed = {.disk = disk_new(1),
                          .segment_bytes = SEGMENT,
                          .policy = LOG_SYNC_ALWAYS};
    struct logged_set *set;
    struct disk_found found;
    uint32_t summaries = 0;

    set_bed_start(&bed);
    set_bed_sync(&bed);
    set = set_log_open(bed.sets, SET);
    (void)set_log_checkpoint(set, (struct position){2, 300}, BYTES_LIT("blob"));
    set_log_append(set, (struct position){2, 301}, BYTES_LIT("header"));
    cr_assert(set_log_forget(set));
    log_close(bed.log);
    set_bed_sync(&bed);
    disk_read(bed.disk, &found, inspect, &summaries);
    cr_expect(summaries == 3);
    cr_expect(golden_is("log-ordered", bytes_of(bed.disk->files[0].memory,
                                                bed.disk->files[0].bytes)));
    end(&bed);
}

/* A step that sets the key of that number, outside of any group. */
static void
begin_step(struct set_bed *bed, struct logged_set *set, uint64_t index)
{
    set_log_begin_step(bed->sets);
    put(bed, index, BYTES_LIT("value"));
    set_log_append(set, (struct position){1, index}, BYTES_LIT("h"));
}

CASE(set_log, an_open_step_is_neither_synced_nor_recovered)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    const struct recovered_set *found;
    struct set_synced synced;

    begin_step(&bed, set, 1);
    set_log_end_step(bed.sets);
    begin_step(&bed, set, 2);
    set_bed_sync(&bed);
    set_bed_sync(&bed);
    cr_assert(set_log_take_synced(bed.sets, &synced, 1) == 1);
    cr_expect(synced.position.index == 1);
    for (uint32_t i = 0; i < 2; i++) {
        found = restart(&bed, false);
        cr_expect(found->position.index == 1 && found->loss == LOG_LOSS_NONE);
        cr_expect(has(&bed, 1) && !has(&bed, 2));
    }
    end(&bed);
}

CASE(set_log, a_gap_takes_its_whole_step_with_it)
{
    struct set_bed bed;
    struct logged_set *set = begin(&bed);
    const struct recovered_set *found;
    uint64_t place;

    begin_step(&bed, set, 1);
    set_log_end_step(bed.sets);
    begin_step(&bed, set, 2);
    place = log_here(bed.log);
    put(&bed, 3, BYTES_LIT("value"));
    set_log_end_step(bed.sets);
    erase_frame(&bed, place);
    found = restart(&bed, true);
    cr_expect(found->position.index == 1 && found->loss == LOG_LOSS_UNSYNCED);
    cr_expect(has(&bed, 1) && !has(&bed, 2));
    end(&bed);
}
