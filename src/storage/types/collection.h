/*
 * collection.h - read and change the elements of a collection.
 *
 * Every type that is replicated by change set is a collection of elements:
 *
 *   type    addressed by   order                    element fields
 *   hash    name           unspecified              name, value, expire_ms
 *   set     name           unspecified              name
 *   zset    name           score, then name         name, score
 *   list    rank           position                 value
 *   stream  name           name, as memcmp() sorts  name, value
 *
 * A JSON document is stored like a list, and a Bloom filter like a stream.
 *
 * A rank is a zero-based position in that order. Every type can be read by
 * rank in O(log n). Small hashes and sets keep insertion order.
 *
 * Changes do not return errors. After a failed allocation the collection
 * ignores further changes, and the transaction rolls back.
 */
#ifndef STORAGE_TYPES_COLLECTION_H
#define STORAGE_TYPES_COLLECTION_H

#include "base/bytes.h"
#include "storage/object/value_type.h"

struct collection;
struct tree_cursor;

#define FIELD_EXPIRY_MAX_MS ((INT64_C(1) << 46) - 1)

/* The bytes of a returned element are valid until its collection changes.
 * Those of an argument must not point into the collection being changed. */
struct element {
    struct bytes name, value;
    double score;
    int64_t expire_ms; /* Unix milliseconds; 0: never */
};

enum value_type collection_type(const struct collection *collection);
/* Expired hash fields are neither counted nor returned. */
uint64_t collection_count(const struct collection *collection);
/* Count those that it still holds too. If there are any, access by rank takes
 * time in proportion to the distance from the nearer end. */
uint64_t collection_stored_count(const struct collection *collection);
/* Approximate size of all names and values. */
uint64_t collection_payload_bytes(const struct collection *collection);
bool collection_has_failed(const struct collection *collection);
/* Return true if the elements are packed into one small array. */
bool collection_is_small(const struct collection *collection);
/* The contents of TYPE_BYTES. */
struct bytes collection_bytes(const struct collection *collection);

/* Return false if there is no such element. */
bool collection_find(const struct collection *collection, struct bytes name,
                     struct element *out);
bool collection_at(const struct collection *collection, uint64_t rank,
                   struct element *out);
/* Read a position below collection_stored_count(), always in O(log n). Return
 * false if it holds an expired field. */
bool collection_stored_at(const struct collection *collection,
                          uint64_t position, struct element *out);

enum collection_key { BY_SCORE, BY_NAME, BY_SCORE_AND_NAME };

/* Count the elements of a sorted set or stream that sort before `bound`, and
 * with `or_equal` those equal to it. BY_NAME assumes that names rise
 * with ranks. */
uint64_t collection_rank(const struct collection *collection,
                         enum collection_key key, const struct element *bound,
                         bool or_equal);

/* Return false to stop. Must not change the collection being visited. */
typedef bool element_visitor(void *context, const struct element *element);

/* Visit up to `count` elements, starting at `rank`. */
void collection_walk(const struct collection *collection, uint64_t rank,
                     uint64_t count, bool is_reverse, element_visitor *visit,
                     void *context);
/* Visit about `count` elements of a hash, set or sorted set, with SCAN's
 * guarantees. Return the next cursor, which is valid on every owner. */
uint64_t collection_scan(const struct collection *collection, uint64_t cursor,
                         uint64_t count, element_visitor *visit, void *context);

enum put_outcome { PUT_ADDED, PUT_CHANGED, PUT_SAME };

/* Add or replace the element of that name. */
enum put_outcome collection_put(struct collection *collection,
                                const struct element *element);
/* Return true if the element existed. */
bool collection_remove(struct collection *collection, struct bytes name);
/* For every type. The range must exist. */
void collection_remove_range(struct collection *collection, uint64_t rank,
                             uint64_t count);

/* For lists. Inserting at collection_count() appends. */
void collection_insert(struct collection *collection, uint64_t rank,
                       struct bytes value);
void collection_set(struct collection *collection, uint64_t rank,
                    struct bytes value);
/* Overwrite part of a value, extending it with zeros as needed. The change set
 * holds only the new bytes. For lists, streams, and TYPE_BYTES at rank 0. */
void collection_patch(struct collection *collection, uint64_t rank,
                      uint32_t offset, struct bytes bytes);
/* The same for an element that has just been found in the tree. */
void collection_patch_at(struct collection *collection,
                         struct tree_cursor *cursor, uint32_t offset,
                         struct bytes bytes);

void collection_set_expiry(struct collection *collection, int64_t expire_ms);
/* As collection_put(), for a hash field that keeps its value. */
void collection_renew(struct collection *collection,
                      const struct element *field);
/* Remove up to `most` expired hash fields. */
void collection_remove_expired(struct collection *collection, uint64_t most);
/* Give an empty replacement the elements and expiry time of `from`, in O(1). */
void collection_copy(struct collection *to, const struct collection *from);

#endif
