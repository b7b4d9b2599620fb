/*
 * SUBSCRIBE, PUBLISH, PUBSUB and their variants.
 *
 * They all run on the client's node, because every node knows the ring's
 * subscriptions. Shard channels are only a separate name space.
 */
#include "redis/command/pubsub.h"

#include "base/glob.h"
#include "redis/command/data.h"
#include "redis/command/families.h"
#include "redis/command/outbox.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/cluster/cluster.h"
#include "redis/command/subscriber.h"

static enum topic_kind
kind_of(const struct cmd_spec *spec)
{
    static const struct {
        const char *start;
        enum topic_kind kind;
    } kinds[] = {
        {"psub", TOPIC_PATTERN},       {"pun", TOPIC_PATTERN},
        {"ssub", TOPIC_SHARD},         {"sun", TOPIC_SHARD},
        {"pubsub|shard", TOPIC_SHARD},
    };
    size_t i;

    for (i = 0; i < ARRAY_LEN(kinds); i++) {
        if (strncmp(spec->name, kinds[i].start, strlen(kinds[i].start)) == 0)
            return kinds[i].kind;
    }
    return TOPIC_CHANNEL;
}

/* ---- subscribing ---- */

/* The count follows, once the subscription has changed. */
static void
begin_confirmation(struct cmd_call *call, const struct bytes *name)
{
    reply_push(call->reply, 3);
    reply_bulk_str(call->reply, call->spec->name);
    if (name != NULL) {
        reply_bulk(call->reply, *name);
    } else {
        reply_null(call->reply);
    }
}

static void
reply_count(struct cmd_call *call, enum topic_kind kind)
{
    const struct client *client = call->client;

    reply_int(call->reply,
              kind == TOPIC_SHARD
                  ? subscriber_count(client, TOPIC_SHARD)
                  : (int64_t)subscriber_count(client, TOPIC_CHANNEL) +
                        subscriber_count(client, TOPIC_PATTERN));
}

static void
push_result(void *reply, struct bytes channel, struct bytes payload)
{
    reply_push(reply, 3);
    reply_bulk_str(reply, "message");
    reply_bulk(reply, channel);
    reply_bulk(reply, payload);
}

