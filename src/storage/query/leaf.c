/*
 * leaf.c - test numbers, points, vectors, terms, phrases and patterns.
 */
#include "storage/query/leaf.h"

#include "storage/query/distance.h"
#include "storage/query/document.h"

#include <math.h>

enum {
    POINT_WORK = 200,
    LOOKUP_WORK = 40,
    WORD_WORK = 15,
    STEM_WORK = 300,
    EDIT_WORK = 30,
    STEM_TAIL_MAX = 2,       /* bytes at a stem's end that its word may lack */
    CHARACTER_BYTES_MAX = 4, /* even in malformed UTF-8, so an edit is quick */
};

static bool
spend(struct query *query, uint64_t work)
{
    query->work += work;
    return query->work <= query->work_max;
}

/* ---- numbers, points and vectors ---- */

static bool
has_number(struct query *query, const struct query_node *leaf,
           struct bytes value)
{
    double number;

    if (!spend(query, value.size / sizeof(number))) return false;
    for (size_t at = 0; at < value.size; at += sizeof(number)) {
        memcpy(&number, value.data + at, sizeof(number));
        if (number >= leaf->low && number <= leaf->high) return true;
    }
    return false;
}

static bool
has_point(struct query *query, const struct query_node *leaf,
          struct bytes value)
{
    struct geo_point point;
    struct bytes text;

    /* Redis measures from the centre of the point's cell. */
    while (words_next_text(query->schema, &value, &text) &&
           spend(query, POINT_WORK))
        if (document_read_point(text, &point) &&
            geohash_distance_m(geohash_decode(geohash_encode(point)),
                               leaf->centre) <= leaf->radius_m)
            return true;
    return false;
}

double
leaf_distance(const struct query *query, const struct query_vector *target,
              struct bytes value)
{
    const struct schema_field *field = &query->schema->fields[target->field];
    double least = (double)NAN;

    for (size_t at = 0; at < value.size; at += schema_vector_bytes(field))
        least = fmin(least,
                     distance_exact(field, target->blob.data, value.data + at));
    return least;
}

/* ---- terms and phrases ---- */

static bool
has_any_term(struct query *query, const struct query_node *leaf,
             struct term_list own)
{
    struct term_list wanted = query_terms(query, leaf);

    query->work += LOOKUP_WORK * min_u64(wanted.count, own.count);
    for (; terms_align(&wanted, &own); terms_skip(&wanted, 1))
        if (terms_are_in(terms_find(own, terms_hash_of(*own.entries)),
                         leaf->field))
            return true;
    return false;
}

static bool
has_all_terms(struct query *query, const struct query_node *leaf,
              uint32_t field, struct term_list own)
{
    struct term_list wanted = query_terms(query, leaf);

    for (; wanted.count > 0; terms_skip(&wanted, 1))
        if (!spend(query, LOOKUP_WORK) ||
            /* A list with a count has entries. */
            /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference) */
            !terms_are_in(terms_find(own, terms_hash_of(*wanted.entries)),
                          field))
            return false;
    return true;
}

static struct bytes
take_from_phrase(struct bytes *phrase)
{
    struct bytes word;
    uint32_t size;

    memcpy(&size, phrase->data, sizeof(size));
    word = bytes_of(phrase->data + sizeof(size), size);
    *phrase = bytes_of(word.data + size, phrase->size - sizeof(size) - size);
    return word;
}

/* Take the next word of the text that could contain `part`. */
static bool
next_with(struct query *query, struct bytes part, struct bytes *text,
          struct bytes *word)
{
    size_t size = text->size;
    bool is_found;

    words_skip(text, part);
    is_found = words_next(&query->words, query->schema, text, word);
    return spend(query, WORD_WORK + size - text->size) && is_found;
}

static bool
has_phrase(struct query *query, struct bytes phrase, struct bytes text)
{
    struct bytes first, word;

    if (phrase.size == 0) return text.size == 0;
    first = take_from_phrase(&phrase);
    while (next_with(query, first, &text, &word)) {
        struct bytes wanted = first, rest = phrase, ahead = text;

        while (bytes_equal(word, wanted)) {
            if (rest.size == 0) return true;
            wanted = take_from_phrase(&rest);
            if (!next_with(query, BYTES_LIT(""), &ahead, &word)) return false;
        }
    }
    return false;
}

static enum leaf_verdict
test_phrase(struct query *query, const struct query_node *leaf,
            const struct subject *subject)
{
    enum leaf_verdict verdict = LEAF_NO;
    struct bytes value, text;

    for (uint32_t i = 0; i < query->schema->field_count; i++) {
        if (!query_covers(query, leaf->field, i) ||
            !has_all_terms(query, leaf, i, subject->terms))
            continue;
        if (!subject->read(subject, i, &value)) {
            verdict = LEAF_UNKNOWN;
            continue;
        }
        while (words_next_text(query->schema, &value, &text))
            if (has_phrase(query, leaf->text, text)) return LEAF_YES;
    }
    return verdict;
}

/* ---- stars and fuzzy words ---- */

static struct bytes
take_character(struct bytes *text)
{
    struct bytes character = bytes_of(text->data, text->size > 0);

    while (character.size < min_u64(text->size, CHARACTER_BYTES_MAX) &&
           (text->data[character.size] & 0xc0) == 0x80)
        character.size++;
    *text = bytes_of(text->data + character.size, text->size - character.size);
    return character;
}

/* Return true if so many insertions, deletions or replacements of characters
 * make the words equal. */
