// Measure what one ordered log costs several workers, and how fast one thread
// applies it. Uses the real store and record encoding, without the network,
// command dispatch or the commit log. The README has the method and results.
//
// An entry is: u32 record size | u64 index | record.
#include "base/lock.h"
#include "base/memory.h"
#include "base/rng.h"
#include "store/collection_changes.h"
#include "store/collection_edit.h"
#include "store/write_context.h"

#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    SLOTS = 16384,
    BATCH = 16, // commands that are prefetched together, as in a pipeline
    KEY_BYTES = 16,
    VALUE_BYTES = 100,
    HEADER_BYTES = 12,
    ENTRY_BYTES_MAX = 256,
    WORKERS_MAX = 64,
    WRITES_MAX = 8 * 1000 * 1000, // keeps backlog offsets below 2^32
    ROUNDS = 5,
    SAMPLE_EVERY = 61,
    PREEMPTED_NS = 20 * 1000, // a longer sample is discarded
};
#define WALL_MS INT64_C(1800000000000)

enum load { LOAD_SET, LOAD_LISTS, LOAD_QUEUE, LOADS };
static const char *const load_names[] = {"set", "lists", "queue"};

enum order { ORDER_NONE, ORDER_LOCK, ORDER_RESERVE, ORDER_BATCH, ORDERS };
static const char *const order_names[] = {"none", "lock", "reserve", "batch"};

struct shared_log {
    _Alignas(64) struct lock lock;
    _Atomic uint64_t end; // entries << 32 | bytes
    _Alignas(64) char *data;
};

struct run {
    struct shared_log backlog;
    struct store *store;
    enum load load;
    enum order order;
    uint32_t workers, writes;
};

struct worker {
    _Alignas(64) struct run *run;
    pthread_t thread;
    uint32_t number;
    struct rng rng;
    struct write_context context;
    struct collection_edit edit;
    struct buf entries;    // encoded, without positions yet
    uint32_t slots[BATCH]; // locked until those entries have positions
    uint32_t entry_count, slot_count;
    uint64_t appends, sampled_entries;
    int64_t serial_ns, cpu_ns;
};

// Nanoseconds per write.
enum figure { CPU, WALL, SERIAL, APPLY, APPLY_PREFETCHED, FIGURES };

static int64_t
now_ns(clockid_t clock)
{
    struct timespec time;

    (void)clock_gettime(clock, &time);
    return time.tv_sec * INT64_C(1000000000) + time.tv_nsec;
}

static struct store *
new_store(uint32_t node)
{
    struct store *store = store_new(&(struct store_config){
        .slot_count = SLOTS, .node = node, .wall_ms = WALL_MS});

    store_join_ring(store, 1000);
    return store;
}

// ---- the primary ----

// Return the previous end of the backlog. Without ORDER_RESERVE, the caller
// holds its lock.
static uint64_t
advance(struct worker *worker)
{
    _Atomic uint64_t *end = &worker->run->backlog.end;
    uint64_t step = (uint64_t)worker->entry_count << 32 | worker->entries.used;
    uint64_t before;

    if (worker->run->order == ORDER_RESERVE)
        return atomic_fetch_add_explicit(end, step, memory_order_relaxed);
    before = atomic_load_explicit(end, memory_order_relaxed);
    atomic_store_explicit(end, before + step, memory_order_relaxed);
    return before;
}

static void
copy_entries(struct worker *worker, uint64_t end)
{
    char *to = worker->run->backlog.data + (uint32_t)end;
    uint64_t index = end >> 32;
    uint32_t size;

    memcpy(to, worker->entries.data, worker->entries.used);
    for (size_t at = 0; at < worker->entries.used; at += HEADER_BYTES + size) {
        index++;
        memcpy(&size, worker->entries.data + at, sizeof(size));
        memcpy(to + at + sizeof(size), &index, sizeof(index));
    }
}

