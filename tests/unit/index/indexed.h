/* Documents, definitions and searches in a store, for tests. */
#ifndef UNIT_INDEX_INDEXED_H
#define UNIT_INDEX_INDEXED_H

#include "base/memory.h"
#include "storage/index/index_state.h"
#include "storage/index/scan.h"
#include "storage/types/json/parse.h"
#include "unit/store/collections.h"

#include <stdio.h>

enum { ARGS_MAX = 300, DIMENSIONS = 40, NAME_BYTES = 32 };

#define VECTOR_FIELD(metric)                                                   \
    "VECTOR FLAT 6 TYPE FLOAT32 DIM 40 DISTANCE_METRIC " metric
#define HASH_SCHEMA(metric)                                                    \
    "PREFIX 1 d: SCHEMA t TAG n NUMERIC x TEXT v " VECTOR_FIELD(metric)
#define JSON_SCHEMA                                                            \
    "ON JSON PREFIX 2 d: d:1 SCHEMA $.t AS t TAG SEPARATOR , $.n AS n "        \
    "NUMERIC $.x AS x TEXT $.v AS v " VECTOR_FIELD("L2")

static inline uint32_t
split_words(const char *text, struct bytes *words)
{
    uint32_t count = 0;

    while (*text != '\0') {
        size_t size = strcspn(text, " ");

        words[count++] = bytes_of(text, size);
        text += size + (text[size] == ' ');
    }
    return count;
}

static inline struct schema *
schema_of(const char *text)
{
    struct bytes args[ARGS_MAX];
    struct query_error error = {0};
    bool is_temporary;
    struct schema *schema =
        schema_parse(args, split_words(text, args), &is_temporary, &error);

    ASSERT(schema != NULL);
    return schema;
}

/* The query may use the parameter $q. */
static inline struct query *
query_of(const struct store *store, const struct schema *schema,
         const char *text, const char *options, const float *vector,
         size_t dimensions)
{
    struct bytes args[ARGS_MAX] = {
        bytes_str(text), BYTES_LIT("PARAMS"), BYTES_LIT("2"), BYTES_LIT("q"),
        bytes_of(vector, dimensions * sizeof(float))};
    struct query_error error = {0};
    struct query *query =
        query_parse(schema, &store->hash_key, QUERY_DIALECT_2, args,
                    5 + split_words(options, args + 5), &error);

    if (query == NULL) printf("%s %s: %s\n", text, options, error.text);
    ASSERT(query != NULL);
    return query;
}

/* A ninth of the keys have another prefix. */
static inline struct store_key
numbered_key(const struct store *store, uint32_t number, char name[NAME_BYTES])
{
    (void)snprintf(name, NAME_BYTES, number % 9 == 8 ? "e:%u" : "d:%u", number);
    return store_key(store, 0, bytes_str(name));
}

/* Vectors form a few clusters, some of them too tight for a byte. */
static inline void
random_vector(struct rng *rng, float *out, size_t dimensions)
{
    struct rng centre = {rng_below(rng, 4)};
    float spread = centre.state == 0 ? 1e-4f : 0.3f;

    for (size_t i = 0; i < dimensions; i++)
        out[i] = (float)rng_below(&centre, 200) / 100 - 1 +
                 spread * (float)rng_below(rng, 1000) / 1000;
}

static inline void
put_field(struct collection *hash, const char *name, struct bytes value,
          int64_t expire_ms)
{
    (void)collection_put(hash, &(struct element){.name = bytes_str(name),
                                                 .value = value,
                                                 .expire_ms = expire_ms});
}

/* Some texts are too long for a row. */
static inline void
add_text(struct rng *rng, struct buf *out)
{
    static const char *const words[] = {"apple", "Apples", "pear", "plum",
                                        "fig",   "quince", "the",  "lime"};
    uint64_t count = rng_below(rng, 5) == 0 ? 70 : 1 + rng_below(rng, 3);
    uint64_t kinds = 1 + rng_below(rng, ARRAY_LEN(words));

    while (count-- > 0)
        buf_must_printf(out, "%s ", words[rng_below(rng, kinds)]);
}

