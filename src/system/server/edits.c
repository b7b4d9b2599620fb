#include "system/server/edits.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/derived.h"
#include "config/ring_file.h"
#include "node/node.h"
#include "node/services/service/api.h"
#include "node/services/service/own_call.h"
#include "node/services/settings/access.h"
#include "node/services/settings/agreed.h"
#include "node/services/settings/events.h"
#include "node/services/settings/join_lines.h"
#include "redis/command/acl/login.h"
#include "storage/store/eviction/policy.h"
#include "system/server/wall_time.h"

struct edit {
    struct buf value;
    enum line_state state; /* the outcome so far */
    bool is_new;           /* the text differs from the last reading */
    bool is_due;           /* it is still to be applied */
    bool is_done;
};

struct edits {
    struct file_lines *lines;
    const struct settings *files;
    struct node *node;
    bool rotates_secret;
    enum override overrides[SETTING_COUNT];
    struct edit list[SETTING_COUNT];
};

static bool
is_ring_secret(enum setting id)
{
    return id == SETTING_RING_SECRET || id == SETTING_RING_SECRET_FILE;
}

/* The running value alone cannot tell: `dir`, for one, becomes absolute. */
static bool
awaits_restart(const struct file_lines *lines, const struct settings *running,
               enum setting id, struct bytes value)
{
    struct buf now = {0};
    bool awaits;

    file_lines_show(running, id, &now);
    awaits = settings_use(id) == USE_WORKS &&
             !bytes_equal(value, buf_bytes(&lines->started[id])) &&
             !bytes_equal(value, buf_bytes(&now));
    buf_deinit(&now);
    return awaits;
}

/* Its default would spread, so one outdated file could change all nodes. */
static bool
lacks_ring_wide_line(const struct edits *edits, enum setting id)
{
    const struct ring *ring = node_ring(edits->node);

    return settings_scope(id) == FOR_RING && id != SETTING_PINNED_DATABASES &&
           !settings_is_set(edits->files, id) && ring != NULL &&
           !atomic_load(&ring_view(ring)->is_alone);
}

static void
plan_live(const struct edits *edits, enum setting id, struct edit *edit)
{
    enum override override = edits->overrides[id];
    bool is_edited = edit->is_new || edits->lines->states[id] != LINE_APPLIED ||
                     edits->lines->holds[id].is_released;

    if (!is_edited && override != OVERRIDE_ENDED) return;
    if (override == OVERRIDE_ACTIVE) {
        edit->state = LINE_DEFERRED;
    } else if (override != OVERRIDE_ENDED && lacks_ring_wide_line(edits, id)) {
        edit->state = override == OVERRIDE_NONE ? LINE_RESTART : LINE_DEFERRED;
    } else if (!settings_is_derived(edits->files, id)) {
        edit->is_due = true;
    } else if (override == OVERRIDE_NONE) {
        /* CONFIG SET cannot bring back a derived default. */
        edit->state = LINE_RESTART;
    }
}

static void
plan(const struct edits *edits, enum setting id, struct edit *edit)
{
    const struct file_value *last = &edits->lines->values[id];

    file_lines_show(edits->files, id, &edit->value);
    edit->is_new =
        !bytes_equal(buf_bytes(&edit->value), buf_bytes(&last->text)) ||
        (settings_presence_matters(id) &&
         settings_is_set(edits->files, id) != last->is_named);
    if (is_ring_secret(id) && edits->rotates_secret) {
        edit->is_done = edit->is_new;
    } else if (settings_moment(id) == MOMENT_LIVE ||
               (settings_moment(id) == MOMENT_RELOAD && !is_ring_secret(id))) {
        plan_live(edits, id, edit);
    } else if (!join_lines_cover(edits->node, id) &&
               awaits_restart(edits->lines, node_shared(edits->node)->settings,
                              id, buf_bytes(&edit->value))) {
        edit->state = LINE_RESTART;
    }
}

