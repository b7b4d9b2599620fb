#include "system/server/file_lines.h"

#include "base/memory.h"
#include "cluster/diagnosis/finding.h"
#include "config/derived.h"
#include "config/renames.h"
#include "node/node.h"
#include "node/services/settings/eviction_rules.h"
#include "node/services/settings/join_lines.h"
#include "node/storage/save.h"

void
file_lines_show(const struct settings *settings, enum setting id,
                struct buf *out)
{
    const struct renames *renames = renames_of(settings);

    out->used = 0;
    buf_must_reserve(out, 1);
    if (id != SETTING_RENAME_COMMAND) {
        if (!settings_is_derived(settings, id))
            settings_show(settings, id, out);
        return;
    }
    for (uint32_t i = 0; renames != NULL && i < renames->count; i++)
        buf_must_printf(out, "%s %s\n", renames->list[i].from,
                        renames->list[i].to);
}

void
file_lines_remember(struct file_lines *lines, const struct settings *files)
{
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        struct file_value *value = &lines->values[id];

        value->is_named = settings_is_set(files, id);
        value->is_from_arguments = settings_is_overridden(files, id);
        file_lines_show(files, id, &value->text);
    }
}

void
file_lines_init(struct file_lines *lines, const struct settings *files)
{
    file_lines_remember(lines, files);
    for (enum setting id = 0; id < SETTING_COUNT; id++)
        file_lines_show(files, id, &lines->started[id]);
}

void
file_lines_deinit(struct file_lines *lines)
{
    void *old;

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        buf_deinit(&lines->values[id].text);
        buf_deinit(&lines->started[id]);
        mem_free(lines->refusals[id]);
        file_lines_release(lines, id, false);
    }
    mem_free(lines->rejection);
    for (size_t at = 0; at < lines->old_rules.used; at += sizeof(old)) {
        memcpy((void *)&old, lines->old_rules.data + at, sizeof(old));
        mem_free(old);
    }
    buf_deinit(&lines->old_rules);
}

void
file_lines_set_text(char **place, const char *text)
{
    mem_free(*place);
    *place = text != NULL ? mem_must_text(text, strlen(text)) : NULL;
}

void
file_lines_hold(struct file_lines *lines, enum setting id, const char *why)
{
    file_lines_set_text(&lines->holds[id].why, why);
    lines->holds[id].is_released = false;
}

bool
file_lines_is_held(const struct file_lines *lines, enum setting id)
{
    return lines->holds[id].why != NULL;
}

void
file_lines_release(struct file_lines *lines, enum setting id, bool applies)
{
    if (!file_lines_is_held(lines, id)) return;
    file_lines_hold(lines, id, NULL);
    lines->holds[id].is_released = applies;
}

/* ---- the status ---- */

/* One finding names all the directives that share a reason. */
struct groups {
    struct buf restart, arguments, changed;
};

static void
add_name(struct buf *names, enum setting id)
{
    buf_must_printf(names, "%s%s", names->used > 0 ? ", " : "",
                    settings_name(id));
}

static bool
is_running(const struct file_lines *lines, const struct node *node,
           enum setting id)
{
    struct buf running = {0};
    bool is_equal;

    file_lines_show(node_shared(node)->settings, id, &running);
    is_equal =
        bytes_equal(buf_bytes(&running), buf_bytes(&lines->values[id].text));
    buf_deinit(&running);
    return is_equal;
}

/* Save rules turn appendonly on whatever its line says, as documented. */
static bool
is_implied(const struct node *node, enum setting id)
{
    return id == SETTING_APPENDONLY && save_needs_log(node) &&
           settings_int(node_shared(node)->settings, id) != 0;
}

/* overrides_report() explains a line that has a ring-wide value. */
static void
report_line(const struct file_lines *lines, const struct node *node,
            enum setting id, struct groups *groups,
            const struct diagnosis_sink *sink)
{
    enum line_state state = lines->states[id];

    if ((state == LINE_APPLIED &&
         (!lines->values[id].is_named || settings_moment(id) != MOMENT_LIVE)) ||
        is_running(lines, node, id) || is_implied(node, id))
        return;
    switch (state) {
    case LINE_RESTART: add_name(&groups->restart, id); break;
    case LINE_REFUSED:
        finding_report(sink, FINDING_LINE_REFUSED, "",
                       "The reload could not apply %s: %s. Correct that, and "
                       "reload again.",
                       settings_name(id), lines->refusals[id]);
        break;
    case LINE_DEFERRED:
    case LINE_APPLIED: add_name(&groups->changed, id); break;
    }
}

static void
report_groups(struct groups *groups, const struct diagnosis_sink *sink)
{
    if (groups->restart.used > 0)
        finding_report(sink, FINDING_RESTART_NEEDED, "",
                       "These edits await a restart: %.*s.",
                       (int)groups->restart.used, groups->restart.data);
    if (groups->arguments.used > 0)
        finding_report(sink, FINDING_ARGUMENTS_OVERRIDE, "",
                       "The command line overrides the files' %.*s.",
                       (int)groups->arguments.used, groups->arguments.data);
    if (groups->changed.used > 0)
        finding_report(sink, FINDING_VALUE_CHANGED, "",
                       "The running value is not the configured one for %.*s. "
                       "CONFIG SET has changed it, or the log says why.",
                       (int)groups->changed.used, groups->changed.data);
    buf_deinit(&groups->restart);
    buf_deinit(&groups->arguments);
    buf_deinit(&groups->changed);
}

void
file_lines_report(struct file_lines *lines, struct node *node,
                  const struct diagnosis_sink *sink)
{
    enum override overrides[SETTING_COUNT];
    struct groups groups = {0};

    overrides_find(node, overrides);
    lock_take(&lines->lock);
    if (lines->rejection != NULL)
        finding_report(
            sink, FINDING_RELOAD_FAILED, "",
            "The last reload failed and changed nothing, and a "
            "restart may fail too. Correct this, and reload again: %s",
            lines->rejection);
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        const struct line_hold *hold = &lines->holds[id];

        if (settings_use(id) != USE_WORKS) continue;
        if (lines->values[id].is_from_arguments)
            add_name(&groups.arguments, id);
        if (hold->why != NULL) {
            finding_report(sink, FINDING_LINE_HELD, "", "%s", hold->why);
        } else if (overrides[id] == OVERRIDE_NONE ||
                   lines->states[id] == LINE_REFUSED) {
            report_line(lines, node, id, &groups, sink);
        }
    }
    report_groups(&groups, sink);
    overrides_report(node, lines->values, sink);
    join_lines_report(node, lines->values, sink);
    lock_drop(&lines->lock);
    eviction_rules_report(node, sink);
}
