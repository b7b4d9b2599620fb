/*
 * Threads write and read more than fits uncompressed, beside the tick.
 */
#include "base/lock_order.h"
#include "pages.h"
#include "support/plain.h"

#include <pthread.h>
#include <stdatomic.h>

enum { WRITERS = 3, PAGES = 12000, HOT_PAGES = 500 };

struct job {
    struct store *store;
    uint32_t first, refused, wrong;
};

static _Atomic uint32_t running = WRITERS;

static void *
work(void *context)
{
    struct job *job = context;

    for (uint32_t i = job->first; i < PAGES; i += WRITERS) {
        /* As in a ring, half of the values wait for any thread. */
        lock_order.sets = i % 2 ? SETS_MODE_EXCLUSIVE : SETS_MODE_NONE;
        job->refused += !page_write(job->store, i, PAGE_NOISE);
        lock_order.sets = SETS_MODE_NONE;
        if (i % 8 == 0) (void)store_compress_postponed(job->store);
        job->wrong +=
            !page_read(job->store, i % (WRITERS * HOT_PAGES), STORE_TOUCH);
    }
    running--;
    return NULL;
}

static void
run(struct plain *tally, enum store_policy policy)
{
    struct store *store = make_store(64, false);
    pthread_t threads[WRITERS];
    struct job jobs[WRITERS];

    store_compress_cold(store, true);
    store_limit(store, PAGES_LIMIT, policy);
    running = WRITERS;
    for (uint32_t i = 0; i < WRITERS; i++) {
        jobs[i] = (struct job){.store = store, .first = i};
        if (pthread_create(&threads[i], NULL, work, &jobs[i]) != 0) abort();
    }
    while (running > 0)
        (void)store_tick(store, 0, 100, WALL);
    for (uint32_t i = 0; i < WRITERS; i++) {
        (void)pthread_join(threads[i], NULL);
        PLAIN_CHECK(tally, jobs[i].refused == 0, "a write was refused");
        PLAIN_CHECK(tally, jobs[i].wrong == 0, "a read was wrong");
    }
    PLAIN_CHECK(tally, store_count(store, 0) == PAGES, "a key was evicted");
    PLAIN_CHECK(tally, store_ok(store), "the structure");
    store_free(store);
}

int
main(void)
{
    struct plain tally = {0};

    PLAIN_CASE(&tally, run(&tally, POLICY_NOEVICTION));
    PLAIN_CASE(&tally, run(&tally, POLICY_ALLKEYS_LRU));
    return plain_end(&tally);
}
