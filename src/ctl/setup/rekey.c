/*
 * The verb rekey: replace the secrets in a ring's folder, in two runs. After
 * the first, the ring file accepts the clients' old CA and passwords beside the
 * new ones. The second, --finish, drops the old, once the nodes have the new.
 *
 * The folder holds all the state. A user's present password is the one in
 * USER.password, and any other in that user's line is old.
 */
#include "base/memory.h"
#include "config/line.h"
#include "config/ring_file.h"
#include "config/text_file.h"
#include "ctl/gather.h"
#include "ctl/setup/folder.h"
#include "ctl/setup/outcome.h"
#include "ctl/setup/password.h"
#include "ctl/setup/ring_copy.h"
#include "ctl/setup/ring_option.h"
#include "ctl/wait.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define JOIN_AND_RELOAD                                                        \
    "ssh root@HOST 'kula-ctl join && systemctl reload kula-server' <%s/ring"

enum {
    NAME_ROOM = 200,
    RELOAD_MS = 2000, /* a node reloads shortly after its signal */
};

struct rekey {
    struct ctl *ctl;
    const char *user;    /* NULL: the CA and all secrets */
    char path[PATH_MAX]; /* of the ring file */
    struct folder folder;
    struct ring_copy ring;
    struct ring_file parts;
    struct buf text;    /* of the new ring file */
    struct buf changed; /* "NAME PASSWORD" lines, of the users that got one */
    bool has_admin_changed;
    const redisReply *users; /* ACL LIST of the node being checked; borrowed */
    struct outcome outcome;
};

/* A line of the ring file, and its first two words. Longer ones are empty. */
struct directive {
    struct bytes line;
    char name[NAME_ROOM], first[NAME_ROOM];
};

/* An editor appends its version of a line to `text`, or returns false. */
typedef bool line_editor(struct rekey *rekey, const struct directive *line);

static void
read_directive(struct bytes line, struct directive *out)
{
    char *scratch = mem_must(line.size + 1);
    char *fields[] = {out->name, out->first};
    struct bytes words[2] = {0};

    *out = (struct directive){.line = line};
    /* It fills `words` even if the line has more. */
    (void)line_split(line, scratch, words, ARRAY_LEN(words));
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (words[i].size > 0 && words[i].size < NAME_ROOM)
            memcpy(fields[i], words[i].data, words[i].size);
    }
    mem_free(scratch);
}

/* Write the directives of the new file. Return how many lines changed. */
static uint32_t
edit_lines(struct rekey *rekey, line_editor *editor)
{
    struct bytes rest = buf_bytes(&rekey->parts.directives);
    bool follows_blank = true;
    uint32_t count = 0;

    rekey->text.used = 0;
    while (rest.size > 0) {
        struct bytes line = text_file_trim(text_file_next_line(&rest));
        struct directive directive;

        /* The PEM blocks have left a run of empty lines. */
        if (line.size == 0 && follows_blank) continue;
        follows_blank = line.size == 0;
        read_directive(line, &directive);
        if (editor(rekey, &directive)) {
            count++;
        } else {
            buf_must_add(&rekey->text, line.data, line.size);
        }
        buf_must_add(&rekey->text, "\n", 1);
    }
    return count;
}

static const char *
file_of(struct bytes user, const char *suffix, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.*s" PASSWORD_SUFFIX "%s", (int)user.size,
                   user.data, suffix);
    return out;
}

static bool
is_user(const struct directive *line)
{
    return strcasecmp(line->name, "user") == 0;
}

static bool
can_have_file(const char *user)
{
    return user[0] != '\0' && strpbrk(user, "/ \t\r\n") == NULL;
}

/* ---- the second run ---- */

static bool
drop_old_passwords(struct rekey *rekey, const struct directive *line)
{
    struct buf password = {0};
    char name[PATH_MAX];
    bool is_changed =
        is_user(line) && can_have_file(line->first) &&
        folder_read(&rekey->folder, file_of(bytes_str(line->first), "", name),
                    &password) &&
        password_keep_only(line->line, text_file_trim(buf_bytes(&password)),
                           &rekey->text);

    buf_deinit(&password);
    return is_changed;
}

