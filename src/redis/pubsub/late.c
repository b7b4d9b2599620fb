/*
 * Find what a subscriber has missed because a sender learned of it late.
 *
 * SUBSCRIBE does not wait for an unreachable node. So each sender keeps the
 * serial of its last message for each channel, in a small hash table. Its data
 * packets carry its present serial, and an ITEM_INTEREST echoes one from before
 * the subscription was confirmed. If the topic has had a message since, the
 * sender answers with GAP_LATE. The subscriber's hub ignores that unless it has
 * confirmed the subscription without this sender.
 *
 * A collision in the table can only disconnect a subscriber needlessly.
 */
#include "redis/pubsub/hub_state.h"

#include "base/hash.h"

static size_t
bucket_of(struct bytes name)
{
    return hash_plain(name) % LATE_BUCKETS;
}

static size_t
head_bucket_of(struct bytes name)
{
    return bucket_of(bytes_of(name.data, LATE_HEAD_BYTES));
}

void
late_note_message(struct hub *hub, struct bytes channel)
{
    struct late_table *table = &hub->late;

    if (dlist_is_empty(&hub->peers)) return;
    if (hub_is_event_channel(channel)) {
        table->event = hub->item_serial;
        return;
    }
    table->any = table->channels[bucket_of(channel)] = hub->item_serial;
    if (channel.size >= LATE_HEAD_BYTES)
        table->heads[head_bucket_of(channel)] = hub->item_serial;
}

/* While nobody is known to subscribe, writes make no events. A node that has
 * just started holds its writes instead; see lanes_admit_events(). */
void
late_note_writes(struct hub *hub, int64_t now_ms)
{
    bool holds_writes =
        hub->is_joining || (now_ms < hub->started_until_ms &&
                            !atomic_load(&hub->signals->is_synced));

    if (hub->leads && !holds_writes && hub_has_events(hub) &&
        (atomic_load(&hub->signals->listening) & ~(uint32_t)HUB_TRACKING) == 0)
        hub->late.event = ++hub->item_serial;
}

/* Return the serial of the last message that may have matched. */
static uint64_t
last_serial(const struct late_table *table, const struct topic *topic)
{
    uint64_t event = hub_may_match_event(topic) ? table->event : 0;
    struct bytes head = hub_literal_head(topic);

    if (topic->kind != TOPIC_PATTERN)
        return max_u64(event, table->channels[bucket_of(topic->name)]);
    return max_u64(event, head.size >= LATE_HEAD_BYTES
                              ? table->heads[head_bucket_of(head)]
                              : table->any);
}

bool
late_has_missed(const struct hub *hub, const struct topic *topic, uint64_t echo)
{
    return topic->kind < TOPIC_PREFIX &&
           last_serial(&hub->late, topic) >= max_u64(echo, 1);
}

uint64_t
late_ticket(const struct hub *hub, const struct hub_peer *peer)
{
    uint64_t confirmed = atomic_load(&hub->signals->confirmed);

    return peer->acked_ticket < confirmed ? confirmed : peer->late_ticket;
}
