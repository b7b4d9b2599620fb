#include "redis/command/tracking.h"

#include "base/memory.h"
#include "redis/command/data.h"
#include "redis/command/server/admin.h"
#include "redis/command/subscriber.h"
#include "redis/command/txn/multi.h"
#include "redis/command/txn/multi_inside.h"

#include <stdlib.h>

enum { FIRST_OPTION = 3, PREFIXES_PER_CLIENT = 4096, FEW_ARGS = 16 };

struct request {
    uint32_t flags; /* enum tracking_flag */
    uint64_t redirect;
    struct bytes *prefixes; /* owned */
    uint32_t prefix_count;
};

static uint32_t
flags_of(const struct client *client)
{
    return client->subscriber != NULL ? client->subscriber->tracking : 0;
}

int64_t
tracking_redirect(const struct client *client)
{
    return client->flags & CLIENT_TRACKING
               ? (int64_t)client->subscriber->redirect
               : -1;
}

/* ---- CLIENT TRACKING ---- */

static bool
parse_redirect(struct cmd_call *call, uint32_t at, struct request *request)
{
    struct item probe = {
        .type = ITEM_NOTICE, .tag = NOTICE_ATTACH, .number = call->client->id};
    int64_t id;

    if (request->redirect != 0) {
        reply_error(call->reply,
                    "ERR A client can only redirect to a single other client");
        return false;
    }
    if (!cmd_int_arg(call, at, &id)) return false;
    request->redirect = probe.client = (uint64_t)id;
    if (id > 0 && hub_notify(call->env->shared->hub, &probe)) return true;
    reply_error(call->reply,
                "ERR The client ID you want redirect to does not exist");
    return false;
}

static uint32_t
flag_named(struct bytes word)
{
    if (bytes_is_nocase(word, "bcast")) return TRACKING_BCAST;
    if (bytes_is_nocase(word, "optin")) return TRACKING_OPTIN;
    if (bytes_is_nocase(word, "optout")) return TRACKING_OPTOUT;
    return bytes_is_nocase(word, "noloop") ? TRACKING_NOLOOP : 0;
}

static bool
parse_options(struct cmd_call *call, struct request *request)
{
    uint32_t at;

    for (at = FIRST_OPTION; at < call->arg_count; at++) {
        bool has_value = at + 1 < call->arg_count;
        uint32_t flag = flag_named(call->args[at]);

        if (flag != 0) {
            request->flags |= flag;
        } else if (has_value && cmd_arg_is(call, at, "redirect")) {
            if (!parse_redirect(call, ++at, request)) return false;
        } else if (has_value && cmd_arg_is(call, at, "prefix")) {
            request->prefixes[request->prefix_count++] = call->args[++at];
        } else {
            admin_syntax_error(call);
            return false;
        }
    }
    return true;
}

static const char *
mode_error(const struct cmd_call *call, const struct request *request)
{
    const uint32_t opt = TRACKING_OPTIN | TRACKING_OPTOUT;
    const struct client *client = call->client;
    uint32_t old = flags_of(client), asked = request->flags;

    if (!(asked & TRACKING_BCAST) && request->prefix_count > 0)
        return "ERR PREFIX option requires BCAST mode to be enabled";
    if ((client->flags & CLIENT_TRACKING) && ((old ^ asked) & TRACKING_BCAST)) {
        return "ERR You can't switch BCAST mode on/off before disabling "
               "tracking for this client, and then re-enabling it with a "
               "different mode.";
    }
    if ((asked & TRACKING_BCAST) && (asked & opt))
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    if ((asked & opt) == opt)
        return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    if (((old | asked) & opt) == opt) {
        return "ERR You can't switch OPTIN/OPTOUT mode before disabling "
               "tracking for this client, and then re-enabling it with a "
               "different mode.";
    }
    if (request->prefix_count + subscriber_count(client, TOPIC_PREFIX) >
        PREFIXES_PER_CLIENT)
        return "ERR a client can track at most 4096 prefixes";
    return NULL;
}

static int
compare_starts(struct bytes a, struct bytes b)
{
    size_t size = min_u64(a.size, b.size);

    return size > 0 ? memcmp(a.data, b.data, size) : 0;
}

static int
compare_prefixes(const void *one, const void *other)
{
    const struct bytes *a = one, *b = other;

    return bytes_compare(*a, *b);
}

