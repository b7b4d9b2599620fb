/*
 * Any bytes where a segment of the log should be: what is no frame is left out,
 * what a frame says is done or counted as unknown, and the store is sound
 * afterwards, in memory that follows what was read.
 *
 * The first byte: bit 0: the store is in a ring; bit 1: it keeps siblings; bit
 * 2: the rest is not a segment but {kind, flags, u16 size, payload} rows, of
 * which one is made, with the checksums that no fuzzer guesses; bit 3: the rows
 * are a footer's, and there is a disk tier; bit 4: the segment made of rows is
 * ordered; bit 5: the machine has rebooted.
 */
#include "base/hash.h"
#include "storage/log/manifest.h"
#include "storage/object/checksum.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/nominees.h"
#include "storage/persist/recovery.h"
#include "storage/persist/set_recovery.h"
#include "storage/store/replicate.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/memory.h"

#include <stdlib.h>

enum { ROW_HEAD = 4, SALT = 12345, AT_CHECK = 8 };

#define WALL_MS INT64_C(1790000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check(bool is_right)
{
    if (!is_right) abort();
}

static struct store *
make_store(uint32_t kind)
{
    struct store_config config = {.slot_count = 1,
                                  .node = 1,
                                  .rng_seed = 1,
                                  .wall_ms = WALL_MS,
                                  .is_single = true};
    struct store *store = store_new(&config);

    if (kind & 1) store_join_ring(store, 500);
    store_keep_siblings(store, kind & 2);
    return store;
}

static void
put_frame(struct buf *out, const struct log_frame *frame)
{
    char head[LOG_FRAME_BYTES];

    frame_put(head, SALT, out->used, frame, frame_check(frame->payload));
    buf_must_add(out, head, sizeof(head));
    buf_must_add(out, frame->payload.data, frame->payload.size);
}

/* An object's own checksum, too, where it has a value. */
static void
mend_object(struct bytes payload)
{
    struct journal_image image;

    if (!journal_image(payload, &image)) return;
    bytes_put_little((char *)(uintptr_t)payload.data + AT_CHECK,
                     checksum_of(image.value), 4);
}

static void
wrap(struct buf *out, struct bytes input, bool is_ordered)
{
    char head[LOG_HEAD_BYTES];
    size_t at = 0;

    frame_put_head(head, 1, SALT);
    if (is_ordered) frame_order_head(head, 0);
    buf_must_add(out, head, sizeof(head));
    while (input.size - at >= ROW_HEAD) {
        const char *row = input.data + at;
        struct log_frame frame = {.kind = (uint8_t)row[0],
                                  .flags = (uint8_t)row[1]};
        size_t size = bytes_little(row + 2, 2);
        struct buf payload = {0};

        at += ROW_HEAD;
        if (size > input.size - at) size = input.size - at;
        buf_must_add(&payload, input.data + at, size);
        frame.payload = buf_bytes(&payload);
        if (frame.kind == JOURNAL_OBJECT) mend_object(frame.payload);
        if (frame.kind == JOURNAL_GROUP) frame.slot = LOG_ANY_SLOT;
        put_frame(out, &frame);
        buf_deinit(&payload);
        at += size;
    }
}

static void
load(struct store *store, struct bytes segment)
{
    struct recovery load = {.parts = 1};
    struct log_reader reader;
    struct log_frame frame;
    struct log_range range;
    enum log_read what;
    size_t last = 0;
    bool is_hurt;

    if (log_reader_init(&reader, segment, &is_hurt) != ERR_OK) return;
    while ((what = log_reader_next(&reader, &frame, &range)) != LOG_READ_DONE) {
        if (what != LOG_READ_FRAME) {
            check(range.from >= last && range.from < range.to);
            check(range.to <= segment.size);
            last = range.to;
        } else if (!log_reader_is_ok(&reader, &frame)) {
            log_reader_damaged(&reader);
        } else if (recovery_wants(store, &load, &frame)) {
            recovery_apply(store, &load, &reader, &frame, WALL_MS);
        }
    }
    recovery_deinit(&load);
}

/* Unless damage is reported, a set's entries lead from its checkpoint to its
 * position. */
