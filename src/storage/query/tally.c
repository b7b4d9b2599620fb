/*
 * tally.c - count documents and terms, and add up the counts of several nodes.
 */
#include "storage/query/tally.h"

#include "base/err.h"
#include "base/memory.h"
#include "bus/wire.h"

enum { LOOKUP_WORK = 40, EXPANSION_WORK = 100, ASSUMED_LENGTH = 100 };

struct tally_term {
    uint64_t count;
    double rarity; /* after tally_add() */
};

struct tally_expansion {
    struct bytes text; /* owned */
    struct tally_term term;
    uint64_t last_visit;
};

static struct tally_expansion *
expansions_of(const struct buf *pattern, size_t *count)
{
    *count = pattern->used / sizeof(struct tally_expansion);
    return (void *)pattern->data;
}

static void
drop_last(struct tally *tally, struct buf *pattern)
{
    size_t count;
    struct tally_expansion *all = expansions_of(pattern, &count);

    tally->bytes -= sizeof(*all) + all[count - 1].text.size;
    mem_free((void *)(uintptr_t)all[count - 1].text.data);
    pattern->used -= sizeof(*all);
}

void
tally_free(struct query *query)
{
    struct tally *tally = query->tally;

    if (tally == NULL) return;
    for (uint32_t i = 0; i < query->pattern_count; i++) {
        while (tally->patterns[i].used > 0)
            drop_last(tally, &tally->patterns[i]);
        buf_deinit(&tally->patterns[i]);
    }
    mem_free(tally);
    query->tally = NULL;
}

bool
tally_reset(struct query *query)
{
    uint32_t count = query->choice.wanted.count;
    size_t size = sizeof(struct tally) + count * sizeof(struct tally_term) +
                  query->pattern_count * sizeof(struct buf);
    struct tally *tally = mem_try(size);

    tally_free(query);
    if (tally == NULL) return false;
    query->tally = memset(tally, 0, size);
    tally->terms = (void *)(tally + 1);
    tally->patterns = (void *)(tally->terms + count);
    return true;
}

/* ---- counting ---- */

void
tally_count_terms(struct query *query, struct term_list terms)
{
    const uint64_t *first = query->choice.wanted.entries;
    struct term_list wanted = query->choice.wanted;

    query->work += LOOKUP_WORK * min_u64(wanted.count, terms.count);
    for (; terms_align(&wanted, &terms); terms_skip(&wanted, 1))
        query->tally->terms[wanted.entries - first].count++;
}

void
tally_count_term(struct query *query, uint32_t term, uint64_t documents)
{
    query->tally->terms[term].count += documents;
}

/* Return true if the term is at *at. Otherwise it belongs there. */
static bool
find_expansion(const struct buf *pattern, struct bytes text, size_t *at)
{
    size_t end;
    const struct tally_expansion *all = expansions_of(pattern, &end);

    for (*at = 0; *at < end;) {
        size_t middle = (*at + end) / 2;
        int order = bytes_compare(all[middle].text, text);

        if (order == 0) {
            *at = middle;
            return true;
        }
        if (order < 0) *at = middle + 1;
        if (order > 0) end = middle;
    }
    return false;
}

/* Find or insert a term. Return NULL if it is not among the first. One that was
 * displaced never is again, so the counts that remain are complete. */
static struct tally_expansion *
place_expansion(struct query *query, struct buf *pattern, struct bytes text)
{
    size_t at, count;
    struct tally_expansion *all = expansions_of(pattern, &count);
    char *copy;

    if (find_expansion(pattern, text, &at)) return &all[at];
    if (at == TALLY_EXPANSIONS_MAX) return NULL;
    if (count == TALLY_EXPANSIONS_MAX) drop_last(query->tally, pattern);
    copy = query->tally->bytes + text.size <= QUERY_BYTES_MAX
               ? mem_try(text.size + 1)
               : NULL;
    if (copy == NULL || buf_reserve(pattern, sizeof(*all)) != ERR_OK) {
        mem_free(copy);
        query->words.has_failed = true;
        return NULL;
    }
    if (text.size > 0) memcpy(copy, text.data, text.size);
    all = expansions_of(pattern, &count);
    memmove(all + at + 1, all + at, (count - at) * sizeof(*all));
    all[at] = (struct tally_expansion){.text = bytes_of(copy, text.size)};
    pattern->used += sizeof(*all);
    query->tally->bytes += sizeof(*all) + text.size;
    return &all[at];
}

struct counting {
    struct query *query;
    struct buf *pattern;
};

