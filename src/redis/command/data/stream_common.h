/*
 * stream_common.h - arguments and replies that the stream commands share.
 *
 * A function that takes a call replies with an error when it returns false.
 */
#ifndef REDIS_COMMAND_DATA_STREAM_COMMON_H
#define REDIS_COMMAND_DATA_STREAM_COMMON_H

#include "redis/command/collections.h"
#include "storage/types/stream_removal.h"

/* Open the command's only key. It may be absent. */
bool stream_key_read(struct cmd_call *call, struct stream *stream);
bool stream_key_write(struct cmd_call *call, struct stream *stream);
/* Find the group that argument 2 names, for XPENDING and the claims. */
bool stream_arg_group(struct cmd_call *call, const struct stream *stream,
                      struct stream_group *group);
/* Find the group that argument 3 names, for XGROUP and XINFO. */
bool stream_arg_subcommand_group(struct cmd_call *call,
                                 const struct stream *stream,
                                 struct stream_group *group);
/* Check the length of a name that is about to be stored. */
bool stream_arg_name(struct cmd_call *call, uint32_t at);

/* Return true for KEEPREF, DELREF and ACKED. Writes no reply. */
bool stream_is_policy(struct bytes word, enum stream_policy *policy);

/* Return true for "5-1" and "5". Writes no reply. */
bool stream_is_plain_id(struct bytes text, struct stream_id *id);
bool stream_invalid_id(struct cmd_call *call);
bool stream_arg_id(struct cmd_call *call, uint32_t at, struct stream_id *id);
/* Check every argument from `at` on with stream_arg_id(). */
bool stream_arg_ids(struct cmd_call *call, uint32_t at);
/* Parse one end of an interval and make it inclusive. */
bool stream_arg_bound(struct cmd_call *call, uint32_t at, bool is_end,
                      struct stream_id *id);
bool stream_arg_interval(struct cmd_call *call, uint32_t start_at,
                         uint32_t end_at, struct stream_id *first,
                         struct stream_id *last);

void stream_reply_id(struct reply *reply, struct stream_id id);
void stream_reply_entry(struct reply *reply, const struct stream_entry *entry);
/* The same for XREADGROUP CLAIM, which adds these two figures. */
void stream_reply_delivery(struct reply *reply,
                           const struct stream_entry *entry, int64_t idle_ms,
                           int64_t delivery_count);
/* Reply with the name of its consumer, which is empty if it has none. */
void stream_reply_owner(struct reply *reply, const struct stream *stream,
                        const struct stream_pending *pending);
/* Reply with an array of up to `limit` entries; 0 means all. */
void stream_reply_entries(struct reply *reply, struct stream_cursor *cursor,
                          uint64_t limit);

/* Return the time since `then_ms`, or 0 if another node's clock was ahead. */
int64_t stream_idle_ms(const struct cmd_call *call, int64_t then_ms);

#endif
