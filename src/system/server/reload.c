#include "system/server/reload.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "bus/secrets.h"
#include "cluster/diagnosis/diagnosis.h"
#include "config/choices.h"
#include "config/derived.h"
#include "node/services/service/own_call.h"
#include "node/services/settings/access.h"
#include "redis/command/acl/login.h"
#include "redis/command/acl/user_file.h"
#include "system/server/acl_file.h"
#include "system/server/config_file.h"
#include "system/server/preflight.h"
#include "system/server/prepare.h"
#include "system/server/secret.h"
#include "system/server/wall_time.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

enum { POLL_MS = 1000 };

/* CONFIG SET for the directives that differ. */
struct changes {
    struct bytes args[2 + 2 * SETTING_COUNT];
    uint32_t arg_count;
    struct buf values[SETTING_COUNT];
    enum override overrides[SETTING_COUNT];
    bool is_edited[SETTING_COUNT];
    bool has_password; /* requirepass differs */
};

static bool
needs_restart(enum setting id)
{
    return settings_moment(id) != MOMENT_LIVE;
}

static void
remember(struct reload *reload, const struct settings *settings, bool is_start)
{
    enum setting id;

    for (id = 0; id < SETTING_COUNT; id++) {
        if (!is_start && needs_restart(id)) continue;
        reload->is_pending[id] = false;
        reload->values[id].text.used = 0;
        reload->values[id].is_named = settings_is_set(settings, id);
        if (!settings_is_derived(settings, id))
            settings_show(settings, id, &reload->values[id].text);
    }
}

void
reload_init(struct reload *reload, const struct options *options,
            const struct link_ring *link, const struct settings *settings)
{
    char directory[PATH_MAX];

    if (getcwd(directory, sizeof(directory)) == NULL) directory[0] = '\0';
    reload->options = options;
    reload->link = link;
    reload->running = settings;
    reload->directory = mem_must_text(directory, strlen(directory));
    remember(reload, settings, true);
}

