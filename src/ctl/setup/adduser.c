/*
 * The verb adduser: add a user to a ring's folder, with a password file. It is
 * not part of rekey, so that a mistyped name there creates no user.
 */
#include "base/err.h"
#include "config/check.h"
#include "config/text_file.h"
#include "ctl/setup/host_server.h"
#include "ctl/setup/outcome.h"
#include "ctl/setup/password.h"
#include "ctl/setup/ring_edit.h"

#define MODEL_USER "app"

struct adduser {
    const struct ctl *ctl;
    const char *user;
    struct ring_edit edit;
    struct buf rights; /* each rule after a blank */
    struct buf line;   /* the new one, with its newline */
    const char *last;  /* where the file's last user line begins, or NULL */
    char password[PASSWORD_ROOM];
};

static int
take_given_rights(struct adduser *add)
{
    const struct ctl *ctl = add->ctl;
    struct buf line = {0};
    bool is_valid = true;

    buf_must_printf(&line, "user %s", add->user);
    for (uint32_t i = 2; i < ctl->word_count; i++) {
        is_valid &= strpbrk(ctl->words[i], "\r\n") == NULL;
        buf_must_printf(&line, " %s", ctl->words[i]);
    }
    is_valid &= password_copy_rights(buf_bytes(&line), &add->rights);
    /* An open quote or a comment ends the copy early. */
    is_valid &= add->rights.used > 0 &&
                strlen("user ") + strlen(add->user) + add->rights.used ==
                    text_file_trim(buf_bytes(&line)).size;
    buf_deinit(&line);
    if (is_valid) return CTL_OK;
    return ctl_fail(ctl, CTL_USAGE,
                    "give only rules for keys, channels and commands, as in "
                    "'~billing:* +@read'; adduser makes the password");
}

static int
choose_rights(struct adduser *add)
{
    struct bytes text = ring_edit_text(&add->edit);
    struct directive line;

    if (directive_find_user(text, add->user, &line) ||
        strcmp(add->user, "default") == 0)
        return ctl_fail(add->ctl, CTL_REFUSED,
                        "the user %s exists. Edit its rules in %s, or replace "
                        "its password with 'kula-ctl rekey'",
                        add->user, add->edit.path);
    if (add->ctl->word_count > 2) return take_given_rights(add);
    if (!directive_find_user(text, MODEL_USER, &line))
        return ctl_fail(add->ctl, CTL_USAGE,
                        "%s has no user " MODEL_USER " to copy, so give the "
                        "new user's rules",
                        add->edit.path);
    (void)password_copy_rights(line.line, &add->rights);
    return CTL_OK;
}

static int
make_line(struct adduser *add)
{
    char rule[PASSWORD_RULE_ROOM];
    struct buf messages = {0};
    int code = CTL_OK;

    password_new(add->password);
    password_rule(bytes_str(add->password), rule);
    buf_must_printf(&add->line, "user %s on %s", add->user, rule);
    buf_must_add(&add->line, add->rights.data, add->rights.used);
    buf_must_add(&add->line, "\n", 1);
    if (!host_server_accepts(buf_bytes(&add->line), add->edit.folder.path,
                             &messages))
        code = ring_copy_refuse(
            add->ctl, CTL_USAGE,
            "nothing changed, because kula-server refuses the rules",
            buf_bytes(&messages));
    buf_deinit(&messages);
    return code;
}

static bool
insert(void *self, const struct directive *line, struct buf *out)
{
    const struct adduser *add = self;

    if (line->line.data != add->last) return false;
    buf_must_printf(out, "%.*s\n%.*s", (int)line->line.size, line->line.data,
                    (int)add->line.used, add->line.data);
    return true;
}

/* The password goes first, so that an interruption cannot lose it. */
static int
write_files(struct adduser *add)
{
    struct ring_edit *edit = &add->edit;
    struct bytes rest = ring_edit_text(edit);
    struct directive line;
    char name[PATH_MAX];
    int code;

    while (directive_next(&rest, &line)) {
        if (directive_is_user(&line)) add->last = line.line.data;
    }
    if (ring_edit_lines(edit, insert, add) == 0)
        buf_must_add(&edit->text, add->line.data, add->line.used);
    code = folder_stage(&edit->folder,
                        ring_edit_file_of(bytes_str(add->user), "", name),
                        bytes_str(add->password));
    if (code == CTL_OK)
        code = folder_stage(&edit->folder, RING_FILE, ring_edit_end(edit));
    return code == CTL_OK ? folder_commit(&edit->folder) : code;
}

static void
describe(const struct adduser *add, struct outcome *outcome)
{
    struct bytes rights = text_file_trim(buf_bytes(&add->rights));
    const char *path = add->edit.folder.path;

    json_text(&outcome->json, "ring", add->edit.ring.name);
    json_text(&outcome->json, "user", add->user);
    json_bytes(&outcome->json, "rules", rights);
    buf_must_printf(&outcome->done,
                    "Added the user %s to %s, with the rules: %.*s\n"
                    "Its password is in %s/%s" PASSWORD_SUFFIX ".\n",
                    add->user, add->edit.path, (int)rights.size, rights.data,
                    path, add->user);
    ring_edit_put_deploy(&add->edit, false, &outcome->steps);
}

int
adduser_run(struct ctl *ctl)
{
    struct adduser add = {.ctl = ctl};
    char why[SETTING_WHY_BYTES];
    struct outcome outcome;
    int code;

    if (ctl->word_count < 2) return ctl_usage(ctl);
    add.user = ctl->words[1];
    if (check_name(bytes_str(add.user), why) != ERR_OK)
        return ctl_fail(ctl, CTL_USAGE, "the user's name: %s", why);
    outcome_init(&outcome, ctl);
    code = ring_edit_open(&add.edit, ctl, ctl->words[0]);
    if (code == CTL_OK) code = choose_rights(&add);
    if (code == CTL_OK) code = make_line(&add);
    if (code == CTL_OK) code = write_files(&add);
    if (code == CTL_OK) describe(&add, &outcome);
    ring_edit_close(&add.edit);
    buf_deinit(&add.rights);
    buf_deinit(&add.line);
    return outcome_finish(&outcome, ctl, code);
}
