/*
 * One array, sorted by kind and name. The record that deletes a whole kind has
 * an empty name, so it is the first of that kind.
 */
#include "cluster/member/catalog.h"

#include "base/hash.h"
#include "base/lock.h"
#include "base/memory.h"
#include "bus/wire.h"

#include <stdlib.h>

#define MAGIC "KULACAT1"
#define VERSION_LIMIT (UINT64_C(1) << 62)

enum { MAGIC_BYTES = 8, CHECK_BYTES = 8, HEAD_BYTES = 20, MERGE_SLACK = 4 };
enum { VERSION_DEMOTED = 1, VERSION_ADOPTED = 2 };

struct catalog {
    struct lock lock;
    struct catalog_record **records;
    size_t count, room;
    size_t bytes;
    uint64_t highest;             /* version issued or seen */
    uint64_t of_all, of_majority; /* see catalog_allow_trims() */
    bool is_crowded; /* it has too many tombstones that cannot be purged */
    _Atomic uint64_t generation;
    _Atomic bool is_compared;
};

struct catalog *
catalog_new(void)
{
    return mem_must_zero(sizeof(struct catalog));
}

struct catalog_record *
catalog_retain(struct catalog_record *record)
{
    atomic_fetch_add(&record->references, 1);
    return record;
}

void
catalog_release(struct catalog_record *record)
{
    if (atomic_fetch_sub(&record->references, 1) == 1) mem_free(record);
}

void
catalog_free(struct catalog *catalog)
{
    size_t i;

    if (catalog == NULL) return;
    for (i = 0; i < catalog->count; i++)
        catalog_release(catalog->records[i]);
    mem_free(catalog->records);
    mem_free(catalog);
}

/* ---- records ---- */

static size_t
size_of(const struct catalog_record *record)
{
    return HEAD_BYTES + record->name.size + record->value.size;
}

void
catalog_encode_record(struct buf *out, const struct catalog_record *record)
{
    wire_put_u8(out, record->kind);
    wire_put_u8(out, record->is_deleted);
    wire_put_u64(out, record->version);
    wire_put_bytes(out, record->name);
    wire_put_bytes(out, record->value);
}

/* The record borrows from the reader, and has no hash yet. */
static bool
read_record(struct wire_reader *reader, struct catalog_record *record)
{
    uint8_t is_deleted;

    if (reader->at == reader->end) return false;
    record->kind = wire_u8(reader);
    is_deleted = wire_u8(reader);
    record->is_deleted = is_deleted != 0;
    record->version = wire_u64(reader);
    record->name = wire_bytes(reader);
    record->value = wire_bytes(reader);
    if (is_deleted > 1 || record->version == 0 ||
        record->version >= VERSION_LIMIT ||
        (is_deleted ? record->value.size > 0 : record->name.size == 0))
        reader->is_bad = true;
    return !reader->is_bad;
}

static uint64_t
hash_of(const struct catalog_record *record)
{
    uint64_t head = hash_mix(record->version,
                             2u * record->kind + (unsigned)record->is_deleted);

    return hash_mix(hash_mix(head, hash_plain(record->name)),
                    hash_plain(record->value));
}

static struct catalog_record *
copy_record(const struct catalog_record *from)
{
    size_t name_size = from->name.size, value_size = from->value.size;
    struct catalog_record *record =
        mem_must(sizeof(*record) + name_size + value_size);
    char *data = (char *)(record + 1);

    *record = (struct catalog_record){
        .references = 1,
        .kind = from->kind,
        .is_deleted = from->is_deleted,
        .version = from->version,
        .hash = from->hash,
        .name = bytes_of(data, name_size),
        .value = bytes_of(data + name_size, value_size),
    };
    if (name_size > 0) memcpy(data, from->name.data, name_size);
    if (value_size > 0) memcpy(data + name_size, from->value.data, value_size);
    return record;
}

static int
compare_key(const struct catalog_record *record, uint8_t kind,
            struct bytes name)
{
    size_t common = min_u64(record->name.size, name.size);
    int order = record->kind - kind;

