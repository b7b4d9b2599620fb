/*
 * The port reveals only addresses. So it needs a login only if
 * sentinel-requirepass is set, and it applies no ACL rules: an application's
 * user works here without being granted anything.
 */
#include "node/services/sentinel/inside.h"

#include "base/memory.h"
#include "redis/command/acl/login.h"
#include "redis/command/acl/sentinel_password.h"
#include "redis/command/acl/user.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/info/info.h"

#include <inttypes.h>

void
sentinel_open(struct client *client)
{
    client->flags |= CLIENT_SENTINEL;
    client->sentinel = mem_must_zero(sizeof(*client->sentinel));
}

void
sentinel_close(struct client *client)
{
    if (client->sentinel == NULL) return;
    mem_free(client->sentinel->subscriptions);
    mem_free(client->sentinel);
    client->sentinel = NULL;
}

bool
sentinel_is_subscribed(const struct client *client)
{
    return client->sentinel != NULL && client->sentinel->subscription_count > 0;
}

/* ---- logging in ---- */

static bool
is_password(const struct cmd_call *call, struct bytes text)
{
    return sentinel_password_is(call->env->shared, text);
}

static bool
is_default_user(struct bytes name)
{
    return bytes_equal(name, BYTES_LIT("default"));
}

/* An open default user does not open a port that has its own password. */
static bool
is_admitted(const struct cmd_call *call)
{
    const struct client *client = call->client;

    if (is_password(call, BYTES_LIT("")) || client->sentinel->has_password)
        return true;
    return (client->flags & CLIENT_AUTHENTICATED) &&
           (!is_default_user(user_name(client->user)) ||
            login_has_default_password(call->env->shared));
}

/* Many clients send the data port's password here too, which Redis's open
 * Sentinel tolerates. A wrong one logs nobody in, so it does not admit the
 * connection once the port has a password. */
static bool
is_needless(const struct cmd_call *call, struct bytes user)
{
    return is_default_user(user) && is_password(call, BYTES_LIT(""));
}

/* Replies on failure. */
static bool
log_in(struct cmd_call *call, struct bytes user, struct bytes password)
{
    if (is_default_user(user) && password.size > 0 &&
        is_password(call, password)) {
        call->client->sentinel->has_password = true;
        return true;
    }
    if (is_needless(call, user)) {
        (void)login_try(call, user, password);
        return true;
    }
    if (!login_with_password(call, user, password)) return false;
    if (is_admitted(call)) return true;
    metric_add(&call->env->metrics.auth_failures, 1);
    reply_error(call->reply, LOGIN_WRONGPASS_TEXT);
    return false;
}

static void
run_auth(struct cmd_call *call, struct directory *directory)
{
    bool has_user = call->arg_count == 3;
    struct bytes user = has_user ? call->args[1] : BYTES_LIT("default");
    struct bytes password = call->args[call->arg_count - 1];

    (void)directory;
    if (has_user || !is_needless(call, user)) {
        if (log_in(call, user, password)) reply_ok(call->reply);
    } else if (login_try(call, user, password) == NULL) {
        reply_ok(call->reply);
    } else {
        reply_error(call->reply, LOGIN_NEEDLESS_TEXT);
    }
}

static void
run_hello(struct cmd_call *call, struct directory *directory)
{
    (void)directory;
    admin_hello_with(call, log_in, is_admitted);
}

/* ---- the other commands ---- */

static void
run_ping(struct cmd_call *call, struct directory *directory)
{
    (void)directory;
    admin_pong(call, sentinel_is_subscribed(call->client));
}

static void
run_role(struct cmd_call *call, struct directory *directory)
{
    struct buf names = {0};
    struct bytes rest, name;
    int64_t count = 0;
    size_t place;

    (void)directory;
    masters_names(call->env->shared->settings, NULL, &names);
    reply_array(call->reply, 2);
    reply_bulk_str(call->reply, "sentinel");
    place = reply_defer(call->reply);
    for (rest = buf_bytes(&names); ascii_next_word(&rest, &name); count++)
        reply_bulk(call->reply, name);
    reply_set_array(call->reply, place, count);
    buf_deinit(&names);
}

