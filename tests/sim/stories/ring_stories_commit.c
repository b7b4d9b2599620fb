/*
 * Two-phase commit. A transaction writes {a} and {b}, whose sets share no more
 * than one node. It writes more to {a}, so that set decides.
 *
 * The ring is at level 12, which has the short commit. Some stories also run at
 * level 13, as the suite ring_windows. There {a} is in the ordering set.
 */
#include "cluster/replication/host/access.h"
#include "cluster/replication/host/state.h"
#include "sim/stories/story.h"
#include "storage/store/store.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum { NODES = 7, WINDOW_MS = 40, RECOVERY_MS = 4000, STUCK_MS = 6000 };

struct scene {
    struct sim *sim;
    uint32_t coordinator, a[3], b[3]; /* the primaries first */
    char a_tag, tag;                  /* of {a} and {b} */
};

static bool has_windows;

#define CASE_AT_BOTH_LEVELS(name)                                              \
    static void name(void);                                                    \
    CASE(ring_commit, name)                                                    \
    {                                                                          \
        name();                                                                \
    }                                                                          \
    CASE(ring_windows, name)                                                   \
    {                                                                          \
        has_windows = true;                                                    \
        name();                                                                \
    }                                                                          \
    static void name(void)

static uint32_t
mask_of(const uint32_t owners[3])
{
    return 1U << owners[0] | 1U << owners[1] | 1U << owners[2];
}

/* If the sets share a node, list it last in both. It must lead neither. */
static bool
are_apart(struct scene *scene)
{
    uint32_t shared = mask_of(scene->a) & mask_of(scene->b);
    uint32_t *sets[] = {scene->a, scene->b};

    for (uint32_t i = 0; i < 2; i++) {
        uint32_t *owners = sets[i], second = owners[1];

        if (shared >> second & 1) {
            owners[1] = owners[2];
            owners[2] = second;
        }
        if (shared & (1U << owners[0] | 1U << owners[1])) return false;
    }
    return true;
}

static char
tag_in_ordering_set(struct sim *sim)
{
    for (char tag = '0';; tag++) {
        uint32_t slot = store_key(sim_store(sim, 0), 0, bytes_of(&tag, 1)).slot;

        cr_assert(tag <= 'z');
        if (isalnum(tag) &&
            sets_id(sim_sets(sim, 0), slot) == sets_id(sim_sets(sim, 0), 0))
            return tag;
    }
}

static struct scene
scene_of(const struct sim_log *log)
{
    static struct sim_ring ring;

    ring = SLOPPY;
    ring.has_level_12 = !has_windows;
    for (uint64_t seed = 1;; seed++) {
        struct scene scene = {.sim = ring_with_logs(&ring, NODES, seed, log)};

        scene.a_tag = has_windows ? tag_in_ordering_set(scene.sim) : 'a';
        owners_of(scene.sim, NODES, (char[]){scene.a_tag, '\0'}, scene.a);
        for (scene.tag = 'b'; scene.tag <= 'z'; scene.tag++) {
            owners_of(scene.sim, NODES, (char[]){scene.tag, '\0'}, scene.b);
            scene.coordinator =
                (uint32_t)__builtin_ctz(~(mask_of(scene.a) | mask_of(scene.b)));
            if (are_apart(&scene)) return scene;
        }
        sim_free(scene.sim);
        cr_assert(seed < 10, "no two sets are apart");
    }
}

/* Put the tag of {b} in place of each question mark, and set that of {a}. */
static const char *
with_b(const struct scene *scene, const char *text)
{
    static char line[256];

    (void)snprintf(line, sizeof(line), "%s", text);
    for (char *at = line; (at = strstr(at, "{a}")) != NULL; at++)
        at[1] = scene->a_tag;
    for (char *at = line; (at = strchr(at, '?')) != NULL;)
        *at = scene->tag;
    return line;
}

static void
begin(const struct scene *scene, const char *command_on_b)
{
    char lines[200];

    (void)snprintf(
        lines, sizeof(lines),
        "MULTI\r\nINCR {a}a-key-with-a-rather-long-name\r\n%s\r\nEXEC\r\n",
        command_on_b);
    sim_say(scene->sim, scene->coordinator, 0, with_b(scene, lines));
}

static uint32_t
count_records(const struct scene *scene, uint32_t node)
{
    return sim_is_up(scene->sim, node)
               ? sim_sets(scene->sim, node)->ledgers.records
               : 0;
}

/* Stop right after a quorum of these owners has a record. In a window, that
 * of {a} is the order. */
static void
run_until_recorded(const struct scene *scene, const uint32_t owners[3])
{
    const struct ledger_totals *totals =
        &sim_sets(scene->sim, owners[1])->ledgers;
    bool needs_order = has_windows && owners == scene->a;

    for (int ms = 0; totals->records <= (needs_order ? totals->holds : 0);
         ms++) {
        cr_assert(ms < 1000);
        (void)sim_run_for(scene->sim, 1);
    }
}

/* Return true if the transaction has been applied. */
static bool
end_whole(const struct scene *scene, uint32_t node)
{
    char a[64];

    (void)sim_run_for(scene->sim, RECOVERY_MS);
    (void)snprintf(
        a, sizeof(a), "%s",
        sim_call(scene->sim, node,
                 with_b(scene, "GET {a}a-key-with-a-rather-long-name")));
    cr_assert(strcmp(a, "$-1\r\n") == 0 || strcmp(a, "$1\r\n1\r\n") == 0, "%s",
              a);
    SAYS(scene->sim, node, with_b(scene, "GET {?}n"), a);
    for (uint32_t i = 0; i < NODES; i++)
        cr_assert(count_records(scene, i) == 0, "node %u", i);
    sim_free(scene->sim);
    return a[1] == '1';
}

static const char DONE[] = "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n";

/* The coordinator learns the fences, so that its next commit is a short one. */
static struct scene
short_scene(void)
{
    struct scene scene = scene_of(NULL);

    sim_say(scene.sim, scene.coordinator, 0,
            with_b(&scene, "MULTI\r\nDEL {a} {?}\r\nEXEC\r\n"));
    (void)sim_hear(scene.sim, scene.coordinator, 0, 3);
    (void)sim_run_for(scene.sim, 300);
    return scene;
}

static void
crash_primary(bool of_a, int64_t step_ms)
{
    for (int64_t ms = 0; ms <= WINDOW_MS; ms += step_ms) {
        struct scene scene = ms % 3 == 0 ? scene_of(NULL) : short_scene();

        begin(&scene, "INCR {?}n");
        (void)sim_run_for(scene.sim, ms);
        sim_crash(scene.sim, of_a ? scene.a[0] : scene.b[0], ms % 2 == 1);
        cr_assert(strcmp(sim_hear(scene.sim, scene.coordinator, 0, 4), DONE) ==
                      0,
                  "crash at %d ms", (int)ms);
        cr_assert(end_whole(&scene, scene.coordinator));
    }
}

CASE_AT_BOTH_LEVELS(a_client_does_not_notice_the_crash_of_a_primary)
{
    crash_primary(true, 7);
    crash_primary(false, 7);
}

FULL_CASE(ring_commit, a_primary_can_crash_at_any_moment)
{
    crash_primary(true, 1);
    crash_primary(false, 1);
}

CASE_AT_BOTH_LEVELS(the_primaries_finish_for_a_dead_coordinator)
{
    for (int is_decided = 0; is_decided < 2; is_decided++) {
        struct scene scene = scene_of(NULL);

        begin(&scene, "INCR {?}n");
        run_until_recorded(&scene, is_decided ? scene.a : scene.b);
        sim_crash(scene.sim, scene.coordinator, true);
        cr_assert(end_whole(&scene, scene.b[1]) == is_decided);
    }
}

