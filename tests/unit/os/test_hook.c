#include "system/os/process/hook.h"

#include "support/case.h"
#include "system/os/process/clock.h"

#include <stdio.h>
#include <unistd.h>

enum { PATIENCE_MS = 90000 };

static const char *
finish(struct hook *hook)
{
    while (hook_poll(hook) == NULL)
        clock_rest(1000);
    return hook_poll(hook);
}

CASE(hook, reports_status_and_output)
{
    static const char *const cases[][2] = {
        {"echo ignored", ""},
        {"cat; exit 3", "exited with status 3: $(exit 9)"},
        {"pwd >&2; exit 1", "exited with status 1: /"},
        {"kill $$", "was killed by signal 15"},
    };
    struct hook hook = {0};
    size_t i;

    for (i = 0; i < ARRAY_LEN(cases); i++) {
        hook_start(&hook, cases[i][0], BYTES_LIT("$(exit 9)\n"), PATIENCE_MS);
        cr_expect_str_eq(finish(&hook), cases[i][1]);
    }
}

CASE(hook, keeps_the_end_of_long_output)
{
    struct hook hook = {0};

    hook_start(&hook, "seq 100000; exit 1", BYTES_LIT(""), PATIENCE_MS);
    cr_expect(strstr(finish(&hook), "99999\n100000") != NULL);
}

CASE(hook, timeout_kills_the_children_too)
{
    struct hook hook = {0};
    int inherited[2];
    char byte;

    cr_assert(pipe(inherited) == 0);
    hook_start(&hook, "trap '' TERM; sleep 900 & wait", BYTES_LIT(""), 100);
    close(inherited[1]);
    cr_expect_str_eq(finish(&hook), "timed out and was killed");
    /* End of file: no process holds the write end any more. */
    cr_expect(read(inherited[0], &byte, 1) == 0);
    close(inherited[0]);
}