// A sample covers the serial section and the transfer of its cache line, but
// no waiting for the lock. The cost of reading the clock is subtracted.
static void
append(struct worker *worker)
{
    struct shared_log *backlog = &worker->run->backlog;
    bool is_sampled = ++worker->appends % SAMPLE_EVERY == 0;
    bool has_lock = worker->run->order != ORDER_RESERVE;
    int64_t before = 0, start = 0;
    uint64_t end;

    if (is_sampled) {
        (void)now_ns(CLOCK_MONOTONIC); // brings the clock into the cache
        before = now_ns(CLOCK_MONOTONIC);
        start = now_ns(CLOCK_MONOTONIC);
    }
    if (has_lock && !lock_try(&backlog->lock)) {
        is_sampled = false;
        lock_take(&backlog->lock);
    }
    end = advance(worker);
    if (has_lock) {
        copy_entries(worker, end);
        lock_drop(&backlog->lock);
    }
    if (is_sampled) {
        int64_t stop = now_ns(CLOCK_MONOTONIC);

        if (stop - before < PREEMPTED_NS) {
            worker->serial_ns += (stop - start) - (start - before);
            worker->sampled_entries += worker->entry_count;
        }
    }
    if (!has_lock) copy_entries(worker, end);
}

// Give the encoded entries their positions, and release their slots.
static void
flush(struct worker *worker)
{
    if (worker->entry_count > 0 && worker->run->order != ORDER_NONE)
        append(worker);
    while (worker->slot_count > 0)
        store_unlock(worker->run->store, worker->slots[--worker->slot_count]);
    worker->entries.used = worker->entry_count = 0;
}

// A batch locks slots in any order, so it must not wait while it holds one.
static void
lock_slot(struct worker *worker, uint32_t slot)
{
    if (!store_try_lock(worker->run->store, slot)) {
        for (uint32_t i = 0; i < worker->slot_count; i++) {
            if (worker->slots[i] == slot) return;
        }
        flush(worker);
        store_lock(worker->run->store, slot);
    }
    worker->slots[worker->slot_count++] = slot;
}

static void
execute(struct worker *worker, const struct store_key *key)
{
    static const char text[VALUE_BYTES] = "value";
    struct bytes value = bytes_of(text, sizeof(text));
    struct store *store = worker->run->store;

    if (worker->run->load == LOAD_SET) {
        struct store_write write = {.parts = {value},
                                    .part_count = 1,
                                    .expire = EXPIRE_AT,
                                    .expire_ms =
                                        WALL_MS + 3600 * INT64_C(1000)};
        int error = store_put(store, key, &write, WALL_MS, NULL);

        ASSERT(error == 0);
    } else {
        const struct object *live = store_get(store, key, STORE_TOUCH, WALL_MS);
        struct collection *list = collection_edit_begin(
            &worker->edit, store, key, live, TYPE_LIST, false, WALL_MS);
        bool is_stored;

        collection_insert(list, 0, value);
        is_stored = collection_edit_commit(&worker->edit, store);
        ASSERT(is_stored);
    }
}

static void
encode(struct worker *worker, const struct store_key *key)
{
    struct buf *out = &worker->entries;
    size_t start = out->used;
    struct record record;
    bool exists = store_record(worker->run->store, key, WALL_MS, &record);
    uint32_t size;

    ASSERT(exists);
    if (worker->context.bytes.used > 0) {
        record_begin(&record, RECORD_CHANGES, key->db, key->name, record.stamp);
        record.value = buf_bytes(&worker->context.bytes);
    }
    buf_must_reserve(out, HEADER_BYTES);
    out->used += HEADER_BYTES;
    record_write(out, &record);
    ASSERT(out->used - start <= ENTRY_BYTES_MAX);
    size = (uint32_t)(out->used - start - HEADER_BYTES);
    memcpy(out->data + start, &size, sizeof(size));
    worker->entry_count++;
}

