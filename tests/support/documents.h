/*
 * documents.h - schemas, queries and documents from text, for tests of search.
 */
#ifndef SUPPORT_DOCUMENTS_H
#define SUPPORT_DOCUMENTS_H

#include "base/ascii.h"
#include "storage/query/match.h"
#include "storage/types/json/parse.h"

enum { ARGUMENTS_MAX = 2100 };

struct arguments {
    uint32_t count;
    struct bytes at[ARGUMENTS_MAX];
};

static inline void
arguments_add(struct arguments *args, struct bytes text, char separator)
{
    while (text.size > 0 && args->count < ARGUMENTS_MAX)
        args->at[args->count++] = ascii_take_until(&text, separator);
}

/* Spaces separate the arguments. */
static inline struct schema *
schema_from(const char *text, struct query_error *error)
{
    struct arguments args;
    bool is_temporary;

    args.count = 0;
    arguments_add(&args, bytes_str(text), ' ');
    return schema_parse(args.at, args.count, &is_temporary, error);
}

static inline struct query *
query_from(const struct schema *schema, const char *text, const char *options,
           struct query_error *error)
{
    struct arguments args;

    args.at[0] = bytes_str(text);
    args.count = 1;
    arguments_add(&args, bytes_str(options), ' ');
    return query_parse(schema, args.at, args.count, error);
}

/* A value outside any store. It must not move. */
struct sample {
    struct hash_key hash_key;
    struct pool pool;
    struct collection collection;
    struct document document;
};

static inline void
sample_put(struct sample *sample, struct bytes name, struct bytes value)
{
    (void)collection_put(&sample->collection,
                         &(struct element){.name = name, .value = value});
}

/* The text is a JSON object, or a hash as in "name=value;name=value". */
static inline void
sample_init(struct sample *sample, const char *text)
{
    struct doc_parser parser = {.memory_max = UINT64_MAX};
    struct bytes rest = bytes_str(text);
    bool is_json = text[0] == '{';

    *sample = (struct sample){0};
    pool_init(&sample->pool, &sample->hash_key);
    layout_init(&sample->collection, &sample->pool,
                is_json ? TYPE_JSON : TYPE_HASH);
    ASSERT(!is_json ||
           doc_parse(&parser, rest, &sample->collection) == DOC_PARSED);
    while (!is_json && rest.size > 0) {
        struct bytes value = ascii_take_until(&rest, ';');
        struct bytes name = ascii_take_until(&value, '=');

        sample_put(sample, name, value);
    }
}

static inline enum document_status
sample_read(struct sample *sample, const struct schema *schema)
{
    return document_read(&sample->document, schema, &sample->collection);
}

static inline void
sample_deinit(struct sample *sample)
{
    document_deinit(&sample->document);
    layout_deinit(&sample->collection);
    (void)tree_sweep(&sample->pool, UINT32_MAX);
    pool_deinit(&sample->pool);
}

/* Return false if a scan would skip a value that matches one of the leaves. */
static inline bool
sample_passes_signatures(struct sample *sample, struct query *query)
{
    uint32_t i;

    for (i = 1; i < query->node_count; i++) {
        const struct query_node *leaf = &query->nodes[i];

        if (leaf->signature != 0 &&
            match_leaf(query, leaf, sample->document.values[leaf->field]) &&
            (leaf->signature &
             ~document_signature(&sample->document, leaf->field)) != 0)
            return false;
    }
    return true;
}

#endif
