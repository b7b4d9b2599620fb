/*
 * A file of directives with anything in it: it loads or tells its problems,
 * and what was loaded can be rewritten into a file that loads to the same.
 */
#include "base/memory.h"
#include "config/line.h"
#include "config/settings.h"
#include "config/text_file.h"

#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static settings_include include_nothing;

static uint32_t
include_nothing(void *context, struct bytes pattern, struct settings *settings,
                struct buf *problems, uint32_t depth)
{
    static const char again[] = "timeout 1\ninclude x\n";

    (void)pattern;
    if (depth == SETTINGS_RING_FILE) return 0;
    return settings_load(settings, "included", bytes_str(again), depth,
                         include_nothing, context, problems);
}

static void
check_equal(const struct settings *a, const struct settings *b)
{
    uint32_t i;

    for (i = 0; i < SETTING_COUNT; i++) {
        struct buf one = {0}, two = {0};

        if (i == SETTING_RING_FILE) continue; /* is never written */
        settings_show(a, (enum setting)i, &one);
        settings_show(b, (enum setting)i, &two);
        if (!bytes_equal(buf_bytes(&one), buf_bytes(&two))) abort();
        buf_deinit(&one);
        buf_deinit(&two);
    }
}

/* The same bytes as a command line, split at line feeds, and as a secret. */
static void
check_other_forms(struct bytes text)
{
    char *copy = mem_must_text(text.data, text.size), *rest = copy;
    const char *args[16];
    struct buf lines = {0};
    uint32_t count = 1, line_count = 0;

    args[0] = "--save";
    while (rest != NULL && count < ARRAY_LEN(args))
        args[count++] = strsep(&rest, "\n");
    if (settings_from_arguments(args, count, &lines) != 0) abort();
    for (struct bytes left = buf_bytes(&lines); left.size > 0; line_count++)
        (void)text_file_next_line(&left);
    if (line_count > count) abort();
    if (text_file_normalize(text, copy).size > text.size) abort();
    buf_deinit(&lines);
    mem_free(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct settings *settings = settings_new(), *again = settings_new();
    struct buf problems = {0}, from_old = {0}, from_none = {0};

    (void)settings_load(settings, "fuzz", text, 0, include_nothing, NULL,
                        &problems);
    settings_rewrite(settings, text, &from_old);
    settings_rewrite(settings, bytes_of(NULL, 0), &from_none);
    if (settings_load(again, "new", buf_bytes(&from_none), 0, NULL, NULL,
                      &problems) > 0) {
        abort();
    }
    check_equal(settings, again);
    check_other_forms(text);
    buf_deinit(&problems);
    buf_deinit(&from_old);
    buf_deinit(&from_none);
    settings_free(settings);
    settings_free(again);
    return 0;
}
