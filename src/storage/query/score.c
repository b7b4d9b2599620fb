/*
 * score.c - add up the scores of a query's matching parts.
 *
 * No statement both multiplies and adds, because some compilers would fuse the
 * two, and nodes would then disagree.
 */
#include "storage/query/score.h"

#include "base/err.h"
#include "storage/query/tally.h"

#include <math.h>

enum { NODE_WORK = 10, TERM_WORK = 50, NOISY_BITS = 12 };

struct scoring {
    struct query *query;
    const struct subject *subject;
    double damping; /* by the document's length; infinite without words */
    /* Of a pattern's first term, which is in query->first_term. */
    bool has_first;
    uint32_t first_kind;
};

static double
score_term(const struct scoring *scoring, double rarity, double frequency)
{
    double gain = rarity * frequency * 2.2;

    scoring->query->work += TERM_WORK;
    return gain / (frequency + scoring->damping);
}

/* For the terms of a word, a phrase or a list of tags. */
static double
score_terms(const struct scoring *scoring, const struct query_node *leaf)
{
    const struct query *query = scoring->query;
    struct term_list wanted = query_terms(query, leaf);
    struct term_list own = scoring->subject->terms;
    double sum = 0;

    for (; terms_align(&wanted, &own); terms_skip(&wanted, 1)) {
        uint64_t term = *wanted.entries, hash = terms_hash_of(term);
        struct term_list found = terms_find(own, hash);
        double score;

        if (!terms_are_in(found, leaf->field)) continue;
        score = score_term(
            scoring, tally_rarity(query, hash),
            terms_frequency(query->schema, found, term & QUERY_TERM_IS_STEM));
        if (!(term & QUERY_TERM_IS_DERIVED)) score *= leaf->weight;
        sum += score;
    }
    return sum;
}

static bool
keep_first(void *context, uint32_t kind, struct bytes term)
{
    struct scoring *scoring = context;
    struct buf *first = &scoring->query->first_term;

    if (scoring->has_first && bytes_compare(buf_bytes(first), term) <= 0)
        return true;
    scoring->has_first = true;
    scoring->first_kind = kind;
    first->used = 0;
    if (buf_add(first, term.data, term.size) != ERR_OK)
        scoring->query->words.has_failed = true;
    return true;
}

static enum leaf_verdict
score_pattern(struct scoring *scoring, const struct query_node *leaf,
              double *score)
{
    struct query *query = scoring->query;
    struct term_list found;
    struct bytes term;
    double rarity;
    bool is_stem;

    scoring->has_first = false;
    if (leaf_expand(query, leaf, leaf->field, scoring->subject, keep_first,
                    scoring) == LEAF_UNKNOWN)
        return LEAF_UNKNOWN;
    if (!scoring->has_first) return LEAF_NO;
    term = buf_bytes(&query->first_term);
    rarity = tally_pattern_rarity(query, leaf, term);
    is_stem = scoring->first_kind == TERMS_STEM && term.size > 0;
    if (is_stem) term = bytes_of(term.data + 1, term.size - 1);
    found = scoring->subject->find(
        scoring->subject, terms_hash(query->key, scoring->first_kind, term));
    *score = leaf->weight *
             score_term(scoring, rarity,
                        terms_frequency(query->schema, found, is_stem));
    return LEAF_YES;
}

static enum leaf_verdict score_node(struct scoring *scoring, uint32_t index,
                                    bool matches, double *score);

static enum leaf_verdict
score_children(struct scoring *scoring, const struct query_node *node,
               bool matches, double *score)
{
    const struct query_node *nodes = scoring->query->nodes;
    bool is_and = node->kind == QUERY_AND, has_match = false;
    double sum = 0, part;

    for (uint32_t at = node->first; at != 0; at = nodes[at].next) {
        enum leaf_verdict verdict =
            score_node(scoring, at, matches && is_and, &part);

        if (verdict == LEAF_UNKNOWN || (is_and && verdict == LEAF_NO))
            return verdict;
        has_match |= verdict == LEAF_YES;
        sum += part;
    }
    *score = node->kind == QUERY_NOT ? 0 : sum * node->weight;
    if (node->kind == QUERY_NOT) has_match = !has_match;
    return has_match || node->kind == QUERY_OPTIONAL ? LEAF_YES : LEAF_NO;
}

/* `matches` says that the node is known to match. The score is 0 otherwise. */
static enum leaf_verdict
score_node(struct scoring *scoring, uint32_t index, bool matches, double *score)
{
    struct query *query = scoring->query;
    const struct query_node *node = &query->nodes[index];
    enum leaf_verdict verdict = LEAF_YES;

    *score = 0;
    query->work += NODE_WORK;
    if (node->kind == QUERY_ALL) {
        *score = score_term(scoring, 1, 1);
    } else if (matches && !node->scores) {
        return LEAF_YES;
    } else if (node->kind < QUERY_MISSING) {
        return score_children(scoring, node, matches, score);
    } else if (node->kind == QUERY_PATTERN && node->scores) {
        return score_pattern(scoring, node, score);
    } else {
        if (!matches) verdict = leaf_test(query, node, scoring->subject);
        if (verdict == LEAF_YES && node->scores)
            *score = score_terms(scoring, node);
    }
    return verdict;
}

/* Equal parts can come in another order, and their sums must still tie. */
static double
without_noise(double score)
{
    uint64_t bits;

    if (isnan(score) || score == 0) return 0;
    memcpy(&bits, &score, sizeof(bits));
    bits = (bits + (1 << (NOISY_BITS - 1))) >> NOISY_BITS << NOISY_BITS;
    memcpy(&score, &bits, sizeof(bits));
    return score;
}

bool
score_match(struct query *query, const struct subject *subject, double *score)
{
    struct scoring scoring = {query, subject, HUGE_VAL, false, 0};
    double average = tally_average_length(query), sum = query->is_docscore;

    if (average > 0) {
        scoring.damping = 0.9 * subject->length / average;
        scoring.damping += 0.3;
    }
    if (query->nodes[query->root].scores &&
        score_node(&scoring, query->root, true, &sum) == LEAF_UNKNOWN)
        return false;
    *score = without_noise(sum * query->schema->score);
    return true;
}