/* Without USER.password, the rekey would seem finished while both still work.
 */
static bool
has_lost_password(struct rekey *rekey, const struct directive *line)
{
    struct bytes user = bytes_str(line->first);
    char name[PATH_MAX];

    if (!is_user(line) || !can_have_file(line->first) ||
        folder_has(&rekey->folder, file_of(user, "", name)))
        return false;
    return folder_has(&rekey->folder, file_of(user, FOLDER_OLD, name));
}

static bool
remove_old_password_file(struct rekey *rekey, const struct directive *line)
{
    char name[PATH_MAX];

    if (is_user(line) && can_have_file(line->first))
        (void)unlinkat(rekey->folder.fd,
                       file_of(bytes_str(line->first), FOLDER_OLD, name), 0);
    return false;
}

static bool
is_unfinished(struct rekey *rekey)
{
    return edit_lines(rekey, drop_old_passwords) > 0 ||
           authority_has_previous(rekey->ring.authority) ||
           folder_has(&rekey->folder, RING_FILE FOLDER_OLD);
}

/* Return true if the node lacks the password that this user is to keep. */
static bool
lacks_new_password(struct rekey *rekey, const struct directive *line)
{
    struct buf password = {0};
    char name[PATH_MAX], rule[PASSWORD_RULE_ROOM];

    if (!drop_old_passwords(rekey, line) ||
        !folder_read(&rekey->folder, file_of(bytes_str(line->first), "", name),
                     &password))
        return false;
    password_rule(text_file_trim(buf_bytes(&password)), rule);
    buf_deinit(&password);
    for (size_t i = 0; i < value_count(rekey->users); i++) {
        const char *user = value_at(rekey->users, i)->str;

        if (user != NULL && strstr(user, rule) != NULL) return false;
    }
    return true;
}

/* Add a line for each member that does not show that it has the ring file. The
 * login proves the CA and requirepass, and ACL LIST has the other passwords. */
static void
list_lagging_nodes(struct rekey *rekey, struct buf *out)
{
    struct gather gather;

    if (!gather_run(&gather, rekey->ctl, 2, (const char *[]){"ACL", "LIST"}))
        buf_must_printf(out, "%s\n", gather.error);
    gather_put_missing(&gather, out);
    for (uint32_t i = 0; i < gather.count; i++) {
        const struct gathered *node = &gather.nodes[i];

        rekey->users = node->answer;
        if (node->answer != NULL && edit_lines(rekey, lacks_new_password) > 0)
            buf_must_printf(out, "node %lld (%s) lacks a new password\n",
                            (long long)node->number, node->address);
    }
    rekey->users = NULL;
    gather_deinit(&gather);
}

/* Only the old files give access to a node that has missed the first run. */
static int
check_deployed(struct rekey *rekey)
{
    int code = ring_option_impose(rekey->ctl, rekey->path);
    int64_t deadline_ms = wait_now_ms() + RELOAD_MS;
    struct buf lagging = {0};

    if (code != CTL_OK) return code;
    do {
        lagging.used = 0;
        list_lagging_nodes(rekey, &lagging);
    } while (lagging.used > 0 && wait_pause(deadline_ms));
    if (lagging.used > 0) {
        /* An error's text is too short for the list. */
        (void)fwrite(lagging.data, 1, lagging.used, stderr);
        code = ctl_fail(
            rekey->ctl, CTL_REFUSED,
            "cannot confirm that all nodes have %s, so nothing was changed.\n"
            "First, for each host: " JOIN_AND_RELOAD "\n"
            "If a node is down or cannot be reached from here, add --force. A "
            "host that has missed the file may then need 'kula-ctl join "
            "--force'",
            rekey->path, rekey->folder.path);
    }
    buf_deinit(&lagging);
    return code;
}

