/*
 * journal.h - append the store's changes to the commit log.
 *
 * Every change to an entry is appended under its slot's lock, as the whole new
 * object. The last frame about a key therefore defines it. Keys that expire or
 * fall below a floor need no frame.
 */
#ifndef STORAGE_PERSIST_JOURNAL_H
#define STORAGE_PERSIST_JOURNAL_H

#include "storage/log/log.h"
#include "storage/persist/journal_format.h"
#include "storage/store/replicate.h"
#include "storage/types/layout.h"

/* Log all further changes to `log` (borrowed), or stop with NULL. rewrite.h
 * logs the entries that already exist. No slot lock may be held. */
void journal_attach(struct store *store, struct log *log);
/* Return the attached log, or NULL. Stable while any slot is locked. */
struct log *journal_log(const struct store *store);

/*
 * Log the changes to these slots between begin and end as one frame, so that a
 * crash keeps all or none of them. A group above 64 MiB is split. The slots
 * must be ascending and distinct, and stay locked; the array is borrowed until
 * the end. Both do nothing without a log.
 */
void journal_group_begin(struct store *store, const uint16_t *slots,
                         uint32_t count);
void journal_group_end(struct store *store, const uint16_t *slots,
                       uint32_t count);
/* The array of the open group of `member` has gained `slot`, which is locked.
 */
void journal_group_extend(struct store *store, uint32_t member, uint32_t slot);
/* Return a position in the open group of `member`, and forget the changes to
 * keys since that position. The caller undoes them in the store. */
size_t journal_group_mark(const struct store *store, uint32_t member);
void journal_group_discard(struct store *store, uint32_t member, size_t mark);
/* Return the size of the frames that the group has collected. */
size_t journal_group_bytes(const struct store *store, uint32_t member);
/* Log nothing about a locked slot, whose changes are undone before it is
 * unmuted. */
void journal_mute(struct store *store, uint32_t slot, bool is_muted);

/* ---- for compaction and rewriting; a log must be attached ---- */

/* Append a frame of a locked slot. Return its place, or 0 if it joined a group
 * or the log missed it. */
uint64_t journal_append(struct store *store, const struct log_frame *frame);
/* Return false if the log cannot take this large object yet. Appending it
 * anyway would be missed, and force a rewrite of its slot. */
bool journal_has_room(const struct store *store, const struct object *object);

/* ---- collections ---- */

/* Return true if a cold collection is too large to be copied at once. */
bool journal_is_long_copy(const struct object *object);
/* Append the next PIECE frame, which starts with the image header of `first` if
 * that is not NULL. Return the place of piece 0, or 0 if a piece was missed. */
uint64_t journal_piece(struct store *store, const struct store_key *key,
                       struct piece_log *pieces, const struct collection *first,
                       struct bytes operations, uint8_t flags);

/* The state of relog.h. The journal owns it, because it ends with the log. */
struct relog {
    bool is_active;
    struct store_key key;
    struct buf name;
    struct collection snapshot;
    uint64_t version; /* of the entry at the start */
    uint64_t position, old_place;
    struct piece_log pieces;
    struct buf list; /* of the pieces written so far */
    struct buf cold; /* of those to copy, instead of a snapshot; or empty */
};

/* Return NULL without a log. Needs any slot's lock. */
struct relog *journal_relog(const struct store *store);
void journal_end_relog(struct relog *relog);

#endif