/* Return the client's prefixes, sorted, in memory that the caller frees. */
static struct bytes *
own_prefixes(const struct client *client, uint32_t *count)
{
    struct bytes *prefixes = mem_must_array(
        NULL, subscriber_count(client, TOPIC_PREFIX) + 1, sizeof(*prefixes));
    struct dlist *link;

    *count = 0;
    if (client->subscriber == NULL) return prefixes;
    DLIST_FOR(link, &client->subscriber->topics.interests) {
        const struct topic *topic = INTEREST_IN_HOLDER(link)->topic;

        if (topic->kind == TOPIC_PREFIX) prefixes[(*count)++] = topic->name;
    }
    qsort(prefixes, *count, sizeof(*prefixes), compare_prefixes);
    return prefixes;
}

/* Reply with an error and return true if the prefix overlaps any other. */
static bool
overlaps(struct cmd_call *call, struct bytes prefix, const struct bytes *others,
         uint32_t count, const char *which)
{
    uint32_t i;

    for (i = 0; i < count; i++) {
        if (compare_starts(prefix, others[i]) != 0) continue;
        reply_errorf(call->reply,
                     "ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes "
                     "for a single client must not overlap.",
                     admin_quote(prefix).text, which,
                     admin_quote(others[i]).text);
        return true;
    }
    return false;
}

static bool
check_prefixes(struct cmd_call *call, const struct request *request)
{
    const struct bytes *asked = request->prefixes;
    uint32_t count, i;
    struct bytes *old = own_prefixes(call->client, &count);

    for (i = 0; i < request->prefix_count; i++) {
        if (overlaps(call, asked[i], old, count, "an existing") ||
            overlaps(call, asked[i], asked + i + 1,
                     request->prefix_count - i - 1, "another provided"))
            break;
    }
    mem_free(old);
    return i == request->prefix_count;
}

static void
start(struct cmd_call *call, struct request *request)
{
    enum topic_kind kind =
        request->flags & TRACKING_BCAST ? TOPIC_PREFIX : TOPIC_ANY_KEY;
    struct subscriber *subscriber = subscriber_of(call->env, call->client);
    bool was_on = (call->client->flags & CLIENT_TRACKING) != 0;
    const char *error = mode_error(call, request);
    uint32_t i;

    if (error != NULL) {
        reply_error(call->reply, error);
        return;
    }
    if (!check_prefixes(call, request)) return;
    if (request->prefix_count == 0)
        request->prefixes[request->prefix_count++] = BYTES_LIT("");
    for (i = 0; i < request->prefix_count; i++) {
        if (subscriber_add(call->env, call->client, kind, request->prefixes[i]))
            continue;
        if (!was_on) subscriber_stop_tracking(call->env, call->client);
        data_no_memory(call);
        return;
    }
    subscriber->tracking = request->flags;
    subscriber->redirect = request->redirect;
    atomic_store(&subscriber->reader->skips_own,
                 (request->flags & TRACKING_NOLOOP) != 0);
    reply_ok(call->reply);
    call->env->shared->host->confirm(call);
    if (!was_on) {
        subscriber->tracking_since =
            call->client->flags & CLIENT_CONFIRMING ? subscriber->ticket : 0;
    }
}

void
tracking_switch(struct cmd_call *call)
{
    struct request request = {0};

    if (!cmd_has_connection(call)) return;
    request.prefixes = mem_try(call->arg_count * sizeof(*request.prefixes));
    if (request.prefixes == NULL) {
        data_no_memory(call);
    } else if (!parse_options(call, &request)) {
        /* it has replied */
    } else if (cmd_arg_is(call, 2, "on")) {
        start(call, &request);
    } else if (cmd_arg_is(call, 2, "off")) {
        subscriber_stop_tracking(call->env, call->client);
        reply_ok(call->reply);
    } else {
        admin_syntax_error(call);
    }
    mem_free(request.prefixes);
}

/* ---- CLIENT CACHING, GETREDIR, TRACKINGINFO ---- */

void
tracking_caching(struct cmd_call *call)
{
    struct client *client = call->client;
    bool is_yes = cmd_arg_is(call, 2, "yes");

    if (!(client->flags & CLIENT_TRACKING)) {
        reply_error(call->reply,
                    "ERR CLIENT CACHING can be called only when the client is "
                    "in tracking mode with OPTIN or OPTOUT mode enabled");
    } else if (!is_yes && !cmd_arg_is(call, 2, "no")) {
        admin_syntax_error(call);
    } else if (flags_of(client) & (is_yes ? TRACKING_OPTIN : TRACKING_OPTOUT)) {
        client->subscriber->caching_for = client->commands + 1;
        reply_ok(call->reply);
    } else {
        reply_errorf(call->reply,
                     "ERR CLIENT CACHING %s is only valid when tracking is "
                     "enabled in %s mode.",
                     is_yes ? "YES" : "NO", is_yes ? "OPTIN" : "OPTOUT");
    }
}

