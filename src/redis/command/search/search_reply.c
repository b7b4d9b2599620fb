/*
 * search_reply.c - write the replies of FT.SEARCH and FT.INFO, as Redis does.
 */
#include "redis/command/search/search_reply.h"

/* ---- FT.SEARCH ---- */

static int64_t
parts_of_result(const struct query *query)
{
    return 1 + query->with_scores + query->has_content;
}

void
search_reply_begin(struct reply *reply, const struct query *query,
                   uint64_t total, uint64_t count)
{
    if (reply->proto == 2) {
        reply_array(reply, 1 + (int64_t)count * parts_of_result(query));
        reply_int(reply, (int64_t)total);
        return;
    }
    reply_map(reply, 5);
    reply_status(reply, "attributes");
    reply_array(reply, 0);
    reply_status(reply, "format");
    reply_status(reply, "STRING");
    reply_status(reply, "total_results");
    reply_int(reply, (int64_t)total);
    reply_status(reply, "results");
    reply_array(reply, (int64_t)count);
}

static bool
take_part(struct bytes *content, struct bytes *part)
{
    if (content->size < 4) return false;
    *part = bytes_of(content->data + 4, bytes_little(content->data, 4));
    if (part->size > content->size - 4) return false;
    *content =
        bytes_of(part->data + part->size, content->size - 4 - part->size);
    return true;
}

static void
write_content(struct reply *reply, struct bytes content)
{
    struct bytes rest = content, part;
    int64_t count = 0;

    while (take_part(&rest, &part))
        count++;
    reply_map(reply, count / 2);
    for (count -= count % 2; count > 0 && take_part(&content, &part); count--)
        reply_bulk(reply, part);
}

static void
write_score(struct reply *reply, struct bytes *content)
{
    double score = 0;

    if (content->size >= sizeof(score)) {
        uint64_t bits = bytes_little(content->data, sizeof(bits));

        memcpy(&score, &bits, sizeof(score));
        *content = bytes_of(content->data + sizeof(score),
                            content->size - sizeof(score));
    }
    reply_double(reply, score);
}

void
search_reply_result(struct reply *reply, const struct query *query,
                    struct bytes key, struct bytes content)
{
    if (reply->proto == 2) {
        reply_bulk(reply, key);
        if (query->with_scores) write_score(reply, &content);
        if (query->has_content) write_content(reply, content);
        return;
    }
    reply_map(reply, parts_of_result(query) + 1);
    reply_status(reply, "id");
    reply_bulk(reply, key);
    if (query->with_scores) {
        reply_status(reply, "score");
        write_score(reply, &content);
    }
    if (query->has_content) {
        reply_status(reply, "extra_attributes");
        write_content(reply, content);
    }
    reply_status(reply, "values");
    reply_array(reply, 0);
}

void
search_reply_end(struct reply *reply)
{
    if (reply->proto == 2) return;
    reply_status(reply, "warning");
    reply_array(reply, 0);
}

/* ---- FT.INFO ---- */

static void
write_word(struct reply *reply, const char *name, const char *word)
{
    reply_status(reply, name);
    reply_status(reply, word);
}

static void
write_text(struct reply *reply, const char *name, struct bytes text)
{
    reply_status(reply, name);
    reply_bulk(reply, text);
}

static void
write_integer(struct reply *reply, const char *name, int64_t value)
{
    reply_status(reply, name);
    reply_int(reply, value);
}

static void
write_number(struct reply *reply, const char *name, double value)
{
    reply_status(reply, name);
    reply_double(reply, value);
}

static void
write_list(struct reply *reply, const char *name, const struct bytes *list,
           uint32_t count)
{
    uint32_t i;

    reply_status(reply, name);
    reply_array(reply, count);
    for (i = 0; i < count; i++)
        reply_bulk(reply, list[i]);
}

static void
write_flags(struct reply *reply, const char *const *names, uint32_t flags)
{
    for (; flags != 0; flags &= flags - 1)
        reply_status(reply, names[__builtin_ctz(flags)]);
}