CASE(ring_commit, the_leases_of_a_lost_host_end_with_its_silence)
{
    struct scene scene = scene_of(NULL);
    int64_t lost_ms;

    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.b);
    sim_crash(scene.sim, scene.coordinator, true);
    lost_ms = sim_now_ms(scene.sim);
    SAYS(scene.sim, scene.a[0], "INCR {a}other", ":1\r\n");
    cr_assert(lt(i64, sim_now_ms(scene.sim) - lost_ms, 1000));
    cr_assert(not(end_whole(&scene, scene.b[1])));
}

CASE(ring_commit, a_late_decision_is_refused_once_the_prepare_is_dropped)
{
    struct scene scene = scene_of(NULL);

    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.b);
    sim_slow(scene.sim, scene.coordinator, scene.a[0], 300);
    (void)sim_run_for(scene.sim, 20);
    sim_reset_between(scene.sim, scene.coordinator, scene.b[0]);
    cr_assert(strcmp(sim_hear(scene.sim, scene.coordinator, 0, 4), DONE) == 0);
    cr_assert(strstr(sim_call(scene.sim, scene.b[0], "INFO ring"),
                     "transactions_recovered:0") == NULL);
    cr_assert(end_whole(&scene, scene.coordinator));
}

CASE_AT_BOTH_LEVELS(prepares_and_outcomes_survive_the_crash_of_all_nodes)
{
    for (int is_decided = 0; is_decided < 2; is_decided++) {
        struct scene scene = scene_of(&QUICK);

        begin(&scene, "INCR {?}n");
        run_until_recorded(&scene, is_decided ? scene.a : scene.b);
        for (uint32_t i = 0; i < NODES; i++)
            sim_crash(scene.sim, i, false);
        for (uint32_t i = 0; i < NODES; i++)
            sim_start(scene.sim, i);
        becomes_quiet(scene.sim, NODES, QUIET_MS);
        cr_assert(end_whole(&scene, scene.coordinator) == is_decided);
    }
}

/* The transaction is decided, and then {a} loses its quorum. */
static void
get_stuck(const struct scene *scene, const char *command_on_b)
{
    uint32_t lost = 1U << scene->a[0] | 1U << scene->a[1];

    begin(scene, command_on_b);
    run_until_recorded(scene, scene->a);
    sim_crash(scene->sim, scene->coordinator, false);
    sim_partition(scene->sim, lost, ((1U << NODES) - 1) & ~lost);
    (void)sim_run_for(scene->sim, STUCK_MS);
}

CASE(ring_commit, a_stuck_transaction_locks_only_its_keys_and_is_reported)
{
    struct scene scene = scene_of(NULL);

    get_stuck(&scene, "INCR {?}n");
    for (uint32_t i = 0; i < 2; i++) {
        REFUSES(scene.sim, scene.b[i], with_b(&scene, "GET {?}n"), "-NOQUORUM");
        REFUSES(scene.sim, scene.b[i], with_b(&scene, "SET {?}n 5"),
                "-NOQUORUM");
        REFUSES(
            scene.sim, scene.b[i],
            with_b(&scene, "EVAL \"return redis.call('get','{?}n')\" 1 {?}"),
            "-NOQUORUM");
        SAYS(scene.sim, scene.b[i], with_b(&scene, "SET {?}other 5"),
             "+OK\r\n");
    }
    cr_assert(strstr(sim_call(scene.sim, scene.b[0], "INFO ring"),
                     "transactions_stuck:1\r") != NULL);
    cr_assert(strstr(sim_call(scene.sim, scene.b[0], "KULA.STATUS"),
                     "1 prepared transaction or hold is stuck") != NULL);
    sim_heal(scene.sim);
    cr_assert(end_whole(&scene, scene.b[1]));
}

/* A script with a loop takes no window. */
static void
begin_script(const struct scene *scene)
{
    sim_say(scene->sim, scene->coordinator, 0,
            with_b(scene, "EVAL \"for i = 1, 4 do redis.call('incr', KEYS[i]) "
                          "end redis.call('set', KEYS[5], string.rep(1, 999))"
                          "\" 5 {?}n {?}set {?}del {?}new {a}long\r\n"));
}

/* It is decided, and then two owners are cut off. */
static void
get_script_stuck(const struct scene *scene, const uint32_t owners[3])
{
    uint32_t lost = 1U << owners[0] | 1U << owners[1];

    begin_script(scene);
    run_until_recorded(scene, scene->a);
    sim_partition(scene->sim, lost, ((1U << NODES) - 1) & ~lost);
    (void)sim_run_for(scene->sim, STUCK_MS);
}

CASE(ring_windows, an_mset_is_not_split_for_a_prepare_that_it_cannot_pass)
{
    struct scene scene;

    has_windows = true;
    scene = scene_of(NULL);
    get_script_stuck(&scene, scene.a);
    REFUSES(scene.sim, scene.b[0], with_b(&scene, "MSET {?}n 5 {a}n 5"),
            "-NOQUORUM a key is locked");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {a}n"), "$-1\r\n");
    sim_free(scene.sim);
}

/* The owner that is left has the prepare, and cannot end it. */
CASE_AT_BOTH_LEVELS(a_sloppy_overwrite_outlasts_the_prepare_of_its_key)
{
    struct scene scene = scene_of(NULL);
    uint32_t node = scene.b[2];

    SAYS(scene.sim, node, with_b(&scene, "SET {?}del 5"), "+OK\r\n");
    (void)sim_run_for(scene.sim, 100);
    get_script_stuck(&scene, scene.b);
    REFUSES(scene.sim, node, with_b(&scene, "GET {?}n"), "-NOQUORUM");
    REFUSES(scene.sim, node, with_b(&scene, "EXPIRE {?}n 9"), "-NOQUORUM");
    SAYS(scene.sim, node, with_b(&scene, "MSET {?}set 7 {a}n 7"), "+OK\r\n");
    SAYS(scene.sim, node, with_b(&scene, "DEL {?}del {?}new"), ":1\r\n");
    SAYS(scene.sim, node, with_b(&scene, "DEL {?}del"), ":0\r\n");
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, STUCK_MS);
    for (uint32_t i = 0; i < NODES; i++)
        SAYS(scene.sim, i,
             with_b(&scene, "MGET {?}n {?}set {?}del {?}new {a}n"),
             "*5\r\n$1\r\n1\r\n$1\r\n7\r\n$-1\r\n$-1\r\n$1\r\n7\r\n");
    sim_free(scene.sim);
}

CASE(ring_windows, only_a_sloppy_overwrite_passes_a_stuck_piece)
{
    struct scene scene;

    has_windows = true;
    scene = scene_of(NULL);
    get_stuck(&scene, "INCR {?}n");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}n 5 EX 0"),
         "-ERR invalid expire time in 'set' command\r\n");
    REFUSES(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "-NOQUORUM");
    REFUSES(scene.sim, scene.b[0], with_b(&scene, "EXPIRE {?}n 99"),
            "-NOQUORUM");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}n 1"), "+OK\r\n");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "$1\r\n1\r\n");
    SAYS(scene.sim, scene.b[0], "CONFIG SET quorum-mode strict", "+OK\r\n");
    (void)sim_run_for(scene.sim, 200);
    REFUSES(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "-NOQUORUM");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}other 5"), "+OK\r\n");
    cr_assert(strstr(sim_call(scene.sim, scene.b[0], "INFO ring"),
                     "transactions_stuck:1\r") != NULL);
    sim_heal(scene.sim);
    cr_assert(end_whole(&scene, scene.b[1]));
}

