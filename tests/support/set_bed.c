#include "support/set_bed.h"

#include "base/err.h"
#include "storage/log/summary.h"
#include "storage/persist/journal.h"
#include "storage/persist/recovery.h"

struct replay {
    struct set_bed *bed;
    struct recovery parts[2]; /* as on two threads */
};

static void
replay_frame(void *self, const struct log_reader *reader,
             const struct log_frame *frame)
{
    struct replay *replay = self;
    struct store *store = replay->bed->store;
    uint32_t i;

    if (!set_recovery_read(&replay->bed->recovery, reader, frame)) return;
    for (i = 0; i < ARRAY_LEN(replay->parts); i++) {
        if (recovery_wants(store, &replay->parts[i], frame))
            recovery_apply(store, &replay->parts[i], reader, frame,
                           SET_BED_WALL_MS);
    }
}

static void
scan_by_summary(struct log_prefix *prefix, const struct disk_file *file)
{
    const struct bytes segment = bytes_of(file->memory, file->bytes);
    struct log_summary summary = {0};
    struct log_reader reader;
    struct log_frame frame;
    bool is_hurt;
    bool is_whole = log_reader_init(&reader, segment, &is_hurt) == ERR_OK;

    while (is_whole && log_reader_next_any(&reader, &frame))
        is_whole = log_summary_add(&summary, &reader, &frame);
    if (is_whole && reader.is_ended) {
        log_prefix_scan_summary(prefix, file->id, segment,
                                buf_bytes(&summary.marks));
    } else {
        log_prefix_scan(prefix, file->id, segment);
    }
    log_summary_deinit(&summary);
}

/* The summaries of whole segments must lead to the same prefix. */
static void
check_summaries(const struct disk *disk, const struct log_prefix *expected)
{
    struct log_prefix prefix = {.boot = expected->boot};

    for (uint32_t i = 0; i < disk->count; i++)
        scan_by_summary(&prefix, &disk->files[i]);
    log_prefix_finish(&prefix);
    ASSERT(prefix.cut == expected->cut && prefix.base == expected->base);
    ASSERT(prefix.loss == expected->loss && prefix.synced == expected->synced);
    ASSERT(prefix.starts.used == expected->starts.used);
    log_prefix_deinit(&prefix);
}

static void
recover(struct set_bed *bed)
{
    struct replay replay = {bed, {{.parts = 2}, {.part = 1, .parts = 2}}};
    struct log_prefix *prefix = &bed->recovery.prefix;
    struct disk_found found;
    uint32_t i;

    bed->recovery = (struct set_recovery){.prefix.boot = bed->reboots + 1};
    for (i = 0; i < bed->disk->count; i++) {
        const struct disk_file *file = &bed->disk->files[i];

        log_prefix_scan(prefix, file->id, bytes_of(file->memory, file->bytes));
    }
    log_prefix_finish(prefix);
    check_summaries(bed->disk, prefix);
    if (bed->ignores_cut) prefix->cut = UINT64_MAX;
    disk_read(bed->disk, &found, replay_frame, &replay);
    set_recovery_finish(&bed->recovery);
    if (bed->forgets_cut) prefix->cut = UINT64_MAX;
    for (i = 0; i < ARRAY_LEN(replay.parts); i++) {
        bed->unknown_frames += replay.parts[i].unknown;
        recovery_deinit(&replay.parts[i]);
    }
}

void
set_bed_start(struct set_bed *bed)
{
    const struct store_config config = {.slot_count = SET_BED_SLOTS,
                                        .node = 1,
                                        .rng_seed = 1,
                                        .wall_ms = SET_BED_WALL_MS,
                                        .is_single = !bed->is_shared};

    bed->store = store_new(&config);
    if (bed->is_ring) store_join_ring(bed->store, 500);
    disk_start(bed->disk);
    recover(bed);
    bed->log = disk_log(bed->disk, bed->segment_bytes, bed->policy);
    bed->sets = set_log_new(bed->log, &bed->recovery);
    journal_attach(bed->store, bed->log);
}

void
set_bed_sync(struct set_bed *bed)
{
    bed->now_ms += 1000;
    log_force_sync(bed->log);
    (void)disk_work(bed->disk, bed->log, bed->now_ms);
}

void
set_bed_crash(struct set_bed *bed, bool has_lost_power)
{
    disk_crash(bed->disk, has_lost_power);
    bed->reboots += has_lost_power;
}

void
set_bed_end(struct set_bed *bed)
{
    journal_attach(bed->store, NULL);
    set_log_free(bed->sets);
    set_recovery_deinit(&bed->recovery);
    store_free(bed->store);
    log_free(bed->log);
}
