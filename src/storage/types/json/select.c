/*
 * Evaluate a path depth first. Every value that is looked at costs a step, so a
 * path whose work grows faster than the document ends early.
 */
#include "base/err.h"
#include "storage/types/json/compare.h"
#include "storage/types/json/jsonpath.h"
#include "storage/types/json/pattern.h"

enum {
    STEPS_MIN = 200 * 1000,
    STEPS_PER_ROW = 64,
    STEPS_PER_BYTE = 2,
    PATTERN_STEPS_PER_BYTE = 32,
    MATCHES_MIN = 64 * 1024,
    NAME_BYTES_PER_STEP = 64,
};

/* A run of the whole path, or of a term in a filter. */
struct search {
    const struct jsonpath *path;
    const struct collection *doc;
    int64_t *steps;
    struct buf *matches; /* NULL: keep only the first value */
    struct doc_value first;
    uint64_t count, wanted;
};

static void follow(struct search *search, uint32_t segment,
                   const struct doc_node *node, uint32_t depth);

static bool
goes_on(const struct search *search)
{
    return search->count < search->wanted && --*search->steps >= 0;
}

/* ---- filters ---- */

/* Return the number of values that the term has, up to `wanted`. */
static uint64_t
evaluate(const struct search *outer, const struct jsonpath_node *term,
         const struct doc_node *current, uint64_t wanted, struct doc_value *out)
{
    struct search search = {.path = outer->path,
                            .doc = outer->doc,
                            .steps = outer->steps,
                            .wanted = wanted};
    struct doc_node root;

    if (term->kind == JSONPATH_STRING) {
        *out = (struct doc_value){.kind = DOC_STRING, .text = term->text};
        return 1;
    }
    if (term->kind == JSONPATH_LITERAL) {
        *out = doc_at(&outer->path->literals, (uint64_t)term->start).value;
        return 1;
    }
    if (term->kind == JSONPATH_ROOT) {
        root = doc_at(outer->doc, 0);
        current = &root;
    }
    follow(&search, term->first, current, 0);
    *out = search.first;
    return search.count;
}

/* A term without exactly one value is unequal to everything. */
static bool
compares(const struct search *search, struct jsonpath_node *test,
         const struct doc_node *current)
{
    const struct jsonpath_node *term = jsonpath_node(search->path, test->first);
    enum jsonpath_kind kind = test->kind;
    struct doc_value left, right;

    if (kind == JSONPATH_EXISTS)
        return evaluate(search, term, current, 1, &left) > 0 &&
               (term->kind != JSONPATH_LITERAL || left.kind != DOC_FALSE);
    if (evaluate(search, term, current, 2, &left) != 1 ||
        evaluate(search, jsonpath_node(search->path, term->next), current, 2,
                 &right) != 1)
        return kind == JSONPATH_UNEQUAL;
    if (kind == JSONPATH_MATCHES)
        return left.kind == DOC_STRING && right.kind == DOC_STRING &&
               pattern_search_text(&test->pattern, right.text, left.text,
                                   search->steps, search->path->pattern_steps);
    if ((kind == JSONPATH_LESS || kind == JSONPATH_AT_MOST) &&
        doc_less(&left, &right, search->steps))
        return true;
    if ((kind == JSONPATH_GREATER || kind == JSONPATH_AT_LEAST) &&
        doc_less(&right, &left, search->steps))
        return true;
    return kind != JSONPATH_LESS && kind != JSONPATH_GREATER &&
           doc_equal(&left, &right, search->steps) !=
               (kind == JSONPATH_UNEQUAL);
}

static bool
holds(const struct search *search, uint32_t condition,
      const struct doc_node *current)
{
    struct jsonpath_node *test = jsonpath_node(search->path, condition);
    bool is_any = test->kind == JSONPATH_OR;
    uint32_t at;

    if (test->kind == JSONPATH_NOT) return !holds(search, test->first, current);
    if (!is_any && test->kind != JSONPATH_AND)
        return --*search->steps >= 0 && compares(search, test, current);
    for (at = test->first; at != 0;
         at = jsonpath_node(search->path, at)->next) {
        if (holds(search, at, current) == is_any) return is_any;
    }
    return !is_any;
}

/* ---- selectors; `rest` is the segment that follows ---- */

