/*
 * Values that are on disk alone, or packed. Whatever is done to a key, its
 * value being away makes no difference but the time it takes: two stores do the
 * same at the same time, one of which sends its values away all the time.
 */
#include "base/buf.h"
#include "storage/persist/nominees.h"
#include "storage/persist/recovery.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/scrub.h"
#include "support/case.h"
#include "support/fault.h"
#include "support/scaled.h"
#include "tier_bed.h"
#include "unit/store/ring.h"

#include <errno.h>
#include <stdio.h>

enum {
    SLOTS = 4,
    NAMES = 40,
    STEPS = SCALED(6000, 1500),
    VALUE_MAX = 3000,
    ROOM = 700, /* for names */
};

/* ---- away and back ---- */

struct shape {
    size_t key_bytes, value_bytes;
    enum store_expire expire;
    bool is_raw, is_text, is_expiry_later;
};

static const struct shape SHAPES[] = {
    {1, 64, EXPIRE_NONE, false, false, false},
    {0, 100, EXPIRE_AT, true, false, false},
    {16, 255, EXPIRE_AT, false, true, true},
    {16, 256, EXPIRE_NONE, false, false, true},
    {255, 256, EXPIRE_NONE, false, false, false},
    {250, 300, EXPIRE_AT, false, false, true},
    {256, 64, EXPIRE_NONE, false, false, false},
    {600, 70, EXPIRE_AT, false, false, false},
    {20, 5000, EXPIRE_NONE, true, true, false},
    {20, 50000, EXPIRE_AT, false, false, true},
};

static void
put_shape(struct store *store, const struct store_key *key,
          const struct shape *shape)
{
    static char data[50000];
    struct store_write write = {.part_count = 1,
                                .is_raw = shape->is_raw,
                                .is_text = shape->is_text,
                                .expire = shape->expire,
                                .expire_ms = WALL + 1000};

    memset(data, 'v', sizeof(data));
    write.parts[0] = bytes_of(data, shape->value_bytes);
    cr_assert(store_put(store, key, &write, WALL, NULL) == ERR_OK);
    if (shape->is_expiry_later)
        cr_assert(store_set_expiry(store, key, WALL + 2000, WALL) == ERR_OK);
}

static struct buf
image_of(struct store *store, const struct store_key *key)
{
    const struct found found = lookup_key(store, key);
    struct object *object = place_object(found.place);
    struct buf image = {0};

    buf_must_add(&image, object, object_bytes(object));
    return image;
}

/* Few and wide size classes: the two forms may share a cell. */
static void
go_and_come_back(uint64_t max_bytes)
{
    struct store *store = make_store(SLOTS, true);
    struct bed bed;
    char name[ROOM];
    uint32_t i;

    store_limit(store, max_bytes, POLICY_NOEVICTION);
    bed_begin(&bed, store);
    memset(name, 'k', sizeof(name));
    for (i = 0; i < ARRAY_LEN(SHAPES); i++) {
        struct store_key key =
            store_key(store, i % 2, bytes_of(name, SHAPES[i].key_bytes));
        struct buf before, after;
        uint64_t digest;

        put_shape(store, &key, &SHAPES[i]);
        before = image_of(store, &key);
        digest = store_digest(store, key.slot);
        cr_assert(bed_send_away(&bed, &key));
        cr_assert(store_ok(store) && store_external_count(store) == 1);
        cr_assert(store_digest(store, key.slot) == digest);
        cr_assert(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
        cr_assert(store_ok(store) && store_external_count(store) == 0);
        cr_assert(store_digest(store, key.slot) == digest);
        after = image_of(store, &key);
        cr_assert(bytes_equal(buf_bytes(&before), buf_bytes(&after)),
                  "shape %u, limit %u", i, (uint32_t)max_bytes);
        buf_deinit(&before);
        buf_deinit(&after);
    }
    cr_expect(bed.reads == ARRAY_LEN(SHAPES) && store_unreadable(store) == 0);
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, what_comes_back_is_what_went)
{
    go_and_come_back(0);
    go_and_come_back(50 * 1024 * 1024);
    go_and_come_back(20 * 1024 * 1024);
}

CASE(disk_tier, small_values_numbers_and_what_no_log_has_stay)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key old = make_key(store, 0, "old"),
                     small = make_key(store, 0, "small"),
                     number = make_key(store, 0, "number");
    struct bed bed;
    char value[100] = {0};

    cr_assert(store_put_plain(store, &old, bytes_of(value, 100), WALL) ==
              ERR_OK);
    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &small, bytes_of(value, 63), WALL) ==
              ERR_OK);
    cr_assert(store_add(store, &number, 1, WALL) == ERR_OK);
    cr_expect(bed_send_away(&bed, &old) == false);
    cr_expect(bed_send_away(&bed, &small) == false);
    cr_expect(bed_send_away(&bed, &number) == false);
    cr_expect(store_external_count(store) == 0 && store_ok(store));
    store_free(store);
    bed_end(&bed);
}

/* Objects grow by their place, perhaps within their cells. */
CASE(disk_tier, what_is_older_than_the_log_gets_its_place)
{
    struct store *store = make_store(SLOTS, true);
    struct log_rewrite rewrite = {0};
    struct bed bed;
    char name[ROOM], value[100] = {0};
    uint32_t i;

    store_limit(store, 20 * 1024 * 1024, POLICY_NOEVICTION);
    for (i = 0; i < 200; i++) {
        struct store_key key;

        (void)snprintf(name, ROOM, "%0*u", 5 + (int)(3 * i), i);
        key = make_key(store, 0, name);
        cr_assert(store_put_plain(store, &key, bytes_of(value, i % 2 * 80),
                                  WALL) == ERR_OK);
    }
    bed_begin(&bed, store);
    cr_assert(rewrite_step(store, &rewrite, UINT64_MAX));
    cr_expect(store_ok(store));
    for (i = 0; i < 200; i++) {
        struct store_key key;

        (void)snprintf(name, ROOM, "%0*u", 5 + (int)(3 * i), i);
        key = make_key(store, 0, name);
        cr_assert(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
        cr_expect(bed_send_away(&bed, &key) == (i % 2 > 0));
    }
    store_free(store);
    bed_end(&bed);
}

/* ---- the start ---- */

static void
load_all(const struct bed *bed, struct store *store, struct recovery *load)
{
    uint32_t i;

    for (i = 0; i < bed->disk->count; i++) {
        const struct disk_file *file = &bed->disk->files[i];
        struct log_reader reader;
        struct log_frame frame;
        struct log_range range;
        bool is_hurt;

        cr_assert(log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                                  &is_hurt) == ERR_OK);
        while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME)
            recovery_apply(store, load, &reader, &frame, WALL);
    }
    cr_assert(load->unknown == 0 && !load->is_full);
}

