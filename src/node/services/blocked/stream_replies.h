/*
 * stream_replies.h - join the replies of a stream command's attempts, in the
 * order of its keys.
 */
#ifndef NODE_SERVICES_BLOCKED_STREAM_REPLIES_H
#define NODE_SERVICES_BLOCKED_STREAM_REPLIES_H

#include "node/services/blocked/listings.h"
#include "redis/command/saved_call.h"

struct stream_replies {
    struct buf text;   /* each stream's name and entries */
    struct buf pieces; /* where those are, and of which key */
    uint32_t count;    /* of streams */
};

void stream_replies_deinit(struct stream_replies *replies);
/* Keep the reply of an attempt on the keys of `group`. Return false without
 * memory, or if the reply is malformed. */
bool stream_replies_add(struct stream_replies *replies,
                        const struct saved_call *command,
                        const struct listing_group *group, struct bytes reply);
/* The count must not be 0. */
void stream_replies_join(struct stream_replies *replies, struct reply *reply);

#endif
