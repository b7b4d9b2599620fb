#include "support/case.h"
#include "system/os/threads/chore.h"

#include <stdatomic.h>
#include <unistd.h>

struct work {
    _Atomic int asked, seen, runs;
};

static void
run(void *self)
{
    struct work *work = self;

    atomic_store(&work->seen, atomic_load(&work->asked));
    (void)usleep(100);
    atomic_fetch_add(&work->runs, 1);
}

CASE(chore, what_was_asked_for_last_is_done)
{
    struct work work = {0};
    struct chore *chore = chore_new(run, &work);
    int i;

    cr_assert(chore != NULL);
    for (i = 1; i <= 500; i++) {
        atomic_store(&work.asked, i);
        chore_ask(chore);
        if (i % 50 == 0) (void)usleep(300);
    }
    chore_free(chore);
    cr_expect(eq(int, atomic_load(&work.seen), 500));
    cr_expect(le(int, atomic_load(&work.runs), 500));
}

CASE(chore, nothing_is_done_unasked)
{
    struct work work = {0};
    struct chore *chore = chore_new(run, &work);

    cr_assert(chore != NULL);
    (void)usleep(1000);
    chore_free(chore);
    chore_free(NULL);
    cr_expect(eq(int, atomic_load(&work.runs), 0));
}
