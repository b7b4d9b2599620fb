/*
 * ACL: its rows, and the subcommands that only read. changes.c has the others.
 */
#include "redis/command/acl/category.h"
#include "redis/command/acl/changes.h"
#include "redis/command/acl/denials.h"
#include "redis/command/acl/permit.h"
#include "redis/command/acl/users.h"
#include "redis/command/families.h"
#include "redis/command/server/admin.h"

enum { LOG_ENTRIES = 10, PASSWORD_BITS = 256, PASSWORD_BITS_MAX = 4096 };

/* Reply with the scratch buffer, and empty it. */
static void
reply_scratch(struct cmd_call *call)
{
    reply_bulk(call->reply, buf_bytes(&call->env->scratch));
    call->env->scratch.used = 0;
}

static void
run_whoami(struct cmd_call *call)
{
    reply_bulk(call->reply, user_name(call->client->user));
}

/* LIST and USERS */
static void
run_list(struct cmd_call *call)
{
    struct user_list list = users_list(&call->env->shared->users);
    size_t i;

    call->env->scratch.used = 0;
    reply_array(call->reply, (int64_t)list.count);
    for (i = 0; i < list.count; i++) {
        if (cmd_arg_is(call, 1, "users")) {
            reply_bulk(call->reply, list.users[i]->name);
            continue;
        }
        changes_describe(call->env->shared, list.users[i], &call->env->scratch);
        reply_scratch(call);
    }
    user_list_deinit(&list);
}

/* Three pairs of a map, and a fourth with limits_databases. */
static void
put_selector(struct cmd_call *call, const struct selector *selector)
{
    struct buf *text = &call->env->scratch;

    text->used = 0;
    reply_bulk_str(call->reply, "commands");
    user_describe_commands(selector, text);
    reply_scratch(call);
    reply_bulk_str(call->reply, "keys");
    user_describe_keys(selector, text);
    reply_scratch(call);
    reply_bulk_str(call->reply, "channels");
    user_describe_channels(selector, text);
    reply_scratch(call);
    if (!selector->limits_databases) return;
    reply_bulk_str(call->reply, "databases");
    user_describe_databases(selector, text);
    reply_scratch(call);
}

static void
put_user(struct cmd_call *call, const struct user *user)
{
    struct bytes hashes = buf_bytes(&user->hashes), hash;
    struct reply *reply = call->reply;
    uint32_t i;

    reply_map(reply, 6 + user->selectors[0].limits_databases);
    reply_bulk_str(reply, "flags");
    reply_set(reply, 2 + user->is_nopass);
    reply_bulk_str(reply, user->is_on ? "on" : "off");
    if (user->is_nopass) reply_bulk_str(reply, "nopass");
    reply_bulk_str(reply, user->skips_sanitizing ? "skip-sanitize-payload"
                                                 : "sanitize-payload");
    reply_bulk_str(reply, "passwords");
    reply_array(reply, (int64_t)(hashes.size / (USER_HASH_BYTES + 1)));
    while (ascii_next_word(&hashes, &hash))
        reply_bulk(reply, hash);
    put_selector(call, &user->selectors[0]);
    reply_bulk_str(reply, "selectors");
    reply_array(reply, user->selector_count - 1);
    for (i = 1; i < user->selector_count; i++) {
        reply_map(reply, 3 + user->selectors[i].limits_databases);
        put_selector(call, &user->selectors[i]);
    }
}

static void
run_getuser(struct cmd_call *call)
{
    struct user *user = users_get(&call->env->shared->users, call->args[2]);
    struct user *view =
        user != NULL ? changes_view(call->env->shared, user) : NULL;

    if (view != NULL)
        put_user(call, view);
    else
        reply_null(call->reply);
    user_release(view);
    user_release(user);
}

