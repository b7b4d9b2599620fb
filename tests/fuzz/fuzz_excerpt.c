/*
 * Any bytes may arrive as an excerpt, or as the filter for one. A filtered
 * excerpt is well formed, and has its key's type and size.
 */
#include "storage/store/collections/preload.h"
#include "storage/store/excerpt.h"
#include "storage/types/operation.h"
#include "unit/store/collections.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MEMBERS = 26 };

static void
filter_letters(struct store *store, enum value_type type, struct bytes filter)
{
    struct excerpt_range range = {EXCERPT_FILTERED, filter};
    struct store_key key = make_key(store, 0, "letters");
    struct buf out = {0};
    uint64_t count = 0;

    wire_put_u8(&out, (uint8_t)type);
    wire_put_u8(&out, 0);
    wire_put_u64(&out, 0);
    for (int i = 0; i < MEMBERS; i++) {
        char name = (char)('a' + i);
        struct operation put = {.code = OPERATION_PUT,
                                .element.name = {&name, 1}};

        ASSERT(operation_write(&out, type, &put));
    }
    ASSERT(excerpt_put(store, &key, buf_bytes(&out), WALL));
    out.used = 0;
    if (excerpt_write(store, &key, &range, WALL, &out)) {
        excerpt_read_count(buf_bytes(&out), &count);
        ASSERT(count == MEMBERS && excerpt_type(buf_bytes(&out)) == type);
        ASSERT(excerpt_put(store, &key, buf_bytes(&out), WALL));
        ASSERT(store_live_version(store, &key, WALL) != 0);
    }
    buf_deinit(&out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct excerpt_range range = {EXCERPT_FILTERED, input};
    struct store *store = ring_store(1, 1);
    struct store_key key = make_key(store, 0, "k");
    struct preload_piece piece;
    struct buf out = {0};
    uint64_t count;

    excerpt_read_count(input, &count);
    (void)excerpt_read_piece(input, &piece);
    (void)excerpt_has_expired(input, WALL);
    if (excerpt_is_usable(store, input, false) &&
        excerpt_put(store, &key, input, WALL))
        (void)!excerpt_write(store, &key, &range, WALL, &out);
    filter_letters(store, TYPE_SET, input);
    filter_letters(store, TYPE_ZSET, input);
    buf_deinit(&out);
    store_free(store);
    return 0;
}