// Every other SET creates a key, and the rest overwrite an earlier one.
static struct store_key
next_key(struct worker *worker, uint32_t done, char name[KEY_BYTES])
{
    const struct run *run = worker->run;
    uint64_t id = (uint64_t)(done / 2) * run->workers + worker->number;

    if (run->load != LOAD_SET) {
        id = run->load == LOAD_LISTS ? rng_below(&worker->rng, 1000) : 0;
    } else if (done % 2 == 1) {
        id = rng_below(&worker->rng, id + 1);
    }
    memset(name, 'k', KEY_BYTES);
    for (uint32_t i = 0; i < 8; i++)
        name[KEY_BYTES - 1 - i] = (char)('a' + (id >> 4 * i & 15));
    return store_key(run->store, 0, bytes_of(name, KEY_BYTES));
}

static void
prefetch(const struct store *store, const struct store_key keys[BATCH])
{
    for (uint32_t i = 0; i < BATCH; i++)
        store_prefetch_slot(store, &keys[i]);
    for (uint32_t i = 0; i < BATCH; i++)
        store_prefetch_bucket(store, &keys[i]);
    for (uint32_t i = 0; i < BATCH; i++)
        store_prefetch_object(store, &keys[i]);
}

// Otherwise a busy machine may run all workers in turn on one core, where they
// share a cache and never meet at a lock.
static void
pin(uint32_t number)
{
    cpu_set_t cpus;
    int error = sched_getaffinity(0, sizeof(cpus), &cpus);
    uint32_t wanted, seen = 0;

    ASSERT(error == 0);
    wanted = number % (uint32_t)CPU_COUNT(&cpus);
    for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET(cpu, &cpus) && seen++ != wanted) CPU_CLR(cpu, &cpus);
    }
    error = sched_setaffinity(0, sizeof(cpus), &cpus);
    ASSERT(error == 0);
}

static void *
work(void *argument)
{
    struct worker *worker = argument;
    const struct run *run = worker->run;
    char names[BATCH][KEY_BYTES];
    struct store_key keys[BATCH];

    pin(worker->number);
    for (uint32_t done = 0; done < run->writes / run->workers; done += BATCH) {
        for (uint32_t i = 0; i < BATCH; i++)
            keys[i] = next_key(worker, done + i, names[i]);
        prefetch(run->store, keys);
        for (uint32_t i = 0; i < BATCH; i++) {
            lock_slot(worker, keys[i].slot);
            store_set_write_context(run->store, keys[i].slot, &worker->context);
            execute(worker, &keys[i]);
            encode(worker, &keys[i]);
            store_set_write_context(run->store, keys[i].slot, NULL);
            write_context_reset(&worker->context);
            if (run->order != ORDER_BATCH || i == BATCH - 1) flush(worker);
        }
    }
    worker->cpu_ns = now_ns(CLOCK_THREAD_CPUTIME_ID);
    write_context_deinit(&worker->context);
    collection_edit_deinit(&worker->edit);
    buf_deinit(&worker->entries);
    return NULL;
}

static void
run_workers(struct run *run, double figures[FIGURES])
{
    struct worker workers[WORKERS_MAX];
    int64_t start = now_ns(CLOCK_MONOTONIC), cpu_ns = 0, serial_ns = 0;
    uint64_t sampled = 0;

    for (uint32_t i = 0; i < run->workers; i++) {
        int error;

        workers[i] = (struct worker){.run = run, .number = i, .rng = {i}};
        workers[i].context.mode = CHANGE_FENCED;
        error = pthread_create(&workers[i].thread, NULL, work, &workers[i]);
        ASSERT(error == 0);
    }
    for (uint32_t i = 0; i < run->workers; i++) {
        (void)pthread_join(workers[i].thread, NULL);
        cpu_ns += workers[i].cpu_ns;
        serial_ns += workers[i].serial_ns;
        sampled += workers[i].sampled_entries;
    }
    figures[WALL] = (double)(now_ns(CLOCK_MONOTONIC) - start) / run->writes;
    figures[CPU] = (double)cpu_ns / run->writes;
    figures[SERIAL] = (double)serial_ns / (double)max_u64(sampled, 1);
}

// ---- a follower ----