static struct store *
read_back(struct bed *bed, struct bed *copy)
{
    struct store *store = make_store(SLOTS, true);
    const struct disk_tier_io tier = {.read = bed_read, .self = copy};
    struct recovery load = {.parts = 1, .leaves_values = true};

    *copy = (struct bed){.store = store, .disk = bed->disk};
    disk_tier_attach(store, &tier);
    load_all(bed, store, &load);
    return store;
}

CASE(disk_tier, values_may_stay_on_disk_while_the_log_is_read)
{
    struct store *store = make_store(SLOTS, true), *again;
    struct bed bed, copy;
    char name[ROOM];
    uint32_t i;

    bed_begin(&bed, store);
    memset(name, 'k', sizeof(name));
    for (i = 0; i < 10 * ARRAY_LEN(SHAPES); i++) {
        const struct shape *shape = &SHAPES[i / 10];
        struct store_key key =
            store_key(store, i % 2, bytes_of(name, shape->key_bytes + i % 10));

        put_shape(store, &key, shape);
        if (i % 7 == 0) (void)store_delete(store, &key, WALL);
        key = make_key(store, 2, "number");
        cr_assert(store_add(store, &key, 1, WALL) == ERR_OK);
        bed_work(&bed);
    }
    again = read_back(&bed, &copy);
    cr_assert(store_ok(again));
    cr_expect(store_external_count(again) > store_count(again, 0) / 2);
    for (i = 0; i < SLOTS; i++)
        cr_expect(store_digest(again, i) == store_digest(store, i));
    for (i = 0; i < ROOM; i++) {
        struct store_key key = store_key(store, i % 2, bytes_of(name, i));
        struct buf one = record_bytes_of(store, &key, WALL),
                   other = record_bytes_of(again, &key, WALL);

        cr_expect(bytes_equal(buf_bytes(&one), buf_bytes(&other)), "key %u", i);
        buf_deinit(&one);
        buf_deinit(&other);
    }
    cr_expect(store_ok(again) && store_unreadable(again) == 0);
    store_free(again);
    store_free(store);
    bed_end(&bed);
}

/* ---- for good ---- */

/* The oldest segment goes while what is away in it does. */
static void
drop_segment(enum store_policy policy, uint32_t expected)
{
    struct store *store = make_store(SLOTS, true);
    struct bed bed;
    char name[ROOM], value[1000] = {0};
    struct store_write write = {.parts = {bytes_of(value, sizeof(value))},
                                .part_count = 1,
                                .expire_ms = WALL + 100};
    struct log_stats stats;
    uint64_t end;
    uint32_t i, sent = 0;

    store_limit(store, 0, policy);
    bed_begin(&bed, store);
    for (i = 0; i < 1000; i++) {
        struct store_key key;

        (void)snprintf(name, ROOM, "key:%u", i);
        key = make_key(store, 0, name);
        write.expire = i % 2 > 0 ? EXPIRE_AT : EXPIRE_NONE;
        cr_assert(store_put(store, &key, &write, WALL, NULL) == ERR_OK);
        if (i < 400 && i % 4 > 1) sent += bed_send_away(&bed, &key);
        (void)disk_work(bed.disk, bed.log, bed.now_ms += 1000);
    }
    cr_assert(sent == 200);
    bed.evicts_disk_values = true;
    end = log_next_id(bed.log);
    do {
        bed_work(&bed);
        log_stats(bed.log, &stats);
    } while (stats.first_id < end);
    cr_expect(eq(u32, (uint32_t)store_count(store, 0), 1000 - expected));
    cr_expect(eq(u32, (uint32_t)store_external_count(store), 200 - expected));
    cr_expect(store_ok(store));
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, what_is_cold_goes_with_its_segment_if_the_policy_allows_it)
{
    drop_segment(POLICY_ALLKEYS_LRU, 200);
    drop_segment(POLICY_VOLATILE_TTL, 100);
    drop_segment(POLICY_NOEVICTION, 0);
}

/* ---- damage ---- */