static void
run_subscribe(struct cmd_call *call)
{
    enum topic_kind kind = kind_of(call->spec);
    uint32_t at;

    if (!cmd_has_connection(call)) return;
    if (kind == TOPIC_SHARD && call->is_in_exec) {
        reply_error(call->reply,
                    "ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
        return;
    }
    for (at = 1; at < call->arg_count; at++) {
        uint32_t before = subscriber_count(call->client, TOPIC_CHANNEL);

        if (!subscriber_add(call->env, call->client, kind, call->args[at])) {
            reply_error(call->reply,
                        "OOM this node has no memory for more subscriptions");
            break;
        }
        begin_confirmation(call, &call->args[at]);
        reply_count(call, kind);
        /* A push would break the array of an EXEC. */
        if (subscriber_count(call->client, TOPIC_CHANNEL) > before &&
            !call->is_in_exec)
            hub_visit_results(call->env->shared->hub, &call->client->in_hub,
                              call->args[at], push_result, call->reply);
    }
    call->env->shared->host->confirm(call);
}

static void
unsubscribe(struct cmd_call *call, enum topic_kind kind,
            const struct bytes *name, struct interest *interest)
{
    begin_confirmation(call, name);
    if (interest != NULL) subscriber_remove(call->env, call->client, interest);
    reply_count(call, kind);
}

static void
unsubscribe_all(struct cmd_call *call, enum topic_kind kind,
                struct topic_holder *holder)
{
    struct dlist *link, *next;

    if (holder->counts[kind] == 0) unsubscribe(call, kind, NULL, NULL);
    DLIST_FOR_SAFE(link, next, &holder->interests) {
        struct interest *interest = INTEREST_IN_HOLDER(link);

        if (interest->topic->kind == kind)
            unsubscribe(call, kind, &interest->topic->name, interest);
    }
}

static void
run_unsubscribe(struct cmd_call *call)
{
    const struct topics *topics = call->env->topics;
    enum topic_kind kind = kind_of(call->spec);
    struct topic_holder *holder;
    uint32_t at;

    if (!cmd_has_connection(call)) return;
    holder = &subscriber_of(call->env, call->client)->topics;
    if (call->arg_count == 1) unsubscribe_all(call, kind, holder);
    for (at = 1; at < call->arg_count; at++) {
        const struct topic *topic = topics_find(topics, kind, call->args[at]);

        unsubscribe(call, kind, &call->args[at],
                    topics_interest(topics, topic, holder));
    }
    call->env->shared->host->confirm(call);
}

bool
pubsub_changes_subscriptions(const struct cmd_spec *spec)
{
    return spec != NULL &&
           (spec->run == run_subscribe || spec->run == run_unsubscribe);
}

bool
pubsub_allows(const struct cmd_spec *spec)
{
    return pubsub_changes_subscriptions(spec) || spec->run == admin_ping ||
           spec->run == admin_quit || spec->run == admin_reset;
}

/* ---- publishing ---- */

static void
publish(struct cmd_call *call, enum topic_kind kind)
{
    const struct cmd_shared *shared = call->env->shared;
    struct item message = {.type = ITEM_MESSAGE,
                           .tag = (uint8_t)kind,
                           .name = call->args[1],
                           .data = call->args[2]};
    struct hub_sent sent;

    if (!call->is_in_exec) {
        sent = hub_publish(shared->hub, kind, message.name, message.data);
        subscriber_note_sent(call->env, call->client, sent.receipt);
        if (UNLIKELY(sent.is_congested)) shared->host->throttle(call);
    } else if (UNLIKELY(atomic_load(&shared->passes_on))) {
        /* This script has used no key, or it would be running at a peer. */
        reply_error(call->reply, PUBSUB_LOADING_ERROR);
        return;
    } else {
        sent.receivers = hub_receivers(shared->hub, kind, message.name);
        if (call->is_result && kind == TOPIC_CHANNEL &&
            cmd_has_level(shared, FEATURE_LEVEL_13))
            message.tag = MESSAGE_RESULT;
        if (!outbox_add(call, &message)) {
            data_no_memory(call);
            return;
        }
    }
    reply_int(call->reply, (int64_t)sent.receivers);
}

static void
run_publish(struct cmd_call *call)
{
    publish(call, TOPIC_CHANNEL);
}

static void
run_spublish(struct cmd_call *call)
{
    publish(call, TOPIC_SHARD);
}

bool
pubsub_publishes(const struct cmd_spec *spec, enum topic_kind *kind)
{
    *kind = spec->run == run_spublish ? TOPIC_SHARD : TOPIC_CHANNEL;
    return spec->run == run_publish || spec->run == run_spublish;
}

/* ---- PUBSUB: a cluster client adds up the replies of all nodes ---- */

struct listing {
    struct cmd_call *call;
    int64_t count;
};

static void
list_channel(void *self, struct bytes name)
{
    struct listing *listing = self;
    struct cmd_call *call = listing->call;

    if (call->arg_count == 3 && !glob_match(call->args[2], name, false)) return;
    reply_bulk(call->reply, name);
    listing->count++;
}

static void
run_channels(struct cmd_call *call)
{
    struct listing listing = {call, 0};
    size_t place = reply_defer(call->reply);

    if (call->arg_count > 3) {
        admin_usage_error(call);
        return;
    }
    (void)hub_list(call->env->shared->hub, kind_of(call->spec),
                   cluster_is_client(call), list_channel, &listing);
    reply_set_array(call->reply, place, listing.count);
}

/* A client that also knows this node as a replica must count it once. */
static void
reply_share(struct cmd_call *call, uint64_t count)
{
    reply_int(call->reply, cluster_is_at_replica(call) ? 0 : (int64_t)count);
}

static void
run_numsub(struct cmd_call *call)
{
    enum topic_kind kind = kind_of(call->spec);
    uint32_t at;

    reply_array(call->reply, 2 * ((int64_t)call->arg_count - 2));
    for (at = 2; at < call->arg_count; at++) {
        reply_bulk(call->reply, call->args[at]);
        reply_share(call,
                    hub_subscribers(call->env->shared->hub, kind,
                                    call->args[at], cluster_is_client(call)));
    }
}

static void
run_numpat(struct cmd_call *call)
{
    reply_share(call, hub_list(call->env->shared->hub, TOPIC_PATTERN,
                               cluster_is_client(call), NULL, NULL));
}

enum {
    PUBSUB_FLAGS = CMD_PUBSUB | CMD_LOADING | CMD_STALE,
    SUBSCRIBE_FLAGS = PUBSUB_FLAGS | CMD_NOSCRIPT,
    PUBLISH_FLAGS = PUBSUB_FLAGS | CMD_FAST | CMD_MAY_REPLICATE,
};

/* clang-format off */
const struct cmd_spec cmd_pubsub_table[] = {
    {.name = "subscribe", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = SUBSCRIBE_FLAGS,
     .run = run_subscribe, .acl = "pubsub slow", .since = "2.0.0",
     .complexity = "O(1) per channel",
     .summary = "Starts receiving the messages of channels.",
     .syntax = "channel [channel ...]"},
    {.name = "psubscribe", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = SUBSCRIBE_FLAGS,
     .run = run_subscribe, .acl = "pubsub slow", .since = "2.0.0",
     .complexity = "O(1) per pattern",
     .summary = "Starts receiving the messages of channels that match.",
     .syntax = "pattern [pattern ...]"},
    {.name = "ssubscribe", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = SUBSCRIBE_FLAGS,
     .key_first = 1, .key_last = -1, .key_step = 1, .key_spec = "not_key",
     .run = run_subscribe, .acl = "pubsub slow", .since = "7.0.0",
     .complexity = "O(1) per channel",
     .summary = "Starts receiving the messages of shard channels.",
     .syntax = "shardchannel [shardchannel ...]"},
    {.name = "unsubscribe", .group = "pubsub",
     .args_min = 1, .args_max = CMD_ARGS_ANY, .flags = SUBSCRIBE_FLAGS,
     .run = run_unsubscribe, .acl = "pubsub slow", .since = "2.0.0",
     .complexity = "O(1) per channel",
     .summary = "Ends the subscriptions to some or all channels.",
     .syntax = "[channel [channel ...]]"},
    {.name = "punsubscribe", .group = "pubsub",
     .args_min = 1, .args_max = CMD_ARGS_ANY, .flags = SUBSCRIBE_FLAGS,
     .run = run_unsubscribe, .acl = "pubsub slow", .since = "2.0.0",
     .complexity = "O(1) per pattern",
     .summary = "Ends the subscriptions to some or all patterns.",
     .syntax = "[pattern [pattern ...]]"},
    {.name = "sunsubscribe", .group = "pubsub",
     .args_min = 1, .args_max = CMD_ARGS_ANY, .flags = SUBSCRIBE_FLAGS,
     .key_first = 1, .key_last = -1, .key_step = 1, .key_spec = "not_key",
     .run = run_unsubscribe, .acl = "pubsub slow", .since = "7.0.0",
     .complexity = "O(1) per channel",
     .summary = "Ends the subscriptions to some or all shard channels.",
     .syntax = "[shardchannel [shardchannel ...]]"},
    {.name = "publish", .group = "pubsub",
     .args_min = 3, .args_max = 3, .flags = PUBLISH_FLAGS,
     .run = run_publish, .acl = "pubsub fast", .since = "2.0.0",
     .complexity = "O(N + M) with N receivers and M patterns",
     .summary = "Sends a message to a channel's subscribers on all nodes.",
     .syntax = "channel message"},
    {.name = "spublish", .group = "pubsub",
     .args_min = 3, .args_max = 3, .flags = PUBLISH_FLAGS,
     .key_first = 1, .key_last = 1, .key_step = 1, .key_spec = "not_key",
     .run = run_spublish, .acl = "pubsub fast", .since = "7.0.0",
     .complexity = "O(N) with N receivers",
     .summary = "Sends a message to a shard channel's subscribers.",
     .syntax = "shardchannel message"},
    {.name = "pubsub", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = CMD_SUBCOMMANDS,
     .run = admin_container, .acl = "slow", .since = "2.8.0",
     .complexity = "Depends on subcommand.",
     .summary = "Inspects the subscriptions of the whole ring."},
    {.name = "pubsub|channels", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = PUBSUB_FLAGS,
     .run = run_channels, .acl = "pubsub slow", .since = "2.8.0",
     .complexity = "O(N) with N channels",
     .summary = "Lists the channels that have subscribers.",
     .syntax = "[pattern]"},
    {.name = "pubsub|shardchannels", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = PUBSUB_FLAGS,
     .run = run_channels, .acl = "pubsub slow", .since = "7.0.0",
     .complexity = "O(N) with N shard channels",
     .summary = "Lists the shard channels that have subscribers.",
     .syntax = "[pattern]"},
    {.name = "pubsub|numsub", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = PUBSUB_FLAGS,
     .run = run_numsub, .acl = "pubsub slow", .since = "2.8.0",
     .complexity = "O(1) per channel",
     .summary = "Counts the subscribers of channels, without patterns.",
     .syntax = "[channel [channel ...]]"},
    {.name = "pubsub|shardnumsub", .group = "pubsub",
     .args_min = 2, .args_max = CMD_ARGS_ANY, .flags = PUBSUB_FLAGS,
     .run = run_numsub, .acl = "pubsub slow", .since = "7.0.0",
     .complexity = "O(1) per channel",
     .summary = "Counts the subscribers of shard channels.",
     .syntax = "[shardchannel [shardchannel ...]]"},
    {.name = "pubsub|numpat", .group = "pubsub",
     .args_min = 2, .args_max = 2, .flags = PUBSUB_FLAGS,
     .run = run_numpat, .acl = "pubsub slow", .since = "2.8.0",
     .complexity = "O(N) with N patterns",
     .summary = "Counts the distinct patterns that have subscribers."},
    {.name = "pubsub|help", .group = "pubsub",
     .args_min = 2, .args_max = 2, .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help, .acl = "slow", .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = NULL},
};
/* clang-format on */
