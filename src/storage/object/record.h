/*
 * record.h - the serialized cells of a key, as nodes send them to each other.
 *
 *   VALUE      the whole key; of a large collection, only its image's header
 *   EXPIRY     the expiry cell alone. It applies only to the version `before`.
 *   TOMBSTONE  a deletion, whose stamp is also the key's floor. For an expired
 *              value it has the value's (or counter base's) stamp and expiry.
 *   FLOOR      a flush of one database, or of all high ones, in one slot
 *   CHANGES    consecutive change sets of a collection (types/change_set.h)
 *   EVICTED    the eviction of the key with hash `before`, up to the stamp
 *
 * The README in this folder gives the byte format. tests/golden has samples.
 */
#ifndef STORAGE_OBJECT_RECORD_H
#define STORAGE_OBJECT_RECORD_H

#include "base/buf.h"
#include "bus/wire.h"
#include "storage/object/object.h"

enum record_kind {
    RECORD_VALUE = 1,
    RECORD_EXPIRY = 2,
    RECORD_TOMBSTONE = 3,
    RECORD_FLOOR = 4,
    RECORD_CHANGES = 6,
    RECORD_EVICTED = 7,
};

struct record {
    enum record_kind kind;
    uint32_t db;
    struct bytes key; /* borrowed */
    struct stamp stamp;
    struct stamp floor; /* VALUE: STAMP_NEVER if the type's usual one */
    enum object_form
        form; /* VALUE: PLAIN, COUNTER, EXTERNAL (a stub), INLINE or INDIRECT */
    bool lacks_value; /* the value is on disk or compressed and was not loaded,
                       * so the record cannot be written */
    bool is_raw, is_text; /* VALUE of a string: see object.h */
    bool has_expiry;      /* VALUE: also true for a stamped "none"; EXPIRY;
                           * TOMBSTONE of an expired value */
    int64_t expire_ms;    /* 0: a stamped "never" */
    struct stamp expire_stamp;
    struct bytes vector;   /* VALUE, TOMBSTONE; borrowed */
    struct bytes siblings; /* likewise */
    uint64_t before;       /* EXPIRY: object_version() before it */
    uint32_t slot;         /* FLOOR, EVICTED */
    struct bytes value;    /* VALUE, CHANGES; borrowed */
    /* FORM_INDIRECT: the image is a header without operations. */
    bool is_header;
    /* FORM_INDIRECT from the local store: `value` is empty, and the image is
     * encoded when the record is written. */
    struct collection *source;
    void (*write_image)(const struct record *record, struct buf *out);
};

/* Initialize a record with only a key and a stamp. Assigning each field is
 * faster than clearing the struct with a compound literal. */
static inline void
record_begin(struct record *record, enum record_kind kind, uint32_t db,
             struct bytes key, struct stamp stamp)
{
    record->kind = kind;
    record->db = db;
    record->key = key;
    record->stamp = stamp;
    record->floor = STAMP_NEVER;
    record->form = FORM_PLAIN;
    record->lacks_value = record->is_raw = record->is_text =
        record->has_expiry = false;
    record->expire_ms = 0;
    record->expire_stamp = STAMP_NEVER;
    record->vector = bytes_of(NULL, 0); /* a chain would read them back */
    record->siblings = bytes_of(NULL, 0);
    record->value = bytes_of(NULL, 0);
    record->is_header = false;
    record->source = NULL;
    record->before = 0;
    record->slot = 0;
}

void record_write(struct buf *out, const struct record *record);
/* Return false for an unknown kind, a length, database or stamp out of range,
 * or a malformed counter. The record borrows from the reader. */
bool record_read(struct wire_reader *reader, struct record *record);
/* Return false for FLOOR, NOTHING and EVICTED. */
bool record_is_of_key(const struct record *record);

static inline bool
record_is_counter(const struct record *record)
{
    return record->form == FORM_COUNTER;
}

/* Return true for a collection's value or changes, including TYPE_BYTES. */
static inline bool
record_is_collection(const struct record *record)
{
    return (record->form & FORM_INLINE) || record->kind == RECORD_CHANGES;
}

static inline enum value_type
record_inline_type(const struct record *record)
{
    return (enum value_type)(1 + record->is_raw + 2 * record->is_text);
}

/* Return false for counters, stubs and collections. */
static inline bool
record_is_plain_string(const struct record *record)
{
    return record->form == FORM_PLAIN;
}

/* Return true if it has a version but only other owners have the value. */
static inline bool
record_is_stub(const struct record *record)
{
    return record->kind == RECORD_VALUE && record->form == FORM_EXTERNAL;
}

#endif
