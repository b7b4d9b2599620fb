/*
 * item.h - the unit of outboxes, worker queues and feeds between nodes.
 *
 *     u32 size of the rest | u8 type | u8 tag | varint number | varint client |
 *     bytes topic | bytes name | data
 *
 * Unused fields are zero or empty. A reader ignores types that it does not
 * expect.
 */
#ifndef REDIS_PUBSUB_ITEM_H
#define REDIS_PUBSUB_ITEM_H

#include "base/buf.h"
#include "redis/pubsub/topics.h"

/* The numbers are part of the bus format. */
enum item_type {
    /* tag: TOPIC_CHANNEL, TOPIC_SHARD or MESSAGE_RESULT; name: channel; data:
     * payload. From a lane, it has the fields of ITEM_TENURE too. */
    ITEM_MESSAGE = 1,
    /* tag: database; number: class; name: key; data: the event's name */
    ITEM_EVENT = 2,
    ITEM_INVALIDATE = 3, /* tag: database, unused by clients; name: key */
    /* tag: enum flush_cause. In a queue, it is for the clients whose tracking
     * began with a ticket from `client` to `number`. If a feed has failed or
     * opened, data: its node's number, as a little-endian u32. */
    ITEM_FLUSH = 4,
    /* tag: enum topic_kind; name; number: the node's subscribers, or 0;
     * client: the echo of late.c */
    ITEM_INTEREST = 5,
    ITEM_SYNC = 6, /* number: a ticket, to be acknowledged */
    /* For `client`, from the tracking client `number`. tag: enum notice_kind */
    ITEM_NOTICE = 7,
    ITEM_SETTING = 8, /* data: a line of the ring-wide settings */
    /* A message or invalidation for a topic's subscribers on one worker.
     * tag: enum topic_kind; topic; name; data; client: who changed the key */
    ITEM_MATCH = 9,
    /* client: a generation; number: a tenure in it. Messages of earlier
     * primaries are dropped from now on. In a divided ring from level 13,
     * topic: the index of the tenure's set, as a little-endian u16. */
    ITEM_TENURE = 10,
    /* tag: enum topic_kind; name: a topic whose messages were discarded. In a
     * queue, it is for the subscriptions with a ticket from `client` to
     * `number`. */
    ITEM_LOSS = 11,
    /* A message may never come. number: enum gap_cause; tag: enum topic_kind,
     * with a name, or enum gap_scope. Release 1.0 skips it. */
    ITEM_GAP = 12,
};

/* Like TOPIC_CHANNEL, from level 13. See "Results" in README. */
enum { MESSAGE_RESULT = 32 };

enum gap_cause {
    GAP_DROPPED = 0, /* name: the message's channel */
    /* The same, but only if a primary has failed. One that lives delivers the
     * message, or reports it as dropped. */
    GAP_INHERITED = 1,
    GAP_LATE = 2, /* name: a topic that the sender has learned of too late */
    /* The sender's last run has ended with a debt. With GAP_ANY_TOPIC, data: a
     * struct channel_filter. */
    GAP_FORMER_RUN = 3,
};

enum gap_scope { GAP_ANY_EVENT = 64, GAP_ANY_TOPIC = 65 };

enum flush_cause {
    FLUSH_COMMAND = 0, /* FLUSHDB or FLUSHALL */
    FLUSH_MISSED = 1,  /* invalidations may have been missed */
    FLUSH_LOST = 2,    /* redirected ones too */
};

enum notice_kind {
    NOTICE_OWN_KEY = 0,  /* name: a key that the client itself tracks */
    NOTICE_KEY = 1,      /* the same, redirected to it */
    NOTICE_FLUSH = 2,    /* a redirected flush */
    NOTICE_ATTACH = 3,   /* a client of another node redirects to it */
    NOTICE_DETACHED = 4, /* its own target, `number`, is gone */
    /* Several redirected keys; data: their names as bus/wire.h's bytes. */
    NOTICE_KEYS = 5,
    /* A tracking client asks whether its target can take more names. That
     * answers only if it can. */
    NOTICE_PROBE = 6,
    NOTICE_READY = 7,
};

struct item {
    uint8_t type, tag;
    uint64_t number, client;
    struct bytes topic, name, data; /* borrowed */
};

enum { ITEM_BYTES_MAX = 1 << 30 };

/* Return the kind of a message's channel. */
static inline enum topic_kind
item_kind(const struct item *message)
{
    return message->tag == MESSAGE_RESULT ? TOPIC_CHANNEL
                                          : (enum topic_kind)message->tag;
}

/* Return false if the item is too large, or without memory. */
bool item_put(struct buf *out, const struct item *item);
/* The same without the bytes of `data`, which the caller sends next. */
bool item_put_head(struct buf *out, const struct item *item);

enum item_result { ITEM_READ, ITEM_INCOMPLETE, ITEM_MALFORMED };

/* Decode the first item and, on success, remove it from `items`. */
enum item_result item_read(struct bytes *items, struct item *item);

#define ITEM_BIT(type) (1u << (type))

/* Of the items from offset `from` on, keep those that pass a test, or whose
 * ITEM_BIT is in `types`. */
void item_select(struct buf *items, size_t from,
                 bool (*passes)(const void *self, const struct item *item),
                 const void *self);
void item_filter(struct buf *items, size_t from, uint32_t types);

#endif
