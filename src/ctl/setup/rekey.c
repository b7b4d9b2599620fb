/*
 * The verb rekey: replace the secrets in a ring's folder, in two runs. After
 * the first, the ring file accepts the clients' old CA and passwords beside the
 * new ones. The second, --finish, drops the old, once the nodes have the new.
 *
 * The first run records the old passwords in the ring file (old_passwords.h),
 * so the password files may be moved away.
 */
#include "config/text_file.h"
#include "ctl/gather.h"
#include "ctl/setup/kubernetes.h"
#include "ctl/setup/old_passwords.h"
#include "ctl/setup/outcome.h"
#include "ctl/setup/password.h"
#include "ctl/setup/ring_option.h"
#include "ctl/setup/spared_users.h"
#include "ctl/wait.h"

#include <stdio.h>
#include <unistd.h>

enum { RELOAD_MS = 2000 }; /* a node reloads shortly after its signal */

struct rekey {
    struct ctl *ctl;
    const char *user; /* NULL: the CA and all secrets */
    struct ring_edit edit;
    struct old_passwords old;
    struct buf changed;  /* "NAME PASSWORD" lines, of the users that got one */
    struct gather lists; /* each node's ACL LIST, if they were asked */
    bool has_admin_changed;
    struct outcome outcome;
};

/* ---- the second run ---- */

static bool
is_unfinished(const struct rekey *rekey)
{
    return rekey->old.kept.used > 0 ||
           authority_has_previous(rekey->edit.ring.authority) ||
           folder_has(&rekey->edit.folder, RING_FILE FOLDER_OLD);
}

/* Return true if the ACL LIST `users` has all the passwords that will stay. */
static bool
has_new_passwords(const struct rekey *rekey, const redisReply *users)
{
    const struct buf *kept = &rekey->old.kept;

    for (size_t at = 0; at < kept->used; at += PASSWORD_RULE_ROOM) {
        bool is_found = false;

        for (size_t i = 0; i < value_count(users) && !is_found; i++) {
            const char *user = value_at(users, i)->str;

            is_found = user != NULL && strstr(user, kept->data + at) != NULL;
        }
        if (!is_found) return false;
    }
    return true;
}

static bool
list_users(struct rekey *rekey)
{
    gather_deinit(&rekey->lists);
    return gather_run(&rekey->lists, rekey->ctl, 2,
                      (const char *[]){"ACL", "LIST"});
}

/* Add a line for each member that does not show that it has the ring file. The
 * login proves the CA and requirepass, and ACL LIST has the other passwords. */
static void
list_lagging_nodes(struct rekey *rekey, struct buf *out)
{
    const struct gather *lists = &rekey->lists;

    if (!list_users(rekey)) buf_must_printf(out, "%s\n", lists->error);
    gather_put_missing(lists, out);
    for (uint32_t i = 0; i < lists->count; i++) {
        const struct gathered *node = &lists->nodes[i];

        if (node->answer != NULL && !has_new_passwords(rekey, node->answer))
            buf_must_printf(out, "node %lld (%s) lacks a new password\n",
                            (long long)node->number, node->address);
    }
}

/* Only the old files give access to a node that has missed the first run. */
static int
check_deployed(struct rekey *rekey)
{
    int code = ring_option_impose(rekey->ctl, rekey->edit.path);
    int64_t deadline_ms = wait_now_ms() + RELOAD_MS;
    struct buf lagging = {0};
    struct kubernetes place;

    if (code != CTL_OK) return code;
    do {
        lagging.used = 0;
        list_lagging_nodes(rekey, &lagging);
    } while (lagging.used > 0 && wait_pause(deadline_ms));
    /* An error's text is too short for the list. */
    if (lagging.used > 0) (void)fwrite(lagging.data, 1, lagging.used, stderr);
    if (lagging.used > 0 && kubernetes_of(&place, &rekey->edit.ring)) {
        code = ctl_fail(rekey->ctl, CTL_REFUSED,
                        "cannot confirm that all pods have %s, so nothing was "
                        "changed.\nOutside the cluster, check that with "
                        "'kula-ctl status' in a pod, and add --force",
                        rekey->edit.path);
    } else if (lagging.used > 0) {
        code = ctl_fail(
            rekey->ctl, CTL_REFUSED,
            "cannot confirm that all nodes have %s, so nothing was changed.\n"
            "First run 'kula-ctl deploy %s'.\n"
            "If a node is down or cannot be reached from here, add --force. A "
            "host that has missed the file may then need 'kula-ctl join "
            "--force'",
            rekey->edit.path, rekey->edit.folder.path);
    }
    buf_deinit(&lagging);
    return code;
}

