/*
 * Threads write, follow, search and redefine at once. Meant for
 * ThreadSanitizer.
 *
 * Steady keys are replaced all the time, but always by the same document, so
 * every search must find the same ones. The others come and go in waves, which
 * makes the blocks grow and shrink.
 */
#include "indexed.h"
#include "support/plain.h"

#include <pthread.h>

enum { STEADY = 150, OTHERS = 400, STEPS = 6000, WAVE_STEPS = 1000 };
enum { WRITERS = 2, SEARCHERS = 2, THREADS = WRITERS + SEARCHERS + 1 };

struct shared {
    struct store *store;
    struct schema *steady, *passing;
    uint64_t digests[2];
    _Atomic uint32_t writers, searches, wrong;
};

struct job {
    struct shared *shared;
    struct rng rng;
};

static void
write_key(struct store *store, uint32_t number, bool keeps)
{
    char name[NAME_BYTES];
    struct store_key key = numbered_key(store, number, name);
    struct collection_edit edit = {0};

    store_lock(store, key.slot);
    (void)store_delete(store, &key, WALL);
    if (number < STEADY) {
        ASSERT(put_document(store, &key, false, number, WALL));
    } else if (keeps) {
        put_field(collection_edit_replace(&edit, store, &key, TYPE_HASH, WALL),
                  "t", BYTES_LIT("other"), 0);
        edit_commit(&edit, store);
    }
    store_unlock(store, key.slot);
}

static void *
write_keys(void *context)
{
    struct job *job = context;
    struct shared *shared = job->shared;

    for (uint32_t i = 0; i < STEPS || shared->searches < 50; i++) {
        write_key(shared->store,
                  (uint32_t)rng_below(&job->rng, STEADY + OTHERS),
                  i / WAVE_STEPS % 2 == 0);
        if (i % 8 == 0) (void)indexes_follow(shared->store);
    }
    shared->writers--;
    return NULL;
}

/* Return a digest of the results, or 0 if the index is missing. */
static uint64_t
search(struct store *store, const struct schema *schema, uint64_t kind)
{
    static const float vector[DIMENSIONS] = {1, -2, 3};
    struct scan_request request = {
        .store = store,
        .query =
            query_of(store, schema, kind ? "*=>[KNN 7 @v $q]" : "-@t:{other}",
                     "SORTBY n", vector, DIMENSIONS),
        .wanted = 7,
        .reads_results = true};
    struct scan *scan = scan_all(&request);
    uint64_t digest = scan_total(scan);

    for (uint32_t i = 0; i < scan_count(scan); i++)
        digest = hash_mix(digest + hash_plain(scan_result(scan, i).key),
                          hash_plain(scan_result(scan, i).content));
    if (scan_failure(scan) == SCAN_NO_INDEX) digest = 0;
    scan_free(scan);
    query_free(request.query);
    return digest;
}

static void *
search_keys(void *context)
{
    struct job *job = context;
    struct shared *shared = job->shared;

    while (shared->writers > 0) {
        uint64_t kind = rng_below(&job->rng, 2);
        uint64_t passing = search(shared->store, shared->passing, kind);

        shared->wrong += passing != 0 && passing != shared->digests[kind];
        shared->wrong += search(shared->store, shared->steady, kind) !=
                         shared->digests[kind];
        shared->searches++;
    }
    return NULL;
}

static void *
redefine(void *context)
{
    struct shared *shared = ((struct job *)context)->shared;
    struct bytes both[] = {shared->steady->encoding, shared->passing->encoding};

    for (uint32_t i = 0; shared->writers > 0; i++) {
        indexes_define(shared->store, both, 1 + (i % 16 > 0));
        indexes_tick(shared->store);
        (void)indexes_follow(shared->store);
        shared->wrong += stats_of(shared->store).indexes == 0;
    }
    return NULL;
}

static void
searches_beside_writes_find_the_steady_keys(struct plain *tally)
{
    struct shared shared = {.store = make_store(16, false),
                            .steady = schema_of(HASH_SCHEMA("L2")),
                            .passing = schema_of(HASH_SCHEMA("L2") " g GEO"),
                            .writers = WRITERS};
    pthread_t threads[THREADS];
    struct job jobs[THREADS];

    for (uint32_t i = 0; i < STEADY; i++)
        write_key(shared.store, i, true);
    indexes_define(shared.store, &shared.steady->encoding, 1);
    for (uint64_t kind = 0; kind < 2; kind++)
        shared.digests[kind] = search(shared.store, shared.steady, kind);
    for (uint32_t i = 0; i < THREADS; i++) {
        jobs[i] = (struct job){&shared, {i + 1}};
        ASSERT(pthread_create(&threads[i], NULL,
                              i < WRITERS       ? write_keys
                              : i < THREADS - 1 ? search_keys
                                                : redefine,
                              &jobs[i]) == 0);
    }
    for (uint32_t i = 0; i < THREADS; i++)
        ASSERT(pthread_join(threads[i], NULL) == 0);
    follow_all(shared.store);
    PLAIN_CHECK(tally, shared.wrong == 0 && shared.digests[1] != 0,
                "%u wrong in %u rounds", shared.wrong, shared.searches);
    PLAIN_CHECK(tally,
                rows_ok(shared.store) && store_ok(shared.store) &&
                    stats_of(shared.store).pending_keys == 0,
                "the rows are damaged or behind");
    store_free(shared.store);
    schema_free(shared.steady);
    schema_free(shared.passing);
}

int
main(void)
{
    static struct plain tally;

    PLAIN_CASE(&tally, searches_beside_writes_find_the_steady_keys(&tally));
    return plain_end(&tally);
}
