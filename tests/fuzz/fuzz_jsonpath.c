/*
 * A path, which is run on a fixed document. Every match must be a value of that
 * document, and a second run must find the same.
 */
#include "storage/types/json/jsonpath.h"
#include "storage/types/json/parse.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char text[] =
    "{\"a\":{\"b\":[1,2.5,\"text\",null,true,[1],{\"n\":1,\"s\":\"x'y\"}],"
    "\"n\":0},\"deep\":[[[[[[[[[[[[{\"a\":18446744073709551615}]]]]]]]]]]]],"
    "\"\":\"\",\"c\":1,\"d\":1,\"e\":1,\"f\":1,\"g\":1,\"h\":1,\"i\":1,\"j\":1,"
    "\"k\":1,\"l\":1,\"m\":1,\"n\":1,\"m3\":[3],\"o\":1,\"m20\":[20,21],"
    "\"s\":\"tttttttttttttttttttttttttttttttt\\u00e9\"}";

static void
check_matches(const struct jsonpath *path, const struct collection *doc)
{
    int64_t steps = jsonpath_steps(doc), more = 2 * steps;
    struct buf first = {0}, second = {0};
    struct jsonpath_match match;
    size_t at;

    if (jsonpath_select(path, doc, &steps, &first) &&
        (!jsonpath_select(path, doc, &more, &second) ||
         !bytes_equal(buf_bytes(&first), buf_bytes(&second))))
        abort();
    for (at = 0; at < first.used; at += sizeof(match)) {
        memcpy(&match, first.data + at, sizeof(match));
        if (match.rank >= collection_count(doc) ||
            (match.depth == 0) != (doc_at(doc, match.rank).parent == 0))
            abort();
    }
    buf_deinit(&first);
    buf_deinit(&second);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct doc_parser parser = {.memory_max = UINT64_MAX};
    struct collection doc;
    struct jsonpath path;
    struct pool pool;
    int64_t spare = 0;

    pool_init(&pool, NULL);
    layout_init(&doc, &pool, TYPE_JSON);
    if (jsonpath_parse(&path, bytes_of(data, size), &pool) == NULL) {
        if (doc_parse(&parser, bytes_str(text), &doc) != DOC_PARSED) abort();
        check_matches(&path, &doc);
        path.pattern_steps = &spare;
        check_matches(&path, &doc);
        if (jsonpath_take_last(&path) != NULL) check_matches(&path, &doc);
    }
    jsonpath_deinit(&path);
    layout_deinit(&doc);
    (void)tree_sweep(&pool, UINT32_MAX);
    pool_deinit(&pool);
    return 0;
}