struct edits *
edits_new(struct file_lines *lines, const struct settings *files,
          struct node *node, bool rotates_secret)
{
    struct edits *edits = mem_must_zero(sizeof(*edits));

    edits->lines = lines;
    edits->files = files;
    edits->node = node;
    edits->rotates_secret = rotates_secret;
    overrides_find(node, edits->overrides);
    for (enum setting id = 0; id < SETTING_COUNT; id++)
        plan(edits, id, &edits->list[id]);
    return edits;
}

void
edits_free(struct edits *edits)
{
    for (enum setting id = 0; id < SETTING_COUNT; id++)
        buf_deinit(&edits->list[id].value);
    mem_free(edits);
}

/* ---- applying ---- */

static void
finish(struct edits *edits, enum setting id)
{
    edits->list[id].is_due = false;
    edits->list[id].is_done = true;
    log_line(LOG_LEVEL_NOTICE, "reload: changed %s", settings_name(id));
}

/* Run CONFIG SET with the pairs from args[2] on. After false, the caller frees
 * the failure's text. */
static bool
run_config_set(struct node *node, struct bytes *args, uint32_t count,
               struct config_failure *failure)
{
    args[0] = BYTES_LIT("config");
    args[1] = BYTES_LIT("set");
    return count == 2 ||
           own_call_config_set(node_worker(node, 0), args, count, failure);
}

typedef bool setting_test(enum setting id);

/* One command sets them all, because some are valid or safe only together.
 * Return as run_config_set() does. */
static bool
set_together(struct edits *edits, setting_test *test,
             struct config_failure *failure)
{
    struct bytes args[2 + 2 * SETTING_COUNT];
    uint32_t count = 2;

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (!edits->list[id].is_due || !test(id)) continue;
        args[count++] = bytes_str(settings_name(id));
        args[count++] = buf_bytes(&edits->list[id].value);
    }
    if (!run_config_set(edits->node, args, count, failure)) return false;
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (edits->list[id].is_due && test(id)) finish(edits, id);
    }
    return true;
}

static bool
is_live_tls(enum setting id)
{
    return settings_is_tls(id) && settings_moment(id) == MOMENT_LIVE;
}

bool
edits_apply_tls(struct edits *edits, struct buf *problems)
{
    struct settings *running = node_shared(edits->node)->settings;
    struct settings *before = settings_new();
    struct config_failure failure;
    bool is_ok;

    /* The ring file's CA may be what makes the new settings valid. */
    ring_file_adopt(before, running);
    ring_file_adopt(running, edits->files);
    is_ok = set_together(edits, is_live_tls, &failure);
    if (!is_ok) ring_file_adopt(running, before);
    settings_free(before);
    if (is_ok) return true;
    buf_must_printf(problems, "the TLS settings or their files are unusable; "
                              "the log says why\n");
    buf_deinit(&failure.why);
    return false;
}

static void
refuse(struct file_lines *lines, enum setting id, struct bytes why)
{
    bool has_stop = why.size > 0 && why.data[why.size - 1] == '.';

    mem_free(lines->refusals[id]);
    lines->refusals[id] = mem_must_text(why.data, why.size - has_stop);
    log_line(LOG_LEVEL_WARNING, "reload: cannot apply %s: %.*s",
             settings_name(id), (int)why.size, why.data);
}

static bool
is_ordinary(enum setting id)
{
    return settings_moment(id) == MOMENT_LIVE && id != SETTING_PINNED_DATABASES;
}

/* Leave out each directive that the node refuses, and try the others again. */
static void
set_ordinary(struct edits *edits)
{
    struct config_failure failure;

    while (!set_together(edits, is_ordinary, &failure)) {
        int blamed = failure.id;
        bool is_known = blamed >= 0 && edits->list[blamed].is_due;

        for (enum setting id = 0; id < SETTING_COUNT; id++) {
            if (!edits->list[id].is_due ||
                !(is_known ? (int)id == blamed : is_ordinary(id)))
                continue;
            edits->list[id].is_due = false;
            edits->list[id].state = LINE_REFUSED;
            refuse(edits->lines, id, buf_bytes(&failure.why));
        }
        buf_deinit(&failure.why);
    }
}

