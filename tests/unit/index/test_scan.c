/*
 * Every search equals a plain walk over the keys, however they have changed,
 * and however far the follower has come.
 */
#include "indexed.h"
#include "storage/persist/cold_reads.h"
#include "storage/query/match.h"
#include "storage/query/tally.h"
#include "storage/store/expire.h"
#include "storage/store/fetch.h"
#include "storage/store/moving.h"
#include "storage/store/overwrite.h"
#include "support/case.h"
#include "support/fault.h"
#include "unit/persist/tier_bed.h"

#include <math.h>

enum { KEYS_MAX = 6000 };

struct setup {
    uint32_t slots, keys, rounds;
    bool is_ring, has_tier, compresses, has_faults;
};

struct world {
    struct setup setup;
    uint64_t seed;
    struct rng rng;
    struct store *store, *peer;
    struct bed bed;
    struct schema *schemas[2]; /* of hashes, and of JSON */
    int64_t wall_ms;
    bool holds_expired;
    uint32_t background_reads;
};

struct expected {
    struct buf bytes;
    struct scan_result result;
};

struct answer {
    struct expected *rows; /* all matches, in order */
    uint32_t count, malformed;
    bool counts; /* for the query's tally, in place of all that */
};

static bool
chance(struct world *world, uint64_t one_in)
{
    return rng_below(&world->rng, one_in) == 0;
}

/* JSONPath aborts if its few bytes of memory are refused. */
static bool
chooses_json(struct world *world)
{
    return !world->setup.has_faults && chance(world, 4);
}

/* ---- the world ---- */

static void
define(struct world *world, uint32_t count)
{
    struct bytes encodings[2] = {world->schemas[0]->encoding,
                                 world->schemas[1]->encoding};

    indexes_define(world->store, encodings, count);
}

static void
world_begin(struct world *world, struct setup setup, uint64_t seed)
{
    static const char *const schemas[] = {HASH_SCHEMA("COSINE"),
                                          HASH_SCHEMA("L2"), HASH_SCHEMA("IP")};

    *world = (struct world){
        .setup = setup, .seed = seed, .rng = {seed}, .wall_ms = WALL};
    world->store = setup.is_ring ? ring_store(setup.slots, 1)
                                 : make_store(setup.slots, true);
    world->peer = ring_store(setup.slots, 2);
    world->schemas[0] = schema_of(schemas[seed % 3]);
    world->schemas[1] = schema_of(JSON_SCHEMA);
    if (setup.has_tier) bed_begin(&world->bed, world->store);
    if (setup.has_tier) (void)cold_reads_next(world->store);
    if (setup.compresses) store_compress_cold(world->store, true);
    if (setup.compresses) compression_force(world->store);
}

/* Do what a worker does for cold_reads.h. Some reads fail. */
static void
serve_reads(struct world *world)
{
    struct store *store = world->store;
    struct cold_read *read;

    if (!world->setup.has_tier) return;
    (void)disk_work(world->bed.disk, world->bed.log, world->bed.now_ms += 10);
    while ((read = cold_reads_next(store)) != NULL) {
        char *data = mem_must(read->extent.bytes);
        size_t size = 0;

        world->background_reads++;
        if (read->is_private && !chance(world, 20))
            size = bed_read(&world->bed, read->extent.place, data,
                            read->extent.bytes);
        store_lock(store, read->key.slot);
        if (!read->is_private && !chance(world, 3))
            (void)disk_tier_fetch(store, &read->key, world->wall_ms);
        store_unlock(store, read->key.slot);
        cold_reads_finish(store, read, bytes_of(data, size));
        mem_free(data);
    }
}

static enum index_progress
follow(struct world *world)
{
    enum index_progress progress;

    if (world->setup.has_faults && chance(world, 3))
        fault_begin(1 + rng_below(&world->rng, 30));
    progress = indexes_follow(world->store);
    (void)fault_end();
    serve_reads(world);
    return progress;
}

static void
settle(struct world *world)
{
    struct index_stats stats;

    do {
        indexes_tick(world->store);
        while (follow(world) != INDEX_DONE)
            ;
        stats = stats_of(world->store);
    } while (stats.pending_keys + stats.pending_slots + stats.unindexed_slots >
             0);
}

static void
world_end(struct world *world)
{
    cr_assert(rows_ok(world->store));
    if (chance(world, 2)) {
        define(world, 0);
        settle(world);
        cr_assert(world->store->index_bytes == 0 && !world->store->has_indexes);
    }
    serve_reads(world);
    cr_assert(store_ok(world->store));
    store_free(world->store);
    store_free(world->peer);
    if (world->setup.has_tier) bed_end(&world->bed);
    schema_free(world->schemas[0]);
    schema_free(world->schemas[1]);
}

/* ---- changes ---- */

