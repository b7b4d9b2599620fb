/*
 * One queue of questions, one list of answers per worker, one mutex. A name is
 * looked up by one thread at a time: who asks for it again meanwhile waits for
 * that one, so a name that hangs takes one thread, however often it is asked
 * for. A look-up can hang longer than a stop may take: then its thread is left
 * to itself, and the last of these frees what they share with the workers.
 */
#include "system/os/net/resolver.h"

#include "base/memory.h"
#include "system/os/process/clock.h"
#include "system/os/process/signals.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

struct question {
    char host[RESOLVER_HOST_ROOM];
    uint16_t port;
    uint32_t worker;
    uint64_t ticket;
    struct question *next;
};

struct recent {
    char host[RESOLVER_HOST_ROOM]; /* "": none */
    uint16_t port;
    int64_t found_ms;
    struct resolver_answer answer;
};

struct resolver {
    pthread_mutex_t mutex;
    pthread_cond_t asked, ended; /* a question came; a thread is going */
    bool is_closed;
    bool is_left; /* the last thread frees it all */
    uint32_t thread_count, idle_count;
    const struct question *looked_up[RESOLVER_THREADS]; /* outside the mutex;
                                                         * NULL: none */
    uint32_t question_count;
    struct question *first, **last;
    struct recent recent[RESOLVER_RECENT];
    uint32_t recent_at;
    void (*ring)(void *self, uint32_t worker);
    void *self;
    uint32_t worker_count;
    struct {
        _Atomic bool is_there; /* a look without the mutex */
        struct resolver_answer *first;
    } answers[];
};

struct resolver *
resolver_new(uint32_t worker_count, void (*ring)(void *self, uint32_t worker),
             void *self)
{
    struct resolver *resolver = mem_must_zero(
        sizeof(*resolver) + worker_count * sizeof(resolver->answers[0]));

    (void)pthread_mutex_init(&resolver->mutex, NULL);
    (void)pthread_cond_init(&resolver->asked, NULL);
    (void)pthread_cond_init(&resolver->ended, NULL);
    resolver->last = &resolver->first;
    resolver->ring = ring;
    resolver->self = self;
    resolver->worker_count = worker_count;
    return resolver;
}

static void
destroy(struct resolver *resolver)
{
    uint32_t i;

    while (resolver->first != NULL) {
        struct question *next = resolver->first->next;

        mem_free(resolver->first);
        resolver->first = next;
    }
    for (i = 0; i < resolver->worker_count; i++) {
        while (resolver->answers[i].first != NULL) {
            struct resolver_answer *next = resolver->answers[i].first->next;

            mem_free(resolver->answers[i].first);
            resolver->answers[i].first = next;
        }
    }
    (void)pthread_cond_destroy(&resolver->asked);
    (void)pthread_cond_destroy(&resolver->ended);
    (void)pthread_mutex_destroy(&resolver->mutex);
    mem_free(resolver);
}

static bool
is_same(const struct question *one, const struct question *other)
{
    return one->port == other->port && strcmp(one->host, other->host) == 0;
}

static uint32_t
looking_count(const struct resolver *resolver)
{
    uint32_t count = 0, i;

    for (i = 0; i < RESOLVER_THREADS; i++)
        count += resolver->looked_up[i] != NULL;
    return count;
}

void
resolver_free(struct resolver *resolver)
{
    bool is_left;

    if (resolver == NULL) return;
    (void)pthread_mutex_lock(&resolver->mutex);
    resolver->is_closed = true;
    (void)pthread_cond_broadcast(&resolver->asked);
    while (resolver->thread_count > looking_count(resolver))
        (void)pthread_cond_wait(&resolver->ended, &resolver->mutex);
    is_left = resolver->is_left = resolver->thread_count > 0;
    (void)pthread_mutex_unlock(&resolver->mutex);
    if (!is_left) destroy(resolver);
}

static bool
is_looked_up(const struct resolver *resolver, const struct question *question)
{
    uint32_t i;

    for (i = 0; i < RESOLVER_THREADS; i++) {
        if (resolver->looked_up[i] != NULL &&
            is_same(resolver->looked_up[i], question))
            return true;
    }
    return false;
}

/* The first that nobody looks up; NULL: there is none. */
static struct question *
pop(struct resolver *resolver)
{
    struct question **at = &resolver->first, *question;

    while (*at != NULL && is_looked_up(resolver, *at))
        at = &(*at)->next;
    question = *at;
    if (question == NULL) return NULL;
    *at = question->next;
    if (question->next == NULL) resolver->last = at;
    resolver->question_count--;
    return question;
}

static void
give(struct resolver *resolver, const struct question *question,
     const struct resolver_answer *found)
{
    struct resolver_answer *answer = mem_must(sizeof(*answer));

    *answer = *found;
    memcpy(answer->host, question->host, sizeof(answer->host));
    answer->ticket = question->ticket;
    answer->next = resolver->answers[question->worker].first;
    resolver->answers[question->worker].first = answer;
    atomic_store(&resolver->answers[question->worker].is_there, true);
    resolver->ring(resolver->self, question->worker);
}

