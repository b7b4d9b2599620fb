#include "ctl/status/status_settings.h"

#include "base/memory.h"

#include <math.h>
#include <stdlib.h>

enum { FIRST_SETTING = 2 };

/* These decide what happens to a key or a command, which must not depend on the
 * node that has it. Another maxmemory-policy is a problem, not a warning. */
static const char *const question[] = {
    "CONFIG",
    "GET",
    "appendfsync",
    "appendonly",
    "busy-reply-threshold",
    "databases",
    "maxmemory",
    "multi-key-isolation",
    "pipeline-order",
    "proto-max-bulk-len",
    "quorum-error-disconnect",
    "quorum-timeout-ms",
    "read-lease-ms",
    "script-time-limit",
    "sloppy-after-ms",
    "sloppy-quorum",
    "stop-writes-on-bgsave-error",
    "timeout",
};

static bool
is_about_equal(double a, double b)
{
    return fabs(a - b) <= 0.1 * fmax(a, b);
}

/* Machines of one size report slightly different amounts of memory, and larger
 * ones may have more weight. */
static bool
has_fitting_memory(const struct gathered *a, const struct gathered *b)
{
    double one = strtod(value_text(a->answer, "maxmemory"), NULL);
    double other = strtod(value_text(b->answer, "maxmemory"), NULL);

    return is_about_equal(one, other) ||
           is_about_equal(one * strtod(value_text(b->row, "weight"), NULL),
                          other * strtod(value_text(a->row, "weight"), NULL));
}

static bool
differs(const struct gather *status, const struct gathered *nodes,
        const char *name)
{
    const struct gathered *first = NULL;
    bool is_memory = strcmp(name, "maxmemory") == 0;

    for (uint32_t i = 0; i < status->count; i++) {
        const struct gathered *node = &nodes[i];

        if (value_find(node->answer, name) == NULL ||
            (is_memory && value_bool(status->nodes[i].answer, "small")))
            continue;
        if (first == NULL) first = node;
        if (is_memory ? !has_fitting_memory(first, node)
                      : !value_is(node->answer, name,
                                  value_text(first->answer, name)))
            return true;
    }
    return false;
}

void
status_settings_check(const struct gather *gather, const struct ctl *ctl,
                      struct buf *warning)
{
    const char *words[ARRAY_LEN(question)];
    struct gathered *nodes;
    uint32_t found = 0;

    if (gather->count < 2) return;
    memcpy((void *)words, (const void *)question, sizeof(words));
    nodes = mem_must_array(NULL, gather->count, sizeof(*nodes));
    for (uint32_t i = 0; i < gather->count; i++) {
        nodes[i] = gather->nodes[i];
        nodes[i].answer = NULL;
        if (gather->nodes[i].answer != NULL)
            gather_ask(&nodes[i], ctl, ARRAY_LEN(words), words);
    }
    for (size_t i = FIRST_SETTING; i < ARRAY_LEN(words); i++) {
        if (differs(gather, nodes, words[i]))
            buf_must_printf(warning, "%s%s",
                            found++ == 0 ? "The nodes differ in " : ", ",
                            words[i]);
    }
    if (found > 0)
        buf_must_printf(warning,
                        ". CONFIG SET lasts until a restart; "
                        "'kula-ctl config set' changes all nodes for good.");
    for (uint32_t i = 0; i < gather->count; i++)
        freeReplyObject(nodes[i].answer);
    mem_free(nodes);
}