static int
finish(struct rekey *rekey)
{
    struct folder *folder = &rekey->folder;
    struct buf ca = {0};
    bool has_new_secret;
    int code;

    if (edit_lines(rekey, has_lost_password) > 0)
        return ctl_fail(rekey->ctl, CTL_NO_FILE,
                        "%s has a USER.password.old without its USER.password, "
                        "which says what to keep. Put that file back",
                        folder->path);
    if (!is_unfinished(rekey)) {
        buf_must_printf(&rekey->outcome.done, "%s holds nothing old.\n",
                        folder->path);
        return CTL_OK;
    }
    code = rekey->ctl->is_forced ? CTL_OK : check_deployed(rekey);
    if (code != CTL_OK) return code;
    (void)edit_lines(rekey, drop_old_passwords);
    authority_drop_previous(rekey->ring.authority);
    authority_write(rekey->ring.authority, &rekey->text);
    authority_write_public(rekey->ring.authority, &ca);
    code = folder_stage(folder, RING_FILE, buf_bytes(&rekey->text));
    /* The first run may have been interrupted before it wrote this one. */
    if (code == CTL_OK) code = folder_stage(folder, CA_FILE, buf_bytes(&ca));
    if (code == CTL_OK) code = folder_commit(folder);
    buf_deinit(&ca);
    if (code != CTL_OK) return code;
    (void)edit_lines(rekey, remove_old_password_file);
    has_new_secret = unlinkat(folder->fd, CA_FILE FOLDER_OLD, 0) == 0;
    (void)unlinkat(folder->fd, RING_FILE FOLDER_OLD, 0);
    buf_must_printf(&rekey->outcome.done,
                    "Dropped everything old from %s. Old logins work until "
                    "the nodes reload.\n",
                    folder->path);
    buf_must_printf(&rekey->outcome.steps,
                    "For each host: " JOIN_AND_RELOAD "\n", folder->path);
    if (has_new_secret)
        buf_must_printf(
            &rekey->outcome.steps,
            "Restart any node that 'kula-ctl status' names. Only "
            "that ends the old ring secret and open connections.\n");
    return CTL_OK;
}

/* ---- the first run ---- */

