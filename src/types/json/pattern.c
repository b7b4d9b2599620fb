/*
 * PCRE2's own limit applies to each starting position separately. A callout
 * before every item of the expression counts the whole search instead.
 */
#include "types/json/pattern.h"

#include "base/memory.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    SOURCE_BYTES_MAX = 4096,
    HEAP_KIB = 4096,
    COMPILE_STEPS = 16,
    BYTES_PER_STEP = 16,
};

struct pattern {
    pcre2_code *code; /* NULL: the source is invalid */
    size_t size;
    char source[];
};

struct meter {
    int64_t steps;
    size_t position;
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
    return pattern;
}

/* One item can pass over many bytes. */
static int
count_item(pcre2_callout_block *block, void *context)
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
match(const pcre2_code *code, struct bytes text, struct meter *meter)
{
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    int result = PCRE2_ERROR_NOMEMORY;

    if (context != NULL && data != NULL) {
        (void)pcre2_set_callout(context, count_item, meter);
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
                    struct bytes text, int64_t *steps)
{
    struct meter meter = {*steps - (int64_t)(text.size / BYTES_PER_STEP), 0};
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
    if ((*cache)->code != NULL) result = match((*cache)->code, text, &meter);
    *steps = result < PCRE2_ERROR_NOMATCH ? -1 : meter.steps;
    return result >= 0;
}