CASE(ring_windows, eviction_does_not_bring_a_stuck_write_back)
{
    struct scene scene;

    has_windows = true;
    scene = scene_of(NULL);
    get_stuck(&scene, "SET {?}n old");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}n new"), "+OK\r\n");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}other 1"), "+OK\r\n");
    store_limit(sim_store(scene.sim, scene.b[0]), 1, POLICY_ALLKEYS_LRU);
    (void)sim_call(scene.sim, scene.b[0], with_b(&scene, "SET {?}more 1"));
    (void)sim_run_for(scene.sim, 1000);
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}other"), "$-1\r\n");
    store_limit(sim_store(scene.sim, scene.b[0]), 0, POLICY_ALLKEYS_LRU);
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, 2 * STUCK_MS);
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "$3\r\nnew\r\n");
    sim_free(scene.sim);
}

/* Return the oldest piece at the primary of {b}, or NULL. */
static struct ledger_record *
first_piece(const struct scene *scene)
{
    struct sets *sets = sim_sets(scene->sim, scene->b[0]);
    uint32_t slot =
        store_key(sim_store(scene->sim, 0), 0, bytes_of(&scene->tag, 1)).slot;
    struct ledger_record *first =
        ledger_next(&sets_find(sets, sets_id(sets, slot))->ledger, NULL);

    return first != NULL && first->note.kind == LEDGER_PIECE ? first : NULL;
}

enum { GIVE_UP_MS = 40000 }; /* until a lost majority may be removed */

/* Kill these nodes at once, and remove them by force. */
static void
give_up_nodes(const struct scene *scene, uint32_t lost)
{
    char line[200] = "KULA.TOPOLOGY APPLY FORCE REMOVE";
    const char *reply;

    for (uint32_t i = 0; i < NODES; i++) {
        if (!(lost >> i & 1)) continue;
        sim_crash(scene->sim, i, false);
        (void)snprintf(line + strlen(line), sizeof(line) - strlen(line),
                       " node%u:6379", i);
    }
    (void)sim_run_for(scene->sim, GIVE_UP_MS);
    reply = sim_call(scene->sim, scene->a[2], line);
    cr_assert(reply[0] != '-', "%s", reply);
    (void)sim_run_for(scene->sim, 5 * STUCK_MS);
    for (uint32_t i = 0; i < NODES; i++)
        cr_assert(count_records(scene, i) == 0, "node %u", i);
}

CASE_AT_BOTH_LEVELS(the_last_owner_of_an_outcome_can_report_it)
{
    struct scene scene = scene_of(NULL);

    begin_script(&scene);
    run_until_recorded(&scene, scene.a);
    sim_crash(scene.sim, scene.coordinator, false);
    (void)sim_run_for(scene.sim, 10);
    sim_start(scene.sim, scene.coordinator);
    sim_pause(scene.sim, scene.b[0], sim_now_ms(scene.sim) + 100);
    give_up_nodes(&scene, 1U << scene.a[0] | 1U << scene.a[1]);
    SAYS(scene.sim, scene.a[2], with_b(&scene, "GET {?}n"), "$1\r\n1\r\n");
    sim_free(scene.sim);
}

CASE_AT_BOTH_LEVELS(the_last_owner_of_a_prepare_can_finish_it)
{
    struct scene scene = scene_of(NULL);

    begin_script(&scene);
    run_until_recorded(&scene, scene.a);
    give_up_nodes(&scene, 1U << scene.b[0] | 1U << scene.b[1]);
    SAYS(scene.sim, scene.a[2], with_b(&scene, "GET {?}n"), "$1\r\n1\r\n");
    sim_free(scene.sim);
}

/* The two sets merge, so their successor waits for the piece. */
CASE(ring_windows, a_sealed_ordering_set_denies_a_piece)
{
    struct scene scene;
    struct sets *sets;
    uint32_t slot;

    has_windows = true;
    scene = scene_of(NULL);
    cr_assert(scene.a[2] == scene.b[2]);
    sets = sim_sets(scene.sim, scene.b[2]);
    slot = store_key(sim_store(scene.sim, 0), 0, bytes_of(&scene.tag, 1)).slot;
    begin(&scene, "INCR {?}n");
    while (sets_find(sets, sets_id(sets, slot))->ledger.holds == 0)
        (void)sim_run_for(scene.sim, 1);
    /* Its question comes late. */
    ledger_next(&sets_find(sets, sets_id(sets, slot))->ledger, NULL)
        ->resolve_ms = sim_now_ms(scene.sim) + GIVE_UP_MS + 2 * STUCK_MS;
    give_up_nodes(&scene,
                  (mask_of(scene.a) | mask_of(scene.b)) & ~(1U << scene.a[2]));
    cr_assert(not(end_whole(&scene, scene.a[2])));
}

/* Each ASK takes a serial. Only the periodic ones of recovery may remain. */
CASE(ring_windows, a_slow_piece_does_not_make_its_successor_ask_without_end)
{
    struct scene scene;
    struct ledger_totals *totals;
    uint64_t before;

    has_windows = true;
    scene = scene_of(NULL);
    totals = &sim_sets(scene.sim, scene.b[0])->ledgers;
    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.b);
    first_piece(&scene)->is_running = true; /* stands for a slow disk */
    sim_say(scene.sim, scene.coordinator, 1,
            with_b(&scene, "MSET {a}other 1 {?}other 1\r\n"));
    before = totals->serial;
    (void)sim_run_for(scene.sim, 500);
    cr_assert(eq(u64, totals->holds, 2));
    cr_assert(lt(u64, totals->serial - before, 20));
    first_piece(&scene)->is_running = false;
    cr_assert(end_whole(&scene, scene.b[1]));
}

/* A claim would keep other windows from the key, though the SET needs only the
 * end of the hold that it has found. */
CASE(ring_windows, a_write_behind_a_late_watch_does_not_claim_its_key)
{
    struct scene scene;
    const struct ledger_record *piece;
    bool was_asked_about = false;

    has_windows = true;
    scene = scene_of(NULL);
    (void)sim_call_on(scene.sim, scene.coordinator, 0,
                      with_b(&scene, "WATCH {?}w"));
    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.b);
    sim_pause(scene.sim, scene.coordinator, sim_now_ms(scene.sim) + 200);
    sim_say(scene.sim, scene.b[0], 0, with_b(&scene, "SET {?}w 1\r\n"));
    while ((piece = first_piece(&scene)) != NULL) {
        was_asked_about |= piece->unordered != 0 && piece->resolve_ms == 0;
        (void)sim_run_for(scene.sim, 1);
    }
    cr_assert(was_asked_about);
    cr_assert(strcmp(sim_hear(scene.sim, scene.b[0], 0, 1), "+OK\r\n") == 0);
    for (uint32_t i = 0; i < LEDGER_CLAIMS; i++)
        cr_assert(sim_sets(scene.sim, scene.b[0])->ledgers.claims[i].hash == 0);
    cr_assert(not(end_whole(&scene, scene.b[1])));
}

/* It gives up on the decision while it can still reach the prepare. */
CASE_AT_BOTH_LEVELS(a_coordinator_in_doubt_leaves_the_prepare)
{
    struct scene scene = scene_of(NULL);
    uint32_t lost = 1U << scene.a[0] | 1U << scene.a[1];

    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.a);
    sim_partition(scene.sim, lost, ((1U << NODES) - 1) & ~lost);
    cr_assert(strstr(sim_hear(scene.sim, scene.coordinator, 0, 4),
                     "-UNCERTAIN") != NULL);
    sim_heal(scene.sim);
    cr_assert(end_whole(&scene, scene.b[1]));
}

CASE_AT_BOTH_LEVELS(a_repaired_copy_gets_the_prepares)
{
    struct scene scene = scene_of(NULL);

    get_stuck(&scene, "INCR {?}n");
    sim_crash(scene.sim, scene.b[1], false);
    sim_start(scene.sim, scene.b[1]);
    (void)sim_run_for(scene.sim, 2 * STUCK_MS);
    cr_assert(count_records(&scene, scene.b[1]) == 1);
    sim_crash(scene.sim, scene.b[0], false);
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, STUCK_MS);
    cr_assert(end_whole(&scene, scene.b[1]));
}

