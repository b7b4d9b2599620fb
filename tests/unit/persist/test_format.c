/* The bytes of frames and footers, and what they say without a store. */
#include "journal_world.h"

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
    const struct disk_tier_io tier = {.read = world_read_log, .self = disk};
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
