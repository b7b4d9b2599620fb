/*
 * row_draft.c - copy a document's short values, list its terms, and round its
 * vectors. Only the follower writes rows, so it reads them without their lock.
 */
#include "storage/index/row_draft.h"

#include "base/memory.h"
#include "storage/index/quantized.h"
#include "storage/store/state.h"

#include <math.h>

enum {
    LISTED_BYTES_MAX =
        1 << 20, /* splitting more would hold the slot too long */
    FIELD_COST = 100,
    SPLIT_COST = 40, /* of a byte */
    TERM_COST = 100, /* to add it to the map */
};

/* Return what the row's text keeps of a field. */
static struct bytes
copied_value(const struct schema_field *field, struct bytes value)
{
    if (field->type == SCHEMA_VECTOR || value.size > ROW_VALUE_MAX ||
        (field->type == SCHEMA_NUMERIC && value.size == sizeof(double)))
        value.size = 0;
    return value;
}

/* Return true if the row's terms come from values with this hash. */
static bool
has_terms_of(const struct row_table *table, const struct row_text *text,
             uint64_t source)
{
    size_t bytes;

    if (text == NULL || text->term_count == 0) return false;
    bytes = text->key_size + text->ends[table->schema->field_count - 1];
    return memcmp((const char *)text + row_source_offset(table, bytes), &source,
                  sizeof(source)) == 0;
}

/* Return the number of terms, and set the hash of the values that they come
 * from. */
static uint32_t
draft_terms(struct row_drafter *drafter, const struct row_table *table,
            struct row *row, uint64_t *source, uint64_t *cost)
{
    const struct hash_key *key = &table->store->hash_key;
    const struct schema *schema = table->schema;
    struct document *document = &drafter->document;
    struct row_draft *draft = &drafter->draft;
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < schema->field_count; i++) {
        struct bytes value = document->values[i];

        if (!terms_has_field(&schema->fields[i]) || value.data == NULL)
            continue;
        bytes += value.size;
        if (bytes <= LISTED_BYTES_MAX)
            *source = hash_mix(*source + i, hash_bytes(key, value));
    }
    draft->terms = (struct term_list){0};
    draft->length = 0;
    draft->is_unlisted = bytes > LISTED_BYTES_MAX;
    draft->has_old_terms =
        !draft->is_unlisted && has_terms_of(table, row->text, *source);
    if (draft->is_unlisted) return 0;
    if (draft->has_old_terms) {
        draft->length = row_block_of(row)->lengths[row->at];
        *cost += bytes / 2;
        return row->text->term_count;
    }
    terms_read(&document->terms, &drafter->words, schema, document->values, key,
               NULL);
    draft->length = document->terms.length;
    draft->terms = document->terms.list;
    *cost += SPLIT_COST * bytes + (uint64_t)TERM_COST * draft->terms.count;
    return draft->terms.count;
}

/* Write the codes of one field's vectors. Return the cost. */
static uint64_t
draft_codes(const struct row_table *table, struct row *row, uint32_t i,
            struct bytes value, char *code)
{
    const struct schema_field *field = &table->schema->fields[i];
    size_t size = quantized_bytes(field), step = schema_vector_bytes(field);
    struct bytes old = {0};
    uint64_t cost = 0;

    if (row->text != NULL)
        old = row_codes(table, row_block_of(row), row->at, i);
    for (size_t n = 0; n * step < value.size; n++, code += size) {
        struct bytes vector = bytes_of(value.data + n * step, step);
        uint64_t source = hash_bytes(&table->store->hash_key, vector);

        if (n * size < old.size &&
            quantized_source(old.data + n * size) == source) {
            memcpy(code, old.data + n * size, size);
            cost += field->dimensions / 4;
        } else {
            quantized_encode(field, vector.data, source, code);
            cost += (uint64_t)field->dimensions * 3;
        }
    }
    return cost;
}

/* Make the codes of the one vector in the pooled field. Return false without
 * memory. */
static bool
draft_entry(struct row_drafter *drafter, const struct row_table *table,
            struct row *row, uint64_t *cost)
{
    const struct code_pool *pool = &table->pool;
    struct bytes value = drafter->document.values[table->pooled_field];
    struct row_draft *draft = &drafter->draft;
    struct code_entry old = {0};
    char *fine;

