/*
 * item.h - RDB data as a sequence of small items, independent of encodings.
 *
 *     file     (AUX | LIBRARY | SKIPPED | key)...
 *     key      KEY value KEY_END
 *     value    STRING | MODULE | ELEMENT... | ENTRY... STREAM group...
 * [producers] group    GROUP (CONSUMER PENDING...)... producers    MESSAGE...
 * PRODUCERS
 */
#ifndef STORAGE_RDB_ITEM_H
#define STORAGE_RDB_ITEM_H

#include "storage/types/stream_producer.h"

enum rdb_item_kind {
    RDB_KEY,
    RDB_STRING,
    RDB_MODULE, /* a document's JSON text, or a Bloom filter's dump */
    RDB_ELEMENT,
    RDB_ENTRY,
    RDB_STREAM,
    RDB_GROUP,
    RDB_CONSUMER,
    RDB_PENDING,
    RDB_MESSAGE,
    RDB_PRODUCERS,
    RDB_KEY_END,
    RDB_LIBRARY,
    RDB_AUX,
    RDB_SKIPPED,
};

/* Its name stays valid until KEY_END has been visited. */
struct rdb_key {
    struct bytes name;
    uint64_t db;
    int64_t expire_ms; /* Unix milliseconds; 0: never */
    enum value_type type;
    bool has_field_expiry;  /* if false, no element has an expiry time */
    bool has_stream_extras; /* if false, no released entries or producers */
};

struct rdb_entry {
    struct stream_id id;
    struct stream_words fields;
};

struct rdb_stream {
    struct stream_id last_id, max_deleted_id;
    uint64_t entries_added;
};

/* Data that Kula has no type for. */
struct rdb_skipped {
    const struct rdb_key *key; /* NULL: it belongs to no key */
    const char *what;
};

/* Other bytes are valid only during the visit. Handles are not used. */
struct rdb_item {
    enum rdb_item_kind kind;
    union {
        struct rdb_key key;     /* KEY */
        struct bytes text;      /* STRING, MODULE; LIBRARY: its code */
        struct element element; /* ELEMENT; AUX: name and value */
        struct rdb_entry entry;
        struct rdb_stream stream;
        struct stream_group group;
        struct stream_consumer consumer;
        struct stream_pending pending;
        struct stream_message message;
        struct stream_producers producers;
        struct rdb_skipped skipped;
    };
};

/* Return true if a value of this type is one MODULE item. */
static inline bool
rdb_is_module_type(enum value_type type)
{
    return type == TYPE_JSON || type == TYPE_BLOOM;
}

/* Return false to stop. */
typedef bool rdb_visitor(void *context, const struct rdb_item *item);

/* Estimate the encoded size of a part of a value. */
size_t rdb_item_bytes(const struct rdb_item *item);

#endif
