/*
 * Stories of nodes that come back with their log: what has been removed, in
 * whatever way, does not come back with them, however far the log's upkeep had
 * come; and what was acknowledged is there. And of values that a disk has lost.
 */
#include "sim/stories/story.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "storage/store/lookup.h"
#include "storage/store/tier.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

static const struct sim_log ALWAYS = {
    .policy = LOG_SYNC_ALWAYS, .segment_bytes = 32 * 1024, .task_most_ms = 3};

static void
restart(struct sim *sim, uint32_t node, bool has_lost_power)
{
    sim_crash(sim, node, has_lost_power);
    (void)sim_run_for(sim, 20);
    sim_start(sim, node);
}

/* Some segments full of other things. */
static void
fill(struct sim *sim, uint32_t node, char kind)
{
    char *line = mem_must_zero(4100);
    uint32_t i;

    for (i = 0; i < 20; i++) {
        int size = snprintf(line, 30, "SET %c:%u ", kind, i);

        memset(line + size, 'f', 4000);
        line[size + 4000] = '\0';
        SAYS(sim, node, line, "+OK\r\n");
    }
    mem_free(line);
}

/* ---- one node ---- */

/* "old" is written, then what `lines` say is done; `ask` is answered `reply`
 * ever after, whenever the node dies while its log is being cleaned. */
static void
stays_so(const char *const *lines, const char *ask, const char *reply)
{
    struct sim_config config = {.seed = 5, .log = &ALWAYS};
    struct sim *sim = sim_new(&config);
    uint64_t first;
    int64_t i;

    SAYS(sim, 0, "SET k old", "+OK\r\n");
    fill(sim, 0, 'a');
    for (; *lines != NULL; lines++) {
        REFUSES(sim, 0, *lines, ""); /* answers */
        (void)sim_run_for(sim, 300);
    }
    fill(sim, 0, 'b');
    first = sim_disk(sim, 0)->files[0].id;
    for (i = 0; i < 30; i++) {
        SAYS(sim, 0, ask, reply);
        REFUSES(sim, 0, "BGREWRITEAOF", "+Background");
        (void)sim_run_for(sim, i * 10);
        restart(sim, 0, i % 2 == 0);
        SAYS(sim, 0, ask, reply);
    }
    cr_expect(sim_disk(sim, 0)->files[0].id >
              first + 5); /* all old ones went */
    sim_free(sim);
}

#define LINES(...) ((const char *const[]){__VA_ARGS__, NULL})

CASE(log_stories, a_removed_key_stays_removed)
{
    stays_so(LINES("DEL k"), "GET k", "$-1\r\n");
    stays_so(LINES("RENAME k other"), "GET k", "$-1\r\n");
}

CASE(log_stories, under_a_value_that_has_expired_there_is_no_older_one)
{
    stays_so(LINES("SET k new PX 100"), "GET k", "$-1\r\n");
    stays_so(LINES("PEXPIRE k 100"), "GET k", "$-1\r\n");
}

CASE(log_stories, what_was_flushed_stays_flushed)
{
    stays_so(LINES("FLUSHDB"), "GET k", "$-1\r\n");
    stays_so(LINES("FLUSHALL"), "GET k", "$-1\r\n");
    stays_so(LINES("SELECT 0", "FLUSHDB", "SET k new"), "GET k",
             "$3\r\nnew\r\n");
}

