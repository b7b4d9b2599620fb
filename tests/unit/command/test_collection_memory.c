/*
 * Fail each allocation of a command in turn. It must answer OOM and change
 * nothing, or succeed. The same holds if the budget refuses the memory.
 */
#include "base/memory.h"
#include "play.h"
#include "redis/resp/parse.h"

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

static size_t largest_bytes;

static bool
note_size(size_t size)
{
    largest_bytes = max_u64(largest_bytes, size);
    return false;
}

CASE(collection_memory, a_stored_union_needs_no_list_of_its_members)
{
    enum { MEMBERS = 4000 };
    char line[64];

    play_begin();
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(line, sizeof(line), "SADD s%d m%d m%d", i % 2, i, i / 2);
        (void)play_run(line, NULL);
    }
    play("SUNIONSTORE s2 s0 s1", ":4000"); /* the heap grows first */
    play("DEL s2", ":1");
    mem_set_fault(note_size);
    play("SUNIONSTORE s0 s0 s1", ":4000");
    mem_set_fault(NULL);
    cr_expect(lt(sz, largest_bytes, MEMBERS * sizeof(size_t)));
    play_end();
}

/* ---- the budget for temporary memory ---- */

enum { MB = 1 << 20 };

/* The command is refused while other workers hold the budget of a small
 * container. It works in a larger one. */
static void
check_borrows(const char *title, const struct bytes *args, uint32_t count)
{
    struct cmd_shared *shared = play_env()->shared;
    const uint64_t held = 64 * MB;

    play("SET out old", "+OK");
    shared->reserved_bytes = held;
    shared->facts.memory_limit_bytes = 10 * MB;
    cr_expect(strncmp(play_run_args(args, count, NULL), "-OOM", 4) == 0, "%s",
              title);
    play("STRLEN out", ":3");
    shared->facts.memory_limit_bytes = 128 * MB;
    cr_expect(play_run_args(args, count, NULL)[0] != '-', "%s", title);
    cr_expect(shared->reserved_bytes == held, "%s", title);
    shared->reserved_bytes = 0;
}

static void
check_restore_borrows(const char *dump)
{
    struct bytes args[] = {BYTES_LIT("restore"),
                           BYTES_LIT("out"),
                           BYTES_LIT("0"),
                           {0},
                           BYTES_LIT("replace")};
    size_t size;
    const char *reply = play_run(dump, &size), *start = strchr(reply, '\n') + 1;
    char *payload;

    size -= (size_t)(start - reply) + 2;
    payload = mem_must_text(start, size);
    args[3] = bytes_of(payload, size);
    check_borrows(dump, args, ARRAY_LEN(args));
    mem_free(payload);
}

CASE(collection_memory, large_commands_borrow_from_the_budget)
{
    static const char *const lines[] = {
        "SORT z LIMIT 0 1",
        "SORT one BY w* ALPHA",
        "SORT one GET w* STORE out",
        "ZUNION 1 z",
        "ZDIFFSTORE out 1 z",
        "ZRANGESTORE out z 0 -1",
        "ZRANDMEMBER z 34000",
        "GEORADIUS z 0 1 500 km COUNT 1",
        "LCS a a",
        "BITOP NOT out w1",
        "DUMP z",
        "DUMP w1",
    };
    struct bytes args[16];
    char text[256], why[SETTING_WHY_BYTES];

    play_begin();
    for (int i = 0; i < 35000; i++) {
        snprintf(text, sizeof(text), "GEOADD z 0.%d 1 %d", i, i);
        (void)play_run(text, NULL);
    }
    play("SETRANGE a 1999 x", ":2000");
    play("SETRANGE w1 999999 x", ":1000000");
    play("RPUSH one 1", ":1");
    play("JSON.SET doc $ []", "+OK");
    for (int i = 0; i < 1000; i++)
        (void)play_run("JSON.ARRAPPEND doc $ {} {} {} {}", NULL);
    cr_assert(settings_set(play_env()->shared->settings, SETTING_MAXMEMORY,
                           &BYTES_LIT("8mb"), 1, why) == 0);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        check_borrows(lines[i], args,
                      (uint32_t)resp_split_line(bytes_str(lines[i]), text, args,
                                                ARRAY_LEN(args)));
    play_env()->shared->reserved_bytes = 1024 * (uint64_t)MB;
    play("MULTI", "+OK");
    play("LCS a a", "+QUEUED");
    cr_expect(strncmp(play_run("EXEC", NULL), "*1\r\n$2000", 9) == 0);
    play_env()->shared->reserved_bytes = 0;
    check_restore_borrows("DUMP z");
    check_restore_borrows("DUMP w1");
    check_restore_borrows("DUMP doc");
    play_end();
}

CASE(collection_memory, a_loan_leaves_json_its_budget)
{
    char why[SETTING_WHY_BYTES];
    struct cmd_call call = {0};

    play_begin();
    call.env = play_env();
    call.env->shared->facts.memory_limit_bytes = 128 * MB;
    cr_assert(settings_set(call.env->shared->settings, SETTING_MAXMEMORY,
                           &BYTES_LIT("8mb"), 1, why) == 0);
    cr_assert(effects_borrow(&call, 64 * MB));
    cr_assert(effects_reserve(&call, 10 * MB, true));
    cr_assert(!effects_reserve(&call, 20 * MB, true));
    cr_assert(effects_borrow(&call, 21 * MB));
    cr_assert(!effects_reserve(&call, 10 * MB, true));
    effects_repay(&call);
    effects_release(&call, 10 * MB);
    cr_assert(effects_available(&call) <= 24 * MB);
    play_end();
}
