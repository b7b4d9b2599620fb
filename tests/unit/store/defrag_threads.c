/*
 * Threads change collections and read their snapshots without a lock, while
 * another one defragments. Meant for ThreadSanitizer.
 */
#include "collections.h"
#include "storage/store/collections/collection_defrag.h"
#include "support/plain.h"

#include <pthread.h>

enum { WRITERS = 2, STEPS = 4000, KEYS = 200, WAVE_STEPS = 1000 };

struct job {
    struct store *store;
    struct rng rng;
    uint32_t wrong;
};

static _Atomic uint32_t running = WRITERS;

static uint64_t
digest_of(const struct collection *collection)
{
    uint64_t sums[2] = {hash_plain(collection_bytes(collection)), 1};

    collection_walk(collection, 0, UINT64_MAX, false, add_to_digest, sums);
    return sums[0];
}

static void
change_key(struct job *job, bool deletes)
{
    uint32_t name = (uint32_t)rng_below(&job->rng, KEYS);
    struct store *store = job->store;
    struct store_key key = store_key(store, 0, bytes_of(&name, sizeof(name)));
    struct collection snapshot = {0};
    const struct object *object;
    uint64_t digest = 0;

    store_lock(store, key.slot);
    object = store_get(store, &key, STORE_TOUCH, WALL);
    if (object != NULL && object_is_indirect(object)) {
        layout_share(&snapshot, object_indirect(object).collection);
        digest = digest_of(&snapshot);
    }
    if (deletes) {
        (void)store_delete(store, &key, WALL);
    } else {
        change_collection(store, &key, &job->rng, 900, WALL);
    }
    store_unlock(store, key.slot);
    if (snapshot.pool == NULL) return;
    job->wrong += digest_of(&snapshot) != digest;
    layout_deinit(&snapshot);
}

static void *
work(void *context)
{
    uint32_t i;

    for (i = 0; i < STEPS; i++)
        change_key(context, i % WAVE_STEPS >= WAVE_STEPS * 9 / 10);
    atomic_fetch_sub(&running, 1);
    return NULL;
}

static void
run(struct plain *tally)
{
    struct store *store = make_store(64, false);
    pthread_t threads[WRITERS];
    struct job jobs[WRITERS];
    uint32_t steps = 0, i;
    bool is_last;

    for (i = 0; i < WRITERS; i++) {
        jobs[i] = (struct job){.store = store, .rng = {i + 1}};
        if (pthread_create(&threads[i], NULL, work, &jobs[i]) != 0) abort();
    }
    do {
        is_last = atomic_load(&running) == 0;
        steps += collection_defrag_step(store, 0);
        heap_retire_block_slabs(store->heap);
    } while (!is_last);
    for (i = 0; i < WRITERS; i++) {
        (void)pthread_join(threads[i], NULL);
        PLAIN_CHECK(tally, jobs[i].wrong == 0, "a snapshot changed");
    }
    PLAIN_CHECK(tally, steps > 0, "no pass ran");
    PLAIN_CHECK(tally, store_ok(store), "the structure");
    store_free(store);
}

int
main(void)
{
    struct plain tally = {0};

    PLAIN_CASE(&tally, run(&tally));
    return plain_end(&tally);
}
