#include "storage/store/table.h"

#include "base/err.h"
#include "base/memory.h"

#include <string.h>

static_assert(TABLE_BUCKETS_MAX <= 65535 / 2, "homes fit 32 bits");

/* Bucket counts that waste nothing in an allocator whose classes are a
 * quarter apart. */
static const uint16_t SIZES[] = {
    1,  2,  3,  4,  5,  6,  7,  8,  10,  12,  14,  16,  20,  24,
    28, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, TABLE_BUCKETS_MAX};

/* Entries that so many buckets may hold: 25/28 full. */
static uint32_t
limit_of(uint32_t buckets)
{
    return buckets == 1 ? BUCKET_ENTRIES : buckets * 25 / 4;
}

void
table_deinit(struct table *table)
{
    mem_free(table->buckets);
    mem_free(table->levels);
    *table = (struct table){0};
}

bool
table_set_level(struct table *table, struct place place, uint32_t level)
{
    uint32_t change = table_level(table, place) ^ level;

    if (change == 0) return true;
    if (table->levels == NULL) {
        size_t bytes = table->bucket_count * sizeof(*table->levels);

        table->levels = mem_try(bytes);
        if (table->levels == NULL) return false;
        memset(table->levels, 0, bytes);
    }
    table->levels[place.bucket - table->buckets] ^= change << 4 * place.at;
    return true;
}

static inline void
copy_meta(struct table *table, struct place to, const struct table *source,
          struct place from)
{
    place_set_heat(to, place_heat(from));
    place_set_age(to, place_age(from));
    place_set_expiry(to, place_has_expiry(from));
    place_set_candidate(to, place_is_candidate(from));
    if (source->levels != NULL &&
        !table_set_level(table, to, table_level(source, from)))
        table_set_mark(table, to, MARK_READ);
}

void
table_copy_meta(struct table *table, struct place to,
                const struct table *source, struct place from)
{
    table_set_mark(table, to, place_mark(from));
    copy_meta(table, to, source, from);
}

void
table_mark_tag(struct table *table, uint32_t tag, uint32_t mark)
{
    uint32_t at = table_home(table, tag);

    for (uint32_t looked = 0; looked < table->bucket_count; looked++) {
        struct bucket *bucket = &table->buckets[at];

        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            if (entry_tag(bucket->entry[i]) == tag && bucket->entry[i] != 0)
                table_set_mark(table, (struct place){bucket, i}, mark);
        }
        if (bucket_passed(bucket) == 0) break;
        if (++at == table->bucket_count) at = 0;
    }
}

struct place
table_find_object(const struct table *table, uint32_t tag,
                  const struct object *object)
{
    uint64_t wanted = entry_make(tag, object) | MARK_UNREAD;
    uint32_t home, looked, i;

    if (table->buckets == NULL) return (struct place){NULL, 0};
    home = table_home(table, tag);
    for (looked = 0; looked < table->bucket_count; looked++) {
        struct bucket *bucket = &table->buckets[home];

        for (i = 0; i < BUCKET_ENTRIES; i++) {
            if ((bucket->entry[i] | MARK_UNREAD) == wanted)
                return (struct place){bucket, i};
        }
        if (bucket_passed(bucket) == 0) break;
        if (++home == table->bucket_count) home = 0;
    }
    return (struct place){NULL, 0};
}

static void
passed_change(struct bucket *bucket, int32_t by)
{
    uint32_t passed = bucket_passed(bucket);

    if (passed == META_PASSED_MAX) return; /* lost count: never less */
    bucket->meta &= ~(UINT64_C(255) << META_PASSED_SHIFT);
    bucket->meta |= (uint64_t)((int32_t)passed + by) << META_PASSED_SHIFT;
}

static struct place
put_entry(struct table *table, uint64_t entry)
{
    uint32_t at = table_home(table, entry_tag(entry)), i;

    for (;;) {
        struct bucket *bucket = &table->buckets[at];

        for (i = 0; i < BUCKET_ENTRIES; i++) {
            if (bucket->entry[i] == 0) {
                bucket->entry[i] = entry;
                return (struct place){bucket, i};
            }
        }
        passed_change(bucket, 1);
        if (++at == table->bucket_count) at = 0;
    }
}

static int
resize(struct table *table, uint32_t buckets)
{
    struct table larger = *table;
    uint32_t b, i;

    ASSERT(limit_of(buckets) >= table->used);
    ASSERT(table->buckets != NULL || table->bucket_count == 0);
    larger.bucket_count = buckets;
    larger.levels = NULL;
    larger.buckets =
        mem_try_aligned((size_t)buckets * sizeof(struct bucket), 64);
    if (larger.buckets == NULL) return ERR_MEMORY;
    memset(larger.buckets, 0, (size_t)buckets * sizeof(struct bucket));
    for (b = 0; b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place from = {&table->buckets[b], i}, to;

            if (from.bucket->entry[i] == 0) continue;
            to = put_entry(&larger, from.bucket->entry[i]);
            copy_meta(&larger, to, table, from);
        }
    }
    mem_free(table->buckets);
    mem_free(table->levels);
    *table = larger;
    return ERR_OK;
}

