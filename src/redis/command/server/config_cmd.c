/*
 * CONFIG. What a directive may hold and how it is shown is config/'s; here is
 * the command: patterns, several directives at once, and all or nothing.
 */
#include "redis/command/server/config_cmd.h"

#include "base/err.h"
#include "base/glob.h"
#include "base/memory.h"
#include "config/min_replicas.h"
#include "redis/command/acl/changes.h"
#include "redis/command/acl/sentinel_password.h"
#include "redis/command/server/admin.h"

enum {
    GET_MAX = 512, /* names and patterns in one CONFIG GET: each is compared
                    * with all directives, and with those before it */
    SET_MAX = SETTING_COUNT, /* a reload changes all in one CONFIG SET */
};

static void
show_pair(struct cmd_call *call, struct bytes name, enum setting id)
{
    struct buf *value = &call->env->scratch;

    value->used = 0;
    if (id != SETTING_SAVE || !call->env->shared->log_facts.cannot_save)
        settings_show(call->env->shared->settings, id, value);
    reply_bulk(call->reply, name);
    reply_bulk(call->reply, buf_bytes(value));
}

/* The password in force may have been set at another node. Only its hash is
 * known here, which kula-ctl compares. No pattern matches this name. */
static bool
show_sentinel_hash(struct cmd_call *call, uint32_t at)
{
    const struct cmd_shared *shared = call->env->shared;
    char hash[USER_HASH_BYTES];

    if (!cmd_arg_is(call, at, "sentinel-requirepass-sha256")) return false;
    sentinel_password_hash(shared, hash);
    reply_bulk(call->reply, call->args[at]);
    reply_bulk(call->reply, sentinel_password_is(shared, BYTES_LIT(""))
                                ? BYTES_LIT("")
                                : bytes_of(hash, sizeof(hash)));
    return true;
}

static bool
is_pattern(struct bytes text)
{
    size_t i;

    for (i = 0; i < text.size; i++) {
        if (strchr("*?[", text.data[i]) != NULL) return true;
    }
    return false;
}

static bool
any_matches(const struct cmd_call *call, const char *name)
{
    uint32_t at;

    for (at = 2; at < call->arg_count; at++) {
        if (is_pattern(call->args[at]) &&
            glob_match(call->args[at], bytes_str(name), true)) {
            return true;
        }
    }
    return false;
}

/* True if an earlier argument has named the same directive the same way. */
static bool
is_repeated(const struct cmd_call *call, uint32_t at)
{
    uint32_t i;

    for (i = 2; i < at; i++) {
        struct admin_text other = admin_quote(call->args[i]);
        char *c;

        for (c = other.text; *c != '\0'; c++) {
            if (*c >= 'A' && *c <= 'Z') *c = (char)(*c | 0x20);
        }
        if (bytes_is_nocase(call->args[at], other.text)) return true;
    }
    return false;
}

/* All names that match a pattern: a directive's own and its older one. */
static int64_t
show_matching(struct cmd_call *call, enum setting id)
{
    const char *names[2] = {settings_name(id), settings_alias(id)};
    int64_t pairs = 0;
    uint32_t i;

    if (!settings_is_listed(call->env->shared->settings, id, false)) return 0;
    for (i = 0; i < 2; i++) {
        if (names[i] == NULL || !any_matches(call, names[i])) continue;
        show_pair(call, bytes_str(names[i]), id);
        pairs++;
    }
    return pairs;
}

/* CONFIG GET parameter [parameter ...] */
void
admin_config_get(struct cmd_call *call)
{
    const struct settings *settings = call->env->shared->settings;
    bool has_pattern = false;
    int64_t pairs = 0;
    size_t place;
    uint32_t at;
    int id;

    if (call->arg_count - 2 > GET_MAX) {
        reply_error(call->reply, "ERR too many parameters at once");
        return;
    }
    place = reply_defer(call->reply);
    for (at = 2; at < call->arg_count; at++) {
        struct admin_text name = admin_quote(call->args[at]);

        if (is_pattern(call->args[at])) {
            has_pattern = true;
            continue;
        }
        id = settings_find(call->args[at]);
        if (is_repeated(call, at)) continue;
        pairs += show_sentinel_hash(call, at);
        if (id < 0) continue;
        if (!settings_is_listed(settings, (enum setting)id, true)) continue;
        if (any_matches(call, name.text)) continue; /* comes below */
        show_pair(call, call->args[at], (enum setting)id);
        pairs++;
    }
    for (id = 0; has_pattern && id < SETTING_COUNT; id++) {
        pairs += show_matching(call, (enum setting)id);
    }
    reply_set_map(call->reply, place, pairs);
}

