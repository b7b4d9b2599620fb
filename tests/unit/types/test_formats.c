/* The encodings of collections are part of the log and bus formats. */
#include "storage/types/change_set.h"
#include "storage/types/image.h"
#include "support/case.h"
#include "unit/bus/golden.h"

struct bed {
    struct hash_key hash_key;
    struct pool pool;
    struct collection collection;
    struct change change;
    struct buf ops;
};

static struct collection *
begin(struct bed *bed, enum value_type type, enum change_mode mode)
{
    const uint8_t seed[32] = {0};

    *bed = (struct bed){
        .change = {.mode = mode, .stamp = {0x0207}, .ops = &bed->ops}};
    hash_key_init(&bed->hash_key, seed);
    pool_init(&bed->pool, &bed->hash_key);
    layout_init(&bed->collection, &bed->pool, type);
    bed->collection.stamp.bits = 0x0107;
    change_set_begin(&bed->collection, &bed->change);
    return &bed->collection;
}

/* No prefix of a change set is taken for one. */
static void
expect_change_set(struct bed *bed, const char *golden)
{
    struct change_set set;
    size_t size;

    cr_assert(change_set_end(&bed->collection, STAMP_NEVER));
    cr_expect(golden_is(golden, buf_bytes(&bed->ops)));
    for (size = 0; size <= bed->ops.used; size++) {
        struct wire_reader reader = wire_reader(bytes_of(bed->ops.data, size));

        cr_expect(change_set_read(&reader, &set) == (size == bed->ops.used));
    }
}

static void
expect_inline(struct bed *bed, const char *golden)
{
    char lead[IMAGE_INLINE_LEAD_MAX];
    struct bytes parts[2];

    image_inline(&bed->collection, lead, parts);
    bed->ops.used = 0;
    buf_must_add(&bed->ops, parts[0].data, parts[0].size);
    buf_must_add(&bed->ops, parts[1].data, parts[1].size);
    cr_expect(golden_is(golden, buf_bytes(&bed->ops)));
}

static void
end(struct bed *bed)
{
    buf_deinit(&bed->ops);
    layout_deinit(&bed->collection);
    pool_deinit(&bed->pool);
}

CASE(formats, a_list_matches_its_golden_files)
{
    struct bed bed;
    struct collection *list = begin(&bed, TYPE_LIST, CHANGE_FENCED);

    collection_insert(list, 0, BYTES_LIT("a"));
    collection_insert(list, 1, BYTES_LIT("b"));
    collection_insert(list, 2, BYTES_LIT("c"));
    collection_set(list, 1, BYTES_LIT("d"));
    collection_patch(list, 1, 1, BYTES_LIT("e"));
    collection_remove_range(list, 0, 1);
    expect_change_set(&bed, "change-set-list");
    expect_inline(&bed, "inline-list");
    end(&bed);
}

CASE(formats, a_sorted_set_matches_its_golden_files)
{
    struct bed bed;
    struct collection *set = begin(&bed, TYPE_ZSET, CHANGE_FENCED);

    (void)collection_put(set,
                         &(struct element){.name = BYTES_LIT("a"), .score = 2});
    expect_change_set(&bed, "change-set-zset");
    expect_inline(&bed, "inline-zset");
    end(&bed);
}

CASE(formats, a_hash_with_an_overlay_matches_its_golden_files)
{
    struct bed bed;
    struct collection *hash = begin(&bed, TYPE_HASH, CHANGE_UNFENCED);
    uint64_t position = 0;

    (void)collection_put(hash, &(struct element){BYTES_LIT("f"), BYTES_LIT("v"),
                                                 .expire_ms = 300});
    (void)collection_remove(hash, BYTES_LIT("g"));
    collection_set_expiry(hash, 5);
    expect_change_set(&bed, "change-set-hash");
    bed.ops.used = 0;
    image_write_header(hash, &bed.ops);
    cr_assert(image_write(hash, &position, SIZE_MAX, &bed.ops) == IMAGE_DONE);
    cr_expect(golden_is("image-hash", buf_bytes(&bed.ops)));
    end(&bed);
}

CASE(formats, a_small_hash_matches_its_golden_file)
{
    struct bed bed;
    struct collection *hash = begin(&bed, TYPE_HASH, CHANGE_FENCED);

    (void)collection_put(
        hash, &(struct element){.name = BYTES_LIT("f"), BYTES_LIT("v")});
    hash->horizon.bits = 0x0107;
    expect_inline(&bed, "inline-hash");
    end(&bed);
}
