/*
 * Whatever is done to a store, reading its log back gives the same store: at
 * the end, by any number of threads, and at each moment before.
 */
#include "base/buf.h"
#include "base/err.h"
#include "base/memory.h"
#include "log/inside.h"
#include "persist/compaction.h"
#include "persist/disk_tier.h"
#include "persist/footer.h"
#include "persist/inspect.h"
#include "persist/journal.h"
#include "persist/recovery.h"
#include "persist/rewrite.h"
#include "ring/slot.h"
#include "store/lookup.h"
#include "store/observer.h"
#include "store/overwrite.h"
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

static uint32_t
roll(struct world *world, uint32_t n)
{
    return (uint32_t)rng_below(&world->rng, n);
}

/* ---- changes ---- */

static struct store_key
key_at(struct world *world, struct store *store, uint32_t db, uint32_t n,
       char name[400])
{
    (void)snprintf(name, 400, "%skey:%0*u", world->kind & ONE_TAG ? "{t}" : "",
                   n % 7 == 0 ? 300 : 1, n);
    return make_key(store, db, name);
}

static struct store_key
any_key(struct world *world, struct store *store, char name[400])
{
    return key_at(world, store, roll(world, 2), roll(world, world->names),
                  name);
}

static int64_t
soon(struct world *world)
{
    return world->wall_ms + 1 +
           (world->kind & NO_TROUBLE ? 100000000 : roll(world, 3000));
}

static void
put(struct world *world, struct store *store, const struct store_key *key)
{
    static char data[VALUE_MAX];
    struct store_write write = {.part_count = 1};
    size_t size = roll(world, 4) == 0 ? roll(world, VALUE_MAX) : 8;

    memset(data, '0' + (int)roll(world, 10), size);
    write.parts[0] = bytes_of(data, size);
    write.expire = (enum store_expire)roll(world, 3);
    write.expire_ms = soon(world);
    cr_assert(store_put(store, key, &write, world->wall_ms, NULL) == ERR_OK);
}

static void
edit(struct world *world, struct store *store, const struct store_key *key)
{
    char *value = NULL;

    cr_assert(store_edit(store, key, 1 + roll(world, 500), world->wall_ms,
                         &value) == ERR_OK);
    value[0] = 'e';
    store_edit_done(store, key);
}

static void
add(struct world *world, struct store *store, const struct store_key *key)
{
    struct object *object =
        store_get(store, key, STORE_NO_TOUCH, world->wall_ms);
    int64_t value;

    if (object != NULL && !object_int(object, &value)) return;
    cr_assert(store_add(store, key, roll(world, 9), world->wall_ms) == ERR_OK);
}

static void
expire(struct world *world, struct store *store, const struct store_key *key)
{
    if (store_get(store, key, STORE_NO_TOUCH, world->wall_ms) == NULL) return;
    cr_assert(store_set_expiry(store, key,
                               roll(world, 3) == 0 ? 0 : soon(world),
                               world->wall_ms) == ERR_OK);
}

static void
change_key(struct world *world, struct store *store,
           const struct store_key *key)
{
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH, world->wall_ms);
    uint32_t choice = roll(world, 8);

    if (object != NULL && object_is_collection(object)
            ? choice == 3 || choice == 4 || roll(world, 4) > 0
            : (world->kind & COLLECTIONS) && object == NULL && choice > 0) {
        size_t most = world->kind & NO_TROUBLE ? 700 : VALUE_MAX;

        change_collection(store, key, &world->rng,
                          key->hash % 16 == 0 ? most : 20, world->wall_ms);
        return;
    }
    switch (choice) {
    case 0:
    case 1:
    case 2: put(world, store, key); break;
    case 3: edit(world, store, key); break;
    case 4: add(world, store, key); break;
    case 5: expire(world, store, key); break;
    case 6: (void)store_delete(store, key, world->wall_ms); break;
    default: (void)store_get(store, key, STORE_TOUCH, world->wall_ms);
    }
}

/* Several keys at once, as MSET or EXEC. */
static void
change_group(struct world *world)
{
    char names[GROUP_KEYS][400];
    struct store_key keys[GROUP_KEYS];
    uint16_t slots[SLOTS];
    uint32_t count = 0, i, slot;

    for (i = 0; i < GROUP_KEYS; i++)
        keys[i] = any_key(world, world->store, names[i]);
    for (slot = 0; slot < SLOTS; slot++) {
        bool is_in = false;

        for (i = 0; i < GROUP_KEYS; i++)
            is_in = is_in || keys[i].slot == slot;
        if (is_in) slots[count++] = (uint16_t)slot;
    }
    journal_group_begin(world->store, slots, count);
    for (i = 0; i < GROUP_KEYS; i++)
        change_key(world, world->store, &keys[i]);
    if (roll(world, 20) == 0) change_key(world, world->store, &keys[0]);
    journal_group_end(world->store, slots, count);
}

