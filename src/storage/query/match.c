/*
 * match.c - test documents against a query, order them, and pick their fields.
 */
#include "storage/query/match.h"

#include "base/err.h"
#include "base/number.h"
#include "storage/query/score.h"
#include "storage/query/tally.h"

#include <math.h>

/* A document is tested without a pause, so each phrase or pattern may not read
 * a long one again. The limit allows many of them for short texts. */
enum { WORK_MAX = 20000000, BYTE_WORK_MAX = 250, SPLIT_WORK = 8 };

/* ---- the test ---- */

static bool
read_value(const struct subject *subject, uint32_t field, struct bytes *value)
{
    *value = ((const struct document *)subject->source)->values[field];
    return true;
}

static struct term_list
find_term(const struct subject *subject, uint64_t hash)
{
    return terms_find(subject->terms, hash);
}

static struct subject
subject_of(const struct document *document)
{
    return (struct subject){document->terms.list,
                            document->terms.length,
                            read_value,
                            find_term,
                            document,
                            0};
}

uint64_t
match_work_limit(uint64_t bytes)
{
    return WORK_MAX + BYTE_WORK_MAX * bytes;
}

static void
limit_work(struct query *query, const struct document *document)
{
    uint64_t bytes = 0;

    if (query->work > query->work_max) return;
    for (uint32_t i = 0; i < query->schema->field_count; i++)
        bytes += document->values[i].size;
    query->work_max = query->work + match_work_limit(bytes);
}

/* Split the document once for all terms of the query. */
static struct subject
begin_document(struct query *query, struct document *document)
{
    limit_work(query, document);
    for (uint32_t i = 0; i < query->schema->field_count; i++)
        if (query->choice.fields[i])
            query->work += SPLIT_WORK * document->values[i].size;
    document->terms.list.count = document->terms.length = 0;
    if (query->reads_terms)
        terms_read(&document->terms, &query->words, query->schema,
                   document->values, query->key, &query->choice);
    return subject_of(document);
}

static bool
match_node(struct query *query, uint32_t index, const struct subject *subject)
{
    const struct query_node *node = &query->nodes[index];
    bool is_or = node->kind == QUERY_OR;
    uint32_t child;

    if (node->kind >= QUERY_MISSING)
        return leaf_test(query, node, subject) == LEAF_YES;
    if (node->kind == QUERY_OPTIONAL) return true;
    if (node->kind == QUERY_NOT)
        return !match_node(query, node->first, subject);
    for (child = node->first; child != 0; child = query->nodes[child].next)
        if (match_node(query, child, subject) == is_or) return is_or;
    return !is_or;
}

bool
match_document(struct query *query, struct document *document)
{
    const struct query_vector *knn = query_knn(query);
    struct subject subject;

    if (knn != NULL && document->values[knn->field].data == NULL) return false;
    subject = begin_document(query, document);
    return match_node(query, query->root, &subject);
}

void
match_count(struct query *query, struct document *document)
{
    struct subject subject = begin_document(query, document);

    query->tally->documents++;
    query->tally->length += subject.length;
    tally_count_terms(query, subject.terms);
    (void)tally_count_patterns(query, &subject);
}

double
match_score(struct query *query, const struct document *document)
{
    struct subject subject = subject_of(document);
    double score = 0;

    limit_work(query, document);
    (void)score_match(query, &subject, &score);
    return score;
}

/* ---- the order ---- */

int
match_sort_field(const struct query *query)
{
    if (query->order < QUERY_BY_FIELD) return -1;
    return (int)(query->order == QUERY_BY_FIELD
                     ? query->sort_by
                     : query->vectors[query->sort_by].field);
}

struct bytes
match_sort_number(char out[8], double number)
{
    uint64_t bits = 0;

    if (isnan(number)) return bytes_of(out, 0);
    if (number != 0) memcpy(&bits, &number, sizeof(bits));
    bits = number < 0 ? ~bits : bits | UINT64_C(1) << 63;
    bytes_put_little(out, __builtin_bswap64(bits), 8);
    return bytes_of(out, 8);
}

struct bytes
match_sort_value(struct query *query, struct bytes value)
{
    int index = match_sort_field(query);
    struct buf *out = &query->sort_value;
    const struct schema_field *field;
    struct bytes text;
    double number;
    char room[8];

    if (index < 0 || value.data == NULL) return BYTES_LIT("");
    field = &query->schema->fields[index];
    if (field->type == SCHEMA_VECTOR) {
        text = match_sort_number(
            room, leaf_distance(query, &query->vectors[query->sort_by], value));
    } else if (field->type == SCHEMA_NUMERIC) {
        memcpy(&number, value.data, sizeof(number));
        text = match_sort_number(room, number);
    } else {
        (void)words_next_text(query->schema, &value, &text);
        if (!schema_has_flag(field, SCHEMA_UNF))
            text = words_fold(&query->words, text);
    }
    out->used = 0;
    /* A zero byte tells the empty text from a missing one. */
    if (buf_add(out, text.data, text.size) != ERR_OK ||
        (text.data != room && buf_add(out, "", 1) != ERR_OK))
        query->words.has_failed = true;
    return buf_bytes(out);
}

