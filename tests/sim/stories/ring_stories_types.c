/*
 * Collections: the histories that their replication was designed against, and
 * large values that move while they are written. A, B and C are a key's owners.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/state.h"
#include "redis/command/command.h"
#include "storage/types/layout.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DETECTED_MS = 8000,
    SKEW_MS = 600,
    SMALL = 3,
    LARGE = 3000, /* fields of 100 bytes: five pieces */
};

struct scene {
    struct sim *sim;
    uint32_t nodes, a, b, c;
};

static struct scene
scene_of(const struct sim_ring *ring, uint32_t nodes, uint64_t seed,
         const struct sim_log *log)
{
    struct scene scene = {.nodes = ring->started > 0 ? ring->started : nodes};
    uint32_t owners[3];

    scene.sim = sim_new(&(struct sim_config){
        .seed = seed, .nodes = nodes, .workers = 2, .ring = ring, .log = log});
    sim_set_setting(scene.sim, SETTING_SLOPPY_QUORUM, "2");
    becomes_quiet(scene.sim, scene.nodes, UP_MS);
    owners_of(scene.sim, scene.nodes, "k", owners);
    scene.a = owners[0];
    scene.b = owners[1];
    scene.c = owners[2];
    return scene;
}

static void
finish(struct scene *scene)
{
    is_equal(scene->sim, scene->nodes);
    sim_free(scene->sim);
}

static void
isolate(struct scene *scene, uint32_t mask, int64_t ms)
{
    sim_partition(scene->sim, mask, ((1u << scene->nodes) - 1) & ~mask);
    (void)sim_run_for(scene->sim, ms);
}

/* Return the bit of a node that does not own k. */
static uint32_t
a_stranger(const struct scene *scene)
{
    uint32_t others = ~(1u << scene->a | 1u << scene->b | 1u << scene->c);

    return others & -others;
}

/* Give a hash the fields f0, f1 and so on. */
static void
fill(struct scene *scene, const char *key, uint32_t count)
{
    struct buf lines = {0};
    uint32_t commands = 0, i;

    for (i = 0; i < count; i++) {
        if (i % 100 == 0) {
            buf_must_printf(&lines, "\r\nHSET %s", key);
            commands++;
        }
        buf_must_printf(&lines, " f%u %0100u", i, i);
    }
    buf_must_add(&lines, "\r\n", 3);
    sim_say(scene->sim, scene->a, 0, lines.data + 2);
    cr_assert(strchr(sim_hear(scene->sim, scene->a, 0, commands), '-') == NULL);
    buf_deinit(&lines);
    (void)sim_run_for(scene->sim, 100);
}

/* One node's own copy of a key. */
struct copy {
    uint64_t count, version;
    bool has_overlay, is_collection;
};

static struct copy
copy_at(const struct scene *scene, uint32_t node, const char *name)
{
    struct store *store = sim_store(scene->sim, node);
    struct store_key key = store_key(store, 0, bytes_str(name));
    struct copy copy = {.version = store_version(store, &key)};
    struct record record;

    if (!store_record(store, &key, sim_wall_ms(scene->sim, node), &record) ||
        !record_is_collection(&record))
        return copy;
    copy.is_collection = true;
    copy.count = record.source != NULL ? record.source->elements.count
                                       : (uint8_t)record.value.data[1];
    copy.has_overlay = record.source != NULL && record.source->overlay != NULL;
    return copy;
}

static void
evict_at_primary(const struct scene *scene)
{
    struct store *store = sim_store(scene->sim, scene->a);

    store_limit(store, 0, POLICY_ALLKEYS_RANDOM);
    cr_assert(store_evict_bytes(store, 1 << 20, NULL, NULL,
                                sim_wall_ms(scene->sim, scene->a)) > 0);
}

/* Remove k on one node, without telling the others. */
static void
lose_at(const struct scene *scene, uint32_t node)
{
    struct store *store = sim_store(scene->sim, node);
    struct store_key key = store_key(store, 0, BYTES_LIT("k"));

    store_lock(store, key.slot);
    cr_assert(store_evict(store, key.slot, key.hash, store_newest(store, &key),
                          sim_wall_ms(scene->sim, node)));
    store_unlock(store, key.slot);
}

