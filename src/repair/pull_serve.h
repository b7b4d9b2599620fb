/*
 * pull_serve.h - send values to a node that pulls them (pull.h).
 *
 * PULL payload: u8 enum pull_form, and then for
 *     KEYS    varint count | each: u16 slot, u64 key hash, and the u64 stamp
 *             and u64 overlay version of the asker's collection (0: none)
 *     PIECE   u16 slot | u64 key hash | u64 snapshot (0: take one) |
 *             u64 position in it
 * PULL_ANSWER payload: u8 enum pull_form, and then for
 *     KEYS    u8 1 if more changes follow | repeated: u64 tenure, a record.
 *             A header may be followed by the change sets that continue the
 *             asker's collection.
 *     PIECE   u64 tenure | u64 snapshot | u64 next position | u8 enum
 *             piece_end | part of an image, which at position 0 has its header
 *
 * KEYS is answered with the keys asked for and the other keys of their groups
 * (replica/uncommitted.h), as they are at one instant.
 */
#ifndef REPAIR_PULL_SERVE_H
#define REPAIR_PULL_SERVE_H

#include "replica/replica.h"

enum pull_form {
    PULL_REFUSED = 0, /* too many transfers, or the snapshot has expired */
    PULL_ABSENT = 1,  /* the first key is absent, or too small for a snapshot */
    PULL_KEYS = 2,
    PULL_PIECE = 4,
};

enum piece_end {
    PIECE_MORE = 0,
    PIECE_LAST = 1,
    PIECE_LAST_WITHHELD = 2, /* it must be merged together with its group */
};

enum {
    PULL_ASKED_KEYS_MAX = 1024,
    /* A larger group is dissolved, and repaired key by key. */
    PULL_GROUP_KEYS_MAX = 32 * 1024,
    PULL_GROUP_BYTES_MAX = 32 * 1024 * 1024,
};

/* Append the answer to `out`. Return false if the frame is malformed. Any
 * thread. */
bool pull_serve(struct replica *replica, struct bytes payload, int64_t wall_ms,
                struct buf *out);
/* Drop the snapshots that nobody has read for a while. */
void pull_serve_tick(struct replica *replica, int64_t wall_ms);
void pull_serve_free(struct replica *replica);

#endif
