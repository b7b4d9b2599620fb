/*
 * The input is an ACL file, and each of its lines also a list of rules. A user
 * must be rebuilt exactly from its description, because that is how it reaches
 * other nodes and survives a restart.
 */
#include "config/text_file.h"
#include "redis/command/acl/check.h"
#include "redis/command/acl/rules.h"
#include "redis/command/acl/user_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WORDS_MAX = 8 };

/* Use the words of `line` as the arguments of a few commands. */
static void
check_same_verdicts(const struct user *a, const struct user *b,
                    struct bytes line)
{
    static const char *const names[] = {"set",    "mset",      "select",
                                        "sort",   "eval",      "publish",
                                        "config", "psubscribe"};
    struct bytes args[WORDS_MAX];
    uint32_t count = 1;
    size_t i;

    while (count < WORDS_MAX && ascii_next_word(&line, &args[count]))
        count++;
    for (i = 0; i < ARRAY_LEN(names); i++) {
        const struct cmd_spec *spec;

        args[0] = bytes_str(names[i]);
        spec = cmd_find(args, count);
        if (!cmd_has_arity(spec, count)) continue;
        ASSERT(check_command(a, 1, spec, args, count).result ==
               check_command(b, 1, spec, args, count).result);
    }
}

static void
check_rebuilt(const struct user *user, struct bytes line)
{
    struct user *copy = rules_rebuild(user->name, buf_bytes(&user->text));
    struct user *rights = rules_rebuild(user->name, user_rights(user));
    uint32_t i;

    ASSERT(bytes_equal(buf_bytes(&copy->text), buf_bytes(&user->text)));
    ASSERT(bytes_equal(user_rights(rights), user_rights(user)));
    ASSERT(copy->selector_count == user->selector_count);
    for (i = 0; i < user->selector_count; i++) {
        ASSERT(memcmp(copy->selectors[i].commands, user->selectors[i].commands,
                      sizeof(user->selectors[i].commands)) == 0);
    }
    check_same_verdicts(user, rights, line);
    user_release(rights);
    user_release(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct rules_options options = {.grants_channels = size % 2 != 0};
    struct settings *settings = settings_new();
    struct bytes text = bytes_of(data, size);
    struct user_list users = {0};
    struct buf problems = {0};
    uint32_t count;
    size_t i;

    if (cmd_count() == 0) cmd_table_init();
    count = user_file_read(settings, text, &users, &problems);
    ASSERT((count > 0) == (problems.used > 0));
    for (i = 0; i < users.count; i++)
        check_rebuilt(users.users[i], text);
    while (text.size > 0) {
        struct bytes line = text_file_trim(text_file_next_line(&text));
        struct user *user = rules_new_user(BYTES_LIT("name"), options);
        struct rules_error error;

        if (rules_apply_text(user, line, options, &error))
            check_rebuilt(user, line);
        user_release(user);
    }
    user_list_deinit(&users);
    buf_deinit(&problems);
    settings_free(settings);
    return 0;
}