/* Return the number of pairs. */
static int
write_field_options(struct reply *reply, const struct schema_field *field)
{
    if (field->type == SCHEMA_TEXT) {
        write_number(reply, "WEIGHT", field->weight);
        return 1;
    }
    if (field->type == SCHEMA_TAG) {
        write_text(reply, "SEPARATOR",
                   bytes_of(&field->separator, field->separator != 0));
        return 1;
    }
    if (field->type != SCHEMA_VECTOR) return 0;
    write_word(reply, "algorithm", field->is_hnsw ? "HNSW" : "FLAT");
    write_word(reply, "data_type", schema_elements[field->element]);
    write_integer(reply, "dim", field->dimensions);
    write_word(reply, "distance_metric", schema_metrics[field->metric]);
    if (!field->is_hnsw) return 4;
    write_integer(reply, "M", field->edges);
    write_integer(reply, "ef_construction", field->ef_construction);
    return 6;
}

static void
write_field(struct reply *reply, const struct schema_field *field)
{
    int flags = __builtin_popcount(field->flags), pairs;
    size_t place = reply_defer(reply);

    write_text(reply, "identifier", field->path);
    write_text(reply, "attribute", field->name);
    write_word(reply, "type", schema_types[field->type]);
    pairs = 3 + write_field_options(reply, field);
    if (reply->proto == 2) {
        reply_set_array(reply, place, 2 * pairs + flags);
    } else {
        reply_set_map(reply, place, pairs + 1);
        reply_status(reply, "flags");
        reply_array(reply, flags);
    }
    write_flags(reply, schema_flags, field->flags);
}

static void
write_definition(struct reply *reply, const struct schema *schema)
{
    uint32_t i;

    reply_status(reply, "index_options");
    reply_array(reply, __builtin_popcount(schema->options));
    write_flags(reply, schema_options, schema->options);
    reply_status(reply, "index_definition");
    reply_map(reply, 3);
    write_word(reply, "key_type", schema->is_json ? "JSON" : "HASH");
    write_list(reply, "prefixes", schema->prefixes, schema->prefix_count);
    write_number(reply, "default_score", schema->score);
    reply_status(reply, "attributes");
    reply_array(reply, schema->field_count);
    for (i = 0; i < schema->field_count; i++)
        write_field(reply, &schema->fields[i]);
}

/* These describe structures that Kula lacks. Clients read them by position. */
static const char *const zeros[] = {
    "num_terms",
    "num_records",
    "inverted_sz_mb",
    "vector_index_sz_mb",
    "total_inverted_index_blocks",
    "offset_vectors_sz_mb",
    "doc_table_size_mb",
    "sortable_values_size_mb",
    "key_table_size_mb",
    "records_per_doc_avg",
    "bytes_per_record_avg",
    "offsets_per_term_avg",
    "offset_bits_per_record_avg",
};

void
search_reply_info(struct reply *reply, struct bytes name,
                  const struct schema *schema, uint64_t documents,
                  uint64_t failures)
{
    size_t i;

    reply_map(reply, 24 + schema->has_stop_words);
    write_text(reply, "index_name", name);
    write_definition(reply, schema);
    write_integer(reply, "num_docs", (int64_t)documents);
    write_integer(reply, "max_doc_id", (int64_t)documents);
    for (i = 0; i < sizeof(zeros) / sizeof(zeros[0]); i++)
        write_integer(reply, zeros[i], 0);
    write_integer(reply, "hash_indexing_failures", (int64_t)failures);
    write_integer(reply, "indexing", 0);
    write_number(reply, "percent_indexed", 1);
    reply_status(reply, "gc_stats");
    reply_map(reply, 0);
    reply_status(reply, "cursor_stats");
    reply_map(reply, 0);
    if (schema->has_stop_words)
        write_list(reply, "stopwords_list", schema->stop_words,
                   schema->stop_word_count);
}