/* One key of another node, whatever is known of it there. */
static void
merge(struct world *world, struct store *from, struct store *to)
{
    char name[400];
    struct store_key key = any_key(world, from, name);
    struct record record;
    struct buf bytes = {0};

    if (!store_record(from, &key, world->wall_ms, &record)) return;
    record_write(&bytes, &record);
    cr_assert(merge_bytes(to, buf_bytes(&bytes), world->wall_ms, NULL) !=
              STORE_FULL);
    buf_deinit(&bytes);
}

/* Whole slots go now and then, unless they are to grow. */
static bool
has_little(const struct world *world)
{
    return !(world->kind & ONE_TAG);
}

static void
change_ring(struct world *world)
{
    struct store *store = world->store;
    uint32_t slot = roll(world, SLOTS), room = 64;
    struct store_entry entries[64], *entry = entries;
    uint64_t next;
    char name[400];
    struct store_key key;

    if (store_entries(store, slot, rng_next(&world->rng), room, entries,
                      &next) == 0) {
        return;
    }
    switch (roll(world, has_little(world) ? 30 : 3000)) {
    case 0: store_forget_slot(store, slot); break;
    case 1:
        store_raise_floor(store, slot, roll(world, 3),
                          store_mint(world->other, slot, world->wall_ms),
                          world->wall_ms);
        break;
    case 5:
        store_set_repaired(store, slot, entry->newest, entry->newest);
        store_log_forgotten(store, slot);
        break;
    case 2:
        (void)store_drop_version(store, slot, entry->hash, entry->newest,
                                 world->wall_ms);
        break;
    case 3:
    case 4:
        if (store_evict(store, slot, entry->hash + (roll(world, 4) == 0),
                        entry->newest, world->wall_ms))
            world->evictions++;
        break;
    default:
        key = any_key(world, world->other, name);
        change_key(world, world->other, &key);
        merge(world, world->other, store);
        if (roll(world, 2) == 0) merge(world, store, world->other);
    }
}

static void
change(struct world *world)
{
    char name[400];
    struct store_key key = any_key(world, world->store, name);

    switch (roll(world, 10)) {
    case 0: change_group(world); break;
    case 1:
    case 2:
        if (world->kind & RING) change_ring(world);
        break;
    case 3:
        if (roll(world, 200) != 0 || !has_little(world)) break;
        store_flush(world->store, (int32_t)roll(world, 3) - 1, false,
                    world->wall_ms);
        break;
    default: change_key(world, world->store, &key);
    }
}

/* ---- values on disk alone ---- */

static size_t
read_log(void *self, uint64_t place, char *out, size_t size)
{
    const struct disk *disk = self;
    uint64_t at = place & UINT32_MAX;
    uint32_t i;

    for (i = 0; i < disk->count; i++) {
        const struct disk_file *file = &disk->files[i];

        if (file->id != place >> 32 || at >= file->bytes) continue;
        size = min_u64(size, file->bytes - at);
        memcpy(out, file->memory + at, size);
        return size;
    }
    return 0;
}

static void
send_away(struct world *world)
{
    char name[400];
    struct store_key key = any_key(world, world->store, name);
    struct found found = lookup_key(world->store, &key);

    if (found.place.bucket == NULL) return;
    if (object_is_external(place_object(found.place))) return;
    world->sent_away += disk_tier_spill(world->store, &found);
}

/* ---- the log's upkeep, as node/ does it ---- */

static void
write_anew(struct world *world)
{
    struct log_rewrite rewrite = {0};

    rewrite.since = log_place(log_rewrite_begin(world->log), 0);
    if (rewrite.since == 0) return;
    while (!rewrite_step(world->store, &rewrite, 5000)) {
        change(world);
        if (world->kind & COLLECTIONS) { /* large values wait for room */
            world->disk->errors[LOG_TASK_MAKE] = 0;
            world->now_ms += 10;
        }
        (void)disk_work(world->disk, world->log, world->now_ms);
    }
    log_rewrite_end(world->log);
    world->rewritten++;
}

static void
clean(struct world *world)
{
    struct bytes segment;

    if (!world->is_cleaning) {
        if (log_clean_begin(world->log) != ERR_OK) return;
        world->is_cleaning = true;
        world->clean = (struct compaction){0};
    }
    (void)disk_work(world->disk, world->log, world->now_ms);
    if (!log_clean_bytes(world->log, &segment, &world->clean.must_end) ||
        !compaction_step(world->store, &world->clean, segment, 50000)) {
        return;
    }
    log_clean_end(world->log, !world->clean.is_damaged);
    world->is_cleaning = false;
    world->cleaned++;
}

/* True: there is nothing more of it for now. */
static bool
write_missed(struct world *world)
{
    if (!world->has_missed) {
        uint32_t slot = log_take_missed(world->log);

        if (slot == LOG_NO_SLOT) return true;
        world->has_missed = true;
        world->lacking = (struct log_rewrite){.slot = slot, .is_alone = true};
        world->missed++;
    }
    if (!log_has_room(world->log, SEGMENT / 4)) return true;
    world->has_missed =
        !rewrite_step(world->store, &world->lacking, SEGMENT / 8);
    return false;
}

