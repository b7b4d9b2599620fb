/*
 * KULA.QUORUM: R, W, mode and scope of a connection. KULA.PREFIX: those,
 * copies, the conflict policy and packing of keys that begin alike. What they
 * do is coord/'s and store/'s; here is what they may be.
 */
#include "command/server/admin.h"

#include "base/memory.h"
#include "base/number.h"

#include <stdio.h>

/* ---- KULA.QUORUM ---- */

static struct quorum
of_ring(const struct settings *settings)
{
    return (struct quorum){
        .r = (uint8_t)settings_int(settings, SETTING_READ_QUORUM),
        .w = (uint8_t)settings_int(settings, SETTING_WRITE_QUORUM),
        .mode = settings_int(settings, SETTING_QUORUM_MODE) == 1 ? MODE_STRICT
                                                                 : MODE_SLOPPY,
        .scope = (uint8_t)(SCOPE_ALL + settings_int(settings, SETTING_SCOPE)),
    };
}

static void
show_quorum(struct cmd_call *call)
{
    struct quorum own = call->client->quorum;
    struct quorum quorum =
        quorum_over(own, of_ring(call->env->shared->settings));
    struct reply *reply = call->reply;
    /* The reply keeps its four fields where scopes are not in use. */
    bool has_scope = own.scope != SCOPE_UNSET || quorum.scope != SCOPE_ALL;

    reply_map(reply, 4 + has_scope);
    reply_bulk_str(reply, "r");
    reply_int(reply, quorum.r);
    reply_bulk_str(reply, "w");
    reply_int(reply, quorum.w);
    reply_bulk_str(reply, "mode");
    reply_bulk_str(reply, quorum_mode_name((enum quorum_mode)quorum.mode));
    if (has_scope) {
        reply_bulk_str(reply, "scope");
        reply_bulk_str(reply,
                       quorum_scope_name((enum quorum_scope)quorum.scope));
    }
    reply_bulk_str(reply, "own");
    reply_array(reply, (own.r != 0) + (own.w != 0) +
                           (own.mode != MODE_NOT_SAID) +
                           (own.scope != SCOPE_UNSET));
    if (own.r != 0) reply_bulk_str(reply, "r");
    if (own.w != 0) reply_bulk_str(reply, "w");
    if (own.mode != MODE_NOT_SAID) reply_bulk_str(reply, "mode");
    if (own.scope != SCOPE_UNSET) reply_bulk_str(reply, "scope");
}

/* KULA.QUORUM [DEFAULT | RESET | [R n] [W n] [MODE sloppy | strict]
 * [SCOPE all | local | each]] */
void
admin_kula_quorum(struct cmd_call *call)
{
    struct prefix_rule said = {0};
    char why[PREFIX_WHY_BYTES];

    if (call->arg_count == 1) {
        show_quorum(call);
        return;
    }
    if (call->arg_count == 2 &&
        (cmd_arg_is(call, 1, "default") || cmd_arg_is(call, 1, "reset"))) {
        call->client->quorum = (struct quorum){0};
        reply_ok(call->reply);
        return;
    }
    if (!prefix_rule_parse(&said, call->args + 1, call->arg_count - 1, why)) {
        reply_errorf(call->reply, "ERR %s", why);
    } else if (said.copies != 0 || said.conflict != PREFIX_CONFLICT_NOT_SAID ||
               said.compression != PREFIX_COMPRESSION_NOT_SAID ||
               said.conditional != PREFIX_CONDITIONAL_UNSET) {
        reply_error(call->reply,
                    "ERR KULA.QUORUM accepts only R, W, MODE and SCOPE");
    } else {
        call->client->quorum = quorum_over(said.quorum, call->client->quorum);
        reply_ok(call->reply);
    }
}

/* ---- KULA.PREFIX ---- */

static void
put_count(struct reply *reply, const char *name, uint8_t count)
{
    reply_bulk_str(reply, name);
    if (count != 0) {
        reply_int(reply, count);
    } else {
        reply_null(reply);
    }
}

/* `said` 0: it says nothing of that. */
static void
put_word(struct reply *reply, const char *name, uint8_t said, const char *word)
{
    reply_bulk_str(reply, name);
    if (said != 0) {
        reply_bulk_str(reply, word);
    } else {
        reply_null(reply);
    }
}

