/*
 * A store with a log on a simulated disk, random changes to it, and a
 * comparison with what its log gives back.
 */
#ifndef UNIT_PERSIST_JOURNAL_WORLD_H
#define UNIT_PERSIST_JOURNAL_WORLD_H

#include "base/buf.h"
#include "base/err.h"
#include "base/memory.h"
#include "ring/slot.h"
#include "storage/log/inside.h"
#include "storage/persist/compaction.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/footer.h"
#include "storage/persist/inspect.h"
#include "storage/persist/journal.h"
#include "storage/persist/recovery.h"
#include "storage/persist/rewrite.h"
#include "storage/persist/thinning.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/overwrite.h"
#include "support/case.h"
#include "support/disk.h"
#include "support/scaled.h"
#include "unit/bus/golden.h"
#include "unit/store/collections.h"

#include <errno.h>
#include <stdio.h>

enum {
    SEGMENT = 64 * 1024,
    SLOTS = 8,
    NAMES = 150,
    NAMES_OF_TAG = 3000, /* as many tables hold */
    STEPS = SCALED(30000, 5000),
    VALUE_MAX = 3000,
    GROUP_KEYS = 4,
};

enum kind {
    ALONE = 0,
    RING = 1,
    SIBLINGS = 2,
    ONE_TAG = 4,    /* all keys in one slot */
    NO_TROUBLE = 8, /* the disk has room, and nothing expires */
    TIER = 16,      /* values leave memory for the disk */
    COLLECTIONS = 32,
    THINS = 64,
};

struct world {
    uint32_t kind, names;
    struct rng rng;
    int64_t wall_ms, now_ms;
    struct store *store, *other; /* another node's, in a ring */
    struct disk *disk;
    struct log *log;
    struct compaction clean;
    bool is_cleaning;
    struct log_rewrite lacking;
    bool has_missed;
    uint64_t sent_away, evictions, cleaned, rewritten, missed, footers;
    uint64_t found_away; /* when it was read back */
};

uint32_t world_roll(struct world *world, uint32_t n);
struct store_key world_any_key(struct world *world, struct store *store,
                               char name[400]);
void world_change(struct world *world);
size_t world_read_log(void *self, uint64_t place, char *out, size_t size);
void world_clean(struct world *world);
bool world_write_missed(struct world *world);
void world_look_after(struct world *world);
struct store *world_make_like(struct world *world);
void world_load_part(struct world *world, struct store *store, uint32_t part,
                     uint32_t parts);
void world_tidy(struct world *world, struct store *store);
void world_compare(struct world *world, struct store *store);
void world_read_back(struct world *world);
void world_begin(struct world *world, uint32_t kind);
void world_end(struct world *world);
size_t read_nothing(void *self, uint64_t place, char *out, size_t size);

#endif