static void
edit_hash(struct world *world, const struct store_key *key)
{
    struct rng *rng = &world->rng;
    struct collection_edit edit;
    struct collection *hash =
        edit_begin(&edit, world->store, key, TYPE_HASH, world->wall_ms);

    if (hash == NULL) return;
    if (chance(world, 3)) {
        (void)collection_remove(hash, bytes_of(&"tnxv"[rng_below(rng, 4)], 1));
    } else {
        put_random_field(hash, rng, rng_below(rng, 4),
                         chance(world, 2) ? world->wall_ms + 400 : 0);
    }
    edit_commit(&edit, world->store);
}

/* As replication and repair do. */
static void
take_from_peer(struct world *world, const struct store_key *key)
{
    struct record record;
    struct stamp by;

    cr_assert(put_document(world->peer, key, chooses_json(world),
                           rng_next(&world->rng), world->wall_ms));
    if (chance(world, 4)) (void)store_delete(world->peer, key, world->wall_ms);
    cr_assert(store_record(world->peer, key, world->wall_ms, &record));
    if (chance(world, 2)) {
        (void)store_merge(world->store, key, &record, world->wall_ms, &by);
    } else {
        (void)!overwrite_key(world->store, key, &record, world->wall_ms);
    }
}

static void
change_key(struct world *world, struct store_key *key)
{
    struct store *store = world->store;
    int64_t wall_ms = world->wall_ms;
    bool is_json = chooses_json(world);

    switch (rng_below(&world->rng, 14)) {
    case 0: (void)store_delete(store, key, wall_ms); break;
    case 1: (void)!store_put_plain(store, key, key->name, wall_ms); break;
    case 2:
        if (store_get(store, key, STORE_TOUCH, wall_ms) != NULL)
            (void)!store_set_expiry(
                store, key, chance(world, 3) ? 0 : wall_ms + 300, wall_ms);
        break;
    case 3:
    case 4: edit_hash(world, key); break;
    case 5: overwrite_remove(store, key->slot, key->hash); break;
    case 6:
        if (world->setup.is_ring) take_from_peer(world, key);
        break;
    case 7:
        *key = store_key_in(store, key->slot, 1, key->name);
        [[fallthrough]];
    default:
        if (world->setup.has_faults && chance(world, 4))
            store_limit(store, 1, POLICY_NOEVICTION); /* leaves it no row */
        cr_assert(
            put_document(store, key, is_json, rng_next(&world->rng), wall_ms));
        store_limit(store, 0, POLICY_NOEVICTION);
    }
}

static void
change_many(struct world *world)
{
    struct store *store = world->store;
    uint32_t slot = (uint32_t)rng_below(&world->rng, world->setup.slots);

    switch (rng_below(&world->rng, 24)) {
    case 0:
        store_flush(store, chance(world, 2) ? 1 : 0, false, world->wall_ms);
        break;
    case 1: store_flush_lazily(store, -1, world->wall_ms); break;
    case 2: store_flush_lazily(store, 0, world->wall_ms); break;
    case 3:
        if (!world->setup.is_ring) break;
        store_lock(store, slot);
        store_forget_slot(store, slot);
        store_unlock(store, slot);
        break;
    case 4:
        store_limit(store, 0, POLICY_ALLKEYS_RANDOM);
        (void)store_evict_bytes(store, 30000, NULL, NULL, world->wall_ms);
        break;
    case 5:
        world->holds_expired = !world->holds_expired;
        store_keep_expired(store, world->holds_expired, world->wall_ms++);
        break;
    case 6:
        define(world, (uint32_t)rng_below(&world->rng, 2));
        define(world, 2);
        break;
    case 7:
    case 8: (void)store_reclaim(store); break;
    case 9:
    case 10:
        if (world->setup.is_ring) store_confirm_time(store, world->wall_ms);
        (void)store_tick(store, 0, 1000, world->wall_ms);
        break;
    default: world->wall_ms += (int64_t)rng_below(&world->rng, 200);
    }
}

static void
change(struct world *world, uint64_t count)
{
    while (count-- > 0) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(
            world->store, (uint32_t)rng_below(&world->rng, world->setup.keys),
            name);

        store_lock(world->store, key.slot);
        change_key(world, &key);
        store_unlock(world->store, key.slot);
        if (count % 16 == 0) serve_reads(world);
    }
}

static void
spill_some(struct world *world)
{
    for (uint32_t i = 0; world->setup.has_tier && i < world->setup.keys; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world->store, i, name);

        if (store_is_flushed(world->store, key.slot, 0)) continue;
        if (!chance(world, 4)) (void)bed_send_away(&world->bed, &key);
        if (i % 8 == 0) serve_reads(world);
    }
}

/* ---- the plain walk ---- */