/* Everybody in the queue who wants to know the same. */
static void
give_all(struct resolver *resolver, const struct question *asked,
         const struct resolver_answer *found)
{
    struct question **at = &resolver->first;

    while (*at != NULL) {
        struct question *question = *at;

        if (!is_same(question, asked)) {
            at = &question->next;
            continue;
        }
        *at = question->next;
        resolver->question_count--;
        give(resolver, question, found);
        mem_free(question);
    }
    resolver->last = at;
}

static void
remember(struct resolver *resolver, const struct question *question,
         const struct resolver_answer *found)
{
    struct recent *recent = &resolver->recent[resolver->recent_at];

    if (found->count == 0) return;
    resolver->recent_at = (resolver->recent_at + 1) % RESOLVER_RECENT;
    memcpy(recent->host, question->host, sizeof(recent->host));
    recent->port = question->port;
    recent->found_ms = clock_mono_ms();
    recent->answer = *found;
}

static const struct resolver_answer *
find_recent(const struct resolver *resolver, const struct question *question)
{
    int64_t now_ms = clock_mono_ms();
    uint32_t i;

    for (i = 0; i < RESOLVER_RECENT; i++) {
        const struct recent *recent = &resolver->recent[i];

        if (recent->host[0] != '\0' && recent->port == question->port &&
            now_ms - recent->found_ms < RESOLVER_FRESH_MS &&
            !strcmp(recent->host, question->host)) {
            return &recent->answer;
        }
    }
    return NULL;
}

/* Without the mutex while it waits. */
static void
look_up(struct resolver *resolver, struct question *question)
{
    struct resolver_answer found = {0};
    uint32_t at = 0;

    while (resolver->looked_up[at] != NULL)
        at++;
    ASSERT(at < RESOLVER_THREADS);
    resolver->looked_up[at] = question;
    (void)pthread_mutex_unlock(&resolver->mutex);
    found.count = socket_resolve(question->host, question->port, false,
                                 found.ends, RESOLVER_ENDS_MAX, found.why);
    (void)pthread_mutex_lock(&resolver->mutex);
    resolver->looked_up[at] = NULL;
    if (!resolver->is_closed) {
        give(resolver, question, &found);
        give_all(resolver, question, &found);
        remember(resolver, question, &found);
    }
    mem_free(question);
}

static void *
thread_main(void *argument)
{
    struct resolver *resolver = argument;
    bool is_last;

    signals_block();
    (void)pthread_mutex_lock(&resolver->mutex);
    while (!resolver->is_closed) {
        struct question *question = pop(resolver);

        if (question != NULL) {
            look_up(resolver, question);
            continue;
        }
        resolver->idle_count++;
        (void)pthread_cond_wait(&resolver->asked, &resolver->mutex);
        resolver->idle_count--;
    }
    is_last = --resolver->thread_count == 0 && resolver->is_left;
    (void)pthread_cond_signal(&resolver->ended);
    (void)pthread_mutex_unlock(&resolver->mutex);
    if (is_last) destroy(resolver);
    return NULL;
}

/* One more thread, if those that wait are too few for one more question. */
static bool
has_thread(struct resolver *resolver)
{
    pthread_t thread;

    if (resolver->question_count < resolver->idle_count ||
        resolver->thread_count == RESOLVER_THREADS)
        return true;
    if (pthread_create(&thread, NULL, thread_main, resolver) != 0)
        return resolver->thread_count > 0;
    (void)pthread_detach(thread);
    resolver->thread_count++;
    return true;
}

bool
resolver_ask(struct resolver *resolver, uint32_t worker, uint64_t ticket,
             const char *host, uint16_t port)
{
    const struct resolver_answer *found;
    struct question *question;
    bool is_taken = false;

    ASSERT(worker < resolver->worker_count);
    if (strlen(host) >= RESOLVER_HOST_ROOM) return false;
    question = mem_must_zero(sizeof(*question));
    memcpy(question->host, host, strlen(host) + 1);
    question->port = port;
    question->worker = worker;
    question->ticket = ticket;
    (void)pthread_mutex_lock(&resolver->mutex);
    found = find_recent(resolver, question);
    if (found != NULL) {
        give(resolver, question, found);
        (void)pthread_mutex_unlock(&resolver->mutex);
        mem_free(question);
        return true;
    }
    if (resolver->question_count < RESOLVER_QUEUE_MAX && has_thread(resolver)) {
        *resolver->last = question;
        resolver->last = &question->next;
        resolver->question_count++;
        (void)pthread_cond_signal(&resolver->asked);
        is_taken = true;
    }
    (void)pthread_mutex_unlock(&resolver->mutex);
    if (!is_taken) mem_free(question);
    return is_taken;
}

struct resolver_answer *
resolver_take(struct resolver *resolver, uint32_t worker)
{
    struct resolver_answer *first;

    if (!atomic_load(&resolver->answers[worker].is_there)) return NULL;
    (void)pthread_mutex_lock(&resolver->mutex);
    first = resolver->answers[worker].first;
    resolver->answers[worker].first = NULL;
    atomic_store(&resolver->answers[worker].is_there, false);
    (void)pthread_mutex_unlock(&resolver->mutex);
    return first;
}
