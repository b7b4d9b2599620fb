/*
 * changes.h - the changes of a log entry, and of a repair's pieces.
 *
 * They are a sequence of records (object/record.h) and of five other items:
 *
 *     u8 0x40 | varint slot | u64 key hash       removal without a tombstone
 *     u8 0x41 | varint slot | u32 mask | u64 for each bit
 *                                                the slot's nonzero stamps
 *               bit 21 has bytes instead: the list of store/floors.h
 *     u8 0x42 | varint slot | record             of a key outside slot_of()
 *     u8 0x43 | varint slot | u16 source slot | u64 its key hash |
 *               u64 its version | record         a header that takes the
 *                                                source's elements (copied.h);
 *                                                with version 0, the hash is
 *                                                the id of a preload
 *     u8 0x44 | varint slot | bytes piece        see
 * store/collections/preload.h
 *
 * So a follower needs no co-location rules to apply them.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_CHANGES_H
#define CLUSTER_REPLICATION_REPAIR_CHANGES_H

#include "base/slice.h"
#include "storage/store/overwrite.h"

/* Writers. The slot must be locked. */

/* Add the record of a key in this slot. */
void changes_put_record(struct buf *out, const struct store *store,
                        uint32_t slot, const struct record *record);
/* Add the key's whole entry, even if it has expired, or its removal if it has
 * none. Return false if the value cannot be loaded from disk. */
WARN_UNUSED bool changes_put_key(struct buf *out, struct store *store,
                                 uint32_t slot, uint64_t hash);
void changes_put_copy(struct buf *out, const struct copy_source *source,
                      uint32_t slot, const struct record *header);
void changes_put_piece(struct buf *out, uint32_t slot, struct bytes piece);
/* Add the slot's floors and horizons. */
void changes_put_stamps(struct buf *out, const struct store *store,
                        uint32_t slot);

enum item_kind {
    ITEM_RECORD,
    ITEM_REMOVAL = 0x40,
    ITEM_STAMPS = 0x41,
    ITEM_COPY = 0x43,
    ITEM_PIECE = 0x44
};

struct change_item {
    enum item_kind kind;
    bool is_of_key;       /* otherwise only key.slot is set */
    struct store_key key; /* a removal or an eviction has no name */
    struct record record;
    struct slot_stamps stamps;
    struct bytes piece;
    struct copy_source source; /* its slot must be checked and locked too */
};

/* Borrows from the reader. Return false if it is malformed. The caller checks
 * the slot. */
bool changes_read(struct wire_reader *reader, const struct store *store,
                  struct change_item *out);
/* Guess the first item's key, for prefetching. Return false if there is none.
 */
bool changes_first_key(struct bytes changes, const struct store *store,
                       struct store_key *key);
/* If the changes are one large string, which the store has applied, return the
 * store's copy of their last bytes. Otherwise the slice has no block. */
struct slice changes_share_value(struct bytes changes, struct store *store);
/* The slot must be locked. Return false as overwrite_key() does. */
WARN_UNUSED bool changes_apply(struct store *store,
                               const struct change_item *item, int64_t wall_ms);

#endif
