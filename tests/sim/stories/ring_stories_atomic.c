/*
 * A write to several keys must stay whole if its primary crashes while the
 * other owners catch up. A, B and C are the owners of the slot {k}.
 */
#include "sim/stories/story.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    DETECTED_MS = 8000,
    LARGE = 1500, /* elements of 100 bytes: three pieces */
    WINDOW_MS = 200,
};

struct scene {
    struct sim *sim;
    uint32_t a, b, c;
};

static struct scene
scene_of(uint64_t seed, const struct sim_log *log)
{
    struct scene scene;
    uint32_t owners[3];

    scene.sim = sim_new(&(struct sim_config){
        .seed = seed, .nodes = 3, .workers = 2, .ring = &STRICT, .log = log});
    becomes_quiet(scene.sim, 3, UP_MS);
    owners_of(scene.sim, 3, "k", owners);
    scene.a = owners[0];
    scene.b = owners[1];
    scene.c = owners[2];
    return scene;
}

static void
fill(const struct scene *scene, const char *key, uint32_t count)
{
    struct buf line = {0};

    buf_must_printf(&line, "RPUSH %s", key);
    while (count > 0) {
        buf_must_printf(&line, " %0100u", count);
        if (--count % 50 != 0) continue;
        buf_must_add(&line, "", 1);
        cr_assert(sim_call(scene->sim, scene->a, line.data)[0] == ':');
        line.used = strlen("RPUSH ") + strlen(key);
    }
    buf_deinit(&line);
    (void)sim_run_for(scene->sim, 100);
}

/* A executes the lines, and its copies of them are lost. B and C cannot reach
 * each other for now, so A stays the primary. */
static void
lose_copies(const struct scene *scene, const char *lines)
{
    sim_partition(scene->sim, 1u << scene->a, 7u & ~(1u << scene->a));
    sim_say(scene->sim, scene->a, 0, lines);
    (void)sim_run_for(scene->sim, 10);
    sim_reset_between(scene->sim, scene->a, scene->b);
    sim_reset_between(scene->sim, scene->a, scene->c);
    sim_heal(scene->sim);
    sim_partition(scene->sim, 1u << scene->b, 1u << scene->c);
}

static void
crash_primary(const struct scene *scene, int64_t after_ms)
{
    (void)sim_run_for(scene->sim, after_ms);
    sim_crash(scene->sim, scene->a, false);
    sim_heal(scene->sim);
    (void)sim_run_for(scene->sim, 1000);
}

static long
number(const struct scene *scene, const char *line)
{
    const char *reply = sim_call(scene->sim, scene->b, line);

    if (reply[0] == '$') reply = strchr(reply, '\n');
    cr_assert(reply[0] == ':' || reply[0] == '\n', "%s: %s", line, reply);
    return strtol(reply + 1, NULL, 10);
}

static bool
has_job(const struct scene *scene, const char *key)
{
    char line[48];

    (void)snprintf(line, sizeof(line), "LPOS %s job", key);
    return sim_call(scene->sim, scene->b, line)[0] == ':';
}

/* Crash A at each time in the window. Some crashes must come before the move
 * has spread, and some after. */
static void
expect_one_job(void (*move)(const struct scene *scene))
{
    uint32_t outcomes[2] = {0};
    int64_t ms;

    for (ms = 0; ms <= WINDOW_MS; ms += WINDOW_MS / 16) {
        struct scene scene = scene_of(1, NULL);
        bool is_moved;

        move(&scene);
        crash_primary(&scene, ms);
        is_moved = has_job(&scene, "{k}to");
        cr_assert(is_moved != has_job(&scene, "{k}from"), "crash at %d ms",
                  (int)ms);
        outcomes[is_moved]++;
        sim_free(scene.sim);
    }
    cr_assert(outcomes[0] > 0 && outcomes[1] > 0, "%u, %u", outcomes[0],
              outcomes[1]);
}

static void
move_to_large_list(const struct scene *scene)
{
    fill(scene, "{k}to", LARGE);
    SAYS(scene->sim, scene->a, "RPUSH {k}from job other", ":2\r\n");
    lose_copies(scene, "RPUSH {k}to lost\r\n"
                       "LMOVE {k}from {k}to LEFT RIGHT\r\n");
}