/* With --force, the nodes that answer are still asked for their users. Pods
 * cannot be reached from outside their cluster. */
static int
name_spared_users(struct rekey *rekey)
{
    struct kubernetes place;

    if (rekey->ctl->is_forced && !kubernetes_of(&place, &rekey->edit.ring)) {
        int code = ring_option_impose(rekey->ctl, rekey->edit.path);

        if (code != CTL_OK) return code;
        (void)list_users(rekey);
    }
    spared_users_report(&rekey->lists, &rekey->edit, &rekey->old,
                        &rekey->outcome);
    return CTL_OK;
}

static bool
drop_old(void *self, const struct directive *line, struct buf *out)
{
    return old_passwords_drop(self, line, out);
}

static void
remove_old_password_files(const struct ring_edit *edit)
{
    struct bytes rest = ring_edit_text(edit);
    struct directive line;
    char name[PATH_MAX];

    while (directive_next(&rest, &line)) {
        if (directive_is_user(&line) && ring_edit_can_have_file(line.first))
            (void)unlinkat(
                edit->folder.fd,
                ring_edit_file_of(bytes_str(line.first), FOLDER_OLD, name), 0);
    }
}

static int
finish(struct rekey *rekey)
{
    struct ring_edit *edit = &rekey->edit;
    struct folder *folder = &edit->folder;
    struct buf ca = {0};
    struct kubernetes place;
    bool has_new_secret;
    int code;

    if (rekey->old.unknown[0] != '\0')
        return ctl_fail(rekey->ctl, CTL_NO_FILE,
                        "nothing changed: the user %s has several passwords, "
                        "and %s does not record which are old. Delete "
                        "the old ones from the user's line",
                        rekey->old.unknown, edit->path);
    if (!is_unfinished(rekey)) {
        buf_must_printf(&rekey->outcome.done, "%s holds nothing old.\n",
                        folder->path);
        return CTL_OK;
    }
    code = rekey->ctl->is_forced ? CTL_OK : check_deployed(rekey);
    if (code == CTL_OK && authority_has_previous(edit->ring.authority))
        code = name_spared_users(rekey);
    if (code != CTL_OK) return code;
    (void)ring_edit_lines(edit, drop_old, &rekey->old);
    authority_drop_previous(edit->ring.authority);
    authority_write_public(edit->ring.authority, &ca);
    code = folder_stage(folder, RING_FILE, ring_edit_end(edit));
    /* The first run may have been interrupted before it wrote this one. */
    if (code == CTL_OK) code = folder_stage(folder, CA_FILE, buf_bytes(&ca));
    if (code == CTL_OK) code = folder_commit(folder);
    buf_deinit(&ca);
    if (code != CTL_OK) return code;
    remove_old_password_files(edit);
    has_new_secret = unlinkat(folder->fd, CA_FILE FOLDER_OLD, 0) == 0;
    (void)unlinkat(folder->fd, RING_FILE FOLDER_OLD, 0);
    buf_must_printf(&rekey->outcome.done,
                    "Dropped everything old from %s. Old logins work until "
                    "the nodes reload.\n",
                    folder->path);
    ring_edit_put_deploy(edit, false, &rekey->outcome.steps);
    if (has_new_secret)
        buf_must_printf(
            &rekey->outcome.steps,
            "Connections with an old password stay open. To close them, "
            "restart every node in turn%s. Do so in any case if the status "
            "says that the old ring secret is still accepted.\n",
            kubernetes_of(&place, &edit->ring) ? ""
                                               : ", with deploy --restart");
    return CTL_OK;
}