/* It takes several turns, and its OK waits for the disk, too. */
CASE(log_stories, many_keys_that_were_flushed_stay_flushed)
{
    struct sim_config config = {.seed = 8, .log = &ALWAYS};
    struct sim *sim = sim_new(&config);
    char line[512];
    uint32_t i, k;

    for (i = 0; i < 25000;) {
        int size = snprintf(line, sizeof(line), "MSET");

        for (k = 0; k < 25; k++, i++)
            size += snprintf(line + size, 16, " k%u v", i);
        SAYS(sim, 0, line, "+OK\r\n");
    }
    SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    restart(sim, 0, true);
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

/* Of a large value the log has the new expiry alone. */
CASE(log_stories, an_expiry_is_not_lost_with_the_value_it_was_set_on)
{
    char set[320] = "SET k ";

    memset(set + 6, 'x', 300);
    stays_so(LINES(set, "PEXPIREAT k 1890000000000"), "PEXPIRETIME k",
             ":1890000000000\r\n");
    stays_so(LINES(set, "PEXPIREAT k 1890000000000", "PERSIST k"), "PTTL k",
             ":-1\r\n");
    stays_so(LINES(set, "PEXPIRE k 100"), "EXISTS k", ":0\r\n");
}

/* More than a rewrite leaves unsynced, and no segment that gets full. */
FULL_CASE(log_stories, without_syncs_a_rewrite_of_a_large_value_ends)
{
    static const struct sim_log never = {.policy = LOG_SYNC_NO,
                                         .segment_bytes = 4 * 1024 * 1024,
                                         .task_most_ms = 3};
    struct sim_config config = {.seed = 7, .log = &never};
    struct sim *sim = sim_new(&config);

    SAYS(sim, 0, "SETRANGE k 70000000 x", ":70000001\r\n");
    SAYS(sim, 0, "BITOP NOT k k", ":70000001\r\n"); /* zeros are not logged */
    (void)sim_run_for(sim, 1000);
    REFUSES(sim, 0, "BGREWRITEAOF", "+Background");
    (void)sim_run_for(sim, 60 * 1000);
    cr_expect(strstr(sim_call(sim, 0, "INFO persistence"),
                     "aof_rewrite_in_progress:0") != NULL);
    sim_free(sim);
}

/* No descriptor is left for a while, just when the oldest segment is to be
 * read: the log is looked after all the same as soon as there is one. */
CASE(log_stories, a_segment_that_cannot_be_opened_is_cleaned_later)
{
    struct sim_config config = {.seed = 7, .log = &ALWAYS};
    struct sim *sim = sim_new(&config);
    struct disk *disk;
    uint64_t first;

    fill(sim, 0, 'a');
    disk = sim_disk(sim, 0);
    first = disk->files[0].id;
    disk->errors[LOG_TASK_OPEN] = EMFILE;
    REFUSES(sim, 0, "BGREWRITEAOF", "+Background");
    (void)sim_run_for(sim, 1000);
    cr_expect(disk->done[LOG_TASK_OPEN] > 1);
    cr_expect(disk->files[0].id == first);
    disk->errors[LOG_TASK_OPEN] = 0;
    (void)sim_run_for(sim, 5000);
    cr_expect(disk->files[0].id > first + 1);
    sim_free(sim);
}

static const struct sim_log LARGE_SEGMENTS = {
    .policy = LOG_SYNC_ALWAYS, .segment_bytes = 1024 * 1024, .task_most_ms = 3};

/* Leave 3 MB of dead frames behind a few keys that are not written again. */
static struct sim *
start_with_dead_frames(void)
{
    struct sim *sim =
        sim_new(&(struct sim_config){.seed = 7, .log = &LARGE_SEGMENTS});

    SAYS(sim, 0, "MSET cold 1 removed 2", "+OK\r\n");
    SAYS(sim, 0, "RPUSH list a b", ":2\r\n");
    for (uint32_t i = 0; i < 42; i++)
        fill(sim, 0, 'a');
    SAYS(sim, 0, "DEL removed", ":1\r\n");
    return sim;
}

static void
check_compacted(struct sim *sim, uint64_t first)
{
    (void)sim_run_for(sim, 3000);
    cr_expect(sim_disk(sim, 0)->files[0].id >= first + 3);
    restart(sim, 0, true);
    SAYS(sim, 0, "MGET cold removed", "*2\r\n$1\r\n1\r\n$-1\r\n");
    SAYS(sim, 0, "LLEN list", ":2\r\n");
    SAYS(sim, 0, "DBSIZE", ":22\r\n");
    sim_free(sim);
}

CASE(log_stories, compaction_does_not_read_dead_frames)
{
    struct sim *sim = start_with_dead_frames();
    uint64_t first = sim_disk(sim, 0)->files[0].id;

    SAYS(sim, 0, "CONFIG SET auto-aof-rewrite-min-size 2mb", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    cr_expect(sim_disk(sim, 0)->done[LOG_TASK_READ] == 0);
    check_compacted(sim, first);
}

CASE(log_stories, a_small_disk_is_compacted_one_segment_at_a_time)
{
    struct sim *sim = start_with_dead_frames();
    uint64_t first = sim_disk(sim, 0)->files[0].id;

    sim_disk(sim, 0)->room_bytes = 10 * 1024 * 1024;
    for (uint32_t i = 0; i < 14; i++) /* a new segment shows the free space */
        fill(sim, 0, 'a');
    SAYS(sim, 0, "CONFIG SET auto-aof-rewrite-min-size 1mb", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    cr_expect(sim_disk(sim, 0)->done[LOG_TASK_READ] > 0);
    check_compacted(sim, first);
}

/* Which of the large keys are there. */
static uint32_t
count_large(struct sim *sim, bool is_there[100])
{
    uint32_t count = 0, i;
    char line[40];

    for (i = 0; i < 100; i++) {
        (void)snprintf(line, sizeof(line), "EXISTS large:%u", i);
        is_there[i] = strcmp(sim_call(sim, 0, line), ":1\r\n") == 0;
        count += is_there[i];
    }
    return count;
}

CASE(log_stories, what_was_evicted_does_not_come_back)
{
    struct sim_config config = {.seed = 6,
                                .log = &ALWAYS,
                                .max_bytes = 2500 * 1024,
                                .policy = "allkeys-lru"};
    struct sim *sim = sim_new(&config);
    bool before[100], after[100];
    char line[40];
    uint32_t i, count;

    for (i = 0; i < 100; i++) {
        (void)snprintf(line, sizeof(line), "SETRANGE large:%u 40000 x", i);
        SAYS(sim, 0, line, ":40001\r\n");
    }
    count = count_large(sim, before);
    cr_expect(count >= 5 && count < 90, "%u", count);
    restart(sim, 0, true);
    cr_expect(count_large(sim, after) == count);
    cr_expect(memcmp(before, after, sizeof(before)) == 0);
    sim_free(sim);
}

/* ---- rings ---- */

static void
restart_all(struct sim *sim, uint32_t nodes, bool has_lost_power)
{
    uint32_t i;

    for (i = 0; i < nodes; i++)
        sim_crash(sim, i, has_lost_power);
    (void)sim_run_for(sim, 1000);
    for (i = 0; i < nodes; i++)
        sim_start(sim, i);
    becomes_quiet(sim, nodes, QUIET_MS);
}

CASE(log_stories, a_ring_without_power_keeps_what_it_acknowledged)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 401, &QUICK);

    set_keys(sim, 0, 100, "v");
    restart_all(sim, 3, true); /* right after the last reply */
    has_keys(sim, 1, 100, "v");
    SAYS(sim, 1, "DEL key:7", ":1\r\n");
    SAYS(sim, 1, "INCRBY n 5", ":5\r\n");
    restart_all(sim, 3, true);
    SAYS(sim, 2, "GET key:7", "$-1\r\n");
    SAYS(sim, 2, "INCR n", ":6\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* It has the old value in its log, and the others have forgotten that they ever
 * had one by the time they are asked. */
CASE(log_stories, who_slept_through_a_removal_brings_nothing_back)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 402, &QUICK);

    set_keys(sim, 0, 50, "old");
    becomes_quiet(sim, 3, QUIET_MS);
    sim_crash(sim, 2, true);
    SAYS_SOON(sim, 0, "DEL key:1", ":1\r\n");
    SAYS_SOON(sim, 0, "SET key:2 new", "+OK\r\n");
    (void)sim_run_for(sim, 60 * 1000);
    sim_start(sim, 2);
    becomes_quiet(sim, 3, QUIET_MS);
    SAYS(sim, 2, "GET key:1", "$-1\r\n");
    SAYS(sim, 2, "GET key:2", "$3\r\nnew\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* Slots go to a fourth node, change there, and are read back by who had them.
 */
CASE(log_stories, slots_that_were_given_away_do_not_come_back)
{
    struct sim_ring config = STRICT;
    struct sim *sim;

    config.started = 3;
    config.seeds = 3;
    sim = ring_with_logs(&config, 4, 403, &QUICK);
    set_keys(sim, 0, 100, "old");
    sim_start(sim, 3);
    becomes_quiet(sim, 4, QUIET_MS);
    (void)sim_run_for(sim, ROUNDS_MS);
    set_keys(sim, 3, 100, "new");
    SAYS(sim, 3, "DEL key:5", ":1\r\n");
    restart_all(sim, 4, false);
    SAYS(sim, 0, "GET key:5", "$-1\r\n");
    SAYS(sim, 0, "SET key:5 new5", "+OK\r\n");
    has_keys(sim, 0, 100, "new");
    is_equal(sim, 4);
    sim_free(sim);
}

/* ---- disks without room ---- */

/* Its slots are written by others, nobody waits for it, and it serves what it
 * has, or what others have since. A primary whose disk fills without warning
 * refuses writes until it has handed over. */
static void
fill_one_disk(bool is_primary)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 411, &QUICK);
    char line[600], value[500];
    uint32_t full = (primary_of(sim, 0, 3, "k") + !is_primary) % 3, round, i;
    int64_t filled_ms = 0;

    memset(value, 'v', sizeof(value));
    set_keys(sim, 0, 50, "old");
    sim_disk(sim, full)->errors[LOG_TASK_MAKE] = ENOSPC;
    for (round = 0; round < 20; round++) {
        for (i = 0; i < 50; i++) {
            const char *reply;

            (void)snprintf(line, sizeof(line), "SET key:%u %.*s%u", i, 480,
                           value, round);
            if (filled_ms == 0 && !log_may_grow(sim_log(sim, full)))
                filled_ms = sim_now_ms(sim);
            reply = sim_call(sim, (full + 1) % 3, line);
            if (strcmp(reply, "+OK\r\n") == 0) continue;
            cr_assert(is_primary && strncmp(reply, "-MISCONF", 8) == 0, "%s",
                      reply);
            cr_assert(filled_ms == 0 || sim_now_ms(sim) < filled_ms + 500);
        }
    }
    cr_assert(not(log_may_grow(sim_log(sim, full))));
    SAYS(sim, full, "SET k forwarded", "+OK\r\n");
    SAYS(sim, full, "GET k", "$9\r\nforwarded\r\n");
    SAYS(sim, full, "PING", "+PONG\r\n");
    for (i = 0; i < 50; i++) {
        (void)snprintf(line, sizeof(line), "STRLEN key:%u", i);
        SAYS(sim, full, line, ":482\r\n");
    }
    sim_disk(sim, full)->errors[LOG_TASK_MAKE] = 0;
    (void)sim_run_for(sim, 5000);
    SAYS(sim, full, "SET k v", "+OK\r\n");
    (void)sim_run_for(sim, 60 * 1000); /* off probation */
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(log_stories, a_node_whose_disk_is_full_holds_up_nobody)
{
    fill_one_disk(false);
    fill_one_disk(true);
}

/* One was full before the others, and has missed what they have. */
CASE(log_stories, nodes_whose_disks_are_full_serve_what_they_have)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 412, &QUICK);
    char line[600], value[500];
    uint32_t round, i, k;

    memset(value, 'v', sizeof(value));
    set_keys(sim, 0, 20, "old");
    sim_disk(sim, 1)->errors[LOG_TASK_MAKE] = ENOSPC;
    for (round = 0; round < 400; round++) {
        (void)snprintf(line, sizeof(line), "SET fill:%u %.*s", round % 20, 480,
                       value);
        (void)sim_call(sim, 0, line);
    }
    set_keys(sim, 0, 20, "new");
    sim_disk(sim, 0)->errors[LOG_TASK_MAKE] = ENOSPC;
    sim_disk(sim, 2)->errors[LOG_TASK_MAKE] = ENOSPC;
    for (round = 0; round < 800; round++) {
        (void)snprintf(line, sizeof(line), "SET fill:%u %.*s", round % 20, 480,
                       value);
        (void)sim_call(sim, round % 3, line);
    }
    for (k = 0; k < 3; k++) {
        struct log_stats stats;

        REFUSES(sim, k, "SET k v", "-MISCONF");
        log_stats(sim_log(sim, k), &stats);
        cr_expect(eq(u64, stats.missed, 0));
    }
    for (i = 0; i < 20; i++) {
        char reply[32], text[16];

        (void)snprintf(line, sizeof(line), "GET key:%u", i);
        (void)snprintf(text, sizeof(text), "new%u", i);
        (void)snprintf(reply, sizeof(reply), "$%zu\r\n%s\r\n", strlen(text),
                       text);
        for (k = 0; k < 3; k++)
            SAYS(sim, k, line, reply);
    }
    sim_free(sim);
}

