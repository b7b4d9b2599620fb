/* A store whose values may lie in a log on a disk in memory. */
#ifndef UNIT_PERSIST_TIER_BED_H
#define UNIT_PERSIST_TIER_BED_H

#include "base/err.h"
#include "base/memory.h"
#include "storage/persist/compaction.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/journal.h"
#include "storage/persist/rewrite.h"
#include "storage/store/compression/compression.h"
#include "storage/store/lookup.h"
#include "support/disk.h"

enum { BED_SEGMENT = 128 * 1024, BED_HEADS = 2 * MAPPED_HEAP_GROWTH };

struct bed {
    struct store *store; /* borrowed */
    struct disk *disk;
    struct log *log;
    int64_t now_ms;
    struct compaction clean;
    bool is_cleaning;
    uint32_t cleaned;        /* segments */
    bool evicts_disk_values; /* compaction's */
    uint32_t reads;
    char *heads; /* owned */
    uint32_t heads_grown;
    bool is_lost;      /* reading gives nothing */
    uint32_t flips_at; /* > 0: this byte of what is read is another */
};

static inline size_t
bed_read(void *self, uint64_t place, char *out, size_t size)
{
    struct bed *bed = self;
    uint64_t at = place & UINT32_MAX;
    uint32_t i;

    bed->reads++;
    for (i = 0; i < bed->disk->count && !bed->is_lost; i++) {
        const struct disk_file *file = &bed->disk->files[i];

        if (file->id != place >> 32 || at >= file->bytes) continue;
        size = min_u64(size, file->bytes - at);
        memcpy(out, file->memory + at, size);
        if (bed->flips_at > 0 && bed->flips_at < size) out[bed->flips_at] ^= 1;
        return size;
    }
    return 0;
}

static inline bool
bed_grow_heads(void *self)
{
    struct bed *bed = self;

    return ++bed->heads_grown <= BED_HEADS / MAPPED_HEAP_GROWTH;
}

static inline struct disk_tier_io
bed_io(struct bed *bed)
{
    return (struct disk_tier_io){
        .read = bed_read,
        .self = bed,
        .heads = {bed->heads, bed_grow_heads, bed},
    };
}

static inline void
bed_begin(struct bed *bed, struct store *store)
{
    struct disk_tier_io tier;

    *bed = (struct bed){.store = store, .disk = disk_new(1), .now_ms = 100000};
    bed->heads = mem_must_zero(BED_HEADS);
    tier = bed_io(bed);
    bed->log = disk_log(bed->disk, BED_SEGMENT, LOG_SYNC_EVERYSEC);
    (void)disk_work(bed->disk, bed->log, bed->now_ms);
    journal_attach(store, bed->log);
    disk_tier_attach(store, &tier);
    store->is_tier_spent = true; /* so that headers leave memory too */
}

/* What found no room in the log is written again. */
static inline void
bed_write_missed(struct bed *bed)
{
    uint32_t slot = log_take_missed(bed->log);
    struct log_rewrite rewrite = {.slot = slot, .is_alone = true};

    if (slot != LOG_NO_SLOT)
        (void)rewrite_step(bed->store, &rewrite, UINT64_MAX);
}

/* The disk's work, and every segment is cleaned in its turn. */
static inline void
bed_work(struct bed *bed)
{
    struct bytes segment;

    bed->now_ms += 10;
    (void)disk_work(bed->disk, bed->log, bed->now_ms);
    bed_write_missed(bed);
    if (!bed->is_cleaning) {
        if (log_clean_begin(bed->log) != ERR_OK) return;
        bed->is_cleaning = true;
        bed->clean = (struct compaction){0};
        (void)disk_work(bed->disk, bed->log, bed->now_ms);
    }
    bed->clean.evicts_disk_values = bed->evicts_disk_values;
    if (!log_clean_bytes(bed->log, &segment, &bed->clean.must_end) ||
        !compaction_step(bed->store, &bed->clean, segment, 20000)) {
        return;
    }
    log_clean_end(bed->log, !bed->clean.is_damaged);
    bed->is_cleaning = false;
    bed->cleaned++;
}

/* The key's value leaves memory; false: it has none, or it can't. */
static inline bool
bed_send_away(struct bed *bed, const struct store_key *key)
{
    struct found found = lookup_key(bed->store, key);

    if (found.place.bucket == NULL) return false;
    if (object_is_external(place_object(found.place))) return true;
    return disk_tier_spill(bed->store, &found);
}

/* Its value is packed; false: it has none, or that is not worth it. */
static inline bool
bed_pack(struct bed *bed, const struct store_key *key)
{
    struct found found = lookup_key(bed->store, key);

    if (found.place.bucket == NULL) return false;
    if (!object_is_readable(place_object(found.place))) return false;
    return compression_compress(bed->store, &found);
}

/* After the store's own end. */
static inline void
bed_end(struct bed *bed)
{
    log_free(bed->log);
    disk_free(bed->disk);
    mem_free(bed->heads);
}

#endif
