#include "system/server/reload.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "bus/secrets.h"
#include "cluster/diagnosis/diagnosis.h"
#include "config/choices.h"
#include "config/min_replicas.h"
#include "node/reports/unsaved.h"
#include "node/services/settings/access.h"
#include "redis/command/acl/user_file.h"
#include "system/server/acl_file.h"
#include "system/server/config_file.h"
#include "system/server/edits.h"
#include "system/server/preflight.h"
#include "system/server/prepare.h"
#include "system/server/secret.h"
#include "system/server/wall_time.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

enum { POLL_MS = 1000 };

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
    file_lines_init(&reload->lines, settings);
}

void
reload_open(struct reload *reload, struct settings *settings, int dir_fd,
            bool has_peers)
{
    limit_guard_init(&reload->limit, &reload->lines, settings, dir_fd,
                     has_peers);
    ring_serial_init(&reload->serial, settings, dir_fd);
}

void
reload_deinit(struct reload *reload)
{
    file_lines_deinit(&reload->lines);
    buf_deinit(&reload->polled_secret);
    mem_free(reload->directory);
}

/* Return NULL if there are problems. */
static struct settings *
read_again(const struct reload *reload, struct config_reread *reread,
           struct buf *problems)
{
    struct settings *settings = settings_new();

    *reread = (struct config_reread){.directory = reload->directory};
    if (config_file_load_all(settings, reload->options, reread, problems) > 0) {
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
    struct config_reread reread;
    struct settings *settings;

    lock_take(&reload->lines.lock);
    settings = read_again(reload, &reread, &problems);
    if (settings != NULL)
        edits_note_rewrite(&reload->lines, settings, reload->running);
    lock_drop(&reload->lines.lock);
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

/* A node that read a pipe has no file to correct, so it gets no warning. */
static void
reject(struct reload *reload, struct node *node, bool is_pipe,
       struct buf *problems)
{
    const char *line, *known = reload->lines.rejection;
    char *rest;

    buf_must_add(problems, "", 1);
    rest = problems->data;
    while ((line = strtok_r(rest, "\n", &rest)) != NULL)
        log_line(LOG_LEVEL_WARNING, "reload: %s", line);
    line = problems->data; /* now only the first */
    if (!is_pipe && (known == NULL || strcmp(known, line) != 0)) {
        file_lines_set_text(&reload->lines.rejection, line);
        edits_record_event(node, "rejected its files", bytes_str(line));
    }
    log_line(LOG_LEVEL_WARNING, "reload failed; no setting was changed");
}

static void
log_finding(void *self, const struct finding *finding)
{
    (void)self;
    if (finding_is_note(finding_kind(finding->code))) return;
    log_line(LOG_LEVEL_WARNING, "reload: %s %s", finding->text,
             finding->command);
}

static bool
has_valid_quorum(const struct settings *settings, struct buf *problems)
{
    const char *problem = min_replicas_check(settings);

    if (problem != NULL) buf_must_printf(problems, "%s\n", problem);
    return problem == NULL;
}

static bool
apply_all(struct reload *reload, const struct settings *settings,
          struct node *node, struct buf *problems)
{
    struct edits *edits =
        edits_new(&reload->lines, settings, node, can_rotate(reload, settings));
    struct user_list users = {0};
    struct buf secret = {0};
    bool is_ok = ring_serial_admits(&reload->serial, settings, problems) &&
                 acl_file_load(node_shared(node)->settings, settings, AT_FDCWD,
                               &users, problems) == 0 &&
                 has_valid_quorum(settings, problems) &&
                 read_secret(reload, settings, &secret, problems) &&
                 edits_apply_tls(edits, problems);

    if (is_ok) {
        limit_guard_reload(&reload->limit, node, settings);
        edits_apply(edits);
        node_adopt_users(node, &users, wall_time_ms(node));
        if (secret.used > 0)
            rotate_secret(reload, settings, node, buf_bytes(&secret));
        ring_serial_confirm(&reload->serial, settings, node);
    }
    edits_free(edits);
    buf_deinit(&secret);
    user_list_deinit(&users);
    return is_ok;
}

void
reload_apply(struct reload *reload, struct node *node)
{
    struct buf problems = {0};
    struct config_reread reread;
    struct settings *settings;

    lock_take(&reload->lines.lock);
    settings = read_again(reload, &reread, &problems);
    if (settings != NULL && apply_all(reload, settings, node, &problems)) {
        file_lines_set_text(&reload->lines.rejection, NULL);
        overrides_report(node, reload->lines.values,
                         &(struct diagnosis_sink){log_finding, NULL});
        log_line(LOG_LEVEL_NOTICE, "configuration reloaded");
    } else {
        reject(reload, node, reread.is_pipe_first, &problems);
    }
    lock_drop(&reload->lines.lock);
    settings_free(settings);
    buf_deinit(&problems);
}

bool
reload_tick(struct reload *reload, struct node *node)
{
    if (!limit_guard_tick(&reload->limit, node)) return false;
    edits_apply_released(&reload->lines, node);
    return true;
}

void
reload_report(struct reload *reload, struct node *node,
              const struct diagnosis_sink *sink)
{
    static const struct finding rotation = {
        .code = FINDING_OLD_SECRET_ACCEPTED,
        .text =
            "The ring secret has changed, and the old one is still accepted. "
            "When all nodes have reloaded, restart them one at a time.",
        .command = ""};

    if (secrets_changes(reload->link) > 0) sink->take(sink->self, &rotation);
    unsaved_report(node, sink);
    ring_serial_report(&reload->serial, reload->running, sink);
    file_lines_report(&reload->lines, node, sink);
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
    struct config_reread reread;
    struct settings *settings = read_again(reload, &reread, problems);

    if (settings != NULL) {
        anchor_directory(reload, settings);
        if (preflight_restart(settings, problems) == 0)
            check_admission(reload, settings, problems);
    } else if (reread.has_met_pipe) {
        problems->used = 0; /* the next start gets a new pipe */
    }
    settings_free(settings);
}