static int
compare_results(const struct query *query, const struct scan_result *one,
                const struct scan_result *other)
{
    if (!query->has_knn)
        return match_compare(query, one->sort, one->key, other->sort,
                             other->key);
    if (one->distance != other->distance)
        return one->distance < other->distance ? -1 : 1;
    return bytes_compare(one->key, other->key);
}

static int
compare_expected(const void *one, const void *other, void *query)
{
    return compare_results(query, &((const struct expected *)one)->result,
                           &((const struct expected *)other)->result);
}

static struct expected
expect(struct query *query, struct document *document, struct bytes key)
{
    const struct query_vector *knn = query_knn(query);
    int field = match_sort_field(query);
    struct bytes sort = field >= 0
                            ? match_sort_value(query, document->values[field])
                            : BYTES_LIT("");
    struct expected row = {0};
    char room[8];

    if (query->order == QUERY_BY_SCORE)
        sort = match_sort_number(room, match_score(query, document));
    buf_must_add(&row.bytes, key.data, key.size);
    buf_must_add(&row.bytes, sort.data, sort.size);
    cr_assert(match_content(query, document, 0, &row.bytes));
    row.result.key = bytes_of(row.bytes.data, key.size);
    row.result.sort = bytes_of(row.bytes.data + key.size, sort.size);
    row.result.content = buf_rest(&row.bytes, key.size + sort.size);
    if (knn != NULL)
        row.result.distance =
            leaf_distance(query, knn, document->values[knn->field]);
    return row;
}

/* Unlike store_get(), this drops no expired key. */
static void
walk_key(struct world *world, struct query *query, const struct store_key *key,
         struct document *document, struct answer *answer)
{
    struct store *store = world->store;
    struct found found = lookup_key(store, key);
    const struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;
    struct collection_view view;
    enum document_status status;

    if (object == NULL || store_hides(store, object, world->wall_ms) ||
        !object_is_collection(object) || key->name.data[0] != 'd')
        return;
    if (!object_is_readable(object)) object = fetch_to_read(store, &found);
    collection_view_open(&view, store, object)->now_ms =
        store_expiry_clock(store, world->wall_ms);
    status = document_read(document, query->schema, view.collection);
    answer->malformed += status == DOCUMENT_MALFORMED;
    if (status == DOCUMENT_OK && answer->counts)
        match_count(query, document);
    else if (status == DOCUMENT_OK && match_document(query, document))
        answer->rows[answer->count++] = expect(query, document, key->name);
    collection_view_close(&view);
}

static struct answer
walk(struct world *world, const struct scan_request *request)
{
    struct answer answer = {
        .rows = mem_must(world->setup.keys * sizeof(struct expected)),
        .counts = request->counts};
    struct document document = {0};

    for (uint32_t i = 0; i < world->setup.keys; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world->store, i, name);

        if ((request->slots != NULL &&
             !index_has_slot(request->slots, key.slot)) ||
            store_is_flushed(world->store, key.slot, 0))
            continue;
        walk_key(world, request->query, &key, &document, &answer);
        store_unlock(world->store, key.slot);
    }
    document_deinit(&document);
    qsort_r(answer.rows, answer.count, sizeof(struct expected),
            compare_expected, request->query);
    return answer;
}

static void
answer_free(struct answer *answer)
{
    for (uint32_t i = 0; i < answer->count; i++)
        buf_deinit(&answer->rows[i].bytes);
    mem_free(answer->rows);
}

/* ---- searches ---- */

static struct query *
random_query(struct world *world)
{
    static const char *const filters[] = {
        "*",
        "@t:{a1}",
        "@t:{b1*|b22}",
        "-@n:[0 (20]",
        "@n:[5 inf] @t:{a0|a2}",
        "apple",
        "-@x:plum",
        "\"pear apple\"|ismissing(@n)",
        "-(@x:qu* @n<7)|@t:{b3}",
        "ismissing(@v)",
        "~apples|(lime @n>3)=>{$weight:2}|@t:{b7|b8|b9}",
        "%pea% ~*ppl*",
    };
    static const char *const orders[] = {"",
                                         "NOCONTENT WITHSCORES",
                                         "SORTBY n DESC",
                                         "SORTBY x",
                                         "SORTBY t RETURN 1 n",
                                         "SORTBY d",
                                         "SORTBY d DESC"};
    static const double radii[] = {1e-8, 0.02, 0.5, 10, 5e6};
    const char *filter = filters[rng_below(&world->rng, ARRAY_LEN(filters))];
    uint64_t kind = rng_below(&world->rng, 4);
    bool is_json = chance(world, 4);
    float vector[DIMENSIONS];
    char text[200];

    random_vector(&world->rng, vector, DIMENSIONS);
    for (size_t i = 0; is_json && i < DIMENSIONS; i++)
        vector[i] *= 1000;
    if (kind == 0) {
        (void)snprintf(text, sizeof(text), "(%s)=>[KNN 5 @v $q AS d]", filter);
    } else if (kind == 1) {
        (void)snprintf(
            text, sizeof(text),
            "(%s) %s@v:[VECTOR_RANGE %.9f $q]=>{$YIELD_DISTANCE_AS:d}", filter,
            chance(world, 3) ? "|" : "",
            radii[rng_below(&world->rng, ARRAY_LEN(radii))]);
    } else {
        (void)snprintf(text, sizeof(text), "%s", filter);
    }
    return query_of(world->store, world->schemas[is_json], text,
                    orders[rng_below(&world->rng, kind < 2 ? 7 : 5)], vector,
                    DIMENSIONS);
}