CASE(disk_tier, what_is_damaged_is_not_served_and_may_be_replaced)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key");
    struct bed bed;
    char value[100] = {0};
    uint32_t at, failed = 0;

    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_assert(bed_send_away(&bed, &key));
    for (at = 1; at < 16 + 8 + 3 + 100; at++) {
        struct object *object;

        bed.flips_at = at;
        object = store_get(store, &key, STORE_TOUCH, WALL);
        cr_assert(object != NULL);
        if (object_is_external(object)) {
            failed++;
            continue;
        }
        /* where nobody looks: head and place are known here */
        cr_assert(bytes_equal(object_value(object), bytes_of(value, 100)));
        cr_assert(bed_send_away(&bed, &key));
    }
    cr_expect(failed >= 100 + 3 && store_unreadable(store) == failed);
    cr_expect(store_count(store, 0) == 1 && store_ok(store));
    bed.flips_at = 0;
    cr_expect(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
    cr_assert(bed_send_away(&bed, &key));
    bed.is_lost = true;
    cr_expect(object_is_external(store_get(store, &key, STORE_TOUCH, WALL)));
    cr_expect(store_put_plain(store, &key, bytes_of(value, 70), WALL) ==
              ERR_OK);
    cr_expect(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
    cr_expect(store_ok(store));
    store_free(store);
    bed_end(&bed);
}

/* `count` keys whose values are on disk alone. */
static void
put_away(struct bed *bed, uint32_t count, size_t value_bytes)
{
    char *value = mem_must_zero(value_bytes), name[ROOM];
    uint32_t i;

    for (i = 0; i < count; i++) {
        struct store_key key;

        (void)snprintf(name, ROOM, "key:%u", i);
        key = make_key(bed->store, 0, name);
        cr_assert(store_put_plain(bed->store, &key,
                                  bytes_of(value, value_bytes),
                                  WALL) == ERR_OK);
        cr_assert(bed_send_away(bed, &key));
    }
    mem_free(value);
}

/* The segments that have them go when it has come to its end. */
CASE(disk_tier, a_rewrite_waits_for_what_cannot_be_read_but_not_for_ever)
{
    struct store *store = make_store(SLOTS, true);
    struct log_rewrite first = {0}, second = {0};
    struct bed bed;
    uint32_t waits = 0;

    bed_begin(&bed, store);
    put_away(&bed, 10, 100);
    bed.is_lost = true;
    cr_expect(not(rewrite_step(store, &first, UINT64_MAX)));
    cr_expect(not(rewrite_step(store, &first, UINT64_MAX)));
    cr_expect(first.is_waiting);
    bed.is_lost = false;
    cr_expect(rewrite_step(store, &first, UINT64_MAX));
    cr_expect(first.bytes > 10 * 100 && first.lost == 0);
    bed.is_lost = true;
    for (; !rewrite_step(store, &second, UINT64_MAX); waits++)
        cr_assert(second.is_waiting && waits < 100);
    cr_expect(waits >= 10 && second.lost == 10);
    cr_expect(store_external_count(store) == 10 && store_ok(store));
    store_free(store);
    bed_end(&bed);
}

/* Cleans the oldest segment, which stays; true: not all of it could be. */
static bool
finds_damage(struct bed *bed, bool has_memory)
{
    struct compaction clean = {0};
    struct bytes segment;

    cr_assert(log_clean_begin(bed->log) == ERR_OK);
    (void)disk_work(bed->disk, bed->log, bed->now_ms);
    cr_assert(log_clean_bytes(bed->log, &segment, &clean.must_end));
    fault_begin(has_memory ? UINT64_MAX : 1);
    cr_assert(compaction_step(bed->store, &clean, segment, UINT64_MAX / 2));
    cr_assert(fault_end() == !has_memory);
    cr_assert(store_ok(bed->store));
    log_clean_end(bed->log, false);
    (void)disk_work(bed->disk, bed->log, bed->now_ms);
    return clean.is_damaged;
}

CASE(clean, a_segment_stays_if_there_was_no_memory_for_what_it_has)
{
    struct store *store = make_store(SLOTS, true);
    struct bed bed;

    bed_begin(&bed, store);
    put_away(&bed, 1, 50000);
    cr_assert(log_switch_segment(bed.log) > 0);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_expect(finds_damage(&bed, false));
    cr_expect(not(finds_damage(&bed, true)));
    store_free(store);
    bed_end(&bed);
}

/* The log has its new expiry alone, which comes without the value's place. */
CASE(clean, a_value_prolonged_after_a_start_is_appended_again)
{
    struct store *store = make_store(SLOTS, true);
    struct store *again = make_store(SLOTS, true);
    const struct shape shape = {3, 300, EXPIRE_AT, false, false, true};
    struct store_key key = make_key(store, 0, "key");
    struct compaction clean = {0};
    struct bytes segment;
    struct bed bed;

    bed_begin(&bed, store);
    put_shape(store, &key, &shape);
    load_all(&bed, again, &(struct recovery){.parts = 1});
    journal_attach(store, NULL);
    journal_attach(again, bed.log);
    cr_assert(store_set_expiry(again, &key, WALL + 3000, WALL) == ERR_OK);
    cr_assert(log_switch_segment(bed.log) > 0);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_assert(log_clean_begin(bed.log) == ERR_OK);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_assert(log_clean_bytes(bed.log, &segment, &clean.must_end));
    cr_assert(compaction_step(again, &clean, segment, UINT64_MAX / 2));
    cr_expect(clean.bytes > 300);
    store_free(store);
    store_free(again);
    bed_end(&bed);
}

/* Zeros, or half a frame, are also where a life has ended that was killed; but
 * not if the segment was closed, or the disk says that it can't read them. */
CASE(clean, a_segment_that_lacks_its_end_is_damaged)
{
    struct store *store = make_store(SLOTS, true);
    struct disk_file *file;
    struct bed bed;

    bed_begin(&bed, store);
    put_away(&bed, 10, 100);
    cr_assert(log_switch_segment(bed.log) > 0);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_expect(not(finds_damage(&bed, true)));
    file = &bed.disk->files[0];
    memset(file->memory + file->bytes - LOG_FRAME_BYTES, 0, LOG_FRAME_BYTES);
    cr_expect(finds_damage(&bed, true), "nothing follows");
    memset(file->memory + file->bytes - 100, 0, 100);
    cr_expect(finds_damage(&bed, true), "half a frame");
    journal_attach(store, NULL);
    log_free(bed.log);
    bed.log = disk_log(bed.disk, BED_SEGMENT, LOG_SYNC_EVERYSEC);
    journal_attach(store, bed.log);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_expect(not(finds_damage(&bed, true)), "of an earlier life");
    journal_attach(store, NULL);
    log_free(bed.log);
    bed.disk->files[0].bytes = LOG_HEAD_BYTES; /* cut behind its last frame */
    bed.log = disk_log(bed.disk, BED_SEGMENT, LOG_SYNC_EVERYSEC);
    journal_attach(store, bed.log);
    (void)disk_work(bed.disk, bed.log, bed.now_ms);
    cr_expect(not(finds_damage(&bed, true)), "and it comes to its end");
    bed.disk->errors[LOG_TASK_READ] = EIO;
    cr_expect(finds_damage(&bed, true), "unreadable");
    bed.disk->errors[LOG_TASK_OPEN] = ENOENT;
    cr_expect(finds_damage(&bed, true), "gone");
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, what_was_packed_and_is_damaged_stays_an_error)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key");
    struct log_rewrite rewrite = {.slot = key.slot, .is_alone = true};
    struct bed bed;
    char value[1000] = {0};
    uint32_t at, failed = 0;

    for (at = 0; at < 200; at++)
        value[at] = (char)(at * at / 7);
    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &key, bytes_of(value, sizeof(value)),
                              WALL) == ERR_OK);
    cr_assert(bed_pack(&bed, &key));
    while (!rewrite_step(store, &rewrite, UINT64_MAX))
        ;
    for (at = 1; at < 16 + 8 + 3 + 4 + 16; at++) {
        const struct object *object;

        cr_assert(bed_send_away(&bed, &key));
        bed.flips_at = at;
        if (!disk_tier_fetch(store, &key, WALL)) {
            failed++;
            cr_expect(disk_tier_fetch(store, &key, WALL) == false, "nor then");
            bed.flips_at = 0;
        }
        object = store_get(store, &key, STORE_TOUCH, WALL);
        cr_assert(object != NULL, "byte %u", at);
        cr_assert(
            bytes_equal(object_value(object), bytes_of(value, sizeof(value))));
        cr_assert(bed_pack(&bed, &key));
    }
    cr_expect(failed > 10 && store_ok(store));
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, what_is_damaged_is_whole_again_by_the_copy_of_another_node)
{
    struct store *store = ring_store(SLOTS, 1);
    struct store_key key = make_key(store, 0, "key");
    struct disk_extent before, after;
    char value[100] = {0}, other[100] = {1};
    struct object *object;
    struct record copy;
    struct bed bed;

    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_assert(store_record(store, &key, WALL, &copy));
    copy.key = BYTES_LIT("key");
    copy.value = bytes_of(other, 100);
    cr_assert(bed_send_away(&bed, &key) &&
              disk_tier_locate(store, &key, &before));
    bed.is_lost = true;
    cr_expect(store_merge(store, &key, &copy, WALL, NULL) == STORE_FULL);
    copy.stamp.bits--;
    cr_expect(store_merge(store, &key, &copy, WALL, NULL) == STORE_BEATEN);
    copy.stamp.bits++;
    copy.value = bytes_of(value, 100);
    cr_expect(store_merge(store, &key, &copy, WALL, NULL) == STORE_COVERED);
    object = store_get(store, &key, STORE_TOUCH, WALL);
    cr_assert(object != NULL);
    cr_expect(bytes_equal(object_value(object), copy.value));
    cr_assert(bed_send_away(&bed, &key) &&
              disk_tier_locate(store, &key, &after));
    cr_expect(after.place != before.place, "it is where the damage is");
    bed.is_lost = false;
    cr_expect(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
    cr_expect(store_ok(store));
    store_free(store);
    bed_end(&bed);
}

/* ---- read ahead of need ---- */

CASE(disk_tier, what_was_read_for_an_older_version_changes_nothing)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key");
    struct disk_extent first, second;
    char value[100] = {0}, room[200];
    struct bed bed;
    size_t got;

    bed_begin(&bed, store);
    cr_expect(disk_tier_locate(store, &key, &first) == false);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_expect(disk_tier_locate(store, &key, &first) == false);
    cr_assert(bed_send_away(&bed, &key));
    cr_assert(disk_tier_locate(store, &key, &first));
    got = bed_read(&bed, first.place, room, first.bytes);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 99), WALL) ==
              ERR_OK);
    cr_expect(disk_tier_finish_fetch(store, &key, &first, bytes_of(room, got)));
    cr_assert(bed_send_away(&bed, &key));
    cr_expect(disk_tier_finish_fetch(store, &key, &first, bytes_of(room, got)));
    cr_assert(disk_tier_locate(store, &key, &second));
    cr_expect(second.place != first.place);
    cr_expect(store_unreadable(store) == 0);
    got = bed_read(&bed, second.place, room, second.bytes);
    cr_expect(disk_tier_finish_fetch(store, &key, &second,
                                     bytes_of(room, got - 99)) == false);
    cr_expect(store_unreadable(store) == 1);
    cr_expect(
        disk_tier_finish_fetch(store, &key, &second, bytes_of(room, got)));
    cr_expect(disk_tier_locate(store, &key, &second) == false);
    cr_expect(store_ok(store));
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, one_read_of_a_value_on_disk_is_not_two)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key");
    char value[100] = {0};
    struct bed bed;

    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_assert(bed_send_away(&bed, &key));
    cr_assert(disk_tier_fetch(store, &key, WALL));
    cr_expect(store_ok(store) && store_heat(store, &key) == 0);
    cr_assert(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
    cr_expect(store_ok(store) && store_heat(store, &key) == 0);
    cr_assert(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
    cr_expect(store_ok(store) && store_heat(store, &key) > 0);
    store_free(store);
    bed_end(&bed);
}

static bool
bed_read_all(void *self, uint64_t place, char *out, size_t size)
{
    return bed_read(self, place, out, size) == size;
}

CASE(disk_tier, what_takes_no_wait_is_read_at_once_or_not_at_all)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key");
    char value[100] = {0};
    struct disk_extent away;
    struct bed bed;
    const struct disk_tier_io tier = {
        .read = bed_read, .self = &bed, .read_cached = bed_read_all};

    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_assert(bed_send_away(&bed, &key));
    cr_assert(disk_tier_locate(store, &key, &away));
    cr_expect(disk_tier_fetch_cached(store, &key, &away) == false);
    disk_tier_attach(store, &tier);
    bed.is_lost = true;
    cr_expect(disk_tier_fetch_cached(store, &key, &away) == false);
    cr_expect(store_unreadable(store) == 0);
    bed.is_lost = false;
    cr_expect(disk_tier_fetch_cached(store, &key, &away));
    cr_expect(disk_tier_locate(store, &key, &away) == false);
    cr_expect(store_ok(store));
    store_free(store);
    bed_end(&bed);
}