static uint64_t
bytes_repaired(const struct scene *scene)
{
    uint64_t bytes = 0;
    uint32_t i;

    for (i = 0; i < scene->nodes; i++)
        bytes += sets_status(sim_sets(scene->sim, i))->sent_bytes;
    return bytes;
}

/* ---- a client that adds fields to a hash without waiting ---- */

struct writer {
    struct sim *sim;
    struct sim_conn *conn;
    const char *key;
    uint32_t per_ms, sent, acked, failed;
    bool is_stopped, is_in_reply;
};

static void
count_replies(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct writer *writer = context;
    size_t i;

    (void)conn;
    for (i = 0; i < bytes.size; i++) {
        if (!writer->is_in_reply) {
            writer->acked += bytes.data[i] == ':';
            writer->failed += bytes.data[i] != ':';
        }
        writer->is_in_reply = bytes.data[i] != '\n';
    }
}

static void
write_some(void *context)
{
    struct writer *writer = context;
    struct buf lines = {0};
    uint32_t i;

    if (writer->is_stopped) return;
    for (i = 0; i < writer->per_ms; i++)
        buf_must_printf(&lines, "HSET %s w%u x\r\n", writer->key,
                        writer->sent++);
    sim_send(writer->sim, writer->conn, buf_bytes(&lines));
    buf_deinit(&lines);
    sim_at(writer->sim, sim_now_ms(writer->sim) + 1, write_some, writer);
}

static void
writer_start(struct writer *writer, const struct scene *scene, uint32_t node,
             const char *key, uint32_t per_ms)
{
    *writer = (struct writer){.sim = scene->sim, .key = key, .per_ms = per_ms};
    writer->conn =
        sim_connect(scene->sim, node, 0, writer, NULL, count_replies);
    write_some(writer);
}

/* Every write must have succeeded, and be in the hash beside `filled` fields.
 */
static void
writer_end(struct writer *writer, uint32_t node, uint32_t filled)
{
    char line[32], count[32];

    writer->is_stopped = true;
    (void)sim_run_for(writer->sim, 2000);
    sim_disconnect(writer->sim, writer->conn);
    cr_assert(eq(u32, writer->acked, writer->sent), "%u failed",
              writer->failed);
    (void)snprintf(line, sizeof(line), "HLEN %s", writer->key);
    (void)snprintf(count, sizeof(count), ":%u\r\n", filled + writer->sent);
    SAYS(writer->sim, node, line, count);
}

/* ---- a transaction that only its primary has ---- */

static void
start_lonely_move(struct scene *scene)
{
    SAYS(scene->sim, scene->a, "RPUSH k first second", ":2\r\n");
    (void)sim_run_for(scene->sim, 100);
    isolate(scene, 1u << scene->a, 0);
    sim_say(scene->sim, scene->a, 0, "LMOVE k {k}taken LEFT RIGHT\r\n");
    (void)sim_run_for(scene->sim, 50);
    cr_assert(copy_at(scene, scene->a, "{k}taken").count == 1);
}

static void
expect_no_move(struct scene *scene)
{
    is_equal(scene->sim, scene->nodes);
    SAYS(scene->sim, scene->a, "EXISTS {k}taken", ":0\r\n");
    SAYS(scene->sim, scene->a, "LRANGE k 0 -1", "*1\r\n$6\r\nsecond\r\n");
    sim_free(scene->sim);
}

CASE(ring_types, a_logged_transaction_that_was_never_sent_does_not_spread)
{
    uint64_t seed;

    for (seed = 1; seed <= 3; seed++) {
        struct scene scene = scene_of(&SLOPPY, 3, seed, &QUICK);

        start_lonely_move(&scene);
        sim_crash(scene.sim, scene.a, true);
        (void)sim_run_for(scene.sim, DETECTED_MS);
        SAYS(scene.sim, scene.b, "LPOP k", "$5\r\nfirst\r\n");
        sim_start(scene.sim, scene.a);
        cr_assert(copy_at(&scene, scene.a, "{k}taken").count == 1);
        sim_heal(scene.sim);
        expect_no_move(&scene);
    }
}