/* Cleaning needs what there is left, and others go on meanwhile. */
CASE(log_stories, entries_leave_a_full_disk_what_it_has_left)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 413, &QUICK);
    char line[600], value[500];
    struct log_stats before, after;
    uint32_t i;

    memset(value, 'v', sizeof(value));
    sim_disk(sim, 1)->errors[LOG_TASK_MAKE] = ENOSPC;
    for (i = 0; log_may_grow(sim_log(sim, 1)); i++) {
        (void)snprintf(line, sizeof(line), "SET fill:%u %.*s", i % 20, 480,
                       value);
        (void)sim_call(sim, 0, line);
    }
    (void)sim_run_for(sim, 5000);
    log_stats(sim_log(sim, 1), &before);
    for (i = 0; i < 30; i++)
        set_keys(sim, i % 2 * 2, 50, "new");
    has_keys(sim, 1, 50, "new");
    log_stats(sim_log(sim, 1), &after);
    cr_expect(eq(u64, after.missed, 0));
    cr_expect(eq(u64, after.appended, before.appended));
    sim_disk(sim, 1)->errors[LOG_TASK_MAKE] = 0;
    (void)sim_run_for(sim, 60 * 1000);
    is_equal(sim, 3);
    restart_all(sim, 3, true);
    has_keys(sim, 1, 50, "new");
    sim_free(sim);
}

