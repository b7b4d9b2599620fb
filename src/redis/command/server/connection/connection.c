/*
 * The connection itself: greetings, passwords, databases, its end.
 *
 * acl/login.c checks passwords. The commands with CMD_NO_AUTH work before AUTH.
 */
#include "redis/command/server/admin.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/derived.h"
#include "redis/command/acl/login.h"
#include "redis/command/data.h"
#include "redis/command/server/cluster/cluster.h"
#include "redis/command/server/connection/maintenance.h"
#include "redis/command/server/connection/role.h"
#include "redis/command/server/info/info.h"
#include "redis/command/subscriber.h"
#include "redis/command/txn/multi.h"

void
admin_syntax_error(struct cmd_call *call)
{
    reply_error(call->reply, "ERR syntax error");
}

struct admin_text
admin_quote(struct bytes data)
{
    struct admin_text quoted;
    size_t size = min_u64(data.size, sizeof(quoted.text) - 1);

    if (size > 0) memcpy(quoted.text, data.data, size);
    quoted.text[size] = '\0';
    return quoted;
}

static void
upper_case(char *text)
{
    for (; *text != '\0'; text++) {
        if (*text >= 'a' && *text <= 'z') *text = (char)(*text - 'a' + 'A');
    }
}

void
admin_usage_error(struct cmd_call *call)
{
    struct admin_text container = admin_quote(call->args[0]);

    upper_case(container.text);
    reply_errorf(call->reply,
                 "ERR unknown subcommand or wrong number of arguments for "
                 "'%s'. Try %s HELP.",
                 admin_quote(call->args[1]).text, container.text);
}

/* AUTH [username] password */
void
admin_auth(struct cmd_call *call)
{
    bool has_user = call->arg_count == 3;
    struct bytes user = has_user ? call->args[1] : BYTES_LIT("default");

    if (call->arg_count > 3) {
        admin_syntax_error(call);
        return;
    }
    if (!has_user && login_is_needless(call->env->shared)) {
        reply_error(call->reply, LOGIN_NEEDLESS_TEXT);
        return;
    }
    if (login_with_password(call, user, call->args[has_user ? 2 : 1])) {
        maintenance_note_change(call->client);
        reply_ok(call->reply);
    }
}

static void
hello_facts(struct cmd_call *call)
{
    struct reply *reply = call->reply;
    bool is_sentinel = call->client->flags & CLIENT_SENTINEL;
    char *zone = settings_zone(call->env->shared->settings);

    reply_map(reply, (is_sentinel ? 6 : 7) + (zone[0] != '\0'));
    reply_field(reply, "server", "redis");
    reply_field(reply, "version", KULA_REDIS_VERSION);
    reply_bulk_str(reply, "proto");
    reply_int(reply, call->client->proto);
    reply_bulk_str(reply, "id");
    reply_int(reply, (int64_t)call->client->id);
    reply_bulk_str(reply, "mode");
    if (is_sentinel) {
        reply_bulk_str(reply, "sentinel");
    } else {
        reply_bulk_str(reply,
                       cluster_is_client(call) ? "cluster" : "standalone");
        reply_field(reply, "role",
                    role_is_replica(call) ? "replica" : "master");
    }
    reply_bulk_str(reply, "modules");
    if (is_sentinel)
        reply_array(reply, 0);
    else
        admin_module_list(call);
    if (zone[0] != '\0') {
        reply_field(reply, "availability_zone", zone);
    }
    mem_free(zone);
}

/* 2 or 3, or 0: as it is; else an error and false. */
static bool
hello_proto(struct cmd_call *call, int64_t *proto)
{
    *proto = 0;
    if (call->arg_count == 1) return true;
    if (!number_parse_int(call->args[1], proto)) {
        reply_error(call->reply,
                    "ERR Protocol version is not an integer or out of range");
        return false;
    }
    if (*proto == 2 || *proto == 3) return true;
    reply_error(call->reply, "NOPROTO unsupported protocol version");
    return false;
}

/* Each option takes effect as it is read: one that is wrong does not undo
 * those before it. */
static bool
hello_options(struct cmd_call *call, admin_login *log_in)
{
    uint32_t at = 2;

    while (at < call->arg_count) {
        uint32_t left = call->arg_count - 1 - at;

        if (cmd_arg_is(call, at, "auth") && left >= 2) {
            if (!log_in(call, call->args[at + 1], call->args[at + 2]))
                return false;
            at += 3;
        } else if (cmd_arg_is(call, at, "setname") && left >= 1) {
            if (!admin_name_ok(call->args[at + 1])) {
                reply_error(call->reply, ADMIN_BAD_NAME);
                return false;
            }
            admin_set_text(&call->client->name, call->args[at + 1]);
            at += 2;
        } else {
            reply_errorf(call->reply, "ERR Syntax error in HELLO option '%s'",
                         admin_quote(call->args[at]).text);
            return false;
        }
    }
    return true;
}

