#include "redis/command/acl/permit.h"

#include "redis/command/acl/denials.h"
#include "redis/command/acl/login.h"
#include "redis/command/data/sort.h"
#include "redis/command/txn/multi.h"

#include <stdio.h>

static const struct {
    const char *name, *at_exec;
} reasons[] = {
    [CHECK_COMMAND] = {"command",
                       "no permission to execute the command or subcommand"},
    [CHECK_DATABASE] = {"database", "no permission to access the database"},
    [CHECK_KEY] = {"key", "no permission to touch the specified keys"},
    [CHECK_CHANNEL] = {"channel", "no permission to access one of the channels "
                                  "used as arguments"},
};

void
permit_explain(const struct user *user, struct verdict verdict,
               const struct cmd_spec *spec, const struct bytes *args,
               bool names_object, struct buf *out)
{
    struct bytes object = check_object(verdict, spec, args);
    const char *kind = reasons[verdict.result].name;
    bool is_command = verdict.result == CHECK_COMMAND;

    if (verdict.result == CHECK_DATABASE) {
        if (names_object) {
            buf_must_printf(
                out, "User %s has no permissions to access database %.*s",
                user->name.data, (int)object.size, object.data);
        } else {
            buf_must_printf(out, "No permissions to access database");
        }
        return;
    }
    if (!is_command && !names_object) {
        buf_must_printf(out, "No permissions to access a %s", kind);
        return;
    }
    buf_must_printf(out, "User %s has no permissions to %s the '",
                    user->name.data, is_command ? "run" : "access");
    buf_must_add(out, object.data, min_u64(object.size, USER_TEXT_MAX));
    buf_must_printf(out, "' %s", kind);
}

static void
record(const struct cmd_call *call, enum permit_context context,
       struct verdict verdict)
{
    struct metrics *metrics = &call->env->metrics;
    bool is_in_multi =
        context == PERMIT_EXEC || (call->client->flags & CLIENT_MULTI);

    metric_add(verdict.result == CHECK_COMMAND   ? &metrics->denied_commands
               : verdict.result == CHECK_CHANNEL ? &metrics->denied_channels
                                                 : &metrics->denied_keys,
               1);
    denials_add(call,
                &(struct denial_facts){
                    .reason = reasons[verdict.result].name,
                    .context = context == PERMIT_SCRIPT ? "lua"
                               : is_in_multi            ? "multi"
                                                        : "toplevel",
                    .object = check_object(verdict, call->spec, call->args),
                    .user = call->client->user->name});
}

static bool
refuse(struct permit_error *error, const char *prefix, struct bytes text)
{
    (void)snprintf(error->text, sizeof(error->text), "%s%.*s", prefix,
                   (int)text.size, text.data);
    return false;
}

static bool
deny(const struct cmd_call *call, enum permit_context context,
     struct verdict verdict, struct permit_error *error)
{
    struct buf text = {0};

    record(call, context, verdict);
    if (context == PERMIT_EXEC) {
        return refuse(error,
                      "NOPERM ACLs rules changed between the moment the "
                      "transaction was accumulated and the EXEC call. This "
                      "command is no longer allowed for the following reason: ",
                      bytes_str(reasons[verdict.result].at_exec));
    }
    permit_explain(call->client->user, verdict, call->spec, call->args, false,
                   &text);
    (void)refuse(error,
                 context == PERMIT_SCRIPT ? "ERR ACL failure in script: "
                                          : "NOPERM ",
                 buf_bytes(&text));
    buf_deinit(&text);
    return false;
}

bool
permit_call(const struct cmd_call *call, enum permit_context context,
            struct permit_error *error)
{
    const struct client *client = call->client;
    struct verdict verdict;
    const char *refusal;

    if (UNLIKELY(atomic_load(&call->env->shared->users.is_awaited)) &&
        !(client->flags & CLIENT_PROXY) && !(call->spec->flags & CMD_NO_AUTH))
        return refuse(error, "", BYTES_LIT(LOGIN_LOADING_TEXT));
    /* The keys of a transaction are locked in the databases that it selects. */
    if (client->user == NULL ||
        (context == PERMIT_EXEC && call->spec->route == CMD_ROUTE_SELECT))
        return true;
    verdict = check_command(
        client->user,
        context == PERMIT_TOP_LEVEL ? multi_selected_db(client) : client->db,
        call->spec, call->args, call->arg_count);
    if (verdict.result != CHECK_ALLOWED)
        return deny(call, context, verdict, error);
    /* As in Redis, SORT is queued and fails when it runs. */
    if (LIKELY(!(call->spec->flags & CMD_CLAIMS)) || verdict.reads_all_keys ||
        (context == PERMIT_TOP_LEVEL && (client->flags & CLIENT_MULTI)))
        return true;
    refusal = sort_refuse_patterns(call);
    return refusal == NULL || refuse(error, "", bytes_str(refusal));
}

bool
permit_queued(const struct cmd_call *call)
{
    struct permit_error error;

    if (permit_call(call, PERMIT_EXEC, &error)) return true;
    reply_error(call->reply, error.text);
    return false;
}

bool
permit_prefixes(const struct cmd_call *call, const struct bytes *prefixes,
                uint32_t count, int access)
{
    const struct user *user = call->client->user;
    struct permit_error error;

    if (user == NULL || check_prefixes(user, call, prefixes, count, access))
        return true;
    (void)deny(call, PERMIT_TOP_LEVEL,
               (struct verdict){.result = CHECK_KEY, .at = 1}, &error);
    reply_error(call->reply, error.text);
    return false;
}