/* A store that is full: what comes back makes others go. */
static void
fill(struct bed *bed, uint32_t count)
{
    struct store *store = bed->store;
    static char value[1000];
    char name[16];
    uint32_t i;

    store_limit(store, 1, POLICY_ALLKEYS_LRU);
    for (i = 0; i < count; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "%u", i);
        key = make_key(store, 0, name);
        cr_assert(store_put_plain(store, &key, bytes_of(value, sizeof(value)),
                                  WALL) == ERR_OK);
        bed_work(bed);
    }
    store_tier_room(store, WALL);
    cr_assert(store_external_count(store) > count / 2);
}

CASE(disk_tier, a_value_read_once_passes_and_read_twice_it_comes_back)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key");
    static struct disk_tier_buffer room;
    struct disk_extent away;
    struct object *object;
    char value[100];
    struct bed bed;
    const struct disk_tier_io tier = {
        .read = bed_read, .self = &bed, .read_cached = bed_read_all};

    memset(value, 'v', sizeof(value));
    bed_begin(&bed, store);
    disk_tier_attach(store, &tier);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_expect(disk_tier_read_through(store, &key, &room, WALL) == NULL,
              "not away");
    cr_assert(bed_send_away(&bed, &key));
    cr_expect(disk_tier_read_through(store, &key, &room, WALL) == NULL,
              "there is room");
    fill(&bed, 100);
    cr_assert(disk_tier_locate(store, &key, &away));
    bed.is_lost = true;
    cr_expect(disk_tier_read_through(store, &key, &room, WALL) == NULL,
              "no bytes");
    bed.is_lost = false;
    object = disk_tier_read_through(store, &key, &room, WALL);
    cr_assert(object != NULL);
    cr_expect(bytes_equal(object_value(object), bytes_of(value, 100)));
    cr_expect(object_is_plain_string(object));
    cr_expect(disk_tier_locate(store, &key, &away), "it stays where it is");
    cr_expect(disk_tier_read_through(store, &key, &room, WALL) == NULL,
              "worth memory");
    cr_expect(store_ok(store) && store_unreadable(store) == 0);
    store_free(store);
    bed_end(&bed);
}