int
match_compare(const struct query *query, struct bytes sort, struct bytes key,
              struct bytes other_sort, struct bytes other_key)
{
    int order = (sort.size == 0) - (other_sort.size == 0);

    if (order == 0)
        order = query->is_descending ? bytes_compare(other_sort, sort)
                                     : bytes_compare(sort, other_sort);
    return order != 0 ? order : bytes_compare(key, other_key);
}

/* ---- the content ---- */

struct content {
    struct query *query;
    struct document *document;
    struct buf *out;
    uint64_t bytes_max;
    bool has_failed;
};

static void
add_part(struct content *content, struct bytes part)
{
    char size[4];

    bytes_put_little(size, part.size, sizeof(size));
    if (buf_add(content->out, size, sizeof(size)) != ERR_OK ||
        buf_add(content->out, part.data, part.size) != ERR_OK ||
        content->out->used > content->bytes_max)
        content->has_failed = true;
}

static void
add_score(struct content *content)
{
    double score = match_score(content->query, content->document);
    char bytes[sizeof(score)];
    uint64_t bits;

    memcpy(&bits, &score, sizeof(bits));
    bytes_put_little(bytes, bits, sizeof(bytes));
    content->has_failed = buf_add(content->out, bytes, sizeof(bytes)) != ERR_OK;
}

static void
add_distance(struct content *content, struct bytes name, uint32_t vector)
{
    const struct query_vector *target = &content->query->vectors[vector];
    double distance = leaf_distance(content->query, target,
                                    content->document->values[target->field]);
    char text[64];

    if (isnan(distance)) return;
    add_part(content, name);
    add_part(content, bytes_of(text, number_format_double(text, distance)));
}

static void
add_path(struct content *content, struct bytes name, struct bytes path)
{
    struct buf *out = content->out;
    size_t start = out->used, value = start + 8 + name.size;
    int status;

    if (content->has_failed) return;
    /* The value may be missing, so the name alone must not hit the limit. */
    status = buf_reserve(out, 8 + name.size);
    if (status == ERR_OK) {
        bytes_put_little(out->data + start, name.size, 4);
        memcpy(out->data + start + 4, name.data, name.size);
        out->used = value;
        status = document_show(content->document, path, out);
    }
    if (status == ERR_OK)
        bytes_put_little(out->data + value - 4, out->used - value, 4);
    else
        out->used = start;
    content->has_failed =
        status == ERR_MEMORY || out->used > content->bytes_max;
}

static void
add_returned(struct content *content, const struct query_return *wanted)
{
    const struct schema *schema = content->query->schema;
    int distance = query_find_distance(content->query, wanted->source);
    int field = schema_find(schema, wanted->source);

    if (distance >= 0)
        add_distance(content, wanted->name, (uint32_t)distance);
    else if (field >= 0)
        add_path(content, wanted->name, schema->fields[field].path);
    else if (!schema->is_json ||
             (wanted->source.size > 0 && wanted->source.data[0] == '$'))
        add_path(content, wanted->name, wanted->source);
}

static bool
add_element(void *context, const struct element *element)
{
    struct content *content = context;

    if (query_find_distance(content->query, element->name) < 0) {
        add_part(content, element->name);
        add_part(content, element->value);
    }
    return !content->has_failed;
}

/* As in Redis, the distances and the field of SORTBY come first. */
static void
add_all(struct content *content)
{
    const struct collection *collection = content->document->collection;
    const struct query *query = content->query;
    bool is_json = query->schema->is_json;
    struct element element;
    uint32_t i;

    for (i = 0; i < query->vector_count; i++)
        if (query_find_distance(query, query->vectors[i].name) == (int)i)
            add_distance(content, query->vectors[i].name, i);
    if (query->order == QUERY_BY_FIELD) {
        const struct schema_field *field =
            &query->schema->fields[query->sort_by];

        if (is_json || !collection_find(collection, field->name, &element))
            add_path(content, field->name, field->path);
    }
    if (is_json)
        add_path(content, BYTES_LIT("$"), BYTES_LIT("$"));
    else
        collection_walk(collection, 0, collection_count(collection), false,
                        add_element, content);
}

bool
match_content(struct query *query, struct document *document,
              uint64_t bytes_max, struct buf *out)
{
    struct content content = {query, document, out,
                              bytes_max > 0 ? bytes_max : UINT64_MAX, false};
    uint32_t i;

    if (query->with_scores) add_score(&content);
    if (!query->has_content) return !content.has_failed;
    if (query->return_count == 0) add_all(&content);
    for (i = 0; i < query->return_count; i++)
        add_returned(&content, &query->returns[i]);
    return !content.has_failed;
}