static const struct sim_log small_disk = {.policy = LOG_SYNC_ALWAYS,
                                          .segment_bytes = 4 * 1024 * 1024,
                                          .task_most_ms = 3};
/* Each sync takes about a second, in which much more comes than is synced. */
static const struct sim_log slow_disk = {.policy = LOG_SYNC_EVERYSEC,
                                         .segment_bytes = 4 * 1024 * 1024,
                                         .task_most_ms = 2000};

/* One node whose disk has room for so many segments. */
static struct sim *
on_disk(const struct sim_log *log, uint32_t segments)
{
    struct sim_config config = {.seed = 415, .log = log};
    struct sim *sim = sim_new(&config);

    sim_disk(sim, 0)->room_bytes = (uint64_t)segments * log->segment_bytes;
    return sim;
}

/* "SET k:FROM ..." and so on until one is refused; returns how many were not.
 */
static uint32_t
set_until_full(struct sim *sim, uint32_t from, uint32_t most)
{
    enum { VALUE = 100 * 1000 };
    char *line = mem_must_zero(VALUE + 32);
    uint32_t i;

    for (i = 0; i < most; i++) {
        int size = snprintf(line, 32, "SET k:%u ", from + i);

        memset(line + size, 'v', VALUE);
        line[size + VALUE] = '\0';
        if (strcmp(sim_call(sim, 0, line), "+OK\r\n") != 0) break;
    }
    mem_free(line);
    return i;
}

