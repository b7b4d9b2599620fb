#include "server/reload.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "command/acl/login.h"
#include "command/acl/user_file.h"
#include "config/derived.h"
#include "node/reports/own_call.h"
#include "node/settings/access.h"
#include "server/acl_file.h"
#include "server/config_file.h"
#include "server/prepare.h"
#include "server/wall_time.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

/* CONFIG SET for the directives that differ. */
struct changes {
    struct bytes args[2 + 2 * SETTING_COUNT];
    uint32_t arg_count;
    struct buf values[SETTING_COUNT];
    bool has_password; /* requirepass differs */
};

static bool
needs_restart(enum setting id)
{
    return settings_is_immutable(id) || settings_is_protected(id);
}

static void
remember(struct reload *reload, const struct settings *settings, bool is_start)
{
    enum setting id;

    for (id = 0; id < SETTING_COUNT; id++) {
        if (!is_start && needs_restart(id)) continue;
        reload->values[id].used = 0;
        if (!settings_is_derived(settings, id))
            settings_show(settings, id, &reload->values[id]);
    }
}

void
reload_init(struct reload *reload, const struct options *options,
            const struct settings *settings)
{
    char directory[PATH_MAX];

    if (getcwd(directory, sizeof(directory)) == NULL) directory[0] = '\0';
    reload->options = options;
    reload->directory = mem_must_text(directory, strlen(directory));
    remember(reload, settings, true);
}

void
reload_deinit(struct reload *reload)
{
    enum setting id;

    for (id = 0; id < SETTING_COUNT; id++)
        buf_deinit(&reload->values[id]);
    mem_free(reload->directory);
}

/* Return NULL if there are problems. */
static struct settings *
read_again(const struct reload *reload, struct buf *problems)
{
    struct settings *settings = settings_new();

    if (config_file_load_all(settings, reload->options, reload->directory,
                             problems) > 0) {
        settings_free(settings);
        return NULL;
    }
    prepare_defaults(settings);
    return settings;
}

void
reload_note_rewrite(struct reload *reload)
{
    struct buf problems = {0};
    struct settings *settings;

    lock_take(&reload->lock);
    settings = read_again(reload, &problems);
    if (settings != NULL) remember(reload, settings, false);
    lock_drop(&reload->lock);
    settings_free(settings);
    buf_deinit(&problems);
}

static void
find_changes(const struct reload *reload, const struct settings *settings,
             struct cmd_shared *shared, struct changes *changes)
{
    enum setting id;

    changes->args[changes->arg_count++] = BYTES_LIT("config");
    changes->args[changes->arg_count++] = BYTES_LIT("set");
    for (id = 0; id < SETTING_COUNT; id++) {
        struct buf *value = &changes->values[id];

        buf_must_reserve(value, 1);
        if (!settings_is_derived(settings, id))
            settings_show(settings, id, value);
        if (bytes_equal(buf_bytes(value), buf_bytes(&reload->values[id])))
            continue;
        if (needs_restart(id) || settings_is_derived(settings, id)) {
            log_line(LOG_LEVEL_WARNING, "reload: changing %s needs a restart",
                     settings_name(id));
            continue;
        }
        if (id == SETTING_REQUIREPASS) {
            changes->has_password = true;
            /* CONFIG SET would change it on all nodes at once. That is needed
             * only to replace passwords that came from ACL rules. */
            if (login_uses_requirepass(shared)) continue;
        }
        changes->args[changes->arg_count++] = bytes_str(settings_name(id));
        changes->args[changes->arg_count++] = buf_bytes(value);
    }
}

static bool
apply_changes(struct worker *worker, const struct changes *changes,
              struct buf *problems)
{
    struct reply reply;
    bool is_ok;
    uint32_t i;

    if (changes->arg_count == 2) return true;
    reply_init(&reply);
    is_ok =
        own_call_run(worker, NULL, changes->args, changes->arg_count, &reply);
    if (!is_ok && reply.out.used > 3)
        buf_must_add(problems, reply.out.data + 1, reply.out.used - 3);
    for (i = 2; is_ok && i < changes->arg_count; i += 2)
        log_line(LOG_LEVEL_NOTICE, "reload: changed %s", changes->args[i].data);
    reply_deinit(&reply);
    return is_ok;
}

static void
apply_password(struct node *node, struct bytes password)
{
    struct cmd_shared *shared = node_shared(node);
    char why[SETTING_WHY_BYTES];

    if (!settings_text_is(shared->settings, SETTING_REQUIREPASS, password) &&
        settings_set(shared->settings, SETTING_REQUIREPASS, &password, 1,
                     why) == ERR_OK)
        log_line(LOG_LEVEL_NOTICE, "reload: changed requirepass");
    access_reload_password(node, password, wall_time_ms(node));
}

static bool
apply_settings(struct reload *reload, const struct settings *settings,
               struct node *node, struct buf *problems)
{
    struct changes *changes = mem_must_zero(sizeof(*changes));
    enum setting id;
    bool is_ok;

    find_changes(reload, settings, node_shared(node), changes);
    is_ok = apply_changes(node_worker(node, 0), changes, problems);
    if (is_ok && changes->has_password)
        apply_password(node, buf_bytes(&changes->values[SETTING_REQUIREPASS]));
    if (is_ok) remember(reload, settings, false);
    for (id = 0; id < SETTING_COUNT; id++)
        buf_deinit(&changes->values[id]);
    mem_free(changes);
    return is_ok;
}

static void
log_problems(struct buf *problems)
{
    const char *line;
    char *rest;

    buf_must_add(problems, "", 1);
    rest = problems->data;
    while ((line = strtok_r(rest, "\n", &rest)) != NULL)
        log_line(LOG_LEVEL_WARNING, "reload: %s", line);
    log_line(LOG_LEVEL_WARNING, "reload failed; no setting was changed");
}

static bool
apply_all(struct reload *reload, const struct settings *settings,
          struct node *node, struct buf *problems)
{
    struct user_list users = {0};
    bool is_ok = acl_file_load(node_shared(node)->settings, settings, AT_FDCWD,
                               &users, problems) == 0 &&
                 (cmd_has_level(node_shared(node), FEATURE_LEVEL_5) ||
                  user_file_fits_level_4(&users, problems)) &&
                 apply_settings(reload, settings, node, problems);

    if (is_ok) node_adopt_users(node, &users, wall_time_ms(node));
    user_list_deinit(&users);
    return is_ok;
}

void
reload_apply(struct reload *reload, struct node *node)
{
    struct buf problems = {0};
    struct settings *settings;

    lock_take(&reload->lock);
    settings = read_again(reload, &problems);
    if (settings != NULL && apply_all(reload, settings, node, &problems))
        log_line(LOG_LEVEL_NOTICE, "configuration reloaded");
    else
        log_problems(&problems);
    lock_drop(&reload->lock);
    settings_free(settings);
    buf_deinit(&problems);
}
