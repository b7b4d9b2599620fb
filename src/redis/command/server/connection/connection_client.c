/*
 * CLIENT: what concerns this connection is answered here; LIST, KILL and
 * PAUSE reach over all workers and go through the host.
 */
#include "redis/command/server/admin.h"

#include "base/memory.h"
#include "base/number.h"
#include "redis/command/server/connection/client_filter.h"
#include "redis/command/server/connection/client_line.h"

#include <stdckdint.h>

const char ADMIN_BAD_NAME[] = "ERR Client names cannot contain spaces, "
                              "newlines or special characters.";

bool
admin_name_ok(struct bytes name)
{
    size_t i;

    for (i = 0; i < name.size; i++) {
        if (name.data[i] < '!' || name.data[i] > '~') return false;
    }
    return true;
}

void
admin_set_text(char **text, struct bytes value)
{
    mem_free(*text);
    *text = value.size > 0 ? mem_must_text(value.data, value.size) : NULL;
}

/* Argument `at` as "on" or "off"; else a syntax error and false. */
static bool
on_off(struct cmd_call *call, uint32_t at, bool *on)
{
    *on = cmd_arg_is(call, at, "on");
    if (*on || cmd_arg_is(call, at, "off")) return true;
    admin_syntax_error(call);
    return false;
}

static void
set_flag(struct cmd_call *call, uint32_t flag)
{
    bool on;

    if (!on_off(call, 2, &on)) return;
    if (on) {
        call->client->flags |= flag;
    } else {
        call->client->flags &= ~flag;
    }
    reply_ok(call->reply);
}

/* CLIENT ID */
void
admin_client_id(struct cmd_call *call)
{
    reply_int(call->reply, (int64_t)call->client->id);
}

/* CLIENT GETNAME */
void
admin_client_getname(struct cmd_call *call)
{
    if (call->client->name != NULL) {
        reply_bulk_str(call->reply, call->client->name);
    } else {
        reply_null(call->reply);
    }
}

/* CLIENT SETNAME connection-name */
void
admin_client_setname(struct cmd_call *call)
{
    if (!admin_name_ok(call->args[2])) {
        reply_error(call->reply, ADMIN_BAD_NAME);
        return;
    }
    admin_set_text(&call->client->name, call->args[2]);
    reply_ok(call->reply);
}

/* CLIENT SETINFO <LIB-NAME libname | LIB-VER libver> */
void
admin_client_setinfo(struct cmd_call *call)
{
    if (!admin_name_ok(call->args[3])) {
        reply_errorf(call->reply,
                     "ERR %s cannot contain spaces, newlines or special "
                     "characters.",
                     admin_quote(call->args[2]).text);
    } else if (cmd_arg_is(call, 2, "lib-name")) {
        admin_set_text(&call->client->lib_name, call->args[3]);
        reply_ok(call->reply);
    } else if (cmd_arg_is(call, 2, "lib-ver")) {
        admin_set_text(&call->client->lib_version, call->args[3]);
        reply_ok(call->reply);
    } else {
        reply_errorf(call->reply, "ERR Unrecognized option '%s'",
                     admin_quote(call->args[2]).text);
    }
}

/* CLIENT NO-EVICT <ON | OFF> */
void
admin_client_no_evict(struct cmd_call *call)
{
    set_flag(call, CLIENT_NO_EVICT);
}

/* CLIENT NO-TOUCH <ON | OFF> */
void
admin_client_no_touch(struct cmd_call *call)
{
    set_flag(call, CLIENT_NO_TOUCH);
}

/* CLIENT REPLY <ON | OFF | SKIP> */
void
admin_client_reply(struct cmd_call *call)
{
    uint32_t *flags = &call->client->flags;

    if (cmd_arg_is(call, 2, "on")) {
        *flags &= ~(uint32_t)(CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP);
        reply_ok(call->reply);
    } else if (cmd_arg_is(call, 2, "off")) {
        *flags |= CLIENT_REPLY_OFF;
        if (call->is_in_exec) reply_ok(call->reply); /* EXEC has counted it */
    } else if (cmd_arg_is(call, 2, "skip")) {
        if (!(*flags & CLIENT_REPLY_OFF)) *flags |= CLIENT_REPLY_SKIP_NEXT;
        if (call->is_in_exec) reply_ok(call->reply);
    } else {
        admin_syntax_error(call);
    }
}

