#include "system/os/threads/chore.h"

#include "base/memory.h"
#include "system/os/process/signals.h"

#include <pthread.h>

struct chore {
    void (*run)(void *self);
    void *self;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool is_asked, is_over;
};

static void *
thread_main(void *argument)
{
    struct chore *chore = argument;

    signals_block();
    (void)pthread_mutex_lock(&chore->mutex);
    while (chore->is_asked || !chore->is_over) {
        if (!chore->is_asked) {
            (void)pthread_cond_wait(&chore->changed, &chore->mutex);
            continue;
        }
        chore->is_asked = false;
        (void)pthread_mutex_unlock(&chore->mutex);
        chore->run(chore->self);
        (void)pthread_mutex_lock(&chore->mutex);
    }
    (void)pthread_mutex_unlock(&chore->mutex);
    return NULL;
}

struct chore *
chore_new(void (*run)(void *self), void *self)
{
    struct chore *chore = mem_must_zero(sizeof(*chore));

    chore->run = run;
    chore->self = self;
    (void)pthread_mutex_init(&chore->mutex, NULL);
    (void)pthread_cond_init(&chore->changed, NULL);
    if (pthread_create(&chore->thread, NULL, thread_main, chore) == 0)
        return chore;
    (void)pthread_cond_destroy(&chore->changed);
    (void)pthread_mutex_destroy(&chore->mutex);
    mem_free(chore);
    return NULL;
}

static void
tell(struct chore *chore, bool *what)
{
    (void)pthread_mutex_lock(&chore->mutex);
    *what = true;
    (void)pthread_cond_signal(&chore->changed);
    (void)pthread_mutex_unlock(&chore->mutex);
}

void
chore_ask(struct chore *chore)
{
    tell(chore, &chore->is_asked);
}

void
chore_free(struct chore *chore)
{
    if (chore == NULL) return;
    tell(chore, &chore->is_over);
    (void)pthread_join(chore->thread, NULL);
    (void)pthread_cond_destroy(&chore->changed);
    (void)pthread_mutex_destroy(&chore->mutex);
    mem_free(chore);
}