/* ---- the first run ---- */

static bool
add_password(struct rekey *rekey, const struct directive *line, struct buf *out)
{
    char password[PASSWORD_ROOM];

    if (rekey->user != NULL && strcmp(rekey->user, line->first) != 0)
        return false;
    password_new(password);
    if (ring_edit_can_have_file(line->first) &&
        old_passwords_add(line, bytes_str(password), out)) {
        buf_must_printf(&rekey->changed, "%s %s\n", line->first, password);
        return true;
    }
    buf_must_printf(&rekey->outcome.warnings,
                    "The user %s is unchanged: it has no password, or its name "
                    "suits no file.\n",
                    line->first);
    return false;
}

static bool
renew_secret(void *self, const struct directive *line, struct buf *out)
{
    struct rekey *rekey = self;
    bool is_all = rekey->user == NULL;
    bool is_admin = strcasecmp(line->name, "requirepass") == 0 &&
                    (is_all || strcmp(rekey->user, "default") == 0);
    char secret[PASSWORD_ROOM];

    if (directive_is_user(line)) return add_password(rekey, line, out);
    if (!is_admin && !(is_all && strcasecmp(line->name, "ring-secret") == 0))
        return false;
    password_new(secret);
    buf_must_printf(out, "%s %s\n", line->name, secret);
    rekey->has_admin_changed |= is_admin;
    return true;
}

static int
replace_authority(struct rekey *rekey)
{
    struct ring_copy *ring = &rekey->edit.ring;
    struct authority_plan plan = {.ring_name = ring->name,
                                  .previous = ring->authority};
    struct buf names = {0}, seeds = {0};
    struct authority *authority;
    char why[TLS_WHY_BYTES];

    settings_show(ring->settings, SETTING_TLS_NAMES, &names);
    for (uint32_t i = 0; i < ring->seed_count; i++)
        buf_must_printf(&seeds, "%s%s", i > 0 ? " " : "", ring->seeds[i]);
    buf_must_add(&names, "", 1);
    buf_must_add(&seeds, "", 1);
    plan.names = names.data;
    plan.seeds = seeds.data;
    authority = authority_new(&plan, why);
    buf_deinit(&names);
    buf_deinit(&seeds);
    if (authority == NULL)
        return ctl_fail(rekey->ctl, CTL_NEGATIVE, "cannot make a CA: %s", why);
    authority_free(ring->authority);
    ring->authority = authority;
    return CTL_OK;
}

/* The passwords go first. Otherwise an interruption could lose them, and
 * --finish would drop the only ones that are known. */
static int
write_files(struct rekey *rekey)
{
    struct folder *folder = &rekey->edit.folder;
    struct bytes rest = buf_bytes(&rekey->changed);
    struct buf ca = {0};
    int code = CTL_OK;

    authority_write_public(rekey->edit.ring.authority, &ca);
    json_open(&rekey->outcome.json, "users", '[');
    while (code == CTL_OK && rest.size > 0) {
        struct bytes line = text_file_next_line(&rest);
        struct bytes user = bytes_of(line.data, line.size - PASSWORD_ROOM - 1);
        char name[PATH_MAX];

        json_bytes(&rekey->outcome.json, NULL, user);
        code = folder_stage_with_old(
            folder, ring_edit_file_of(user, "", name),
            bytes_of(line.data + user.size + 1, PASSWORD_ROOM - 1));
    }
    json_close(&rekey->outcome.json, ']');
    if (code == CTL_OK)
        code = folder_stage_with_old(folder, RING_FILE,
                                     ring_edit_end(&rekey->edit));
    if (code == CTL_OK && rekey->user == NULL)
        code = folder_stage_with_old(folder, CA_FILE, buf_bytes(&ca));
    buf_deinit(&ca);
    return code == CTL_OK ? folder_commit(folder) : code;
}