/* Remove a key and put it back, as a transaction or a repair may. */
static void
replace_key(struct world *world, const struct store_key *key)
{
    struct wire_reader reader;
    struct buf bytes = {0};
    struct record record;

    if (store_get(world->store, key, STORE_NO_TOUCH, world->wall_ms) == NULL ||
        !overwrite_export(world->store, key->slot, key->hash, &record))
        return;
    record_write(&bytes, &record);
    overwrite_remove(world->store, key->slot, key->hash);
    reader = wire_reader(buf_bytes(&bytes));
    cr_assert(record_read(&reader, &record));
    cr_assert(overwrite_key(world->store, key, &record, world->wall_ms));
    buf_deinit(&bytes);
}

enum disturbance { NOTHING, REPLACE, DELETE };

static void
disturb(struct world *world, enum disturbance disturbance)
{
    for (int i = 0; disturbance != NOTHING && i < 4; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(
            world->store, (uint32_t)rng_below(&world->rng, world->setup.keys),
            name);

        store_lock(world->store, key.slot);
        if (disturbance == REPLACE) replace_key(world, &key);
        if (disturbance == DELETE)
            (void)store_delete(world->store, &key, world->wall_ms);
        store_unlock(world->store, key.slot);
    }
    if (chance(world, 2)) (void)follow(world);
    if (chance(world, 8)) (void)store_reclaim(world->store);
    serve_reads(world);
}

/* With faults, the scan may also fail for lack of memory; NULL is returned. */
static struct scan *
run_scan(struct world *world, const struct scan_request *request,
         enum disturbance disturbance)
{
    struct scan *scan = scan_begin(request);
    enum index_progress progress = INDEX_MORE;
    bool has_failed = false;

    while (progress != INDEX_DONE) {
        uint32_t budget =
            1 + (uint32_t)rng_below(&world->rng, 50 * world->setup.keys);

        disturb(world, disturbance);
        if (world->setup.has_faults && chance(world, 30))
            fault_begin(1 + rng_below(&world->rng, 10));
        progress = scan_step(scan, &budget, world->wall_ms);
        has_failed |= fault_end();
    }
    if (scan_failure(scan) == SCAN_OK) return scan;
    cr_assert(has_failed && scan_failure(scan) == SCAN_NO_MEMORY);
    scan_free(scan);
    return NULL;
}

static bool
is_same(const struct scan_request *request, const struct scan_result *got,
        const struct scan_result *wanted)
{
    return bytes_equal(got->key, wanted->key) &&
           bytes_equal(got->sort, wanted->sort) &&
           got->distance == wanted->distance &&
           (!request->reads_results ||
            bytes_equal(got->content, wanted->content));
}

/* The results are among the earlier matches, in order. A key that still matches
 * is missing only beyond the last one. If nothing was deleted, that is
 * equality.
 */
static void
check_results(const struct world *world, const struct scan_request *request,
              const struct scan *scan, const struct answer *before,
              const struct answer *after)
{
    uint32_t count = scan_count(scan), early = 0, late = 0;
    unsigned long long seed = world->seed;

    cr_assert(count <= request->wanted &&
                  count >= min_u64(request->wanted, after->count),
              "seed %llu: %u results of %u", seed, count, after->count);
    for (uint32_t i = 0; i < count; i++) {
        struct scan_result got = scan_result(scan, i);
        int order = late < after->count
                        ? compare_results(request->query, &got,
                                          &after->rows[late].result)
                        : -1;

        while (early < before->count &&
               !is_same(request, &got, &before->rows[early].result))
            early++;
        cr_assert(early++ < before->count && order <= 0, "seed %llu: result %u",
                  seed, i);
        late += order == 0;
    }
    cr_assert(count == request->wanted || late == after->count, "seed %llu",
              seed);
    if (request->query->has_knn) return;
    cr_assert(scan_total(scan) >= max_u64(after->count, count) &&
                  scan_total(scan) <= before->count &&
                  scan_malformed(scan) >= after->malformed &&
                  scan_malformed(scan) <= before->malformed,
              "seed %llu: a total of %llu, not %u", seed,
              (unsigned long long)scan_total(scan), after->count);
}

