/*
 * range.h - the payloads of RANGE and RANGE_ANSWER, which compare entries.
 *
 * A frame has one section per slot:
 *
 *   asker      floors, the records that the other side wants, and the entries
 *              of a hash range
 *   answerer   floors, how far it got, the hashes that it wants or has evicted,
 *              and the records that the asker lacks or has in another version
 *
 * Each side merges what it receives. Sections that do not fit in the answer are
 * left unanswered. The functions lock the slot themselves unless they say
 * otherwise.
 */
#ifndef REPAIR_RANGE_H
#define REPAIR_RANGE_H

#include "bus/wire.h"
#include "replica/replica.h"

enum {
    RANGE_ENTRIES = 256,            /* of one section */
    RANGE_SECTIONS = 32,            /* of one frame */
    RANGE_FRAME_BYTES = 192 * 1024, /* after which no section is begun, and
                                     * no record is added */
};

/* What follows the records of a section. */
enum range_part {
    RANGE_NOTHING = 0,
    RANGE_LIST = 1,   /* entries of a range */
    RANGE_PIECES = 2, /* digests of all of a big slot, in 2^bits equal pieces
                       * of the hashes; the answer's "wants" are the numbers of
                       * those that differ */
};

enum {
    RANGE_PIECE_BITS_MAX = 8,
    /* Added to a section's worth: the answerer is fetching a large collection
     * from the asker, so the slot must be asked about again. */
    RANGE_IS_PULLING = 0x80,
};

enum range_status {
    RANGE_OK = 0,
    RANGE_NOT_NOW = 1, /* the lists differ, or the answerer's copy is in doubt
                        * and no owner's */
    RANGE_FULL = 2,    /* no memory for what was sent */
    RANGE_DISK = 3,    /* its disk is full: it takes nothing */
    RANGE_NO_COPY = 4, /* the answerer has none that counts */
};

/* Write, or merge, a slot's tenure history and floors. Taking returns false if
 * they are malformed. */
void range_put_floors(struct replica *replica, uint32_t slot, struct buf *out);
bool range_take_floors(struct replica *replica, uint32_t slot,
                       struct wire_reader *reader, int64_t wall_ms);

/* Merge a sequence of records of one slot. Return false if it is malformed. Set
 * *is_full if memory or disk ran out, and add the number stored to *stored. */
bool range_take_records(struct replica *replica, uint32_t from, uint32_t slot,
                        struct bytes records, int64_t wall_ms, bool *is_full,
                        uint64_t *stored);
/* Append an entry's record. Return false if it is absent or cannot be read from
 * disk, so false does not imply that it was deleted. */
bool range_put_record(struct replica *replica, uint32_t slot, uint64_t hash,
                      int64_t wall_ms, struct buf *out);

/* The forgotten-through that this copy can vouch for, or STAMP_NEVER unless it
 * is settled, kept or caught up. The slot must be locked. */
struct stamp range_forgotten(const struct replica *replica, uint32_t slot);
/* For a copy in doubt, the stamp up to which it took part in repair. Otherwise
 * STAMP_NEVER. The slot must be locked. */
struct stamp range_known(const struct replica *replica, uint32_t slot);
/* Drop an entry unless it is newer than `forgotten`, and return true if it was
 * dropped. The slot must be locked. */
bool range_drop_relic(struct replica *replica, uint32_t slot, uint64_t hash,
                      struct stamp forgotten, int64_t wall_ms);

/* Digest of one of 2^bits pieces. */
uint64_t range_piece(struct replica *replica, uint32_t slot, uint32_t bits,
                     uint32_t piece);

/* Append the answer to a RANGE frame to `out`. Return false if the frame is
 * malformed. */
bool range_answer(struct replica *replica, uint32_t from, struct bytes payload,
                  int64_t wall_ms, struct buf *out);

#endif
