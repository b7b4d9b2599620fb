/*
 * KULA.QUORUM: R, W, mode and scope of a connection. KULA.PREFIX: those,
 * copies, the conflict policy and packing of keys that begin alike. What they
 * do is coord/'s and store/'s; here is what they may be.
 * KULA.DATABASE: the eviction policy of a database.
 */
#include "redis/command/server/admin.h"

#include "base/log_line.h"
#include "config/policy_name.h"
#include "storage/store/eviction/policy.h"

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
    reply_field(reply, "mode", quorum_mode_name((enum quorum_mode)quorum.mode));
    if (has_scope) {
        reply_field(reply, "scope",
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
               said.conditional != PREFIX_CONDITIONAL_UNSET ||
               said.has_policy) {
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

static const struct policy_rules *
policies(const struct cmd_call *call)
{
    return policy_rules(call->env->shared->store);
}

static void
put_policy(struct reply *reply, struct policy_rule rule)
{
    reply_field(reply, "maxmemory-policy", policy_name_of(rule.policy));
}

/* `options` is NULL if the prefix has only an eviction policy. */
static void
put_rule(struct cmd_call *call, struct bytes name,
         const struct prefix_rule *options, struct policy_rule eviction)
{
    static const struct prefix_rule none = {0};
    const struct prefix_rule *rule = options != NULL ? options : &none;
    uint8_t mode = rule->quorum.mode, conflict = rule->conflict,
            compression = rule->compression, scope = rule->quorum.scope;
    struct reply *reply = call->reply;
    char warning[POLICY_NAME_WARNING_BYTES];
    bool warns = eviction.is_set && policy_name_warning(name, warning);

    /* Rules without the newer options keep their six fields, so
     * that kula-ctl sees equal rules during a rolling upgrade. */
    reply_map(reply, 6u + warns + eviction.is_set + (scope != SCOPE_UNSET) +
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
    if (eviction.is_set) put_policy(reply, eviction);
    if (rule->conditional != PREFIX_CONDITIONAL_UNSET)
        put_word(reply, "conditional-writes", rule->conditional,
                 prefix_conditional_name(
                     (enum prefix_conditional)rule->conditional));
    if (warns) put_word(reply, "warning", true, warning);
}

static const struct prefixes *
present(const struct cmd_call *call)
{
    static const struct prefixes none = {0};
    const struct prefixes *prefixes = atomic_load_explicit(
        &call->env->shared->prefixes, memory_order_acquire);

    return prefixes != NULL ? prefixes : &none;
}

/* List the prefixes that have only an eviction policy, and return their number.
 * `call` may be NULL. */
static uint32_t
list_policies(struct cmd_call *call, const struct prefixes *prefixes,
              const struct policy_rules *rules)
{
    uint32_t count = 0;

    for (uint32_t i = 0; rules != NULL && i < rules->prefix_count; i++) {
        const struct policy_prefix *prefix = &rules->prefixes[i];
        struct bytes name = bytes_of(prefix->name, prefix->size);

        if (prefixes_get(prefixes, name) != NULL) continue;
        count++;
        if (call == NULL) continue;
        reply_bulk(call->reply, name);
        put_rule(call, name, NULL, prefix->rule);
    }
    return count;
}

static void
list_prefixes(struct cmd_call *call)
{
    const struct prefixes *prefixes = present(call);
    const struct policy_rules *rules = policies(call);
    uint32_t i;

    reply_map(call->reply,
              prefixes->count + list_policies(NULL, prefixes, rules));
    for (i = 0; i < prefixes->count; i++) {
        const struct prefix_rule *rule = &prefixes->rules[i];
        struct bytes name = bytes_of(rule->name, rule->size);

        reply_bulk(call->reply, name);
        put_rule(call, name, rule, policy_get_prefix(rules, name));
    }
    (void)list_policies(call, prefixes, rules);
}

static void
get_prefix(struct cmd_call *call)
{
    const struct prefix_rule *rule = prefixes_get(present(call), call->args[2]);
    struct policy_rule eviction =
        policy_get_prefix(policies(call), call->args[2]);

    if (rule != NULL || eviction.is_set) {
        put_rule(call, call->args[2], rule, eviction);
    } else {
        reply_null(call->reply);
    }
}

static void
change(struct cmd_call *call, const struct prefix_rule *rule)
{
    const struct cmd_host *host = call->env->shared->host;
    const char *error = "this server is not part of a ring";
    char warning[POLICY_NAME_WARNING_BYTES];

    if (host != NULL && host->prefix != NULL) error = host->prefix(call, rule);
    if (error != NULL) {
        reply_errorf(call->reply, "ERR %s", error);
    } else {
        if (rule->has_policy &&
            policy_name_warning(bytes_of(rule->name, rule->size), warning))
            log_line(LOG_LEVEL_WARNING, "%s", warning);
        reply_ok(call->reply);
    }
}

/* KULA.PREFIX SET prefix [N n] [R n] [W n] [MODE ...] [CONFLICT ...]
 * [COMPRESSION ...] */
static void
set_prefix(struct cmd_call *call)
{
    struct bytes words[PREFIX_WORDS_MAX];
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
refuse_file_rule(struct cmd_call *call)
{
    reply_error(call->reply, "ERR this rule comes from the configuration file; "
                             "remove it there, or override it with SET");
}

static void
delete_prefix(struct cmd_call *call)
{
    bool has_options = prefixes_get(present(call), call->args[2]) != NULL;
    struct policy_rule eviction =
        policy_get_prefix(policies(call), call->args[2]);
    struct prefix_rule rule;

    if (!(has_options || eviction.is_set) ||
        !prefix_rule_init(&rule, call->args[2])) {
        reply_error(call->reply, "ERR there is no such prefix");
    } else if (!has_options && eviction.is_from_file) {
        refuse_file_rule(call);
    } else {
        change(call, &rule);
    }
}

static void
put_lines(struct reply *reply, const char *const *lines, uint32_t count)
{
    reply_array(reply, count);
    for (uint32_t i = 0; i < count; i++)
        reply_status(reply, lines[i]);
}

static void
help(struct cmd_call *call)
{
    static const char *const lines[] = {
        "KULA.PREFIX <subcommand> [<arg> ...]. Subcommands are:",
        "SET <prefix> [N <n>] [R <n>] [W <n>] [MODE sloppy|strict]",
        "    [CONFLICT lww|siblings] [COMPRESSION yes|no]",
        "    [CONDITIONAL-WRITES safe|available] [SCOPE all|local|each]",
        "    [MAXMEMORY-POLICY <policy>]",
        "    Replace the rule of a prefix. It is literal text, not a pattern.",
        "GET <prefix>",
        "    Show the rule of a prefix.",
        "DEL <prefix>",
        "    Delete the rule of a prefix.",
        "LIST",
        "    Show all rules.",
    };

    put_lines(call->reply, lines, ARRAY_LEN(lines));
}

/* KULA.PREFIX SET prefix ... | GET prefix | DEL prefix | LIST | HELP */
void
admin_kula_prefix(struct cmd_call *call)
{
    if (call->arg_count == 2 && cmd_arg_is(call, 1, "help")) {
        help(call);
    } else if (call->arg_count == 2 && cmd_arg_is(call, 1, "list")) {
        list_prefixes(call);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "get")) {
        get_prefix(call);
    } else if (call->arg_count == 3 && cmd_arg_is(call, 1, "del")) {
        delete_prefix(call);
    } else if (call->arg_count >= 3 && cmd_arg_is(call, 1, "set")) {
        set_prefix(call);
    } else {
        admin_syntax_error(call);
    }
}

/* ---- KULA.DATABASE ---- */

static void
put_database(struct reply *reply, struct policy_rule rule)
{
    if (rule.is_set) {
        reply_map(reply, 1);
        put_policy(reply, rule);
    } else {
        reply_null(reply);
    }
}

static void
list_databases(struct cmd_call *call)
{
    const struct policy_rules *rules = policies(call);

    reply_map(call->reply,
              rules != NULL ? rules->count - rules->prefix_count : 0);
    for (uint32_t db = 0; rules != NULL && db < STORE_DBS; db++) {
        if (!rules->databases[db].is_set) continue;
        reply_int(call->reply, db);
        put_database(call->reply, rules->databases[db]);
    }
}

/* SET, GET or DEL. A rule stays within reach after `databases` was lowered. */
static void
run_on_database(struct cmd_call *call)
{
    struct prefix_rule rule = {.is_database = true};
    struct policy_rule now = {0};
    char why[PREFIX_WHY_BYTES];
    int64_t db;

    if (!cmd_int_arg(call, 2, &db)) return;
    if (db >= 0 && db < STORE_DBS)
        now = policy_get_database(policies(call), (uint32_t)db);
    rule.size =
        (uint8_t)snprintf(rule.name, sizeof(rule.name), "%lld", (long long)db);
    if (!now.is_set &&
        (db < 0 ||
         db >= settings_int(call->env->shared->settings, SETTING_DATABASES))) {
        reply_error(call->reply, "ERR DB index is out of range");
    } else if (cmd_arg_is(call, 1, "get")) {
        put_database(call->reply, now);
    } else if (!prefix_rule_parse(&rule, call->args + 3, call->arg_count - 3,
                                  why)) {
        reply_errorf(call->reply, "ERR %s", why);
    } else if (!rule.has_policy && !now.is_set) {
        reply_error(call->reply, "ERR this database has no rule");
    } else if (!rule.has_policy && now.is_from_file) {
        refuse_file_rule(call);
    } else {
        change(call, &rule);
    }
}

/* KULA.DATABASE SET db MAXMEMORY-POLICY policy | GET db | DEL db | LIST | HELP
 */
void
admin_kula_database(struct cmd_call *call)
{
    static const char *const lines[] = {
        "KULA.DATABASE <subcommand> [<arg> ...]. Subcommands are:",
        "SET <index> MAXMEMORY-POLICY <policy>",
        "    Replace the rule of a database. A prefix's rule overrides it.",
        "GET <index>",
        "    Show the rule of a database.",
        "DEL <index>",
        "    Delete the rule of a database.",
        "LIST",
        "    Show all rules.",
    };
    bool is_set = call->arg_count == 5 && cmd_arg_is(call, 1, "set") &&
                  cmd_arg_is(call, 3, "maxmemory-policy");

    if (call->arg_count == 2 && cmd_arg_is(call, 1, "help")) {
        put_lines(call->reply, lines, ARRAY_LEN(lines));
    } else if (call->arg_count == 2 && cmd_arg_is(call, 1, "list")) {
        list_databases(call);
    } else if (is_set ||
               (call->arg_count == 3 &&
                (cmd_arg_is(call, 1, "get") || cmd_arg_is(call, 1, "del")))) {
        run_on_database(call);
    } else {
        admin_syntax_error(call);
    }
}
