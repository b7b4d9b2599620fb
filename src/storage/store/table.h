/*
 * table.h - a hash table of objects that fills its memory well at any size.
 *
 *   bucket (one cache line)
 *   | meta | tag:addr | tag:addr | ... 7 entries |
 *
 *   entry   16 bits of hash above a 48-bit address, whose lowest three bits
 *           are the mark of key_use.h; 0: free
 *   meta    per entry 4 bits of heat, 2 of age, one "has an expiry" and the
 *           mark of candidates.h; and how many entries passed over this bucket
 *           because it was full
 *
 * The home bucket of an entry is tag * buckets / 65536, so the order of homes
 * is the order of tags at every size: a table is made larger or smaller
 * without touching one object, and a scan by tag ranges is stable. A full home
 * passes its entry to the next bucket and counts it (the overflow count of
 * Facebook's F14): a lookup stops at the first bucket that nobody passed.
 *
 * A table ends at TABLE_BUCKETS_MAX buckets (a directory of tables takes
 * over, see slot.h), so no change of size takes long.
 */
#ifndef STORAGE_STORE_TABLE_H
#define STORAGE_STORE_TABLE_H

#include "base/bytes.h"
#include "storage/object/object.h"

enum {
    BUCKET_ENTRIES = 7,
    TABLE_BUCKETS_MAX = 256,
    HEAT_MAX = 15,
    PLACE_AGE_MAX = 3,
    MARK_READ = 0,
    MARK_UNREAD = 7, /* at level 0; also the mask of a mark */
};

struct bucket {
    uint64_t meta;
    uint64_t entry[BUCKET_ENTRIES];
};

static_assert(sizeof(struct bucket) == 64, "a bucket is a cache line");

struct table {
    struct bucket *buckets; /* owned; NULL while empty */
    union {
        uint32_t *levels; /* owned; four bits an entry; NULL while all are 0 */
        struct table **dir; /* see struct slot */
    };
    uint32_t bucket_count;
    uint32_t used;
    bool has_field_expiry; /* some may be due: field_expiry.h */
    /* The lowest level that a mark can move to. 0: there may be new marks. */
    uint8_t next_level;
    uint16_t depth;     /* leading hash bits that all its entries share; the tag
                           is the 16 bits after those */
    uint32_t expire_at; /* no entry expires before this (slot.h) */
};

/* Where an entry is; valid until the table changes. */
struct place {
    struct bucket *bucket; /* NULL: nowhere */
    uint32_t at;
};

#define ENTRY_ADDRESS_MASK ((UINT64_C(1) << 48) - 1 - MARK_UNREAD)

static inline struct object *
entry_object(uint64_t entry)
{
    return (struct object *)(uintptr_t)(entry & ENTRY_ADDRESS_MASK);
}

static inline uint32_t
entry_tag(uint64_t entry)
{
    return (uint32_t)(entry >> 48);
}

static inline uint64_t
entry_make(uint32_t tag, const struct object *object)
{
    return (uint64_t)tag << 48 | (uint64_t)(uintptr_t)object;
}

static inline struct object *
place_object(struct place place)
{
    return entry_object(place.bucket->entry[place.at]);
}

/* The entry keeps everything else, because it is of the same key. */
static inline void
place_set_object(struct place place, const struct object *object)
{
    uint64_t *entry = &place.bucket->entry[place.at];

    *entry = (*entry & ~ENTRY_ADDRESS_MASK) | (uint64_t)(uintptr_t)object;
}

/* ---- for key_use.h ---- */

static inline uint32_t
place_mark(struct place place)
{
    return place.bucket->entry[place.at] & MARK_UNREAD;
}

static inline void
place_set_mark(struct place place, uint32_t mark)
{
    place.bucket->entry[place.at] ^= place_mark(place) ^ mark;
}

/* Outside the sweep, which must then visit the table. */
static inline void
table_set_mark(struct table *table, struct place place, uint32_t mark)
{
    place_set_mark(place, mark);
    table->next_level = 0;
}

static inline uint32_t
table_level(const struct table *table, struct place place)
{
    if (table->levels == NULL) return 0;
    return table->levels[place.bucket - table->buckets] >> 4 * place.at & 15;
}

/* Return false without memory. */
WARN_UNUSED bool table_set_level(struct table *table, struct place place,
                                 uint32_t level);
/* Set the mark of every entry with this tag. */
void table_mark_tag(struct table *table, uint32_t tag, uint32_t mark);

/* ---- meta ---- */
enum {
    META_HEAT_BITS = 4,
    META_EXPIRY_SHIFT = BUCKET_ENTRIES * META_HEAT_BITS, /* 28 */
    META_CANDIDATE_SHIFT = META_EXPIRY_SHIFT + BUCKET_ENTRIES,
    META_AGE_BITS = 2,
    META_AGE_SHIFT = META_CANDIDATE_SHIFT + BUCKET_ENTRIES,
    META_PASSED_SHIFT = META_AGE_SHIFT + BUCKET_ENTRIES * META_AGE_BITS,
    META_PASSED_MAX = 255, /* stays there: the count is lost */
};

static_assert(META_PASSED_SHIFT + 8 <= 64, "the fields fit the word");

static inline uint32_t
place_heat(struct place place)
{
    return (uint32_t)(place.bucket->meta >> (place.at * META_HEAT_BITS)) & 15;
}