CASE_AT_BOTH_LEVELS(a_locked_key_does_not_expire_before_its_commands_have_run)
{
    struct scene scene = scene_of(NULL);

    SAYS(scene.sim, 0, with_b(&scene, "SET {?}n 1 PX 1000"), "+OK\r\n");
    get_stuck(&scene, "PERSIST {?}n");
    (void)sim_run_for(scene.sim, 5 * STUCK_MS);
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, STUCK_MS);
    cr_assert(end_whole(&scene, scene.b[1]));
}

CASE_AT_BOTH_LEVELS(a_locked_hash_keeps_its_expiring_fields)
{
    struct scene scene = scene_of(NULL);

    SAYS(scene.sim, 0, with_b(&scene, "HSET {?}h f 1 g 2"), ":2\r\n");
    SAYS(scene.sim, 0, with_b(&scene, "HPEXPIRE {?}h 1000 FIELDS 1 f"),
         "*1\r\n:1\r\n");
    get_stuck(&scene, "HPERSIST {?}h FIELDS 1 f");
    (void)sim_run_for(scene.sim, 2 * STUCK_MS);
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, STUCK_MS);
    SAYS(scene.sim, scene.b[1], with_b(&scene, "HGET {?}h f"), "$1\r\n1\r\n");
    sim_free(scene.sim);
}

enum {
    FIELD_TTL_MS = 12000,
    STABLE_MS = 130 * 1000, /* until past outages no longer cause probation */
};

static const char PERSIST_BOTH[] = "HPERSIST {?}h FIELDS 1 f\r\nPERSIST {?}n";

static struct scene
scene_with_expiring_field(const struct sim_log *log)
{
    struct scene scene = scene_of(log);

    SAYS(scene.sim, 0, with_b(&scene, "SET {?}n 1 PX 12000"), "+OK\r\n");
    SAYS(scene.sim, 0, with_b(&scene, "HSET {?}h f 1 g 2"), ":2\r\n");
    SAYS(scene.sim, 0, with_b(&scene, "HPEXPIRE {?}h 12000 FIELDS 1 f"),
         "*1\r\n:1\r\n");
    (void)sim_run_for(scene.sim, 100);
    return scene;
}

static void
cut_off(const struct scene *scene, uint32_t mask)
{
    sim_partition(scene->sim, mask, ((1U << NODES) - 1) & ~mask);
}

/* The field expires while follower i is away. It returns while the transaction
 * is still stuck, and later has to run the HPERSIST on its own copy. */
static void
field_outlasts_return(const struct scene *scene, uint32_t i)
{
    uint32_t other = scene->b[3 - i];

    (void)sim_run_for(scene->sim, FIELD_TTL_MS);
    sim_heal(scene->sim);
    cut_off(scene, 1U << scene->a[0] | 1U << scene->a[1]);
    (void)sim_run_for(scene->sim, STABLE_MS);
    /* The other follower falls behind, and so cannot be elected. */
    sim_cut(scene->sim, scene->b[0], other, true);
    SAYS(scene->sim, scene->b[0], with_b(scene, "SET {?}other 2"), "+OK\r\n");
    sim_crash(scene->sim, scene->b[0], true);
    sim_reset_between(scene->sim, scene->b[0], other);
    sim_heal(scene->sim);
    (void)sim_run_for(scene->sim, STUCK_MS);
    SAYS(scene->sim, other, with_b(scene, "HGET {?}h f"), "$1\r\n1\r\n");
    SAYS(scene->sim, other, with_b(scene, "GET {?}n"), "$1\r\n1\r\n");
    sim_free(scene->sim);
}

/* An empty copy knows of no prepare until its repair begins. */
CASE_AT_BOTH_LEVELS(a_refilled_copy_keeps_the_expiring_fields_of_a_locked_hash)
{
    for (uint32_t i = 1; i < 3; i++) {
        struct scene scene = scene_with_expiring_field(NULL);
        uint32_t follower = 1U << scene.b[i];

        get_stuck(&scene, PERSIST_BOTH);
        sim_crash(scene.sim, scene.b[i], false);
        sim_partition(scene.sim, follower, mask_of(scene.b) & ~follower);
        sim_start(scene.sim, scene.b[i]);
        field_outlasts_return(&scene, i);
    }
}

/* The fork knows of no prepare, and repair compares only the hash's version. */
CASE_AT_BOTH_LEVELS(a_fork_keeps_the_expiring_fields_of_a_locked_hash)
{
    for (uint32_t i = 1; i < 3; i++) {
        struct scene scene = scene_with_expiring_field(NULL);
        uint32_t others =
            ~(mask_of(scene.a) | mask_of(scene.b) | 1U << scene.coordinator);

        sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
        cut_off(&scene, 1U << scene.b[i] | (others & -others));
        SAYS_SOON(scene.sim, scene.b[i], with_b(&scene, "SET {?}other 1"),
                  "+OK\r\n");
        set_keys(scene.sim, scene.b[i], 100, "v"); /* forks all its sets */
        get_stuck(&scene, PERSIST_BOTH);
        field_outlasts_return(&scene, i);
    }
}

CASE_AT_BOTH_LEVELS(a_restarted_copy_keeps_the_expiring_fields_of_a_locked_hash)
{
    struct scene scene = scene_with_expiring_field(&QUICK);

    get_stuck(&scene, PERSIST_BOTH);
    sim_crash(scene.sim, scene.b[1], false);
    (void)sim_run_for(scene.sim, FIELD_TTL_MS);
    sim_start_slowly(scene.sim, scene.b[1], 5000);
    field_outlasts_return(&scene, 1);
}

CASE(ring_commit, a_lower_size_limit_does_not_apply_to_a_prepared_write)
{
    struct scene scene = scene_of(NULL);

    get_stuck(&scene, "SETRANGE {?}n 2000000 x");
    SAYS(scene.sim, scene.b[0], "CONFIG SET proto-max-bulk-len 1mb", "+OK\r\n");
    sim_heal(scene.sim);
    (void)sim_run_for(scene.sim, STUCK_MS);
    SAYS(scene.sim, scene.b[1], with_b(&scene, "STRLEN {?}n"), ":2000001\r\n");
    sim_free(scene.sim);
}

CASE_AT_BOTH_LEVELS(a_recovered_push_wakes_a_blocked_client)
{
    struct scene scene = scene_of(NULL);

    sim_say(scene.sim, scene.a[1], 1, with_b(&scene, "BLPOP {?}q 0\r\n"));
    (void)sim_run_for(scene.sim, 100);
    begin(&scene, "RPUSH {?}q job");
    run_until_recorded(&scene, scene.a);
    sim_crash(scene.sim, scene.coordinator, false);
    cr_assert(strstr(sim_hear(scene.sim, scene.a[1], 1, 1), "job") != NULL);
    sim_free(scene.sim);
}

CASE_AT_BOTH_LEVELS(a_flush_comes_after_a_prepared_transaction)
{
    struct scene scene = scene_of(NULL);

    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.a);
    sim_crash(scene.sim, scene.coordinator, true);
    SAYS(scene.sim, scene.b[0], "FLUSHALL", "+OK\r\n");
    cr_assert(not(end_whole(&scene, scene.b[0])));
}

CASE_AT_BOTH_LEVELS(slots_move_only_when_their_transactions_have_ended)
{
    struct scene scene = scene_of(NULL);
    const char *reply;

    sim_say(scene.sim, scene.b[0], 1, "KULA.TOPOLOGY APPLY WEIGHT 1 3\r\n");
    begin(&scene, "INCR {?}n");
    run_until_recorded(&scene, scene.a);
    sim_pause(scene.sim, scene.coordinator,
              sim_now_ms(scene.sim) + RECOVERY_MS);
    cr_assert(sim_hear(scene.sim, scene.b[0], 1, 1)[0] != '-');
    reply = sim_hear(scene.sim, scene.coordinator, 0, 4);
    /* The replies of recovered pieces end with the generation. */
    cr_assert(strcmp(reply, DONE) == 0 ||
              (has_windows && strstr(reply, "-UNCERTAIN") != NULL));
    becomes_quiet(scene.sim, NODES, QUIET_MS);
    cr_assert(end_whole(&scene, scene.coordinator));
}

