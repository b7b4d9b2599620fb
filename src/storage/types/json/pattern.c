/*
 * PCRE2's own limit applies to each starting position separately. A callout
 * before every item of the expression counts the whole search instead.
 *
 * No callout shows how far an item has read before it fails. Such an item pays
 * in advance for the most that it can read.
 */
#include "storage/types/json/pattern.h"

#include "base/memory.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    SOURCE_BYTES_MAX = 4096,
    HEAP_KIB = 4096,
    COMPILE_STEPS = 16,
    BYTES_PER_STEP = 16,
    READS_PER_STEP = 4,
    CLASS_BYTES_PER_READ = 32, /* a long class is searched for each character */
    REPEATS_MAX = 65535,
};

struct pattern {
    pcre2_code *code;    /* NULL: the source is invalid */
    uint32_t lookbehind; /* the longest */
    size_t size;
    char source[];
};

struct meter {
    int64_t steps;
    size_t position;
    const struct pattern *pattern;
    size_t weight; /* reads for each byte, by the last item */
};

void
pattern_destroy(struct pattern *pattern)
{
    if (pattern == NULL) return;
    pcre2_code_free(pattern->code);
    mem_free(pattern);
}

static struct pattern *
compile(struct bytes source)
{
    struct pattern *pattern = mem_must(sizeof(*pattern) + source.size + 1);
    PCRE2_SIZE offset;
    int error;

    pattern->size = source.size;
    if (source.size > 0) memcpy(pattern->source, source.data, source.size);
    pattern->code =
        pcre2_compile((PCRE2_SPTR)pattern->source, source.size,
                      PCRE2_UTF | PCRE2_UCP | PCRE2_NEVER_BACKSLASH_C |
                          PCRE2_DOLLAR_ENDONLY | PCRE2_AUTO_CALLOUT,
                      &error, &offset, NULL);
    if (pcre2_pattern_info(pattern->code, PCRE2_INFO_MAXLOOKBEHIND,
                           &pattern->lookbehind) != 0)
        pattern->lookbehind = 0;
    return pattern;
}

/* Return the n of an item's {n} or {n,m}, or 1. */
static uint64_t
least_repeats(struct bytes item)
{
    uint64_t most = 1, count = 0;
    bool is_count = false;

    for (size_t at = 1; at < item.size; at++) {
        char c = item.data[at];

        if (is_count && c >= '0' && c <= '9') {
            count = min_u64(10 * count + (uint64_t)(c - '0'), REPEATS_MAX);
            most = max_u64(most, count);
        } else if (c != ' ' && c != '\t') {
            /* \x{3042} is a character */
            is_count = c == '{' &&
                       (at < 2 || memcmp(item.data + at - 2, "\\x", 2) != 0);
            count = 0;
        }
    }
    return most;
}

static bool
is_backreference(struct bytes item)
{
    return (item.data[0] == '\\' &&
            strchr("123456789gk", item.data[1]) != NULL) ||
           (item.size > 4 && memcmp(item.data, "(?P=", 4) == 0);
}

/* Return how many characters the item may read before it fails. */
static uint64_t
reach_of(const pcre2_callout_block *block, struct bytes item)
{
    uint64_t left = block->subject_length - block->current_position;
    uint64_t repeats, unit = 1;

    /* The items within a group have their own callouts. */
    if (item.size < 2 || item.data[0] == ')') return 0;
    repeats = least_repeats(item);
    if (repeats > 1 && memcmp(item.data, "\\X", 2) == 0) return left;
    if (is_backreference(item)) {
        for (size_t i = 1; i < block->capture_top; i++)
            unit = max_u64(unit, block->offset_vector[2 * i + 1] -
                                     block->offset_vector[2 * i]);
    }
    return min_u64(repeats * unit, left);
}

static int
count_item(pcre2_callout_block *block, void *context)
{
    struct meter *meter = context;
    const struct pattern *pattern = meter->pattern;
    size_t start = min_u64(block->pattern_position, pattern->size);
    struct bytes item =
        bytes_of(pattern->source + start,
                 min_u64(block->next_item_length, pattern->size - start));
    size_t at = block->current_position;
    uint64_t reads = min_u64(pattern->lookbehind, at);

    if (at > meter->position) reads += (at - meter->position) * meter->weight;
    meter->position = at;
    meter->weight = 1 + item.size / CLASS_BYTES_PER_READ;
    reads += item.size + reach_of(block, item) * meter->weight;
    meter->steps -= 1 + (int64_t)(reads / READS_PER_STEP);
    return meter->steps < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

/* An old prepare (txn/nest_limits.h) must refuse the same searches as when it
 * was logged. */
static int
count_item_by_old_rules(pcre2_callout_block *block, void *context)
{
    struct meter *meter = context;
    size_t at = block->current_position;

    meter->steps--;
    if (at > meter->position)
        meter->steps -= (int64_t)((at - meter->position) / BYTES_PER_STEP);
    meter->position = at;
    return meter->steps < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

static int
match(const pcre2_code *code, struct bytes text, struct meter *meter,
      int (*count)(pcre2_callout_block *block, void *context))
{
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    int result = PCRE2_ERROR_NOMEMORY;

    if (context != NULL && data != NULL) {
        (void)pcre2_set_callout(context, count, meter);
        (void)pcre2_set_heap_limit(context, HEAP_KIB);
        result = pcre2_match(code, (PCRE2_SPTR)(text.size > 0 ? text.data : ""),
                             text.size, 0, 0, data, context);
    }
    pcre2_match_data_free(data);
    pcre2_match_context_free(context);
    return result;
}

bool
pattern_search_text(struct pattern **cache, struct bytes source,
                    struct bytes text, int64_t *steps, int64_t *spare)
{
    struct meter meter = {.steps =
                              *steps - (int64_t)(text.size / BYTES_PER_STEP)};
    int result = PCRE2_ERROR_NOMATCH;

    if (source.size > SOURCE_BYTES_MAX) {
        *steps = -1;
        return false;
    }
    if (*cache == NULL ||
        !bytes_equal(source, bytes_of((*cache)->source, (*cache)->size))) {
        pattern_destroy(*cache);
        *cache = compile(source);
        meter.steps -= COMPILE_STEPS + (int64_t)source.size;
    }
    meter.pattern = *cache;
    if (spare != NULL) meter.steps += *spare;
    if ((*cache)->code != NULL)
        result = match((*cache)->code, text, &meter,
                       spare != NULL ? count_item : count_item_by_old_rules);
    if (spare != NULL) {
        *spare = meter.steps > *steps ? meter.steps - *steps : 0;
        meter.steps -= *spare;
    }
    *steps = result < PCRE2_ERROR_NOMATCH ? -1 : meter.steps;
    return result >= 0;
}