static void
look_after(struct world *world)
{
    world->now_ms += 10;
    (void)write_missed(world);
    if (world->kind & TIER) send_away(world);
    if (!(world->kind & NO_TROUBLE) && roll(world, 200) == 0)
        world->disk->errors[LOG_TASK_MAKE] = roll(world, 2) == 0 ? ENOSPC : 0;
    if ((world->kind & NO_TROUBLE) || roll(world, 3) == 0)
        (void)disk_work(world->disk, world->log, world->now_ms);
    if (world->is_cleaning || roll(world, 20) == 0) clean(world);
    if (!world->is_cleaning && roll(world, 500) == 0) write_anew(world);
}

/* ---- reading back ---- */

static struct store *
make_like(struct world *world)
{
    struct store *store = make_store(SLOTS, true);

    if (world->kind & RING) store_join_ring(store, SKEW);
    store_keep_siblings(store, world->kind & SIBLINGS);
    return store;
}

static void
load_part(struct world *world, struct store *store, uint32_t part,
          uint32_t parts)
{
    struct recovery load = {.part = part, .parts = parts};
    uint32_t i;

    for (i = 0; i < world->disk->count; i++) {
        const struct disk_file *file = &world->disk->files[i];
        struct log_reader reader;
        struct log_frame frame;
        struct log_range range;
        bool is_hurt;
        enum log_read what;

        cr_assert(log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                                  &is_hurt) == ERR_OK);
        while ((what = log_reader_next(&reader, &frame, &range)) !=
               LOG_READ_DONE) {
            cr_assert(what == LOG_READ_FRAME);
            if (recovery_wants(store, &load, &frame))
                recovery_apply(store, &load, &reader, &frame, world->wall_ms);
        }
    }
    cr_assert(load.unknown == 0);
    recovery_deinit(&load);
}

/* The footer's frames, of segments that have one; else all of them. */
static void
load_short(struct world *world, struct store *store)
{
    struct recovery load = {.parts = 1};
    uint32_t i;

    for (i = 0; i < world->disk->count; i++) {
        const struct disk_file *file = &world->disk->files[i];
        struct bytes bytes = bytes_of(file->memory, file->bytes);
        struct log_range footer = log_take_footer(&bytes), range;
        struct log_reader reader;
        struct log_frame frame, row;
        bool is_hurt;

        if (footer.to > 0) {
            cr_assert(log_reader_init_footer(
                &reader, bytes_of(file->memory, file->bytes), footer));
            world->footers++;
        } else {
            cr_assert(log_reader_init(&reader, bytes, &is_hurt) == ERR_OK);
        }
        while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
            struct journal_reader rows = {frame.payload};

            if (footer.to == 0) {
                recovery_apply(store, &load, &reader, &frame, world->wall_ms);
                continue;
            }
            while (journal_next(&rows, &row))
                recovery_apply_footer(store, &load, &row, world->wall_ms);
            cr_assert(rows.rest.size == 0);
        }
    }
    cr_assert(load.unknown == 0);
    recovery_deinit(&load);
}

/* What is over is dropped by both, however long ago that was. */
static void
tidy(struct world *world, struct store *store)
{
    uint32_t db, n;
    char name[400];

    struct stamp bound =
        stamp_next(STAMP_NEVER, world->wall_ms - 25000, STAMP_NODE_MAX);
    uint32_t i;

    if (world->kind & RING) {
        for (i = 0; i < SLOTS; i++)
            store_set_repaired(store, i, bound, bound);
        store_set_purge_bound(store, bound);
    }
    store_tick(store, 0, 100000, world->wall_ms);
    for (db = 0; db < 2; db++) {
        for (n = 0; n < world->names; n++) {
            struct store_key key = key_at(world, store, db, n, name);

            (void)store_get(store, &key, STORE_NO_TOUCH, world->wall_ms);
        }
    }
    if (world->kind & RING) store_tick(store, 0, 100000, world->wall_ms);
}

static void
compare_entries(struct world *world, struct store *store, uint32_t slot)
{
    struct store_entry entries[64];
    uint64_t next = 0;
    uint32_t count, i;

    do {
        count = store_entries(world->store, slot, next, 64, entries, &next);
        for (i = 0; i < count; i++) {
            struct record a, b;
            struct buf x = {0}, y = {0};

            cr_assert(store_record_of(world->store, slot, entries[i].hash,
                                      world->wall_ms, &a));
            cr_assert(store_record_of(store, slot, entries[i].hash,
                                      world->wall_ms, &b));
            if (record_is_collection(&a)) { /* the forms may differ */
                struct store_key key = key_of(store, &a);
                uint64_t digest = contents_digest(store, &key, world->wall_ms);

                cr_assert(digest ==
                          contents_digest(world->store, &key, world->wall_ms));
                continue;
            }
            record_write(&x, &a);
            record_write(&y, &b);
            cr_assert(bytes_equal(buf_bytes(&x), buf_bytes(&y)));
            buf_deinit(&x);
            buf_deinit(&y);
        }
    } while (next != 0);
}

