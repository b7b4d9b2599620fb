/*
 * stream_group.h - a stream's consumer groups, consumers and pending entries.
 *
 * stream.h has the stored format. The structures here are decoded copies: a
 * change takes effect when it is saved. A name that was read from the stream is
 * valid until the collection changes, so a record that is to be saved must have
 * been looked up by name.
 */
#ifndef STORAGE_TYPES_STREAM_GROUP_H
#define STORAGE_TYPES_STREAM_GROUP_H

#include "storage/types/stream.h"

enum { STREAM_COUNT_UNKNOWN = -1 };

struct stream_group {
    struct bytes name;
    uint32_t handle;
    struct stream_id last_id;
    int64_t entries_read; /* or STREAM_COUNT_UNKNOWN */
};

struct stream_consumer {
    struct bytes name;
    uint32_t handle, group;
    int64_t seen_ms, active_ms; /* active_ms is -1 before the first delivery */
    bool is_nobody; /* in rdb/: it stands for the group's released entries */
};

/* An entry that was delivered and is not acknowledged. */
struct stream_pending {
    struct stream_id id;
    uint32_t group, consumer;
    int64_t delivery_ms, delivery_count;
};

static inline bool
stream_pending_is_released(const struct stream_pending *pending)
{
    return pending->consumer == pending->group;
}

/* ---- groups ---- */

bool stream_group_find(const struct stream *stream, struct bytes name,
                       struct stream_group *group);
/* Set the handle and save. The name must be new and within STREAM_NAME_MAX. */
void stream_group_create(struct stream *stream, struct stream_group *group);
void stream_group_save(struct stream *stream, const struct stream_group *group);
void stream_group_destroy(struct stream *stream,
                          const struct stream_group *group);
struct stream_span stream_groups(const struct stream *stream);
bool stream_group_next(const struct stream *stream, struct stream_span *span,
                       struct stream_group *group);

/* Move the group's position past delivered entries. Does not save. */
void stream_group_advance(const struct stream *stream,
                          struct stream_group *group,
                          const struct stream_id *ids, uint32_t count);
/* Count the undelivered entries. Return false if deletions make it unknown. */
bool stream_group_lag(const struct stream *stream,
                      const struct stream_group *group, int64_t *lag);

/* ---- consumers ---- */

bool stream_consumer_find(const struct stream *stream, uint32_t group,
                          struct bytes name, struct stream_consumer *consumer);
/* Find the consumer, or create it and return true. The name must be within
 * STREAM_NAME_MAX. */
bool stream_consumer_open(struct stream *stream, uint32_t group,
                          struct bytes name, int64_t wall_ms,
                          struct stream_consumer *consumer);
void stream_consumer_save(struct stream *stream,
                          const struct stream_consumer *consumer);
/* Return the number of pending entries that went with it. */
uint64_t stream_consumer_delete(struct stream *stream,
                                const struct stream_consumer *consumer);
struct bytes stream_consumer_name(const struct stream *stream, uint32_t handle);
struct stream_span stream_consumers(const struct stream *stream,
                                    uint32_t group);
bool stream_consumer_next(const struct stream *stream, struct stream_span *span,
                          struct stream_consumer *consumer);

/* ---- pending entries ---- */

bool stream_pending_find(const struct stream *stream, uint32_t group,
                         struct stream_id id, struct stream_pending *pending);
/* `previous` is the consumer that had the entry, or 0 if it was not pending. */
void stream_pending_save(struct stream *stream,
                         const struct stream_pending *pending,
                         uint32_t previous);
void stream_pending_remove(struct stream *stream,
                           const struct stream_pending *pending);
/* Save the entry without an owner, as the next one for XREADGROUP CLAIM after
 * those that were released earlier. */
void stream_pending_release(struct stream *stream,
                            struct stream_pending *pending);
/* Select the pending entries of a group or of a consumer, from an ID on. With
 * a group's handle, the second selects its released entries. */
struct stream_span stream_pending_of_group(const struct stream *stream,
                                           uint32_t group,
                                           struct stream_id from);
struct stream_span stream_pending_of_consumer(const struct stream *stream,
                                              uint32_t consumer,
                                              struct stream_id from);
bool stream_pending_next(const struct stream *stream, uint32_t group,
                         struct stream_span *span,
                         struct stream_pending *pending);

/* ---- the idle index ---- */

/* It orders a group's pending entries by their last delivery. A group has one
 * only once it needs it, because it adds a record to each pending entry. */
bool stream_idle_exists(const struct stream *stream, uint32_t group);
/* Build the index unless it exists. */
void stream_idle_create(struct stream *stream, uint32_t group);
/* Select the entries that were delivered up to that time, oldest first. */
struct stream_span stream_idle_through(const struct stream *stream,
                                       uint32_t group, int64_t delivery_ms);
bool stream_idle_next(const struct stream *stream, uint32_t group,
                      struct stream_span *span, struct stream_pending *pending);
/* Take a pending entry out of the index until it is saved again. */
void stream_idle_remove(struct stream *stream,
                        const struct stream_pending *pending);

#endif
