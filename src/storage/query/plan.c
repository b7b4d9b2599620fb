/*
 * plan.c - decide what a query reads, scores and counts.
 */
#include "storage/query/plan.h"

#include <stdlib.h>

static void
choose_fields(const struct query *query, uint32_t scope, bool *fields)
{
    for (uint32_t i = 0; i < query->schema->field_count; i++)
        fields[i] |= query_covers(query, scope, i);
}

static void
add_pattern(struct query *query, uint32_t index)
{
    struct query_node *leaf = &query->nodes[index];

    leaf->pattern = query->pattern_count;
    query->patterns[query->pattern_count++] = index;
    choose_fields(query, query_counted_scope(query, leaf), query->expands);
    choose_fields(query, leaf->field, query->choice.fields);
    query->choice.wants_all = true;
    if (leaf->is_open_left || leaf->edits > 0)
        memset(query->choice.stems, true, sizeof(query->choice.stems));
}

/* Mark the nodes that add to a score. Return true if those give every match the
 * same terms with a frequency of 1, so that only its length matters. */
static bool
mark_scores(struct query *query, uint32_t index)
{
    struct query_node *nodes = query->nodes, *node = &nodes[index];
    bool is_uniform = node->kind == QUERY_AND;

    if (node->kind == QUERY_NOT) return true;
    for (uint32_t at = node->first; at != 0; at = nodes[at].next) {
        is_uniform &= mark_scores(query, at);
        node->scores |= nodes[at].scores;
    }
    node->scores |= node->kind == QUERY_ALL || node->kind >= QUERY_TERMS;
    if (node->kind == QUERY_PATTERN) add_pattern(query, index);
    if (node->kind == QUERY_TERMS)
        return node->term_count == 1 && node->field != TERMS_ANY_TEXT &&
               query->schema->fields[node->field].type == SCHEMA_TAG;
    return is_uniform || node->kind == QUERY_ALL || !node->scores;
}

static void
plan_scores(struct parser *parser)
{
    struct query *query = parser->query;
    bool is_ranked = query->order == QUERY_BY_KEY && query->count > 0;
    bool is_uniform;

    if (query->dialect == QUERY_LEVEL_12 || query->is_docscore ||
        !query_has_text(query) || query->count == 0 ||
        (!is_ranked && !query->with_scores))
        return;
    query->patterns =
        tokens_allocate(parser, query->node_count * sizeof(*query->patterns));
    if (query->patterns == NULL) return;
    is_uniform = mark_scores(query, query->root);
    if (!query->nodes[query->root].scores) return;
    query->needs_tally = query->with_scores || !is_uniform;
    query->reads_terms = true;
    choose_fields(query, TERMS_ANY_TEXT, query->choice.fields);
    if (!is_ranked) return;
    query->order = QUERY_BY_SCORE;
    query->is_descending = true;
}

static void
list_distinct_terms(struct parser *parser)
{
    struct query *query = parser->query;
    const uint64_t *all = (const void *)query->terms.data;
    size_t count = query->terms.used / sizeof(*all);
    uint64_t *hashes = tokens_allocate(parser, query->terms.used);
    uint32_t kept = 0;

    if (hashes == NULL) return;
    for (size_t i = 0; i < count; i++)
        hashes[i] = terms_hash_of(all[i]);
    qsort(hashes, count, sizeof(*hashes), terms_compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || hashes[kept - 1] != hashes[i])
            hashes[kept++] = hashes[i];
    query->choice.wanted = (struct term_list){hashes, kept};
}

void
plan_query(struct parser *parser)
{
    struct query *query = parser->query;
    bool has_chosen_text = false;

    for (uint32_t i = 1; i < query->node_count; i++) {
        const struct query_node *node = &query->nodes[i];

        if (node->term_count == 0) continue;
        query->reads_terms = true;
        if (node->field != TERMS_ANY_TEXT)
            query->choice.fields[node->field] = true;
        else
            has_chosen_text = true;
    }
    if (has_chosen_text)
        choose_fields(query, TERMS_ANY_TEXT, query->choice.fields);
    list_distinct_terms(parser);
    plan_scores(parser);
}
