/*
 * writer.h - encode the items of one value.
 *
 * A value is a type byte, a head that ends with a count, and a body. The body
 * grows as items arrive, and its owner may write it out at any time. The count
 * is known only at the end.
 */
#ifndef STORAGE_RDB_WRITER_H
#define STORAGE_RDB_WRITER_H

#include "storage/rdb/stream_writer.h"

enum rdb_dialect {
    RDB_FOR_REDIS,  /* Redis 7.0; 7.4 for field expiry, 8.8 for stream extras */
    RDB_FOR_VALKEY, /* Valkey 9 for field expiry; no stream extras */
    RDB_FOR_KULA,   /* also keeps the active times of consumers */
};

/* Zero it and set `dialect`, `is_padded` and `body.compresses`. It can be
 * reused. */
struct rdb_writer {
    enum rdb_dialect dialect;
    bool is_padded;           /* see struct listpack */
    bool omits_stream_extras; /* see struct stream_writer */
    bool has_boundary_word;   /* known after KEY_END */
    struct rdb_output body;
    enum value_type value_type;
    uint8_t type; /* enum rdb_type */
    uint32_t
        version; /* the oldest whose servers read it, at least Redis 7.0's */
    uint64_t count;
    struct stream_writer stream;
};

/* Write for this server. `version` is 100 * major + minor, or 0 for the latest.
 */
void rdb_writer_set_target(struct rdb_writer *writer, bool is_valkey,
                           int64_t version);
void rdb_writer_deinit(struct rdb_writer *writer);
/* An rdb_visitor. KEY starts a value and KEY_END completes it. Returns false
 * without memory. */
bool rdb_writer_add(void *writer, const struct rdb_item *item);

/* With `is_wide`, the head's size does not depend on the count. */
void rdb_writer_head(const struct rdb_writer *writer, bool is_wide,
                     struct rdb_output *out);
/* Turn a completed value into a DUMP payload, which is valid until the next
 * KEY. Returns no bytes without memory. */
struct bytes rdb_writer_payload(struct rdb_writer *writer);

#endif
