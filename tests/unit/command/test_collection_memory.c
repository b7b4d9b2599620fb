/*
 * Fail each allocation of a command in turn. It must answer OOM and change
 * nothing, or succeed.
 */
#include "base/memory.h"
#include "play.h"

#include <stdio.h>

static int allocations_left;

static bool
fail_one(size_t size)
{
    (void)size;
    return allocations_left-- == 0;
}

static void
fill(void)
{
    char line[64];

    for (int i = 0; i < 200; i++) {
        snprintf(line, sizeof(line), "GEOADD z 0.%d 1 %d", i, i);
        (void)play_run(line, NULL);
        snprintf(line, sizeof(line), "SADD s %d", i);
        (void)play_run(line, NULL);
    }
    play("HSET h a 1 b 2", ":2");
    play("SET w1 5", "+OK");
    play("SET out old", "+OK");
}

static void
fail_each_allocation(const char *line)
{
    bool has_failed;
    int passed = 0;

    play_begin();
    fill();
    do {
        const char *reply;

        allocations_left = passed++;
        mem_set_fault(fail_one);
        reply = play_run(line, NULL);
        mem_set_fault(NULL);
        has_failed = reply[0] == '-';
        if (!has_failed) break;
        cr_assert(strncmp(reply, "-OOM", 4) == 0, "%s: %s", line, reply);
        play("GET out", "$3 old");
        play("HTTL h FIELDS 2 a b", "*2 :-1 :-1");
    } while (passed < 1000);
    cr_expect(passed > 1 && !has_failed, "%s: %d runs", line, passed);
    play_end();
}

CASE(collection_memory, a_command_without_memory_changes_nothing)
{
    static const char *const lines[] = {
        "SUNIONSTORE out s s",
        "ZINTERSTORE out 2 s z",
        "ZRANGESTORE out z 0 -1",
        "GEORADIUS z 0 1 500 km STORE out",
        "SORT s BY w* ALPHA GET w* STORE out",
        "SRANDMEMBER s 5",
        "HEXPIRE h 100 FIELDS 2 a b",
    };

    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        fail_each_allocation(lines[i]);
}