/* ---- twins ---- */

enum kind { ALONE = 0, RING = 1, SIBLINGS = 2 };

struct twins {
    uint32_t kind;
    struct rng rng;
    int64_t wall_ms;
    struct store *near, *far; /* all in memory; much of it away */
    struct store *other;      /* another node's, in a ring */
    struct bed bed;           /* of `far` */
    uint64_t sent_away, packed;
};

static uint32_t
roll(struct twins *twins, uint32_t n)
{
    return (uint32_t)rng_below(&twins->rng, n);
}

/* One change, with all that chance has to say about it. */
struct tier_change {
    uint32_t what, db, size, delta;
    char name[ROOM], letter;
    struct store_write write;
    int64_t expire_ms;
    struct buf record; /* of the other node's; empty: none */
};

static void
choose_value(struct twins *twins, struct tier_change *change)
{
    static char data[VALUE_MAX];
    size_t size = roll(twins, 3) == 0 ? roll(twins, VALUE_MAX) : 64;

    if (roll(twins, 5) == 0) size = 8;
    memset(data, '0' + (int)roll(twins, 10), size);
    change->write =
        (struct store_write){.part_count = 1,
                             .is_raw = roll(twins, 3) == 0,
                             .is_text = roll(twins, 3) == 0,
                             .expire = (enum store_expire)roll(twins, 3)};
    change->write.parts[0] = bytes_of(data, size);
    change->write.expire_ms = change->expire_ms;
}

static void
choose(struct twins *twins, struct tier_change *change)
{
    uint32_t n = roll(twins, NAMES);

    (void)snprintf(change->name, ROOM, "key:%0*u", n % 7 == 0 ? 300 : 1, n);
    change->what = roll(twins, twins->kind & RING ? 23 : 12);
    change->db = roll(twins, 2);
    change->size = 1 + roll(twins, 500);
    change->delta = roll(twins, 9);
    change->letter = (char)('a' + roll(twins, 26));
    change->expire_ms = twins->wall_ms + 1 + roll(twins, 3000);
    choose_value(twins, change);
}

/* The other node's key, after a change of its own or as it was. */
static void
choose_record(struct twins *twins, struct tier_change *change)
{
    struct store_key key = make_key(twins->other, change->db, change->name);
    struct record record;

    change->record.used = 0;
    if (roll(twins, 4) == 0) {
        (void)store_delete(twins->other, &key, twins->wall_ms);
    } else if (roll(twins, 3) > 0) {
        cr_assert(store_put(twins->other, &key, &change->write, twins->wall_ms,
                            NULL) == ERR_OK);
    }
    if (store_record(twins->other, &key, twins->wall_ms, &record))
        record_write(&change->record, &record);
}

static uint64_t
add(struct store *store, const struct store_key *key,
    const struct tier_change *change, int64_t wall_ms)
{
    struct object *object = store_get(store, key, STORE_NO_TOUCH, wall_ms);
    int64_t value;

    if (object != NULL && !object_int(object, &value)) return 1;
    return (uint64_t)store_add(store, key, change->delta, wall_ms);
}

static uint64_t
edit(struct store *store, const struct store_key *key,
     const struct tier_change *change, int64_t wall_ms)
{
    char *value = NULL;

    cr_assert(store_edit(store, key, change->size, wall_ms, &value) == ERR_OK);
    value[change->size / 2] = change->letter;
    store_edit_done(store, key);
    return 0;
}

static uint64_t
expire(struct store *store, const struct store_key *key,
       const struct tier_change *change, int64_t wall_ms)
{
    if (store_get(store, key, (enum store_touch)(STORE_NO_TOUCH | STORE_HEAD),
                  wall_ms) == NULL) {
        return 1;
    }
    return (uint64_t)store_set_expiry(
        store, key, change->delta == 0 ? 0 : change->expire_ms, wall_ms);
}

static uint64_t
merge(struct store *store, const struct tier_change *change, int64_t wall_ms)
{
    struct stamp by = STAMP_NEVER;

    if (change->record.used == 0) return 0;
    return by.bits ^ (uint64_t)merge_bytes(store, buf_bytes(&change->record),
                                           wall_ms, &by);
}

/* Of a ring alone. */
static uint64_t
carry_out_ring(struct store *store, const struct store_key *key,
               const struct tier_change *change, int64_t wall_ms)
{
    struct stamp newest = store_newest(store, key);

    switch (change->what) {
    case 12: return store_drop_version(store, key->slot, key->hash, newest, 0);
    case 13:
        return newest.bits > 0 &&
               store_evict(store, key->slot, key->hash, newest, wall_ms);
    case 14:
        if (change->delta == 0)
            store_raise_floor(store, key->slot, key->db,
                              store_mint(store, key->slot, wall_ms), wall_ms);
        return 0;
    case 16: store_note_read(store, key->slot, key->hash); return 0;
    default: return merge(store, change, wall_ms);
    }
}

