#include "journal_world.h"

#include "support/record.h"

uint32_t
world_roll(struct world *world, uint32_t n)
{
    return (uint32_t)rng_below(&world->rng, n);
}

/* ---- changes ---- */

/* In a WIPE, the byte 254 has another meaning. */
static const uint32_t DBS[] = {0, 254};

static struct store_key
key_at(struct world *world, struct store *store, uint32_t db, uint32_t n,
       char name[400])
{
    (void)snprintf(name, 400, "%skey:%0*u", world->kind & ONE_TAG ? "{t}" : "",
                   n % 7 == 0 ? 300 : 1, n);
    return make_key(store, DBS[db], name);
}

struct store_key
world_any_key(struct world *world, struct store *store, char name[400])
{
    return key_at(world, store, world_roll(world, 2),
                  world_roll(world, world->names), name);
}

static int64_t
soon(struct world *world)
{
    return world->wall_ms + 1 +
           (world->kind & NO_TROUBLE ? 100000000 : world_roll(world, 3000));
}

static void
put(struct world *world, struct store *store, const struct store_key *key)
{
    static char data[VALUE_MAX];
    struct store_write write = {.part_count = 1};
    size_t size = world_roll(world, 4) == 0 ? world_roll(world, VALUE_MAX) : 8;

    memset(data, '0' + (int)world_roll(world, 10), size);
    write.parts[0] = bytes_of(data, size);
    write.expire = (enum store_expire)world_roll(world, 3);
    write.expire_ms = soon(world);
    cr_assert(store_put(store, key, &write, world->wall_ms, NULL) == ERR_OK);
}

