/*
 * A script or MULTI with KEYS, SCAN, DBSIZE, RANDOMKEY or a flush is isolated,
 * on a single node and in undivided and divided rings.
 */
#include "cluster/replication/host/state.h"
#include "sim/stories/story.h"

#include <stdio.h>
#include <stdlib.h>

enum { FLUSHER = 4 }; /* in COUNTERS */
enum { USERS_MAX = 16, THINK_MS = 3, LOAD_MS = 2500 };

/* A client that repeats some commands, and judges the last reply of each round.
 */
struct role {
    const char *lines;
    const char *reply; /* how the last one must begin, unless it is an error */
};

struct user {
    struct scene *scene;
    struct role role;
    struct sim_conn *conn;
    struct buf in;
    uint32_t replies_left, successes, errors;
    bool may_fail; /* its own node does */
};

struct scene {
    struct sim *sim;
    uint32_t nodes, count, seed;
    bool is_over;
    struct user users[USERS_MAX];
};

static void
send_round(void *context)
{
    struct user *user = context;

    if (user->scene->is_over || sim_is_closed(user->conn)) return;
    for (const char *at = user->role.lines; *at != '\0'; at++)
        user->replies_left += *at == '\n';
    sim_send(user->scene->sim, user->conn, bytes_str(user->role.lines));
}

static void
judge(struct user *user, struct bytes reply)
{
    struct sim *sim = user->scene->sim;
    size_t size = strlen(user->role.reply);

    if (reply.data[0] == '-') {
        cr_assert(user->may_fail, "seed %u, %s: %.*s", user->scene->seed,
                  user->role.lines, (int)reply.size, reply.data);
        user->errors++;
    } else {
        cr_assert(reply.size >= size &&
                      memcmp(reply.data, user->role.reply, size) == 0,
                  "%s: %.*s", user->role.lines, (int)reply.size, reply.data);
        user->successes++;
    }
    sim_at(sim, sim_now_ms(sim) + (int64_t)rng_below(sim_rng(sim), THINK_MS),
           send_round, user);
}

static void
on_reply(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct user *user = context;
    size_t size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&user->in, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(&user->in))) > 0) {
        if (--user->replies_left == 0)
            judge(user, bytes_of(user->in.data, size));
        user->in.used -= size;
        memmove(user->in.data, user->in.data + size, user->in.used);
    }
}

static void
begin(struct scene *scene, uint32_t nodes, uint32_t seed)
{
    *scene = (struct scene){.nodes = nodes, .seed = seed};
    /* The simulator ends a single node's turns only if it has a log. */
    scene->sim = nodes > 1 ? ring_of(&SLOPPY, nodes, seed)
                           : sim_new(&(struct sim_config){
                                 .seed = seed, .workers = 2, .log = &QUICK});
    SAYS_SOON(scene->sim, 0, "DBSIZE", ":0\r\n");
}

/* Add `count` clients, on successive nodes. */
static void
add(struct scene *scene, uint32_t count, struct role role)
{
    for (; count > 0; count--, scene->count++) {
        struct user *user = &scene->users[scene->count];

        *user = (struct user){.scene = scene, .role = role};
        user->conn = sim_connect(scene->sim, scene->count % scene->nodes, 0,
                                 user, NULL, on_reply);
        send_round(user);
    }
}

static uint32_t
count_prepares(struct sim *sim, uint32_t nodes)
{
    uint32_t count = 0;

    for (uint32_t i = 0; nodes > 1 && i < nodes; i++)
        count += sim_is_up(sim, i) ? sim_sets(sim, i)->ledgers.prepares : 0;
    return count;
}

static void
stop(struct scene *scene)
{
    scene->is_over = true;
    (void)sim_run_for(scene->sim, 5000);
    cr_assert(eq(u32, count_prepares(scene->sim, scene->nodes), 0));
}

