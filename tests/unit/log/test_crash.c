/*
 * Random lives of a log on a disk that fills up, fails and loses power: slots
 * with a number each, of which the last frame says what it is. What was synced
 * when a life ended is there in the next one.
 */
#include "base/err.h"
#include "base/memory.h"
#include "support/case.h"
#include "support/disk.h"
#include "support/scaled.h"

#include <errno.h>
#include <stdio.h>

enum {
    SEGMENT = 32 * 1024,
    SLOTS = 100,
    LIVES = SCALED(3000, 300),
    STEPS_MOST = 600,
    SIZE_MOST = 50000,
    HISTORY = 64 * 1024,
};

struct write {
    uint16_t slot;
    uint64_t number, position;
};

struct world {
    struct rng rng;
    struct disk *disk;
    struct log *log;
    int64_t now_ms;
    enum log_policy policy;
    struct log_task task;    /* being carried out; WAIT: none */
    uint64_t numbers[SLOTS]; /* in memory */
    uint64_t found[SLOTS];   /* on disk when this life began */
    struct write *writes;    /* of this life */
    uint32_t write_count;
    uint32_t rewrite_slot; /* the next; SLOTS: none is under way */
    bool has_failed_sync;
    uint32_t snapshots;
};

static uint32_t
roll(struct world *world, uint32_t n)
{
    return (uint32_t)rng_below(&world->rng, n);
}

static void
append(struct world *world, uint16_t slot)
{
    size_t size = 8 + roll(world, roll(world, 100) == 0 ? SIZE_MOST : 300);
    char *payload = mem_must_zero(size);
    const struct log_frame frame = {.slot = slot,
                                    .kind = LOG_KIND_FREE,
                                    .payload = bytes_of(payload, size)};

    memcpy(payload, &world->numbers[slot], 8);
    log_append(world->log, &frame, &slot, 1);
    mem_free(payload);
}

static void
write_one(struct world *world)
{
    struct write *write = &world->writes[world->write_count++];
    uint16_t slot = (uint16_t)roll(world, SLOTS);

    cr_assert(world->write_count < HISTORY);
    world->numbers[slot]++;
    append(world, slot);
    *write =
        (struct write){slot, world->numbers[slot], log_position(world->log)};
}

static void
begin_task(struct world *world)
{
    log_next(world->log, world->now_ms, &world->task);
}

static void
end_task(struct world *world)
{
    int error = disk_carry_out(world->disk, &world->task);

    if (world->task.kind == LOG_TASK_SYNC && error != 0)
        world->has_failed_sync = true;
    log_done(world->log, &world->task, error, world->now_ms);
    world->task.kind = LOG_TASK_WAIT;
}

static void
write_anew(struct world *world)
{
    uint32_t missed = log_take_missed(world->log), i;

    if (missed != LOG_NO_SLOT) append(world, (uint16_t)missed);
    if (world->rewrite_slot == SLOTS) {
        if (!log_needs_rewrite(world->log) && roll(world, 20) != 0) return;
        if (log_rewrite_begin(world->log) > 0) world->rewrite_slot = 0;
        return;
    }
    for (i = 0; i < 10; i++)
        append(world, (uint16_t)world->rewrite_slot++);
    if (world->rewrite_slot == SLOTS) log_rewrite_end(world->log);
}

static void
trouble(struct world *world)
{
    static const enum log_task_kind kinds[] = {LOG_TASK_MAKE, LOG_TASK_SYNC,
                                               LOG_TASK_REMOVE, LOG_TASK_LINK};
    enum log_task_kind kind = kinds[roll(world, ARRAY_LEN(kinds))];

    world->disk->errors[kind] = roll(world, 4) == 0 ? EIO : 0;
    if (roll(world, 5) == 0 && log_snapshot(world->log) == ERR_OK)
        world->snapshots++;
}

