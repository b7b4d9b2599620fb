/*
 * Small commands about the server, and those that are refused: a plain error
 * that says why is better than an unknown command, for people and for clients
 * that probe.
 */
#include "redis/command/server/admin.h"
#include "redis/command/server/info/info.h"

#include <stdio.h>

void
admin_pair_int(struct reply *reply, const char *name, int64_t value)
{
    reply_bulk_str(reply, name);
    reply_int(reply, value);
}

/* A container without a subcommand that it knows. */
void
admin_container(struct cmd_call *call)
{
    struct admin_text name = admin_quote(bytes_str(call->spec->name));
    char *at;

    for (at = name.text; *at != '\0'; at++) {
        if (*at >= 'a' && *at <= 'z') *at = (char)(*at - 'a' + 'A');
    }
    reply_errorf(call->reply, "ERR unknown subcommand '%s'. Try %s HELP.",
                 admin_quote(call->args[1]).text, name.text);
}

/* The part of a subcommand's name after the bar, in capitals. */
static void
word_of(const struct cmd_spec *spec, char out[64])
{
    const char *from = strchr(spec->name, '|');
    size_t i = 0;

    from = from != NULL ? from + 1 : spec->name;
    for (; from[i] != '\0' && i < 63; i++) {
        char c = from[i];

        out[i] = c >= 'a' && c <= 'z' ? (char)(c - 'a' + 'A') : c;
    }
    out[i] = '\0';
}

static void
help_line(struct reply *reply, const char *word, const char *syntax,
          const char *summary, int64_t *lines)
{
    char line[512];

    (void)snprintf(line, sizeof(line), "%s%s%s", word,
                   syntax[0] != '\0' ? " " : "", syntax);
    reply_status(reply, line);
    (void)snprintf(line, sizeof(line), "    %s", summary);
    reply_status(reply, line);
    *lines += 2;
}

/* <container> HELP, made from the rows of the table. */
void
admin_help(struct cmd_call *call)
{
    const struct cmd_spec *parent = call->spec->parent;
    size_t place = reply_defer(call->reply);
    int64_t lines = 1;
    char word[64], line[128];
    uint32_t i;

    word_of(parent != NULL ? parent : call->spec, word);
    (void)snprintf(line, sizeof(line),
                   "%s <subcommand> [<arg> [value] [opt] ...]. Subcommands "
                   "are:",
                   word);
    reply_status(call->reply, line);
    for (i = 0; i < cmd_count(); i++) {
        const struct cmd_spec *spec = cmd_at(i);

        if (spec->parent != parent || parent == NULL) continue;
        if (strstr(spec->name, "|help") != NULL) continue;
        word_of(spec, word);
        help_line(call->reply, word, spec->syntax != NULL ? spec->syntax : "",
                  spec->summary, &lines);
    }
    help_line(call->reply, "HELP", "", "Lists the subcommands.", &lines);
    reply_set_array(call->reply, place, lines);
}

/* TIME */
void
admin_time(struct cmd_call *call)
{
    uint64_t now_us = max_u64(call->env->wall_us, call->env->clock_us);

    reply_array(call->reply, 2);
    reply_bulk_int(call->reply, (int64_t)(now_us / 1000000));
    reply_bulk_int(call->reply, (int64_t)(now_us % 1000000));
}

/* LASTSAVE */
void
admin_lastsave(struct cmd_call *call)
{
    reply_int(call->reply, atomic_load_explicit(&call->env->shared->last_save_s,
                                                memory_order_relaxed));
}

/* LOLWUT [VERSION version]. Clients look for the words of the last line. */
void
admin_lolwut(struct cmd_call *call)
{
    static const char picture[] =
        "    o---o\n"
        "   /     \\\n"
        "  o  Kula o\n"
        "   \\     /\n"
        "    o---o\n"
        "Kula " KULA_VERSION ", as Redis ver. " KULA_REDIS_VERSION "\n";
    int64_t version;

    if (call->arg_count < 3 || !cmd_arg_is(call, 1, "version") ||
        cmd_int_arg(call, 2, &version))
        reply_verbatim(call->reply, "txt", bytes_str(picture));
}

/* Clients look for Redis's names before they use JSON.*, BF.* or FT.*.
 * Each version is one that has all of Kula's commands. */
static const struct {
    const char *name;
    int version;
} modules[] = {{"ReJSON", 20600}, {"bf", 20600}, {"search", 21020}};

static size_t
count_modules(const struct cmd_shared *shared)
{
    return ARRAY_LEN(modules) - !cmd_has_search(shared);
}

void
admin_module_info(const struct cmd_shared *shared, struct buf *out)
{
    for (size_t i = 0; i < count_modules(shared); i++) {
        buf_must_printf(out,
                        "module:name=%s,ver=%d,api=1,filters=0,usedby=[],"
                        "using=[],options=[]\r\n",
                        modules[i].name, modules[i].version);
    }
}

/* MODULE LIST */
void
admin_module_list(struct cmd_call *call)
{
    struct reply *reply = call->reply;
    size_t count = count_modules(call->env->shared), i;

    reply_array(reply, (int64_t)count);
    for (i = 0; i < count; i++) {
        reply_map(reply, 4);
        reply_field(reply, "name", modules[i].name);
        reply_bulk_str(reply, "ver");
        reply_int(reply, modules[i].version);
        reply_field(reply, "path", "");
        reply_bulk_str(reply, "args");
        reply_array(reply, 0);
    }
}

/* MONITOR */
void
admin_monitor(struct cmd_call *call)
{
    if (call->is_in_exec) {
        reply_error(call->reply,
                    "ERR MONITOR isn't allowed for DENY BLOCKING client");
        return;
    }
    reply_ok(call->reply);
    if (call->client->flags & CLIENT_MONITOR) return;
    call->env->shared->host->monitor(call);
}

/* SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] [ABORT]. The node
 * checks SAVE and SAFE. FAILOVER is what it does anyway: it hands over its
 * work. */
void
admin_shutdown(struct cmd_call *call)
{
    bool abort = false, save = false, nosave = false, others = false;
    uint32_t at;

    for (at = 1; at < call->arg_count; at++) {
        if (cmd_arg_is(call, at, "nosave") && !save) {
            nosave = true;
        } else if (cmd_arg_is(call, at, "save") && !nosave) {
            save = true;
        } else if (cmd_arg_is(call, at, "now") ||
                   cmd_arg_is(call, at, "safe") ||
                   cmd_arg_is(call, at, "failover") ||
                   cmd_arg_is(call, at, "force")) {
            others = true;
        } else if (cmd_arg_is(call, at, "abort")) {
            abort = true;
        } else {
            admin_syntax_error(call);
            return;
        }
    }
    if (abort && (save || nosave || others)) {
        admin_syntax_error(call);
    } else if (abort) {
        call->env->shared->host->abort_shutdown(call);
    } else {
        /* no reply: the end of the connection is the answer */
        call->client->flags |= CLIENT_CLOSE;
        call->env->shared->host->shutdown(call);
    }
}

/* SWAPDB, REPLCONF, PSYNC, SYNC, MODULE LOAD */
void
admin_refused(struct cmd_call *call)
{
    reply_errorf(call->reply, "ERR %s is not supported by this server",
                 call->spec->name);
}

/* REPLICAOF <host port | NO ONE>: following nobody is how it always is. */
void
admin_replicaof(struct cmd_call *call)
{
    if (cmd_arg_is(call, 1, "no") && cmd_arg_is(call, 2, "one")) {
        reply_ok(call->reply);
    } else {
        admin_refused(call);
    }
}
