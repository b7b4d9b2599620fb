#include "ctl/status/status_settings.h"

#include "base/memory.h"
#include "config/settings.h"

#include <math.h>
#include <stdlib.h>

/* The verdict already has a problem for the exceptions. */
static bool
is_compared(enum setting id)
{
    return (settings_scope(id) == FOR_EQUAL ||
            settings_scope(id) == FOR_RING) &&
           id != SETTING_MAXMEMORY_POLICY && id != SETTING_SCOPE &&
           id != SETTING_HOME_DATACENTER;
}

/* CONFIG GET omits the newer directives where they have their default. */
static const char *
value_of(const struct gathered *node, enum setting id)
{
    return value_find(node->answer, settings_name(id)) != NULL
               ? value_text(node->answer, settings_name(id))
               : settings_default(id);
}

static bool
implies_log(const struct gathered *status)
{
    return value_bool(status->answer, "save_implies_log");
}

/* A node that is still starting has not taken the ring's values yet. Under save
 * rules, appendonly shows whether there is a log, not what the files say. */
static bool
takes_part(const struct gathered *status, enum setting id)
{
    if (id == SETTING_MAXMEMORY) return !value_bool(status->answer, "small");
    if (id == SETTING_APPENDONLY) return !implies_log(status);
    return settings_scope(id) != FOR_RING ||
           !value_bool(status->answer, "loading");
}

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
        enum setting id)
{
    const struct gathered *first = NULL;

    for (uint32_t i = 0; i < status->count; i++) {
        const struct gathered *node = &nodes[i];

        if (value_count(node->answer) == 0 ||
            !takes_part(&status->nodes[i], id))
            continue;
        if (first == NULL) first = node;
        if (id == SETTING_MAXMEMORY
                ? !has_fitting_memory(first, node)
                : strcmp(value_of(node, id), value_of(first, id)) != 0)
            return true;
    }
    return false;
}

/* Return true if save rules give one node a log, and another has neither. The
 * previous release has no rules by default, so its nodes do not count. */
static bool
differs_in_save(const struct gather *status, const struct gathered *nodes)
{
    bool has_log = false, has_none = false;

    for (uint32_t i = 0; i < status->count; i++) {
        has_log |= implies_log(&status->nodes[i]);
        has_none |=
            value_find(status->nodes[i].answer, "save_implies_log") != NULL &&
            !implies_log(&status->nodes[i]) &&
            value_is(nodes[i].answer, "appendonly", "no") &&
            value_is(nodes[i].answer, "save", "");
    }
    return has_log && has_none;
}

void
status_settings_check(const struct gather *gather, const struct ctl *ctl,
                      struct buf *warning)
{
    const char *words[2 + SETTING_COUNT] = {"CONFIG", "GET", "save"};
    struct gathered *nodes;
    uint32_t found = 0;
    bool are_shared = true;
    int count = 3;

    if (gather->count < 2) return;
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (is_compared(id)) words[count++] = settings_name(id);
    }
    nodes = mem_must_array(NULL, gather->count, sizeof(*nodes));
    for (uint32_t i = 0; i < gather->count; i++) {
        nodes[i] = gather->nodes[i];
        nodes[i].answer = NULL;
        if (gather->nodes[i].answer != NULL)
            gather_ask(&nodes[i], ctl, count, words);
    }
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (id == SETTING_SAVE
                ? !differs_in_save(gather, nodes)
                : !is_compared(id) || !differs(gather, nodes, id))
            continue;
        buf_must_printf(warning, "%s%s",
                        found++ == 0 ? "The nodes differ in " : ", ",
                        settings_name(id));
        are_shared &= settings_is_shared(id) || settings_scope(id) == FOR_RING;
    }
    if (found > 0)
        buf_must_printf(warning, ". Make their files equal%s.",
                        are_shared ? ", or change all nodes for good with "
                                     "'kula-ctl config set'"
                                   : "");
    if (differs(gather, nodes, SETTING_MAXMEMORY))
        buf_must_printf(warning, " If the machines differ in size, give each a "
                                 "matching share with 'kula-ctl weight'.");
    for (uint32_t i = 0; i < gather->count; i++)
        freeReplyObject(nodes[i].answer);
    mem_free(nodes);
}