CASE_AT_BOTH_LEVELS(a_random_choice_is_the_one_in_the_reply)
{
    struct scene scene = scene_of(NULL);
    const char *reply;
    char line[32];

    SAYS(scene.sim, 0,
         with_b(&scene, "SADD {?}s a b c d e f g h i j k l m n o p"),
         ":16\r\n");
    for (int i = 0; i < 8; i++) {
        begin(&scene, "SPOP {?}s");
        reply = sim_hear(scene.sim, scene.coordinator, 0, 4);
        (void)snprintf(line, sizeof(line), "SISMEMBER {?}s %c",
                       reply[strlen(reply) - 3]);
        SAYS(scene.sim, 0, with_b(&scene, line), ":0\r\n");
    }
    SAYS(scene.sim, 0, with_b(&scene, "SCARD {?}s"), ":8\r\n");
    sim_free(scene.sim);
}

CASE(ring_commit, a_coordinator_needs_no_link_to_the_primaries)
{
    struct scene scene = scene_of(NULL);

    sim_partition(scene.sim, 1U << scene.coordinator,
                  1U << scene.a[0] | 1U << scene.b[0]);
    (void)sim_run_for(scene.sim, RECOVERY_MS);
    SAYS(scene.sim, scene.coordinator,
         with_b(&scene, "EVAL \"redis.call('incr', KEYS[1]) return "
                        "redis.call('set', KEYS[2], "
                        "redis.call('get', KEYS[1]))\" 2 "
                        "{a}a-key-with-a-rather-long-name {?}n"),
         "+OK\r\n");
    cr_assert(end_whole(&scene, scene.coordinator));
}

/* The coordinator hears two owners of {b}, which do not hear each other. Its
 * link is slow, so a request is under way at nearly any deadline. */
CASE_AT_BOTH_LEVELS(a_request_that_is_always_sent_back_times_out)
{
    struct scene scene = scene_of(NULL);
    struct sim *sim = scene.sim;
    int64_t began_ms;

    sim_crash(sim, scene.b[2], false);
    sim_partition(sim, 1U << scene.b[0], 1U << scene.b[1]);
    for (uint32_t i = 0; i < 2; i++)
        sim_slow(sim, scene.b[i], scene.coordinator, 60);
    (void)sim_run_for(sim, STUCK_MS);
    began_ms = sim_now_ms(sim);
    REFUSES(sim, scene.coordinator, with_b(&scene, "SET {?}n 1 NX"),
            "-NOQUORUM");
    cr_expect(lt(i64, sim_now_ms(sim) - began_ms, 2000));
    begin(&scene, "SET {?}n 1 NX");
    (void)sim_run_for(sim, 500);
    SAYS(sim, scene.a[0], "SET {a}other v", "+OK\r\n");
    sim_free(sim);
}

/* ---- The short commit ---- */

/* With the simulator's jitter, a round trip takes two to three delays. */
enum { DELAY_MS = 20, COMMIT_MS = 4 * 3 * DELAY_MS };

static void
delay_all(struct sim *sim, uint32_t nodes)
{
    for (uint32_t i = 0; i < nodes * nodes; i++)
        sim_slow(sim, i / nodes, i % nodes, DELAY_MS);
}

/* Return the simulated time that the replies take. */
static int64_t
time_of(struct sim *sim, uint32_t node, const char *lines, uint32_t replies)
{
    int64_t began_ms = sim_now_ms(sim);

    sim_say(sim, node, 0, lines);
    cr_assert(strchr(sim_hear(sim, node, 0, replies), '-') == NULL);
    return sim_now_ms(sim) - began_ms;
}

CASE(ring_commit, a_multi_over_two_primaries_takes_four_round_trips)
{
    struct scene scene = short_scene();

    /* The first message asks the other nodes for their subscriptions. */
    SAYS(scene.sim, scene.coordinator, "PUBLISH c m", ":0\r\n");
    delay_all(scene.sim, NODES);
    for (int i = 0; i < 3; i++) {
        cr_assert(le(
            i64,
            time_of(
                scene.sim, scene.coordinator,
                with_b(
                    &scene,
                    "MULTI\r\nINCR {a}\r\nINCR {?}\r\nPUBLISH c m\r\nEXEC\r\n"),
                5),
            COMMIT_MS));
    }
    sim_free(scene.sim);
}

CASE(ring_commit, a_multi_over_twelve_primaries_takes_four_round_trips)
{
    enum { PRIMARIES = 12 };
    struct sim *sim = ring_at_level_12(&SLOPPY, PRIMARIES, 1);
    struct buf lines = {0};
    char key[16];

    buf_must_printf(&lines, "MULTI\r\n");
    for (uint32_t i = 0, found = 0; found < PRIMARIES; i++) {
        (void)snprintf(key, sizeof(key), "k%u", i);
        if (primary_of(sim, 0, PRIMARIES, key) != found) continue;
        buf_must_printf(&lines, "INCR %s\r\n", key);
        found++;
    }
    buf_must_add(&lines, "EXEC\r\n", sizeof("EXEC\r\n"));
    (void)time_of(sim, 0, lines.data, PRIMARIES + 2); /* for the fences */
    delay_all(sim, PRIMARIES);
    cr_assert(le(i64, time_of(sim, 0, lines.data, PRIMARIES + 2), COMMIT_MS));
    buf_deinit(&lines);
    sim_free(sim);
}

/* Their other keys share a slot, and have more to write. */
CASE(ring_commit, transactions_on_one_counter_do_not_wait_for_each_other)
{
    enum { CLIENTS = 2, ROUNDS = 4 };
    struct scene scene = scene_of(NULL);
    int64_t began_ms = 0;
    char lines[100];

    for (uint32_t round = 0; round < ROUNDS; round++) {
        if (round == ROUNDS - 1) delay_all(scene.sim, NODES);
        began_ms = sim_now_ms(scene.sim);
        for (uint32_t i = 0; i < CLIENTS * NODES; i++) {
            (void)snprintf(
                lines, sizeof(lines),
                "MULTI\r\nSET {a}job%u-%u payload\r\nINCR {?}n\r\nEXEC\r\n",
                round, i);
            sim_say(scene.sim, i % NODES, i / NODES, with_b(&scene, lines));
        }
        for (uint32_t i = 0; i < CLIENTS * NODES; i++)
            (void)sim_hear(scene.sim, i % NODES, i / NODES, 4);
    }
    cr_assert(le(i64, sim_now_ms(scene.sim) - began_ms, COMMIT_MS));
    SAYS(scene.sim, 0, with_b(&scene, "GET {?}n"), "$2\r\n56\r\n");
    sim_free(scene.sim);
}

CASE(ring_commit, a_pipeline_waits_only_for_the_transactions_that_it_depends_on)
{
    struct scene scene = short_scene();

    delay_all(scene.sim, NODES);
    sim_say(scene.sim, scene.coordinator, 0,
            with_b(&scene, "MULTI\r\nINCR {a}n\r\nINCR {?}n\r\nEXEC\r\nSET "
                           "other 1\r\nINCR {?}n\r\n"));
    (void)sim_run_for(scene.sim, 3 * DELAY_MS);
    SAYS(scene.sim, scene.b[0], "GET other", "$1\r\n1\r\n");
    cr_assert(strstr(sim_hear(scene.sim, scene.coordinator, 0, 6),
                     "*2\r\n:1\r\n:1\r\n+OK\r\n:2\r\n") != NULL);
    sim_free(scene.sim);
}

