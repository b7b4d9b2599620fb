#include "ctl/setup/spared_users.h"

#include "base/memory.h"
#include "config/text_file.h"
#include "ctl/setup/password.h"
#include "ctl/setup/remote.h"

struct search {
    const struct old_passwords *old;
    char admin[PASSWORD_RULE_ROOM]; /* the new requirepass */
    struct buf names;               /* lines */
};

/* Return true for a password that this rekey has made, or is dropping. */
static bool
is_rotated(const struct search *search, const char *user, const char *rule)
{
    return password_is_listed(buf_bytes(&search->old->kept), rule) ||
           old_passwords_has(search->old, user, rule) ||
           strcmp(rule, search->admin) == 0;
}

static void
add_name(struct buf *names, const char *user)
{
    struct bytes rest = buf_bytes(names);
    struct buf name = {0};
    bool is_known = false;

    remote_put_text(bytes_str(user), &name);
    buf_must_add(&name, "\n", 1);
    while (rest.size > 0 && !is_known)
        is_known = bytes_equal(text_file_next_line(&rest), buf_bytes(&name));
    if (!is_known) buf_must_add(names, name.data, name.used);
    buf_deinit(&name);
}

/* A line of ACL LIST has no quotes, so it is not read as a directive. */
static void
check_listed(struct search *search, const char *line)
{
    char *words = mem_must_text(line, strlen(line)), *rest = words;
    const char *user, *word;

    (void)strsep(&rest, " ");
    user = strsep(&rest, " ");
    while ((word = strsep(&rest, " ")) != NULL) {
        if (word[0] == '#' && !is_rotated(search, user, word))
            add_name(&search->names, user);
    }
    mem_free(words);
}

/* The first run skips a user whose name suits no password file. */
static void
check_file(struct search *search, struct bytes rest)
{
    struct directive line;

    while (directive_next(&rest, &line)) {
        struct buf rules = {0};

        if (directive_is_user(&line)) password_list(line.line, &rules);
        if (rules.used > 0 && !ring_edit_can_have_file(line.first))
            add_name(&search->names, line.first);
        buf_deinit(&rules);
    }
}

void
spared_users_report(const struct gather *lists, const struct ring_edit *edit,
                    const struct old_passwords *old, struct outcome *outcome)
{
    char *admin = settings_text(edit->ring.settings, SETTING_REQUIREPASS);
    struct search search = {.old = old};
    bool has_answer = false;

    password_rule(bytes_str(admin), search.admin);
    mem_free(admin);
    check_file(&search, ring_edit_text(edit));
    for (uint32_t i = 0; i < lists->count; i++) {
        const redisReply *users = lists->nodes[i].answer;

        has_answer |= users != NULL;
        for (size_t j = 0; j < value_count(users); j++) {
            if (value_at(users, j)->str != NULL)
                check_listed(&search, value_at(users, j)->str);
        }
    }
    outcome_put_array(&outcome->json, "unchanged_users",
                      buf_bytes(&search.names));
    for (struct bytes rest = buf_bytes(&search.names); rest.size > 0;) {
        struct bytes name = text_file_next_line(&rest);

        buf_must_printf(&outcome->warnings,
                        "The user %.*s keeps a password that rekey did not "
                        "change. Replace it where it was set, such as with ACL "
                        "SETUSER, or delete the user.\n",
                        (int)name.size - 1, name.data);
    }
    if (!has_answer)
        buf_must_printf(&outcome->warnings,
                        "No node has listed its users. Those that are not in "
                        "the ring file, such as imported ones, keep their "
                        "passwords. Find them with ACL LIST.\n");
    buf_deinit(&search.names);
}