/* No client has got an error, and none has starved. */
static void
run_healthy(struct scene *scene)
{
    (void)sim_run_for(scene->sim, LOAD_MS);
    for (uint32_t i = 0; i < scene->count; i++) {
        cr_assert(scene->users[i].successes > 0, "%u nodes: %s", scene->nodes,
                  scene->users[i].role.lines);
    }
    stop(scene);
    for (uint32_t i = 0; i < scene->count; i++) {
        cr_assert(scene->users[i].replies_left == 0, "%u nodes: %s",
                  scene->nodes, scene->users[i].role.lines);
    }
}

static void
end(struct scene *scene)
{
    if (scene->nodes > 1) is_equal(scene->sim, scene->nodes);
    sim_free(scene->sim);
    for (uint32_t i = 0; i < scene->count; i++)
        buf_deinit(&scene->users[i].in);
}

static const uint32_t SIZES[] = {1, 3, 5};

#define COUNTS_WITH(call)                                                      \
    {                                                                          \
        "EVAL \"local n = redis.call('get','n') redis.call('set','mark',1) "   \
        "redis.call(" call ") redis.call('set','n',n+1) return 1\" 1 n\r\n",   \
            ":1"                                                               \
    }

static const struct role COUNTERS[] = {
    COUNTS_WITH("'keys','m*'"), COUNTS_WITH("'scan',0"),
    COUNTS_WITH("'dbsize'"),    COUNTS_WITH("'randomkey'"),
    COUNTS_WITH("'flushdb'"),   {"INCR n\r\n", ":"},
};

/* Return the counter minus the increments that were acknowledged. */
static int64_t
surplus(struct scene *scene, uint32_t node)
{
    int64_t n = strtoll(sim_call(scene->sim, node, "INCRBY n 0") + 1, NULL, 10);

    for (uint32_t i = 0; i < ARRAY_LEN(COUNTERS); i++)
        n -= scene->users[i].successes;
    return n;
}

CASE(ring_hold, scripts_over_all_keys_lose_no_update)
{
    for (uint32_t size = 0; size < ARRAY_LEN(SIZES); size++) {
        struct scene scene;

        begin(&scene, SIZES[size], 1);
        SAYS(scene.sim, 0, "SET n 0", "+OK\r\n");
        for (uint32_t i = 0; i < ARRAY_LEN(COUNTERS); i++)
            add(&scene, 1, COUNTERS[i]);
        run_healthy(&scene);
        cr_assert(eq(i64, surplus(&scene, 0), 0), "%u nodes", scene.nodes);
        end(&scene);
    }
}

static const struct role RELOADS[] = {
    {"MULTI\r\nFLUSHDB\r\nSADD set ann\r\nSET other 1\r\nEXEC\r\n",
     "*3\r\n+OK\r\n:1\r\n+OK\r\n"},
    {"EVAL \"redis.call('flushall') redis.call('set','other',1) "
     "return redis.call('sadd','set','ann')\" 0\r\n",
     ":1"},
};

CASE(ring_hold, nobody_sees_the_gap_after_a_flush)
{
    for (uint32_t size = 0; size < ARRAY_LEN(SIZES); size++) {
        struct scene scene;

        begin(&scene, SIZES[size], 2);
        SAYS(scene.sim, 0, "SADD set ann", ":1\r\n");
        SAYS(scene.sim, 0, "SET other 1", "+OK\r\n");
        add(&scene, 1, RELOADS[0]);
        add(&scene, 1, RELOADS[1]);
        add(&scene, 5, (struct role){"SISMEMBER set ann\r\n", ":1"});
        add(&scene, 3, (struct role){"KEYS s*\r\n", "*1"});
        add(&scene, 2,
            (struct role){"MULTI\r\nDBSIZE\r\nEXEC\r\n", "*1\r\n:2\r\n"});
        add(&scene, 2,
            (struct role){"EVAL_RO \"return redis.call('dbsize')\" 0\r\n",
                          ":2\r\n"});
        run_healthy(&scene);
        end(&scene);
    }
}

