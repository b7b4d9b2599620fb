#include "redis/pubsub/topics.h"

#include "base/memory.h"

void
topics_init(struct topics *topics, const struct hash_key *key)
{
    size_t i;

    *topics = (struct topics){.key = key};
    for (i = 0; i < TOPIC_KINDS; i++)
        dlist_init(&topics->kinds[i]);
}

void
holder_init(struct topic_holder *holder, bool is_remote)
{
    *holder = (struct topic_holder){.is_remote = is_remote};
    dlist_init(&holder->interests);
}

static uint64_t
name_hash(const struct topics *topics, enum topic_kind kind, struct bytes name)
{
    return hash_bytes(topics->key, name) + kind;
}

static uint64_t
pair_hash(const struct topic *topic, const struct topic_holder *holder)
{
    return hash_mix(topic->by_name.hash, (uintptr_t)holder);
}

struct topic *
topics_find(const struct topics *topics, enum topic_kind kind,
            struct bytes name)
{
    struct hash_link *link;

    if (topics->topic_counts[kind] == 0) return NULL;
    link = hash_index_first(&topics->names, name_hash(topics, kind, name));
    for (; link != NULL; link = hash_index_next(link)) {
        struct topic *topic = CONTAINER_OF(link, struct topic, by_name);

        if (topic->kind == kind && bytes_equal(topic->name, name)) return topic;
    }
    return NULL;
}

struct interest *
topics_interest(const struct topics *topics, const struct topic *topic,
                const struct topic_holder *holder)
{
    struct hash_link *link;

    if (topic == NULL) return NULL;
    link = hash_index_first(&topics->pairs, pair_hash(topic, holder));
    for (; link != NULL; link = hash_index_next(link)) {
        struct interest *one = CONTAINER_OF(link, struct interest, by_pair);

        if (one->topic == topic && one->holder == holder) return one;
    }
    return NULL;
}

static struct topic *
add_topic(struct topics *topics, enum topic_kind kind, struct bytes name)
{
    struct topic *topic = mem_try(sizeof(*topic) + name.size);

    if (topic == NULL) return NULL;
    if (name.size > 0) memcpy(topic + 1, name.data, name.size);
    topic->kind = kind;
    topic->senders = 0;
    topic->name = bytes_of(topic + 1, name.size);
    dlist_init(&topic->interests);
    dlist_append(&topics->kinds[kind], &topic->in_kind);
    hash_index_add(&topics->names, &topic->by_name,
                   name_hash(topics, kind, name));
    topics->topic_counts[kind]++;
    topics->bytes += sizeof(*topic) + name.size;
    return topic;
}

struct interest *
topics_add(struct topics *topics, enum topic_kind kind, struct bytes name,
           struct topic_holder *holder)
{
    struct topic *topic = topics_find(topics, kind, name);
    struct interest *interest = topics_interest(topics, topic, holder);

    if (interest != NULL) return interest;
    if (topics->bytes + name.size > TOPICS_BYTES_MAX) return NULL;
    interest = mem_try(sizeof(*interest));
    if (interest != NULL && topic == NULL)
        topic = add_topic(topics, kind, name);
    if (interest == NULL || topic == NULL) {
        mem_free(interest);
        return NULL;
    }
    *interest = (struct interest){.topic = topic, .holder = holder};
    dlist_append(&topic->interests, &interest->in_topic);
    dlist_append(&holder->interests, &interest->in_holder);
    hash_index_add(&topics->pairs, &interest->by_pair,
                   pair_hash(topic, holder));
    holder->counts[kind]++;
    topics->interest_counts[kind]++;
    topics->bytes += sizeof(*interest);
    return interest;
}

void
topics_remove(struct topics *topics, struct interest *interest)
{
    struct topic *topic = interest->topic;

    interest->holder->counts[topic->kind]--;
    topics->interest_counts[topic->kind]--;
    topics->bytes -= sizeof(*interest);
    dlist_remove(&interest->in_topic);
    dlist_remove(&interest->in_holder);
    hash_index_remove(&topics->pairs, &interest->by_pair);
    mem_free(interest);
    if (!dlist_is_empty(&topic->interests)) return;
    topics->topic_counts[topic->kind]--;
    topics->bytes -= sizeof(*topic) + topic->name.size;
    dlist_remove(&topic->in_kind);
    hash_index_remove(&topics->names, &topic->by_name);
    mem_free(topic);
}

void
topics_remove_holder(struct topics *topics, struct topic_holder *holder)
{
    struct dlist *link, *next;

    DLIST_FOR_SAFE(link, next, &holder->interests)
        topics_remove(topics, INTEREST_IN_HOLDER(link));
}