int
table_reserve(struct table *table, bool is_filling)
{
    uint32_t wanted = table->bucket_count, i = 0;

    if (LIKELY(table->buckets != NULL &&
               table->used < limit_of(table->bucket_count))) {
        return ERR_OK;
    }
    if (table->bucket_count == TABLE_BUCKETS_MAX) return ERR_LIMIT;
    if (UNLIKELY(is_filling)) /* fewer steps, each of which moves all */
        wanted = (uint32_t)min_u64(2 * wanted, TABLE_BUCKETS_MAX - 1);
    while (SIZES[i] <= wanted)
        i++;
    return resize(table, SIZES[i]);
}

void
table_fit(struct table *table)
{
    uint32_t i = 0;

    if (table->used == 0) return;
    while (limit_of(SIZES[i]) < table->used)
        i++;
    if (SIZES[i] < table->bucket_count) (void)resize(table, SIZES[i]);
}

struct place
table_add(struct table *table, uint32_t tag, const struct object *object)
{
    struct place place;

    ASSERT(table->used < limit_of(table->bucket_count));
    place = put_entry(table, entry_make(tag, object) | MARK_UNREAD);
    table->used++;
    place_set_heat(place, 0);
    place_set_expiry(place, false);
    return place;
}

void
table_remove(struct table *table, struct place place)
{
    uint64_t entry = place.bucket->entry[place.at];
    uint32_t at = table_home(table, entry_tag(entry));

    ASSERT(entry != 0 && table->used > 0);
    while (&table->buckets[at] != place.bucket) {
        passed_change(&table->buckets[at], -1);
        if (++at == table->bucket_count) at = 0;
    }
    place.bucket->entry[place.at] = 0;
    if (table->levels != NULL) (void)!table_set_level(table, place, 0);
    place_set_heat(place, 0);
    place_set_expiry(place, false);
    table->used--;
}

void
table_shrink(struct table *table)
{
    uint32_t i = 0;

    if (table->buckets == NULL) return;
    if (table->used == 0) {
        mem_free(table->buckets);
        mem_free(table->levels);
        table->buckets = NULL;
        table->levels = NULL;
        table->bucket_count = 0;
        return;
    }
    if (table->used * 3 > limit_of(table->bucket_count)) return;
    while (limit_of(SIZES[i]) < table->used * 3 / 2 + 1)
        i++;
    if (SIZES[i] < table->bucket_count) (void)resize(table, SIZES[i]);
}

/* Counts the buckets that each entry passed over; false if an entry cannot be
 * found from its home. */
static bool
count_passed(const struct table *table, uint32_t passed[TABLE_BUCKETS_MAX],
             uint32_t *used)
{
    uint32_t b, i;

    for (b = 0; b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            uint64_t entry = table->buckets[b].entry[i];
            uint32_t at;

            if (entry == 0) continue;
            (*used)++;
            if (table_find_object(table, entry_tag(entry), entry_object(entry))
                    .bucket == NULL) {
                return false;
            }
            at = table_home(table, entry_tag(entry));
            for (; at != b; at = at + 1 == table->bucket_count ? 0 : at + 1)
                passed[at]++;
        }
    }
    return true;
}

bool
table_ok(const struct table *table)
{
    uint32_t passed[TABLE_BUCKETS_MAX] = {0}, used = 0, b, i;

    if (!count_passed(table, passed, &used)) return false;
    for (b = 0; b < table->bucket_count; b++) {
        const struct bucket *bucket = &table->buckets[b];

        if (bucket_passed(bucket) != passed[b] &&
            bucket_passed(bucket) != META_PASSED_MAX) {
            return false;
        }
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct place place = {&table->buckets[b], i};

            if (bucket->entry[i] != 0) continue;
            if (place_heat(place) != 0 || place_has_expiry(place) ||
                table_level(table, place) != 0)
                return false;
        }
    }
    return used == table->used && used <= limit_of(table->bucket_count);
}

void
table_visit_tags(const struct table *table, uint32_t from, uint32_t to,
                 table_visitor *fn, void *context)
{
    uint32_t at, last, looked, i;

    if (table->buckets == NULL || from >= to) return;
    at = table_home(table, from);
    last = table_home(table, to - 1);
    for (looked = 0; looked < table->bucket_count; looked++) {
        const struct bucket *bucket = &table->buckets[at];

        if (to - from > 1) table_prefetch_objects(table, at);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            uint64_t entry = bucket->entry[i];
            uint32_t tag = entry_tag(entry);

            if (entry == 0 || tag < from || tag >= to) continue;
            fn(context, entry_object(entry));
        }
        if (at == last) {
            if (bucket_passed(bucket) == 0) break;
            last = (last + 1) % table->bucket_count; /* some went further */
        }
        if (++at == table->bucket_count) at = 0;
    }
}
