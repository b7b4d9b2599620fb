/*
 * term_map.c - lists of postings in hash buckets, rebuilt in small steps.
 *
 *     bucket:   | sizes | the heads of its lists, by key | their postings |
 *     posting:  | 14 bits of place | 11 of generation | 7 of occurrences |
 *
 * Most terms are rare, so a list has no allocation of its own. A rebuild moves
 * the live postings to a table of the right size. That is how a map grows,
 * shrinks and loses its dead postings.
 */
#include "storage/index/term_map.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/store/state.h"

enum {
    GENERATIONS = 1 << 11,
    PLACE_SHIFT = 11 + TERMS_COUNT_BITS,
    /* Postings of two periods of wear can exist at once. */
    WEAR_MAX = GENERATIONS / 2 - 1,
    WEAR_REBUILT = WEAR_MAX - WEAR_MAX / 4,
    BUCKET_BYTES = 192, /* after a rebuild; twice as many cause the next */
    DEAD_SHARE = 8,     /* of the postings may be dead */
    BATCH_TERMS = 16,
    BUCKET_COST = 100,
    LIST_COST = 60,
    POSTING_COST = 3,
};

static_assert(1 << (32 - PLACE_SHIFT) == GROUP_BLOCKS * BLOCK_ROWS_MAX,
              "a place fits a posting");

struct __attribute__((packed, aligned(4))) list_head {
    uint64_t key; /* an entry without its count */
    uint32_t count;
};

struct term_bucket {
    uint32_t room, list_count, posting_count;
    struct list_head heads[];
};

/* A list in a bucket, or the gap before it. */
struct cursor {
    struct term_bucket *bucket; /* may be NULL */
    uint32_t list, posting;
};

struct list {
    uint64_t key;
    uint32_t *postings, count;
};

/* ---- finding a list ---- */

static uint32_t
index_of(const struct term_table *table, uint64_t hash)
{
    return (uint32_t)((hash >> 32) * table->size >> 32);
}

/* The map must have a table. */
static struct term_bucket **
bucket_of(const struct term_map *map, uint64_t hash)
{
    uint32_t at = index_of(&map->old, hash);

    if (map->old.size > 0 && at >= map->old_at && hash >= map->moved)
        return &map->old.buckets[at];
    return &map->table.buckets[index_of(&map->table, hash)];
}

static uint32_t *
postings_of(struct term_bucket *bucket)
{
    return (void *)(bucket->heads + bucket->list_count);
}

static bool
has_list(const struct cursor *at)
{
    return at->bucket != NULL && at->list < at->bucket->list_count;
}

static struct cursor
seek_key(struct term_bucket *bucket, uint64_t key)
{
    struct cursor at = {bucket, 0, 0};

    while (has_list(&at) && bucket->heads[at.list].key < key)
        at.posting += bucket->heads[at.list++].count;
    return at;
}

static struct cursor
seek_term(const struct term_map *map, uint64_t hash)
{
    return seek_key(map->table.size > 0 ? *bucket_of(map, hash) : NULL, hash);
}

/* Take the term's list for its next field. Return false after the last. */
static bool
take_list(struct cursor *at, uint64_t hash, struct list *list)
{
    struct list_head head;

    if (!has_list(at)) return false;
    head = at->bucket->heads[at->list];
    if (terms_hash_of(head.key) != hash) return false;
    *list = (struct list){head.key, postings_of(at->bucket) + at->posting,
                          head.count};
    at->list++;
    at->posting += head.count;
    return true;
}

/* Return the first posting from `low` on that is not before the place. */
static uint32_t
seek_place(const struct list *list, uint32_t low, uint32_t place)
{
    uint32_t high = low;

    /* A block's postings end within a few strides. */
    for (uint32_t step = BLOCK_ROWS_MAX;
         high < list->count && list->postings[high] >> PLACE_SHIFT < place;
         step *= 2) {
        low = high + 1;
        high = (uint32_t)min_u64((uint64_t)high + step, list->count);
    }
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        bool is_before = list->postings[middle] >> PLACE_SHIFT < place;

        low = is_before ? middle + 1 : low;
        high = is_before ? high : middle;
    }
    return low;
}

static inline bool
is_live(const struct term_place *places, uint32_t posting)
{
    return places[posting >> PLACE_SHIFT].generation ==
           (posting >> TERMS_COUNT_BITS) % GENERATIONS;
}

/* ---- reading ---- */

void
term_map_blocks(const struct term_map *map, uint64_t hash,
                struct block_set *blocks)
{
    struct cursor cursor = seek_term(map, hash);
    struct list list;

    while (take_list(&cursor, hash, &list)) {
        for (uint32_t at = 0; at < list.count;) {
            uint32_t number =
                (list.postings[at] >> PLACE_SHIFT) / BLOCK_ROWS_MAX;

            block_set_put(blocks, number, true);
            at = seek_place(&list, at + 1, row_place(number + 1, 0));
        }
    }
}