static bool
count_expansion(void *context, uint32_t kind, struct bytes term)
{
    const struct counting *counting = context;
    struct query *query = counting->query;
    struct tally_expansion *found =
        place_expansion(query, counting->pattern, term);

    (void)kind;
    query->work += EXPANSION_WORK;
    if (found != NULL && found->last_visit != query->tally->visits) {
        found->last_visit = query->tally->visits;
        found->term.count++;
    }
    return true;
}

bool
tally_count_patterns(struct query *query, const struct subject *subject)
{
    struct bytes value;

    for (uint32_t i = 0; i < query->schema->field_count; i++)
        if (query->expands[i] && !subject->read(subject, i, &value))
            return false;
    query->tally->visits++;
    for (uint32_t i = 0; i < query->pattern_count; i++) {
        const struct query_node *leaf = &query->nodes[query->patterns[i]];
        struct counting counting = {query, &query->tally->patterns[i]};

        (void)leaf_expand(query, leaf, query_counted_scope(query, leaf),
                          subject, count_expansion, &counting);
    }
    return true;
}

/* ---- between nodes ---- */

void
tally_write(const struct query *query, struct buf *out)
{
    const struct tally *tally = query->tally;

    wire_put_u64(out, tally->documents);
    wire_put_u64(out, tally->length);
    for (uint32_t i = 0; i < query->choice.wanted.count; i++)
        wire_put_u64(out, tally->terms[i].count);
    for (uint32_t i = 0; i < query->pattern_count; i++) {
        size_t count;
        const struct tally_expansion *all =
            expansions_of(&tally->patterns[i], &count);

        wire_put_u32(out, (uint32_t)count);
        for (size_t at = 0; at < count; at++) {
            wire_put_bytes(out, all[at].text);
            wire_put_u64(out, all[at].term.count);
        }
    }
}

/* The natural logarithm of a positive number. That of libm differs between
 * systems in its last bit, and scores must not. */
static double
logarithm(double number)
{
    enum { SERIES_LAST = 35 };
    double halvings = 0, sum = 0, ratio, square;

    for (; number >= 2; halvings++)
        number /= 2;
    ratio = (number - 1) / (number + 1);
    square = ratio * ratio;
    /* A statement of its own is never fused with the addition. */
    for (int odd = SERIES_LAST; odd > 0; odd -= 2) {
        sum *= square;
        sum += 2.0 / odd;
    }
    sum *= ratio;
    halvings *= 0.6931471805599453;
    return sum + halvings;
}

static void
set_rarity(const struct tally *tally, struct tally_term *term)
{
    uint64_t count = min_u64(term->count, tally->documents);

    term->rarity =
        logarithm(((double)tally->documents + 1) / ((double)count + 0.5));
}

static void
add_pattern(struct query *query, struct buf *pattern, struct wire_reader *in)
{
    struct tally_expansion *all;
    size_t count;

    for (uint32_t left = wire_u32(in); left > 0 && !in->is_bad; left--) {
        struct tally_expansion *found =
            place_expansion(query, pattern, wire_bytes(in));

        count = wire_u64(in);
        if (found != NULL) found->term.count += count;
    }
    all = expansions_of(pattern, &count);
    for (size_t at = 0; at < count; at++)
        set_rarity(query->tally, &all[at].term);
}

bool
tally_add(struct query *query, struct bytes written)
{
    struct wire_reader in = wire_reader(written);
    struct tally *tally = query->tally;

    tally->documents += wire_u64(&in);
    tally->length += wire_u64(&in);
    for (uint32_t i = 0; i < query->choice.wanted.count; i++) {
        tally->terms[i].count += wire_u64(&in);
        set_rarity(tally, &tally->terms[i]);
    }
    for (uint32_t i = 0; i < query->pattern_count; i++)
        add_pattern(query, &tally->patterns[i], &in);
    return !in.is_bad && wire_is_done(&in);
}

/* ---- the factors ---- */

double
tally_average_length(const struct query *query)
{
    const struct tally *tally = query->tally;

    if (tally == NULL) return ASSUMED_LENGTH;
    return (double)tally->length / (double)max_u64(tally->documents, 1);
}

double
tally_rarity(const struct query *query, uint64_t hash)
{
    struct term_list all = query->choice.wanted;

    if (query->tally == NULL) return 1;
    return query->tally->terms[terms_find(all, hash).entries - all.entries]
        .rarity;
}

double
tally_pattern_rarity(const struct query *query, const struct query_node *leaf,
                     struct bytes term)
{
    const struct buf *pattern;
    size_t at, count;

    if (query->tally == NULL) return 1;
    pattern = &query->tally->patterns[leaf->pattern];
    if (!find_expansion(pattern, term, &at)) return 0;
    return expansions_of(pattern, &count)[at].term.rarity;
}
