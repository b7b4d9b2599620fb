#include "ctl/setup/old_passwords.h"

#include "ctl/setup/password.h"

#define RECORD "kula-old-password"

/* The hash has no '#', which would make it a comment within the comment. */
static void
put_records(const char *user, struct bytes rules, struct buf *out)
{
    for (size_t at = 0; at < rules.size; at += PASSWORD_RULE_ROOM)
        buf_must_printf(out, "# " RECORD " %s %s\n", user, rules.data + at + 1);
}

bool
old_passwords_add(const struct directive *user, struct bytes password,
                  struct buf *out)
{
    struct buf rules = {0};
    bool has_any;

    password_list(user->line, &rules);
    put_records(user->first, buf_bytes(&rules), out);
    has_any = password_add(user->line, password, out);
    if (has_any) buf_must_add(out, "\n", 1);
    buf_deinit(&rules);
    return has_any;
}

static bool
is_recorded(struct bytes text, const char *user, const char *rule)
{
    struct directive line, record;
    struct bytes value;

    while (directive_next(&text, &line)) {
        if (ring_file_is_note(line.line, RECORD, &value) &&
            directive_next(&value, &record) && strcmp(record.name, user) == 0 &&
            strcmp(record.first, rule + 1) == 0)
            return true;
    }
    return false;
}

/* Append a user's passwords to `dropped` and `kept`, by the records in `text`.
 * Append nothing unless both get one. */
static void
divide(struct bytes text, const struct directive *user, struct buf *dropped,
       struct buf *kept)
{
    size_t dropped_size = dropped->used, kept_size = kept->used;
    struct buf rules = {0};

    if (directive_is_user(user)) password_list(user->line, &rules);
    for (size_t at = 0; at < rules.used; at += PASSWORD_RULE_ROOM)
        buf_must_add(is_recorded(text, user->first, rules.data + at) ? dropped
                                                                     : kept,
                     rules.data + at, PASSWORD_RULE_ROOM);
    if (dropped->used == dropped_size || kept->used == kept_size) {
        dropped->used = dropped_size;
        kept->used = kept_size;
    }
    buf_deinit(&rules);
}

/* Return true if a user has several passwords, and ring.old, which is `before`,
 * does not show that it had the last one already. */
static bool
may_hide_rotation(const struct directive *user, struct bytes before)
{
    struct buf rules = {0}, former = {0};
    struct directive line;
    bool may;

    password_list(user->line, &rules);
    if (directive_find_user(before, user->first, &line))
        password_list(line.line, &former);
    may = rules.used > PASSWORD_RULE_ROOM &&
          !password_is_listed(buf_bytes(&former),
                              rules.data + rules.used - PASSWORD_RULE_ROOM);
    buf_deinit(&rules);
    buf_deinit(&former);
    return may;
}

/* Return true if the records name a password that can be dropped. */
static bool
list_kept(struct old_passwords *old, const struct ring_edit *edit)
{
    struct bytes rest = ring_edit_text(edit);
    struct buf dropped = {0};
    struct directive line;

    while (directive_next(&rest, &line))
        divide(buf_bytes(&old->records), &line, &dropped, &old->kept);
    buf_deinit(&dropped);
    return old->kept.used > 0;
}

void
old_passwords_find(struct old_passwords *old, const struct ring_edit *edit)
{
    struct bytes rest = ring_edit_text(edit), value;
    struct buf before = {0};
    struct directive line;

    while (directive_next(&rest, &line)) {
        if (ring_file_is_note(line.line, RECORD, &value))
            buf_must_printf(&old->records, "%.*s\n", (int)line.line.size,
                            line.line.data);
    }
    if (list_kept(old, edit)) return;
    (void)folder_read(&edit->folder, RING_FILE FOLDER_OLD, &before);
    for (rest = ring_edit_text(edit); directive_next(&rest, &line);) {
        if (directive_is_user(&line) && ring_edit_can_have_file(line.first) &&
            may_hide_rotation(&line, buf_bytes(&before)))
            memcpy(old->unknown, line.first, sizeof(old->unknown));
    }
    buf_deinit(&before);
}

bool
old_passwords_has(const struct old_passwords *old, const char *user,
                  const char *rule)
{
    return is_recorded(buf_bytes(&old->records), user, rule);
}

void
old_passwords_deinit(struct old_passwords *old)
{
    buf_deinit(&old->records);
    buf_deinit(&old->kept);
}

bool
old_passwords_drop(const struct old_passwords *old,
                   const struct directive *line, struct buf *out)
{
    struct buf dropped = {0}, kept = {0};
    struct bytes value;
    bool has_old;

    if (ring_file_is_note(line->line, RECORD, &value)) return true;
    divide(buf_bytes(&old->records), line, &dropped, &kept);
    has_old = dropped.used > 0;
    if (has_old) {
        password_drop(line->line, buf_bytes(&dropped), out);
        buf_must_add(out, "\n", 1);
    }
    buf_deinit(&dropped);
    buf_deinit(&kept);
    return has_old;
}