void
reload_deinit(struct reload *reload)
{
    enum setting id;

    for (id = 0; id < SETTING_COUNT; id++)
        buf_deinit(&reload->values[id].text);
    buf_deinit(&reload->polled_secret);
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

/* A ring without a secret has other keys, and cannot get one while it runs. */
static bool
can_rotate(const struct reload *reload, const struct settings *settings)
{
    return reload->link->secrets != NULL && secret_is_configured(settings);
}

/* Return false if an edit has made the secret unusable. The file in use may
 * have been removed on purpose, which must not prevent reloads. */
static bool
read_secret(const struct reload *reload, const struct settings *settings,
            struct buf *secret, struct buf *problems)
{
    char why[SECRET_WHY_BYTES], *path;
    bool is_edited;

    if (!can_rotate(reload, settings) ||
        secret_peek(settings, AT_FDCWD, secret, why))
        return true;
    secret->used = 0;
    path = settings_text(reload->running, SETTING_RING_SECRET_FILE);
    is_edited =
        !settings_is_default(settings, SETTING_RING_SECRET) ||
        !settings_text_is(settings, SETTING_RING_SECRET_FILE, bytes_str(path));
    mem_free(path);
    if (is_edited)
        buf_must_printf(problems, "%s\n", why);
    else
        log_line(LOG_LEVEL_WARNING, "reload: the ring secret stays: %s", why);
    return !is_edited;
}

static void
rotate_secret(const struct reload *reload, const struct settings *settings,
              struct node *node, struct bytes secret)
{
    static const enum setting ids[] = {SETTING_RING_SECRET,
                                       SETTING_RING_SECRET_FILE};
    /* CONFIG REWRITE must not bring the old secret back. */
    struct settings_backup *values =
        settings_backup(settings, ids, ARRAY_LEN(ids));

    settings_restore(node_shared(node)->settings, values);
    settings_forget(values);
    if (secrets_add(reload->link, secret))
        log_line(LOG_LEVEL_NOTICE, "reload: changed ring-secret");
}

void
reload_poll_secret(struct reload *reload, int64_t now_ms)
{
    char why[SECRET_WHY_BYTES], *path;
    struct buf secret = {0};
    struct stat status;

    if (reload->link->secrets == NULL || now_ms - reload->polled_ms < POLL_MS)
        return;
    reload->polled_ms = now_ms;
    path = settings_text(reload->running, SETTING_RING_SECRET_FILE);
    /* A terminal would block. Two reads must agree, because a half-written
     * file would give a weak secret. */
    if (stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
        secret_peek(reload->running, AT_FDCWD, &secret, why) &&
        secret.used > 0 &&
        bytes_equal(buf_bytes(&secret), buf_bytes(&reload->polled_secret)) &&
        secrets_add(reload->link, buf_bytes(&secret)))
        log_line(LOG_LEVEL_NOTICE, "loaded a new secret from ring-secret-file");
    buf_deinit(&reload->polled_secret);
    reload->polled_secret = secret;
    mem_free(path);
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
        changes->is_edited[id] =
            reload->is_pending[id] ||
            (id == SETTING_SAVE && settings_is_set(settings, id) &&
             !reload->values[id].is_named) ||
            !bytes_equal(buf_bytes(value), buf_bytes(&reload->values[id].text));
        if (changes->overrides[id] == OVERRIDE_ACTIVE) continue;
        if ((id == SETTING_RING_SECRET || id == SETTING_RING_SECRET_FILE) &&
            can_rotate(reload, settings))
            continue;
        if (changes->overrides[id] != OVERRIDE_ENDED && !changes->is_edited[id])
            continue;
        /* CONFIG SET cannot bring back the default save rules. */
        if (needs_restart(id) || settings_is_derived(settings, id) ||
            (id == SETTING_SAVE && !settings_is_set(settings, id) &&
             reload->default_save == DEFAULT_SAVE_ALONE)) {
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

    overrides_find(node, changes->overrides);
    find_changes(reload, settings, node_shared(node), changes);
    is_ok = apply_changes(node_worker(node, 0), changes, problems);
    if (is_ok && changes->has_password)
        apply_password(node, buf_bytes(&changes->values[SETTING_REQUIREPASS]));
    if (is_ok) remember(reload, settings, false);
    for (id = 0; id < SETTING_COUNT; id++) {
        if (is_ok && changes->overrides[id] == OVERRIDE_ENDED)
            overrides_forget(node, id);
        if (is_ok && changes->overrides[id] == OVERRIDE_ACTIVE)
            reload->is_pending[id] = changes->is_edited[id];
        buf_deinit(&changes->values[id]);
    }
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

static void
log_finding(void *self, const struct finding *finding)
{
    (void)self;
    log_line(LOG_LEVEL_WARNING, "reload: %s %s", finding->text,
             finding->command);
}

static bool
apply_all(struct reload *reload, const struct settings *settings,
          struct node *node, struct buf *problems)
{
    struct user_list users = {0};
    struct buf secret = {0};
    bool is_ok = acl_file_load(node_shared(node)->settings, settings, AT_FDCWD,
                               &users, problems) == 0 &&
                 (cmd_has_level(node_shared(node), FEATURE_LEVEL_5) ||
                  user_file_fits_level_4(&users, problems)) &&
                 read_secret(reload, settings, &secret, problems) &&
                 apply_settings(reload, settings, node, problems);

    if (is_ok) node_adopt_users(node, &users, wall_time_ms(node));
    if (is_ok && secret.used > 0)
        rotate_secret(reload, settings, node, buf_bytes(&secret));
    buf_deinit(&secret);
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
    if (settings != NULL && apply_all(reload, settings, node, &problems)) {
        node_publish_settings(node);
        overrides_report(node, reload->values,
                         &(struct diagnosis_sink){log_finding, NULL});
        log_line(LOG_LEVEL_NOTICE, "configuration reloaded");
    } else {
        log_problems(&problems);
    }
    lock_drop(&reload->lock);
    settings_free(settings);
    buf_deinit(&problems);
}

void
reload_report(struct reload *reload, struct node *node,
              const struct diagnosis_sink *sink)
{
    static const struct finding rotation = {
        .kind = "setup",
        .text =
            "The ring secret has changed, and the old one is still accepted. "
            "When all nodes have reloaded, restart them one at a time.",
        .command = ""};

    if (secrets_changes(reload->link) > 0) sink->take(sink->self, &rotation);
    default_save_report(reload->default_save, reload->running, sink);
    lock_take(&reload->lock);
    overrides_report(node, reload->values, sink);
    lock_drop(&reload->lock);
}

/* The process has left the directory where a relative `dir` starts. */
static void
anchor_directory(const struct reload *reload, struct settings *settings)
{
    char *dir = settings_text(settings, SETTING_DIR);
    struct buf path = {0};

    if (dir[0] != '/') {
        buf_must_printf(&path, "%s/%s", reload->directory, dir);
        (void)!settings_compute(settings, SETTING_DIR, buf_bytes(&path));
    }
    buf_deinit(&path);
    mem_free(dir);
}

static bool
keeps_directory(const struct settings *settings)
{
    char *dir = settings_text(settings, SETTING_DIR);
    struct stat next, current;
    bool keeps = stat(dir, &next) == 0 && stat(".", &current) == 0 &&
                 next.st_dev == current.st_dev && next.st_ino == current.st_ino;

    mem_free(dir);
    return keeps;
}

static bool
flips_bus_tls(const struct reload *reload, const struct settings *settings)
{
    int64_t current = settings_int(reload->running, SETTING_TLS_CLUSTER);
    int64_t next = settings_int(settings, SETTING_TLS_CLUSTER);

    return next != current && next != BUS_TLS_OPTIONAL &&
           current != BUS_TLS_OPTIONAL;
}

/* With these changes the node would start, but its peers would refuse it. */
static void
check_admission(const struct reload *reload, const struct settings *settings,
                struct buf *problems)
{
    const struct link_ring *link = reload->link;
    char why[SECRET_WHY_BYTES];
    struct buf secret = {0};
    bool differs = secret_is_configured(settings) == link->lacks_secret;

    if (!keeps_directory(settings))
        buf_must_printf(problems, "dir is not the directory with this node's "
                                  "identity and data\n");
    if (flips_bus_tls(reload, settings))
        buf_must_printf(problems, "tls-cluster has changed; reload all nodes "
                                  "with 'optional' first\n");
    if (!settings_text_is(settings, SETTING_RING_NAME, bytes_str(link->name)))
        buf_must_printf(problems, "ring-name is no longer '%s'\n", link->name);
    if (secret_peek(settings, AT_FDCWD, &secret, why) && secret.used > 0)
        differs = !secrets_is_newest(link, buf_bytes(&secret));
    if (differs)
        buf_must_printf(
            problems, "%s\n",
            can_rotate(reload, settings)
                ? "the ring secret has changed; reload all nodes first"
                : "adding or removing the ring secret needs a restart of all "
                  "nodes together");
    buf_deinit(&secret);
}

void
reload_check_restart(struct reload *reload, struct buf *problems)
{
    struct settings *settings = read_again(reload, problems);

    if (settings != NULL) {
        anchor_directory(reload, settings);
        if (preflight_restart(settings, problems) == 0)
            check_admission(reload, settings, problems);
    } else if (memmem(problems->data, problems->used, CONFIG_FILE_IS_PIPE,
                      strlen(CONFIG_FILE_IS_PIPE)) != NULL) {
        problems->used = 0; /* the next start gets a new pipe */
    }
    settings_free(settings);
}