static void
edit(struct world *world, struct store *store, const struct store_key *key)
{
    char *value = NULL;

    cr_assert(store_edit(store, key, 1 + world_roll(world, 500), world->wall_ms,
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
    cr_assert(store_add(store, key, world_roll(world, 9), world->wall_ms) ==
              ERR_OK);
}

static void
expire(struct world *world, struct store *store, const struct store_key *key)
{
    if (store_get(store, key, STORE_NO_TOUCH, world->wall_ms) == NULL) return;
    cr_assert(store_set_expiry(store, key,
                               world_roll(world, 3) == 0 ? 0 : soon(world),
                               world->wall_ms) == ERR_OK);
}

static void
change_key(struct world *world, struct store *store,
           const struct store_key *key)
{
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH, world->wall_ms);
    uint32_t choice = world_roll(world, 8);

    if (object != NULL && object_is_collection(object)
            ? choice == 3 || choice == 4 || world_roll(world, 4) > 0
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
        keys[i] = world_any_key(world, world->store, names[i]);
    for (slot = 0; slot < SLOTS; slot++) {
        bool is_in = false;

        for (i = 0; i < GROUP_KEYS; i++)
            is_in = is_in || keys[i].slot == slot;
        if (is_in) slots[count++] = (uint16_t)slot;
    }
    journal_group_begin(world->store, slots, count);
    for (i = 0; i < GROUP_KEYS; i++)
        change_key(world, world->store, &keys[i]);
    if (world_roll(world, 20) == 0) change_key(world, world->store, &keys[0]);
    journal_group_end(world->store, slots, count);
}

/* One key of another node, whatever is known of it there. */
static void
merge(struct world *world, struct store *from, struct store *to)
{
    char name[400];
    struct store_key key = world_any_key(world, from, name);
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
    uint32_t slot = world_roll(world, SLOTS), room = 64;
    struct store_entry entries[64], *entry = entries;
    uint64_t next;
    char name[400];
    struct store_key key;

    if (store_entries(store, slot, rng_next(&world->rng), room, entries,
                      &next) == 0) {
        return;
    }
    switch (world_roll(world, has_little(world) ? 30 : 3000)) {
    case 0: store_forget_slot(store, slot); break;
    case 1:
        store_raise_floor(store, slot, world_roll(world, 3),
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
        if (store_evict(store, slot, entry->hash + (world_roll(world, 4) == 0),
                        entry->newest, world->wall_ms))
            world->evictions++;
        break;
    default:
        key = world_any_key(world, world->other, name);
        change_key(world, world->other, &key);
        merge(world, world->other, store);
        if (world_roll(world, 2) == 0) merge(world, store, world->other);
    }
}

void
world_change(struct world *world)
{
    char name[400];
    struct store_key key = world_any_key(world, world->store, name);

    switch (world_roll(world, 10)) {
    case 0: change_group(world); break;
    case 1:
    case 2:
        if (world->kind & RING) change_ring(world);
        break;
    case 3:
        if (world_roll(world, 200) != 0 || !has_little(world)) break;
        store_flush(world->store,
                    world_roll(world, 3) == 0 ? -1 : (int32_t)key.db, false,
                    world->wall_ms);
        break;
    default: change_key(world, world->store, &key);
    }
}

/* ---- values on disk alone ---- */

size_t
world_read_log(void *self, uint64_t place, char *out, size_t size)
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
    struct store_key key = world_any_key(world, world->store, name);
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
        world_change(world);
        if (world->kind & COLLECTIONS) { /* large values wait for room */
            world->disk->errors[LOG_TASK_MAKE] = 0;
            world->now_ms += 10;
        }
        (void)disk_work(world->disk, world->log, world->now_ms);
    }
    log_rewrite_end(world->log);
    world->rewritten++;
}

/* Return false if it is the oldest segment's turn. */
static bool
thin(struct world *world)
{
    struct compaction *clean = &world->clean;
    struct bytes segment;

    if (!world->is_cleaning) {
        *clean = (struct compaction){
            .thinned_id = (log_here(world->log) >> 32) - world_roll(world, 6)};
        world->is_cleaning =
            log_thin_begin(world->log, clean->thinned_id) == ERR_OK;
        return world->is_cleaning || world_roll(world, 50) > 0;
    }
    if (clean->thinned_id == 0) return false;
    if (!log_clean_bytes(world->log, &segment, &clean->must_end) ||
        !thinning_step(world->store, clean, segment,
                       log_thin_remnant(world->log), 20000))
        return true;
    if (clean->is_declined) {
        log_clean_end(world->log, false);
    } else {
        log_thin_end(world->log);
    }
    world->is_cleaning = false;
    return true;
}

void
world_clean(struct world *world)
{
    struct bytes segment;

    if ((world->kind & THINS) && thin(world)) return;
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
bool
world_write_missed(struct world *world)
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

void
world_look_after(struct world *world)
{
    world->now_ms += 10;
    (void)world_write_missed(world);
    if (world->kind & TIER) send_away(world);
    if (!(world->kind & NO_TROUBLE) && world_roll(world, 200) == 0)
        world->disk->errors[LOG_TASK_MAKE] =
            world_roll(world, 2) == 0 ? ENOSPC : 0;
    if ((world->kind & NO_TROUBLE) || world_roll(world, 3) == 0)
        (void)disk_work(world->disk, world->log, world->now_ms);
    if (world->is_cleaning || world_roll(world, 20) == 0) world_clean(world);
    if (!world->is_cleaning &&
        world_roll(world, world->kind & THINS ? 5000 : 500) == 0)
        write_anew(world);
}

/* ---- reading back ---- */

struct store *
world_make_like(struct world *world)
{
    struct store *store = make_store(SLOTS, true);

    if (world->kind & RING) store_join_ring(store, SKEW);
    store_keep_siblings(store, world->kind & SIBLINGS);
    return store;
}

void
world_load_part(struct world *world, struct store *store, uint32_t part,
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
void
world_tidy(struct world *world, struct store *store)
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

void
world_compare(struct world *world, struct store *store)
{
    uint32_t slot, db, wrong = 0;

    for (slot = 0; slot < SLOTS; slot++) {
        cr_assert(store_slot_ok(store, slot));
        for (db = 0; db <= STORE_ALL_HIGH_DBS; db++)
            wrong += store_floor(store, slot, db).bits !=
                     store_floor(world->store, slot, db).bits;
        cr_assert(eq(u32, wrong, 0));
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
    for (db = 0; db < ARRAY_LEN(DBS); db++)
        cr_assert(store_count(store, DBS[db]) ==
                  store_count(world->store, DBS[db]));
}

/* Until the log has all that there is. */
static void
catch_up(struct world *world)
{
    world->disk->errors[LOG_TASK_MAKE] = 0;
    do {
        (void)world_write_missed(world);
        world->now_ms += 1000;
        (void)disk_work(world->disk, world->log, world->now_ms);
    } while (log_synced(world->log) < log_position(world->log));
}

void
world_read_back(struct world *world)
{
    uint32_t parts, part;

    catch_up(world);
    world->wall_ms += 1000; /* what expires is looked for in steps */
    world_tidy(world, world->store);
    for (parts = 1; parts <= 3; parts++) {
        struct store *store = world_make_like(world);

        for (part = 0; part < parts; part++)
            world_load_part(world, store, part, parts);
        world_tidy(world, store);
        world_compare(world, store);
        store_free(store);
    }
    if (world->kind & TIER) {
        const struct disk_tier_io tier = {.read = world_read_log,
                                          .self = world->disk};
        struct store *store = world_make_like(world);

        disk_tier_attach(store, &tier);
        load_short(world, store);
        world->found_away += store_external_count(store);
        world_tidy(world, store);
        world_compare(world, store);
        cr_assert(store_unreadable(store) == 0);
        store_free(store);
    }
}

/* ---- worlds ---- */

void
world_begin(struct world *world, uint32_t kind)
{
    *world = (struct world){.kind = kind,
                            .names = kind & ONE_TAG ? NAMES_OF_TAG : NAMES,
                            .rng = {kind + 1},
                            .wall_ms = WALL,
                            .now_ms = 100000,
                            .disk = disk_new(kind)};
    world->store = world_make_like(world);
    if (kind & RING) {
        world->other = ring_store(SLOTS, 2);
        store_keep_siblings(world->other, kind & SIBLINGS);
    }
    world->log = disk_log(world->disk, SEGMENT, LOG_SYNC_EVERYSEC);
    (void)disk_work(world->disk, world->log, world->now_ms);
    journal_attach(world->store, world->log);
    if (kind & TIER) {
        const struct disk_tier_io tier = {.read = world_read_log,
                                          .self = world->disk};

        disk_tier_attach(world->store, &tier);
        world->disk->footer = footer_write;
    }
}

void
world_end(struct world *world)
{
    journal_attach(world->store, NULL);
    store_free(world->store);
    store_free(world->other);
    log_free(world->log);
    disk_free(world->disk);
}

size_t
read_nothing(void *self, uint64_t place, char *out, size_t size)
{
    (void)self;
    (void)place;
    (void)out;
    (void)size;
    return 0;
}