void
admin_hello_with(struct cmd_call *call, admin_login *log_in,
                 bool (*is_logged_in)(const struct cmd_call *call))
{
    int64_t proto;

    if (!hello_proto(call, &proto) || !hello_options(call, log_in)) return;
    if (!is_logged_in(call)) {
        reply_error(call->reply,
                    "NOAUTH HELLO must be called with the client already "
                    "authenticated, otherwise the HELLO AUTH <user> <pass> "
                    "option can be used to authenticate the client and select "
                    "the RESP protocol version at the same time");
        return;
    }
    if (proto != 0) {
        call->client->proto = (uint8_t)proto;
        call->reply->proto = (uint8_t)proto;
    }
    hello_facts(call);
}

static bool
has_login(const struct cmd_call *call)
{
    return !cmd_needs_auth(call);
}

/* HELLO [protover [AUTH username password] [SETNAME clientname]] */
void
admin_hello(struct cmd_call *call)
{
    admin_hello_with(call, login_with_password, has_login);
}

void
admin_pong(struct cmd_call *call, bool is_subscribed)
{
    if (call->arg_count > 2) {
        reply_error(call->reply,
                    "ERR wrong number of arguments for 'ping' command");
    } else if (is_subscribed && call->client->proto == 2) {
        reply_array(call->reply, 2);
        reply_bulk_str(call->reply, "pong");
        reply_bulk(call->reply,
                   call->arg_count == 2 ? call->args[1] : BYTES_LIT(""));
    } else if (call->arg_count == 2) {
        reply_bulk(call->reply, call->args[1]);
    } else {
        reply_status(call->reply, "PONG");
    }
}

/* PING [message] */
void
admin_ping(struct cmd_call *call)
{
    admin_pong(call, (call->client->flags & CLIENT_SUBSCRIBED) != 0);
}

/* ECHO message */
void
admin_echo(struct cmd_call *call)
{
    reply_bulk(call->reply, call->args[1]);
}

/* SELECT index */
void
admin_select(struct cmd_call *call)
{
    uint32_t db;

    if (!data_db_arg(call, 1, &db)) return;
    if (call->client->db != db) maintenance_note_change(call->client);
    call->client->db = db;
    reply_ok(call->reply);
}

/* QUIT */
void
admin_quit(struct cmd_call *call)
{
    call->client->flags |= CLIENT_CLOSE;
    reply_ok(call->reply);
}

/* RESET: only the library's name and the numbers of the connection stay. */
void
admin_reset(struct cmd_call *call)
{
    struct client *client = call->client;

    if (client->flags & CLIENT_MONITOR) {
        atomic_fetch_sub_explicit(&call->env->shared->monitor_count, 1,
                                  memory_order_relaxed);
    }
    multi_discard(client);
    client->flags &=
        ~(uint32_t)(CLIENT_MONITOR | CLIENT_NO_EVICT | CLIENT_NO_TOUCH |
                    CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP_NEXT |
                    CLIENT_READONLY | CLIENT_IMPORT_SOURCE);
    login_reset(call->env, client);
    client->db = 0;
    client->proto = 2;
    client->quorum = (struct quorum){0};
    client->is_unordered = false;
    client->moves.mode = MOVES_OFF;
    client->view = VIEW_DEFAULT;
    call->reply->proto = 2;
    admin_set_text(&client->name, bytes_of(NULL, 0));
    reply_status(call->reply, "RESET");
    if (subscriber_reset(call->env, client))
        call->env->shared->host->confirm(call);
}

/* WAIT numreplicas timeout: of a node by itself; a ring's is coord/'s. */
void
admin_wait(struct cmd_call *call)
{
    int64_t replicas, timeout_ms;

    if (!cmd_int_arg(call, 1, &replicas)) return;
    if (!number_parse_int(call->args[2], &timeout_ms)) {
        reply_error(call->reply,
                    "ERR timeout is not an integer or out of range");
    } else if (timeout_ms < 0) {
        reply_error(call->reply, "ERR timeout is negative");
    } else {
        reply_int(call->reply, 0);
    }
}
