/*
 * Each subscriber gets its own events, because each has its own master.
 */
#include "node/services/sentinel/inside.h"

#include "base/glob.h"
#include "base/memory.h"
#include "redis/command/acl/user.h"

/* Lettuce reloads its master and replicas after any message on this channel,
 * whatever master name it has. Redis's own channel begins with a plus. */
#define RELOAD_CHANNEL "failover-end"

static struct bytes
name_of(const struct subscription *subscription)
{
    return bytes_of(subscription->name, subscription->size);
}

static bool
matches(const struct subscription *one, const char *channel)
{
    return one->is_pattern ? glob_match(name_of(one), bytes_str(channel), false)
                           : bytes_equal(name_of(one), bytes_str(channel));
}

static bool
names_patterns(const struct cmd_call *call)
{
    return (call->args[0].data[0] | 0x20) == 'p';
}

static struct subscription *
find(const struct sentinel_client *state, bool is_pattern, struct bytes name)
{
    uint32_t i;

    for (i = 0; i < state->subscription_count; i++) {
        struct subscription *one = &state->subscriptions[i];

        if (one->is_pattern == is_pattern && bytes_equal(name_of(one), name))
            return one;
    }
    return NULL;
}

/* `name` may be NULL. */
static void
confirm(struct cmd_call *call, const char *verb, const struct bytes *name)
{
    reply_push(call->reply, 3);
    reply_bulkf(call->reply, "%s%s", names_patterns(call) ? "p" : "", verb);
    if (name != NULL)
        reply_bulk(call->reply, *name);
    else
        reply_null(call->reply);
    reply_int(call->reply, call->client->sentinel->subscription_count);
}

static bool
add(struct sentinel_client *state, bool is_pattern, struct bytes name)
{
    struct subscription *one;

    if (find(state, is_pattern, name) != NULL) return true;
    if (state->subscription_count == SUBSCRIPTIONS_MAX ||
        name.size > sizeof(one->name))
        return false;
    state->subscriptions =
        mem_must_array(state->subscriptions,
                       (size_t)state->subscription_count + 1, sizeof(*one));
    one = &state->subscriptions[state->subscription_count++];
    one->is_pattern = is_pattern;
    one->size = (uint8_t)name.size;
    if (name.size > 0) memcpy(one->name, name.data, name.size);
    return true;
}

/* A subscription breaks with its node, and may return after the events. Repeat
 * them only for Lettuce. Other clients ask again by themselves, and ioredis
 * would answer each event with a new subscription. */
static void
replay(struct cmd_call *call, struct directory *directory)
{
    const struct settings *settings = call->env->shared->settings;
    struct sentinel_client *state = call->client->sentinel;
    bool is_tls = sentinel_is_tls(settings), is_wanted = false, is_due;
    const struct roster_node *former;

    for (uint32_t i = 0; i < state->subscription_count; i++)
        is_wanted |= matches(&state->subscriptions[i], RELOAD_CHANNEL);
    if (!is_wanted) return;
    lock_take(&directory->lock);
    former = roster_choose(&directory->former, call->client, is_tls);
    if (former != NULL)
        state->master = roster_address(former, call->client, is_tls);
    is_due = former != NULL && !directory->is_changing;
    lock_drop(&directory->lock);
    if (is_due)
        sentinel_publish(call->client, settings, directory, call->reply);
}

void
subscriptions_add(struct cmd_call *call, struct directory *directory)
{
    struct sentinel_client *state = call->client->sentinel;
    bool is_new = state->master.port == 0;
    uint32_t at;

    if (is_new) {
        state->master = masters_address(call->client,
                                        call->env->shared->settings, directory);
    }
    for (at = 1; at < call->arg_count; at++) {
        if (!add(state, names_patterns(call), call->args[at])) {
            reply_errorf(call->reply,
                         "ERR the Sentinel port allows %d subscriptions of at "
                         "most %d bytes each",
                         SUBSCRIPTIONS_MAX, ROSTER_NAME_BYTES);
            return;
        }
        confirm(call, "subscribe", &call->args[at]);
    }
    if (is_new) replay(call, directory);
}

static void
drop(struct cmd_call *call, struct subscription *one)
{
    struct sentinel_client *state = call->client->sentinel;
    const struct subscription dropped = *one;
    const struct bytes name = name_of(&dropped);

    *one = state->subscriptions[--state->subscription_count];
    confirm(call, "unsubscribe", &name);
}

void
subscriptions_remove(struct cmd_call *call, struct directory *directory)
{
    struct sentinel_client *state = call->client->sentinel;
    uint32_t before = state->subscription_count, i;
    bool is_pattern = names_patterns(call);

    (void)directory;
    for (i = 1; i < call->arg_count; i++) {
        struct subscription *one = find(state, is_pattern, call->args[i]);

        if (one != NULL)
            drop(call, one);
        else
            confirm(call, "unsubscribe", &call->args[i]);
    }
    if (call->arg_count > 1) return;
    for (i = before; i-- > 0;) {
        if (state->subscriptions[i].is_pattern == is_pattern)
            drop(call, &state->subscriptions[i]);
    }
    if (state->subscription_count == before) confirm(call, "unsubscribe", NULL);
}

static void
deliver(const struct sentinel_client *state, const char *channel,
        const struct buf *message, struct reply *out)
{
    uint32_t i;

    for (i = 0; i < state->subscription_count; i++) {
        const struct subscription *one = &state->subscriptions[i];

        if (!matches(one, channel)) continue;
        reply_push(out, one->is_pattern ? 4 : 3);
        reply_bulk_str(out, one->is_pattern ? "pmessage" : "message");
        if (one->is_pattern) reply_bulk(out, name_of(one));
        reply_bulk_str(out, channel);
        reply_bulk(out, buf_bytes(message));
    }
}

static void
publish_switch(const struct sentinel_client *state, struct bytes names,
               const struct node_address *now, struct reply *out)
{
    const struct node_address *old =
        state->master.port != 0 ? &state->master : now;
    struct buf message = {0};
    struct bytes name;

    while (ascii_next_word(&names, &name)) {
        /* node-redis misspells +switch-master, but reacts to this. */
        message.used = 0;
        buf_must_printf(&message, "master %.*s %s %u", (int)name.size,
                        name.data, old->host, old->port);
        deliver(state, "+sdown", &message, out);
        message.used = 0;
        buf_must_printf(&message, "%.*s %s %u %s %u", (int)name.size, name.data,
                        old->host, old->port, now->host, now->port);
        deliver(state, "+switch-master", &message, out);
    }
    buf_deinit(&message);
}

void
sentinel_publish(struct client *client, const struct settings *settings,
                 struct directory *directory, struct reply *out)
{
    struct sentinel_client *state = client->sentinel;
    struct node_address now = masters_address(client, settings, directory);
    struct buf names = {0}, message = {0};

    if (now.port == 0) return;
    if (now.port != state->master.port ||
        strcmp(now.host, state->master.host) != 0) {
        masters_names(settings, directory, &names);
        publish_switch(state, buf_bytes(&names), &now, out);
        state->master = now;
    }
    buf_must_printf(&message, "master * %s %u", now.host, now.port);
    deliver(state, RELOAD_CHANNEL, &message, out);
    buf_deinit(&message);
    buf_deinit(&names);
}