/* CLIENT INFO */
void
admin_client_info(struct cmd_call *call)
{
    struct buf *line = &call->env->scratch;

    line->used = 0;
    client_line(call->client, call->env->now_ms, line);
    buf_must_add(line, "\n", 1);
    reply_verbatim(call->reply, "txt", buf_bytes(line));
}

/* CLIENT CAPA capability [capability ...]; unknown ones are ignored. */
void
admin_client_capa(struct cmd_call *call)
{
    uint32_t at;

    for (at = 2; at < call->arg_count; at++)
        call->client->takes_redirects |= cmd_arg_is(call, at, "redirect");
    reply_ok(call->reply);
}

/* CLIENT IMPORT-SOURCE <ON | OFF> */
void
admin_client_import_source(struct cmd_call *call)
{
    if (cmd_arg_is(call, 2, "off") ||
        settings_int(call->env->shared->settings, SETTING_IMPORT_MODE)) {
        set_flag(call, CLIENT_IMPORT_SOURCE);
    } else {
        reply_error(call->reply, "ERR Server is not in import mode");
    }
}

static void
ask_host(struct cmd_call *call, const struct client_query *query)
{
    call->env->shared->host->clients(call, query);
}

static void
ask_with_filters(struct cmd_call *call, struct client_query query)
{
    struct client_filters filters = {0};

    if (client_filters_parse(call, &filters, &query)) ask_host(call, &query);
    client_filters_deinit(&filters);
}

/* CLIENT LIST [filter value ...] */
void
admin_client_list(struct cmd_call *call)
{
    ask_with_filters(call, (struct client_query){0});
}

/* CLIENT KILL <ip:port | filter value [filter value ...]> */
void
admin_client_kill(struct cmd_call *call)
{
    bool is_old_style = call->arg_count == 3;

    ask_with_filters(call, (struct client_query){.is_kill = true,
                                                 .is_old_style = is_old_style,
                                                 .skip_me = !is_old_style});
}

/* CLIENT PAUSE timeout [WRITE | ALL] */
void
admin_client_pause(struct cmd_call *call)
{
    struct cmd_shared *shared = call->env->shared;
    int64_t now_ms = call->env->now_ms, timeout_ms, until_ms, old_ms;
    bool only_writes = false;

    if (call->arg_count > 4) {
        admin_usage_error(call);
        return;
    }
    if (call->arg_count == 4) {
        only_writes = cmd_arg_is(call, 3, "write");
        if (!only_writes && !cmd_arg_is(call, 3, "all")) {
            reply_error(call->reply,
                        "ERR CLIENT PAUSE mode must be WRITE or ALL");
            return;
        }
    }
    if (!number_parse_int(call->args[2], &timeout_ms)) {
        reply_error(call->reply,
                    "ERR timeout is not an integer or out of range");
        return;
    }
    if (timeout_ms < 0) {
        reply_error(call->reply, "ERR timeout is negative");
        return;
    }
    if (ckd_add(&until_ms, now_ms, timeout_ms)) {
        reply_error(call->reply, "ERR timeout is out of range");
        return;
    }
    /* a pause is never shortened or softened by a second one */
    old_ms =
        atomic_load_explicit(&shared->pause_until_ms, memory_order_relaxed);
    if (old_ms > now_ms) {
        if (old_ms > until_ms) until_ms = old_ms;
        if (!atomic_load_explicit(&shared->pause_only_writes,
                                  memory_order_relaxed)) {
            only_writes = false;
        }
    }
    shared->host->pause(call, until_ms, only_writes);
    reply_ok(call->reply);
}

/* CLIENT UNPAUSE */
void
admin_client_unpause(struct cmd_call *call)
{
    call->env->shared->host->pause(call, 0, false);
    reply_ok(call->reply);
}

/* CLIENT UNBLOCK client-id [TIMEOUT | ERROR] */
void
admin_client_unblock(struct cmd_call *call)
{
    uint64_t wanted;
    struct client_query query = {
        .is_kill = true, .ids = &wanted, .id_count = 1};
    int64_t id;

    if (call->arg_count > 4) {
        admin_usage_error(call);
        return;
    }
    if (call->arg_count == 4 && !cmd_arg_is(call, 3, "timeout") &&
        !cmd_arg_is(call, 3, "error")) {
        reply_error(call->reply,
                    "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    if (!cmd_int_arg(call, 2, &id)) return;
    wanted = (uint64_t)id;
    query.unblock = call->arg_count == 4 && cmd_arg_is(call, 3, "error")
                        ? UNBLOCK_ERROR
                        : UNBLOCK_TIMEOUT;
    ask_host(call, &query);
}
