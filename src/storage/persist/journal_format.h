/*
 * journal_format.h - the payloads of commit-log frames.
 *
 * log/frame.h defines the frame itself. Payloads are little endian. `key`
 * stands for a u8 database followed by the key's bytes.
 *
 *    8  OBJECT     the object as it is in memory (object/object.h)
 *    9  EXPIRY     i64 expiry | u64 its stamp | u64 previous version | key
 *                  Written instead of OBJECT when the value is large.
 *   10  GONE       u64 stamp | key
 *                  Removed without a tombstone. With flag 1 it was evicted in a
 *                  ring, and the stamp raises evicted-through.
 *   11  FLOOR      u64 stamp | u8 database (255: all low ones)
 *   12  WIPE       u8 database. 255: the whole slot with its floors. 254: only
 *                  the floors, evicted-through and forgotten-through.
 *                  In both, a high database is a u16 instead. 256: all of them.
 *   13  GROUP      frames that apply atomically, each as
 *                  u16 slot | u8 kind | u8 flags | u32 bytes | payload
 *   14  EVICTED    u64 evicted-through
 *   15  ONLY       like NAMES, with the store's seeded key hashes. No longer
 *                  written, because a node with another seed cannot use it.
 *   16  SHORT      like GROUP, in a footer. Each object contains its place, and
 *                  may be a header whose value stays on disk.
 *   17  NAMES      u32 from | u32 to | ascending u64 journal_name() hashes
 *                  The slot has no other keys whose hash starts in [from, to].
 *   18  TENURE     u64 stamp | u8 is short; only in logs of earlier releases
 *   19  FORGOTTEN  u64 forgotten-through, if it rose without an owner
 *                  | u64 shed-through, unless it is 0
 *   20  CHANGE     u8 database | varint size | key | a change set
 *   21  PIECE      u8 database | varint size | key | u64 id | u32 number | data
 *                  The data of all pieces with one id is a collection's image
 *                  (types/image.h). Flag 1: the last piece, at which the image
 *                  replaces the key. Flag 2, on piece 0: the key's CHANGE
 *                  frames between the pieces apply to the image.
 *                  Flag 4: of a preload (store/collections/preload.h). The data
 * of its last piece is the header that counts, or empty if it was dropped.
 *
 * set_format.h defines the kinds from 64 on.
 */
#ifndef STORAGE_PERSIST_JOURNAL_FORMAT_H
#define STORAGE_PERSIST_JOURNAL_FORMAT_H

#include "base/hash.h"
#include "storage/log/frame.h"
#include "storage/object/object.h"

enum journal_kind {
    JOURNAL_OBJECT = LOG_KIND_FREE,
    JOURNAL_EXPIRY,
    JOURNAL_GONE,
    JOURNAL_FLOOR,
    JOURNAL_WIPE,
    JOURNAL_GROUP,
    JOURNAL_EVICTED,
    JOURNAL_ONLY,
    JOURNAL_SHORT,
    JOURNAL_NAMES,
    JOURNAL_TENURE,
    JOURNAL_FORGOTTEN,
    JOURNAL_CHANGE,
    JOURNAL_PIECE,
};

enum {
    JOURNAL_KINDS = 22,     /* all kinds are below this */
    JOURNAL_IS_EVICTED = 1, /* flag of GONE */
    JOURNAL_IS_LAST = 1,    /* flags of PIECE */
    JOURNAL_IS_RELOGGED = 2,
    JOURNAL_IS_PRELOADED = 4,
    JOURNAL_PIECE_BYTES = 48 * 1024, /* usual size of its data */
    JOURNAL_ALL_DBS = 255,
    JOURNAL_FLOORS = 254,     /* in a WIPE */
    JOURNAL_EXPIRY_LEAD = 24, /* bytes before the key */
};

/* Return "object", "expiry" and so on, or NULL for an unknown kind. */
const char *journal_kind_name(uint32_t kind);

/* The main fields of an OBJECT payload, which may be unaligned. */
struct journal_image {
    uint32_t db;
    struct bytes key, value;
    struct stamp stamp;
    bool is_tombstone, is_compressed;
};

/* Return false if the payload is too short or its database out of range. */
bool journal_image(struct bytes payload, struct journal_image *image);

/* The payload of a CHANGE or PIECE frame. */
struct journal_collection {
    uint32_t db;
    struct bytes key, data;
    uint64_t id;
    uint32_t number;
};

bool journal_collection_read(const struct log_frame *frame,
                             struct journal_collection *out);

/* Convert between the end of a FLOOR or WIPE and the `db` of store/observer.h.
 * The first returns the size, and the second false if it is malformed. */
size_t journal_write_dbs(char out[2], int32_t db);
bool journal_read_dbs(struct bytes encoded, int32_t *db);

/* An iterator over the frames in a GROUP or SHORT. */
struct journal_reader {
    struct bytes rest;
};

/* Return false at the end. If `rest` is not empty then, it is malformed. */
bool journal_next(struct journal_reader *reader, struct log_frame *frame);

/* The hash of a key in NAMES. It has no seed, so any node can read the frame.
 */
static inline uint64_t
journal_name(const struct object *object)
{
    return hash_mix(hash_plain(object_key(object)), object_db(object));
}

#endif