/* A token moves between keys of several sets. */
CASE(ring_hold, a_transaction_that_only_reads_sees_one_moment)
{
    for (uint32_t size = 0; size < ARRAY_LEN(SIZES); size++) {
        struct scene scene;

        begin(&scene, SIZES[size], 3);
        SAYS(scene.sim, 0, "SET t0 x", "+OK\r\n");
        add(&scene, 1,
            (struct role){"RENAME t0 t1\r\nRENAME t1 t2\r\nRENAME t2 t3\r\n"
                          "RENAME t3 t0\r\n",
                          "+OK"});
        add(&scene, 2,
            (struct role){"MULTI\r\nDBSIZE\r\nDBSIZE\r\nEXEC\r\n",
                          "*2\r\n:1\r\n:1\r\n"});
        add(&scene, 2,
            (struct role){"EVAL_RO \"return redis.call('get', redis.call("
                          "'keys','t*')[1])\" 0\r\n",
                          "$1\r\nx"});
        run_healthy(&scene);
        end(&scene);
    }
}

CASE(ring_hold, does_not_deadlock_with_flushes_or_other_transactions)
{
    struct scene scene;

    begin(&scene, 5, 4);
    add(&scene, 2, RELOADS[0]);
    add(&scene, 2,
        (struct role){"MULTI\r\nINCR a\r\nINCR b\r\nINCR c\r\nKEYS none\r\n"
                      "INCR d\r\nINCR e\r\nEXEC\r\n",
                      "*6"});
    add(&scene, 2,
        (struct role){"MULTI\r\nINCR a\r\nINCR c\r\nINCR e\r\nEXEC\r\n", "*3"});
    add(&scene, 2,
        (struct role){"EVAL \"redis.call('incr','b') return "
                      "redis.call('incr','d')\" 2 b d\r\n",
                      ":"});
    add(&scene, 1, (struct role){"FLUSHALL\r\n", "+OK"});
    (void)sim_run_for(scene.sim, 3000);
    run_healthy(&scene);
    end(&scene);
}

CASE(ring_hold, a_short_script_in_an_undivided_ring_takes_no_hold)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 5);

    for (uint32_t node = 0; node < 3; node++) {
        sim_say(
            sim, node, 0,
            "EVAL \"redis.call('set','k',1) return redis.call('keys','*')\" "
            "0\r\n");
        for (uint32_t ms = 0; ms < 100; ms++) {
            cr_assert(eq(u32, count_prepares(sim, 3), 0));
            (void)sim_run_for(sim, 1);
        }
        cr_assert(strcmp(sim_hear(sim, node, 0, 1), "*1\r\n$1\r\nk\r\n") == 0);
    }
    sim_free(sim);
}

/* ---- Faults ---- */

static void
await_hold(struct sim *sim, uint32_t nodes)
{
    for (uint32_t ms = 0; count_prepares(sim, nodes) == 0; ms++) {
        cr_assert(ms < 1000, "no hold");
        (void)sim_run_for(sim, 1);
    }
}

#define ONLY_IF_EMPTY(key)                                                     \
    "EVAL \"if redis.call('dbsize') > 0 then return 0 end "                    \
    "redis.call('set','" key "',1) redis.call('info','server') return 1\" 0"

/* Its coordinator stands still until the hold has ended, and another client has
 * taken the only place. */
CASE(ring_hold, a_transaction_that_has_lost_its_hold_writes_nothing)
{
    for (uint32_t i = 0; i < 24; i++) {
        uint32_t nodes = i % 2 ? 3 : 5;
        struct sim *sim = ring_of(&SLOPPY, nodes, 10 + i);
        uint32_t slow = (primary_of(sim, 0, nodes, "a") + 1) % nodes;
        uint32_t other = (slow + 1) % nodes;

        sim_say(sim, slow, 0,
                "MULTI\r\nDBSIZE\r\nSET a 1\r\nDBSIZE\r\nEXEC\r\n");
        await_hold(sim, nodes);
        (void)sim_run_for(sim, i);
        sim_pause(sim, slow, sim_now_ms(sim) + 6000);
        (void)sim_run_for(sim, 5000);
        if (strcmp(sim_call(sim, other, ONLY_IF_EMPTY("b")), ":1\r\n") == 0) {
            const char *reply = sim_hear(sim, slow, 0, 5);

            cr_assert(strstr(reply, "*3\r\n:0\r\n") == NULL, "%u: %s", i,
                      reply);
        }
        sim_free(sim);
    }
}