static inline void
place_set_heat(struct place place, uint32_t heat)
{
    uint32_t shift = place.at * META_HEAT_BITS;

    place.bucket->meta = (place.bucket->meta & ~(UINT64_C(15) << shift)) |
                         (uint64_t)heat << shift;
}

static inline uint32_t
place_age(struct place place)
{
    uint32_t shift = META_AGE_SHIFT + place.at * META_AGE_BITS;

    return (uint32_t)(place.bucket->meta >> shift) & PLACE_AGE_MAX;
}

static inline void
place_set_age(struct place place, uint32_t age)
{
    place.bucket->meta ^= (uint64_t)(place_age(place) ^ age)
                          << (META_AGE_SHIFT + place.at * META_AGE_BITS);
}

/* Add one to each age that is below the maximum. */
static inline void
bucket_age(struct bucket *bucket)
{
    const uint64_t ones = UINT64_C(0x1555) << META_AGE_SHIFT;

    bucket->meta += ~(bucket->meta & bucket->meta >> 1) & ones;
}

static inline bool
place_has_expiry(struct place place)
{
    return place.bucket->meta >> (META_EXPIRY_SHIFT + place.at) & 1;
}

static inline void
place_set_expiry(struct place place, bool has)
{
    uint64_t bit = UINT64_C(1) << (META_EXPIRY_SHIFT + place.at);

    place.bucket->meta =
        has ? place.bucket->meta | bit : place.bucket->meta & ~bit;
}

static inline bool
place_is_candidate(struct place place)
{
    return place.bucket->meta >> (META_CANDIDATE_SHIFT + place.at) & 1;
}

static inline void
place_set_candidate(struct place place, bool is_candidate)
{
    place.bucket->meta ^= (uint64_t)(place_is_candidate(place) != is_candidate)
                          << (META_CANDIDATE_SHIFT + place.at);
}

/* Give an entry all that another one knows of its key. */
void table_copy_meta(struct table *table, struct place to,
                     const struct table *source, struct place from);

static inline uint32_t
bucket_passed(const struct bucket *bucket)
{
    return (uint32_t)(bucket->meta >> META_PASSED_SHIFT) & 255;
}

static inline uint32_t
table_home(const struct table *table, uint32_t tag)
{
    return tag * table->bucket_count >> 16;
}

void table_deinit(struct table *table); /* the objects are not its own */

static inline bool
table_is_key(const struct object *object, uint32_t db, struct bytes key)
{
    struct bytes have = object_key(object);

    return have.size == key.size && object_db(object) == db &&
           memcmp(have.data, key.data, key.size) == 0;
}

/* The entry of this key and database. */
static inline struct place
table_find(const struct table *table, uint32_t tag, uint32_t db,
           struct bytes key)
{
    uint32_t home, looked, i;

    if (UNLIKELY(table->buckets == NULL)) return (struct place){NULL, 0};
    home = table_home(table, tag);
    for (looked = 0; looked < table->bucket_count; looked++) {
        struct bucket *bucket = &table->buckets[home];

        for (i = 0; i < BUCKET_ENTRIES; i++) {
            uint64_t entry = bucket->entry[i];

            if (entry_tag(entry) == tag && entry != 0 &&
                table_is_key(entry_object(entry), db, key)) {
                return (struct place){bucket, i};
            }
        }
        if (bucket_passed(bucket) == 0) break;
        if (++home == table->bucket_count) home = 0;
    }
    return (struct place){NULL, 0};
}

/* The entry that holds this very object. */
struct place table_find_object(const struct table *table, uint32_t tag,
                               const struct object *object);
/* Room for one more, or ERR_MEMORY; ERR_LIMIT: the table is at its end and
 * must be split. is_filling: many more are to come. */
WARN_UNUSED int table_reserve(struct table *table, bool is_filling);
/* No larger than adding one by one would have made it. */
void table_fit(struct table *table);
/* Puts a new entry in (after table_reserve); heat 0, unread, no expiry. */
struct place table_add(struct table *table, uint32_t tag,
                       const struct object *object);
/* Takes an entry out; gives memory back when the table is nearly empty. */
void table_remove(struct table *table, struct place place);
/* Makes a table smaller if that is worth it; places become invalid. */
void table_shrink(struct table *table);

/* Call `fn` for each entry with a tag in [from, to). */
typedef void table_visitor(void *context, struct object *object);
void table_visit_tags(const struct table *table, uint32_t from, uint32_t to,
                      table_visitor *fn, void *context);

/* For loops over all buckets: start loading the objects two buckets ahead. */
static inline void
table_prefetch_objects(const struct table *table, uint32_t at)
{
    uint32_t i;

    if (at + 2 >= table->bucket_count) return;
    for (i = 0; i < BUCKET_ENTRIES; i++)
        PREFETCH(entry_object(table->buckets[at + 2].entry[i]));
}

/* The same with the start of their values, and one bucket ahead. */
static inline void
table_prefetch_values(const struct table *table, uint32_t at)
{
    for (uint32_t i = 0; at + 1 < table->bucket_count && i < BUCKET_ENTRIES;
         i++) {
        const char *object =
            (const char *)entry_object(table->buckets[at + 1].entry[i]);

        for (uint32_t line = 0; object != NULL && line < 3; line++)
            PREFETCH(object + 64 * line);
    }
}

/* Structural check. */
bool table_ok(const struct table *table);

#endif
