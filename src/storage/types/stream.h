/*
 * stream.h - a stream's entries, kept in a collection.
 *
 * This is a stored format. The first byte of an element's name is its kind:
 *
 *   name                     value
 *   0                        last ID | u64 length | u64 entries added |
 *                            u8 entries in the open block |
 *                            greatest deleted ID | u32 last handle |
 *                            [u8 1 if a group has an idle index]
 *   1 | group name           handle | last delivered ID | i64 entries read
 *   2 | group | name         handle | i64 seen ms | i64 active ms
 *   3 | handle               the name of that group or consumer
 *   4 | group | ID           consumer | varint delivery ms | varint deliveries
 * | [varint its turn in the idle index] 5 | consumer | ID        empty; indexes
 * kind 4 by consumer 6 | base ID              a block of entries; see
 * stream_block.h
 *
 * A handle is a 32-bit number that stands for a group or a consumer. IDs and
 * handles are big endian, and other integers are little endian.
 * A pending entry that XNACK has released has its group as its consumer.
 *
 * The records of later features are of kind 5 with the handle 2^32 - 1. So they
 * precede the blocks, and adding one changes the rank of no older record. The
 * rest of their names is:
 *
 *   0 | group                        empty; the group has an idle index
 *   0 | group | delivery ms | turn   a pending ID; both are u64, big endian
 *   1                                u32 duration s | u32 messages a producer |
 *                                    u64 added | u64 duplicates
 *   2 | u16 size | producer | name   the ID of that message's entry
 *   3 | u16 size | producer | ID | name      empty; indexes 2 by ID
 *
 * The metadata is the first element and the open block is the last, so an
 * append is two patches and no search. An empty stream still has its metadata.
 *
 * Reading accepts any elements: malformed ones give wrong answers, not crashes.
 */
#ifndef STORAGE_TYPES_STREAM_H
#define STORAGE_TYPES_STREAM_H

#include "storage/types/collection.h"
#include "storage/types/stream_block.h"

enum stream_kind {
    STREAM_METADATA,
    STREAM_GROUP,
    STREAM_CONSUMER,
    STREAM_HANDLE,
    STREAM_PENDING,
    STREAM_OWNED,
    STREAM_BLOCK,
};

enum { STREAM_NAME_MAX = 4096 };

enum stream_extra {
    STREAM_EXTRA_IDLE,
    STREAM_EXTRA_PRODUCERS,
    STREAM_EXTRA_MESSAGE,
    STREAM_EXTRA_HISTORY,
};

#define STREAM_EXTRA_HANDLE UINT32_MAX

enum { STREAM_EXTRA_BYTES = 6 };

/* An open stream with its decoded metadata. */
struct stream {
    const struct collection *elements;
    struct collection *writable; /* the same; NULL if opened for reading */
    bool exists;
    struct stream_id last_id, max_deleted_id;
    uint64_t length, entries_added;
    uint32_t open_entries; /* 0: the next entry starts a block */
    uint32_t last_handle;
    bool has_idle_index;
};

void stream_open(struct stream *stream, const struct collection *elements);
void stream_open_writable(struct stream *stream, struct collection *elements);
/* Write the metadata, which creates the stream. The functions below save their
 * own changes. */
void stream_save(struct stream *stream);

/* `id` must be greater than last_id. Return false if `scratch` cannot grow. */
bool stream_append(struct stream *stream, struct stream_id id,
                   struct stream_words entry, struct buf *scratch);
/* Return true if the entry existed. */
bool stream_delete(struct stream *stream, struct stream_id id);
/* The same, but the ID does not count as deleted. */
bool stream_trim_entry(struct stream *stream, struct stream_id id);

/* Remove entries while there are more than max_length or they precede min_id.
 */
struct stream_trim {
    uint64_t max_length;
    struct stream_id min_id;
    bool is_approximate; /* remove only whole blocks, */
    uint64_t limit;      /* and at most this many entries; 0: any number */
};

/* Return the number of entries removed. */
uint64_t stream_trim(struct stream *stream, const struct stream_trim *trim);

/* A cursor and its entries are valid until the collection changes. */
struct stream_cursor {
    const struct stream *stream;
    struct stream_id first, last;
    bool is_reverse, is_done;
    uint64_t rank;
    struct stream_block block;
    uint32_t offset_count; /* in reverse: the block's unread entries */
    uint32_t offsets[STREAM_BLOCK_ENTRIES_MAX];
};

/* Select the entries from `first` to `last`, inclusive. */
void stream_seek(struct stream_cursor *cursor, const struct stream *stream,
                 struct stream_id first, struct stream_id last,
                 bool is_reverse);
bool stream_next(struct stream_cursor *cursor, struct stream_entry *entry);

bool stream_find(const struct stream *stream, struct stream_id id,
                 struct stream_entry *entry);
/* Return the ID of the first or last entry, or 0-0 if there is none. */
struct stream_id stream_edge_id(const struct stream *stream, bool is_last);
/* Count the entries after an ID, up to `limit`. */
uint64_t stream_count_after(const struct stream *stream, struct stream_id id,
                            uint64_t limit);
uint64_t stream_block_total(const struct stream *stream);

/* ---- records, for stream_group.c and stream_producer.c ---- */

/* A range of ranks to iterate over. It stays valid while elements are replaced,
 * but not when one is added or removed before its end. */
struct stream_span {
    uint64_t rank, count;
};

/* Count the elements whose names sort before `name`. */
uint64_t stream_rank(const struct stream *stream, struct bytes name);
/* Write the start of the names of those records. */
struct bytes stream_extra_prefix(char out[STREAM_EXTRA_BYTES],
                                 enum stream_extra kind);
/* Select the names that begin with a kind, and at most a producer's name. */
struct stream_span stream_prefix_span(const struct stream *stream,
                                      struct bytes prefix);
bool stream_span_next(const struct stream *stream, struct stream_span *span,
                      struct element *element);
void stream_put(struct stream *stream, struct bytes name, struct bytes value);
void stream_remove_prefix(struct stream *stream, struct bytes prefix);

#endif