static void
compare(struct world *world, struct store *store)
{
    uint32_t slot, db;

    for (slot = 0; slot < SLOTS; slot++) {
        cr_assert(store_slot_ok(store, slot));
        for (db = 0; db < STORE_DBS; db++)
            cr_assert(eq(u64, store_floor(store, slot, db).bits,
                         store_floor(world->store, slot, db).bits));
        cr_assert(eq(u64, store_evicted(store, slot).bits,
                     store_evicted(world->store, slot).bits));
        cr_assert(eq(u64, store_forgotten(store, slot).bits,
                     store_forgotten(world->store, slot).bits));
        cr_assert(store_slot_entries(store, slot) ==
                  store_slot_entries(world->store, slot));
        cr_assert(store_digest(store, slot) ==
                  store_digest(world->store, slot));
        compare_entries(world, store, slot);
    }
    cr_assert(store_ok(store));
    for (db = 0; db < 2; db++)
        cr_assert(store_count(store, db) == store_count(world->store, db));
}

/* Until the log has all that there is. */
static void
catch_up(struct world *world)
{
    world->disk->errors[LOG_TASK_MAKE] = 0;
    do {
        (void)write_missed(world);
        world->now_ms += 1000;
        (void)disk_work(world->disk, world->log, world->now_ms);
    } while (log_synced(world->log) < log_position(world->log));
}

static void
read_back(struct world *world)
{
    uint32_t parts, part;

    catch_up(world);
    world->wall_ms += 1000; /* what expires is looked for in steps */
    tidy(world, world->store);
    for (parts = 1; parts <= 3; parts++) {
        struct store *store = make_like(world);

        for (part = 0; part < parts; part++)
            load_part(world, store, part, parts);
        tidy(world, store);
        compare(world, store);
        store_free(store);
    }
    if (world->kind & TIER) {
        const struct disk_tier_io tier = {.read = read_log,
                                          .self = world->disk};
        struct store *store = make_like(world);

        disk_tier_attach(store, &tier);
        load_short(world, store);
        world->found_away += store_external_count(store);
        tidy(world, store);
        compare(world, store);
        cr_assert(store_unreadable(store) == 0);
        store_free(store);
    }
}

/* ---- worlds ---- */

static void
begin(struct world *world, uint32_t kind)
{
    *world = (struct world){.kind = kind,
                            .names = kind & ONE_TAG ? NAMES_OF_TAG : NAMES,
                            .rng = {kind + 1},
                            .wall_ms = WALL,
                            .now_ms = 100000,
                            .disk = disk_new(kind)};
    world->store = make_like(world);
    if (kind & RING) {
        world->other = ring_store(SLOTS, 2);
        store_keep_siblings(world->other, kind & SIBLINGS);
    }
    world->log = disk_log(world->disk, SEGMENT, LOG_SYNC_EVERYSEC);
    (void)disk_work(world->disk, world->log, world->now_ms);
    journal_attach(world->store, world->log);
    if (kind & TIER) {
        const struct disk_tier_io tier = {.read = read_log,
                                          .self = world->disk};

        disk_tier_attach(world->store, &tier);
        world->disk->footer = footer_write;
    }
}

static void
end(struct world *world)
{
    journal_attach(world->store, NULL);
    store_free(world->store);
    store_free(world->other);
    log_free(world->log);
    disk_free(world->disk);
}

static bool
has_tables(struct world *world)
{
    struct store_key key = make_key(world->store, 0, "{t}");

    return world->store->slots[key.slot].dir != NULL;
}

/* Everything has happened that was to be looked at. */
static void
check_range(struct world *world, uint32_t kind)
{
    cr_assert(world->cleaned > 2 && world->rewritten > 2 && world->missed > 2);
    cr_assert(world->evictions > 10 || !(kind & RING) || (kind & ONE_TAG));
    cr_assert(has_tables(world) || !(kind & ONE_TAG));
    cr_assert(world->sent_away > 1000 || !(kind & TIER));
    cr_assert(world->footers > 5 || !(kind & TIER));
    cr_assert(world->found_away > 10 || !(kind & TIER), "%d",
              (int)world->found_away);
}

static void
live(uint32_t kind)
{
    const bool is_short = SCALED(false, true);
    struct world world;
    uint32_t i;

    begin(&world, kind);
    for (i = 0; i < STEPS; i++) {
        change(&world);
        look_after(&world);
        world.wall_ms += roll(&world, 3);
        if (i % 1000 == 0) tidy(&world, world.store);
        if (i % 5000 == 4999) read_back(&world);
    }
    if (!is_short) check_range(&world, kind);
    cr_assert(store_unreadable(world.store) == 0);
    end(&world);
}

CASE(journal, a_store_alone_is_read_back_as_it_was)
{
    live(ALONE);
}

CASE(journal, a_store_in_a_ring_is_read_back_as_it_was)
{
    live(RING);
}

