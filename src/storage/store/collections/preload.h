/*
 * preload.h - a large collection that the owners of a key build and log in
 * pieces, ahead of the RENAME, COPY or MOVE that stores it there.
 *
 * A preload is not a key. No client, digest or repair sees it, and it may be
 * lost at any time. Each piece is an entry of the target's set:
 *
 *     u8 enum preload_kind | u64 id | u8 database | bytes target |
 *     u16 source slot | u64 source hash | u8 type | varint rank |
 *     varint count of all elements | operations
 */
#ifndef STORAGE_STORE_COLLECTIONS_PRELOAD_H
#define STORAGE_STORE_COLLECTIONS_PRELOAD_H

#include "bus/wire.h"
#include "storage/store/replicate.h"
#include "storage/types/layout.h"

enum {
    PRELOAD_PIECE_BYTES = 48 * 1024,
    PRELOAD_SEND_BYTES = 256 * 1024, /* a smaller image is sent at once */
    PRELOAD_LOG_BYTES = 1024 * 1024, /* or logged at once */
};

enum preload_kind {
    PRELOAD_ELEMENTS, /* from `rank` on; rank 0 starts the preload */
    PRELOAD_SHARE,    /* log more of a source in the same set; likewise */
    PRELOAD_DROP,
};

struct preload_piece {
    uint8_t kind, db, type;
    struct bytes target, operations;
    uint32_t source_slot; /* without a source, the target's */
    uint64_t id, source_hash, rank, count;
};

struct preload {
    struct preload *next;
    uint64_t id;
    struct store_key key;
    struct buf name;
    struct collection collection;
    uint64_t rank, count; /* it is complete when they are equal */
    uint32_t idle_ticks;
    bool is_shared;
    struct piece_log logged; /* first_place 0: the log lacks a piece */
};

void preload_write_piece(struct buf *out, const struct preload_piece *piece);
/* Return false if it is malformed. The result borrows from the bytes. */
bool preload_read_piece(struct bytes bytes, struct preload_piece *piece);
/* Append one piece's operations, and advance *rank. Return false without
 * memory. */
WARN_UNUSED bool preload_write_elements(const struct collection *collection,
                                        uint64_t *rank, struct buf *out);

/* Return true if a copy of the key is too large to be logged at once. Its slot
 * must be locked. */
bool preload_is_long_to_log(struct store *store, const struct store_key *key);
/* Return true if a primary may start another. Followers have a higher limit. */
bool preload_has_room(const struct store *store);
/* Return the next piece's rank, or PRELOAD_COMPLETE. Return 0 if the piece does
 * not fit, which drops the preload. Both slots must be locked. */
#define PRELOAD_COMPLETE UINT64_MAX
uint64_t preload_apply(struct store *store, uint32_t slot,
                       const struct preload_piece *piece);

bool preload_is_complete(struct store *store, uint64_t id);
/* Return true if it is complete and not about to expire. */
bool preload_is_ready(struct store *store, uint64_t id);
/* Give an empty collection the elements of a complete preload in O(1), or
 * return false. */
WARN_UNUSED bool preload_copy(struct store *store, uint64_t id,
                              struct collection *to);
/* Return the id of the key's ready preload that has these elements, or 0. */
uint64_t preload_id_of(struct store *store, const struct store_key *key,
                       const struct collection *collection);

/* For persist/; the slot must be locked. If the log has all these elements
 * under the key's name, hand their pieces over and return true. */
bool preload_take_logged(struct store *store, const struct store_key *key,
                         const struct collection *collection,
                         struct piece_log *out);
/* The log is about to lose the slot's frames up to this place. */
void preload_lose_logged(struct store *store, uint32_t slot, uint64_t place);

/* Drop the preloads of lost coordinators. No slot lock may be held. */
void preload_tick(struct store *store);
void preload_free_all(struct store *store);

#endif
