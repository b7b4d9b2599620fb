/*
 * kula-ctl backup turns any segment into RDB items, or refuses it. The input is
 * used as a segment, and as the rows of a group, since few changes to a segment
 * get past its checksums.
 */
#include "storage/persist/extract.h"
#include "storage/persist/journal_format.h"
#include "storage/rdb/writer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WALL_MS = 1000, SALT = 7 };

static bool
apply(void *context, const struct log_frame *frame)
{
    uint64_t hash;

    (void)extract_key_hash(frame, &hash);
    extract_apply(context, frame);
    return true;
}

static bool
wants(void *context, const struct object *object)
{
    (void)context;
    return !object_is_stub(object);
}

static void
convert(struct bytes segment, bool is_of_ring)
{
    struct rdb_writer writer = {.dialect = RDB_FOR_KULA};
    const struct extract_visitor visitor = {wants, rdb_writer_add, &writer};
    struct log_prefix prefix = {0};
    uint8_t slots[SLOT_COUNT / 8];
    struct extract extract;

    memset(slots, 0xff, sizeof(slots));
    log_prefix_scan(&prefix, 1, segment);
    log_prefix_finish(&prefix);
    extract_init(&extract, is_of_ring, WALL_MS);
    (void)extract_frames(&prefix, 1, segment, slots, apply, &extract);
    ASSERT(extract_keys(&extract, &visitor) != EXTRACT_STOPPED);
    extract_deinit(&extract);
    log_prefix_deinit(&prefix);
    rdb_writer_deinit(&writer);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct log_frame group = {LOG_ANY_SLOT, JOURNAL_GROUP, 0,
                                    bytes_of(data, size)};
    char heads[LOG_HEAD_BYTES + LOG_FRAME_BYTES];
    struct buf segment = {0};

    if (size > 0 && data[0] == 'K') {
        convert(group.payload, size % 2 == 0);
        return 0;
    }
    frame_put_head(heads, 1, SALT);
    frame_put(heads + LOG_HEAD_BYTES, SALT, LOG_HEAD_BYTES, &group,
              frame_check(group.payload));
    buf_must_add(&segment, heads, sizeof(heads));
    buf_must_add(&segment, data, size);
    convert(buf_bytes(&segment), size % 2 == 0);
    buf_deinit(&segment);
    return 0;
}