/* What does not grow is taken until there is just enough left to clean the log
 * with: then that makes room, and keys can be removed for more. */
static void
recovers_by_removals(struct sim *sim)
{
    uint32_t count = set_until_full(sim, 0, 1000), i;
    char line[64];

    cr_expect(gt(u32, count, 20));
    REFUSES(sim, 0, "SET more v", "-MISCONF ");
    for (i = 0; i < 400 * 1000 && log_may_write(sim_log(sim, 0)); i++)
        (void)sim_call(sim, 0, "PEXPIREAT k:0 1990000000000");
    (void)sim_run_for(sim, 100 * 1000);
    for (i = 0; i < count; i += 2) {
        (void)snprintf(line, sizeof(line), "DEL k:%u", i);
        SAYS_SOON(sim, 0, line, ":1\r\n"); /* while others make room */
    }
    (void)sim_run_for(sim, 100 * 1000);
    SAYS(sim, 0, "SET more v", "+OK\r\n");
    cr_expect(gt(u32, set_until_full(sim, 0, 1000), count / 8));
    restart(sim, 0, true);
    SAYS(sim, 0, "GET more", "$1\r\nv\r\n");
    sim_free(sim);
}

FULL_CASE(log_stories, a_full_disk_has_room_again_once_keys_are_removed)
{
    recovers_by_removals(on_disk(&small_disk, 3));
    recovers_by_removals(on_disk(&small_disk, 4));
    recovers_by_removals(on_disk(&small_disk, 9));
}

/* What goes first is too short to make room for a segment. */
FULL_CASE(log_stories, a_disk_with_short_segments_has_room_again)
{
    struct sim *sim = on_disk(&small_disk, 9);
    uint32_t i;

    for (i = 1; i < 4; i++) {
        (void)set_until_full(sim, 1000 * i, 6 * i);
        restart(sim, 0, true);
    }
    recovers_by_removals(sim);
}

FULL_CASE(log_stories, a_disk_that_is_slower_than_its_writers_has_room_again)
{
    recovers_by_removals(on_disk(&slow_disk, 4));
    recovers_by_removals(on_disk(&slow_disk, 9));
}

/* However it became full: whoever removes half of the keys can write again. */
static void
recovers_from_anything(uint64_t seed)
{
    struct rng rng = {seed};
    uint32_t segments = 3 + (uint32_t)rng_below(&rng, 4);
    struct sim *sim = on_disk(&small_disk, segments);
    uint32_t most = 8000U << rng_below(&rng, 8), i, refused = 0, round;
    uint32_t keys = segments * 8 * 1000 * 1000 / most * 2;
    char *line = mem_must_zero(most + 64);

    for (i = 0; i < 100000 && refused < 300; i++) {
        uint32_t key = (uint32_t)rng_below(&rng, keys);
        uint64_t more = rng_below(&rng, most) + 1, kind = rng_below(&rng, 8);
        int size = snprintf(line, 64, "SET k:%u ", key);

        memset(line + size, 'v', more);
        line[(uint64_t)size + more] = '\0';
        if (kind == 0) (void)snprintf(line, 64, "DEL k:%u", key);
        if (kind == 1) (void)snprintf(line, 64, "EXPIRE k:%u 100000", key);
        refused += sim_call(sim, 0, line)[0] == '-';
        if (rng_below(&rng, 100) == 0) (void)sim_run_for(sim, 500);
    }
    for (round = 0; round < 5; round++) {
        for (i = 0; i < keys; i += 2) {
            (void)snprintf(line, 64, "DEL k:%u", i);
            (void)sim_call(sim, 0, line);
        }
        (void)sim_run_for(sim, 10 * 1000);
    }
    mem_free(line);
    cr_expect(strcmp(sim_call(sim, 0, "SET more v"), "+OK\r\n") == 0,
              "seed %" PRIu64 ": %s", seed, sim_call(sim, 0, "SET more v"));
    sim_free(sim);
}