CASE(ring_atomic, a_move_to_a_large_list_arrives_with_its_changes)
{
    expect_one_job(move_to_large_list);
}

/* A change above an eighth of the list is not kept in its backlog. */
static void
move_between_snapshots(const struct scene *scene)
{
    struct buf lines = {0};

    SAYS(scene->sim, scene->a, "RPUSH {k}from job", ":1\r\n");
    fill(scene, "{k}from", LARGE);
    fill(scene, "{k}to", LARGE / 3);
    buf_must_printf(&lines, "RPUSH {k}from %030000u\r\n", 1u);
    buf_must_printf(&lines, "RPUSH {k}to %030000u\r\n", 2u);
    buf_must_printf(&lines, "LMOVE {k}from {k}to LEFT RIGHT\r\n%c", 0);
    lose_copies(scene, lines.data);
    buf_deinit(&lines);
}

/* Return true if the node has A's version of the key. */
static bool
is_current(const struct scene *scene, uint32_t node, const char *name)
{
    struct store *store = sim_store(scene->sim, node);
    struct store_key key = store_key(store, 0, bytes_str(name));

    return store_version(store, &key) ==
           store_version(sim_store(scene->sim, scene->a), &key);
}

CASE(ring_atomic, a_move_between_large_lists_waits_for_both_snapshots)
{
    struct scene scene = scene_of(1, NULL);
    uint32_t moved = 0, ms;

    move_between_snapshots(&scene);
    for (ms = 0; moved == 0; ms++) {
        cr_assert(ms < UP_MS);
        (void)sim_run_for(scene.sim, 1);
        moved = (uint32_t)is_current(&scene, scene.b, "{k}from") +
                is_current(&scene, scene.c, "{k}from");
        cr_assert(moved == (uint32_t)is_current(&scene, scene.b, "{k}to") +
                               is_current(&scene, scene.c, "{k}to"));
    }
    crash_primary(&scene, 0);
    cr_assert(has_job(&scene, "{k}to") && !has_job(&scene, "{k}from"));
    sim_free(scene.sim);
}

/* The new list is sent whole, over another link than the move. */
static void
refill_emptied_list(const struct scene *scene)
{
    SAYS(scene->sim, scene->a, "RPUSH {k}from job", ":1\r\n");
    fill(scene, "{k}to", LARGE);
    lose_copies(scene, "LMOVE {k}from {k}to LEFT RIGHT\r\n");
    sim_say(scene->sim, scene->a, 1, "RPUSH {k}from next\r\n");
}

CASE(ring_atomic, a_new_list_does_not_overtake_the_move_that_emptied_it)
{
    expect_one_job(refill_emptied_list);
}

/* Each link has its own jitter, so the second transfer often arrives first. */
CASE(ring_atomic, a_transfer_of_strings_does_not_overtake_the_one_before)
{
    uint64_t seed;

    for (seed = 1; seed <= 12; seed++) {
        struct scene scene = scene_of(seed, NULL);

        SAYS(scene.sim, scene.a, "MSET {k}x 10 {k}y 10 {k}z 10", "+OK\r\n");
        sim_slow(scene.sim, scene.a, scene.b, 40);
        sim_slow(scene.sim, scene.a, scene.c, 40);
        sim_say(scene.sim, scene.a, 0,
                "MULTI\r\nDECR {k}x\r\nINCR {k}y\r\nEXEC\r\n");
        sim_say(scene.sim, scene.a, 1,
                "MULTI\r\nDECR {k}y\r\nINCR {k}z\r\nEXEC\r\n");
        (void)sim_run_for(scene.sim, 48);
        sim_partition(scene.sim, 1u << scene.a, 7u & ~(1u << scene.a));
        sim_crash(scene.sim, scene.a, true);
        (void)sim_run_for(scene.sim, DETECTED_MS);
        cr_assert(eq(long,
                     number(&scene, "GET {k}x") + number(&scene, "GET {k}y") +
                         number(&scene, "GET {k}z"),
                     30),
                  "seed %d", (int)seed);
        sim_free(scene.sim);
    }
}