static const char *
decode(const char *entry, uint64_t expected_index, struct record *record)
{
    struct wire_reader reader;
    uint64_t index;
    uint32_t size;
    bool is_valid;

    memcpy(&size, entry, sizeof(size));
    memcpy(&index, entry + sizeof(size), sizeof(index));
    reader = wire_reader(bytes_of(entry + HEADER_BYTES, size));
    is_valid = record_read(&reader, record);
    ASSERT(is_valid && index == expected_index);
    return entry + HEADER_BYTES + size;
}

// Apply the backlog to an empty store, which must then equal the primary's.
// Return the CPU time per entry.
static double
apply(const struct run *run, bool prefetches)
{
    struct store *store = new_store(2);
    const char *entry = run->backlog.data;
    int64_t start = now_ns(CLOCK_THREAD_CPUTIME_ID), cpu_ns;
    struct record records[BATCH];
    struct store_key keys[BATCH];

    for (uint32_t done = 0; done < run->writes; done += BATCH) {
        for (uint32_t i = 0; i < BATCH; i++) {
            entry = decode(entry, done + i + 1, &records[i]);
            keys[i] = store_key(store, records[i].db, records[i].key);
        }
        if (prefetches) prefetch(store, keys);
        for (uint32_t i = 0; i < BATCH; i++) {
            enum store_outcome outcome;

            store_lock(store, keys[i].slot);
            outcome = store_merge(store, &keys[i], &records[i], WALL_MS, NULL);
            store_unlock(store, keys[i].slot);
            ASSERT(outcome == STORE_STORED);
        }
    }
    cpu_ns = now_ns(CLOCK_THREAD_CPUTIME_ID) - start;
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        ASSERT(store_digest(store, slot) == store_digest(run->store, slot));
    store_free(store);
    return (double)cpu_ns / run->writes;
}

// ---- the report ----

static int
compare_doubles(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;

    return (a > b) - (a < b);
}

static void
measure(struct run *run)
{
    double results[ORDERS][FIGURES][ROUNDS];

    // The variants take turns, so that noise affects all of them.
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (run->order = 0; run->order < ORDERS; run->order++) {
            double figures[FIGURES] = {0};

            run->store = new_store(1);
            atomic_store(&run->backlog.end, 0);
            run_workers(run, figures);
            if (run->order != ORDER_NONE) {
                figures[APPLY] = apply(run, false);
                figures[APPLY_PREFETCHED] = apply(run, true);
            }
            store_free(run->store);
            for (uint32_t i = 0; i < FIGURES; i++)
                results[run->order][i][round] = figures[i];
        }
    }
    for (uint32_t order = 0; order < ORDERS; order++) {
        printf("%-6s %7u %-8s", load_names[run->load], run->workers,
               order_names[order]);
        for (uint32_t i = 0; i < FIGURES; i++) {
            qsort(results[order][i], ROUNDS, sizeof(double), compare_doubles);
            printf(" %10.1f", results[order][i][ROUNDS / 2]);
        }
        printf("\n");
    }
}

int
main(int argc, char **argv)
{
    unsigned long workers = argc == 3 ? strtoul(argv[1], NULL, 10) : 0;
    unsigned long writes = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    struct run run = {0};

    if (workers < 1 || workers > WORKERS_MAX || writes < workers * BATCH ||
        writes > WRITES_MAX) {
        (void)fprintf(stderr,
                      "usage: kula-write-path WORKERS WRITES\n"
                      "WORKERS is 1 to %d. WRITES is %d per worker to %d.\n",
                      WORKERS_MAX, BATCH, WRITES_MAX);
        return 1;
    }
    run.workers = (uint32_t)workers;
    run.writes = (uint32_t)(writes - writes % (workers * BATCH));
    run.backlog.data = mem_must(writes * ENTRY_BYTES_MAX);
    memset(run.backlog.data, 1, writes * ENTRY_BYTES_MAX); // no page faults
    printf("Nanoseconds per write, median of %d rounds\n"
           "%-6s %7s %-8s %10s %10s %10s %10s %10s\n",
           ROUNDS, "load", "workers", "order", "cpu", "wall", "serial", "apply",
           "prefetched");
    for (run.load = 0; run.load < LOADS; run.load++)
        measure(&run);
    mem_free(run.backlog.data);
    return 0;
}