static bool
is_pinning(enum setting id)
{
    return id == SETTING_PINNED_DATABASES;
}

/* In a ring this fails, since keys would move. overrides.c names the verb. */
static void
set_pinned(struct edits *edits)
{
    struct config_failure failure;

    if (set_together(edits, is_pinning, &failure)) return;
    edits->list[SETTING_PINNED_DATABASES].state = LINE_DEFERRED;
    buf_deinit(&failure.why);
}

static void
copy_value(struct edits *edits, enum setting id)
{
    struct settings_backup *value = settings_backup(edits->files, &id, 1);

    settings_restore(node_shared(edits->node)->settings, value);
    settings_forget(value);
    finish(edits, id);
}

/* CONFIG SET would make the default explicit, which can end the commit log. The
 * server hears of it only after the other edits. Return true if it must. */
static bool
unset(struct edits *edits, enum setting id)
{
    if (!edits->list[id].is_due || settings_is_set(edits->files, id))
        return false;
    copy_value(edits, id);
    return true;
}

/* These are the directives that CONFIG SET refuses, such as eviction rules. */
static void
copy_reloadable(struct edits *edits)
{
    void *old = NULL;

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (edits->list[id].is_due && settings_moment(id) == MOMENT_RELOAD)
            copy_value(edits, id);
    }
    if (edits->list[SETTING_PREFIX_POLICY].is_done ||
        edits->list[SETTING_DATABASE_POLICY].is_done)
        old = agreed_reload_policies(edits->node);
    if (old != NULL)
        buf_must_add(&edits->lines->old_rules, (const void *)&old, sizeof(old));
}

/* A higher number lets the policy evict more kinds of keys. */
static int
reach_of_policy(const struct settings *settings)
{
    uint32_t policy =
        (uint32_t)settings_int(settings, SETTING_MAXMEMORY_POLICY);

    if (policy == POLICY_NOEVICTION) return 0;
    return policy_is_volatile(policy) ? 1 : 2;
}

/* A protection comes before the policy that needs it, and goes after it. */
static void
set_in_order(struct edits *edits)
{
    if (!edits->list[SETTING_MAXMEMORY_POLICY].is_due ||
        reach_of_policy(edits->files) >=
            reach_of_policy(node_shared(edits->node)->settings)) {
        copy_reloadable(edits);
        set_ordinary(edits);
    } else {
        set_ordinary(edits);
        copy_reloadable(edits);
    }
}

static void
set_persistence_and_rest(struct edits *edits)
{
    const struct node_effects *effects = node_effects(edits->node);
    bool lost_save = unset(edits, SETTING_SAVE);
    bool lost_appendonly = unset(edits, SETTING_APPENDONLY);

    set_in_order(edits);
    if (lost_appendonly)
        effects->config_changed(effects->self, SETTING_APPENDONLY);
    if (lost_save) effects->config_changed(effects->self, SETTING_SAVE);
}

static void
apply_password(struct edits *edits)
{
    struct settings *running = node_shared(edits->node)->settings;
    struct bytes password = buf_bytes(&edits->list[SETTING_REQUIREPASS].value);
    char why[SETTING_WHY_BYTES];

    if (!settings_text_is(running, SETTING_REQUIREPASS, password) &&
        settings_set(running, SETTING_REQUIREPASS, &password, 1, why) == ERR_OK)
        finish(edits, SETTING_REQUIREPASS);
    access_reload_password(edits->node, password, wall_time_ms(edits->node));
}

/* ---- recording ---- */

void
edits_record_event(struct node *node, const char *action, struct bytes detail)
{
    struct worker *worker = node_worker(node, 0);

    if (node_ring(node) == NULL || atomic_load(&node_shared(node)->is_loading))
        return;
    ring_enter(worker);
    events_record(worker, EVENT_OPERATOR, "reload", "node %u %s: %.*s",
                  members_self_number(ring_members(node_ring(node))), action,
                  (int)detail.size, detail.data);
    ring_leave(worker);
}