/* A never learns from B, the only node that could revoke the move. */
CASE(ring_types, a_deposed_primary_discards_its_last_transaction)
{
    struct scene scene = scene_of(&SLOPPY, 3, 4, NULL);

    start_lonely_move(&scene);
    /* After a shorter partition, the client's node would send it again. */
    (void)sim_run_for(scene.sim, DETECTED_MS);
    SAYS(scene.sim, scene.b, "LPOP k", "$5\r\nfirst\r\n");
    sim_crash(scene.sim, scene.b, false);
    sim_heal(scene.sim);
    SAYS_SOON(scene.sim, scene.a, "HSETNX {k}other f 1", ":1\r\n");
    sim_start(scene.sim, scene.b);
    expect_no_move(&scene);
}

CASE(ring_types, a_paused_primary_does_not_undo_what_happened_meanwhile)
{
    struct scene scene = scene_of(&STRICT, 3, 21, NULL);
    struct sim *sim = scene.sim;
    uint32_t i;

    for (i = 0; i < 30; i++)
        cr_assert(sim_call(sim, scene.a, "RPUSH k job")[0] == ':');
    sim_pause(sim, scene.a, sim_now_ms(sim) + 20 * 1000);
    sim_say(sim, scene.a, 0, "RPUSH k late\r\n");
    (void)sim_run_for(sim, DETECTED_MS);
    for (i = 0; i < 30; i++) {
        SAYS(sim, i % 2 ? scene.b : scene.c, "LMOVE k done LEFT RIGHT",
             "$3\r\njob\r\n");
    }
    is_equal(sim, 3);
    SAYS(sim, scene.a, "LPOS k job", "$-1\r\n");
    sim_free(sim);
}

/* ---- changes that do not fit ---- */

static void
write_after_loss(uint32_t fields, bool is_expired)
{
    struct scene scene = scene_of(&SLOPPY, 3, 6, NULL);

    fill(&scene, "k", fields);
    isolate(&scene, 1u << scene.c, DETECTED_MS);
    if (is_expired) {
        SAYS(scene.sim, scene.a, "EXPIRE k 30", ":1\r\n");
        sim_clock_jump(scene.sim, scene.b, 40 * 1000);
        (void)sim_run_for(scene.sim, 500);
        sim_clock_jump(scene.sim, scene.b, -40 * 1000);
        SAYS(scene.sim, scene.a, "PERSIST k", ":1\r\n");
    } else {
        lose_at(&scene, scene.b);
    }
    SAYS(scene.sim, scene.a, "HSET k new 1", ":1\r\n");
    cr_assert(copy_at(&scene, scene.b, "k").count == fields + 1);
    cr_assert(sim_sets(scene.sim, scene.b)->status.diverged == !is_expired);
    sim_sets(scene.sim, scene.b)->status.diverged = 0;
    sim_heal(scene.sim);
    finish(&scene);
}

CASE(ring_types, an_owner_that_lost_a_hash_acknowledges_only_the_whole)
{
    write_after_loss(SMALL, false);
    write_after_loss(LARGE, false);
    write_after_loss(SMALL, true);
    write_after_loss(LARGE, true);
}

CASE(ring_types, fields_from_before_a_lost_eviction_do_not_return)
{
    struct scene scene = scene_of(&SLOPPY, 3, 7, NULL);

    SAYS(scene.sim, scene.a, "KULA.QUORUM W 1", "+OK\r\n");
    SAYS(scene.sim, scene.a, "HSET k old 1", ":1\r\n");
    SAYS(scene.sim, scene.a, "KULA.QUORUM W 2", "+OK\r\n");
    (void)sim_run_for(scene.sim, 20); /* until the copy has arrived */
    isolate(&scene, 1u << scene.b, DETECTED_MS);
    cr_assert(copy_at(&scene, scene.b, "k").count == 1);
    evict_at_primary(&scene);
    SAYS(scene.sim, scene.a, "HSET k new 1", ":1\r\n");
    sim_heal(scene.sim);
    is_equal(scene.sim, 3);
    SAYS(scene.sim, scene.b, "HKEYS k", "*1\r\n$3\r\nnew\r\n");
    sim_free(scene.sim);
}

