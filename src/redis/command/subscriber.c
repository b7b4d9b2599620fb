#include "redis/command/subscriber.h"

#include "base/memory.h"

struct subscriber *
subscriber_of(struct cmd_env *env, struct client *client)
{
    struct subscriber *subscriber = client->subscriber;

    if (subscriber != NULL) return subscriber;
    subscriber = client->subscriber = mem_must_zero(sizeof(*subscriber));
    subscriber->client = client;
    subscriber->reader = hub_reader_new(&client->in_hub);
    holder_init(&subscriber->topics, false);
    dlist_init(&subscriber->in_confirming);
    dlist_init(&subscriber->in_stale);
    dlist_append(&env->subscribers, &subscriber->in_env);
    return subscriber;
}

void
subscriber_free(struct cmd_env *env, struct client *client)
{
    if (client->subscriber == NULL) return;
    (void)subscriber_reset(env, client);
    dlist_remove(&client->subscriber->in_env);
    dlist_remove(&client->subscriber->in_confirming);
    hub_reader_free(env->shared->hub, client->subscriber->reader);
    mem_free(client->subscriber);
    client->subscriber = NULL;
}

uint32_t
subscriber_count(const struct client *client, enum topic_kind kind)
{
    return client->subscriber != NULL ? client->subscriber->topics.counts[kind]
                                      : 0;
}

static void
set_flag(struct client *client, uint32_t flag, bool is_on,
         _Atomic uint64_t *gauge)
{
    if (is_on == ((client->flags & flag) != 0)) return;
    client->flags ^= flag;
    metric_add(gauge, is_on ? 1 : UINT64_MAX);
}

static void
update_flags(struct cmd_env *env, struct client *client)
{
    const uint32_t *counts = client->subscriber->topics.counts;

    set_flag(client, CLIENT_SUBSCRIBED,
             counts[TOPIC_CHANNEL] || counts[TOPIC_PATTERN] ||
                 counts[TOPIC_SHARD],
             &env->metrics.clients_subscribed);
    set_flag(client, CLIENT_TRACKING,
             counts[TOPIC_PREFIX] || counts[TOPIC_ANY_KEY],
             &env->metrics.clients_tracking);
}

bool
subscriber_add(struct cmd_env *env, struct client *client, enum topic_kind kind,
               struct bytes name)
{
    struct interest *interest = topics_add(env->topics, kind, name,
                                           &subscriber_of(env, client)->topics);

    if (interest == NULL) return false;
    if (interest->count == 0)
        interest->mark =
            hub_subscribe(env->shared->hub, env->worker, kind, name);
    if (interest->mark == 0) {
        topics_remove(env->topics, interest);
        return false;
    }
    interest->count = 1;
    update_flags(env, client);
    return true;
}

void
subscriber_remove(struct cmd_env *env, struct client *client,
                  struct interest *interest)
{
    if (interest->topic->kind == TOPIC_CHANNEL)
        hub_leave_results(env->shared->hub, &client->in_hub,
                          interest->topic->name);
    hub_unsubscribe(env->shared->hub, env->worker, interest->topic->kind,
                    interest->topic->name);
    topics_remove(env->topics, interest);
    update_flags(env, client);
}

static void
remove_from(struct cmd_env *env, struct client *client, enum topic_kind first)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &client->subscriber->topics.interests) {
        if (INTEREST_IN_HOLDER(link)->topic->kind >= first)
            subscriber_remove(env, client, INTEREST_IN_HOLDER(link));
    }
}

void
subscriber_stop_tracking(struct cmd_env *env, struct client *client)
{
    struct subscriber *subscriber = client->subscriber;

    if (!(client->flags & CLIENT_TRACKING)) return;
    remove_from(env, client, TOPIC_PREFIX);
    hub_reader_free(env->shared->hub, subscriber->reader);
    subscriber->reader = hub_reader_new(&client->in_hub);
    dlist_remove(&subscriber->in_stale);
    subscriber->tracking = 0;
    subscriber->redirect = subscriber->caching_for = 0;
}

bool
subscriber_reset(struct cmd_env *env, struct client *client)
{
    if (!(client->flags & (CLIENT_SUBSCRIBED | CLIENT_TRACKING))) return false;
    subscriber_stop_tracking(env, client);
    remove_from(env, client, TOPIC_CHANNEL);
    return true;
}

void
subscriber_note_sent(struct cmd_env *env, struct client *client,
                     struct hub_receipt receipt)
{
    struct subscriber *sender;

    if (receipt.peers == 0 || (client->flags & CLIENT_PROXY)) return;
    sender = subscriber_of(env, client);
    sender->receipt.serial = receipt.serial;
    sender->receipt.peers |= receipt.peers;
    /* If this node died after its reply, nobody would know of a loss. */
    if (sender->wait == HUB_WAIT_NONE) sender->wait = HUB_WAIT_PROMPT;
}