/* Returns what the caller was told. */
static uint64_t
carry_out(struct store *store, const struct tier_change *change,
          int64_t wall_ms)
{
    struct store_key key = make_key(store, change->db, change->name);

    switch (change->what) {
    case 0:
    case 1:
    case 2:
        return (uint64_t)store_put(store, &key, &change->write, wall_ms, NULL);
    case 3:
        return (uint64_t)store_put_plain(store, &key, change->write.parts[0],
                                         wall_ms);
    case 4: return edit(store, &key, change, wall_ms);
    case 5: return add(store, &key, change, wall_ms);
    case 6:
    case 7: return expire(store, &key, change, wall_ms);
    case 8: return store_delete(store, &key, wall_ms);
    case 9: return store_watch(store, &key, wall_ms);
    case 10: return store_version(store, &key);
    case 11: return store_newest(store, &key).bits;
    default: return carry_out_ring(store, &key, change, wall_ms);
    }
}

static void
compare_key(struct twins *twins, const struct store_key *key)
{
    struct buf near = record_bytes_of(twins->near, key, twins->wall_ms),
               far = record_bytes_of(twins->far, key, twins->wall_ms);

    cr_assert(bytes_equal(buf_bytes(&near), buf_bytes(&far)), "%.*s",
              (int)key->name.size, key->name.data);
    buf_deinit(&near);
    buf_deinit(&far);
}

static void
compare(struct twins *twins)
{
    uint32_t slot, db, n;
    char name[ROOM];

    for (slot = 0; slot < SLOTS; slot++) {
        cr_assert(store_digest(twins->near, slot) ==
                  store_digest(twins->far, slot));
        cr_assert(store_range_digest(twins->near, slot, 0, 0, NULL) ==
                  store_range_digest(twins->far, slot, 0, 0, NULL));
    }
    cr_assert(store_ok(twins->near) && store_ok(twins->far));
    for (db = 0; db < 2; db++) {
        cr_assert(store_count(twins->near, db) == store_count(twins->far, db));
        cr_assert(store_count_expires(twins->near, db) ==
                  store_count_expires(twins->far, db));
        for (n = 0; n < NAMES; n++) {
            struct store_key key;

            (void)snprintf(name, ROOM, "key:%0*u", n % 7 == 0 ? 300 : 1, n);
            key = make_key(twins->far, db, name);
            compare_key(twins, &key);
        }
    }
}

static void
step(struct twins *twins, struct tier_change *change)
{
    struct store_key key;
    uint64_t told;

    choose(twins, change);
    if (twins->kind & RING) choose_record(twins, change);
    key = make_key(twins->far, change->db, change->name);
    if (roll(twins, 3) == 0) {
        twins->packed += bed_pack(&twins->bed, &key);
    } else if (roll(twins, 3) > 0) {
        twins->sent_away += bed_send_away(&twins->bed, &key);
    }
    told = carry_out(twins->near, change, twins->wall_ms);
    cr_assert(carry_out(twins->far, change, twins->wall_ms) == told,
              "change %u of %s", change->what, change->name);
    cr_assert(store_digest(twins->near, key.slot) ==
                  store_digest(twins->far, key.slot),
              "change %u of %s", change->what, change->name);
    if (roll(twins, 8) == 0) compare_key(twins, &key);
}

static struct store *
make_twin(uint32_t kind)
{
    struct store *store = make_store(SLOTS, true);

    if (kind & RING) store_join_ring(store, SKEW);
    store_keep_siblings(store, kind & SIBLINGS);
    return store;
}

static void
tick(struct twins *twins)
{
    store_tick(twins->near, 0, 100000, twins->wall_ms);
    store_tick(twins->far, 0, 100000, twins->wall_ms);
}

static void
live(uint32_t kind)
{
    struct twins twins = {.kind = kind, .rng = {kind + 1}, .wall_ms = WALL};
    struct tier_change change = {0};
    uint32_t i;

    twins.near = make_twin(kind);
    twins.far = make_twin(kind);
    if (kind & RING) {
        twins.other = ring_store(SLOTS, 2);
        store_keep_siblings(twins.other, kind & SIBLINGS);
    }
    bed_begin(&twins.bed, twins.far);
    for (i = 0; i < STEPS; i++) {
        step(&twins, &change);
        bed_work(&twins.bed);
        twins.wall_ms += roll(&twins, 3);
        if (i % 1000 == 0) tick(&twins);
        if (i % 2000 == 0) compare(&twins);
    }
    cr_assert(twins.sent_away > STEPS / 25 && twins.bed.cleaned > 2);
    cr_assert(twins.packed > STEPS / 500 || (kind & SIBLINGS) != 0);
    cr_assert(store_unreadable(twins.far) == 0);
    buf_deinit(&change.record);
    store_free(twins.near);
    store_free(twins.far);
    store_free(twins.other);
    bed_end(&twins.bed);
}

CASE(disk_tier, it_makes_no_difference_to_a_store_alone)
{
    live(ALONE);
}

CASE(disk_tier, it_makes_no_difference_in_a_ring)
{
    live(RING);
}

CASE(disk_tier, it_makes_no_difference_with_siblings)
{
    live(RING | SIBLINGS);
}

/* ---- packed ---- */

