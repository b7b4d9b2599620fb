#include "system/os/disk/read_threads.h"

#include "base/memory.h"
#include "system/os/process/crash.h"
#include "system/os/process/signals.h"

#include <pthread.h>
#include <sys/eventfd.h>

enum {
    THREADS_MAX = 32,
    STACK_BYTES = 1024 * 1024,
    WAKE_BATCH = 24,    /* results, while further reads wait for a thread */
    SMALL_BYTES = 4096, /* a client has tried the page cache for such a value */
};

struct result {
    struct value_read *read;
    size_t got;
};

struct read_threads {
    struct log_reads *files;
    int event_fd;
    pthread_t ids[THREADS_MAX];
    uint32_t count;
    pthread_mutex_t lock; /* for all that follows */
    pthread_cond_t has_work;
    /* Two circular queues. The counters only rise. */
    struct value_read *waiting[READ_THREADS_QUEUE];
    struct result results[READ_THREADS_QUEUE];
    uint32_t added, begun, ended, taken;
    _Atomic uint32_t busy; /* reads that wait for a thread or have one */
    bool has_woken;        /* the worker, since it took the last result */
    bool is_stopping;
};

struct read_threads *
read_threads_new(struct log_reads *files, int event_fd)
{
    struct read_threads *threads = mem_must_zero(sizeof(*threads));

    threads->files = files;
    threads->event_fd = event_fd;
    (void)pthread_mutex_init(&threads->lock, NULL);
    (void)pthread_cond_init(&threads->has_work, NULL);
    return threads;
}

void
read_threads_free(struct read_threads *threads)
{
    if (threads == NULL) return;
    (void)pthread_mutex_lock(&threads->lock);
    threads->is_stopping = true;
    (void)pthread_mutex_unlock(&threads->lock);
    (void)pthread_cond_broadcast(&threads->has_work);
    for (uint32_t i = 0; i < threads->count; i++)
        (void)pthread_join(threads->ids[i], NULL);
    (void)pthread_cond_destroy(&threads->has_work);
    (void)pthread_mutex_destroy(&threads->lock);
    mem_free(threads);
}

/* The lock is held. */
static void
put_result(struct read_threads *threads, struct value_read *read, size_t got)
{
    ASSERT(threads->ended - threads->taken < READ_THREADS_QUEUE);
    threads->results[threads->ended++ % READ_THREADS_QUEUE] =
        (struct result){read, got};
}

/* The lock is held, except during system calls. */
static void
read_one(struct read_threads *threads)
{
    struct value_read *read =
        threads->waiting[threads->begun++ % READ_THREADS_QUEUE];
    size_t got;

    (void)pthread_mutex_unlock(&threads->lock);
    got = log_reads_now(threads->files, read->place, read->out, read->bytes);
    (void)pthread_mutex_lock(&threads->lock);
    threads->busy--;
    put_result(threads, read, got);
    if (threads->has_woken || (threads->busy >= THREADS_MAX &&
                               threads->ended - threads->taken < WAKE_BATCH))
        return;
    threads->has_woken = true;
    (void)pthread_mutex_unlock(&threads->lock);
    (void)eventfd_write(threads->event_fd, 1);
    (void)pthread_mutex_lock(&threads->lock);
}

static void *
thread_main(void *argument)
{
    struct read_threads *threads = argument;

    crash_thread_begin();
    signals_block();
    (void)pthread_mutex_lock(&threads->lock);
    while (!threads->is_stopping) {
        if (threads->begun != threads->added) {
            read_one(threads);
        } else {
            (void)pthread_cond_wait(&threads->has_work, &threads->lock);
        }
    }
    (void)pthread_mutex_unlock(&threads->lock);
    crash_thread_end();
    return NULL;
}

static void
start_thread(struct read_threads *threads)
{
    pthread_attr_t options;

    if (pthread_attr_init(&options) != 0) return;
    (void)pthread_attr_setstacksize(&options, STACK_BYTES);
    if (pthread_create(&threads->ids[threads->count], &options, thread_main,
                       threads) == 0)
        threads->count++;
    (void)pthread_attr_destroy(&options);
}

void
read_threads_add(struct read_threads *threads, struct value_read *read)
{
    /* A miss starts the read in the kernel, at the worker's expense. */
    bool is_cached =
        (threads->busy < THREADS_MAX || read->bytes > SMALL_BYTES) &&
        log_reads_cached(threads->files, read->place, read->out, read->bytes);

    (void)pthread_mutex_lock(&threads->lock);
    if (is_cached) {
        put_result(threads, read, read->bytes);
    } else {
        threads->waiting[threads->added++ % READ_THREADS_QUEUE] = read;
        if (++threads->busy > threads->count && threads->count < THREADS_MAX)
            start_thread(threads);
        if (threads->count == 0) read_one(threads);
    }
    (void)pthread_mutex_unlock(&threads->lock);
    if (!is_cached) (void)pthread_cond_signal(&threads->has_work);
}

struct value_read *
read_threads_next(struct read_threads *threads, size_t *got)
{
    struct result result = {0};

    (void)pthread_mutex_lock(&threads->lock);
    if (threads->taken != threads->ended)
        result = threads->results[threads->taken++ % READ_THREADS_QUEUE];
    if (threads->taken == threads->ended) threads->has_woken = false;
    (void)pthread_mutex_unlock(&threads->lock);
    *got = result.got;
    return result.read;
}