static bool
wants_section(const struct cmd_call *call, const char *section)
{
    uint32_t at;

    for (at = 1; at < call->arg_count; at++) {
        if (cmd_arg_is(call, at, section) || cmd_arg_is(call, at, "all") ||
            cmd_arg_is(call, at, "default") ||
            cmd_arg_is(call, at, "everything"))
            return true;
    }
    return call->arg_count == 1;
}

static void
run_info(struct cmd_call *call, struct directory *directory)
{
    const struct cmd_shared *shared = call->env->shared;
    struct buf text = {0};

    if (wants_section(call, "server")) {
        buf_must_printf(&text,
                        "# Server\r\nredis_version:" KULA_REDIS_VERSION
                        "\r\nredis_mode:sentinel\r\nrun_id:%s\r\n"
                        "tcp_port:%" PRId64 "\r\n",
                        shared->facts.run_id,
                        settings_int(shared->settings, SETTING_SENTINEL_PORT));
    }
    if (wants_section(call, "sentinel")) {
        if (text.used > 0) buf_must_add(&text, "\r\n", 2);
        masters_info(call, directory, &text);
    }
    reply_verbatim(call->reply, "txt", buf_bytes(&text));
    buf_deinit(&text);
}

/* Run the main port's handler, if it concerns only this connection. */
static void
run_ordinary(struct cmd_call *call, struct directory *directory)
{
    static void (*const handlers[])(struct cmd_call *) = {
        admin_client_getname, admin_client_id, admin_client_setinfo,
        admin_client_setname, admin_echo,      admin_quit,
    };
    const struct cmd_spec *spec = call->spec;
    size_t i;

    (void)directory;
    for (i = 0; spec != NULL && i < ARRAY_LEN(handlers); i++) {
        if (spec->run == handlers[i] && cmd_has_arity(spec, call->arg_count)) {
            spec->run(call);
            return;
        }
    }
    reply_errorf(call->reply,
                 "ERR unknown subcommand or wrong number of arguments for '%s' "
                 "on the Sentinel port",
                 admin_quote(call->args[0]).text);
}

static const struct row {
    const char *name;
    void (*run)(struct cmd_call *call, struct directory *directory);
    uint32_t args_min, args_max;
    bool is_open; /* before a login */
} rows[] = {
    {"auth", run_auth, 2, 3, true},
    {"client", run_ordinary, 2, UINT32_MAX, false},
    {"echo", run_ordinary, 2, 2, false},
    {"hello", run_hello, 1, UINT32_MAX, true},
    {"info", run_info, 1, UINT32_MAX, false},
    {"ping", run_ping, 1, 2, false},
    {"psubscribe", subscriptions_add, 2, UINT32_MAX, false},
    {"punsubscribe", subscriptions_remove, 1, UINT32_MAX, false},
    {"quit", run_ordinary, 1, UINT32_MAX, true},
    {"role", run_role, 1, 1, false},
    {"sentinel", masters_run, 2, UINT32_MAX, false},
    {"subscribe", subscriptions_add, 2, UINT32_MAX, false},
    {"unsubscribe", subscriptions_remove, 1, UINT32_MAX, false},
};

void
sentinel_run(struct cmd_call *call, struct directory *directory)
{
    const struct row *row = rows, *end = rows + ARRAY_LEN(rows);

    while (row < end && !cmd_arg_is(call, 0, row->name))
        row++;
    if (row == end) {
        reply_errorf(call->reply,
                     "ERR unknown command '%s' on the Sentinel port",
                     admin_quote(call->args[0]).text);
    } else if (call->arg_count < row->args_min ||
               call->arg_count > row->args_max) {
        reply_errorf(call->reply,
                     "ERR wrong number of arguments for '%s' command",
                     row->name);
    } else if (!row->is_open && !is_admitted(call)) {
        reply_error(call->reply, "NOAUTH Authentication required.");
    } else {
        row->run(call, directory);
    }
}