CASE_AT_BOTH_LEVELS(an_acknowledged_commit_is_seen_before_it_has_finished)
{
    static const char *const reads[][2] = {
        {"GET {?}n", "$1\r\n1"}, {"DBSIZE", ":2"}, {"SCAN 0", "}n\r"}};

    for (uint32_t i = 0; i < ARRAY_LEN(reads); i++) {
        struct scene scene = short_scene();

        sim_slow(scene.sim, scene.coordinator, scene.b[0], 100);
        if (has_windows) { /* only such a reply precedes RUN */
            SAYS(scene.sim, scene.coordinator,
                 with_b(&scene, "MSET {a}n 1 {?}n 1"), "+OK\r\n");
        } else {
            begin(&scene, "INCR {?}n");
            cr_assert_str_eq(sim_hear(scene.sim, scene.coordinator, 0, 4),
                             DONE);
        }
        cr_assert(count_records(&scene, scene.b[0]) == 1);
        cr_assert(
            strstr(sim_call(scene.sim, scene.b[0], with_b(&scene, reads[i][0])),
                   reads[i][1]) != NULL,
            "%s", reads[i][0]);
        sim_free(scene.sim);
    }
}

CASE(ring_commit, the_primaries_finish_a_short_commit_for_a_dead_coordinator)
{
    for (int is_decided = 0; is_decided < 2; is_decided++) {
        struct scene scene = short_scene();

        begin(&scene, "INCR {?}n");
        run_until_recorded(&scene, is_decided ? scene.a : scene.b);
        sim_crash(scene.sim, scene.coordinator, true);
        SAYS(scene.sim, scene.b[0], with_b(&scene, "INCR {?}other"), ":1\r\n");
        cr_assert(count_records(&scene, scene.b[0]) == 1);
        cr_assert(end_whole(&scene, scene.b[1]) == is_decided);
    }
}

CASE_AT_BOTH_LEVELS(
    a_short_commit_does_not_revive_a_key_that_expired_on_its_way)
{
    struct scene scene = short_scene();

    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}n 1 PX 50"), "+OK\r\n");
    sim_slow(scene.sim, scene.coordinator, scene.b[0], 80);
    begin(&scene, "PERSIST {?}n");
    (void)sim_run_for(scene.sim, 55);
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "$-1\r\n");
    cr_assert(strstr(sim_hear(scene.sim, scene.coordinator, 0, 4),
                     ":1\r\n:0\r\n") != NULL);
    sim_free(scene.sim);
}

/* ---- Sloppy writes between the reply and FINISH ---- */

/* The transaction's command, the later write, a read, and its reply. */
static const char *const RIVALS[][4] = {
    {"SET {?}s old", "SET {?}s new", "GET {?}s", "$3\r\nnew\r\n"},
    {"DEL {?}d", "SET {?}d new", "GET {?}d", "$3\r\nnew\r\n"},
    {"SET {?}e old", "DEL {?}e", "EXISTS {?}e", ":0\r\n"},
    {"SET {?}c 5", "INCR {?}c", "GET {?}c", "$1\r\n6\r\n"},
    {"INCR {?}i", "SET {?}i 7", "GET {?}i", "$1\r\n7\r\n"},
    {"HSET {?}h f 1 g 1", "HSET {?}h f 2", "HMGET {?}h f g",
     "*2\r\n$1\r\n2\r\n$1\r\n1\r\n"},
    {"ZPOPMIN {?}z", "ZADD {?}z 0 c", "ZRANGE {?}z 0 -1",
     "*2\r\n$1\r\nc\r\n$1\r\nb\r\n"},
    /* The fork has added c before the transaction. */
    {"ZPOPMIN {?}y", "PING", "ZRANGE {?}y 0 -1", "*1\r\n$1\r\nc\r\n"},
};

static void
isolate(struct sim *sim, uint32_t nodes)
{
    sim_partition(sim, nodes, ((1U << NODES) - 1) & ~nodes);
}

static uint32_t
deciders_of(const struct scene *scene)
{
    return 1U << scene->a[0] | 1U << scene->a[1];
}

/* The third owner of {b}, which misses the prepare, and a stand-in. */
static uint32_t
fork_of(const struct scene *scene)
{
    return ((1U << NODES) - 1) &
           ~(deciders_of(scene) | 1U << scene->b[0] | 1U << scene->b[1] |
             1U << scene->coordinator);
}

static struct scene
write_before_finish(void)
{
    struct scene scene = short_scene();
    struct sim *sim = scene.sim;
    struct buf lines = {0};

    sim_set_setting(sim, SETTING_SLOPPY_QUORUM, "2");
    SAYS(sim, 0, with_b(&scene, "MSET {?}d 0 {?}e 0"), "+OK\r\n");
    SAYS(sim, 0, with_b(&scene, "ZADD {?}z 1 a 2 b"), ":2\r\n");
    SAYS(sim, 0, with_b(&scene, "ZADD {?}y 1 a"), ":1\r\n");
    (void)sim_run_for(sim, 100);
    isolate(sim, fork_of(&scene));
    (void)sim_run_for(sim, STUCK_MS);
    SAYS(sim, scene.b[2], with_b(&scene, "ZADD {?}y 0 c"), ":1\r\n");
    sim_slow(sim, scene.coordinator, scene.b[0], 100);
    buf_must_printf(&lines, "MULTI\r\nSET {a}long %0200d\r\n", 0);
    for (uint32_t i = 0; i < ARRAY_LEN(RIVALS); i++)
        buf_must_printf(&lines, "%s\r\n", with_b(&scene, RIVALS[i][0]));
    buf_must_add(&lines, "EXEC\r\n", sizeof("EXEC\r\n"));
    (void)time_of(sim, scene.coordinator, lines.data, ARRAY_LEN(RIVALS) + 3);
    buf_deinit(&lines);
    isolate(sim, 1U << scene.coordinator);
    isolate(sim, deciders_of(&scene));
    sim_crash(sim, scene.coordinator, true);
    (void)sim_run_for(sim, STUCK_MS);
    cr_assert(count_records(&scene, scene.b[0]) == 1);
    for (uint32_t i = 0; i < ARRAY_LEN(RIVALS); i++)
        cr_assert(*sim_call(sim, scene.b[2], with_b(&scene, RIVALS[i][1])) !=
                  '-');
    SAYS(sim, scene.b[2], with_b(&scene, "SET {?}free 1"), "+OK\r\n");
    return scene;
}

static void
heal_except(struct sim *sim, uint32_t nodes)
{
    sim_heal(sim);
    isolate(sim, nodes);
    (void)sim_run_for(sim, STUCK_MS);
}

static void
end_with_later_writes(const struct scene *scene)
{
    heal_except(scene->sim, 0);
    for (uint32_t i = 0; i < ARRAY_LEN(RIVALS); i++)
        SAYS(scene->sim, scene->b[0], with_b(scene, RIVALS[i][2]),
             RIVALS[i][3]);
    for (uint32_t i = 0; i < NODES; i++) {
        if (!sim_is_up(scene->sim, i)) sim_start(scene->sim, i);
    }
    is_equal(scene->sim, NODES);
    sim_free(scene->sim);
}

CASE(ring_commit, a_later_write_wins_if_it_arrives_after_the_finish)
{
    struct scene scene = write_before_finish();

    SAYS(scene.sim, scene.b[0], with_b(&scene, "SET {?}clock 1"), "+OK\r\n");
    heal_except(scene.sim, fork_of(&scene));
    cr_assert(count_records(&scene, scene.b[0]) == 0);
    end_with_later_writes(&scene);
}