static void
step(struct world *world)
{
    switch (roll(world, 8)) {
    case 0:
    case 1:
    case 2: write_one(world); break;
    case 3:
    case 4:
    case 5:
        if (world->task.kind == LOG_TASK_WAIT) {
            begin_task(world);
        } else {
            end_task(world);
        }
        break;
    case 6: write_anew(world); break;
    default:
        world->now_ms += roll(world, 400);
        if (roll(world, 10) == 0) trouble(world);
    }
}

static void
note(void *self, const struct log_reader *reader, const struct log_frame *frame)
{
    uint64_t *found = self;

    (void)reader;
    cr_assert(frame->slot < SLOTS && frame->payload.size >= 8);
    memcpy(&found[frame->slot], frame->payload.data, 8);
}

/* What is on disk is nothing that never was, and nothing older than what was
 * there for good. */
static void
check(struct world *world, uint64_t synced)
{
    uint64_t found[SLOTS] = {0};
    struct disk_found all;
    uint32_t i;

    disk_read(world->disk, &all, note, found);
    cr_assert(all.refused == 0);
    for (i = 0; i < SLOTS; i++) {
        cr_assert(found[i] <= world->numbers[i]);
        cr_assert(found[i] >= world->found[i], "slot %u: %lu, before %lu", i,
                  found[i], world->found[i]);
    }
    for (i = 0; i < world->write_count; i++) {
        const struct write *write = &world->writes[i];

        if (write->position > synced) continue;
        cr_assert(found[write->slot] >= write->number,
                  "slot %u is %lu, synced was %lu", write->slot,
                  found[write->slot], write->number);
    }
    memcpy(world->found, found, sizeof(found));
    memcpy(world->numbers, found, sizeof(found));
}

/* A process that ends leaves all it has written, whatever the policy. */
static void
check_killed(const struct world *world, const uint64_t *numbers)
{
    struct log_stats stats;
    uint32_t i;

    log_stats(world->log, &stats);
    if (world->has_failed_sync || stats.missed > 0) return;
    for (i = 0; i < SLOTS; i++)
        cr_assert(world->found[i] == numbers[i]);
}

static void
live(struct world *world)
{
    uint32_t steps = roll(world, STEPS_MOST), i;
    bool has_lost_power = roll(world, 3) != 0;
    uint64_t numbers[SLOTS], synced;

    world->policy = (enum log_policy)roll(world, 3);
    world->log = disk_log(world->disk, SEGMENT, world->policy);
    world->disk->room_bytes = roll(world, 4) == 0 ? 20 * SEGMENT : 0;
    memset(world->disk->errors, 0, sizeof(world->disk->errors));
    world->rewrite_slot = SLOTS;
    world->write_count = 0;
    world->task.kind = LOG_TASK_WAIT;
    world->has_failed_sync = false;
    for (i = 0; i < steps; i++)
        step(world);
    synced = log_synced(world->log);
    memcpy(numbers, world->numbers, sizeof(numbers));
    disk_crash(world->disk, has_lost_power);
    check(world, synced);
    if (!has_lost_power) check_killed(world, numbers);
    log_free(world->log);
}

CASE(crash, what_was_synced_is_there_in_the_next_life)
{
    struct world *world = mem_must_zero(sizeof(*world));
    uint32_t i;

    world->rng.state = 1;
    world->now_ms = 10000;
    world->disk = disk_new(2);
    world->writes = mem_must(HISTORY * sizeof(struct write));
    for (i = 0; i < LIVES; i++) {
        live(world);
        /* Each life reads the whole disk. */
        if (world->disk->count > (is_full_run() ? 500U : 100U)) {
            disk_free(world->disk);
            world->disk = disk_new(i);
            memset(world->found, 0, sizeof(world->found));
            memset(world->numbers, 0, sizeof(world->numbers));
        }
    }
    disk_free(world->disk);
    mem_free(world->writes);
    mem_free(world);
}