static void
check_page(struct world *world, struct scan_request request,
           const struct answer *answer)
{
    struct bytes keys[5] = {BYTES_LIT("d:absent"), BYTES_LIT("e:8")};
    struct answer page = {answer->rows, (uint32_t)min_u64(answer->count, 3), 0,
                          false};
    struct scan *scan;

    for (uint32_t i = 0; i < page.count; i++)
        keys[2 + i] = page.rows[page.count - 1 - i].result.key;
    request.keys = keys;
    request.wanted = request.key_count = 2 + page.count;
    scan = run_scan(world, &request, NOTHING);
    if (scan != NULL) check_results(world, &request, scan, &page, &page);
    scan_free(scan);
}

/* The scan's tally equals the walk's, and the query then has it. */
static void
check_tally(struct world *world, struct scan_request request)
{
    struct buf walked = {0}, scanned = {0};
    struct query *query = request.query;
    struct answer answer;
    struct scan *scan;

    request.counts = true;
    request.wanted = 0;
    cr_assert(tally_reset(query));
    answer = walk(world, &request);
    answer_free(&answer);
    tally_write(query, &walked);
    scan = run_scan(world, &request, chance(world, 2) ? REPLACE : NOTHING);
    tally_write(query, &scanned);
    cr_assert(scan == NULL ||
                  bytes_equal(buf_bytes(&walked), buf_bytes(&scanned)),
              "seed %llu", (unsigned long long)world->seed);
    scan_free(scan);
    query->words.has_failed = false;
    cr_assert(tally_reset(query) && tally_add(query, buf_bytes(&walked)));
    buf_deinit(&walked);
    buf_deinit(&scanned);
}

static void
check_search(struct world *world)
{
    static const uint32_t sizes[] = {0, 1, 3, 10, 70, KEYS_MAX};
    enum disturbance disturbance = (enum disturbance)rng_below(&world->rng, 3);
    struct slot_bitmap slots = {{rng_next(&world->rng) | 1}};
    struct scan_request request = {
        .store = world->store,
        .query = random_query(world),
        .slots = chance(world, 2) ? &slots : NULL,
        .wanted = sizes[rng_below(&world->rng, ARRAY_LEN(sizes))],
        .reads_results = !chance(world, 3)};
    struct answer before, after;
    struct scan *scan;

    if (request.query->needs_tally) check_tally(world, request);
    before = after = walk(world, &request);
    spill_some(world);
    scan = run_scan(world, &request, disturbance);
    if (disturbance == DELETE) after = walk(world, &request);
    if (scan != NULL) check_results(world, &request, scan, &before, &after);
    scan_free(scan);
    if (!request.query->words.has_failed) check_page(world, request, &after);
    if (disturbance == DELETE) answer_free(&after);
    answer_free(&before);
    query_free(request.query);
}

/* Once the follower is done, only documents have rows. */
static void
check_row_count(struct world *world)
{
    uint64_t documents = 0;

    while (store_reclaim(world->store))
        ;
    settle(world);
    for (uint32_t i = 0; i < world->setup.keys; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world->store, i, name);
        struct found found = lookup_key(world->store, &key);

        documents += found.place.bucket != NULL && name[0] == 'd' &&
                     object_is_collection(place_object(found.place)) &&
                     !(place_object(found.place)->flags & OBJECT_TOMBSTONE);
    }
    cr_assert(stats_of(world->store).rows == documents, "seed %llu",
              (unsigned long long)world->seed);
    cr_assert(rows_ok(world->store));
}

static void
run_worlds(struct setup setup, uint64_t first, uint64_t count)
{
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct world world;

        world_begin(&world, setup, seed);
        change(&world, 2 * (uint64_t)setup.keys);
        spill_some(&world);
        define(&world, 2);
        for (uint32_t round = 0; round < setup.rounds; round++) {
            change(&world, rng_below(&world.rng, setup.keys / 2));
            if (!chance(&world, 3)) settle(&world);
            change(&world, rng_below(&world.rng, 4));
            change_many(&world);
            check_search(&world);
            if (round % 8 == 7) check_row_count(&world);
        }
        cr_assert(world.background_reads > 0 || !setup.has_tier);
        world_end(&world);
    }
}

static void
run_all_kinds(uint64_t first, uint64_t count)
{
    for (uint32_t kind = 0; kind < 8; kind++)
        run_worlds((struct setup){.slots = 8,
                                  .keys = 300,
                                  .rounds = 40,
                                  .is_ring = kind & 1,
                                  .compresses = kind / 2 == 1,
                                  .has_tier = kind / 2 == 2,
                                  .has_faults = kind / 2 == 3},
                   first + kind * count, count);
}