static void
warn_of_other_secrets(struct rekey *rekey)
{
    static const enum setting others[] = {
        SETTING_RING_SECRET_FILE, SETTING_SENTINEL_REQUIREPASS, SETTING_ACLFILE,
        SETTING_TLS_KEY_FILE};

    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (!settings_is_default(rekey->edit.ring.settings, others[i]))
            buf_must_printf(&rekey->outcome.warnings,
                            "rekey does not change %s. Replace it yourself.\n",
                            settings_name(others[i]));
    }
}

static void
describe_all(struct rekey *rekey)
{
    const char *path = rekey->edit.folder.path;
    struct buf *steps = &rekey->outcome.steps;

    buf_must_printf(&rekey->outcome.done,
                    "Wrote a new CA, ring secret and passwords to %s. The "
                    "previous files end in .old.\n",
                    path);
    warn_of_other_secrets(rekey);
    buf_must_printf(steps,
                    "Firewall and remove any lost host. Until step 2, kula-ctl "
                    "needs --ring %s/ring.old.\n",
                    path);
    ring_edit_put_deploy(&rekey->edit, true, steps);
    buf_must_printf(steps, "Give the clients the new ca.crt and their "
                           "passwords. Users that are not in the ring file "
                           "keep theirs; --finish names them.\n");
    ring_edit_put_finish(&rekey->edit, steps);
}

static void
describe_user(struct rekey *rekey)
{
    const char *path = rekey->edit.folder.path;
    struct outcome *outcome = &rekey->outcome;

    ring_edit_put_deploy(&rekey->edit, false, &outcome->steps);
    if (rekey->has_admin_changed)
        buf_must_printf(&outcome->done,
                        "Wrote a new requirepass to %s/ring. The previous one "
                        "ends as each node reloads.\n",
                        path);
    if (rekey->changed.used > 0) {
        buf_must_printf(&outcome->done,
                        "Wrote %s/%s.password. The previous password works "
                        "too, until --finish.\n",
                        path, rekey->user);
        buf_must_printf(&outcome->steps,
                        "Give the new password to the clients.\n");
    }
    ring_edit_put_finish(&rekey->edit, &outcome->steps);
}

static int
begin(struct rekey *rekey)
{
    const char *path = rekey->edit.folder.path;
    int code = CTL_OK;

    if (is_unfinished(rekey))
        return ctl_fail(rekey->ctl, CTL_REFUSED,
                        "the last rekey is unfinished. When all nodes and "
                        "clients have its files, run 'kula-ctl rekey %s "
                        "--finish'",
                        path);
    if (ring_edit_lines(&rekey->edit, renew_secret, rekey) == 0 &&
        rekey->user != NULL)
        return ctl_fail(rekey->ctl, CTL_USAGE,
                        "%s/ring has no user '%s' with a password (the "
                        "administrator is 'default')",
                        path, rekey->user);
    if (rekey->user == NULL) code = replace_authority(rekey);
    if (code == CTL_OK) code = write_files(rekey);
    if (rekey->user == NULL) {
        describe_all(rekey);
    } else {
        describe_user(rekey);
    }
    return code;
}

int
rekey_run(struct ctl *ctl)
{
    struct rekey rekey = {.ctl = ctl};
    int code;

    if (ctl->word_count < 1 || ctl->word_count > (ctl->is_finishing ? 1 : 2))
        return ctl_usage(ctl);
    if (ctl->word_count == 2) rekey.user = ctl->words[1];
    outcome_init(&rekey.outcome, ctl);
    code = ring_edit_open(&rekey.edit, ctl, ctl->words[0]);
    if (code == CTL_OK) {
        json_text(&rekey.outcome.json, "ring", rekey.edit.ring.name);
        json_bool(&rekey.outcome.json, "finished", ctl->is_finishing);
        old_passwords_find(&rekey.old, &rekey.edit);
        code = ctl->is_finishing ? finish(&rekey) : begin(&rekey);
    }
    code = outcome_finish(&rekey.outcome, ctl, code);
    ring_edit_close(&rekey.edit);
    old_passwords_deinit(&rekey.old);
    gather_deinit(&rekey.lists);
    buf_deinit(&rekey.changed);
    return code;
}