/* It keeps both of its copies meanwhile, and holds up no other key. */
CASE(ring_commit, a_later_write_wins_if_it_arrives_before_the_finish)
{
    for (int loses_owner = 0; loses_owner < 2; loses_owner++) {
        struct scene scene = write_before_finish();
        uint32_t standin =
            (uint32_t)__builtin_ctz(fork_of(&scene) & ~(1U << scene.b[2]));

        heal_except(scene.sim, deciders_of(&scene));
        cr_assert(sim_sets(scene.sim, scene.b[2])->ledgers.prepares == 1);
        SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}free"),
             "$1\r\n1\r\n");
        sim_crash(scene.sim, loses_owner ? scene.b[2] : standin, false);
        end_with_later_writes(&scene);
    }
}

CASE(ring_commit, a_later_flush_wins_if_it_arrives_before_the_finish)
{
    struct scene scene = write_before_finish();

    sim_say(scene.sim, scene.b[2], 1, "KULA.QUORUM W 1\r\nFLUSHALL\r\n");
    (void)sim_hear(scene.sim, scene.b[2], 1, 2);
    heal_except(scene.sim, deciders_of(&scene));
    SAYS(scene.sim, scene.b[0], with_b(&scene, "EXISTS {?}free"), ":0\r\n");
    heal_except(scene.sim, 0);
    SAYS(scene.sim, scene.b[0], with_b(&scene, "EXISTS {?}s {?}i {?}h"),
         ":0\r\n");
    sim_free(scene.sim);
}

/* Each transaction pushes to three lists. The lengths in its reply give its
 * place in each of them. */
enum {
    LISTS = 60,
    WIDTH = 3,
    PUSHERS = 4,
    DEPTH = 8,
    PUSHES = PUSHERS * DEPTH
};

struct push {
    uint32_t lists[WIDTH], lengths[WIDTH];
    bool is_replayed;
};

static void
say_pushes(struct sim *sim, uint32_t pusher, struct push *pushes,
           struct rng *dice)
{
    struct buf lines = {0};

    for (struct push *push = pushes; push < pushes + DEPTH; push++) {
        buf_must_printf(&lines, "MULTI\r\n");
        for (uint32_t i = 0; i < WIDTH; i++) {
            push->lists[i] =
                (uint32_t)rng_below(dice, LISTS / WIDTH) * WIDTH + i;
            buf_must_printf(&lines, "RPUSH %u %u\r\n", push->lists[i], pusher);
        }
        buf_must_printf(&lines, "EXEC\r\n");
    }
    buf_must_add(&lines, "", 1);
    sim_say(sim, pusher / 2, pusher % 2, lines.data);
    buf_deinit(&lines);
}

static void
hear_pushes(struct sim *sim, uint32_t pusher, struct push *pushes)
{
    const char *all =
        sim_hear(sim, pusher / 2, pusher % 2, DEPTH * (WIDTH + 2));
    const char *at = all;
    uint32_t last[LISTS] = {0};

    for (uint32_t i = 0; i < DEPTH * WIDTH; i++) {
        struct push *push = &pushes[i / WIDTH];
        uint32_t list = push->lists[i % WIDTH], length;

        at = strchr(at, ':');
        cr_assert(at != NULL, "%s", all);
        length = (uint32_t)strtoul(++at, NULL, 10);
        cr_assert(length > last[list], "a pipeline is out of order");
        push->lengths[i % WIDTH] = last[list] = length;
    }
}

/* Return false if no transaction can be the next in a serial order. */
static bool
replay_next(struct push *pushes, uint32_t *lengths)
{
    for (struct push *push = pushes; push < pushes + PUSHES; push++) {
        bool is_next = !push->is_replayed;

        for (uint32_t i = 0; i < WIDTH; i++)
            is_next &= push->lengths[i] == lengths[push->lists[i]] + 1;
        if (!is_next) continue;
        for (uint32_t i = 0; i < WIDTH; i++)
            lengths[push->lists[i]]++;
        return push->is_replayed = true;
    }
    return false;
}

static long
served_by(const struct scene *scene, uint32_t node)
{
    const char *field =
        strstr(sim_call(scene->sim, node, "INFO ring"), "coordinator_served:");

    return strtol(strchr(field, ':') + 1, NULL, 10);
}

static void
push_through_a_crash(uint64_t seed)
{
    enum { SIZE = 4, ROUNDS = 12 };
    struct sim_ring ring = STRICT;
    uint32_t lengths[LISTS] = {0};
    struct rng dice = {seed};
    struct sim *sim;

    ring.has_level_12 = !has_windows;
    sim = ring_with_logs(&ring, SIZE, seed, seed % 2 ? NULL : &QUICK);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct push pushes[PUSHES] = {0};

        for (uint32_t i = 0; i < PUSHERS; i++)
            say_pushes(sim, i, &pushes[i * DEPTH], &dice);
        (void)sim_run_for(sim, (int64_t)rng_below(&dice, 25));
        if (round % 4 == 3) sim_reset_one(sim);
        if (round == ROUNDS - 3) sim_crash(sim, SIZE - 1, seed % 3 == 0);
        for (uint32_t i = 0; i < PUSHERS; i++)
            hear_pushes(sim, i, &pushes[i * DEPTH]);
        for (uint32_t i = 0; i < PUSHES; i++)
            cr_assert(replay_next(pushes, lengths), "seed %u", (uint32_t)seed);
        (void)sim_run_for(sim, 250); /* the keys cease to count as hot */
    }
    sim_start(sim, SIZE - 1);
    is_equal(sim, SIZE);
    sim_free(sim);
}

CASE(ring_commit, a_batch_of_finishes_is_not_sent_again)
{
    struct scene scene = short_scene();
    long before = served_by(&scene, scene.b[0]);

    sim_send_together(scene.sim, true);
    for (uint32_t i = 0; i < 2; i++) {
        char lines[100];

        (void)snprintf(lines, sizeof(lines),
                       "MULTI\r\nSET {a}%u payload\r\nINCR {?}%u\r\nEXEC\r\n",
                       i, i);
        sim_say(scene.sim, scene.coordinator, 2 * i, with_b(&scene, lines));
    }
    sim_send_together(scene.sim, false);
    (void)sim_run_for(scene.sim, 2 * COMMIT_MS);
    cr_assert(eq(i64, served_by(&scene, scene.b[0]) - before, 4));
    sim_free(scene.sim);
}

CASE_AT_BOTH_LEVELS(transactions_that_share_batches_are_serializable)
{
    for (uint64_t seed = 1; seed <= 2; seed++)
        push_through_a_crash(seed);
}

FULL_CASE(ring_commit, shared_batches_survive_a_crash_at_many_moments)
{
    for (uint64_t seed = 3; seed <= 20; seed++)
        push_through_a_crash(seed);
}

/* ---- Plain writes while {b} has no quorum ---- */

static struct scene
forked_scene(void)
{
    struct scene scene;

    has_windows = true;
    scene = scene_of(NULL);
    sim_crash(scene.sim, scene.b[0], false);
    sim_crash(scene.sim, scene.b[1], false);
    (void)sim_run_for(scene.sim, STUCK_MS);
    return scene;
}

static void
expect_both(const struct scene *scene, const char *line, const char *value)
{
    char reply[64];

    (void)snprintf(reply, sizeof(reply), "*2\r\n%s\r\n%s\r\n", value, value);
    SAYS(scene->sim, scene->coordinator, with_b(scene, line), reply);
}

/* Each write starts at one of the two nodes that execute it. */
CASE(ring_sloppy, concurrent_writes_take_one_order_in_all_sets)
{
    const char *rivals[] = {"MSET {a} 2 {?} 2\r\n", "DEL {a} {?}\r\n"};
    struct scene scene = forked_scene();
    struct sim *sim = scene.sim;

    for (size_t i = 0; i < ARRAY_LEN(rivals); i++) {
        char a[16];

        sim_say(sim, scene.a[0], 0, with_b(&scene, "MSET {a} 1 {?} 1\r\n"));
        sim_say(sim, scene.b[2], 0, with_b(&scene, rivals[i]));
        cr_assert(strcmp(sim_hear(sim, scene.a[0], 0, 1), "+OK\r\n") == 0);
        cr_assert(sim_hear(sim, scene.b[2], 0, 1)[0] != '-');
        (void)snprintf(a, sizeof(a), "%s",
                       sim_call(sim, scene.a[0], with_b(&scene, "GET {a}")));
        SAYS(sim, scene.a[0], with_b(&scene, "GET {?}"), a);
    }
    sim_free(sim);
}