/* C is the only other owner that answers. */
CASE(ring_atomic, a_move_between_large_lists_is_acknowledged_and_logged)
{
    struct scene scene = scene_of(2, &QUICK);

    sim_pause(scene.sim, scene.b, sim_now_ms(scene.sim) + 2 * DETECTED_MS);
    (void)sim_run_for(scene.sim, DETECTED_MS);
    move_between_snapshots(&scene);
    cr_assert(strstr(sim_hear(scene.sim, scene.a, 0, 3), "job") != NULL);
    sim_crash(scene.sim, scene.c, true);
    sim_start(scene.sim, scene.c);
    sim_heal(scene.sim);
    cr_assert(is_current(&scene, scene.c, "{k}from"));
    cr_assert(is_current(&scene, scene.c, "{k}to"));
    is_equal(scene.sim, 3);
    cr_assert(has_job(&scene, "{k}to") && !has_job(&scene, "{k}from"));
    sim_free(scene.sim);
}

/* ---- another owner becomes the primary ---- */

/* A executes the lines, and nobody hears of them. */
static void
write_alone(const struct scene *scene, const char *lines)
{
    (void)sim_run_for(scene->sim, 100);
    sim_partition(scene->sim, 1u << scene->a, 7u & ~(1u << scene->a));
    sim_say(scene->sim, scene->a, 0, lines);
    (void)sim_run_for(scene->sim, 50);
}

static void
restart_primary(const struct scene *scene)
{
    sim_start(scene->sim, scene->a);
    sim_heal(scene->sim);
    is_equal(scene->sim, 3);
}

CASE(ring_atomic, a_logged_exec_of_mergeable_writes_does_not_spread_in_part)
{
    struct scene scene = scene_of(3, &QUICK);

    SAYS(scene.sim, scene.a, "SADD {k}x first", ":1\r\n");
    write_alone(&scene, "KULA.QUORUM MODE sloppy\r\nMULTI\r\n"
                        "SADD {k}x lost\r\nSADD {k}y lost\r\nEXEC\r\n");
    sim_crash(scene.sim, scene.a, true);
    (void)sim_run_for(scene.sim, DETECTED_MS);
    SAYS(scene.sim, scene.b, "SADD {k}x later", ":1\r\n");
    restart_primary(&scene);
    cr_assert(eq(long, number(&scene, "SISMEMBER {k}x lost"),
                 number(&scene, "SISMEMBER {k}y lost")));
    sim_free(scene.sim);
}

CASE(ring_atomic, a_logged_append_is_discarded_with_the_exec_before_it)
{
    struct scene scene = scene_of(4, &QUICK);

    SAYS(scene.sim, scene.a, "MSET {k}x x {k}y y", "+OK\r\n");
    write_alone(&scene, "MULTI\r\nAPPEND {k}x 1\r\nAPPEND {k}y 1\r\nEXEC\r\n"
                        "APPEND {k}y 2\r\n");
    sim_crash(scene.sim, scene.a, true);
    (void)sim_run_for(scene.sim, DETECTED_MS);
    restart_primary(&scene);
    SAYS(scene.sim, scene.b, "MGET {k}x {k}y", "*2\r\n$1\r\nx\r\n$1\r\ny\r\n");
    sim_free(scene.sim);
}

CASE(ring_atomic, a_replaced_primary_discards_its_move)
{
    struct scene scene = scene_of(5, NULL);

    SAYS(scene.sim, scene.a, "RPUSH {k}from job other", ":2\r\n");
    write_alone(&scene, "LMOVE {k}from {k}to LEFT RIGHT\r\n");
    (void)sim_run_for(scene.sim, 2000);
    SAYS(scene.sim, scene.b, "LPOP {k}from", "$3\r\njob\r\n");
    sim_heal(scene.sim);
    is_equal(scene.sim, 3);
    cr_assert(not(has_job(&scene, "{k}to")));
    sim_free(scene.sim);
}

/* ---- lean values, long transactions and counters ---- */