static bool
is_within(struct query *query, struct bytes one, struct bytes other,
          uint32_t edits)
{
    struct bytes one_rest = one, other_rest = other;

    if (edits == 0) return bytes_equal(one, other);
    while (
        bytes_equal(take_character(&one_rest), take_character(&other_rest))) {
        if (one.size == 0) return true;
        one = one_rest;
        other = other_rest;
        query->work += WORD_WORK;
    }
    query->work += EDIT_WORK;
    return is_within(query, one_rest, other_rest, edits - 1) ||
           is_within(query, one_rest, other, edits - 1) ||
           is_within(query, one, other_rest, edits - 1);
}

static bool
fits(struct query *query, const struct query_node *leaf, struct bytes term)
{
    struct bytes want = leaf->text;

    if (leaf->edits > 0) return is_within(query, term, want, leaf->edits);
    if (term.size < want.size) return false;
    if (leaf->is_open_left && leaf->is_open_right)
        return memmem(term.data, term.size, want.data, want.size) != NULL;
    if (leaf->is_open_left) term.data += term.size - want.size;
    return bytes_equal(bytes_of(term.data, want.size), want);
}

/* Redis matches patterns against its dictionary, which has "+stem" too. */
static bool
sees_stems(const struct query *query, const struct query_node *leaf,
           const struct schema_field *field)
{
    return query->dialect != QUERY_LEVEL_12 &&
           !schema_has_flag(field, SCHEMA_NOSTEM) &&
           (leaf->edits > 0 ||
            (leaf->is_open_left &&
             !schema_has_flag(field, SCHEMA_WITHSUFFIXTRIE)));
}

struct expansion {
    struct query *query;
    const struct query_node *leaf;
    leaf_visitor *visit;
    void *context;
};

/* These return false if the visitor has stopped. */
static bool
offer(const struct expansion *all, uint32_t kind, struct bytes term)
{
    return !fits(all->query, all->leaf, term) ||
           all->visit(all->context, kind, term);
}

static bool
offer_stem(const struct expansion *all, struct bytes word)
{
    struct bytes stem = words_stem(&all->query->words, word);
    char term[1 + WORDS_STEM_BYTES_MAX] = "+";

    all->query->work += STEM_WORK;
    if (bytes_equal(stem, word) || stem.size >= sizeof(term)) return true;
    memcpy(term + 1, stem.data, stem.size);
    return offer(all, TERMS_STEM, bytes_of(term, 1 + stem.size));
}

static bool
expand_text(const struct expansion *all, uint32_t field, struct bytes text)
{
    struct query *query = all->query;
    const struct schema_field *about = &query->schema->fields[field];
    struct bytes part = all->leaf->text, term;
    bool stems = sees_stems(query, all->leaf, about);

    if (about->type == SCHEMA_TAG) {
        while (words_next_tag(&query->words, about, &text, &term) &&
               spend(query, WORD_WORK + 2 * term.size))
            if (!offer(all, TERMS_TAG + field, term)) return false;
        return true;
    }
    if (stems) part.size -= min_u64(part.size, STEM_TAIL_MAX);
    if (all->leaf->edits > 0) part.size = 0;
    while (next_with(query, part, &text, &term)) {
        if (!offer(all, TERMS_WORD, term)) return false;
        if (stems && term.size >= TERMS_STEMMED_BYTES &&
            memmem(term.data, term.size, part.data, part.size) != NULL &&
            !offer_stem(all, term))
            return false;
    }
    return true;
}

enum leaf_verdict
leaf_expand(struct query *query, const struct query_node *leaf, uint32_t scope,
            const struct subject *subject, leaf_visitor *visit, void *context)
{
    const struct expansion all = {query, leaf, visit, context};
    enum leaf_verdict verdict = LEAF_NO;
    struct bytes value, text;

    for (uint32_t i = 0; i < query->schema->field_count; i++) {
        if (!query_covers(query, scope, i)) continue;
        if (!subject->read(subject, i, &value)) {
            verdict = LEAF_UNKNOWN;
            continue;
        }
        while (words_next_text(query->schema, &value, &text))
            if (!expand_text(&all, i, text)) return LEAF_YES;
    }
    return verdict;
}

static bool
stop(void *context, uint32_t kind, struct bytes term)
{
    (void)context, (void)kind, (void)term;
    return false;
}

/* ---- any leaf ---- */

static bool
has_value(struct query *query, const struct query_node *leaf,
          struct bytes value)
{
    const struct query_vector *target = &query->vectors[leaf->vector];

    if (leaf->kind == QUERY_MISSING) return value.data == NULL;
    if (leaf->kind == QUERY_NUMBER) return has_number(query, leaf, value);
    if (leaf->kind == QUERY_GEO) return has_point(query, leaf, value);
    query->work += value.size / 2;
    return leaf_distance(query, target, value) <= target->radius;
}

enum leaf_verdict
leaf_test(struct query *query, const struct query_node *leaf,
          const struct subject *subject)
{
    struct bytes value;

    if (leaf->kind == QUERY_TERMS)
        return has_any_term(query, leaf, subject->terms) ? LEAF_YES : LEAF_NO;
    if (leaf->kind == QUERY_PHRASE) return test_phrase(query, leaf, subject);
    if (leaf->kind == QUERY_PATTERN)
        return leaf_expand(query, leaf, leaf->field, subject, stop, NULL);
    if (!subject->read(subject, leaf->field, &value))
        return leaf->kind == QUERY_MISSING ? LEAF_NO : LEAF_UNKNOWN;
    return has_value(query, leaf, value) ? LEAF_YES : LEAF_NO;
}
