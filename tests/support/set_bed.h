/*
 * set_bed.h - a store, an ordered log and its replica sets on a simulated disk,
 * which can crash and recover.
 */
#ifndef SUPPORT_SET_BED_H
#define SUPPORT_SET_BED_H

#include "storage/log/order.h"
#include "storage/persist/set_log.h"
#include "storage/store/store.h"
#include "support/disk.h"

enum { SET_BED_SLOTS = 8 };

#define SET_BED_WALL_MS INT64_C(1790000000000)

/* Start with zeros in all but the first fields. */
struct set_bed {
    struct disk *disk; /* borrowed */
    uint32_t segment_bytes;
    enum log_policy policy;
    bool is_ring, is_shared;
    /* Planted bugs: replay past the cut, and do not record it. */
    bool ignores_cut, forgets_cut;

    uint64_t reboots, unknown_frames;
    int64_t now_ms;
    struct store *store;
    struct log *log;
    struct set_log *sets;
    struct set_recovery recovery;
};

/* Recover from the disk and open a new log, whose tasks have not run yet. */
void set_bed_start(struct set_bed *bed);
/* Run the log's tasks until all that was appended is synced, if it can be. */
void set_bed_sync(struct set_bed *bed);
/* Fix what the disk keeps. Later writes have no effect. */
void set_bed_crash(struct set_bed *bed, bool has_lost_power);
/* Free what set_bed_start() has made. */
void set_bed_end(struct set_bed *bed);

#endif