FULL_CASE(log_stories, a_disk_that_was_full_of_anything_has_room_again)
{
    recovers_from_anything(3);
    recovers_from_anything(20);
    recovers_from_anything(21);
}

/* ---- values on disk ---- */

static size_t
read_nothing(void *self, uint64_t place, char *out, size_t size)
{
    (void)self, (void)place, (void)out, (void)size;
    return 0;
}

static const struct disk_tier_io broken = {.read = read_nothing};

/* Values may go to disk, and none comes back from there. */
static struct sim *
ring_with_broken_disks(uint64_t seed)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, seed, &QUICK);
    uint32_t i;

    for (i = 0; i < 3; i++)
        disk_tier_attach(sim_store(sim, i), &broken);
    return sim;
}

static void
set_long(struct sim *sim, uint32_t node, const char *name)
{
    char line[200];

    (void)snprintf(line, sizeof(line), "SET %s %0100d", name, 7);
    SAYS(sim, node, line, "+OK\r\n");
}

static void
lose_value(struct sim *sim, uint32_t node, const char *name)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, bytes_str(name));
    struct found found;

    store_lock(store, key.slot);
    found = lookup_key(store, &key);
    cr_assert(found.place.bucket != NULL && disk_tier_spill(store, &found));
    store_unlock(store, key.slot);
}

CASE(log_stories, a_new_expiry_needs_no_value_from_the_disk)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 404, &QUICK);
    uint32_t primary = primary_of(sim, 0, 3, "k");

    disk_tier_attach(sim_store(sim, primary), &broken);
    set_long(sim, primary, "k");
    (void)sim_run_for(sim, 1000);
    lose_value(sim, primary, "k");
    SAYS(sim, primary, "EXPIRE k 10000 NX", ":1\r\n");
    cr_assert(sets_status(sim_sets(sim, primary))->damaged == 0);
    becomes_quiet(sim, 3, QUIET_MS);
    for (uint32_t node = 0; node < 3; node++) {
        SAYS(sim, node, "STRLEN k", ":100\r\n");
        SAYS(sim, node, "EXPIRE k 10000 NX", ":0\r\n");
    }
    sim_free(sim);
}