static bool
add_password(struct rekey *rekey, const struct directive *line)
{
    char password[PASSWORD_ROOM];

    if (rekey->user != NULL && strcmp(rekey->user, line->first) != 0)
        return false;
    password_new(password);
    if (can_have_file(line->first) &&
        password_add(line->line, bytes_str(password), &rekey->text)) {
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
renew_secret(struct rekey *rekey, const struct directive *line)
{
    bool is_all = rekey->user == NULL;
    bool is_admin = strcasecmp(line->name, "requirepass") == 0 &&
                    (is_all || strcmp(rekey->user, "default") == 0);
    char secret[PASSWORD_ROOM];

    if (is_user(line)) return add_password(rekey, line);
    if (!is_admin && !(is_all && strcasecmp(line->name, "ring-secret") == 0))
        return false;
    password_new(secret);
    buf_must_printf(&rekey->text, "%s %s", line->name, secret);
    rekey->has_admin_changed |= is_admin;
    return true;
}

static int
replace_authority(struct rekey *rekey)
{
    struct ring_copy *ring = &rekey->ring;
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

/* The ring file goes first. If the rest is lost, --finish keeps the old
 * passwords, which are the ones that the clients have. */
static int
write_files(struct rekey *rekey)
{
    struct folder *folder = &rekey->folder;
    struct bytes rest = buf_bytes(&rekey->changed);
    struct buf ca = {0};
    int code;

    authority_write(rekey->ring.authority, &rekey->text);
    authority_write_public(rekey->ring.authority, &ca);
    code = folder_stage_with_old(folder, RING_FILE, buf_bytes(&rekey->text));
    if (code == CTL_OK && rekey->user == NULL)
        code = folder_stage_with_old(folder, CA_FILE, buf_bytes(&ca));
    buf_deinit(&ca);
    json_open(&rekey->outcome.json, "users", '[');
    while (code == CTL_OK && rest.size > 0) {
        struct bytes line = text_file_next_line(&rest);
        struct bytes user = bytes_of(line.data, line.size - PASSWORD_ROOM - 1);
        char name[PATH_MAX];

        json_bytes(&rekey->outcome.json, NULL, user);
        code = folder_stage_with_old(
            folder, file_of(user, "", name),
            bytes_of(line.data + user.size + 1, PASSWORD_ROOM));
    }
    json_close(&rekey->outcome.json, ']');
    return code == CTL_OK ? folder_commit(folder) : code;
}

static void
warn_of_other_secrets(struct rekey *rekey)
{
    static const enum setting others[] = {
        SETTING_RING_SECRET_FILE, SETTING_SENTINEL_REQUIREPASS, SETTING_ACLFILE,
        SETTING_TLS_KEY_FILE};

    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (!settings_is_default(rekey->ring.settings, others[i]))
            buf_must_printf(&rekey->outcome.warnings,
                            "rekey does not change %s. Replace it yourself.\n",
                            settings_name(others[i]));
    }
}

static void
describe_all(struct rekey *rekey)
{
    const char *path = rekey->folder.path;

    buf_must_printf(&rekey->outcome.done,
                    "Wrote a new CA, ring secret and passwords to %s. The "
                    "previous files end in .old.\n",
                    path);
    warn_of_other_secrets(rekey);
    buf_must_printf(
        &rekey->outcome.steps,
        "Firewall and remove any lost host. Until step 2, kula-ctl needs "
        "--ring %s/ring.old.\n"
        "For each other host: " JOIN_AND_RELOAD "\n"
        "Restart the nodes one at a time. That revokes the old ring secret.\n"
        "Give the clients the new ca.crt and their passwords. Review ACL "
        "LIST.\n"
        "Run 'kula-ctl rekey %s --finish', and repeat step 2.\n",
        path, path, path);
}

static void
describe_user(struct rekey *rekey)
{
    const char *path = rekey->folder.path;
    struct outcome *outcome = &rekey->outcome;

    buf_must_printf(&outcome->steps, "For each host: " JOIN_AND_RELOAD "\n",
                    path);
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
    buf_must_printf(&outcome->steps, "Run 'kula-ctl rekey %s --finish'%s.\n",
                    path, rekey->changed.used > 0 ? ", and repeat step 1" : "");
}

static int
begin(struct rekey *rekey)
{
    const char *path = rekey->folder.path;
    int code = CTL_OK;

    if (is_unfinished(rekey))
        return ctl_fail(rekey->ctl, CTL_REFUSED,
                        "the last rekey is unfinished. When all nodes and "
                        "clients have its files, run 'kula-ctl rekey %s "
                        "--finish'",
                        path);
    if (edit_lines(rekey, renew_secret) == 0 && rekey->user != NULL)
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

static int
load(struct rekey *rekey, const char *folder)
{
    struct buf problems = {0};
    char *path = rekey->path;
    int code = folder_open(&rekey->folder, rekey->ctl, folder);
    bool is_split;

    (void)snprintf(path, sizeof(rekey->path), "%s/" RING_FILE, folder);
    if (code == CTL_OK) code = ring_copy_read(&rekey->ring, rekey->ctl, path);
    if (code != CTL_OK) return code;
    is_split = ring_file_split(&rekey->parts, path,
                               buf_bytes(&rekey->ring.text), &problems);
    ASSERT(is_split);
    json_text(&rekey->outcome.json, "ring", rekey->ring.name);
    json_bool(&rekey->outcome.json, "finished", rekey->ctl->is_finishing);
    return CTL_OK;
}

int
rekey_run(struct ctl *ctl)
{
    struct rekey rekey = {.ctl = ctl};
    size_t size;
    char *folder;
    int code;

    if (ctl->word_count < 1 || ctl->word_count > (ctl->is_finishing ? 1 : 2))
        return ctl_usage(ctl);
    if (ctl->word_count == 2) rekey.user = ctl->words[1];
    size = strlen(ctl->words[0]);
    while (size > 1 && ctl->words[0][size - 1] == '/')
        size--;
    folder = mem_must_text(ctl->words[0], size);
    outcome_init(&rekey.outcome, ctl);
    code = load(&rekey, folder);
    if (code == CTL_OK)
        code = ctl->is_finishing ? finish(&rekey) : begin(&rekey);
    code = outcome_finish(&rekey.outcome, ctl, code);
    folder_close(&rekey.folder);
    ring_copy_deinit(&rekey.ring);
    ring_file_deinit(&rekey.parts);
    buf_deinit(&rekey.text);
    buf_deinit(&rekey.changed);
    mem_free(folder);
    return code;
}