void
tracking_getredir(struct cmd_call *call)
{
    reply_int(call->reply, tracking_redirect(call->client));
}

static void
reply_flags(struct cmd_call *call)
{
    static const struct {
        const char *name;
        uint32_t flag;
        bool needs_caching;
    } names[] = {
        {"bcast", TRACKING_BCAST, false},
        {"optin", TRACKING_OPTIN, false},
        {"caching-yes", TRACKING_OPTIN, true},
        {"optout", TRACKING_OPTOUT, false},
        {"caching-no", TRACKING_OPTOUT, true},
        {"noloop", TRACKING_NOLOOP, false},
        {"broken_redirect", TRACKING_BROKEN, false},
    };
    const struct client *client = call->client;
    size_t place = reply_defer(call->reply), i;
    int64_t count = 1;

    reply_bulk_str(call->reply, client->flags & CLIENT_TRACKING ? "on" : "off");
    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (!(flags_of(client) & names[i].flag) ||
            (names[i].needs_caching &&
             client->subscriber->caching_for < client->commands))
            continue;
        reply_bulk_str(call->reply, names[i].name);
        count++;
    }
    reply_set_set(call->reply, place, count);
}

void
tracking_info(struct cmd_call *call)
{
    uint32_t count, i;
    struct bytes *prefixes = own_prefixes(call->client, &count);

    reply_map(call->reply, 3);
    reply_bulk_str(call->reply, "flags");
    reply_flags(call);
    admin_pair_int(call->reply, "redirect", tracking_redirect(call->client));
    reply_bulk_str(call->reply, "prefixes");
    reply_array(call->reply, count);
    for (i = 0; i < count; i++)
        reply_bulk(call->reply, prefixes[i]);
    mem_free(prefixes);
}

/* ---- reads ---- */

/* A script is taken to read the keys that it declares. */
static void
track_keys(struct cmd_call *call, const struct cmd_spec *spec,
           const struct bytes *args, uint32_t arg_count, bool is_opted)
{
    const struct cmd_shared *shared = call->env->shared;
    struct subscriber *subscriber = call->client->subscriber;
    uint32_t few[FEW_ARGS], *at = few;
    int32_t count, i;

    if (!(spec->flags & (CMD_READONLY | CMD_NESTS)) ||
        spec->key_shape == CMD_KEYS_NONE ||
        (subscriber->tracking & (is_opted ? TRACKING_OPTOUT : TRACKING_OPTIN)))
        return;
    if (arg_count > FEW_ARGS) at = mem_must_array(NULL, arg_count, sizeof(*at));
    count = cmd_keys(spec, args, arg_count, at);
    for (i = 0; i < count; i++) {
        hub_track(shared->hub, subscriber->reader, args[at[i]],
                  (uint64_t)settings_int(shared->settings,
                                         SETTING_TRACKING_TABLE_MAX_KEYS));
    }
    if (at != few) mem_free(at);
}

/* CLIENT CACHING covers the next command, or the rest of a transaction. */
void
tracking_note_command(struct cmd_call *call)
{
    struct client *client = call->client;
    struct subscriber *subscriber = client->subscriber;
    const struct cmd_spec *spec = call->spec;
    bool is_opted = subscriber->caching_for >= client->commands;
    bool is_in_multi = (client->flags & CLIENT_MULTI) != 0;
    uint32_t i;

    if (subscriber->tracking & TRACKING_BCAST) return;
    if (is_in_multi && spec->run == multi_exec) {
        for (i = 0; i < client->multi->count; i++) {
            const struct queued *queued = &client->multi->queue[i];

            is_opted |= queued->spec->run == tracking_caching;
            track_keys(call, queued->spec, queued->args, queued->arg_count,
                       is_opted);
        }
    } else if (!is_in_multi && spec->key_shape != CMD_KEYS_NONE) {
        track_keys(call, spec, call->args, call->arg_count, is_opted);
    } else if (is_opted && strcmp(spec->name, "discard") != 0 &&
               (is_in_multi || strcmp(spec->name, "multi") == 0 ||
                spec->run == tracking_info)) {
        subscriber->caching_for = client->commands + 1;
    }
}