static void
put_rule(struct reply *reply, const struct prefix_rule *rule)
{
    uint8_t mode = rule->quorum.mode, conflict = rule->conflict,
            compression = rule->compression, scope = rule->quorum.scope;

    /* Rules without a scope or conditional-writes keep their six fields, so
     * that kula-ctl sees equal rules during a rolling upgrade. */
    reply_map(reply, 6u + (scope != SCOPE_UNSET) +
                         (rule->conditional != PREFIX_CONDITIONAL_UNSET));
    put_count(reply, "n", rule->copies);
    put_count(reply, "r", rule->quorum.r);
    put_count(reply, "w", rule->quorum.w);
    put_word(reply, "mode", mode, quorum_mode_name((enum quorum_mode)mode));
    put_word(reply, "conflict", conflict,
             prefix_conflict_name((enum prefix_conflict)conflict));
    put_word(reply, "compression", compression,
             prefix_compression_name((enum prefix_compression)compression));
    if (scope != SCOPE_UNSET)
        put_word(reply, "scope", scope,
                 quorum_scope_name((enum quorum_scope)scope));
    if (rule->conditional == PREFIX_CONDITIONAL_UNSET) return;
    put_word(
        reply, "conditional-writes", rule->conditional,
        prefix_conditional_name((enum prefix_conditional)rule->conditional));
}

static const struct prefixes *
present(const struct cmd_call *call)
{
    static const struct prefixes none = {0};
    const struct prefixes *prefixes = atomic_load_explicit(
        &call->env->shared->prefixes, memory_order_acquire);

    return prefixes != NULL ? prefixes : &none;
}

static void
list_prefixes(struct cmd_call *call)
{
    const struct prefixes *prefixes = present(call);
    uint32_t i;

    reply_map(call->reply, prefixes->count);
    for (i = 0; i < prefixes->count; i++) {
        const struct prefix_rule *rule = &prefixes->rules[i];

        reply_bulk(call->reply, bytes_of(rule->name, rule->size));
        put_rule(call->reply, rule);
    }
}

static void
change(struct cmd_call *call, const struct prefix_rule *rule)
{
    const struct cmd_host *host = call->env->shared->host;
    const char *error = "this server is not part of a ring";

    if (host != NULL && host->prefix != NULL) error = host->prefix(call, rule);
    if (error != NULL) {
        reply_errorf(call->reply, "ERR %s", error);
    } else {
        reply_ok(call->reply);
    }
}

/* KULA.PREFIX SET prefix [N n] [R n] [W n] [MODE ...] [CONFLICT ...]
 * [COMPRESSION ...] */
static void
set_prefix(struct cmd_call *call)
{
    struct bytes words[16];
    uint32_t count = call->arg_count - 3, i;
    struct prefix_rule rule;
    char why[PREFIX_WHY_BYTES];

    if (count == 0 || count > ARRAY_LEN(words)) {
        admin_syntax_error(call);
        return;
    }
    if (!prefix_rule_init(&rule, call->args[2])) {
        reply_errorf(call->reply, "ERR a prefix has 1 to %d bytes",
                     PREFIX_BYTES_MAX);
        return;
    }
    for (i = 0; i < count; i++)
        words[i] = call->args[3 + i];
    if (!prefix_rule_parse(&rule, words, count, why)) {
        reply_errorf(call->reply, "ERR %s", why);
    } else {
        change(call, &rule);
    }
}

static void
delete_prefix(struct cmd_call *call)
{
    struct prefix_rule rule;

    if (prefixes_get(present(call), call->args[2]) == NULL ||
        !prefix_rule_init(&rule, call->args[2])) {
        reply_error(call->reply, "ERR there is no such prefix");
    } else {
        change(call, &rule);
    }
}

static void
help(struct cmd_call *call)
{
    static const char *const lines[] = {
        "KULA.PREFIX <subcommand> [<arg> ...]. Subcommands are:",
        "SET <prefix> [N <n>] [R <n>] [W <n>] [MODE sloppy|strict]",
        "    [CONFLICT lww|siblings] [COMPRESSION yes|no]",
        "    [CONDITIONAL-WRITES safe|available] [SCOPE all|local|each]",
        "    Replace the rule of a prefix.",
        "GET <prefix>",
        "    Show the rule of a prefix.",
        "DEL <prefix>",
        "    Delete the rule of a prefix.",
        "LIST",
        "    Show all rules.",
    };
    uint32_t i;

    reply_array(call->reply, ARRAY_LEN(lines));
    for (i = 0; i < ARRAY_LEN(lines); i++)
        reply_status(call->reply, lines[i]);
}

/* KULA.PREFIX SET prefix ... | GET prefix | DEL prefix | LIST | HELP */
void
admin_kula_prefix(struct cmd_call *call)
{
    const struct prefix_rule *rule;

    if (call->arg_count == 2 && cmd_arg_is(call, 1, "help")) {
        help(call);
    } else if (call->arg_count == 2 && cmd_arg_is(call, 1, "list")) {
        list_prefixes(call);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "get")) {
        rule = prefixes_get(present(call), call->args[2]);
        if (rule != NULL) {
            put_rule(call->reply, rule);
        } else {
            reply_null(call->reply);
        }
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "del")) {
        delete_prefix(call);
    } else if (call->arg_count >= 3 && cmd_arg_is(call, 1, "set")) {
        set_prefix(call);
    } else {
        admin_syntax_error(call);
    }
}
