/*
 * The input is read as an RDB file in small chunks, and as the body of a DUMP
 * payload. Each collection that can be read is built, copied in pieces through
 * the writer and the reader, and must then have the same payload.
 */
#include "storage/rdb/builder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/walker.h"
#include "storage/rdb/writer.h"
#include "storage/types/layout.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { CHUNK_BYTES = 61, PIECE_BYTES = 50, DECODED_BYTES_MAX = 1 << 20 };

struct state {
    struct bytes rest;
    struct pool pool;
    struct collection collection;
    struct rdb_builder builder;
    bool is_open;
    size_t decoded;
};

static struct bytes
next_chunk(void *self)
{
    struct state *state = self;
    struct bytes chunk =
        bytes_of(state->rest.data, min_u64(state->rest.size, CHUNK_BYTES));

    state->rest = layout_after(state->rest, chunk.size);
    return chunk;
}

static struct bytes
encode(struct rdb_writer *writer, const struct collection *collection,
       struct stream_id *cursor, uint64_t budget)
{
    bool is_walked =
        rdb_walk(collection, cursor, budget, rdb_writer_add, writer);

    ASSERT(is_walked);
    return rdb_writer_payload(writer);
}

static void
copy_in_pieces(const struct collection *from, struct collection *to,
               struct rdb_writer *writer)
{
    struct stream_id cursor = STREAM_ID_MIN;

    do {
        struct bytes piece = encode(writer, from, &cursor, PIECE_BYTES);
        struct rdb_builder builder;
        struct rdb_input input;
        bool is_read;

        rdb_builder_init(&builder, to, 0);
        is_read = rdb_open_payload(&input, piece) &&
                  rdb_read_payload(&input, (struct rdb_key){0}, rdb_builder_add,
                                   &builder);
        ASSERT(is_read);
        rdb_builder_deinit(&builder);
    } while (!stream_id_equal(cursor, STREAM_ID_MIN));
}

static void
check_copy(struct state *state)
{
    struct rdb_writer first = {.dialect = RDB_FOR_KULA}, second = first;
    struct stream_id cursor = STREAM_ID_MIN;
    struct collection copy;
    struct bytes copied;
    struct bytes expected =
        encode(&first, &state->collection, &cursor, UINT64_MAX);

    layout_init(&copy, &state->pool, collection_type(&state->collection));
    if (copy.type == TYPE_HASH && state->decoded % 2 == 1)
        second.dialect = RDB_FOR_VALKEY;
    copy_in_pieces(&state->collection, &copy, &second);
    second.dialect = RDB_FOR_KULA;
    copied = encode(&second, &copy, &cursor, UINT64_MAX);
    ASSERT(bytes_equal(copied, expected));
    layout_deinit(&copy);
    rdb_writer_deinit(&first);
    rdb_writer_deinit(&second);
}

static void
close_collection(struct state *state)
{
    if (!state->is_open) return;
    rdb_builder_deinit(&state->builder);
    layout_deinit(&state->collection);
    state->is_open = false;
}

static bool
visit(void *context, const struct rdb_item *item)
{
    struct state *state = context;

    state->decoded += rdb_item_bytes(item);
    if (state->decoded > DECODED_BYTES_MAX) return false;
    if (item->kind == RDB_STRING || item->kind == RDB_LIBRARY)
        (void)hash_plain(item->text);
    if (item->kind == RDB_KEY && item->key.type != TYPE_STRING) {
        layout_init(&state->collection, &state->pool, item->key.type);
        rdb_builder_init(&state->builder, &state->collection, 0);
        state->is_open = true;
    }
    if (!state->is_open) return true;
    if (item->kind != RDB_KEY_END)
        return rdb_builder_add(&state->builder, item);
    check_copy(state);
    close_collection(state);
    return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct hash_key hash_key;
    struct state state = {.rest = bytes_of(data, size)};
    struct rdb_input input = rdb_input_of_source(next_chunk, &state);

    pool_init(&state.pool, &hash_key);
    (void)rdb_read_whole_file(&input, visit, &state);
    ASSERT(rdb_input_is_ok(&input) == (input.error[0] == '\0'));
    ASSERT(rdb_input_offset(&input) <= size);
    close_collection(&state);
    input = rdb_input_of_bytes(bytes_of(data, size));
    input.version = size > 0 && data[0] == RDB_TYPE_VALKEY_HASH_EXPIRY
                        ? RDB_VERSION_VALKEY_9
                        : RDB_VERSION_REDIS_7_4;
    (void)rdb_read_payload(&input, (struct rdb_key){0}, visit, &state);
    close_collection(&state);
    pool_deinit(&state.pool);
    return 0;
}