CASE(ring_hold, ends_when_its_coordinator_dies)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 6);

    sim_say(sim, 0, 0, "EVAL \"redis.call('dbsize') while true do end\" 0\r\n");
    await_hold(sim, 5);
    sim_crash(sim, 0, true);
    set_keys(sim, 1, 20, "v");
    (void)sim_run_for(sim, 3000);
    cr_assert(eq(u32, count_prepares(sim, 5), 0));
    sim_free(sim);
}

CASE(ring_hold, lasts_as_long_as_its_script_and_ends_with_script_kill)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 7);

    sim_say(sim, 0, 0, "EVAL \"redis.call('dbsize') while true do end\" 0\r\n");
    await_hold(sim, 5);
    (void)sim_run_for(sim, 100);
    REFUSES(sim, 1, "SET k v", "-BUSY a script or transaction holds all keys");
    SAYS(sim, 1, "SCRIPT KILL", "+OK\r\n");
    SAYS(sim, 1, "SET k v", "+OK\r\n");
    sim_free(sim);
}

CASE(ring_hold, an_endless_one_makes_commands_over_all_keys_busy)
{
    static const char *const lines[] = {
        "DBSIZE\r\n", "SCAN 0\r\n", "KEYS *\r\n", "FLUSHALL\r\n",
        "EVAL \"redis.call('info') return redis.call('dbsize')\" 0\r\n"};

    for (uint32_t size = 0; size < ARRAY_LEN(SIZES); size++) {
        struct scene scene;
        struct sim *sim;

        begin(&scene, SIZES[size], 7);
        sim = scene.sim;
        SAYS(sim, 0, "SET k v", "+OK\r\n");
        sim_say(sim, 0, 1,
                "EVAL \"redis.call('select',1) redis.call('flushdb') "
                "while true do end\" 0\r\n");
        (void)sim_run_for(sim, 200);
        for (uint32_t i = 0; i < ARRAY_LEN(lines); i++) {
            uint32_t node = i % scene.nodes;
            const char *reply;

            sim_say(sim, node, 0, lines[i]);
            reply = sim_hear(sim, node, 0, 1);
            cr_assert(strncmp(reply, "-BUSY", 5) == 0, "%u nodes, %s: %s",
                      scene.nodes, lines[i], reply);
        }
        /* The flush cannot be undone, so only the time limit ends it. */
        REFUSES(sim, scene.nodes - 1, "SCRIPT KILL", "-UNKILLABLE");
        (void)sim_run_for(sim, 20);
        REFUSES(sim, 0, "SCRIPT KILL", "-UNKILLABLE");
        SAYS(sim, 0, "CONFIG SET script-time-limit 1", "+OK\r\n");
        cr_assert(strstr(sim_hear(sim, 0, 1, 1), "writes remain") != NULL);
        SAYS_SOON(sim, 0, "DBSIZE", ":1\r\n");
        sim_free(sim);
    }
}

CASE(ring_hold, none_begins_while_a_set_waits_for_its_quorum)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 7);
    uint32_t owners[3];

    owners_of(sim, 5, "k", owners);
    sim_crash(sim, owners[1], true);
    sim_crash(sim, owners[2], true);
    (void)sim_run_for(sim, 1000);
    sim_say(sim, owners[0], 0, "MULTI\r\nDBSIZE\r\nEXEC\r\n");
    (void)sim_run_for(sim, 500);
    cr_assert(eq(u32, count_prepares(sim, 5), 0));
    cr_assert(eq(str, (char *)(uintptr_t)sim_hear(sim, owners[0], 0, 3),
                 "+OK\r\n+QUEUED\r\n*1\r\n:0\r\n"));
    sim_free(sim);
}

