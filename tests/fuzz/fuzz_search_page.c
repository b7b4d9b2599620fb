/*
 * Merge the replies of primaries into a page. An input is
 *
 *     u8 choice of query | bytes reply ...
 *
 * The same replies answer the listing and every fetch.
 */
#include "coord/search/page.h"
#include "redis/resp/count.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint32_t
split(const char *text, struct bytes *words)
{
    uint32_t count = 0;

    for (const char *end; (end = strchr(text, ';')) != NULL; text = end + 1)
        words[count++] = bytes_of(text, (size_t)(end - text));
    return count;
}

static const char *
take(struct coord *coord, struct search *search, struct wire_reader replies,
     bool is_listing)
{
    struct parts *parts = parts_new(JOIN_SEARCH, 2);
    const char *failure;

    do {
        struct buf *reply = &parts_add(parts, 0)->reply;

        wire_put_u8(reply, SEARCH_TAG);
        wire_put_raw(reply, wire_bytes(&replies));
    } while (parts->count < 8 && !replies.is_bad && !wire_is_done(&replies));
    failure = is_listing ? page_take_listing(coord, search, parts)
                         : page_take_fetched(coord, search, parts);
    parts_free(parts);
    return failure;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const queries[] = {
        "*;", "*;SORTBY;n;DESC;LIMIT;1;2;WITHSCORES;",
        "*;NOCONTENT;LIMIT;0;2000000;",
        "*=>[KNN 3 @v $q];PARAMS;2;q;1234;SORTBY;n;LIMIT;1;5;"};
    static const struct hash_key key;
    static struct coord coord;
    struct wire_reader in = wire_reader(bytes_of(data, min_u64(size, 1 << 16)));
    uint8_t choice = wire_u8(&in);
    struct search search = {.reads = choice & 4, .spare = 2};
    struct query_error error;
    struct bytes words[16];
    struct reply reply;
    const char *failure;
    bool is_temporary;
    uint32_t count =
        split("SCHEMA;n;NUMERIC;v;VECTOR;FLAT;6;TYPE;FLOAT32;DIM;1;"
              "DISTANCE_METRIC;L2;",
              words);

    search.schema = schema_parse(words, count, &is_temporary, &error);
    count = split(queries[choice % ARRAY_LEN(queries)], words);
    search.query =
        query_parse(search.schema, &key, QUERY_DIALECT_1, words, count, &error);
    ASSERT(search.query != NULL);
    failure = take(&coord, &search, in, true);
    while (failure == NULL && page_lacks(&search) > 0)
        failure = take(&coord, &search, in, false);
    reply_init(&reply);
    reply.proto = choice & 8 ? 3 : 2;
    if (failure == NULL) {
        ASSERT(page_count(&search.page.hits) <= search.query->count);
        page_reply(&search, &reply);
        ASSERT(resp_count(buf_bytes(&reply.out)) == 1);
    }
    reply_deinit(&reply);
    search_clear_page(&coord, &search);
    query_free(search.query);
    schema_free(search.schema);
    return 0;
}