static void
list_category(const struct cmd_call *call, const char *category)
{
    struct reply *reply = call->reply;
    size_t place = reply_defer(reply);
    int64_t count = 0;
    uint32_t i;

    for (i = 0; i < cmd_count(); i++) {
        if (cmd_is_hidden(call->env->shared, cmd_at(i)) ||
            !category_includes(category, cmd_at(i)))
            continue;
        reply_bulk_str(reply, cmd_at(i)->name);
        count++;
    }
    reply_set_array(reply, place, count);
}

static void
run_cat(struct cmd_call *call)
{
    size_t i;

    if (call->arg_count > 3) {
        admin_usage_error(call);
    } else if (call->arg_count == 2) {
        reply_array(call->reply, CATEGORY_COUNT);
        for (i = 0; i < CATEGORY_COUNT; i++)
            reply_bulk_str(call->reply, category_names[i]);
    } else if (category_find(call->args[2]) == NULL) {
        reply_errorf(call->reply, "ERR Unknown category '%s'",
                     admin_quote(call->args[2]).text);
    } else {
        list_category(call, category_find(call->args[2]));
    }
}

static void
run_genpass(struct cmd_call *call)
{
    char digits[PASSWORD_BITS_MAX / 4];
    int64_t bits = PASSWORD_BITS;
    size_t count, i;

    if (call->arg_count > 3) {
        admin_usage_error(call);
        return;
    }
    if (call->arg_count == 3 && !cmd_int_arg(call, 2, &bits)) return;
    if (bits <= 0 || bits > PASSWORD_BITS_MAX) {
        reply_error(call->reply,
                    "ERR ACL GENPASS argument must be the number of bits for "
                    "the output password, a positive number up to 4096");
        return;
    }
    count = (size_t)(bits + 3) / 4;
    if (!call->env->shared->host->random(call, digits, count)) {
        reply_error(call->reply, "ERR there is no source of randomness");
        return;
    }
    for (i = 0; i < count; i++)
        digits[i] = "0123456789abcdef"[digits[i] & 15];
    reply_bulk(call->reply, bytes_of(digits, count));
}

static void
dry_run(struct cmd_call *call, const struct user *user)
{
    const struct bytes *args = call->args + 3;
    uint32_t count = call->arg_count - 3;
    const struct cmd_spec *spec = cmd_find(args, count);
    struct verdict verdict;

    if (spec == NULL || cmd_is_hidden(call->env->shared, spec) ||
        ((spec->flags & CMD_SUBCOMMANDS) && count >= 2)) {
        reply_errorf(call->reply, "ERR Command '%s' not found",
                     admin_quote(args[0]).text);
        return;
    }
    if (!cmd_has_arity(spec, count)) {
        reply_errorf(call->reply,
                     "ERR wrong number of arguments for '%s' command",
                     spec->name);
        return;
    }
    verdict = check_command(user, call->client->db, spec, args, count);
    if (verdict.result == CHECK_ALLOWED) {
        reply_ok(call->reply);
        return;
    }
    call->env->scratch.used = 0;
    permit_explain(user, verdict, spec, args, true, &call->env->scratch);
    reply_scratch(call);
}

static void
run_dryrun(struct cmd_call *call)
{
    struct user *user = users_get(&call->env->shared->users, call->args[2]);

    if (user != NULL)
        dry_run(call, user);
    else
        reply_errorf(call->reply, "ERR User '%s' not found",
                     admin_quote(call->args[2]).text);
    user_release(user);
}

static void
run_log(struct cmd_call *call)
{
    int64_t count = LOG_ENTRIES;

    if (call->arg_count > 3) {
        admin_usage_error(call);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 2, "reset")) {
        denials_trim(&call->env->shared->denials, 0);
        reply_ok(call->reply);
    } else if (call->arg_count == 2 || cmd_int_arg(call, 2, &count)) {
        denials_reply(call, count > 0 ? (uint64_t)count : 0);
    }
}

/* clang-format off */
enum { OPEN_FLAGS = CMD_NOSCRIPT | CMD_LOADING | CMD_STALE };