static void
set_failed(struct cmd_call *call, struct config_failure *failure,
           enum setting id, const char *name, const char *why)
{
    failure->id = (int)id;
    buf_must_printf(&failure->why, "%s", why);
    reply_errorf(call->reply,
                 "ERR CONFIG SET failed (possibly related to argument '%s') - "
                 "%s",
                 name, why);
}

/* The name that a client means, as the directive has it. */
static const char *
proper_name(struct bytes name, enum setting id)
{
    const char *alias = settings_alias(id);

    return alias != NULL && bytes_is_nocase(name, alias) ? alias
                                                         : settings_name(id);
}

/* Why the directive of argument `at` can't be changed by this client. */
static const char *
why_not(const struct cmd_call *call, uint32_t at, enum setting id,
        const enum setting *before, uint32_t count)
{
    const char *name = proper_name(call->args[at], id);
    uint32_t i;

    if (settings_is_immutable(id)) return "can't set immutable config";
    if (settings_is_protected(id) &&
        !admin_is_allowed(call, SETTING_ENABLE_PROTECTED_CONFIGS)) {
        return "can't set protected config";
    }
    for (i = 0; i < count; i++) {
        /* its older name beside its own is no duplicate: the later one wins */
        if (before[i] == id && proper_name(call->args[2 + 2 * i], id) == name) {
            return "duplicate parameter";
        }
    }
    if (id == SETTING_PINNED_DATABASES && call->arg_count > 4)
        return "it must be set by itself";
    if (count == SET_MAX) return "too many parameters at once";
    return NULL;
}

/* Finds the directives of all pairs; an error reply and false if one is
 * unknown, can't be changed now, or comes twice. */
static bool
find_changes(struct cmd_call *call, enum setting ids[SET_MAX], uint32_t *count,
             struct config_failure *failure)
{
    const char *why;
    uint32_t at;

    for (at = 2; at < call->arg_count; at += 2) {
        int id = settings_find(call->args[at]);

        if (id < 0) {
            reply_errorf(call->reply,
                         "ERR Unknown option or number of arguments for "
                         "CONFIG SET - '%s'",
                         admin_quote(call->args[at]).text);
            return false;
        }
        why = why_not(call, at, (enum setting)id, ids, *count);
        if (why != NULL) {
            set_failed(call, failure, (enum setting)id,
                       admin_quote(call->args[at]).text, why);
            return false;
        }
        ids[(*count)++] = (enum setting)id;
    }
    return true;
}

/* Return true if an earlier directive of the command stands for this one. */
static bool
is_covered(const enum setting *ids, uint32_t index)
{
    uint32_t i;

    for (i = 0; i < index && settings_is_tls(ids[index]); i++)
        if (settings_is_tls(ids[i])) return true;
    return false;
}

/* Set all directives before asking the host, because some are valid only
 * together. Return NULL, or the error and the index of its directive. */
static const char *
set_all(struct cmd_call *call, const enum setting *ids, uint32_t count,
        uint32_t *failed, char why[SETTING_WHY_BYTES])
{
    struct cmd_shared *shared = call->env->shared;

    for (*failed = 0; *failed < count; ++*failed) {
        if (settings_set(shared->settings, ids[*failed],
                         &call->args[3 + 2 * *failed], 1, why) != ERR_OK)
            return why;
    }
    for (*failed = 0; *failed < count; ++*failed) {
        const char *error =
            is_covered(ids, *failed)
                ? NULL
                : shared->host->config_refused(call, ids[*failed]);

        if (error == NULL && (ids[*failed] == SETTING_WRITE_QUORUM ||
                              ids[*failed] == SETTING_MIN_REPLICAS_TO_WRITE))
            error = min_replicas_check(shared->settings);
        if (error != NULL) return error;
    }
    return NULL;
}

static void
announce_all(struct cmd_call *call, const enum setting *ids, uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++) {
        if (!is_covered(ids, i))
            call->env->shared->host->config_changed(call, ids[i]);
    }
}

/* Return the command's value for a directive, or NULL. */
static const struct bytes *
find_value(const struct cmd_call *call, const enum setting *ids, uint32_t count,
           enum setting id)
{
    while (count-- > 0)
        if (ids[count] == id) return &call->args[3 + 2 * count];
    return NULL;
}

/* All of it, or nothing: there may be no log to be had. */
static void
apply(struct cmd_call *call, const struct settings_backup *backup,
      const enum setting *ids, uint32_t count,
      struct bytes old_sentinel_password, struct config_failure *failure)
{
    struct cmd_shared *shared = call->env->shared;
    /* Removing the save rules turns off a log that they had implied. */
    bool wants_log = find_value(call, ids, count, SETTING_APPENDONLY) != NULL &&
                     settings_int(shared->settings, SETTING_APPENDONLY) != 0;
    const struct bytes *password =
        find_value(call, ids, count, SETTING_REQUIREPASS);
    const struct bytes *sentinel_password =
        find_value(call, ids, count, SETTING_SENTINEL_REQUIREPASS);
    struct cmd_call announcer = *call;