CASE(log_stories, what_one_disk_has_lost_comes_back_from_another_node)
{
    struct sim *sim = ring_with_broken_disks(404);
    uint32_t a = primary_of(sim, 0, 3, "k"), i;

    set_long(sim, a, "k");
    SAYS(sim, a, "SET other v", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    for (i = 0; i < 3; i++) {
        lose_value(sim, i, "k");
        SAYS(sim, i, "STRLEN k", ":100\r\n");
        cr_expect(store_external_count(sim_store(sim, i)) == 0);
        becomes_quiet(sim, 3, QUIET_MS);
    }
    (void)sim_call_on(sim, a, 0, "KULA.QUORUM R 1");
    lose_value(sim, a, "k");
    cr_expect(strcmp(sim_call_on(sim, a, 0, "STRLEN k"), ":100\r\n") == 0);
    becomes_quiet(sim, 3, QUIET_MS);
    lose_value(sim, a, "k");
    SAYS(sim, a, "APPEND k +", ":101\r\n");
    becomes_quiet(sim, 3, QUIET_MS);
    for (i = 0; i < 3; i++)
        lose_value(sim, i, "k");
    (void)sim_call(sim, a, "STRLEN k"); /* the ring outlives that */
    becomes_quiet(sim, 3, QUIET_MS);
    SAYS(sim, a, "GET other", "$1\r\nv\r\n");
    set_long(sim, a, "k");
    SAYS(sim, a, "STRLEN k", ":100\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(log_stories, the_last_copy_refuses_only_the_value_that_it_cannot_read)
{
    struct sim *sim = ring_with_broken_disks(408);

    set_long(sim, 0, "k");
    SAYS(sim, 0, "SET other v", "+OK\r\n");
    (void)sim_call_on(sim, 0, 0, "KULA.QUORUM R 1");
    becomes_quiet(sim, 3, QUIET_MS);
    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, ROUNDS_MS);
    lose_value(sim, 0, "k");
    cr_assert(strstr(sim_call_on(sim, 0, 0, "GET k"), "be read") != NULL);
    (void)sim_run_for(sim, 1000);
    cr_assert_str_eq(sim_call_on(sim, 0, 0, "GET other"), "$1\r\nv\r\n");
    sim_heal(sim);
    becomes_quiet(sim, 3, QUIET_MS);
    SAYS(sim, 0, "STRLEN k", ":100\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* All is written anew since a sync has failed, and one value can't be read: it
 * is left out, and comes back from another node. */
CASE(log_stories, what_a_disk_has_lost_does_not_hold_up_the_log)
{
    struct sim *sim = ring_with_broken_disks(407);
    struct log_stats stats;

    set_long(sim, 0, "k");
    (void)sim_run_for(sim, 1000);
    lose_value(sim, 0, "k");
    sim_disk(sim, 0)->errors[LOG_TASK_SYNC] = EIO;
    (void)sim_run_for(sim, 1500);
    (void)sim_call(sim, 0, "SET other value");
    sim_disk(sim, 0)->errors[LOG_TASK_SYNC] = 0;
    (void)sim_run_for(sim, 10 * 1000);
    log_stats(sim_log(sim, 0), &stats);
    cr_expect(stats.sync_errors > 0);
    cr_expect(stats.rewrites == 1 && !stats.is_rewriting);
    SAYS(sim, 0, "SET other value", "+OK\r\n");
    (void)sim_run_for(sim, 20 * 1000); /* the scrub comes by */
    cr_expect(store_external_count(sim_store(sim, 0)) == 0);
    is_equal(sim, 3);
    sim_free(sim);
}

/* More than a rewrite may have unsynced: 64 MiB. */
static void
survives_a_failed_sync(struct sim *sim)
{
    SAYS(sim, 0, "SET before v", "+OK\r\n");
    (void)sim_run_for(sim, 100);
    sim_disk(sim, 0)->errors[LOG_TASK_SYNC] = EIO;
    cr_assert(strcmp(sim_call(sim, 0, "SET before v"), "+OK\r\n") != 0);
    SAYS(sim, 0, "PING", "+PONG\r\n");
    (void)sim_run_for(sim, 20000);
    SAYS(sim, 0, "GET before", "$1\r\nv\r\n");
    if (sim_ring_view(sim, 0) != NULL) {
        SAYS(sim, 0, "SET during v", "+OK\r\n"); /* it forwards that */
        SAYS(sim, 1, "GET during", "$1\r\nv\r\n");
        SAYS(sim, 1, "SET before v", "+OK\r\n");
    } else {
        REFUSES(sim, 0, "SET during v", "-MISCONF");
    }
    sim_disk(sim, 0)->errors[LOG_TASK_SYNC] = 0;
    SAYS_SOON(sim, 0, "SET after v", "+OK\r\n");
    restart(sim, 0, true);
    SAYS_SOON(sim, 0, "EXISTS before after", ":2\r\n");
    sim_free(sim);
}

CASE(log_stories, a_failed_sync_refuses_writes_and_holds_no_reply)
{
    survives_a_failed_sync(
        sim_new(&(struct sim_config){.seed = 6, .log = &ALWAYS}));
    survives_a_failed_sync(ring_with_logs(&SLOPPY, 3, 6, &ALWAYS));
}

FULL_CASE(log_stories, much_is_written_anew_after_a_failed_sync)
{
    static const struct sim_log large = {.policy = LOG_SYNC_EVERYSEC,
                                         .segment_bytes = 4 << 20,
                                         .task_most_ms = 3};
    enum { VALUE = 1 << 20, VALUES = 70 };
    struct sim_config config = {.seed = 6, .log = &large};
    struct sim *sim = sim_new(&config);
    char *line = mem_must_zero(VALUE + 40);
    struct rng dice = {6};
    struct log_stats stats;
    uint32_t i, at;

    for (i = 0; i < VALUES; i++) {
        int size = snprintf(line, 30, "SET k:%u ", i);

        for (at = 0; at < VALUE; at++) {
            line[(uint32_t)size + at] = (char)('0' + rng_below(&dice, 64));
        }
        REFUSES(sim, 0, line, "+OK");
    }
    mem_free(line);
    (void)sim_run_for(sim, 3000);
    sim_disk(sim, 0)->errors[LOG_TASK_SYNC] = EIO;
    SAYS(sim, 0, "SET other value", "+OK\r\n");
    (void)sim_run_for(sim, 3000);
    sim_disk(sim, 0)->errors[LOG_TASK_SYNC] = 0;
    (void)sim_run_for(sim, 120 * 1000);
    log_stats(sim_log(sim, 0), &stats);
    cr_expect(stats.bytes > 64 << 20);
    cr_expect(stats.sync_errors > 0 && stats.unsynced == 0);
    cr_expect(stats.rewrites == 1, "%d", (int)stats.rewrites);
    sim_free(sim);
}

/* The next primary asks who has promised: that one has evicted another key,
 * which is younger. */
CASE(log_stories, what_a_disk_has_lost_was_not_evicted)
{
    struct sim *sim = ring_with_broken_disks(405);
    struct store *store;
    struct store_key key;
    uint32_t owners[3];
    const char *reply;
    int64_t until_ms;

    owners_of(sim, 3, "{k}x", owners);
    set_long(sim, owners[0], "{k}x");
    set_long(sim, owners[0], "{k}y");
    (void)sim_run_for(sim, 1000);
    lose_value(sim, owners[2], "{k}x");
    store = sim_store(sim, owners[2]);
    key = store_key(store, 0, BYTES_LIT("{k}y"));
    store_lock(store, key.slot);
    cr_assert(store_evict(store, key.slot, key.hash, store_newest(store, &key),
                          sim_wall_ms(sim, owners[2])));
    store_unlock(store, key.slot);
    sim_crash(sim, owners[0], false);
    until_ms = sim_now_ms(sim) + 10000;
    do {
        reply = sim_call(sim, owners[1], "APPEND {k}x +");
    } while (reply[0] == '-' && sim_now_ms(sim) < until_ms);
    cr_expect(strcmp(reply, ":101\r\n") == 0, "%s", reply);
    sim_free(sim);
}

/* MGET of `count` values that the primary's disk has lost. */
static void
get_lost(struct sim *sim, uint32_t count)
{
    uint32_t a = primary_of(sim, 0, 3, "{t}"), i;
    char name[16], head[32];
    struct buf line = {0};
    const char *reply;

    for (i = 0; i < count; i++) {
        (void)snprintf(name, sizeof(name), "{t}%u", i);
        set_long(sim, a, name);
    }
    (void)sim_run_for(sim, 1000);
    buf_must_printf(&line, "MGET");
    for (i = 0; i < count; i++) {
        (void)snprintf(name, sizeof(name), "{t}%u", i);
        lose_value(sim, a, name);
        buf_must_printf(&line, " %s", name);
    }
    buf_must_add(&line, "", 1);
    reply = sim_call(sim, a, line.data);
    (void)snprintf(head, sizeof(head), "*%u\r\n$100\r\n", count);
    cr_expect(strncmp(reply, head, strlen(head)) == 0, "%.60s", reply);
    /* The next primary can answer before this copy is repaired. */
    becomes_quiet(sim, 3, QUIET_MS);
    cr_expect(store_external_count(sim_store(sim, a)) == 0);
    buf_deinit(&line);
}

CASE(log_stories, all_that_a_command_lacks_comes_back_from_another_node)
{
    struct sim *sim = ring_with_broken_disks(407);

    get_lost(sim, 2);
    get_lost(sim, 60);
    sim_free(sim);
}

/* The node has missed the last write. */
static void
put_back(struct sim *sim, uint32_t node, const char *name)
{
    int64_t wall_ms = sim_wall_ms(sim, node);
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, bytes_str(name));
    struct record old = {.kind = RECORD_VALUE, .key = bytes_str(name)};

    store_lock(store, key.slot);
    old.stamp = store_newest(store, &key);
    cr_assert(
        store_drop_version(store, key.slot, key.hash, old.stamp, wall_ms));
    old.stamp.bits -= UINT64_C(1) << 32;
    old.value = BYTES_LIT("old");
    cr_assert(store_merge(store, &key, &old, wall_ms, NULL) == STORE_STORED);
    store_unlock(store, key.slot);
}

/* Nobody else has the newest version any more, and nobody waits for it. */
CASE(log_stories, what_is_lost_for_good_may_be_written_over)
{
    struct sim *sim = ring_with_broken_disks(406);
    uint32_t owners[3];

    owners_of(sim, 3, "k", owners);
    set_long(sim, owners[0], "k");
    (void)sim_run_for(sim, 1000);
    lose_value(sim, owners[2], "k");
    put_back(sim, owners[1], "k");
    sim_crash(sim, owners[0], false);
    SAYS_SOON(sim, owners[1], "SET k new", "+OK\r\n");
    SAYS(sim, owners[2], "GET k", "$3\r\nnew\r\n");
    sim_start(sim, owners[0]);
    is_equal(sim, 3);
    SAYS(sim, owners[0], "GET k", "$3\r\nnew\r\n");
    sim_free(sim);
}