static void
check_set(const struct recovered_set *set)
{
    struct wire_reader entries = wire_reader(buf_bytes(&set->entries));
    struct position last = set->checkpoint, position;
    struct bytes header;

    while (set_recovery_next_entry(&entries, &position, &header)) {
        check(position.index == last.index + 1 || set->loss == LOG_LOSS_DAMAGE);
        last = position;
    }
    check(position_equal(last, set->position));
}

/* The bytes serve as two segments, so that marks can refer to another. */
static void
load_sets(struct bytes segment, bool has_rebooted)
{
    struct set_recovery recovery = {.prefix.boot = has_rebooted ? 0 : 1};
    struct log_reader reader;
    struct log_frame frame;
    bool is_hurt;
    size_t i;

    for (i = 1; i <= 2; i++)
        log_prefix_scan(&recovery.prefix, i, segment);
    if (segment.size > LOG_HEAD_BYTES && segment.size % 2 == 0) {
        log_prefix_scan_summary(&recovery.prefix, 3, segment,
                                bytes_of(segment.data + LOG_HEAD_BYTES,
                                         segment.size - LOG_HEAD_BYTES));
    }
    log_prefix_finish(&recovery.prefix);
    for (i = 1; i <= 2; i++) {
        if (log_reader_init(&reader, segment, &is_hurt) != ERR_OK) break;
        reader.id = i;
        while (log_reader_next_any(&reader, &frame))
            (void)set_recovery_read(&recovery, &reader, &frame);
    }
    set_recovery_finish(&recovery);
    for (i = 0; i < recovery.count; i++) {
        const struct recovered_set *set = &recovery.sets[i];

        check(set_recovery_find(&recovery, set->id) == set);
        check_set(set);
    }
    set_recovery_deinit(&recovery);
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

static void
load_rows(struct store *store, struct bytes input)
{
    const struct disk_tier_io tier = {.read = read_nothing};
    struct recovery load = {.parts = 1};
    size_t at = 0;

    disk_tier_attach(store, &tier);
    while (input.size - at >= ROW_HEAD) {
        const char *row = input.data + at;
        struct log_frame frame = {.kind = (uint8_t)row[0],
                                  .flags = (uint8_t)row[1]};
        size_t size = bytes_little(row + 2, 2);
        struct buf payload = {0};

        at += ROW_HEAD;
        if (size > input.size - at) size = input.size - at;
        buf_must_add(&payload, input.data + at, size);
        frame.payload = buf_bytes(&payload);
        recovery_apply_footer(store, &load, &frame, WALL_MS);
        buf_deinit(&payload);
        at += size;
    }
    recovery_deinit(&load);
}

/* Random entries with a valid checksum are rejected or encode to themselves. */
static void
decode_manifest(struct bytes entries)
{
    struct buf file = {0}, again = {0};
    struct manifest manifest;

    (void)manifest_decode(&manifest, entries);
    manifest_deinit(&manifest);
    wire_put_raw(&file, BYTES_LIT("KULALST1"));
    wire_put_raw(&file, entries);
    wire_put_u64(&file, hash_plain(buf_bytes(&file)));
    if (manifest_decode(&manifest, buf_bytes(&file))) {
        manifest_encode(&manifest, &again);
        check(bytes_equal(buf_bytes(&file), buf_bytes(&again)));
    }
    manifest_deinit(&manifest);
    buf_deinit(&file);
    buf_deinit(&again);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t before = mem_live_bytes();
    struct buf wrapped = {0};
    struct bytes segment;
    struct store *store;

    if (size == 0) return 0;
    store = make_store(data[0]);
    segment = bytes_of(data + 1, size - 1);
    decode_manifest(segment);
    if (data[0] & 8) {
        load_rows(store, segment);
    } else if (data[0] & 4) {
        wrap(&wrapped, segment, data[0] & 16);
        load_sets(buf_bytes(&wrapped), data[0] & 32);
        load(store, buf_bytes(&wrapped));
    } else {
        load_sets(segment, data[0] & 32);
        load(store, segment);
    }
    (void)nominees_evict(store, segment, WALL_MS);
    check(store_ok(store));
    check(mem_live_bytes() < before + 8 * 1024 * 1024 + 16 * size);
    store_tick(store, 0, 1000, WALL_MS + 1000);
    check(store_ok(store));
    store_free(store);
    buf_deinit(&wrapped);
    check(mem_live_bytes() == before);
    return 0;
}