CASE(packed, what_nobody_reads_is_packed_in_its_time_and_whole_for_who_asks)
{
    struct store *store = make_store(SLOTS, true);
    struct store_stats before, after;
    char name[ROOM], value[1000];
    uint32_t i, k;

    store_compress_cold(store, true);
    for (i = 0; i < 1000; i++) {
        struct store_key key;

        (void)snprintf(name, ROOM, "key:%u", i);
        key = make_key(store, 0, name);
        memset(value, 'a' + (int)(i % 26), sizeof(value));
        cr_assert(store_put_plain(store, &key, bytes_of(value, sizeof(value)),
                                  WALL) == ERR_OK);
    }
    store_stats(store, &before);
    for (k = 0; k < 200; k++) {
        for (i = 0; i < 500; i++) { /* half of them are read all the time */
            struct store_key key;

            (void)snprintf(name, ROOM, "key:%u", i);
            key = make_key(store, 0, name);
            cr_assert(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
        }
        store_tick(store, 0, 100, WALL);
    }
    store_stats(store, &after);
    cr_expect(after.object_bytes < before.object_bytes * 6 / 10);
    cr_expect(after.object_bytes > before.object_bytes * 5 / 10);
    cr_expect(store_ok(store));
    for (i = 0; i < 1000; i++) {
        struct store_key key;
        const struct object *object;

        (void)snprintf(name, ROOM, "key:%u", i);
        key = make_key(store, 0, name);
        object = store_get(store, &key, STORE_TOUCH, WALL);
        memset(value, 'a' + (int)(i % 26), sizeof(value));
        cr_assert(object != NULL);
        cr_expect(
            bytes_equal(object_value(object), bytes_of(value, sizeof(value))));
    }
    cr_expect(store_ok(store) && store_unreadable(store) == 0);
    store_free(store);
}

static uint32_t
all_unpacked(const void *self, struct bytes name)
{
    (void)self;
    return name.data[0] == 'a' ? STORE_RULE_UNCOMPRESSED : 0;
}

CASE(packed, keys_of_which_a_rule_says_so_are_not)
{
    const struct store_rules rules = {all_unpacked, NULL};
    struct store *store = make_store(SLOTS, true);
    struct store_key a = make_key(store, 0, "a"), b = make_key(store, 0, "b");
    struct found of_a, of_b;
    char value[1000] = {0};
    uint32_t i;

    store_set_rules(store, &rules);
    store_compress_cold(store, true);
    cr_assert(store_put_plain(store, &a, bytes_of(value, 1000), WALL) ==
              ERR_OK);
    cr_assert(store_put_plain(store, &b, bytes_of(value, 1000), WALL) ==
              ERR_OK);
    for (i = 0; i < 200; i++)
        store_tick(store, 0, 100, WALL);
    of_a = lookup_key(store, &a);
    of_b = lookup_key(store, &b);
    cr_expect(object_is_plain_string(place_object(of_a.place)));
    cr_expect(object_encoding(place_object(of_b.place)) == ENCODING_COMPRESSED);
    store_free(store);
}

CASE(disk_tier, what_is_left_of_many_keys_leaves_memory_as_well)
{
    enum { KEYS = 4000, VALUE = 100 };
    struct store *store = make_store(SLOTS, true);
    char name[32], value[VALUE];
    struct bed bed;
    uint32_t i;

    memset(value, 'v', VALUE);
    bed_begin(&bed, store);
    store->is_tier_spent = false;
    for (i = 0; i < KEYS; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "a key of some length:%u", i);
        key = make_key(store, 0, name);
        cr_assert(store_put_plain(store, &key, bytes_of(value, VALUE), WALL) ==
                  ERR_OK);
        if (i % 200 == 0) bed_work(&bed);
        cr_assert(bed_send_away(&bed, &key));
    }
    cr_assert(store_ok(store) && store_external_count(store) == KEYS);
    cr_expect(store_paged_count(store) > KEYS / 4);
    cr_expect(store_paged_count(store) < KEYS * 3 / 4);
    for (i = 0; i < KEYS; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "a key of some length:%u", i);
        key = make_key(store, 0, name);
        cr_assert(store_get(store, &key, STORE_TOUCH, WALL) != NULL, "%u", i);
        if (i % 2 == 0) cr_assert(store_delete(store, &key, WALL));
    }
    cr_expect(store_ok(store) && store_paged_count(store) == 0);
    store_free(store);
    bed_end(&bed);
}

static bool
is_always_out(void *self, const void *at, size_t size, uint64_t *place)
{
    const struct bed *bed = self;

    cr_expect(size > 0 && size <= 256);
    *place = (uint64_t)((const char *)at - bed->heads);
    return true;
}