CASE(ring_sloppy, a_full_node_refuses_the_whole_mset)
{
    struct scene scene = forked_scene();

    store_limit(sim_store(scene.sim, scene.a[0]), 1, POLICY_NOEVICTION);
    REFUSES(scene.sim, scene.coordinator, with_b(&scene, "MSET {a} 1 {?} 1"),
            "-OOM");
    expect_both(&scene, "MGET {a} {?}", "$-1");
    sim_free(scene.sim);
}

/* Its node has no other keys to evict, and has yet to fork. */
CASE(ring_sloppy, a_full_cache_evicts_for_an_mset)
{
    struct scene scene;
    struct store *store;
    struct sets *sets;

    has_windows = true;
    scene = scene_of(NULL);
    store = sim_store(scene.sim, scene.b[2]);
    sets = sim_sets(scene.sim, scene.b[2]);
    for (int i = 0, count = 0; count < 40; i++) {
        char key[16], line[64];

        (void)snprintf(key, sizeof(key), "%d", i);
        if (sets_id(sets, store_key(store, 0, bytes_str(key)).slot) !=
            sets_id(sets, store_key(store, 0, bytes_of(&scene.tag, 1)).slot))
            continue;
        (void)snprintf(line, sizeof(line), "SETRANGE %s 500000 x", key);
        SAYS(scene.sim, scene.b[0], line, ":500001\r\n");
        count++;
    }
    sim_crash(scene.sim, scene.b[0], false);
    sim_crash(scene.sim, scene.b[1], false);
    (void)sim_run_for(scene.sim, STUCK_MS);
    store_limit(store, (uint64_t)store_used_bytes(store) * 3 / 4,
                POLICY_ALLKEYS_LRU);
    SAYS(scene.sim, scene.coordinator, with_b(&scene, "MSET {a} 1 {?} 1"),
         "+OK\r\n");
    sim_free(scene.sim);
}

/* The first lease ends with its link, and passes to a rival. Return the reply.
 */
static const char *
lose_lease_to(const struct scene *scene, const char *rival)
{
    struct sim *sim = scene->sim;
    uint32_t first = scene->a[0], last = scene->b[2];

    if (sim_ring_view(sim, first)->self > sim_ring_view(sim, last)->self) {
        first = scene->b[2];
        last = scene->a[0];
    }
    sim_slow(sim, last, scene->coordinator, 200);
    sim_say(sim, scene->coordinator, 0, with_b(scene, "MSET {a} 1 {?} 1\r\n"));
    (void)sim_run_for(sim, 30);
    sim_say(sim, first, 0, with_b(scene, rival));
    sim_reset_between(sim, scene->coordinator, first);
    cr_assert(sim_hear(sim, first, 0, 1)[0] != '-');
    return sim_hear(sim, scene->coordinator, 0, 1);
}

CASE(ring_sloppy, a_part_that_has_lost_its_lease_is_sent_again)
{
    struct scene scene = forked_scene();

    cr_assert(strcmp(lose_lease_to(&scene, "DEL {a}x {?}x\r\n"), "+OK\r\n") ==
              0);
    expect_both(&scene, "MGET {a} {?}", "$1\r\n1");
    sim_free(scene.sim);
}

CASE(ring_sloppy, a_part_that_is_sent_again_does_not_replace_a_later_write)
{
    const char *rivals[] = {"MSET {a} 2 {?} 2\r\n", "DEL {a} {?}\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(rivals); i++) {
        struct scene scene = forked_scene();

        SAYS(scene.sim, scene.coordinator, with_b(&scene, "MSET {a} 0 {?} 0"),
             "+OK\r\n");
        cr_expect(strstr(lose_lease_to(&scene, rivals[i]), "-UNCERTAIN") !=
                  NULL);
        expect_both(&scene, "MGET {a} {?}", i == 0 ? "$1\r\n2" : "$-1");
        sim_free(scene.sim);
    }
}

/* The piece is old by then, but about to end. */
CASE(ring_sloppy, a_write_waits_for_a_stuck_piece_when_the_quorum_returns)
{
    struct scene scene;
    struct sim *sim;

    has_windows = true;
    scene = scene_of(&QUICK);
    sim = scene.sim;
    begin(&scene, "SET {?}n old");
    run_until_recorded(&scene, scene.a);
    sim_crash(sim, scene.coordinator, false);
    for (uint32_t i = 0; i < 2; i++)
        sim_crash(sim, scene.a[i], false);
    (void)sim_run_for(sim, STUCK_MS);
    for (uint32_t i = 0; i < 2; i++)
        sim_start(sim, scene.a[i]);
    for (int64_t until_ms = sim_now_ms(sim) + RECOVERY_MS;
         sim_now_ms(sim) < until_ms;)
        SAYS(sim, scene.b[0], with_b(&scene, "SET {?}n 1"), "+OK\r\n");
    sim_free(sim);
}

CASE(ring_sloppy, an_mset_passes_a_stuck_piece)
{
    struct scene scene;

    has_windows = true;
    scene = scene_of(NULL);
    get_stuck(&scene, "SET {?}n old");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "MSET {a} 1 {?}n 1"), "+OK\r\n");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "$1\r\n1\r\n");
    sim_free(scene.sim);
}

/* Return a tag in neither set of the scene, whose quorum {a} does not take. */
static char
third_tag(const struct scene *scene)
{
    uint32_t lost =
        1U << scene->a[0] | 1U << scene->a[1] | 1U << scene->coordinator;
    uint32_t owners[3];

    for (char tag = 'b';; tag++) {
        cr_assert(tag <= 'z');
        owners_of(scene->sim, NODES, (char[]){tag, '\0'}, owners);
        if (mask_of(owners) != mask_of(scene->b) &&
            __builtin_popcount(mask_of(owners) & lost) < 2)
            return tag;
    }
}

CASE(ring_sloppy, an_mset_passes_a_stuck_piece_although_its_sets_have_quorums)
{
    struct scene scene;
    char line[32];

    has_windows = true;
    scene = scene_of(NULL);
    (void)snprintf(line, sizeof(line), "MSET {%c} 1 {?}n 1", third_tag(&scene));
    get_stuck(&scene, "SET {?}n old");
    /* With this scope, only one of its parts could run. */
    (void)sim_call_on(scene.sim, scene.b[0], 1, "KULA.QUORUM SCOPE each");
    cr_assert(
        strstr(sim_call_on(scene.sim, scene.b[0], 1, with_b(&scene, line)),
               "-NOQUORUM") != NULL);
    SAYS(scene.sim, scene.b[0], with_b(&scene, line), "+OK\r\n");
    SAYS(scene.sim, scene.b[0], with_b(&scene, "GET {?}n"), "$1\r\n1\r\n");
    sim_free(scene.sim);
}

CASE(ring_sloppy, an_mset_goes_on_without_any_owner)
{
    struct scene scene = forked_scene();

    sim_crash(scene.sim, scene.b[2], false);
    for (int i = 0; i < 2; i++) {
        SAYS(scene.sim, scene.coordinator, with_b(&scene, "MSET {a} 1 {?} 1"),
             "+OK\r\n");
        (void)sim_run_for(scene.sim, STUCK_MS);
    }
    expect_both(&scene, "MGET {a} {?}", "$1\r\n1");
    sim_free(scene.sim);
}
