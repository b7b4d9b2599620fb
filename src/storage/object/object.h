/*
 * object.h - one key with its value and version, in one allocation.
 *
 *   0        8       12      14   15   16
 *   | stamp  | check | flags | kl | vl | [lengths] [expiry] [its stamp]
 *                             [place] key value [vector] [siblings]
 *
 *   stamp      of the newest change to the value
 *   check      checksum of the value (checksum.h)
 *   flags      form, database, and which optional parts follow
 *   kl, vl     key and value length. With OBJECT_WIDE, `lengths` holds both as
 *              u32 instead, and kl is the database's upper four bits. An object
 *              of a high database is therefore always wide.
 *   expiry     i64 Unix milliseconds. 0 is a stamped "no expiry" (PERSIST).
 *   its stamp  present if the expiry was not set together with the value
 *   place      position of this version in the commit log (log/log.h)
 *   vector     u8 count, u64 each: the writes of other nodes that the value, or
 *              the counter's base, has seen (version/vector.h)
 *   siblings   u32 bytes, then the concurrent writes (siblings.h)
 *
 * A tombstone has no value, unless it is an emptied map that keeps its overlay
 * (types/overlay.h). Its expiry, if any, is that of the expired value.
 *
 * The log stores objects byte for byte, so this layout is a format. An object
 * in the store may be accessed only under its slot's lock.
 */
#ifndef STORAGE_OBJECT_OBJECT_H
#define STORAGE_OBJECT_OBJECT_H

#include "base/bytes.h"
#include "storage/object/limits.h"
#include "storage/object/value_type.h"
#include "storage/version/vector.h"

/* How the bytes of a value represent it. */
enum object_encoding {
    ENCODING_PLAIN,
    ENCODING_COUNTER,    /* version/counter.h */
    ENCODING_COMPRESSED, /* u32 original size, then an LZ4 block */
};

/* Where the value is. Outside memory, a short reference takes its place. */
enum object_location {
    LOCATION_MEMORY,
    LOCATION_DISK,         /* u32 bytes to read at the object's place */
    LOCATION_OTHER_OWNERS, /* a stub: u32 value bytes, u32 checksum */
};

enum { OBJECT_STUB_BYTES = 8, OBJECT_COLD_TYPE_AT = 4 };

/* Encoding and location as stored in three bits of objects and records. Only
 * code that builds or validates those formats uses it; all other code calls the
 * accessors below.
 *
 * A small hash, set, sorted set or list is *inline*: its value is a packed
 * array (types/image.h), which is compressed and moved to disk like a string.
 * Bit 2 of its form is set, and OBJECT_RAW and OBJECT_TEXT hold its type minus
 * one. Any other collection is *indirect*, and never appears in the log as an
 * object. */
enum object_form {
    FORM_PLAIN = 0,
    FORM_COUNTER = 1,
    FORM_EXTERNAL = 2, /* on disk or a stub; the value's length tells which */
    FORM_COMPRESSED = 3,
    FORM_INLINE = 4,
    FORM_INDIRECT = 5, /* struct object_indirect; in a record, an image */
    FORM_INLINE_EXTERNAL = FORM_INLINE | FORM_EXTERNAL,
    FORM_INLINE_COMPRESSED = FORM_INLINE | FORM_COMPRESSED,
};

struct collection;

/* The value of an indirect object, which owns the collection. The other members
 * repeat what this layer needs to know about it. */
struct object_indirect {
    struct collection *collection;
    uint64_t overlay_version;
    uint64_t memory_bytes;
    const char *text; /* of TYPE_BYTES */
    uint32_t text_size;
    uint32_t type;
};

enum object_flag {
    OBJECT_FORM_MASK = 0x0007,
    OBJECT_TYPE_SHIFT = 11, /* of an inline collection */
    OBJECT_DB_SHIFT = 3,
    OBJECT_DB_MASK = 0x0078,
    OBJECT_WIDE = 0x0080,
    OBJECT_EXPIRY = 0x0100,       /* i64 expiry follows */
    OBJECT_EXPIRY_STAMP = 0x0200, /* and a stamp of its own */
    OBJECT_PLACED = 0x0400,       /* u64 place in the log follows */
    OBJECT_RAW = 0x0800,          /* OBJECT ENCODING says "raw" */
    OBJECT_TEXT = 0x1000,         /* OBJECT ENCODING never says "int" */
    OBJECT_TOMBSTONE = 0x2000,    /* removed; kept only in a ring */
    OBJECT_VECTOR = 0x4000,
    OBJECT_SIBLINGS = 0x8000,
};