CASE(disk_tier, what_lies_on_a_page_that_is_out_is_to_be_read_first)
{
    struct store *store = make_store(SLOTS, true);
    struct store_key key = make_key(store, 0, "key"),
                     other = make_key(store, 0, "other");
    char value[100] = {0};
    struct disk_extent away;
    struct disk_tier_io io;
    struct bed bed;

    bed_begin(&bed, store);
    io = bed_io(&bed);
    io.is_out = is_always_out;
    disk_tier_attach(store, &io);
    cr_assert(store_put_plain(store, &key, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_assert(store_put_plain(store, &other, bytes_of(value, 100), WALL) ==
              ERR_OK);
    cr_expect(disk_tier_locate_header(store, &key, &away) == false,
              "in memory");
    cr_assert(bed_send_away(&bed, &key));
    cr_assert(eq(u64, store_paged_count(store), 1));
    cr_expect(disk_tier_locate_header(store, &key, &away));
    cr_expect(away.place == 0 && away.bytes >= 32);
    cr_expect(disk_tier_locate_header(store, &other, &away) == false);
    /* what was read there is no value: the next look finds it */
    cr_expect(disk_tier_finish_fetch(store, &key, &away, bytes_of(value, 32)));
    cr_expect(store_get(store, &key, STORE_TOUCH, WALL) != NULL);
    cr_expect(store_ok(store));
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, what_takes_no_memory_is_not_evicted_for_it)
{
    enum { KEYS = 400, VALUE = 1000 };
    struct store *store = make_store(SLOTS, true);
    char name[32], value[VALUE] = {0};
    struct bed bed;
    uint32_t i;

    bed_begin(&bed, store);
    store_limit(store, 0, POLICY_ALLKEYS_LRU);
    for (i = 0; i < KEYS; i++) {
        struct store_key key;

        (void)snprintf(name, sizeof(name), "key:%u", i);
        key = make_key(store, 0, name);
        cr_assert(store_put_plain(store, &key, bytes_of(value, VALUE), WALL) ==
                  ERR_OK);
        if (i % 50 == 0) bed_work(&bed);
        if (i % 2 == 0) cr_assert(bed_send_away(&bed, &key));
    }
    cr_assert(eq(u64, store_paged_count(store), KEYS / 2));
    cr_expect(store_evict_bytes(store, 20 * VALUE, NULL, NULL, WALL) >=
              20 * VALUE);
    cr_expect(eq(u64, store_paged_count(store), KEYS / 2));
    cr_expect(store_count(store, 0) < KEYS && store_ok(store));
    store_free(store);
    bed_end(&bed);
}

/* Nominate 100 keys that were written a second apart, `later_ms` after the last
 * one. Return how many are evicted, which must be the oldest. */
static uint32_t
evict_nominees(int64_t later_ms)
{
    enum { KEYS = 100 };
    static const char text[100];
    struct store *store = make_store(SLOTS, true);
    struct store_key keys[KEYS];
    struct buf list = {0};
    int64_t wall_ms = WALL;
    char names[KEYS];
    uint32_t evicted;
    struct bed bed;

    bed_begin(&bed, store);
    store_limit(store, 0, POLICY_ALLKEYS_LRU);
    for (uint32_t i = 0; i < KEYS; i++) {
        names[i] = (char)i;
        keys[i] = store_key(store, 0, bytes_of(&names[i], 1));
        wall_ms += 1000;
        cr_assert(store_put_plain(store, &keys[i], bytes_of(text, sizeof(text)),
                                  wall_ms) == ERR_OK);
        cr_assert(bed_send_away(&bed, &keys[i]));
    }
    for (uint32_t i = 0; i < KEYS; i++)
        nominees_put(&list, &keys[i * 37 % KEYS]);
    cr_assert(nominees_evict(store, buf_bytes(&list), wall_ms + later_ms));
    evicted = KEYS - (uint32_t)store_count(store, 0);
    for (uint32_t i = evicted; i < KEYS; i++)
        cr_expect(lookup_key(store, &keys[i]).place.bucket != NULL);
    buf_deinit(&list);
    store_free(store);
    bed_end(&bed);
    return evicted;
}

CASE(disk_tier, nominees_far_newer_than_the_others_stay)
{
    cr_expect(eq(u32, evict_nominees(0), 75));
    cr_expect(eq(u32, evict_nominees(3600000), 100));
}

static bool
never_begin(void *self)
{
    (void)self;
    return false;
}

static bool
is_even_slot(void *self, uint32_t slot)
{
    (void)self;
    return slot % 2 == 0;
}

static void
sum_hashes(void *self, uint32_t slot, uint64_t hash, enum store_drop why)
{
    (void)slot;
    cr_expect(why == DROP_PURGED);
    *(uint64_t *)self += hash;
}

CASE(disk_tier, a_nominee_that_is_named_twice_is_removed_again)
{
    static const struct store_key NAMED[] = {
        {.slot = 0, .hash = 1},                         /* only once */
        {.slot = 0, .hash = 2}, {.slot = 0, .hash = 2}, /* wanted */
        {.slot = 1, .hash = 4}, {.slot = 1, .hash = 4}, /* led by another */
    };
    uint64_t removed = 0;
    const struct store_order order = {.begin = never_begin,
                                      .may_drop = is_even_slot,
                                      .dropped = sum_hashes,
                                      .self = &removed};
    struct store *store = make_store(SLOTS, true);
    struct buf list = {0};

    store_set_order(store, &order);
    for (size_t i = 0; i < ARRAY_LEN(NAMED); i++)
        nominees_put(&list, &NAMED[i]);
    cr_assert(nominees_evict(store, buf_bytes(&list), WALL));
    cr_expect(eq(u64, removed, 2));
    buf_deinit(&list);
    store_set_order(store, NULL);
    store_free(store);
}

CASE(disk_tier, buffers_of_a_ring_refuse_no_write)
{
    enum { LIMIT = 32 << 20, WRITE = 1 << 20 };
    static const struct store_order ORDER = {.begin = never_begin};
    struct store *store = make_store(SLOTS, true);
    struct bed bed;

    bed_begin(&bed, store);
    store_limit(store, LIMIT, POLICY_NOEVICTION);
    store_set_order(store, &ORDER);
    for (int64_t bytes = 0; bytes < LIMIT + LIMIT / 2; bytes += WRITE / 2) {
        store->evictor.other_bytes = bytes;
        cr_assert(store_make_room(store, WRITE, WALL) == ERR_OK);
        cr_assert(not(store_is_overfull(store)));
    }
    store_set_disk_full(store, true);
    cr_expect(store_is_overfull(store));
    store_set_order(store, NULL);
    store_free(store);
    bed_end(&bed);
}

CASE(disk_tier, the_routine_scrub_reads_no_paged_header)
{
    static const char text[500];
    struct store *store = make_store(1, true);
    const struct store_key key = make_key(store, 0, "key");
    struct bed bed;

    store_join_ring(store, 500);
    bed_begin(&bed, store);
    cr_assert(store_put_plain(store, &key, bytes_of(text, sizeof(text)),
                              WALL) == ERR_OK);
    cr_assert(bed_send_away(&bed, &key) && store_paged_count(store) == 1);
    place_object(lookup_key(store, &key).place)->check ^= 1;
    cr_expect(scrub_resident(store, 0, NULL) == false);
    cr_expect(store_scrub_slot(store, 0, NULL));
    store_free(store);
    bed_end(&bed);
}

static bool
grow_always(void *self)
{
    (void)self;
    return true;
}

/* The heap never touches its cells, so they need no memory. */
FULL_CASE(disk_tier, the_file_of_headers_grows_past_32_gib)
{
    const uintptr_t first = (uintptr_t)1 << 40;
    struct mapped_heap *heap;
    void *cell;

    heap = mapped_heap_new(
        &(struct mapped_heap_memory){(char *)first, grow_always, NULL});
    do {
        cell = mapped_heap_take(heap, MAPPED_HEAP_CELL_MAX);
    } while (cell != NULL && (uintptr_t)cell - first <= UINT64_C(32) << 30);
    cr_assert(cell != NULL);
    mapped_heap_give(heap, cell, MAPPED_HEAP_CELL_MAX);
    cr_expect(mapped_heap_take(heap, MAPPED_HEAP_CELL_MAX) == cell);
    mapped_heap_free(heap);
}