/* Versions, floors and horizons fall, as in a one-way repair. */
CASE(journal, overwritten_keys_and_floors_are_read_back_as_they_were)
{
    struct world world;
    char name[400];

    _Static_assert(OBSERVER_WIPE_FLOORS - JOURNAL_FLOORS == 0, "one format");
    begin(&world, RING | COLLECTIONS | NO_TROUBLE);
    for (uint32_t i = 1; i <= 3000; i++) {
        struct store_key key = any_key(&world, world.store, name);
        struct slot_stamps stamps = store_slot_stamps(world.other, key.slot);
        struct record record;
        struct buf bytes = {0};

        if (i % 20 == 0) {
            store_raise_floor(world.store, key.slot, key.db,
                              store_mint(world.store, key.slot, WALL), WALL);
        }
        if (i % 40 == 0) overwrite_slot_stamps(world.store, key.slot, &stamps);
        change(&world);
        if (store_record(world.other, &key, 0, &record)) {
            struct wire_reader reader;

            record.is_header = false;
            record_write(&bytes, &record);
            reader = wire_reader(buf_bytes(&bytes));
            cr_assert(record_read(&reader, &record));
            cr_assert(overwrite_key(world.store, &key, &record, WALL));
        } else {
            overwrite_remove(world.store, key.slot, key.hash);
        }
        buf_deinit(&bytes);
        look_after(&world);
        world.wall_ms++;
        if (i % 500 == 0) read_back(&world);
    }
    cr_assert(world.cleaned > 0);
    end(&world);
}

CASE(journal, siblings_are_read_back_as_they_were)
{
    live(RING | SIBLINGS);
}

CASE(journal, values_on_disk_alone_are_read_back_as_they_were)
{
    live(ALONE | TIER);
    live(RING | TIER);
}

CASE(journal, collections_are_read_back_as_they_were)
{
    live(ALONE | COLLECTIONS);
    live(RING | COLLECTIONS);
}

CASE(journal, collections_with_a_disk_tier_are_read_back_as_they_were)
{
    live(ALONE | TIER | COLLECTIONS);
    live(RING | TIER | COLLECTIONS);
}

static size_t
read_nothing(void *self, uint64_t place, char *out, size_t size)
{
    (void)self;
    (void)place;
    (void)out;
    (void)size;
    return 0;
}

CASE(journal, a_value_that_the_disk_has_lost_is_not_changed)
{
    const struct disk_tier_io tier = {.read = read_nothing};
    struct world world;
    struct store_key key;
    struct found found;
    char text[100], *value;

    begin(&world, ALONE);
    disk_tier_attach(world.store, &tier);
    memset(text, '7', sizeof(text));
    key = make_key(world.store, 0, "key");
    cr_assert(store_put_plain(world.store, &key, bytes_of(text, sizeof(text)),
                              WALL) == ERR_OK);
    found = lookup_key(world.store, &key);
    cr_assert(disk_tier_spill(world.store, &found));
    cr_expect(
        object_is_external(store_get(world.store, &key, STORE_TOUCH, WALL)));
    cr_expect(store_edit(world.store, &key, 5, WALL, &value) == ERR_MEMORY);
    cr_expect(store_add(world.store, &key, 1, WALL) == ERR_MEMORY);
    cr_expect(store_count(world.store, 0) == 1 && store_ok(world.store));
    cr_expect(store_delete(world.store, &key, WALL));
    cr_expect(store_ok(world.store));
    end(&world);
}

CASE(journal, a_slot_of_many_tables_is_read_back_as_it_was)
{
    live(RING | ONE_TAG);
}

/* ---- another node ---- */

static void
put_many(struct store *store, uint32_t first, uint32_t count)
{
    char name[32];
    uint32_t i;

    for (i = first; i < first + count; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "{t}%u", i);
        key = make_key(store, i % 2, name);
        cr_assert(store_put_plain(store, &key, BYTES_LIT("v"), WALL) == ERR_OK);
    }
}

static void
check_many(struct store *store, uint32_t first, uint32_t count)
{
    char name[32];
    uint32_t i;

    cr_expect(store_count(store, 0) + store_count(store, 1) == count);
    for (i = first; i < first + count; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "{t}%u", i);
        key = make_key(store, i % 2, name);
        cr_assert(store_get(store, &key, STORE_NO_TOUCH, WALL) != NULL);
    }
}

/* A slot of which the log has missed that keys went; then whoever reads it has
 * another hash seed, as one who looks into a backup has. */
static void
read_elsewhere(uint32_t count)
{
    const struct store_config config = {
        .slot_count = SLOTS, .node = 1, .hash_seed = {9}, .wall_ms = WALL};
    struct disk *disk = disk_new(1);
    struct world world = {.disk = disk, .wall_ms = WALL};
    struct log *log = disk_log(disk, LOG_SEGMENT_BYTES, LOG_SYNC_NO);
    struct store *store = make_store(SLOTS, true), *other = store_new(&config);
    struct log_rewrite rewrite = {.is_alone = true};

    (void)disk_work(disk, log, 1000);
    journal_attach(store, log);
    put_many(store, 0, count);
    journal_attach(store, NULL);
    store_flush(store, -1, false, WALL);
    journal_attach(store, log);
    put_many(store, count / 2, count);
    rewrite.slot = make_key(store, 0, "{t}").slot;
    while (!rewrite_step(store, &rewrite, 100000))
        ;
    load_part(&world, other, 0, 1);
    check_many(other, count / 2, count);
    cr_expect(store_ok(other));
    journal_attach(store, NULL);
    store_free(other);
    store_free(store);
    log_free(log);
    disk_free(disk);
}

