/*
 * pubsub.h - what the gates and sessions need to know of Pub/Sub commands.
 */
#ifndef REDIS_COMMAND_PUBSUB_H
#define REDIS_COMMAND_PUBSUB_H

#include "redis/command/command.h"
#include "redis/pubsub/topics.h"

#define PUBSUB_LOADING_ERROR                                                   \
    "LOADING this node does not know the ring's subscribers yet"

/* Return true for SUBSCRIBE, UNSUBSCRIBE and their variants. Accepts NULL. */
bool pubsub_changes_subscriptions(const struct cmd_spec *spec);
/* Return true for PUBLISH and SPUBLISH, and set the kind of their channel. */
bool pubsub_publishes(const struct cmd_spec *spec, enum topic_kind *kind);
/* Return true if a subscribed RESP2 client may send the command. */
bool pubsub_allows(const struct cmd_spec *spec);

/* Call it before each command of an EXEC runs. It marks a PUBLISH on the name
 * of the last write's first key as a result (pubsub/README). `written` starts
 * as NULL. */
static inline void
pubsub_note_queued(struct cmd_call *call, const struct bytes **written)
{
    const struct cmd_spec *spec = call->spec;

    if ((spec->flags & CMD_WRITE) && spec->key_first == 1) {
        *written = &call->args[1];
    } else if (UNLIKELY(spec->flags & CMD_PUBSUB) && *written != NULL) {
        call->is_result =
            call->arg_count > 1 && bytes_equal(call->args[1], **written);
    }
}

#endif