static int64_t
clamp_index(int64_t index, int64_t count, int64_t least)
{
    if (index < 0) index += count;
    if (index < least) return least;
    return index < count + least ? index : count + least;
}

static void
select_elements(struct search *search, const struct jsonpath_node *selector,
                uint32_t rest, const struct doc_value *array, uint32_t depth)
{
    struct doc_span span = doc_span_of(array);
    int64_t count = span.count, step = selector->step, at, end;
    int64_t least = step < 0 ? -1 : 0;

    if (selector->kind == JSONPATH_INDEX) {
        at = selector->start < 0 ? selector->start + count : selector->start;
        if (at < 0 || at >= count) return;
        end = at + 1;
    } else {
        at = step < 0 ? count - 1 : 0;
        end = step < 0 ? -1 : count;
        if (selector->has_start)
            at = clamp_index(selector->start, count, least);
        if (selector->has_end) end = clamp_index(selector->end, count, least);
        if (step == 0) return;
        if (step > count) step = count + 1;
        if (step < -count) step = -count - 1;
    }
    for (; (step < 0 ? at > end : at < end) && goes_on(search); at += step) {
        struct doc_node node = doc_at(search->doc, span.first + (uint64_t)at);

        follow(search, rest, &node, depth);
    }
}

static void
select_children(struct search *search, const struct jsonpath_node *selector,
                uint32_t rest, const struct doc_value *parent, uint32_t depth)
{
    struct doc_children children;
    struct doc_node node;

    if (selector->kind == JSONPATH_NAME) {
        *search->steps -= (int64_t)(selector->text.size / NAME_BYTES_PER_STEP);
        if (doc_find(parent, selector->text, &node))
            follow(search, rest, &node, depth);
    } else if (selector->kind == JSONPATH_INDEX ||
               selector->kind == JSONPATH_SLICE) {
        if (parent->kind == DOC_ARRAY)
            select_elements(search, selector, rest, parent, depth);
    } else {
        doc_children_open(&children, parent);
        while (doc_children_next(&children, &node) && goes_on(search)) {
            if (selector->kind == JSONPATH_WILDCARD ||
                holds(search, selector->first, &node))
                follow(search, rest, &node, depth);
        }
    }
}

static void
add_match(struct search *search, const struct doc_node *node, uint32_t depth)
{
    struct jsonpath_match match = {node->rank, depth};

    if (search->count++ == 0) search->first = node->value;
    if (search->matches != NULL &&
        buf_add(search->matches, &match, sizeof(match)) != ERR_OK)
        *search->steps = -1;
}

/* Apply this segment and those after it to the node. */
static void
follow(struct search *search, uint32_t segment, const struct doc_node *node,
       uint32_t depth)
{
    const struct jsonpath_node *own = jsonpath_node(search->path, segment);
    const struct jsonpath_node *selector;
    struct doc_children children;
    struct doc_node child;
    uint32_t at;

    if (segment == 0) add_match(search, node, depth);
    if (segment == 0 || !doc_is_container(&node->value)) return;
    for (at = own->first; at != 0 && goes_on(search); at = selector->next) {
        selector = jsonpath_node(search->path, at);
        select_children(search, selector, own->next, &node->value, depth + 1);
    }
    if (own->kind != JSONPATH_DESCENDANTS) return;
    doc_children_open(&children, &node->value);
    while (doc_children_next(&children, &child) && goes_on(search))
        follow(search, segment, &child, depth + 1);
}

int64_t
jsonpath_steps(const struct collection *doc)
{
    return STEPS_MIN + STEPS_PER_ROW * (int64_t)doc->elements.count +
           STEPS_PER_BYTE * (int64_t)doc->elements.bytes;
}

int64_t
jsonpath_pattern_steps(const struct collection *doc)
{
    return PATTERN_STEPS_PER_BYTE * (int64_t)doc->elements.bytes;
}

bool
jsonpath_select(const struct jsonpath *path, const struct collection *doc,
                int64_t *steps, struct buf *matches)
{
    struct search search = {.path = path,
                            .doc = doc,
                            .matches = matches,
                            .wanted = MATCHES_MIN +
                                      2 * (uint64_t)doc->elements.count};
    struct doc_node root = doc_at(doc, 0);

    search.steps = steps;
    matches->used = 0;
    follow(&search, jsonpath_node(path, 0)->first, &root, 0);
    return *steps >= 0 && search.count < search.wanted;
}