struct object {
    struct stamp stamp;
    uint32_t check;
    uint16_t flags;
    uint8_t key_short, value_short;
    char rest[];
};

static_assert(sizeof(struct object) == 16, "objects start with 16 bytes");

static inline enum object_form
object_form(const struct object *object)
{
    return (enum object_form)(object->flags & OBJECT_FORM_MASK);
}

/* Return true for the common case: a live, plain string without expiry, vector
 * or siblings. */
static inline bool
object_is_bare_string(const struct object *object)
{
    return LIKELY(
        (object->flags & (OBJECT_FORM_MASK | OBJECT_EXPIRY | OBJECT_TOMBSTONE |
                          OBJECT_VECTOR | OBJECT_SIBLINGS)) == FORM_PLAIN);
}

/* The result may be out of range if the header has not been validated. */
static inline uint32_t
object_db_of(uint32_t flags, uint32_t key_short)
{
    return (flags & OBJECT_DB_MASK) >> OBJECT_DB_SHIFT |
           (flags & OBJECT_WIDE ? key_short * STORE_LOW_DBS : 0);
}

static inline uint32_t
object_db(const struct object *object)
{
    return object_db_of(object->flags, object->key_short);
}

static inline size_t
object_lead(uint32_t flags) /* bytes of the optional parts */
{
    if (LIKELY(!(flags & (OBJECT_WIDE | OBJECT_EXPIRY | OBJECT_EXPIRY_STAMP |
                          OBJECT_PLACED))))
        return 0;
    return (flags & OBJECT_WIDE ? 8u : 0u) + (flags & OBJECT_EXPIRY ? 8u : 0u) +
           (flags & OBJECT_EXPIRY_STAMP ? 8u : 0u) +
           (flags & OBJECT_PLACED ? 8u : 0u);
}

/* The address of the place field. Requires OBJECT_PLACED. */
static inline char *
object_place_at(struct object *object)
{
    return object->rest + object_lead(object->flags) - 8;
}

/* The position in the log; 0 if unknown. */
static inline uint64_t
object_place(const struct object *object)
{
    uint64_t place = 0;

    if (object->flags & OBJECT_PLACED)
        memcpy(&place, object->rest + object_lead(object->flags) - 8, 8);
    return place;
}

static inline struct bytes
object_key(const struct object *object)
{
    uint32_t size = object->key_short;

    if (object->flags & OBJECT_WIDE) memcpy(&size, object->rest, 4);
    return bytes_of(object->rest + object_lead(object->flags), size);
}

/* The stored bytes of the value. Their meaning depends on encoding and
 * location. */
static inline struct bytes
object_value(const struct object *object)
{
    uint32_t key = object->key_short, value = object->value_short;

    if (object->flags & OBJECT_WIDE) {
        memcpy(&key, object->rest, 4);
        memcpy(&value, object->rest + 4, 4);
    }
    return bytes_of(object->rest + object_lead(object->flags) + key, value);
}

/* Unix milliseconds; 0: never expires. */
static inline int64_t
object_expiry_ms(const struct object *object)
{
    int64_t at = 0;

    if (object->flags & OBJECT_EXPIRY) {
        memcpy(&at, object->rest + (object->flags & OBJECT_WIDE ? 8 : 0), 8);
    }
    return at;
}

/* Return true if the expiry time has passed. */
static inline bool
object_is_expired(const struct object *object, int64_t wall_ms)
{
    int64_t at = object_expiry_ms(object);

    return at > 0 && wall_ms > at;
}

/* Return true if clients do not see it: it is a tombstone or has expired. */
static inline bool
object_is_hidden(const struct object *object, int64_t wall_ms)
{
    if (LIKELY(!(object->flags & (OBJECT_EXPIRY | OBJECT_TOMBSTONE))))
        return false;
    return (object->flags & OBJECT_TOMBSTONE) ||
           object_is_expired(object, wall_ms);
}

/* ---- type, encoding and location ---- */

/* Return true for every type but TYPE_STRING, so also for TYPE_BYTES. */
static inline bool
object_is_collection(const struct object *object)
{
    return object->flags & FORM_INLINE;
}

static inline bool
object_is_indirect(const struct object *object)
{
    return object_form(object) == FORM_INDIRECT;
}

static ALWAYS_INLINE struct object_indirect
object_indirect(const struct object *object)
{
    struct object_indirect indirect;

    memcpy(&indirect, object_value(object).data, sizeof(indirect));
    return indirect;
}