/* Set one of the fields t, n, x and v. A few values are malformed. */
static inline void
put_random_field(struct collection *hash, struct rng *rng, uint64_t field,
                 int64_t expire_ms)
{
    static const char *const names[] = {"t", "n", "x", "v"};
    bool is_malformed = rng_below(rng, 40) == 0;
    float vector[DIMENSIONS];
    struct buf value = {0};

    random_vector(rng, vector, DIMENSIONS);
    if (field == 0)
        buf_must_printf(&value, "a%u,b%u", (unsigned)rng_below(rng, 3),
                        (unsigned)rng_below(rng, 50));
    if (field == 1)
        buf_must_printf(&value, "%d%s", (int)rng_below(rng, 40) - 10,
                        is_malformed ? "?" : "");
    if (field == 2) add_text(rng, &value);
    if (field == 3) buf_must_add(&value, vector, sizeof(vector) - is_malformed);
    put_field(hash, names[field], buf_bytes(&value), expire_ms);
    buf_deinit(&value);
}

/* Some documents have more numbers than a row copies. */
static inline void
put_random_json(struct collection *doc, struct rng *rng)
{
    struct doc_parser parser = {.memory_max = UINT64_MAX};
    uint64_t numbers = rng_below(rng, 10) == 0 ? 40 : rng_below(rng, 3);
    float vector[DIMENSIONS];
    struct buf text = {0};

    buf_must_printf(&text, "{\"t\":[\"a%u\",\"b%u\"],\"x\":\"",
                    (unsigned)rng_below(rng, 3), (unsigned)rng_below(rng, 50));
    add_text(rng, &text);
    buf_must_printf(&text, "\",\"n\":[null");
    while (numbers-- > 0)
        buf_must_printf(&text, ",%d", (int)rng_below(rng, 40) - 10);
    buf_must_printf(&text, "],\"%s\":[0", rng_below(rng, 8) == 0 ? "w" : "v");
    random_vector(rng, vector, DIMENSIONS);
    for (size_t i = 1 + (rng_below(rng, 40) == 0); i < DIMENSIONS; i++)
        buf_must_printf(&text, ",%d", (int)(vector[i] * 1000));
    buf_must_printf(&text, "]}");
    (void)doc_parse(&parser, buf_bytes(&text), doc);
    buf_deinit(&text);
}

/* Replace the key by a document that depends only on the seed. Return false
 * without memory. Its slot must be locked. */
static inline bool
put_document(struct store *store, const struct store_key *key, bool is_json,
             uint64_t seed, int64_t wall_ms)
{
    static const char padding[9000];
    struct collection_edit edit = {0};
    struct collection *doc = collection_edit_replace(
        &edit, store, key, is_json ? TYPE_JSON : TYPE_HASH, wall_ms);
    struct rng rng = {seed};
    bool is_stored;

    if (is_json) {
        put_random_json(doc, &rng);
    } else {
        put_field(doc, "other",
                  bytes_of(padding, rng_below(&rng, 8) == 0 ? 9000 : 10), 0);
        for (uint64_t field = 0; field < 4; field++)
            if (rng_below(&rng, 8) > 0) put_random_field(doc, &rng, field, 0);
    }
    is_stored = collection_edit_commit(&edit, store);
    collection_edit_deinit(&edit);
    return is_stored;
}

/* For a store whose values are all in memory, or are read without a worker. */
static inline void
follow_all(struct store *store)
{
    while (indexes_follow(store) != INDEX_DONE)
        ;
}

static inline struct scan *
scan_all(const struct scan_request *request)
{
    struct scan *scan = scan_begin(request);
    uint32_t budget;

    do {
        budget = INDEX_STEP_BUDGET;
    } while (scan_step(scan, &budget, WALL) != INDEX_DONE);
    return scan;
}

static inline struct index_stats
stats_of(const struct store *store)
{
    return indexes_stats(store, BYTES_LIT(""));
}

static inline bool
rows_ok(const struct store *store)
{
    for (struct index *at = indexes_of(store)->first; at; at = at->next)
        if (!row_table_ok(&at->table)) return false;
    return true;
}

#endif