uint64_t
term_map_rows(const struct term_map *map, uint64_t hash,
              uint64_t rows[GROUP_BLOCKS])
{
    const struct term_place *places = map->places;
    struct cursor cursor = seek_term(map, hash);
    uint64_t count = 0;
    struct list list;

    for (; take_list(&cursor, hash, &list); count += list.count) {
        for (uint32_t at = 0; at < list.count; at++) {
            uint32_t posting = list.postings[at];
            uint32_t place = posting >> PLACE_SHIFT;

            if (is_live(places, posting))
                rows[place / BLOCK_ROWS_MAX] |= row_bit(place % BLOCK_ROWS_MAX);
        }
    }
    return count;
}

bool
term_map_read(const struct term_map *map, uint64_t hash, uint32_t first,
              uint32_t end, struct buf *hits)
{
    struct cursor cursor = seek_term(map, hash);
    struct list list;

    while (take_list(&cursor, hash, &list)) {
        uint32_t at = seek_place(&list, 0, first);
        uint32_t stop = seek_place(&list, at, end);

        if (buf_reserve(hits, (stop - at) * sizeof(struct term_hit)) != ERR_OK)
            return false;
        for (; at < stop; at++) {
            uint32_t posting = list.postings[at];

            if (!is_live(map->places, posting)) continue;
            *(struct term_hit *)(void *)(hits->data + hits->used) =
                (struct term_hit){list.key | (posting & TERMS_COUNT_MAX),
                                  posting >> PLACE_SHIFT};
            hits->used += sizeof(struct term_hit);
        }
    }
    return true;
}

/* ---- writing ---- */

static uint64_t
bytes_for(uint64_t lists, uint64_t postings)
{
    return lists * sizeof(struct list_head) + postings * sizeof(uint32_t);
}

static bool
reserve(struct term_bucket **link, uint32_t lists, uint32_t postings)
{
    struct term_bucket *bucket = *link;
    uint64_t bytes = sizeof(*bucket) + bytes_for(lists, postings);

    if (bucket != NULL) {
        bytes += bytes_for(bucket->list_count, bucket->posting_count);
        if (bytes <= bucket->room) return true;
    }
    bytes = mem_good_size(bytes);
    bucket = bytes <= UINT32_MAX ? mem_try_resize(bucket, bytes) : NULL;
    if (bucket == NULL) return false;
    if (*link == NULL) bucket->list_count = bucket->posting_count = 0;
    bucket->room = (uint32_t)bytes;
    *link = bucket;
    return true;
}

/* Make a gap for postings of this place. The space must be reserved. */
static uint32_t *
open_gap(struct term_map *map, struct term_bucket *bucket, uint64_t key,
         uint32_t place, uint32_t count)
{
    struct cursor at = seek_key(bucket, key);
    struct list_head *head = &bucket->heads[at.list];
    struct list list;
    uint32_t before;

    if (!has_list(&at) || head->key != key) {
        memmove(head + 1, head,
                bytes_for(bucket->list_count - at.list, bucket->posting_count));
        *head = (struct list_head){key, 0};
        bucket->list_count++;
        map->lists++;
    }
    list = (struct list){key, postings_of(bucket) + at.posting, head->count};
    before = seek_place(&list, 0, place);
    memmove(list.postings + before + count, list.postings + before,
            bytes_for(0, bucket->posting_count - at.posting - before));
    head->count += count;
    bucket->posting_count += count;
    map->postings += count;
    return list.postings + before;
}

static uint64_t
key_of(uint64_t entry)
{
    return entry >> TERMS_COUNT_BITS << TERMS_COUNT_BITS;
}

/* Add the first entry, with its repetitions. */
static bool
add_term(struct term_map *map, uint32_t place, struct term_list *terms)
{
    uint64_t key = key_of(*terms->entries);
    struct term_bucket **link = bucket_of(map, terms_hash_of(key));
    uint32_t generation = map->places[place].generation, count = 1, *gap;

    while (count < terms->count && key_of(terms->entries[count]) == key)
        count++;
    if (!reserve(link, 1, count)) return false;
    gap = open_gap(map, *link, key, place, count);
    for (uint32_t i = 0; i < count; i++)
        gap[i] = place << PLACE_SHIFT | generation << TERMS_COUNT_BITS |
                 (uint32_t)(terms->entries[i] & TERMS_COUNT_MAX);
    terms_skip(terms, count);
    return true;
}

bool
term_map_add(struct term_map *map, uint32_t place, struct term_list *terms)
{
    uint32_t count = (uint32_t)min_u64(terms->count, BATCH_TERMS);

    /* A step for each term, so that no text can outgrow the table. */
    for (uint32_t i = 0; i < count && term_map_rebuild(map) > 0; i++)
        ;
    if (map->table.size == 0 || map->places[place].wear >= WEAR_MAX)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        const char *bucket =
            (void *)*bucket_of(map, terms_hash_of(terms->entries[i]));

        for (size_t at = 0; bucket != NULL && at <= BUCKET_BYTES; at += 64)
            PREFETCH(bucket + at);
    }
    for (uint32_t i = 0; i < count && terms->count > 0; i++)
        if (!add_term(map, place, terms)) return false;
    return true;
}