CASE(scan, equals_a_plain_walk)
{
    run_all_kinds(0, 3);
}

FULL_CASE(scan, equals_a_plain_walk_for_many_seeds)
{
    run_all_kinds(1000, 60);
}

CASE(scan, equals_a_plain_walk_in_one_huge_slot)
{
    struct setup setup = {.slots = 1, .keys = KEYS_MAX, .rounds = 8};

    run_worlds(setup, 1, 1);
    setup.has_faults = setup.is_ring = true;
    run_worlds(setup, 2, 1);
}

/* ---- single situations ---- */

static void
begin_filled(struct world *world, struct setup setup)
{
    world_begin(world, setup, 1);
    for (uint32_t i = 0; i < setup.keys; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world->store, i, name);

        cr_assert(put_document(world->store, &key, false, i, WALL));
        serve_reads(world);
    }
    define(world, 2);
}

static struct scan_request
request_for(struct world *world, const char *text, const char *options)
{
    static const float vector[DIMENSIONS] = {1, 2, 3};

    return (struct scan_request){.store = world->store,
                                 .query = query_of(world->store,
                                                   world->schemas[0], text,
                                                   options, vector, DIMENSIONS),
                                 .wanted = 10,
                                 .reads_results = true};
}

/* Each step removes the best keys, so no guess is ever confirmed. */
CASE(scan, ends_while_its_best_results_keep_being_deleted)
{
    static const char *const texts[] = {"*", "*=>[KNN 10 @v $q]"};

    for (size_t kind = 0; kind < ARRAY_LEN(texts); kind++) {
        struct answer before, after;
        struct scan_request request;
        uint32_t budget, deleted = 0;
        struct world world;
        struct scan *scan;

        begin_filled(&world, (struct setup){.slots = 8, .keys = 3000});
        settle(&world);
        request = request_for(&world, texts[kind], "");
        before = walk(&world, &request);
        scan = scan_begin(&request);
        while (budget = 5000, scan_step(scan, &budget, WALL) != INDEX_DONE) {
            struct store_key key =
                store_key(world.store, 0, before.rows[deleted++].result.key);

            cr_assert(store_delete(world.store, &key, WALL));
            cr_assert(deleted < before.count / 2);
            (void)follow(&world);
        }
        after = walk(&world, &request);
        check_results(&world, &request, scan, &before, &after);
        scan_free(scan);
        answer_free(&before);
        answer_free(&after);
        query_free(request.query);
        world_end(&world);
    }
}

static uint64_t
retired_blocks(const struct world *world)
{
    return indexes_find(indexes_of(world->store), world->schemas[0]->encoding)
        ->table.retired_count;
}

CASE(scan, counts_each_key_once_while_its_row_moves)
{
    struct scan_request request;
    struct scan *scans[12];
    struct answer answer;
    struct world world;

    begin_filled(&world, (struct setup){.slots = 8, .keys = 3000});
    settle(&world);
    for (uint32_t i = 0; i < 3000; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world.store, i, name);

        if (i % 4 > 0) cr_assert(store_delete(world.store, &key, WALL));
    }
    request = request_for(&world, "*", "");
    request.wanted = KEYS_MAX;
    answer = walk(&world, &request);
    for (size_t i = 0; i < ARRAY_LEN(scans); i++) {
        uint32_t budget = 20000;

        scans[i] = scan_begin(&request);
        cr_assert(scan_step(scans[i], &budget, WALL) == INDEX_MORE);
        (void)follow(&world);
        (void)follow(&world);
    }
    settle(&world);
    cr_assert(retired_blocks(&world) > 0);
    for (size_t i = 0; i < ARRAY_LEN(scans); i++) {
        uint32_t budget = UINT32_MAX;

        cr_assert(scan_step(scans[i], &budget, WALL) == INDEX_DONE);
        check_results(&world, &request, scans[i], &answer, &answer);
        scan_free(scans[i]);
        settle(&world);
    }
    cr_assert(retired_blocks(&world) == 0);
    answer_free(&answer);
    query_free(request.query);
    world_end(&world);
}

CASE(scan, skips_strays)
{
    static const struct placement cleaning = {.phase = PLACEMENT_CLEANING};
    struct scan_request request;
    struct answer answer;
    struct world world;

    begin_filled(&world, (struct setup){8, 100, .is_ring = true});
    request = request_for(&world, "*", "");
    request.wanted = KEYS_MAX;
    answer = walk(&world, &request);
    store_set_placement(world.store, &cleaning);
    for (uint32_t i = 0; i < 100; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world.store, i, name);

        key.slot ^= 1;
        cr_assert(put_document(world.store, &key, false, i, WALL));
    }
    for (int has_rows = 0; has_rows < 2; has_rows++) {
        struct scan *scan = scan_all(&request);

        check_results(&world, &request, scan, &answer, &answer);
        scan_free(scan);
        settle(&world);
    }
    answer_free(&answer);
    query_free(request.query);
    world_end(&world);
}