CASE(ring_types, a_write_with_a_small_w_does_not_revive_an_evicted_hash)
{
    struct scene scene = scene_of(&SLOPPY, 3, 7, NULL);

    SAYS(scene.sim, scene.a, "HSET k old 1", ":1\r\n");
    isolate(&scene, 1u << scene.b, DETECTED_MS);
    evict_at_primary(&scene);
    SAYS(scene.sim, scene.a, "KULA.QUORUM W 1", "+OK\r\n");
    SAYS(scene.sim, scene.a, "HSET k new 1", ":1\r\n");
    sim_heal(scene.sim);
    is_equal(scene.sim, 3);
    SAYS(scene.sim, scene.b, "HKEYS k", "*1\r\n$3\r\nnew\r\n");
    sim_free(scene.sim);
}

/* ---- both sides of a partition ---- */

static void
empty_and_refill(bool on_minority)
{
    struct scene scene = scene_of(&SLOPPY, 5, 8, NULL);
    struct sim *sim = scene.sim;
    uint32_t one = on_minority ? scene.a : scene.b;

    SAYS(sim, one, "HSET k first 1", ":1\r\n");
    SAYS(sim, one, "EXPIRE k 1000", ":1\r\n");
    isolate(&scene, 1u << scene.a | a_stranger(&scene), DETECTED_MS);
    SAYS(sim, on_minority ? scene.b : scene.a, "HSET k other 1", ":1\r\n");
    (void)sim_run_for(sim, SKEW_MS);
    SAYS(sim, one, "HDEL k first", ":1\r\n");
    SAYS(sim, one, "HSET k second 1", ":1\r\n");
    sim_heal(sim);
    is_equal(sim, 5);
    SAYS(sim, scene.c, "HMGET k first second other",
         "*3\r\n$-1\r\n$1\r\n1\r\n$1\r\n1\r\n");
    SAYS(sim, scene.c, "TTL k", ":-1\r\n");
    sim_free(sim);
}

CASE(ring_types, emptying_a_hash_clears_its_expiry_but_not_concurrent_fields)
{
    empty_and_refill(true);
    empty_and_refill(false);
}

/* The members' shields exceed their limit, so the last writes leave none. */
CASE(ring_types, emptying_a_busy_set_keeps_the_other_sides_members)
{
    struct scene scene = scene_of(&SLOPPY, 5, 8, NULL);
    struct sim *sim = scene.sim;
    char line[4200];
    uint32_t i;

    isolate(&scene, 1u << scene.a | a_stranger(&scene), DETECTED_MS);
    SAYS(sim, scene.a, "SADD k other", ":1\r\n");
    (void)sim_run_for(sim, SKEW_MS);
    for (i = 0; i < 600; i++) {
        (void)snprintf(line, sizeof(line), "%s k %04000u",
                       i % 2 == 0 ? "SADD" : "SREM", i / 2);
        SAYS(sim, scene.b, line, ":1\r\n");
    }
    sim_heal(sim);
    is_equal(sim, 5);
    SAYS(sim, scene.c, "SMEMBERS k", "*1\r\n$5\r\nother\r\n");
    sim_free(sim);
}

/* After a partition, writes leave shields. C's clock runs ahead. */
CASE(ring_types, a_hash_that_expired_early_on_one_owner_keeps_its_fields)
{
    struct scene scene = scene_of(&SLOPPY, 5, 19, NULL);
    struct sim *sim = scene.sim;

    isolate(&scene, 1u << scene.a | a_stranger(&scene), DETECTED_MS);
    sim_heal(sim);
    becomes_quiet(sim, 5, QUIET_MS);
    sim_clock_jump(sim, scene.c, 5000);
    SAYS(sim, scene.a, "HSET k f 1", ":1\r\n");
    SAYS(sim, scene.a, "PEXPIRE k 1500", ":1\r\n");
    cr_assert(copy_at(&scene, scene.a, "k").has_overlay);
    (void)sim_run_for(sim, 1000);
    SAYS(sim, scene.a, "EXPIRE k 1000", ":1\r\n");
    is_equal(sim, 5);
    SAYS(sim, scene.c, "HGET k f", "$1\r\n1\r\n");
    sim_free(sim);
}