void
term_map_remove(struct term_map *map, uint32_t place, uint32_t count)
{
    struct term_place *own = &map->places[place];

    if (count == 0) return;
    own->generation = (uint16_t)((own->generation + 1) % GENERATIONS);
    map->is_worn |= ++own->wear >= WEAR_REBUILT;
    map->dead += count;
    ASSERT(own->wear <= WEAR_MAX && map->dead <= map->postings);
}

bool
term_map_extend(struct term_map *map, uint32_t count)
{
    struct term_place *places;

    if (count <= map->place_count) return true;
    places = mem_try_resize(map->places, count * sizeof(*places));
    if (places == NULL) return false;
    memset(places + map->place_count, 0,
           (count - map->place_count) * sizeof(*places));
    map->places = places;
    map->place_count = count;
    return true;
}

/* ---- rebuilding ---- */

bool
term_map_needs_rebuild(const struct term_map *map)
{
    return map->old.size > 0 || map->is_worn ||
           map->dead > map->postings / DEAD_SHARE ||
           bytes_for(map->lists, map->postings) >
               (uint64_t)map->table.size * 2 * BUCKET_BYTES;
}

static uint32_t
begin_rebuild(struct term_map *map)
{
    double live =
        (double)(map->postings - map->dead) / (double)max_u64(map->postings, 1);
    uint32_t size =
        1 + (uint32_t)((double)bytes_for(map->lists, map->postings) * live /
                       BUCKET_BYTES);
    size_t bytes = size * sizeof(struct term_bucket *);
    struct term_bucket **buckets = mem_try(bytes);

    if (buckets == NULL) return 0;
    map->old = map->table;
    map->table = (struct term_table){memset(buckets, 0, bytes), size};
    map->moved = map->old_at = 0;
    for (uint32_t at = 0; map->is_worn && at < map->place_count; at++)
        map->places[at].wear = 0;
    map->is_worn = false;
    return BUCKET_COST + size;
}

/* Drop the dead postings from the cursor on. Empty lists stay. */
static void
drop_dead(struct term_map *map, struct cursor at)
{
    struct term_bucket *bucket = at.bucket;
    uint32_t *postings = postings_of(bucket), kept = at.posting;

    for (; at.list < bucket->list_count; at.list++) {
        uint32_t end = at.posting + bucket->heads[at.list].count, first = kept;

        for (; at.posting < end; at.posting++) {
            postings[kept] = postings[at.posting];
            kept += is_live(map->places, postings[kept]);
        }
        bucket->heads[at.list].count = kept - first;
    }
    map->dead -= bucket->posting_count - kept;
    map->postings -= bucket->posting_count - kept;
    bucket->posting_count = kept;
}

/* Move all lists of the next term to the new table, or none. */
static bool
move_term(struct term_map *map, struct cursor *from)
{
    uint64_t hash = terms_hash_of(from->bucket->heads[from->list].key);
    struct term_bucket **link =
        &map->table.buckets[index_of(&map->table, hash)];
    struct cursor end = *from;
    struct list list;

    while (take_list(&end, hash, &list))
        ;
    if (end.posting > from->posting &&
        !reserve(link, end.list - from->list, end.posting - from->posting))
        return false;
    while (take_list(from, hash, &list)) {
        map->lists--;
        map->postings -= list.count;
        if (list.count > 0)
            memcpy(open_gap(map, *link, list.key, 0, list.count), list.postings,
                   bytes_for(0, list.count));
    }
    map->moved = hash | UINT16_MAX;
    return true;
}

uint32_t
term_map_rebuild(struct term_map *map)
{
    uint32_t cost = BUCKET_COST;
    struct cursor at;

    if (map->old.size == 0)
        return map->table.size == 0 || term_map_needs_rebuild(map)
                   ? begin_rebuild(map)
                   : 0;
    at = seek_key(map->old.buckets[map->old_at], map->moved);
    if (at.bucket != NULL) {
        cost += at.bucket->list_count * LIST_COST +
                at.bucket->posting_count * POSTING_COST;
        if (map->dead > 0) drop_dead(map, at);
    }
    while (has_list(&at))
        if (!move_term(map, &at)) return 0;
    mem_free(at.bucket);
    map->old.buckets[map->old_at++] = NULL;
    if (map->old_at < map->old.size) return cost;
    mem_free(map->old.buckets);
    map->old = (struct term_table){0};
    return cost;
}

static bool
free_table(struct term_table *table, uint32_t *budget)
{
    for (; table->size > 0 && *budget > 0; budget_spend(budget, BUCKET_COST))
        mem_free(table->buckets[--table->size]);
    return table->size == 0;
}

bool
term_map_deinit(struct term_map *map, uint32_t *budget)
{
    if (!free_table(&map->old, budget) || !free_table(&map->table, budget))
        return false;
    mem_free(map->old.buckets);
    mem_free(map->table.buckets);
    mem_free(map->places);
    *map = (struct term_map){0};
    return true;
}