static void
count_under_fault(uint32_t seed)
{
    struct scene scene;
    uint32_t victim, errors = 0;
    int64_t extra;

    begin(&scene, seed % 2 ? 3 : 5, seed);
    victim = (uint32_t)rng_below(sim_rng(scene.sim), scene.nodes);
    SAYS(scene.sim, 0, "SET n 0", "+OK\r\n");
    /* A flush whose own node fails could reset the counter. */
    for (uint32_t i = 0; i < ARRAY_LEN(COUNTERS); i++) {
        bool may_fail = i % scene.nodes == victim;

        add(&scene, 1, COUNTERS[i == FLUSHER && may_fail ? 0 : i]);
        scene.users[i].may_fail = may_fail;
    }
    (void)sim_run_for(scene.sim, (int64_t)rng_below(sim_rng(scene.sim), 300));
    if (seed % 3 == 0) {
        sim_pause(scene.sim, victim, sim_now_ms(scene.sim) + 4000);
    } else {
        sim_crash(scene.sim, victim, seed % 3 == 1);
    }
    (void)sim_run_for(scene.sim, 5000);
    if (!sim_is_up(scene.sim, victim)) sim_start(scene.sim, victim);
    stop(&scene);
    for (uint32_t i = 0; i < scene.count; i++)
        errors += scene.users[i].errors + scene.users[i].replies_left;
    extra = surplus(&scene, (victim + 1) % scene.nodes);
    cr_assert(extra >= 0 && extra <= errors, "seed %u", seed);
    end(&scene);
}

CASE(ring_hold, another_nodes_failure_costs_only_a_delay)
{
    for (uint32_t seed = 1; seed <= 6; seed++)
        count_under_fault(seed);
    count_under_fault(114); /* two transactions each hold some of the sets */
}

FULL_CASE(ring_hold, another_nodes_failure_with_more_seeds)
{
    for (uint32_t seed = 100; seed < 160; seed++)
        count_under_fault(seed);
}

/* ---- The transaction's own writes ---- */

/* A script that fails the test unless each `assert` holds. */
#define CHECKS(sim, lua)                                                       \
    SAYS(sim, 0,                                                               \
         "EVAL \"local r = redis.call local function scan(...) "               \
         "local at, all = '0', {} repeat local page = r('scan', at, ...) "     \
         "for _, k in ipairs(page[2]) do all[#all+1] = k end at = page[1] "    \
         "until at == '0' return all end r('info','server') " lua              \
         " return 1\" 0",                                                      \
         ":1\r\n")

CASE(ring_hold, listings_show_the_writes_of_their_transaction)
{
    for (uint32_t size = 0; size < ARRAY_LEN(SIZES); size++) {
        struct scene scene;
        struct sim *sim;

        begin(&scene, SIZES[size], 8);
        sim = scene.sim;
        set_keys(sim, 0, 40, "v");
        CHECKS(sim, "r('del','key:1','key:2','none') r('set','key:3','w') "
                    "r('rpush','key:list','x') r('set','new',1) "
                    "r('set','gone',1) r('del','gone') "
                    "assert(r('dbsize') == 40) "
                    "assert(#r('keys','key:*') == 39) "
                    "assert(#r('keys','key:[123]') == 1) "
                    "assert(#scan() == 40) "
                    "assert(#scan('match','key:*','count',3) == 39) "
                    "assert(#scan('type','LIST') == 1) "
                    "assert(redis.pcall('scan','x').err) "
                    "r('select',1) assert(r('dbsize') == 0)");
        CHECKS(sim, "for _, k in ipairs(r('keys','*')) do "
                    "if k ~= 'key:7' then r('del',k) end end "
                    "assert(r('randomkey') == 'key:7') "
                    "r('del','key:7') assert(not r('randomkey')) "
                    "r('set','a',1) assert(r('randomkey') == 'a')");
        SAYS(sim, 0, "PEXPIRE a 1", ":1\r\n");
        (void)sim_run_for(sim, 2);
        CHECKS(sim, "r('set','a',2) assert(r('dbsize') == 1)");
        end(&scene);
    }
}

CASE(ring_hold, a_listing_commits_nothing)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 9);

    sim_say(sim, 0, 0,
            "EVAL \"redis.call('set','a',1) redis.call('keys','*') "
            "redis.call('set','b',1) while true do end\" 0\r\n");
    await_hold(sim, 5);
    (void)sim_run_for(sim, 200);
    sim_crash(sim, 0, false);
    SAYS_SOON(sim, 1, "EXISTS a b", ":0\r\n");
    sim_free(sim);
}
