/*
 * search_model.h - documents, writes and queries as the oracle of search_swarm
 * understands them. It shares no code with the server's search.
 */
#ifndef SIM_SEARCH_MODEL_H
#define SIM_SEARCH_MODEL_H

#include "base/buf.h"
#include "base/rng.h"

/* The names of keys sort as their numbers do. */
#define DOC_PREFIX "doc:"
#define DOC_KEY DOC_PREFIX "%04u"

enum { DOC_DIMENSIONS = 4 };

enum doc_type { DOC_ABSENT, DOC_HASH, DOC_JSON, DOC_STRING };

/* An empty string is a missing field. */
struct doc {
    enum doc_type type;
    char tag[16], n[16], text[300];
    char v[48];                       /* integers, with commas between them */
    int64_t expire_ms, tag_expire_ms; /* 0: never */
};

/* TWIN has the definition of HASHES. PART covers only some of those keys. */
enum model_index { HASHES, JSONS, TWIN, PART, MODEL_INDEXES };

enum write_kind {
    WRITE_HASH,
    WRITE_RENAME,
    WRITE_JSON,
    WRITE_STRING,
    WRITE_DEL,
    WRITE_TAG,
    WRITE_TEXT,
    WRITE_VECTOR,
    WRITE_HDEL,
    WRITE_HINCRBY,
    WRITE_NUMINCRBY,
    WRITE_EXPIRE,
    WRITE_PERSIST,
    WRITE_HEXPIRE,
    WRITE_DROP_PART, /* what FT.DROPINDEX part DD does to a key */
};

struct model_write {
    enum write_kind kind;
    struct doc values;
    int64_t at_ms; /* of an expiry */
};

enum term_kind {
    TERM_ALL,
    TERM_TAG,
    TERM_NUMBER,
    TERM_WORD,
    TERM_PREFIX,
    TERM_NO_TAG,
    TERM_RADIUS
};

struct model_term {
    enum term_kind kind;
    bool is_negated;
    const char *word;
    int low, high;
};

enum model_order {
    BY_KEY,
    BY_RELEVANCE,
    BY_SHOWN_SCORE,
    BY_NUMBER,
    BY_NUMBER_DOWN,
    BY_DISTANCE
};

struct model_query {
    enum model_index index;
    bool is_info; /* FT.INFO, as a search for all that has no results */
    bool is_union, has_content;
    struct model_term terms[2];
    enum model_order order;
    uint32_t offset, count;
    char v[48];
};

/* Commands are inline, each on a line. */
const char *model_index_name(enum model_index index);
const char *model_index_definition(enum model_index index);

struct model_write model_any_write(struct rng *rng, int64_t wall_ms);
/* Whole documents get a field of `pad_bytes` that no index has. */
void model_print_write(struct buf *out, uint32_t key,
                       const struct model_write *write, uint32_t pad_bytes,
                       struct rng *rng);
struct doc model_apply(const struct model_write *write, uint32_t key,
                       const struct doc *before);

struct model_query model_any_query(struct rng *rng, uint32_t keys);
void model_print_query(struct buf *out, const struct model_query *query);
bool model_matches(const struct model_query *query, uint32_t key,
                   const struct doc *doc);
/* Results are in ascending order of this, and then of their keys. It is not for
 * an order by score. */
double model_rank(const struct model_query *query, const struct doc *doc);

static inline bool
model_is_scored(const struct model_query *query)
{
    return query->order == BY_RELEVANCE || query->order == BY_SHOWN_SCORE;
}

/* Return the score of a match. `docs` has the value of every key. */
double model_score(const struct model_query *query, const struct doc *docs,
                   uint32_t count, uint32_t key);

/* Add a field of a reply to the document. "$" is a whole JSON document. */
void model_read_field(struct doc *doc, struct bytes name, struct bytes value);
/* Expiry times are not compared. */
bool model_has_same_fields(const struct doc *a, const struct doc *b);

#endif