CASE(journal, a_store_with_another_hash_seed_reads_what_had_been_missed)
{
    read_elsewhere(10);
    read_elsewhere(150000); /* listed in several frames */
}

CASE(journal, a_floor_read_by_a_node_alone_leaves_what_is_newer)
{
    struct world world;
    struct store *alone = make_store(SLOTS, true);
    struct store_key old, new;
    struct stamp floor;

    begin(&world, RING);
    old = make_key(world.store, 0, "{t}old");
    new = make_key(world.store, 0, "{t}new");
    cr_assert(store_put_plain(world.store, &old, BYTES_LIT("v"), WALL) ==
              ERR_OK);
    floor = store_mint(world.store, old.slot, WALL);
    cr_assert(store_put_plain(world.store, &new, BYTES_LIT("v"), WALL) ==
              ERR_OK);
    observer_floor(world.store, old.slot, -1, floor); /* as cleaning does */
    load_part(&world, alone, 0, 1);
    cr_expect(store_get(alone, &old, STORE_NO_TOUCH, WALL) == NULL);
    cr_expect(store_get(alone, &new, STORE_NO_TOUCH, WALL) != NULL);
    store_free(alone);
    end(&world);
}

/* As a backup of a ring's node is. */
CASE(journal, siblings_read_by_a_node_alone_expire)
{
    struct world world;
    struct store *alone = make_store(SLOTS, true);
    struct store *other = ring_store(SLOTS, 2);
    struct store_key key;

    begin(&world, RING | SIBLINGS);
    store_keep_siblings(other, true);
    put_text(other, "k", "other", WALL);
    key = make_key(other, 0, "k");
    cr_assert(store_delete(other, &key, WALL));
    put_text(world.store, "k", "one", WALL + 1);
    key = make_key(world.store, 0, "k");
    cr_assert(store_set_expiry(world.store, &key, WALL + 5000, WALL + 1) ==
              ERR_OK);
    cr_assert(copy_key(other, world.store, "k", WALL + 1, NULL) ==
              STORE_STORED);
    load_part(&world, alone, 0, 1);
    cr_expect(text_is(alone, "k", "one", WALL + 2));
    key = make_key(alone, 0, "k");
    cr_expect(store_get(alone, &key, STORE_NO_TOUCH, WALL + 6000) == NULL);
    cr_expect(store_ok(alone));
    store_free(other);
    store_free(alone);
    end(&world);
}

static void
keep_last(void *self, const struct log_reader *reader,
          const struct log_frame *frame)
{
    struct bytes *last = self;

    (void)reader;
    *last = frame->payload;
}

CASE(journal, the_names_of_a_slot_are_as_the_header_says_to_the_byte)
{
    struct disk *disk = disk_new(1);
    struct log *log = disk_log(disk, SEGMENT, LOG_SYNC_NO);
    struct store *store = make_store(1, true);
    struct store_key a = make_key(store, 0, "a"), b = make_key(store, 1, "b");
    struct log_rewrite rewrite = {.is_alone = true};
    struct disk_found found;
    struct bytes last;

    (void)disk_work(disk, log, 1000);
    journal_attach(store, log);
    cr_assert(store_put_plain(store, &a, BYTES_LIT("v"), WALL) == ERR_OK);
    cr_assert(store_put_plain(store, &b, BYTES_LIT("v"), WALL) == ERR_OK);
    cr_assert(rewrite_step(store, &rewrite, SEGMENT));
    disk_read(disk, &found, keep_last, &last);
    cr_expect(golden_is("journal-names", last));
    journal_attach(store, NULL);
    store_free(store);
    log_free(log);
    disk_free(disk);
}

/* ---- each moment ---- */

/* What the slots were when the log had come to this place. */
struct moment {
    uint64_t id, at;
    uint64_t digests[SLOTS], evicted[SLOTS], forgotten[SLOTS];
};

struct history {
    struct world world;
    struct moment *moments; /* owned */
    uint32_t count, next;   /* next: to be compared */
};

static void
remember(struct history *history)
{
    const struct segment *segment = history->world.log->current;
    struct moment *moment = &history->moments[history->count++];
    uint32_t i;

    moment->id = segment->id;
    moment->at = segment->used;
    for (i = 0; i < SLOTS; i++) {
        moment->digests[i] = store_digest(history->world.store, i);
        moment->evicted[i] = store_evicted(history->world.store, i).bits;
        moment->forgotten[i] = store_forgotten(history->world.store, i).bits;
    }
}

/* All moments before this place are what has been loaded until now. */
static void
compare_moments(struct history *history, const struct store *store, uint64_t id,
                uint64_t at)
{
    for (; history->next < history->count; history->next++) {
        const struct moment *moment = &history->moments[history->next];
        uint32_t i;

        if (moment->id > id || (moment->id == id && moment->at > at)) return;
        for (i = 0; i < SLOTS; i++) {
            cr_assert(store_digest(store, i) == moment->digests[i],
                      "slot %u after %u changes", i, history->next);
            cr_assert(store_evicted(store, i).bits == moment->evicted[i]);
            cr_assert(store_forgotten(store, i).bits == moment->forgotten[i]);
        }
    }
}

