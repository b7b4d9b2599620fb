#include "ctl/migrate/cut_over.h"

#include "ctl/wait.h"

#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <unistd.h>

/* Shared with the signal handler, which can run on any thread. */
static _Atomic bool is_offered, is_requested, has_cleanup, is_exiting;

static struct {
    void (*run)(void *context);
    void *context;
    pthread_t thread;
    sem_t is_due;
} cleanup;

static void
on_signal(int number)
{
    if (is_offered && !is_requested && number != SIGHUP) {
        is_requested = true;
        return;
    }
    if (!has_cleanup || is_exiting) _exit(CTL_INTERRUPTED);
    is_exiting = true;
    (void)sem_post(&cleanup.is_due);
}

static void
catch_signal(int number)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};

    (void)sigaction(number, &action, NULL);
}

void
cut_over_offer(struct meter *meter, uint64_t keys)
{
    is_offered = true;
    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    meter_note("copied %" PRIu64 " keys. To cut over, stop the source's "
               "writers and press Ctrl-C or send SIGTERM",
               keys);
    meter_hurry(meter);
}

int64_t
cut_over_requested_ms(void)
{
    static int64_t requested_ms;

    if (is_requested && requested_ms == 0) {
        requested_ms = wait_now_ms();
        meter_note("cutting over when the source has taken no write for a "
                   "second; Ctrl-C again gives up");
    }
    return requested_ms;
}

static void *
await_cleanup(void *unused)
{
    (void)unused;
    while (sem_wait(&cleanup.is_due) != 0)
        continue;
    cleanup.run(cleanup.context);
    has_cleanup = false;
    if (is_exiting) _exit(CTL_INTERRUPTED);
    return NULL;
}

bool
cut_over_set_cleanup(void (*clean_up)(void *context), void *context,
                     struct failure *failure)
{
    struct sigaction hangup;

    (void)sem_init(&cleanup.is_due, 0, 0);
    if (!failure_start_thread(failure, &cleanup.thread, await_cleanup, NULL))
        return false;
    cleanup.run = clean_up;
    cleanup.context = context;
    has_cleanup = true;
    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN)
        catch_signal(SIGHUP); /* unless under nohup */
    return true;
}

void
cut_over_clean_up(void)
{
    if (cleanup.run == NULL) return;
    (void)sem_post(&cleanup.is_due);
    (void)pthread_join(cleanup.thread, NULL);
    cleanup.run = NULL;
}
