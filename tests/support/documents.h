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

static inline const struct hash_key *
key_of_terms(void)
{
    static struct hash_key key;

    hash_key_init(&key, (const uint8_t[32]){1});
    return &key;
}

/* The option LEVEL12, if it is first, gives release 1.0's reading. */
static inline struct query *
query_from(const struct schema *schema, const char *text, const char *options,
           struct query_error *error)
{
    bool is_old = ascii_starts_with(bytes_str(options), "LEVEL12");
    struct arguments args;

    if (is_old) options += 7 + (options[7] == ' ');
    args.at[0] = bytes_str(text);
    args.count = 1;
    arguments_add(&args, bytes_str(options), ' ');
    return query_parse(schema, key_of_terms(),
                       is_old ? QUERY_LEVEL_12 : QUERY_DIALECT_2, args.at,
                       args.count, error);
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

/* Return false if the sample's whole list of terms, which a row would have,
 * decides a leaf differently from the part that match_document() has listed. */
static inline bool
sample_agrees_with_row(struct sample *sample, struct query *query)
{
    const struct document *document = &sample->document;
    struct terms all = {0};
    bool agrees = true;

    if (query->has_knn &&
        document->values[query_knn(query)->field].data == NULL)
        return true;
    terms_read(&all, &query->words, query->schema, document->values, query->key,
               NULL);
    for (uint32_t i = 1; i < query->node_count; i++) {
        const struct query_node *leaf = &query->nodes[i];
        struct subject row = {.terms = all.list};
        struct subject read = {.terms = document->terms.list};

        if (leaf->kind == QUERY_TERMS)
            agrees &=
                leaf_test(query, leaf, &row) == leaf_test(query, leaf, &read);
    }
    terms_deinit(&all);
    return agrees;
}

#endif