/* The frames of the segments from `first` on. */
static struct store *
load_from(struct history *history, uint64_t first, bool is_compared)
{
    struct world *world = &history->world;
    struct store *store = make_like(world);
    struct recovery load = {.parts = 1};
    uint32_t i;

    for (i = 0; i < world->disk->count; i++) {
        const struct disk_file *file = &world->disk->files[i];
        struct log_reader reader;
        struct log_frame frame;
        struct log_range range;
        bool is_hurt;

        if (file->id < first) continue;
        cr_assert(log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                                  &is_hurt) == ERR_OK);
        while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
            if (is_compared)
                compare_moments(history, store, file->id, reader.frame_at);
            recovery_apply(store, &load, &reader, &frame, world->wall_ms);
        }
    }
    cr_assert(load.unknown == 0);
    recovery_deinit(&load);
    return store;
}

/* The log is cut at each frame; and from the front, as far as it may be. */
static void
live_moments(uint32_t kind)
{
    struct history history = {0};
    struct world *world = &history.world;
    struct store *store;
    uint32_t i;

    begin(world, kind | NO_TROUBLE);
    history.moments = mem_must(STEPS * sizeof(struct moment));
    world->disk->errors[LOG_TASK_REMOVE] = EIO;
    for (i = 0; i < STEPS; i++) {
        change(world);
        remember(&history);
        look_after(world);
    }
    cr_assert(world->missed == 0 && world->rewritten > 2);
    store = load_from(&history, 0, true);
    cr_assert(history.next > STEPS / 2);
    compare(world, store);
    store_free(store);
    store = load_from(&history, world->log->remove_below, false);
    compare(world, store);
    store_free(store);
    mem_free(history.moments);
    end(world);
}

CASE(journal, what_is_cut_off_leaves_a_store_alone_as_it_was_then)
{
    live_moments(ALONE);
}

CASE(journal, what_is_cut_off_leaves_a_store_in_a_ring_as_it_was_then)
{
    live_moments(RING | SIBLINGS);
}

CASE(journal, what_is_cut_off_leaves_collections_as_they_were_then)
{
    live_moments(RING | COLLECTIONS);
}

static struct bytes
first_segment(const struct world *world)
{
    const struct disk_file *file = &world->disk->files[0];

    return bytes_of(file->memory, file->bytes);
}

CASE(journal, a_log_that_was_closed_is_not_cleaned_on)
{
    struct compaction clean = {0};
    struct world world;
    struct store_key key;

    begin(&world, ALONE);
    key = make_key(world.store, 0, "key");
    cr_assert(store_put_plain(world.store, &key, BYTES_LIT("value"), WALL) ==
              ERR_OK);
    journal_attach(world.store, NULL);
    cr_expect(
        compaction_step(world.store, &clean, first_segment(&world), SEGMENT));
    cr_expect(clean.bytes == 0 && !clean.is_damaged);
    end(&world);
}

/* Others would wait for it, and all of its slot would be written once more. */
CASE(journal, a_value_larger_than_a_segment_is_cleaned_without_missing_it)
{
    char *value = mem_must_zero(3 * SEGMENT);
    struct log_stats before, after;
    struct world world;
    struct store_key key;
    uint32_t i;

    begin(&world, ALONE);
    key = make_key(world.store, 0, "key");
    cr_assert(store_put_plain(world.store, &key, bytes_of(value, 3 * SEGMENT),
                              WALL) == ERR_OK);
    for (i = 0; i < 10; i++) {
        (void)disk_work(world.disk, world.log, world.now_ms);
        (void)write_missed(&world);
    }
    cr_assert(log_has_missed(world.log) == false);
    log_stats(world.log, &before);
    for (i = 0; i < 100 && world.cleaned < 5; i++) {
        world.now_ms += 100;
        (void)log_switch_segment(world.log);
        (void)disk_work(world.disk, world.log, world.now_ms);
        clean(&world);
        (void)write_missed(&world);
    }
    log_stats(world.log, &after);
    cr_expect(eq(u64, after.missed, before.missed));
    cr_expect(eq(u32, (uint32_t)world.cleaned, 5));
    mem_free(value);
    end(&world);
}

/* ---- what frames say without a store ---- */

struct told {
    uint32_t count, keys, values;
    struct frame_summary last;
};

static void
note(void *self, const struct frame_summary *words)
{
    struct told *told = self;

    told->count++;
    told->keys += words->has_key;
    told->values += words->has_value;
    told->last = *words;
}