CASE(scan, fails_if_its_index_is_dropped_or_its_results_are_too_large)
{
    struct scan_request request;
    uint32_t budget = 3000;
    struct world world;
    struct scan *scan;

    begin_filled(&world, (struct setup){.slots = 8, .keys = 1000});
    settle(&world);
    request = request_for(&world, "*", "");
    request.bytes_max = 1000;
    scan = scan_all(&request);
    cr_assert(scan_failure(scan) == SCAN_NO_MEMORY);
    scan_free(scan);
    scan = scan_begin(&request);
    cr_assert(scan_step(scan, &budget, WALL) == INDEX_MORE);
    define(&world, 0);
    settle(&world);
    cr_assert(world.store->index_bytes > 0, "the scan still has the rows");
    cr_assert(scan_step(scan, &budget, WALL) == INDEX_DONE);
    cr_assert(scan_failure(scan) == SCAN_NO_INDEX);
    scan_free(scan);
    follow_all(world.store);
    cr_assert(world.store->index_bytes == 0);
    scan = scan_all(&request);
    cr_assert(scan_failure(scan) == SCAN_NO_INDEX);
    scan_free(scan);
    query_free(request.query);
    world_end(&world);
}

CASE(scan, reads_only_its_results_and_reports_damage_on_disk)
{
    struct scan_request request;
    uint32_t read_keys = 0;
    struct world world;
    struct scan *scan;

    begin_filled(&world, (struct setup){8, 200, .has_tier = true});
    store_limit(world.store, 0, POLICY_ALLKEYS_LFU);
    settle(&world);
    request = request_for(&world, "apple", "");
    scan_free(scan_all(&request));
    for (uint32_t i = 0; i < 200; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world.store, i, name);

        read_keys += store_heat(world.store, &key) > 0;
    }
    cr_assert(read_keys == request.wanted);
    spill_some(&world);
    world.bed.is_lost = true;
    scan = scan_begin(&request);
    for (uint32_t budget; budget = INDEX_STEP_BUDGET,
                          scan_step(scan, &budget, WALL) != INDEX_DONE;)
        serve_reads(&world);
    cr_assert(scan_failure(scan) == SCAN_UNREADABLE);
    scan_free(scan);
    query_free(request.query);
    world_end(&world);
}

CASE(scan, walks_more_keys_with_near_hashes_than_one_list_holds)
{
    struct scan_request request;
    uint32_t count = 0;
    struct world world;

    begin_filled(&world, (struct setup){.slots = 1});
    define(&world, 0);
    for (uint32_t i = 0; count < 4 * READER_LIST_MAX; i++) {
        char name[NAME_BYTES];
        struct store_key key = numbered_key(world.store, i, name);

        if (key.hash >> 60 != 3 || name[0] != 'd') continue;
        count += put_document(world.store, &key, false, i, WALL);
    }
    define(&world, 1);
    request = request_for(&world, "*", "");
    for (int has_rows = 0; has_rows < 2; has_rows++) {
        struct scan *scan = scan_all(&request);

        cr_assert(scan_total(scan) + scan_malformed(scan) == count);
        scan_free(scan);
        settle(&world);
    }
    query_free(request.query);
    world_end(&world);
}

/* Its row has no list of terms, so every search for a word must read it. */
CASE(scan, finds_a_word_in_a_text_that_is_too_long_to_list)
{
    struct scan_request request;
    struct collection_edit edit;
    struct buf text = {0};
    struct store_key key;
    struct world world;
    struct scan *scan;

    begin_filled(&world, (struct setup){.slots = 8, .keys = 100});
    while (text.used < 2 << 20)
        buf_must_printf(&text, "mango ");
    key = store_key(world.store, 0, BYTES_LIT("d:long"));
    put_field(edit_begin(&edit, world.store, &key, TYPE_HASH, WALL), "x",
              buf_bytes(&text), 0);
    edit_commit(&edit, world.store);
    settle(&world);
    cr_assert(stats_of(world.store).bytes < 100000);
    request = request_for(&world, "mangos", "NOCONTENT");
    scan = scan_all(&request);
    cr_assert(scan_failure(scan) == SCAN_OK && scan_total(scan) == 1);
    scan_free(scan);
    query_free(request.query);
    buf_deinit(&text);
    world_end(&world);
}