    /* A reply can wait for only one thing, and a new password matters most. */
    if (password != NULL && password->size > 0) announcer.is_in_exec = true;
    announce_all(&announcer, ids, count);
    if (!wants_log || settings_int(shared->settings, SETTING_APPENDONLY) != 0) {
        if (sentinel_password != NULL)
            sentinel_password_share(&announcer, old_sentinel_password,
                                    *sentinel_password);
        if (password != NULL)
            changes_set_requirepass(call, *password);
        else
            reply_ok(call->reply);
        return;
    }
    settings_restore(shared->settings, backup);
    announce_all(call, ids, count);
    set_failed(call, failure, SETTING_APPENDONLY, "appendonly",
               "Unable to turn on AOF. Check server logs.");
}

void
config_cmd_set(struct cmd_call *call, struct config_failure *failure)
{
    struct cmd_shared *shared = call->env->shared;
    struct settings_backup *backup;
    enum setting ids[SET_MAX] = {0};
    char why[SETTING_WHY_BYTES] = "";
    uint32_t count = 0, i;
    const char *error;
    char *sentinel_password;

    if (call->arg_count % 2 != 0) {
        admin_syntax_error(call);
        return;
    }
    if (!find_changes(call, ids, &count, failure)) return;
    if (ids[0] == SETTING_PINNED_DATABASES) {
        shared->host->pin(call, call->args[3]);
        return;
    }
    backup = settings_backup(shared->settings, ids, count);
    sentinel_password =
        settings_text(shared->settings, SETTING_SENTINEL_REQUIREPASS);
    error = set_all(call, ids, count, &i, why);
    if (error == NULL) {
        apply(call, backup, ids, count, bytes_str(sentinel_password), failure);
    } else {
        settings_restore(shared->settings, backup);
        set_failed(call, failure, ids[i],
                   proper_name(call->args[2 + 2 * i], ids[i]), error);
    }
    settings_forget(backup);
    mem_free(sentinel_password);
}

/* CONFIG SET parameter value [parameter value ...] */
void
admin_config_set(struct cmd_call *call)
{
    struct config_failure failure = {0};

    config_cmd_set(call, &failure);
    buf_deinit(&failure.why);
}

/* CONFIG REWRITE */
void
admin_config_rewrite(struct cmd_call *call)
{
    const char *error = call->env->shared->host->config_rewrite(call);

    if (error != NULL) {
        reply_errorf(call->reply, "ERR %s", error);
    } else {
        reply_ok(call->reply);
    }
}

static void
reset_counter(_Atomic uint64_t *counter)
{
    atomic_store_explicit(counter, 0, memory_order_relaxed);
}

/* All but those that say how things are now. */
static void
reset_metrics(struct metrics *metrics)
{
#define RESET_METRIC(name)                                                     \
    if (strncmp(#name, "clients_", 8) != 0 &&                                  \
        strcmp(#name, "client_buffers_bytes") != 0 &&                          \
        strcmp(#name, "turns") != 0) {                                         \
        reset_counter(&metrics->name);                                         \
    }
    METRICS(RESET_METRIC)
#undef RESET_METRIC
}

/* CONFIG RESETSTAT. Another worker that counts in this very moment may win:
 * its counter then goes on from the old figure. */
void
admin_config_resetstat(struct cmd_call *call)
{
    struct cmd_shared *shared = call->env->shared;
    uint32_t i, j;

    for (i = 0; i < shared->worker_count; i++) {
        struct cmd_env *env = &shared->envs[i];

        reset_metrics(&env->metrics);
        error_stats_reset(&env->errors);
        for (j = 0; j < cmd_count(); j++) {
            struct cmd_stats *stats = &env->stats[j];
            struct histogram *latency =
                atomic_load_explicit(&stats->latency, memory_order_acquire);

            reset_counter(&stats->calls);
            reset_counter(&stats->failed);
            reset_counter(&stats->rejected);
            reset_counter(&stats->ticks);
            if (latency != NULL) histogram_reset(latency);
        }
    }
    store_stats_reset(call->store);
    reset_counter(&shared->primary_expired);
    reset_counter(&shared->primary_evicted);
    usage_reset_slots(&shared->usage);
    atomic_store_explicit(&shared->stats_reset_ms, call->wall_ms,
                          memory_order_relaxed);
    reply_ok(call->reply);
}