#define OPEN .group = "server", .flags = OPEN_FLAGS, .acl = "slow"
#define ADMIN .group = "server", .flags = OPEN_FLAGS | CMD_ADMIN, \
    .acl = "admin slow dangerous"

const struct cmd_spec cmd_acl_table[] = {
    {.name = "acl", .group = "server", .flags = CMD_SUBCOMMANDS, .acl = "slow",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .run = admin_container,
     .since = "6.0.0", .complexity = "Depends on subcommand.",
     .summary = "Users and what they may do."},
    {.name = "acl|cat", OPEN,
     .args_min = 2, .args_max = CMD_ARGS_ANY, .run = run_cat,
     .since = "6.0.0", .complexity = "O(N) with N commands",
     .summary = "Lists the categories, or the commands of one.",
     .syntax = "[category]"},
    {.name = "acl|deluser", ADMIN,
     .args_min = 3, .args_max = CMD_ARGS_ANY, .run = changes_deluser,
     .since = "6.0.0", .complexity = "O(N) with N users",
     .summary = "Deletes users and closes their connections on all nodes.",
     .syntax = "username [username ...]"},
    {.name = "acl|dryrun", ADMIN,
     .args_min = 4, .args_max = CMD_ARGS_ANY, .run = run_dryrun,
     .since = "7.0.0", .complexity = "O(N) with N patterns",
     .summary = "Tells whether a user may run a command.",
     .syntax = "username command [arg [arg ...]]"},
    {.name = "acl|genpass", OPEN,
     .args_min = 2, .args_max = CMD_ARGS_ANY, .run = run_genpass,
     .since = "6.0.0", .complexity = "O(1)",
     .summary = "Returns a random password.", .syntax = "[bits]"},
    {.name = "acl|getuser", ADMIN,
     .args_min = 3, .args_max = 3, .run = run_getuser,
     .since = "6.0.0", .complexity = "O(N) with N rules",
     .summary = "Shows a user's rules.", .syntax = "username"},
    {.name = "acl|help", .group = "server", .flags = CMD_LOADING | CMD_STALE,
     .acl = "slow", .args_min = 2, .args_max = 2, .run = admin_help,
     .since = "6.0.0", .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = "acl|list", ADMIN,
     .args_min = 2, .args_max = 2, .run = run_list,
     .since = "6.0.0", .complexity = "O(N) with N users",
     .summary = "Lists all users in the format of an ACL file."},
    {.name = "acl|load", ADMIN,
     .args_min = 2, .args_max = 2, .run = changes_load,
     .since = "6.0.0", .complexity = "O(N) with N users",
     .summary = "Replaces the ring's users by those of this node's ACL file."},
    {.name = "acl|log", ADMIN, .view = CMD_VIEW_LOG,
     .args_min = 2, .args_max = CMD_ARGS_ANY, .run = run_log,
     .since = "6.0.0", .complexity = "O(N) with N entries",
     .summary = "Lists or clears what was denied.",
     .syntax = "[count | RESET]"},
    {.name = "acl|save", ADMIN,
     .args_min = 2, .args_max = 2, .run = changes_save,
     .since = "6.0.0", .complexity = "O(N) with N users",
     .summary = "Writes all users to this node's ACL file."},
    {.name = "acl|setuser", ADMIN,
     .args_min = 3, .args_max = CMD_ARGS_ANY, .run = changes_setuser,
     .since = "6.0.0", .complexity = "O(N) with N rules",
     .summary = "Creates or changes a user on all nodes.",
     .syntax = "username [rule [rule ...]]"},
    {.name = "acl|users", ADMIN,
     .args_min = 2, .args_max = 2, .run = run_list,
     .since = "6.0.0", .complexity = "O(N) with N users",
     .summary = "Lists the names of all users."},
    {.name = "acl|whoami", OPEN,
     .args_min = 2, .args_max = 2, .run = run_whoami,
     .since = "6.0.0", .complexity = "O(1)",
     .summary = "Tells the user of this connection."},
    {.name = NULL},
};
/* clang-format on */