CASE(journal, an_object_tells_its_key_even_without_its_end)
{
    const char payload[] = "\0\0\0\0\0\0\0\1" /* stamp */
                           "\0\0\0\0"         /* check */
                           "\x18\0"           /* database 3 */
                           "\3\5"             /* lengths */
                           "keyvalue";
    struct log_frame frame = {.slot = (uint16_t)slot_of(BYTES_LIT("key")),
                              .kind = LOG_KIND_FREE,
                              .payload = bytes_of(payload, 24)};
    struct told told = {0};

    cr_expect(inspect_frame(&frame, note, &told));
    cr_expect(told.keys == 1 && told.values == 1 && told.last.db == 3);
    cr_expect(bytes_equal(told.last.key, BYTES_LIT("key")));
    cr_expect(told.last.stamp.bits == UINT64_C(1) << 56);
    frame.payload.size = 20; /* cut within the value */
    told = (struct told){0};
    cr_expect(inspect_frame(&frame, note, &told) == false);
    cr_expect(told.keys == 1 && told.values == 0);
    frame.payload.size = 18; /* within the key */
    told = (struct told){0};
    cr_expect(inspect_frame(&frame, note, &told) == false);
    cr_expect(told.count == 1 && told.keys == 0);
    frame.payload.size = 24;
    frame.slot ^= 1; /* a damaged key belongs elsewhere */
    told = (struct told){0};
    cr_expect(inspect_frame(&frame, note, &told) == false);
    cr_expect(told.keys == 0);
}

/* ---- footers ---- */

/* Loads a row of an object whose image has so many bytes in the log; true: the
 * key is there. */
static bool
takes_row(uint32_t image_bytes, size_t bytes_behind)
{
    const struct disk_tier_io tier = {.read = read_nothing};
    struct store *from = make_store(1, true), *store = make_store(1, true);
    struct store_key key = make_key(from, 0, "key");
    struct recovery load = {.parts = 1};
    struct log_frame row = {.kind = LOG_KIND_FREE};
    char value[100] = {0}, out[2 * DISK_TIER_HEADER_MAX] = {0};
    const struct object *object;
    bool is_there;

    disk_tier_attach(from, &tier); /* objects have room for their place */
    disk_tier_attach(store, &tier);
    cr_assert(store_put_plain(from, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    object = store_get(from, &key, STORE_NO_TOUCH, WALL);
    row.payload = disk_tier_header_image(bytes_of(object, object_bytes(object)),
                                         3, log_place(1, LOG_HEAD_BYTES), out);
    cr_assert(row.payload.size > 0);
    bytes_put_little(out + row.payload.size - 4, image_bytes, 4);
    row.payload.size += bytes_behind;
    recovery_apply_footer(store, &load, &row, WALL);
    is_there = store_count(store, 0) == 1;
    cr_expect(load.unknown == !is_there && store_ok(store));
    store_free(from);
    store_free(store);
    return is_there;
}

CASE(journal, a_footer_has_keys_of_the_largest_values)
{
    cr_expect(takes_row(200, 0));
    /* with head, place and key */
    cr_expect(takes_row(16 + 8 + 8 + 3 + STORE_VALUE_MAX, 0));
    cr_expect(takes_row(1000 + STORE_VALUE_MAX, 0) == false);
}

CASE(journal, a_row_with_bytes_behind_its_end_is_none)
{
    cr_expect(takes_row(200, 1) == false);
    cr_expect(takes_row(200, 200) == false);
}

/* The flag, which format 1 ignores, is the only difference from the fixture. */
static void
clear_tracked_flag(char head[LOG_HEAD_BYTES])
{
    cr_assert(frame_head_is_tracked(head));
    head[48] = 0;
    bytes_put_little(head + 56, hash_plain(bytes_of(head, 56)), 8);
}

CASE(journal, a_segment_with_a_footer_is_as_the_headers_say_to_the_byte)
{
    struct disk *disk = disk_new(1);
    struct log *log = disk_log(disk, SEGMENT, LOG_SYNC_ALWAYS);
    const struct disk_tier_io tier = {.read = read_log, .self = disk};
    struct store *store = make_store(SLOT_COUNT, true);
    struct store_key a = make_key(store, 0, "a"), b = make_key(store, 1, "b");
    const uint16_t slots[] = {(uint16_t)b.slot, (uint16_t)a.slot};
    char value[100];
    uint64_t next;

    memset(value, 'v', sizeof(value));
    cr_assert(b.slot < a.slot);
    disk->footer = footer_write;
    (void)disk_work(disk, log, 1000);
    journal_attach(store, log);
    disk_tier_attach(store, &tier);
    cr_assert(store_put_plain(store, &a, bytes_of(value, 100), WALL) == ERR_OK);
    cr_assert(store_set_expiry(store, &a, WALL + 5000, WALL) == ERR_OK);
    journal_group_begin(store, slots, ARRAY_LEN(slots));
    cr_assert(store_put_plain(store, &b, bytes_of(value, 9), WALL) == ERR_OK);
    cr_assert(store_delete(store, &a, WALL));
    journal_group_end(store, slots, ARRAY_LEN(slots));
    next = log_switch_segment(log);
    (void)disk_work(disk, log, 2000);
    cr_assert(next > disk->files[0].id);
    clear_tracked_flag(disk->files[0].memory);
    cr_expect(golden_is("log-footer",
                        bytes_of(disk->files[0].memory, disk->files[0].bytes)));
    journal_attach(store, NULL);
    store_free(store);
    log_free(log);
    disk_free(disk);
}
