/*
 * A JSON text. If it parses, its printed form must parse to an equal document
 * that prints the same. It is then merged into another document and removed
 * again, which must leave no row behind.
 */
#include "storage/types/json/compare.h"
#include "storage/types/json/parse.h"
#include "storage/types/json/print.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
require(bool condition)
{
    if (!condition) abort();
}

static bool
parse(struct bytes text, struct pool *pool, struct collection *doc)
{
    struct doc_parser parser = {.memory_max = 1 << 26};

    layout_init(doc, pool, TYPE_JSON);
    return doc_parse(&parser, text, doc) == DOC_PARSED;
}

static void
print(const struct doc_value *value, struct buf *out)
{
    struct doc_printer printer = {.out = out, .bytes_max = SIZE_MAX};

    doc_print(&printer, value);
    require(!printer.has_failed);
}

static void
check_round_trip(const struct doc_value *value, struct pool *pool)
{
    struct buf first = {0}, second = {0};
    int64_t steps = INT64_MAX;
    struct collection copy;
    struct doc_value again;

    print(value, &first);
    require(parse(buf_bytes(&first), pool, &copy));
    again = doc_at(&copy, 0).value;
    print(&again, &second);
    require(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    require(doc_equal(value, &again, &steps));
    layout_deinit(&copy);
    buf_deinit(&first);
    buf_deinit(&second);
}

static void
check_changes(const struct doc_value *value, struct pool *pool)
{
    int64_t steps = INT64_MAX;
    struct collection doc;
    struct doc_value root;

    require(parse(BYTES_LIT("{\"a\":{\"b\":[1],\"c\":2}}"), pool, &doc));
    doc_merge(&doc, 0, value);
    root = doc_at(&doc, 0).value;
    check_round_trip(&root, pool);
    doc_replace(&doc, 0, value);
    root = doc_at(&doc, 0).value;
    require(doc_equal(value, &root, &steps));
    if (doc_is_container(&root)) doc_remove(&doc, doc_span_of(&root));
    require(collection_count(&doc) == 2); /* the root and the next ID */
    layout_deinit(&doc);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct collection doc;
    struct pool pool;

    pool_init(&pool, NULL);
    if (parse(bytes_of(data, size), &pool, &doc)) {
        struct doc_value value = doc_at(&doc, 0).value;

        check_round_trip(&value, &pool);
        check_changes(&value, &pool);
    }
    layout_deinit(&doc);
    (void)tree_sweep(&pool, UINT32_MAX);
    pool_deinit(&pool);
    return 0;
}