/* The row has all of this text, so the store's limit would never apply. */
CASE(scan, limits_the_work_for_a_row)
{
    static const uint32_t counts[] = {100, 20000};
    struct collection_edit edit;
    struct collection *hash;
    struct store_key key;
    struct world world;

    begin_filled(&world, (struct setup){.slots = 8, .keys = 10});
    key = store_key(world.store, 0, BYTES_LIT("d:short"));
    hash = edit_begin(&edit, world.store, &key, TYPE_HASH, WALL);
    put_field(hash, "t", BYTES_LIT("short"), 0);
    put_field(hash, "x", BYTES_LIT("mango melon lemon grape peach guava"), 0);
    edit_commit(&edit, world.store);
    settle(&world);
    for (uint32_t i = 0; i < ARRAY_LEN(counts); i++) {
        struct scan_request request;
        struct buf text = {0};
        struct scan *scan;

        buf_must_printf(&text, "@t:{short} (");
        for (uint32_t n = 0; n < counts[i]; n++)
            buf_must_printf(&text, "%s|", "%%%zzzzzzzz%%%");
        buf_must_add(&text, "z)", sizeof("z)"));
        request = request_for(&world, text.data, "SCORER DOCSCORE");
        scan = scan_all(&request);
        cr_assert(scan_failure(scan) == (i == 0 ? SCAN_OK : SCAN_TOO_SLOW));
        scan_free(scan);
        query_free(request.query);
        buf_deinit(&text);
    }
    world_end(&world);
}

enum { WIDE = 300, WIDE_KEYS = 2000 };

/* Clusters around a common direction, of any length. A few have none. */
static void
wide_vector(struct rng *rng, float out[WIDE])
{
    struct rng common = {7}, cluster = {100 + rng_below(rng, 30)};
    float length = (float)rng_below(rng, 40) / 20;
    float spread = (float)rng_below(rng, 3) / 4;

    for (size_t i = 0; i < WIDE; i++)
        out[i] = length * ((float)rng_below(&common, 100) - 50 +
                           (float)rng_below(&cluster, 200) - 100 +
                           spread * ((float)rng_below(rng, 200) - 100));
}

static void
put_wide_vector(struct world *world, uint32_t number)
{
    char name[NAME_BYTES];
    struct store_key key = numbered_key(world->store, number, name);
    struct collection_edit edit;
    float vector[WIDE];

    wide_vector(&world->rng, vector);
    put_field(edit_begin(&edit, world->store, &key, TYPE_HASH, WALL),
              chance(world, 9) ? "other" : "v",
              bytes_of(vector, sizeof(vector)), 0);
    edit_commit(&edit, world->store);
}

static void
check_wide_search(struct world *world, bool is_range)
{
    struct scan_request request = {
        .store = world->store, .wanted = 5, .reads_results = true};
    struct answer answer;
    float vector[WIDE];
    struct scan *scan;
    char text[100];

    wide_vector(&world->rng, vector);
    request.query = query_of(world->store, world->schemas[0],
                             "*=>[KNN 5 @v $q]", "NOCONTENT", vector, WIDE);
    answer = walk(world, &request);
    if (is_range) {
        (void)snprintf(text, sizeof(text), "@v:[VECTOR_RANGE %.17g $q]",
                       fmax(answer.rows[20].result.distance, 0));
        answer_free(&answer);
        query_free(request.query);
        request.query = query_of(world->store, world->schemas[0], text,
                                 "NOCONTENT", vector, WIDE);
        answer = walk(world, &request);
    }
    scan = scan_all(&request);
    check_results(world, &request, scan, &answer, &answer);
    scan_free(scan);
    answer_free(&answer);
    query_free(request.query);
}

/* Only such vectors have coarse codes. Deletions make the rows move. */
CASE(scan, equals_a_plain_walk_for_wide_vectors)
{
    static const char *const metrics[] = {"COSINE", "L2", "IP"};

    for (uint32_t i = 0; i < ARRAY_LEN(metrics); i++) {
        struct world world;
        char text[128];

        world_begin(&world, (struct setup){.slots = 8, .keys = WIDE_KEYS}, i);
        (void)snprintf(text, sizeof(text),
                       "PREFIX 1 d: SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM %d "
                       "DISTANCE_METRIC %s",
                       WIDE, metrics[i]);
        schema_free(world.schemas[0]);
        world.schemas[0] = schema_of(text);
        define(&world, 1);
        for (uint32_t round = 0; round < 3; round++) {
            for (uint32_t n = 0; n < WIDE_KEYS; n++) {
                char name[NAME_BYTES];
                struct store_key key = numbered_key(world.store, n, name);

                if (round < 2) put_wide_vector(&world, n);
                if (round == 2 && chance(&world, 2))
                    (void)store_delete(world.store, &key, WALL);
            }
            settle(&world);
            for (uint32_t n = 0; n < 6; n++)
                check_wide_search(&world, n % 2);
        }
        world_end(&world);
    }
}
