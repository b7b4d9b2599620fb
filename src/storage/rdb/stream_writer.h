/*
 * stream_writer.h - encode the items of a stream, for writer.h.
 */
#ifndef STORAGE_RDB_STREAM_WRITER_H
#define STORAGE_RDB_STREAM_WRITER_H

#include "storage/rdb/compact.h"
#include "storage/rdb/item.h"

/* Zeroed memory is an empty stream. */
struct stream_writer {
    bool has_active_times;
    /* Without it, producers are left out, and released entries belong to the
     * consumer with the empty name. */
    bool has_extras;
    uint64_t node_count, length;
    struct stream_id first_id;
    struct rdb_stream metadata;
    /* the open node */
    struct stream_id base;
    uint32_t entry_count, name_count;
    struct listpack head, entries;
    struct rdb_output names; /* of its first entry, each after a u32 size */
    /* the groups, the last of which is open */
    uint64_t group_count, consumer_count, owned_count;
    struct rdb_output groups, consumers, owned;
    struct rdb_output pending; /* struct stream_pending */
    /* the entries that end the open group: see has_extras */
    bool is_ownerless, has_nameless;
    struct stream_consumer nameless;
    uint64_t ownerless_count;
    struct rdb_output ownerless;
    /* the producers, the last of which is open */
    struct stream_producers limits;
    uint64_t producer_count, message_count;
    struct rdb_output producers, producer, messages;
};

/* Full nodes are appended to `out`. */
void stream_writer_add(struct stream_writer *writer,
                       const struct rdb_item *item, struct rdb_output *out);
/* Append the last node, the metadata and the groups. node_count is then final.
 */
void stream_writer_finish(struct stream_writer *writer, struct rdb_output *out);
/* Leaves it zeroed. */
void stream_writer_deinit(struct stream_writer *writer);

#endif
