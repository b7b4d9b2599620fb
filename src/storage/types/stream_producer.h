/*
 * stream_producer.h - the messages that idempotent producers have added to a
 * stream, so that XADD IDMP can recognise a repetition.
 *
 * stream.h has the stored format. A message is remembered for `duration_s`
 * after the time in its entry's ID, even if the entry is deleted. Expired
 * messages are ignored at once, and removed by later additions.
 */
#ifndef STORAGE_TYPES_STREAM_PRODUCER_H
#define STORAGE_TYPES_STREAM_PRODUCER_H

#include "storage/types/stream_group.h"

enum {
    STREAM_DURATION_DEFAULT_S = 100,
    STREAM_DURATION_MAX_S = 86400,
    STREAM_MESSAGES_DEFAULT = 100,
    STREAM_MESSAGES_MAX = 10000,
};

struct stream_producers {
    uint32_t duration_s, max_messages; /* for each producer */
    uint64_t added, duplicates;
};

#define STREAM_PRODUCERS_DEFAULT                                               \
    ((struct stream_producers){STREAM_DURATION_DEFAULT_S,                      \
                               STREAM_MESSAGES_DEFAULT, 0, 0})

/* Both names must be within STREAM_NAME_MAX. */
struct stream_message {
    struct bytes producer, name;
    struct stream_id id;
};

/* Return false, and leave `producers` unchanged, if they were never saved. */
bool stream_producers_find(const struct stream *stream,
                           struct stream_producers *producers);
void stream_producers_save(struct stream *stream,
                           const struct stream_producers *producers);

/* Set the ID of a message that has not expired, or return false. */
bool stream_message_find(const struct stream *stream,
                         const struct stream_producers *producers,
                         int64_t wall_ms, struct stream_message *message);
/* Replaces an earlier message with the same names. */
void stream_message_add(struct stream *stream,
                        const struct stream_message *message);
/* Enforce the limits for one producer, and remove a few expired messages of
 * others. Call it after each addition. */
void stream_messages_prune(struct stream *stream,
                           const struct stream_producers *producers,
                           struct bytes producer, int64_t wall_ms);
void stream_messages_clear(struct stream *stream);

/* All messages, by producer and then by ID. */
struct stream_span stream_messages(const struct stream *stream);
bool stream_message_next(const struct stream *stream, struct stream_span *span,
                         struct stream_message *message);
/* Count the messages that have not expired, and their producers. */
uint64_t stream_messages_count(const struct stream *stream,
                               const struct stream_producers *producers,
                               int64_t wall_ms, uint64_t *producer_count);

#endif