static void
expect_one_version(const struct scene *scene, bool has_overlay)
{
    const uint32_t owners[] = {scene->a, scene->b, scene->c};
    uint32_t i;

    for (i = 0; i < ARRAY_LEN(owners); i++) {
        struct copy copy = copy_at(scene, owners[i], "k");

        cr_assert(copy.version == copy_at(scene, scene->a, "k").version);
        cr_assert(copy.has_overlay == has_overlay);
    }
}

CASE(ring_types, all_owners_purge_removed_elements_in_the_same_change)
{
    struct scene scene = scene_of(&SLOPPY, 5, 9, NULL);
    struct sim *sim = scene.sim;
    uint64_t repaired;

    SAYS(sim, scene.a, "SADD k kept gone", ":2\r\n");
    isolate(&scene, 1u << scene.a | a_stranger(&scene), DETECTED_MS);
    SAYS(sim, scene.a, "SREM k gone", ":1\r\n");
    (void)sim_run_for(sim, 30 * 1000);
    SAYS(sim, scene.a, "SADD k late", ":1\r\n");
    sim_heal(sim);
    is_equal(sim, 5);
    sim_clock_jump(sim, scene.b, 400);
    repaired = bytes_repaired(&scene);
    (void)sim_run_for(sim, 60 * 1000);
    expect_one_version(&scene, true);
    SAYS(sim, scene.c, "SADD k last", ":1\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    expect_one_version(&scene, false);
    cr_assert(bytes_repaired(&scene) == repaired);
    SAYS(sim, scene.b, "SMISMEMBER k kept gone late",
         "*3\r\n:1\r\n:0\r\n:1\r\n");
    sim_free(sim);
}

CASE(ring_types, a_stand_in_keeps_changes_to_a_hash_that_it_lacks)
{
    struct scene scene = scene_of(&SLOPPY, 5, 10, NULL);
    struct sim *sim = scene.sim;
    uint32_t standin = (uint32_t)__builtin_ctz(a_stranger(&scene));

    fill(&scene, "k", LARGE);
    isolate(&scene, 1u << scene.a | 1u << standin, DETECTED_MS);
    SAYS(sim, standin, "HSET k new 1", ":1\r\n");
    SAYS(sim, standin, "HDEL k f7", ":1\r\n");
    REFUSES(sim, standin, "HINCRBY k n 1", "-NOQUORUM");
    cr_assert(sets_status(sim_sets(sim, standin))->hint_count > 0);
    sim_crash(sim, scene.a, false);
    sim_heal(sim);
    sim_start(sim, scene.a);
    is_equal(sim, 5);
    SAYS(sim, scene.b, "HMGET k new f7", "*2\r\n$1\r\n1\r\n$-1\r\n");
    cr_assert(copy_at(&scene, scene.a, "k").count == LARGE);
    sim_free(sim);
}

CASE(ring_types, writes_with_a_small_w_leave_a_bounded_number_of_marks)
{
    struct scene scene = scene_of(&SLOPPY, 3, 20, NULL);
    char line[240];
    uint32_t i;

    SAYS(scene.sim, scene.a, "KULA.QUORUM W 1", "+OK\r\n");
    for (i = 0; i < 3000; i++) {
        (void)snprintf(line, sizeof(line), "%s k %0200u",
                       i % 2 == 0 ? "SADD" : "SREM",
                       i / 2 + i % 2 * UINT32_MAX);
        cr_assert(sim_call(scene.sim, scene.a, line)[0] == ':');
    }
    cr_assert(lt(
        u64,
        strtoull(sim_call(scene.sim, scene.a, "MEMORY USAGE k") + 1, NULL, 10),
        100 * 1024));
    finish(&scene);
}

/* With W = N every tenure is short. */
CASE(ring_types, a_ring_of_two_writes_like_a_larger_one)
{
    struct scene scene = {.sim = ring_of(&SLOPPY, 2, 11), .nodes = 2};

    SAYS(scene.sim, 0, "RPUSH list a", ":1\r\n");
    SAYS(scene.sim, 0, "EXPIRE list 1000", ":1\r\n");
    SAYS(scene.sim, 0, "SADD k a b", ":2\r\n");
    SAYS(scene.sim, 0, "SREM k a", ":1\r\n");
    cr_assert(not(copy_at(&scene, 0, "k").has_overlay));
    finish(&scene);
}

/* ---- large and busy values ---- */

CASE(ring_types, reads_of_a_key_with_20000_writes_a_second_finish)
{
    struct scene scene = scene_of(&SLOPPY, 5, 12, NULL);
    struct writer writer;
    uint32_t i;

    fill(&scene, "k", LARGE);
    writer_start(&writer, &scene, scene.a, "k", 20);
    for (i = 0; i < 15; i++) {
        uint32_t least = LARGE + writer.acked;
        const char *reply = sim_call(scene.sim, i % 5, "HLEN k");

        cr_assert(reply[0] == ':' && strtoul(reply + 1, NULL, 10) >= least,
                  "%s", reply);
    }
    writer_end(&writer, scene.b, LARGE);
    finish(&scene);
}

CASE(ring_types, an_owner_catches_up_from_the_backlog)
{
    struct scene scene = scene_of(&SLOPPY, 3, 13, NULL);
    uint64_t before;

    fill(&scene, "k", LARGE);
    isolate(&scene, 1u << scene.c, DETECTED_MS);
    SAYS(scene.sim, scene.a, "HSET k one 1", ":1\r\n");
    SAYS(scene.sim, scene.a, "HSET k two 2", ":1\r\n");
    before = bytes_repaired(&scene);
    sim_heal(scene.sim);
    is_equal(scene.sim, 3);
    cr_assert(copy_at(&scene, scene.c, "k").count == LARGE + 2);
    cr_assert(lt(u64, bytes_repaired(&scene) - before, 4096));
    sim_free(scene.sim);
}

/* Run until the node has all of the hash that was acknowledged a moment ago. */
static void
await_copy(const struct scene *scene, uint32_t node,
           const struct writer *writer)
{
    int64_t until_ms = sim_now_ms(scene->sim) + UP_MS;
    uint32_t wanted;

    do {
        wanted = LARGE + writer->acked;
        (void)sim_run_for(scene->sim, 50);
        cr_assert(sim_now_ms(scene->sim) < until_ms);
    } while (copy_at(scene, node, writer->key).count < wanted);
}

CASE(ring_types, a_large_hash_is_repaired_while_it_is_written)
{
    struct scene scene = scene_of(&SLOPPY, 3, 14, NULL);
    struct writer writer;

    fill(&scene, "k", LARGE);
    sim_crash(scene.sim, scene.c, false);
    (void)sim_run_for(scene.sim, DETECTED_MS);
    writer_start(&writer, &scene, scene.b, "k", 1);
    sim_start(scene.sim, scene.c);
    await_copy(&scene, scene.c, &writer);
    writer_end(&writer, scene.c, LARGE);
    cr_assert(lt(u64, bytes_repaired(&scene), 4 * 110 * LARGE));
    finish(&scene);
}

/* The hash has a new name before the repair can ask for it. So it arrives only
 * because the entries carry its elements. */
CASE(ring_types, a_repair_ends_while_a_hash_keeps_being_renamed)
{
    struct scene scene = scene_of(&SLOPPY, 3, 21, NULL);
    int64_t until_ms;
    uint32_t i;
    char line[64];

    fill(&scene, "k0", 100);
    for (i = 0; i < 1000; i++) {
        (void)snprintf(line, sizeof(line), "SET other%u 1", i);
        SAYS(scene.sim, scene.a, line, "+OK\r\n");
    }
    sim_crash(scene.sim, scene.c, false);
    (void)sim_run_for(scene.sim, DETECTED_MS);
    sim_slow(scene.sim, scene.c, scene.a, 30);
    sim_start(scene.sim, scene.c);
    until_ms = sim_now_ms(scene.sim) + UP_MS;
    i = 0;
    do {
        (void)snprintf(line, sizeof(line), "RENAME k%u k%u", i, i + 1);
        SAYS(scene.sim, scene.a, line, "+OK\r\n");
        cr_assert(sim_now_ms(scene.sim) < until_ms);
        (void)snprintf(line, sizeof(line), "k%u", ++i);
    } while (copy_at(&scene, scene.c, line).count == 0 ||
             sets_status(sim_sets(scene.sim, scene.c))->unsettled > 0);
    finish(&scene);
}

/* A fourth node takes over three quarters of the slots. */
CASE(ring_types, large_hashes_move_to_a_new_owner_while_they_are_written)
{
    static const char *const keys[] = {"k", "l", "m"};
    struct sim_ring ring = SLOPPY;
    struct writer writers[ARRAY_LEN(keys)];
    struct scene scene;
    uint32_t moved = 0, i;

    ring.started = ring.seeds = 3;
    scene = scene_of(&ring, 4, 15, NULL);
    for (i = 0; i < ARRAY_LEN(keys); i++) {
        fill(&scene, keys[i], LARGE);
        writer_start(&writers[i], &scene, i, keys[i], 1);
    }
    sim_start(scene.sim, scene.nodes++);
    while (!check_is_steady(scene.sim, 4, NULL) &&
           sim_now_ms(scene.sim) < UP_MS)
        (void)sim_run_for(scene.sim, 100);
    cr_assert(sim_now_ms(scene.sim) < UP_MS);
    for (i = 0; i < ARRAY_LEN(keys); i++) {
        writers[i].is_stopped = true;
        moved += copy_at(&scene, 3, keys[i]).count >= LARGE;
    }
    for (i = 0; i < ARRAY_LEN(keys); i++)
        writer_end(&writers[i], 3, LARGE);
    cr_assert(moved > 0);
    finish(&scene);
}

CASE(ring_types, an_owner_that_lacks_a_large_hash_survives_its_primary)
{
    struct scene scene = scene_of(&STRICT, 3, 16, NULL);
    struct writer writer;

    isolate(&scene, 1u << scene.b, 1500);
    fill(&scene, "k", LARGE);
    sim_crash(scene.sim, scene.a, false);
    sim_heal(scene.sim);
    cr_assert(copy_at(&scene, scene.b, "k").count == 0);
    SAYS_SOON(scene.sim, scene.b, "HEXISTS k f0", ":1\r\n");
    writer_start(&writer, &scene, scene.b, "k", 1);
    await_copy(&scene, scene.b, &writer);
    writer_end(&writer, scene.c, LARGE);
    sim_start(scene.sim, scene.a);
    finish(&scene);
}

/* It then has some pieces of the new value, and the old value. A restart has
 * emptied the others' backlogs. */
CASE(ring_types, an_owner_loses_power_while_it_fetches)
{
    struct scene scene = scene_of(&SLOPPY, 3, 17, &QUICK);
    struct sim *sim = scene.sim;
    uint64_t received;

    fill(&scene, "k", SMALL);
    isolate(&scene, 1u << scene.c, DETECTED_MS);
    fill(&scene, "k", LARGE);
    for (uint32_t i = 0; i < 2; i++) {
        sim_crash(sim, i == 0 ? scene.a : scene.b, false);
        sim_start(sim, i == 0 ? scene.a : scene.b);
    }
    sim_set_setting(sim, SETTING_TRANSFER_RATE, "1mb");
    (void)sim_run_for(sim, DETECTED_MS);
    received = sim_sets(sim, scene.c)->status.received_bytes;
    sim_heal(sim);
    while (sim_sets(sim, scene.c)->status.received_bytes <
           received + 100 * 1000) {
        (void)sim_run_for(sim, 1);
        cr_assert(copy_at(&scene, scene.c, "k").count == SMALL);
    }
    sim_crash(sim, scene.c, true);
    sim_start(sim, scene.c);
    cr_assert(copy_at(&scene, scene.c, "k").count == SMALL);
    is_equal(sim, 3);
    sim_crash(sim, scene.c, true);
    sim_start(sim, scene.c);
    cr_assert(copy_at(&scene, scene.c, "k").count == LARGE);
    finish(&scene);
}

CASE(ring_types, a_clock_that_jumps_ahead_loses_no_field)
{
    enum { JUMP_MS = 2 * 3600 * 1000 };
    struct sim *sim = ring_of(&STRICT, 3, 131);

    SAYS(sim, 0, "HSET h keep 1 a 1", ":2\r\n");
    SAYS(sim, 0, "HEXPIRE h 3600 FIELDS 1 a", "*1\r\n:1\r\n");
    (void)sim_run_for(sim, 2000);
    sim_clock_jump(sim, 1, JUMP_MS);
    (void)sim_run_for(sim, 2500);
    sim_clock_jump(sim, 1, -JUMP_MS);
    (void)sim_run_for(sim, 5000);
    for (uint32_t node = 0; node < 3; node++)
        SAYS_SOON(sim, node, "HLEN h", ":2\r\n");
    sim_free(sim);
}

/* C gets no entries while its disk is full, but hears the others' clocks. */
CASE(ring_types, a_follower_that_is_behind_frees_no_field_that_was_kept)
{
    struct scene scene = scene_of(&STRICT, 3, 22, &QUICK);
    struct sim *sim = scene.sim;

    sim_disk(sim, scene.c)->errors[LOG_TASK_MAKE] = ENOSPC;
    SAYS(sim, scene.a, "HSET k lasting 1 kept 1 gone 1", ":3\r\n");
    SAYS(sim, scene.a, "HEXPIRE k 5 FIELDS 2 kept gone", "*2\r\n:1\r\n:1\r\n");
    while (log_may_grow(sim_log(sim, scene.c)))
        fill(&scene, "other", LARGE);
    SAYS(sim, scene.a, "HPERSIST k FIELDS 1 kept", "*1\r\n:1\r\n");
    (void)sim_run_for(sim, 2 * ROUNDS_MS);
    cr_assert(copy_at(&scene, scene.a, "k").count == 2);
    cr_assert(copy_at(&scene, scene.c, "k").count == 3);
    sim_disk(sim, scene.c)->errors[LOG_TASK_MAKE] = 0;
    becomes_quiet(sim, 3, QUIET_MS);
    (void)sim_run_for(sim, ROUNDS_MS);
    cr_assert(copy_at(&scene, scene.c, "k").count == 2);
    SAYS(sim, scene.c, "HGET k kept", "$1\r\n1\r\n");
    finish(&scene);
}

/* A long outage must not let the expired fields of a busy hash pile up. */
CASE(ring_types, a_fork_frees_the_fields_that_expired_before_its_last_write)
{
    struct scene scene = scene_of(&SLOPPY, 5, 23, NULL);
    struct sim *sim = scene.sim;

    SAYS(sim, scene.a, "CONFIG SET conditional-writes available", "+OK\r\n");
    SAYS(sim, scene.a, "HSET k lasting 1", ":1\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    isolate(&scene, 1u << scene.c | a_stranger(&scene), DETECTED_MS);
    SAYS(sim, scene.c, "HSETEX k EX 1 FIELDS 1 brief 1", ":1\r\n");
    (void)sim_run_for(sim, 3000);
    SAYS(sim, scene.c, "HSETEX k EX 3600 FIELDS 1 lasting 2", ":1\r\n");
    (void)sim_run_for(sim, 3000);
    cr_assert(copy_at(&scene, scene.c, "k").count == 1);
    sim_heal(sim);
    SAYS_SOON(sim, scene.a, "HGETALL k", "*2\r\n$7\r\nlasting\r\n$1\r\n2\r\n");
    finish(&scene);
}