static inline enum value_type
object_inline_type(uint32_t flags)
{
    return (enum value_type)(1 + (flags >> OBJECT_TYPE_SHIFT & 3));
}

/* Return true for an indirect collection that is on disk. It has the form of
 * an inline one, but a longer value (store/collections/cold_collection.h). */
static inline bool
object_is_cold_collection(const struct object *object)
{
    return UNLIKELY(object_form(object) == FORM_INLINE_EXTERNAL) &&
           object_value(object).size > OBJECT_STUB_BYTES;
}

static inline enum value_type
object_stored_type(const struct object *object)
{
    if (LIKELY(!object_is_collection(object))) return TYPE_STRING;
    if (object_is_cold_collection(object))
        return (enum value_type)object_value(object).data[OBJECT_COLD_TYPE_AT];
    if (!object_is_indirect(object)) return object_inline_type(object->flags);
    return (enum value_type)object_indirect(object).type;
}

/* The type as clients see it: never TYPE_BYTES. */
static inline enum value_type
object_type(const struct object *object)
{
    enum value_type type = object_stored_type(object);

    return type == TYPE_BYTES ? TYPE_STRING : type;
}

/* Return true if the value is on disk or with other owners. */
static inline bool
object_is_external(const struct object *object)
{
    return (object_form(object) | FORM_INLINE) == FORM_INLINE_EXTERNAL;
}

/* A value outside memory reports ENCODING_PLAIN. It may turn out to be
 * compressed when it is loaded, but it is never a counter. */
static inline enum object_encoding
object_encoding(const struct object *object)
{
    if (object_form(object) == FORM_COUNTER) return ENCODING_COUNTER;
    return (object_form(object) | FORM_INLINE) == FORM_INLINE_COMPRESSED
               ? ENCODING_COMPRESSED
               : ENCODING_PLAIN;
}

static inline enum object_location
object_location(const struct object *object)
{
    if (LIKELY(!object_is_external(object))) return LOCATION_MEMORY;
    return object_value(object).size == OBJECT_STUB_BYTES
               ? LOCATION_OTHER_OWNERS
               : LOCATION_DISK;
}

static inline bool
object_is_counter(const struct object *object)
{
    return object_encoding(object) == ENCODING_COUNTER;
}

/* Return true if object_value() is the string itself. */
static inline bool
object_is_plain_string(const struct object *object)
{
    return object_form(object) == FORM_PLAIN;
}

/* Return true if the value is in memory and not compressed. */
static inline bool
object_is_readable(const struct object *object)
{
    return LIKELY((object->flags & FORM_EXTERNAL) == 0);
}

static inline bool
object_is_stub(const struct object *object)
{
    return object_location(object) == LOCATION_OTHER_OWNERS;
}

/* The bytes to read or transfer for an external value; 0 if it is in memory. */
static inline uint32_t
object_external_bytes(const struct object *object)
{
    uint32_t size = 0;

    if (UNLIKELY(object_is_external(object)))
        memcpy(&size, object_value(object).data, 4);
    return size;
}

/* ---- value and version ---- */

enum { OBJECT_TEXT_ROOM = 24 };

/* The string that a client reads. A counter is formatted into `scratch`. The
 * object must be readable. */
struct bytes object_text(const struct object *object,
                         char scratch[OBJECT_TEXT_ROOM]);
/* Return true and set *value if the value is an integer that INCR accepts. */
bool object_int(const struct object *object, int64_t *value);
/* The stamp of the expiry, STAMP_NEVER without one. */
struct stamp object_expiry_stamp(const struct object *object);
/* The newest stamp of any cell. */
struct stamp object_newest(const struct object *object);
/* The XOR of H(name, stamp) over all cells. It changes whenever a cell does.
 * For a string, a counter's base or a tombstone without siblings, H is the
 * stamp itself. */
uint64_t object_version(const struct object *object);
/* Recompute what `check` should be. Return the stored one if the value is not
 * readable. */
uint32_t object_checksum(const struct object *object);
/* "int", "embstr" or "raw", as Redis would say. */
const char *object_redis_encoding(const struct object *object);
/* The version vector; usually empty. */
struct bytes object_vector(const struct object *object);
/* The encoded concurrent writes; usually empty. */
struct bytes object_siblings(const struct object *object);
/* Bytes of the whole object (its heap cell may be larger). */
size_t object_bytes(const struct object *object);
/* The same plus an estimate for an indirect collection. */
uint64_t object_total_bytes(const struct object *object);

#endif