    if (order == 0 && common > 0)
        order = memcmp(record->name.data, name.data, common);
    if (order != 0) return order;
    return (record->name.size > name.size) - (record->name.size < name.size);
}

/* Return the record or NULL, and in any case its place. */
static struct catalog_record *
find(const struct catalog *catalog, uint8_t kind, struct bytes name,
     size_t *place)
{
    size_t low = 0, high = catalog->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (compare_key(catalog->records[middle], kind, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *place = low;
    if (low == catalog->count ||
        compare_key(catalog->records[low], kind, name) != 0)
        return NULL;
    return catalog->records[low];
}

static uint64_t
floor_of(const struct catalog *catalog, uint8_t kind)
{
    size_t place;
    const struct catalog_record *record =
        find(catalog, kind, BYTES_LIT(""), &place);

    return record != NULL ? record->version : 0;
}

/* ---- merging ---- */

static bool
outranks(const struct catalog_record *a, const struct catalog_record *b)
{
    return a->version != b->version ? a->version > b->version
                                    : a->hash > b->hash;
}

static bool
is_tombstone(const struct catalog_record *record)
{
    return record->is_deleted && record->name.size > 0;
}

/* Remove what the floors have deleted, and tombstones below `oldest`. */
static void
sweep(struct catalog *catalog, uint64_t oldest)
{
    const struct catalog_record *floor = NULL;
    size_t kept = 0, i;

    for (i = 0; i < catalog->count; i++) {
        struct catalog_record *record = catalog->records[i];

        if (record->name.size == 0) {
            floor = record;
        } else if ((record->is_deleted && record->version < oldest) ||
                   (floor != NULL && floor->kind == record->kind &&
                    record->version <= floor->version)) {
            catalog->bytes -= size_of(record);
            catalog_release(record);
            continue;
        }
        catalog->records[kept++] = record;
    }
    catalog->count = kept;
}

static int
newer_first(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;

    return (first < second) - (first > second);
}

/* Return the newest version that was dropped, or 0. What a peer has purged may
 * go too, so that the catalogs become equal. */
static uint64_t
trim_tombstones(struct catalog *catalog)
{
    uint64_t known =
        max_u64(catalog->of_all, floor_of(catalog, CATALOG_TRIMMED));
    uint64_t *versions, trimmed = 0;
    size_t count = 0, i;

    catalog->is_crowded = false;
    if (catalog->count <= CATALOG_TOMBSTONES_KEPT) return 0;
    versions = mem_must_array(NULL, catalog->count, sizeof(*versions));
    for (i = 0; i < catalog->count; i++) {
        if (is_tombstone(catalog->records[i]))
            versions[count++] = catalog->records[i]->version;
    }
    if (count > CATALOG_TOMBSTONES_KEPT)
        qsort(versions, count, sizeof(*versions), newer_first);
    for (i = CATALOG_TOMBSTONES_KEPT; i < count && trimmed == 0; i++) {
        if (i == CATALOG_TOMBSTONES_MAX)
            known = max_u64(known, catalog->of_majority);
        if (versions[i] <= known)
            trimmed = versions[i];
        else
            catalog->is_crowded = i >= CATALOG_TOMBSTONES_MAX;
    }
    if (trimmed > 0) sweep(catalog, trimmed + 1);
    mem_free(versions);
    return trimmed;
}

static void
open_gap(struct catalog *catalog, size_t place)
{
    const size_t pointer_bytes = sizeof(struct catalog_record *);

    if (catalog->count == catalog->room) {
        catalog->room = 2 * catalog->room + 8;
        catalog->records =
            mem_must_array(catalog->records, catalog->room, pointer_bytes);
    }
    memmove(&catalog->records[place + 1], &catalog->records[place],
            (catalog->count++ - place) * pointer_bytes);
}

static bool
merge_record(struct catalog *catalog, struct catalog_record *record)
{
    size_t place;
    struct catalog_record *old =
        find(catalog, record->kind, record->name, &place);

    catalog->highest = max_u64(catalog->highest, record->version);
    record->hash = hash_of(record);
    if (record->version <= floor_of(catalog, record->kind) ||
        (old != NULL && !outranks(record, old)))
        return false;
    if (record->name.size > 0 && (old == NULL || !record->is_deleted) &&
        (catalog->count >= MERGE_SLACK * CATALOG_RECORDS_MAX ||
         catalog->bytes + size_of(record) > MERGE_SLACK * CATALOG_BYTES_MAX))
        return false;
    if (old != NULL) {
        catalog->bytes -= size_of(old);
        catalog_release(old);
    } else {
        open_gap(catalog, place);
    }
    catalog->records[place] = copy_record(record);
    catalog->bytes += size_of(record);
    if (record->name.size == 0) sweep(catalog, 0);
    return true;
}

/* Nodes publish or forget the other kinds by themselves. The default user is
 * never deleted, and would be open without its record. */
static bool
is_deletable(const struct catalog_record *record)
{
    return !record->is_deleted &&
           (record->kind < CATALOG_USER_FILES ||
            record->kind > CATALOG_TRIMMED) &&
           compare_key(record, CATALOG_USERS, BYTES_LIT("default")) != 0;
}

static bool
may_be_deleted(const struct catalog_record *record, uint64_t trimmed)
{
    return record->version <= trimmed && record->version != VERSION_DEMOTED &&
           is_deletable(record);
}

/* Drop the old records that another whole catalog lacks. */
static void
drop_missed_deletions(struct catalog *catalog, struct bytes others,
                      uint64_t trimmed)
{
    struct wire_reader reader = wire_reader(others);
    bool *is_listed = mem_must_zero(catalog->count + 1);
    struct catalog_record other;
    size_t place, kept = 0;

    while (read_record(&reader, &other)) {
        if (find(catalog, other.kind, other.name, &place) != NULL)
            is_listed[place] = true;
    }
    for (size_t i = 0; i < catalog->count; i++) {
        struct catalog_record *record = catalog->records[i];

        if (is_listed[i] || !may_be_deleted(record, trimmed)) {
            catalog->records[kept++] = record;
        } else {
            catalog->bytes -= size_of(record);
            catalog_release(record);
        }
    }
    catalog->count = kept;
    mem_free(is_listed);
}

/* Return true if any tombstone was purged. */
static bool
trim(struct catalog *catalog)
{
    struct catalog_record mark = {.kind = CATALOG_TRIMMED,
                                  .is_deleted = true,
                                  .version = trim_tombstones(catalog),
                                  .name = BYTES_LIT(""),
                                  .value = BYTES_LIT("")};

    (void)merge_record(catalog, &mark);
    return mark.version > 0;
}

bool
catalog_merge(struct catalog *catalog, struct bytes records)
{
    struct wire_reader reader = wire_reader(records);
    struct catalog_record record;
    uint64_t own_trimmed, their_trimmed = 0;
    bool has_changed = false;
    size_t place;

    while (read_record(&reader, &record)) {
        if (record.kind == CATALOG_TRIMMED && record.name.size == 0)
            their_trimmed = record.version;
    }
    if (reader.is_bad) return false;
    reader = wire_reader(records);
    lock_take(&catalog->lock);
    own_trimmed = floor_of(catalog, CATALOG_TRIMMED);
    if (their_trimmed > own_trimmed)
        drop_missed_deletions(catalog, records, their_trimmed);
    while (read_record(&reader, &record)) {
        if (their_trimmed >= own_trimmed ||
            !may_be_deleted(&record, own_trimmed) ||
            find(catalog, record.kind, record.name, &place) != NULL)
            has_changed |= merge_record(catalog, &record);
    }
    if (has_changed) {
        (void)trim(catalog);
        atomic_fetch_add(&catalog->generation, 1);
    }
    lock_drop(&catalog->lock);
    return true;
}

void
catalog_demote(struct catalog *catalog)
{
    size_t count, i;

    lock_take(&catalog->lock);
    count = catalog->count;
    catalog->count = catalog->bytes = 0;
    catalog->of_all = catalog->of_majority = 0;
    for (i = 0; i < count; i++) {
        struct catalog_record *old = catalog->records[i];

        if (!old->is_deleted) {
            struct catalog_record *record = copy_record(old);

            record->version = VERSION_DEMOTED;
            record->hash = hash_of(record);
            catalog->records[catalog->count++] = record;
            catalog->bytes += size_of(record);
        }
        catalog_release(old);
    }
    if (count > 0) atomic_fetch_add(&catalog->generation, 1);
    lock_drop(&catalog->lock);
}

void
catalog_put_adopted(struct catalog *catalog, struct buf *change)
{
    lock_take(&catalog->lock);
    for (size_t i = 0; i < catalog->count; i++) {
        const struct catalog_record *old = catalog->records[i];

        if (old->version != VERSION_DEMOTED || !is_deletable(old)) continue;
        catalog_encode_record(
            change, &(struct catalog_record){.kind = old->kind,
                                             .version = VERSION_ADOPTED,
                                             .name = old->name,
                                             .value = old->value});
    }
    lock_drop(&catalog->lock);
}

void
catalog_note_comparison(struct catalog *catalog)
{
    catalog->is_compared = true;
}

bool
catalog_is_compared(const struct catalog *catalog)
{
    return catalog->is_compared;
}

bool
catalog_allow_trims(struct catalog *catalog, uint64_t of_all,
                    uint64_t of_majority)
{
    bool has_risen, is_crowded;

    lock_take(&catalog->lock);
    has_risen = of_all > catalog->of_all || of_majority > catalog->of_majority;
    catalog->of_all = of_all;
    catalog->of_majority = of_majority;
    if (has_risen && trim(catalog)) atomic_fetch_add(&catalog->generation, 1);
    is_crowded = catalog->is_crowded;
    lock_drop(&catalog->lock);
    return is_crowded;
}

void
catalog_forget(struct catalog *catalog, enum catalog_kind kind)
{
    size_t kept = 0, i;

    lock_take(&catalog->lock);
    for (i = 0; i < catalog->count; i++) {
        struct catalog_record *record = catalog->records[i];

        if (record->kind != kind) {
            catalog->records[kept++] = record;
        } else {
            catalog->bytes -= size_of(record);
            catalog_release(record);
        }
    }
    if (kept < catalog->count) atomic_fetch_add(&catalog->generation, 1);
    catalog->count = kept;
    lock_drop(&catalog->lock);
}

/* ---- changes ---- */

static void
put_versioned(struct catalog *catalog, struct buf *change,
              struct catalog_record *record, int64_t wall_ms)
{
    lock_take(&catalog->lock);
    catalog->highest = max_u64(catalog->highest + 1, (uint64_t)wall_ms);
    record->version = catalog->highest;
    lock_drop(&catalog->lock);
    catalog_encode_record(change, record);
}

void
catalog_put(struct catalog *catalog, struct buf *change, enum catalog_kind kind,
            struct bytes name, struct bytes value, int64_t wall_ms)
{
    struct catalog_record record = {
        .kind = (uint8_t)kind, .name = name, .value = value};

    ASSERT(name.size > 0);
    put_versioned(catalog, change, &record, wall_ms);
}

void
catalog_delete(struct catalog *catalog, struct buf *change,
               enum catalog_kind kind, struct bytes name, int64_t wall_ms)
{
    struct catalog_record record = {
        .kind = (uint8_t)kind, .is_deleted = true, .name = name};

    put_versioned(catalog, change, &record, wall_ms);
}

void
catalog_put_again(struct catalog *catalog, struct buf *change,
                  const struct catalog_record *record, int64_t wall_ms)
{
    struct catalog_record again = {
        .kind = record->kind, .name = record->name, .value = record->value};

    lock_take(&catalog->lock);
    again.version = max_u64(catalog->highest + 1, (uint64_t)wall_ms);
    lock_drop(&catalog->lock);
    catalog_encode_record(change, &again);
}

bool
catalog_repeat(struct catalog *catalog, struct bytes change)
{
    struct wire_reader reader = wire_reader(change);
    struct catalog_record put, *own;
    size_t place;
    bool is_same;

    if (!read_record(&reader, &put) || !wire_is_done(&reader) || put.is_deleted)
        return false;
    lock_take(&catalog->lock);
    own = find(catalog, put.kind, put.name, &place);
    is_same =
        own != NULL && !own->is_deleted && bytes_equal(own->value, put.value);
    if (is_same) atomic_fetch_add(&own->repeats, 1);
    lock_drop(&catalog->lock);
    return is_same;
}

void
catalog_encode_rivals(struct catalog *catalog, enum catalog_kind kind,
                      struct bytes change, struct buf *out)
{
    struct wire_reader reader = wire_reader(change);
    struct catalog_record record;
    size_t place;

    lock_take(&catalog->lock);
    while (read_record(&reader, &record)) {
        const struct catalog_record *own =
            record.kind == kind
                ? find(catalog, record.kind, record.name, &place)
                : NULL;

        if (own != NULL && (own->is_deleted != record.is_deleted ||
                            !bytes_equal(own->value, record.value)))
            catalog_encode_record(out, own);
    }
    lock_drop(&catalog->lock);
}

/* Return true if the change fits even if it replaces nothing. */
static bool
has_room_beside(struct catalog *catalog, struct bytes change)
{
    bool fits;

    lock_take(&catalog->lock);
    fits = catalog->bytes + change.size <= CATALOG_BYTES_MAX &&
           catalog->count + change.size / HEAD_BYTES <= CATALOG_RECORDS_MAX;
    lock_drop(&catalog->lock);
    return fits;
}

bool
catalog_has_room(struct catalog *catalog, struct bytes change)
{
    size_t bytes = 0, count = 0, tombstones = 0, i;
    struct catalog *trial;

    if (change.size > CATALOG_BYTES_MAX) return false;
    if (has_room_beside(catalog, change)) return true;
    trial = catalog_new();
    lock_take(&catalog->lock);
    for (i = 0; i < catalog->count; i++) {
        open_gap(trial, i);
        trial->records[i] = catalog_retain(catalog->records[i]);
    }
    trial->bytes = catalog->bytes;
    trial->of_all = catalog->of_all;
    trial->of_majority = catalog->of_majority;
    lock_drop(&catalog->lock);
    (void)catalog_merge(trial, change);
    for (i = 0; i < trial->count; i++) {
        if (trial->records[i]->is_deleted &&
            (!is_tombstone(trial->records[i]) ||
             ++tombstones <= CATALOG_TOMBSTONES_MAX))
            continue;
        bytes += size_of(trial->records[i]);
        count++;
    }
    catalog_free(trial);
    return bytes <= CATALOG_BYTES_MAX && count <= CATALOG_RECORDS_MAX;
}

/* ---- reading ---- */

uint64_t
catalog_generation(const struct catalog *catalog)
{
    return atomic_load(&catalog->generation);
}

uint64_t
catalog_digest(struct catalog *catalog)
{
    uint64_t digest = 0;
    size_t i;

    lock_take(&catalog->lock);
    for (i = 0; i < catalog->count; i++)
        digest += catalog->records[i]->hash;
    lock_drop(&catalog->lock);
    return digest;
}

uint64_t
catalog_floor(struct catalog *catalog, enum catalog_kind kind)
{
    uint64_t version;

    lock_take(&catalog->lock);
    version = floor_of(catalog, (uint8_t)kind);
    lock_drop(&catalog->lock);
    return version;
}

/* Return the place of a kind's first record, and of the one behind its last. */
static size_t
find_kind(const struct catalog *catalog, enum catalog_kind kind, size_t *end)
{
    size_t first;

    (void)find(catalog, (uint8_t)kind, bytes_of(NULL, 0), &first);
    (void)find(catalog, (uint8_t)(kind + 1), bytes_of(NULL, 0), end);
    return first;
}

uint64_t
catalog_newest(struct catalog *catalog, enum catalog_kind kind)
{
    uint64_t version = 0;
    size_t end;

    lock_take(&catalog->lock);
    for (size_t i = find_kind(catalog, kind, &end); i < end; i++)
        version = max_u64(version, catalog->records[i]->version);
    lock_drop(&catalog->lock);
    return version;
}

uint64_t
catalog_last_version(struct catalog *catalog)
{
    uint64_t version = 0;

    lock_take(&catalog->lock);
    for (size_t i = 0; i < catalog->count; i++)
        version = max_u64(version, catalog->records[i]->version);
    lock_drop(&catalog->lock);
    return version;
}

uint64_t
catalog_last_version_in(struct bytes records)
{
    struct wire_reader reader = wire_reader(records);
    struct catalog_record record;
    uint64_t version = 0;

    while (read_record(&reader, &record))
        version = max_u64(version, record.version);
    return version;
}

struct catalog_record *
catalog_get(struct catalog *catalog, enum catalog_kind kind, struct bytes name)
{
    struct catalog_record *record = NULL;
    size_t place;

    lock_take(&catalog->lock);
    if (find(catalog, (uint8_t)kind, name, &place) != NULL &&
        !catalog->records[place]->is_deleted)
        record = catalog_retain(catalog->records[place]);
    lock_drop(&catalog->lock);
    return record;
}

bool
catalog_is_deleted(struct catalog *catalog, enum catalog_kind kind,
                   struct bytes name)
{
    const struct catalog_record *record;
    bool is_deleted;
    size_t place;

    lock_take(&catalog->lock);
    record = find(catalog, (uint8_t)kind, name, &place);
    is_deleted = record != NULL ? record->is_deleted
                                : floor_of(catalog, (uint8_t)kind) > 0 ||
                                      floor_of(catalog, CATALOG_TRIMMED) > 0;
    lock_drop(&catalog->lock);
    return is_deleted;
}

struct catalog_record **
catalog_list(struct catalog *catalog, enum catalog_kind kind, size_t *count)
{
    struct catalog_record **list;
    size_t i, end;

    *count = 0;
    lock_take(&catalog->lock);
    i = find_kind(catalog, kind, &end);
    list = mem_must_array(NULL, end - i, sizeof(struct catalog_record *));
    for (; i < end; i++) {
        struct catalog_record *record = catalog->records[i];

        if (!record->is_deleted) list[(*count)++] = catalog_retain(record);
    }
    lock_drop(&catalog->lock);
    return list;
}

void
catalog_encode(struct catalog *catalog, struct buf *out)
{
    size_t i;

    lock_take(&catalog->lock);
    buf_must_reserve(out, catalog->bytes + CHECK_BYTES);
    for (i = 0; i < catalog->count; i++)
        catalog_encode_record(out, catalog->records[i]);
    lock_drop(&catalog->lock);
}

void
catalog_encode_file(struct catalog *catalog, struct buf *out)
{
    wire_put_raw(out, BYTES_LIT(MAGIC));
    catalog_encode(catalog, out);
    wire_put_u64(out, hash_plain(buf_bytes(out)));
}

bool
catalog_decode_file(struct bytes file, struct bytes *records)
{
    size_t size = file.size - CHECK_BYTES;

    if (file.size < MAGIC_BYTES + CHECK_BYTES ||
        memcmp(file.data, MAGIC, MAGIC_BYTES) != 0 ||
        bytes_little(file.data + size, CHECK_BYTES) !=
            hash_plain(bytes_of(file.data, size)))
        return false;
    *records = bytes_of(file.data + MAGIC_BYTES, size - MAGIC_BYTES);
    return true;
}