static void
list_names(const struct edits *edits, bool is_done, struct buf *out)
{
    const char *lead = is_done ? "changed " : "not applied: ";
    const char *gap = out->used > 0 ? "; " : "";

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        const struct edit *edit = &edits->list[id];

        if (is_done ? !edit->is_done
                    : edit->is_done || !edit->is_new ||
                          (edit->state == LINE_APPLIED &&
                           !join_lines_differ(edits->node, id,
                                              &edits->lines->values[id])))
            continue;
        buf_must_printf(out, "%s%s%s", gap, lead, settings_name(id));
        gap = ", ";
        lead = "";
    }
}

/* A reload without edits is no event: it would displace the ring's history. */
static void
record(struct edits *edits)
{
    struct file_lines *lines = edits->lines;
    struct buf names = {0};

    file_lines_remember(lines, edits->files);
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        const struct edit *edit = &edits->list[id];

        lines->states[id] = edit->state;
        lines->holds[id].is_released = false;
        if (edit->state == LINE_RESTART)
            log_line(LOG_LEVEL_WARNING, "reload: changing %s needs a restart",
                     settings_name(id));
        if (!edit->is_done) continue;
        file_lines_show(edits->files, id, &lines->started[id]);
        if (edits->overrides[id] == OVERRIDE_ENDED)
            overrides_forget(edits->node, id);
    }
    list_names(edits, true, &names);
    list_names(edits, false, &names);
    if (names.used > 0)
        edits_record_event(edits->node, "read its files", buf_bytes(&names));
    buf_deinit(&names);
}

void
edits_apply(struct edits *edits)
{
    struct edit *password = &edits->list[SETTING_REQUIREPASS];
    bool has_password = password->is_due;

    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (!file_lines_is_held(edits->lines, id) ||
            settings_moment(id) != MOMENT_LIVE)
            continue;
        edits->list[id].is_due = false;
        edits->list[id].state = LINE_DEFERRED;
    }
    /* CONFIG SET would change it on all nodes at once. That is needed only to
     * replace passwords that came from ACL rules. */
    if (login_uses_requirepass(node_shared(edits->node)))
        password->is_due = false;
    set_persistence_and_rest(edits);
    set_pinned(edits);
    if (has_password) apply_password(edits);
    node_publish_settings(edits->node);
    record(edits);
}

void
edits_note_rewrite(struct file_lines *lines, const struct settings *files,
                   const struct settings *running)
{
    file_lines_remember(lines, files);
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (lines->states[id] != LINE_RESTART ||
            !awaits_restart(lines, running, id,
                            buf_bytes(&lines->values[id].text)))
            lines->states[id] = LINE_APPLIED;
    }
}

static void
apply_released(struct file_lines *lines, struct node *node, enum setting id)
{
    struct bytes args[4] = {[2] = bytes_str(settings_name(id)),
                            [3] = buf_bytes(&lines->values[id].text)};
    enum override overrides[SETTING_COUNT];
    struct config_failure failure;

    overrides_find(node, overrides);
    if (overrides[id] == OVERRIDE_ACTIVE) return;
    if (run_config_set(node, args, ARRAY_LEN(args), &failure)) {
        lines->states[id] = LINE_APPLIED;
        edits_record_event(node, "applied a held line", args[2]);
        return;
    }
    lines->states[id] = LINE_REFUSED;
    refuse(lines, id, buf_bytes(&failure.why));
    buf_deinit(&failure.why);
}

void
edits_apply_released(struct file_lines *lines, struct node *node)
{
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (!lines->holds[id].is_released) continue;
        lines->holds[id].is_released = false;
        lock_take(&lines->lock);
        if (settings_moment(id) == MOMENT_LIVE) apply_released(lines, node, id);
        lock_drop(&lines->lock);
    }
}
