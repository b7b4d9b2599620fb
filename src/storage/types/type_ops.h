/*
 * type_ops.h - what differs between the types of collections.
 *
 * These functions only maintain the trees. Recording, merging and encoding are
 * the same for all types and build on them. A function that runs out of memory
 * sets has_failed.
 */
#ifndef STORAGE_TYPES_TYPE_OPS_H
#define STORAGE_TYPES_TYPE_OPS_H

#include "storage/types/layout.h"

enum { ELEMENT_BYTES_MAX = 512 * 1024 * 1024 };

/* A member is NULL if the type has no such operation. */
struct type_ops {
    /* Decode an entry of collection->elements. */
    void (*decode)(const struct collection *collection, struct bytes entry,
                   struct element *out);
    /* Also finds expired hash fields. */
    bool (*find)(const struct collection *collection, struct bytes name,
                 struct element *out);
    enum put_outcome (*put)(struct collection *collection,
                            const struct element *element);
    bool (*remove)(struct collection *collection, struct bytes name);
    /* For types whose ranks are the same on every owner. */
    void (*remove_range)(struct collection *collection, uint64_t rank,
                         uint64_t count);
    void (*patch)(struct collection *collection, uint64_t rank, uint32_t offset,
                  struct bytes bytes);
    uint64_t (*rank)(const struct collection *collection,
                     enum collection_key key, const struct element *bound,
                     bool or_equal);
};

extern const struct type_ops hash_ops, set_ops, sorted_set_ops, list_ops,
    stream_ops, byte_string_ops;

static inline const struct type_ops *
type_ops_of(const struct collection *collection)
{
    switch (collection->type) {
    case TYPE_HASH: return &hash_ops;
    case TYPE_SET: return &set_ops;
    case TYPE_ZSET: return &sorted_set_ops;
    case TYPE_LIST:
    case TYPE_JSON: return &list_ops;
    case TYPE_STREAM:
    case TYPE_BLOOM: return &stream_ops;
    default: return &byte_string_ops;
    }
}

/* Count the hash fields that expired before `now_ms`. */
uint64_t hash_expired_count(const struct collection *collection,
                            int64_t now_ms);
/* Free up to `most` of those fields, but not the hash's last field. This is not
 * a write: it records nothing and leaves no mark. Return their number. */
uint64_t hash_purge_expired(struct collection *collection, int64_t now_ms,
                            uint64_t most);
/* Return the name of the field that expires first. One must exist. */
struct bytes hash_first_expiring(const struct collection *collection);
/* Return the earliest expiry time from `from_ms` on, or 0 if there is none. */
int64_t hash_next_expiry_ms(const struct collection *collection,
                            int64_t from_ms);
/* Return the time at which the last field expires, or 0 if one never does. */
int64_t hash_last_expiry_ms(const struct collection *collection);

/* Skip whole pages of zeros from *offset on, and return the bytes up to the
 * next such page or to `end`. *offset becomes their start. */
struct bytes byte_string_next_run(const struct blob *blob, size_t *offset,
                                  size_t end);
/* A snapshot has just been taken, for undo. Let patches log the bytes that they
 * replace, instead of copying the string. Return the log, or NULL if there are
 * other snapshots. The string's slot must stay locked until the end. */
struct buf *byte_string_begin_undo(struct blob *blob);
/* Free the log, after reverting its patches if `reverts`. */
void byte_string_end_undo(struct blob *blob, struct buf *log, bool reverts);

void sequence_patch(struct collection *collection, struct tree_cursor *cursor,
                    uint32_t offset, struct bytes bytes);
void list_insert(struct collection *collection, uint64_t rank,
                 struct bytes value);
void list_set(struct collection *collection, uint64_t rank, struct bytes value);

#endif