    if (buf_reserve(&drafter->codes, pool->fine_bytes + pool->coarse_bytes) !=
        0)
        return false;
    draft->fine = fine = drafter->codes.data;
    *cost += draft_codes(table, row, table->pooled_field, value, fine);
    if (row->text != NULL) old = row_entries(table, row_block_of(row))[row->at];
    if (old.has_coarse &&
        quantized_source(code_pool_fine(pool, old)) == quantized_source(fine)) {
        draft->coarse = code_pool_coarse(pool, old);
    } else if (table->centre != NULL) {
        *cost += 2 * pool->fine_bytes;
        if (coarse_encode(table->centre, fine,
                          (void *)(fine + pool->fine_bytes)))
            draft->coarse = fine + pool->fine_bytes;
    }
    return true;
}

static bool
is_pooled(const struct row_table *table, uint32_t field, struct bytes value)
{
    return field == table->pooled_field &&
           value.size == schema_vector_bytes(&table->schema->fields[field]);
}

/* Set a field's cell. The codes of vectors go to *end, which advances. */
static void
draft_cell(struct row_draft *draft, const struct schema_field *field,
           uint32_t i, struct bytes value, size_t *end)
{
    union row_cell *cell = &draft->cells[i];

    draft->is_present[i] = value.data != NULL;
    draft->is_omitted[i] = value.size > ROW_VALUE_MAX;
    cell->number = (double)NAN;
    if (field->type == SCHEMA_NUMERIC && value.data != NULL &&
        value.size == sizeof(double))
        memcpy(cell, value.data, value.size);
    if (field->type == SCHEMA_VECTOR) {
        size_t size =
            value.size / schema_vector_bytes(field) * quantized_bytes(field);

        draft->is_omitted[i] = value.data != NULL;
        cell->codes = (struct row_span){(uint32_t)*end, (uint32_t)size};
        *end += size;
    }
}

static void
write_values(struct row_text *text, const struct schema *schema,
             struct bytes key, const struct bytes *values)
{
    char *out = (char *)(text->ends + schema->field_count);
    size_t end = 0;

    text->key_size = (uint32_t)key.size;
    memcpy(out, key.data, key.size);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        struct bytes value = copied_value(&schema->fields[i], values[i]);

        if (value.size > 0)
            memcpy(out + key.size + end, value.data, value.size);
        end += value.size;
        text->ends[i] = (uint16_t)end;
    }
}

bool
row_draft_make(struct row_drafter *drafter, const struct row_table *table,
               struct row *row, struct bytes key, uint64_t *cost)
{
    const struct schema *schema = table->schema;
    const struct bytes *values = drafter->document.values;
    struct row_draft *draft = &drafter->draft;
    size_t start = key.size, size;
    size_t beside = table->row_bytes, old_size = row_table_charge(table, row);
    uint32_t term_count;
    uint64_t source = 0;
    char *text;

    drafter->words.has_failed = false;
    draft->fine = draft->coarse = NULL;
    term_count = draft_terms(drafter, table, row, &source, cost);
    beside += (size_t)term_count * TERM_MAP_POSTING_BYTES;
    for (uint32_t i = 0; i < schema->field_count; i++)
        start += copied_value(&schema->fields[i], values[i]).size;
    size = start = row_source_offset(table, start);
    if (term_count > 0) size += sizeof(source);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        struct bytes value = values[i];

        if (is_pooled(table, i, value)) {
            beside += code_pool_entry_bytes(&table->pool);
            value.size = 0;
        }
        draft_cell(draft, &schema->fields[i], i, value, &size);
    }
    if (drafter->words.has_failed || size > UINT32_MAX ||
        (size + beside > old_size &&
         !row_table_has_room(table, size + beside - old_size)))
        return false;
    draft->text = mem_try(size);
    if (draft->text == NULL) return false;
    text = (char *)draft->text;
    write_values(draft->text, schema, key, values);
    draft->text->term_count = term_count;
    if (term_count > 0) memcpy(text + start, &source, sizeof(source));
    for (uint32_t i = 0; i < schema->field_count; i++) {
        *cost += FIELD_COST;
        if (is_pooled(table, i, values[i])) {
            if (!draft_entry(drafter, table, row, cost)) return false;
        } else if (schema->fields[i].type == SCHEMA_VECTOR) {
            *cost += draft_codes(table, row, i, values[i],
                                 text + draft->cells[i].codes.offset);
        }
    }
    memcpy(draft->is_left_out, drafter->document.is_left_out,
           sizeof(draft->is_left_out));
    return true;
}

void
row_draft_trim(struct row_drafter *drafter, size_t kept_bytes)
{
    struct document *document = &drafter->document;

    if (kept_bytes > 0 && document->converted.room + document->matches.room +
                                  document->terms.table.room +
                                  drafter->words.folded.room <=
                              kept_bytes)
        return;
    document_deinit(document);
    memset(document, 0, sizeof(*document));
    words_deinit(&drafter->words);
    buf_deinit(&drafter->codes);
}