static void
expect_lean_value_after_a_pause(const struct sim_ring *like, const char *lines,
                                uint32_t replies)
{
    struct sim_ring ring = *like;
    uint32_t owners[3];
    struct sim *sim;

    ring.lean_least = 1;
    sim = ring_of(&ring, 3, 6);
    owners_of(sim, 3, "k", owners);
    SAYS(sim, 0, "KULA.PREFIX SET {k}p n 1", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    sim_say(sim, owners[0], 0, lines);
    cr_assert(strchr(sim_hear(sim, owners[0], 0, replies), '-') == NULL);
    (void)sim_run_for(sim, 1400);
    sim_pause(sim, owners[0], sim_now_ms(sim) + 3000);
    (void)sim_run_for(sim, 2000);
    SAYS(sim, owners[1], "SADD {k}other member", ":1\r\n");
    (void)sim_run_for(sim, 20000);
    SAYS_SOON(sim, owners[0], "GET {k}p1", "$5\r\nvalue\r\n");
    sim_free(sim);
}

#define EXEC_OF_SETS "MULTI\r\nSET {k}p1 value\r\nSET {k}p2 value\r\nEXEC\r\n"

CASE(ring_atomic, a_paused_primary_keeps_the_lean_value_of_a_sloppy_exec)
{
    expect_lean_value_after_a_pause(&SLOPPY, EXEC_OF_SETS, 4);
}

CASE(ring_atomic, a_paused_primary_keeps_the_lean_value_of_an_mset)
{
    expect_lean_value_after_a_pause(&SLOPPY, "MSET {k}p1 value {k}p2 value\r\n",
                                    1);
}

static void
expect_whole_exec_on_a_large_list(const char *last)
{
    struct scene scene = scene_of(1, NULL);
    struct store *store = sim_store(scene.sim, scene.b);
    struct store_key key = store_key(store, 0, BYTES_LIT("{k}to"));
    struct buf lines = {0};
    uint64_t before;
    uint32_t i;
    long pushed, length;

    fill(&scene, "{k}to", 4 * LARGE);
    length = number(&scene, "LLEN {k}to");
    before = store_version(store, &key);
    buf_must_printf(&lines, "MULTI\r\n");
    for (i = 0; i < 10; i++)
        buf_must_printf(&lines, "RPUSH {k}to %010000u\r\n", i);
    buf_must_printf(&lines, "%s\r\nEXEC\r\n%c", last, 0);
    lose_copies(&scene, lines.data);
    buf_deinit(&lines);
    for (i = 0; store_version(store, &key) == before; i++) {
        cr_assert(i < UP_MS);
        (void)sim_run_for(scene.sim, 1);
    }
    sim_partition(scene.sim, 1u << scene.a, 7u & ~(1u << scene.a));
    sim_crash(scene.sim, scene.a, true);
    sim_cut(scene.sim, scene.b, scene.c, false);
    sim_cut(scene.sim, scene.c, scene.b, false);
    (void)sim_run_for(scene.sim, DETECTED_MS);
    pushed = number(&scene, "LLEN {k}to") - length;
    cr_assert(pushed == 0 || pushed == 10, "%ld of 10", pushed);
    sim_free(scene.sim);
}

CASE(ring_atomic, the_changes_of_an_exec_on_two_keys_arrive_together)
{
    expect_whole_exec_on_a_large_list("SET {k}done 1");
}

CASE(ring_atomic, the_changes_of_an_exec_on_one_key_arrive_together)
{
    expect_whole_exec_on_a_large_list("LLEN {k}to");
}

/* With W = 3, a write that is answered at two copies stays in its group. */
CASE(ring_atomic, a_lean_value_in_a_group_is_served_by_every_owner)
{
    struct sim_ring ring = SLOPPY;
    uint32_t owners[3];
    struct sim *sim;

    ring.lean_least = 1;
    ring.write_quorum = 3;
    sim = ring_of(&ring, 3, 9);
    owners_of(sim, 3, "k", owners);
    SAYS(sim, 0, "KULA.PREFIX SET {k}p n 1", "+OK\r\n");
    (void)sim_run_for(sim, 1000);
    (void)sim_call_on(sim, owners[0], 0, "KULA.QUORUM W 2");
    cr_assert(sim_call_on(sim, owners[0], 0,
                          "MSET {k}p1 value {k}p2 value")[0] == '+');
    (void)sim_run_for(sim, 1400);
    SAYS(sim, owners[1], "GET {k}p1", "$5\r\nvalue\r\n");
    sim_free(sim);
}
