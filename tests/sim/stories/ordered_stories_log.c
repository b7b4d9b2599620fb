/*
 * Scripted scenarios of ordered replication with commit logs.
 */
#include "cluster/member/layout.h"
#include "cluster/replication/host/recovered.h"
#include "cluster/replication/host/state.h"
#include "coord/coord.h"
#include "node/inside.h"
#include "sim/availability.h"
#include "sim/inside.h"
#include "sim/ordered_world.h"
#include "sim/stories/story.h"
#include "storage/persist/set_recovery.h"
#include "storage/store/overwrite.h"

#include <errno.h>
#include <stdio.h>

static struct ordered_world world;
static struct sim_log config;

static void
settle(void)
{
    cr_assert(ordered_settle(&world), "%s", world.failure);
}

static struct sim *
start_of(uint32_t nodes, uint32_t started, enum log_policy policy)
{
    config = (struct sim_log){
        .policy = policy, .segment_bytes = 64 * 1024, .task_most_ms = 3};
    world = (struct ordered_world){.nodes = nodes,
                                   .log = &config,
                                   .ring = {.replicas = 3,
                                            .read_quorum = 2,
                                            .write_quorum = 2,
                                            .net_delay_ms = 2}};
    ordered_start(&world, 1, 2, started, getenv("SIM_NOISY") != NULL);
    settle();
    return world.sim;
}

static struct sim *
start(uint32_t started, enum log_policy policy)
{
    return start_of(3, started, policy);
}

static void
end(void)
{
    settle();
    ordered_check_copies(&world);
    cr_assert(world.failure[0] == '\0', "%s", world.failure);
    sim_free(world.sim);
}

static const struct sets_status *
status_at(uint32_t node)
{
    return sets_status(sim_node(world.sim, node)->ring->sets);
}

/* Three nodes have one set. */
static uint32_t
leader(void)
{
    uint32_t node = 0;

    while (node < world.nodes &&
           (!sim_is_up(world.sim, node) || status_at(node)->led == 0))
        node++;
    cr_assert(node < world.nodes);
    return node;
}

/* Return how many keys were acknowledged before the first error. */
static uint32_t
fill(uint32_t node, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char line[2048];

        (void)snprintf(line, sizeof(line), "SET key:%u %01000u", i, i);
        if (sim_call(world.sim, node, line)[0] != '+') return i;
    }
    return count;
}

static void
restart_all(bool has_lost_power)
{
    for (uint32_t node = 0; node < world.nodes; node++)
        sim_crash(world.sim, node, has_lost_power);
    for (uint32_t node = 0; node < world.nodes; node++)
        sim_start(world.sim, node);
}

CASE(ordered_log, a_killed_follower_catches_up_without_a_repair)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader(), follower = (primary + 1) % 3;

    sim_crash(sim, follower, false);
    cr_assert(fill(primary, 20) == 20);
    sim_start(sim, follower);
    settle();
    cr_assert(status_at(follower)->received_bytes == 0);
    cr_assert(store_count(sim_store(sim, follower), 0) == 20);
    end();
}

CASE(ordered_log, a_primary_recovers_no_key_that_it_has_expired_or_purged)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader();
    uint64_t empty = log_node_digest(sim, primary);

    SAYS(sim, primary, "MSET a 1 b 2", "+OK\r\n");
    SAYS(sim, primary, "DEL a", ":1\r\n");
    SAYS(sim, primary, "PEXPIRE b 1", ":1\r\n");
    (void)sim_run_for(sim, 1000);
    ordered_check_copies(&world);
    cr_assert(log_node_digest(sim, primary) == empty);
    sim_crash(sim, primary, false);
    sim_start(sim, primary);
    cr_assert(log_node_digest(sim, primary) == empty);
    end();
}

CASE(ordered_log, the_keys_of_a_single_node_survive_growth_and_restarts)
{
    struct sim *sim = start(1, LOG_SYNC_EVERYSEC);

    cr_assert(fill(0, 100) == 100);
    sim_crash(sim, 0, false);
    for (uint32_t node = 0; node < 3; node++) {
        sim_start(sim, node);
        settle();
    }
    restart_all(false);
    settle();
    for (uint32_t node = 0; node < 3; node++)
        cr_assert(store_count(sim_store(sim, node), 0) == 100);
    end();
}

CASE(ordered_log, compaction_goes_on_and_keeps_the_positions)
{
    struct sim *sim = start(3, LOG_SYNC_EVERYSEC);
    uint64_t first = log_first(sim_log(sim, 0));

    for (uint32_t i = 0; i < 40; i++)
        cr_assert(fill(0, 10) == 10);
    (void)sim_run_for(sim, 2000);
    cr_assert(log_first(sim_log(sim, 0)) > first);
    sim_crash(sim, 2, false);
    sim_crash(sim, 0, false);
    sim_start(sim, 0);
    settle();
    SAYS(sim, 0, "DEL key:9", ":1\r\n");
    sim_start(sim, 2);
    end();
}

CASE(ordered_log, full_disks_acknowledge_only_what_they_have_stored)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader(), a = (primary + 1) % 3, b = (primary + 2) % 3;
    uint32_t count;

    sim_disk(sim, a)->errors[LOG_TASK_MAKE] = ENOSPC;
    sim_disk(sim, b)->errors[LOG_TASK_MAKE] = ENOSPC;
    count = fill(primary, 2000);
    cr_assert(count > 0 && count < 2000);
    sim_disk(sim, a)->errors[LOG_TASK_MAKE] = 0;
    sim_disk(sim, b)->errors[LOG_TASK_MAKE] = 0;
    restart_all(false);
    cr_assert(max_u64(store_count(sim_store(sim, a), 0),
                      store_count(sim_store(sim, b), 0)) >= count);
    end();
}

static void
set_disks(int error)
{
    for (uint32_t node = 0; node < world.nodes; node++)
        sim_disk(world.sim, node)->errors[LOG_TASK_MAKE] = error;
}

static struct sim *
start_without_space(enum log_policy policy)
{
    struct sim *sim = start(3, policy);

    sim_set_setting(sim, SETTING_STOP_WRITES_ON_BGSAVE_ERROR, "no");
    set_disks(ENOSPC);
    cr_assert(fill(leader(), 400) == 400);
    return sim;
}

/* Only the restarted copy and the primary took the last write. If that copy
 * passed for intact, it could elect the third, which lacks the write. */
static void
restart_a_waived_copy(enum log_policy policy)
{
    struct sim *sim = start_without_space(policy);
    uint32_t primary = leader(), a = (primary + 1) % 3, b = (primary + 2) % 3;

    sim_crash(sim, b, false);
    SAYS(sim, primary, "INCR n", ":1\r\n");
    sim_crash(sim, a, false);
    sim_pause(sim, primary, sim_now_ms(sim) + 10 * 1000);
    sim_start(sim, a);
    sim_start(sim, b);
    (void)sim_run_for(sim, 6000);
    cr_assert(status_at(a)->led == 0 && status_at(b)->led == 0);
    (void)sim_run_for(sim, 10 * 1000);
    SAYS(sim, a, "INCR n", ":2\r\n");
    SAYS(sim, b, "DBSIZE", ":401\r\n");
    set_disks(0);
    end();
}

CASE(ordered_log, a_copy_that_went_on_without_its_log_is_not_trusted)
{
    restart_a_waived_copy(LOG_SYNC_EVERYSEC);
}

CASE(ordered_log, with_always_a_copy_that_went_on_is_not_trusted)
{
    restart_a_waived_copy(LOG_SYNC_ALWAYS);
}

CASE(ordered_log, full_disks_that_may_go_on_elect_and_are_trusted_once_freed)
{
    struct sim *sim = start_without_space(LOG_SYNC_ALWAYS);
    uint32_t primary = leader(), a = (primary + 1) % 3;

    sim_crash(sim, primary, false);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, a, "INCR n", ":1\r\n");
    sim_start(sim, primary);
    settle();
    set_disks(0);
    (void)sim_run_for(sim, 5000);
    restart_all(true);
    settle();
    for (uint32_t node = 0; node < 3; node++)
        cr_assert(not(recovered_revival(sim_sets(sim, node))->has_happened));
    SAYS(sim, a, "DBSIZE", ":401\r\n");
    end();
}

/* The primary must save the follower's new run, and cannot. */
CASE(ordered_log, the_others_go_on_without_a_primary_that_cannot_sync)
{
    struct sim *sim = start(3, LOG_SYNC_EVERYSEC);
    uint32_t primary = leader(), follower = (primary + 1) % 3;

    sim_disk(sim, primary)->errors[LOG_TASK_SYNC] = EIO;
    sim_crash(sim, follower, false);
    sim_start(sim, follower);
    (void)sim_run_for(sim, 8000);
    cr_assert(leader() != primary);
    SAYS(sim, follower, "INCR n", ":1\r\n");
    SAYS(sim, primary, "GET n", "$1\r\n1\r\n");
    sim_disk(sim, primary)->errors[LOG_TASK_SYNC] = 0;
    end();
}

/* The absent owner has the only other copy of the lock. */
CASE(ordered_log, a_power_loss_counts_as_a_loss_once_always_is_turned_off)
{
    struct sim *sim = start(3, LOG_SYNC_ALWAYS);
    uint32_t primary = leader(), second = (primary + 1) % 3;
    uint32_t third = (primary + 2) % 3;

    log_set_policy(sim_log(sim, second), LOG_SYNC_NO);
    sim_crash(sim, third, false);
    SAYS(sim, primary, "SET lock mine NX", "+OK\r\n");
    sim_crash(sim, primary, false);
    sim_crash(sim, second, true);
    sim_start(sim, second);
    sim_start(sim, third);
    (void)sim_run_for(sim, 8000);
    cr_assert(status_at(second)->led + status_at(third)->led == 0);
    sim_start(sim, primary);
    settle();
    SAYS(sim, third, "GET lock", "$4\r\nmine\r\n");
    end();
}

/* The disks fail only once they are asked to sync this write. */
CASE(ordered_log, with_always_a_follower_acknowledges_only_after_its_sync)
{
    struct sim *sim = start(3, LOG_SYNC_ALWAYS);
    uint32_t primary = leader(), a = (primary + 1) % 3, b = (primary + 2) % 3;

    cr_assert(fill(primary, 1) == 1);
    (void)sim_run_for(sim, 100);
    sim_disk(sim, a)->errors[LOG_TASK_SYNC] = EIO;
    sim_disk(sim, b)->errors[LOG_TASK_SYNC] = EIO;
    cr_assert(sim_call(sim, primary, "SET lock mine NX")[0] != '+');
    sim_disk(sim, a)->errors[LOG_TASK_SYNC] = 0;
    sim_disk(sim, b)->errors[LOG_TASK_SYNC] = 0;
    end();
}

CASE(ordered_log, a_primary_with_a_full_disk_hands_over)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader(), follower = (primary + 1) % 3;

    sim_disk(sim, primary)->errors[LOG_TASK_MAKE] = ENOSPC;
    (void)fill(follower, 500);
    (void)sim_run_for(sim, 3000);
    cr_assert(leader() != primary);
    cr_assert(fill(follower, 500) == 500);
    sim_disk(sim, primary)->errors[LOG_TASK_MAKE] = 0;
    end();
}

/* The primary replies early, hears of the full disk, and keeps the entry. */
CASE(ordered_log, a_follower_whose_disk_fills_still_answers_its_clients)
{
    struct sim *sim = start(3, LOG_SYNC_NO);

    for (uint32_t round = 0; round < 4; round++) {
        uint32_t follower = (leader() + 1) % 3;

        sim_disk(sim, follower)->errors[LOG_TASK_MAKE] = ENOSPC;
        while (sim_sets(sim, follower)->disk == RSET_DISK_FREE) {
            char line[2048];

            (void)snprintf(line, sizeof(line), "SET k %01000u\r\n", 0);
            for (uint32_t i = 0; i < 8; i++)
                sim_say(sim, follower, i, line);
            (void)sim_run_for(sim, 1);
        }
        (void)sim_run_for(sim, 5000);
        for (uint32_t i = 0; i < sim_workers(sim); i++)
            cr_assert(coord_is_idle(sim_node(sim, follower)->workers[i].coord));
        sim_disk(sim, follower)->errors[LOG_TASK_MAKE] = 0;
        (void)sim_run_for(sim, 5000);
        settle();
    }
    end();
}

CASE(ordered_log, a_follower_with_a_full_disk_does_not_count_towards_w)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader(), follower = (primary + 1) % 3;

    sim_disk(sim, follower)->errors[LOG_TASK_MAKE] = ENOSPC;
    cr_assert(fill(primary, 500) == 500);
    SAYS(sim, primary, "KULA.QUORUM W 3", "+OK\r\n");
    REFUSES(sim, primary, "SET k v", "-NOQUORUM");
    SAYS(sim, primary, "EXISTS k", ":0\r\n");
    sim_disk(sim, follower)->errors[LOG_TASK_MAKE] = 0;
    end();
}

/* Its log gets no segment, so it can save no checkpoint. */
static void
restart_on_full_disk(uint32_t node)
{
    sim_crash(world.sim, node, false);
    sim_disk(world.sim, node)->room_bytes = DISK_NO_ROOM;
    sim_start(world.sim, node);
    (void)sim_run_for(world.sim, 8000);
    cr_assert(sim_sets(world.sim, node)->is_mute);
}

CASE(ordered_log, with_always_a_member_that_starts_on_a_full_disk_replies)
{
    struct sim *sim = start(3, LOG_SYNC_ALWAYS);
    uint32_t primary = leader(), full = (primary + 1) % 3;
    uint32_t other = (primary + 2) % 3;

    restart_on_full_disk(full);
    SAYS(sim, full, "PING", "+PONG\r\n");
    SAYS(sim, full, "INCR n", ":1\r\n");
    /* The full member relays what was under way on the lost links. */
    for (uint32_t round = 0; round < 5; round++) {
        int64_t sent_ms = sim_now_ms(sim);

        sim_reset_between(sim, other, primary);
        cr_assert(sim_call(sim, other, "INCR n")[0] == ':');
        cr_assert(lt(i64, sim_now_ms(sim) - sent_ms, 1000));
        (void)sim_run_for(sim, 2000);
    }
    SAYS(sim, full, "GET n", "$1\r\n6\r\n");
    sim_disk(sim, full)->room_bytes = 0;
    end();
}

static void
apply_change(const char *verb, uint32_t number)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY %s %u", verb,
                   number);
    cr_assert(strstr(sim_call(world.sim, 0, line), "description") != NULL);
}

CASE(ordered_log, a_member_that_starts_on_a_full_disk_can_leave)
{
    struct sim *sim = start_of(4, 4, LOG_SYNC_EVERYSEC);

    set_keys(sim, 0, 100, "v");
    restart_on_full_disk(3);
    apply_change("LEAVE", ordered_number(&world, 3));
    (void)sim_run_for(sim, 15000);
    cr_assert(!sim_is_up(sim, 3)); /* it exits once it is removed */
    has_keys(sim, 0, 100, "v");
    end();
}

static const struct layout *
layout_at(uint32_t node)
{
    return members_layout(sim_members(world.sim, node));
}

static bool
is_in_set(const struct ring_sets *sets, uint32_t slot, uint32_t node)
{
    return ring_set_member_index(ring_sets_of_slot(sets, slot),
                                 ordered_number(&world, node)) >= 0;
}

/* Return the reply. Unlike apply_change(), this may be refused. */
static const char *
try_remove(uint32_t asked, uint32_t number)
{
    char line[64];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY REMOVE %u", number);
    return sim_call(world.sim, asked, line);
}

/* A key has two copies, and one of its owners leaves. The leaver is off the
 * owner list, but still in the replica set or in the one before. Of the new
 * owners, one has a full disk. So the other may have the last copy. */
static void
lose_leaver_and_holder(bool has_new_set)
{
    struct sim *sim = start_of(4, 4, LOG_SYNC_EVERYSEC);
    uint32_t slot = store_key(sim_store(sim, 0), 0, BYTES_LIT("k")).slot;
    uint32_t leaver = 3, full = 0, holder, leaver_number, holder_number;
    int64_t until_ms;
    const char *reply;

    apply_change("REPLICAS", 2);
    settle();
    SAYS(sim, 0, "SET k old", "+OK\r\n");
    while (!is_in_set(layout_at(0)->sets, slot, leaver))
        leaver--;
    leaver_number = ordered_number(&world, leaver);
    apply_change("LEAVE", leaver_number);
    until_ms = sim_now_ms(sim) + UP_MS;
    while (layout_at(0)->current == NULL ||
           ring_list_owns(&layout_at(0)->current[slot], leaver_number) ||
           (has_new_set && is_in_set(layout_at(0)->sets, slot, leaver))) {
        cr_assert(sim_now_ms(sim) < until_ms);
        (void)sim_run_for(sim, 1);
    }
    for (holder = 3;
         holder == leaver || !is_in_set(layout_at(0)->sets, slot, holder);)
        holder--;
    while (full == leaver || !is_in_set(layout_at(0)->sets, slot, full))
        full++;
    holder_number = ordered_number(&world, holder);
    restart_on_full_disk(full);
    cr_assert(is_in_set(layout_at(holder)->sets, slot, leaver) != has_new_set);
    if (!has_new_set) SAYS(sim, holder, "SET k new", "+OK\r\n");

    sim_crash(sim, leaver, false);
    (void)sim_run_for(sim, 8000);
    cr_assert(try_remove(holder, leaver_number)[0] != '-');
    (void)sim_run_for(sim, 2000);
    cr_assert(layout_is_removed(layout_at(full), leaver_number));
    sim_crash(sim, holder, false);
    (void)sim_run_for(sim, 8000);
    reply = try_remove(full, holder_number);
    cr_assert(strstr(reply, "only copies") != NULL, "%s", reply);

    sim_disk(sim, full)->room_bytes = 0;
    sim_start(sim, holder);
    SAYS_SOON(sim, full, "GET k",
              has_new_set ? "$3\r\nold\r\n" : "$3\r\nnew\r\n");
    sim_free(sim);
}

CASE(ordered_log, a_removed_member_of_a_set_counts_as_down)
{
    lose_leaver_and_holder(false);
}

CASE(ordered_log, a_removed_member_of_the_set_before_counts_as_down)
{
    lose_leaver_and_holder(true);
}

/* During a join, sets have four voters, and elect with three. */
CASE(ordered_log, jobs_names_a_full_member_that_an_election_needs)
{
    struct sim *sim = start_of(4, 3, LOG_SYNC_EVERYSEC);
    uint32_t lost = ordered_number(&world, 2), named = 0;
    char text[64];

    cr_assert(fill(0, 1000) == 1000);
    SAYS(sim, 0, "CONFIG SET transfer-rate 1kb", "+OK\r\n");
    sim_start(sim, 3);
    (void)sim_run_for(sim, 5000);
    restart_on_full_disk(3);
    for (uint32_t node = 0; node < 3; node++)
        sim_crash(sim, node, false);
    sim_start(sim, 0);
    sim_start(sim, 1);
    (void)sim_run_for(sim, 8000);
    apply_change("REMOVE", lost);
    (void)sim_run_for(sim, 3000);
    (void)snprintf(text, sizeof(text), "node %u, which a quorum needs",
                   ordered_number(&world, 3));
    for (uint32_t node = 0; node < 4; node++)
        named += strstr(sim_call(sim, node, "KULA.JOBS"), text) != NULL;
    cr_assert(eq(u32, named, 1));
    sim_free(sim);
}

static int
fail_write(void *self, uint64_t id, char *memory, uint64_t at,
           const struct bytes *head, const struct bytes *body)
{
    (void)self, (void)id, (void)memory, (void)at, (void)head, (void)body;
    return EIO;
}

CASE(ordered_log, a_write_that_the_others_have_committed_is_no_error)
{
    struct sim *sim = start(3, LOG_SYNC_ALWAYS);
    uint32_t primary = leader(), follower = (primary + 1) % 3;

    log_set_writer(sim_log(sim, follower), fail_write, NULL);
    SAYS(sim, follower, "INCR n", ":1\r\n");
    cr_assert(log_failed_at(sim_log(sim, follower)) != LOG_NO_FAILURE);
    sim_crash(sim, follower, false);
    sim_start(sim, follower);
    end();
}

static void
damage_and_wait(uint32_t node,
                bool (*damage)(struct store *, const struct store_key *))
{
    struct store *store = sim_store(world.sim, node);
    const struct store_key key = store_key(store, 0, BYTES_LIT("k"));

    SAYS(world.sim, node, "SET k value", "+OK\r\n");
    (void)sim_run_for(world.sim, 100);
    store_lock(store, key.slot);
    cr_assert(damage(store, &key));
    store_unlock(store, key.slot);
    for (uint32_t s = 0; s < 60 && status_at(node)->damaged == 0; s++)
        (void)sim_run_for(world.sim, 1000);
    cr_assert(status_at(node)->damaged == 1);
    /* The oracle still refuses any other damage. */
    sim_node(world.sim, node)->ring->sets->status.damaged--;
    settle();
    for (uint32_t i = 0; i < world.nodes; i++)
        SAYS(world.sim, i, "GET k", "$5\r\nvalue\r\n");
}

CASE(ordered_log, the_scrub_repairs_a_primary_and_a_follower)
{
    uint32_t primary;

    (void)start(3, LOG_SYNC_NO);
    primary = leader();
    damage_and_wait(primary, store_damage_drop);
    damage_and_wait((primary + 1) % 3, store_damage_flip);
    end();
}

/* The digest follows, so only a comparison with other copies can tell. */
static void
remove_unnoticed(uint32_t node, const char *name)
{
    struct store *store = sim_store(world.sim, node);
    const struct store_key key = store_key(store, 0, bytes_str(name));

    store_lock(store, key.slot);
    overwrite_remove(store, key.slot, key.hash);
    store_unlock(store, key.slot);
}

/* Return the copies found wrong, and hide them from the final oracle. */
static uint64_t
take_diverged(void)
{
    uint64_t count = 0;

    (void)sim_run_for(world.sim, ROUNDS_MS);
    for (uint32_t i = 0; i < world.nodes; i++) {
        struct sets_status *status;

        if (!sim_is_up(world.sim, i)) continue;
        status = &sim_sets(world.sim, i)->status;
        count += status->diverged;
        status->diverged = status->damaged = 0;
    }
    return count;
}

CASE(ordered_log, anti_entropy_repairs_the_copy_that_is_outvoted)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader(), follower = (primary + 1) % 3;
    uint64_t rounds = status_at(follower)->rounds;

    SAYS(sim, primary, "MSET a 1 b 2", "+OK\r\n");
    cr_assert(take_diverged() == 0);
    cr_assert(status_at(follower)->rounds > rounds);
    for (uint32_t i = 0; i < world.nodes; i++)
        cr_assert(status_at(i)->repair.slots_differing == 0);
    remove_unnoticed(follower, "a");
    cr_assert(take_diverged() == 1);
    cr_assert(status_at(primary)->repair.keys_sent == 1);
    cr_assert(status_at(follower)->repair.keys_received == 1);
    cr_assert(status_at(follower)->repair.slots_differing == 1);
    remove_unnoticed(primary, "b");
    cr_assert(take_diverged() == 1);
    for (uint32_t i = 0; i < world.nodes; i++)
        SAYS(sim, i, "EXISTS a b", ":2\r\n");
    end();
}

CASE(ordered_log, anti_entropy_waits_for_the_deciding_vote)
{
    struct sim *sim = start(3, LOG_SYNC_NO);
    uint32_t primary = leader(), absent = (primary + 1) % 3;

    SAYS(sim, primary, "SET k v", "+OK\r\n");
    (void)sim_run_for(sim, 100);
    sim_crash(sim, absent, false);
    remove_unnoticed(primary, "k");
    cr_assert(take_diverged() == 0);
    sim_start(sim, absent);
    settle();
    cr_assert(take_diverged() == 1);
    for (uint32_t i = 0; i < world.nodes; i++)
        SAYS(sim, i, "GET k", "$1\r\nv\r\n");
    end();
}

/* One member misses the seals, and the others restart before they have begun
 * all new sets. Those then wait for it on forks. It needs a repair in the old
 * sets, and so must first deliver its keys to their primaries. */
CASE(ordered_log, a_join_survives_a_crash_of_all_nodes_and_a_late_return)
{
    enum { LATE = 2, JOINER = 5 };
    struct sim *sim = start_of(6, 5, LOG_SYNC_NO);
    uint64_t epoch = status_at(0)->epoch;

    cr_assert(fill(0, 100) == 100);
    sim_start(sim, JOINER);
    while (status_at(0)->epoch == epoch)
        (void)sim_run_for(sim, 1);
    sim_crash(sim, LATE, false);
    (void)sim_run_for(sim, 10);
    for (uint32_t node = 0; node < world.nodes; node++) {
        if (node != LATE) sim_crash(sim, node, false);
    }
    for (uint32_t node = 0; node < world.nodes; node++) {
        if (node != LATE) sim_start(sim, node);
    }
    (void)sim_run_for(sim, 8000);
    sim_start(sim, LATE);
    settle();
    SAYS(sim, LATE, "DBSIZE", ":100\r\n");
    end();
}

/* Return a set that the node is still to start, if it has started another. */
static const struct ring_set *
find_unstarted(uint32_t node)
{
    const struct generation *present = &sim_sets(world.sim, node)->present;
    const struct ring_set *unstarted = NULL;
    bool has_started = false;

    for (uint32_t i = 0; i < present->own_count; i++) {
        if (present->views[present->own[i]].local != NULL)
            has_started = true;
        else
            unstarted = &present->table->sets[present->own[i]];
    }
    return has_started ? unstarted : NULL;
}

/* Its log names the new generation, but shows that it never ran this set. So it
 * needs no word from the absent owner. */
CASE(ordered_log, a_node_that_is_killed_in_a_handover_votes_at_once)
{
    enum { KILLED = 0, JOINER = 4 };
    struct sim *sim = start_of(5, 4, LOG_SYNC_ALWAYS);
    const struct ring_set *set;
    uint32_t absent = 1;

    set_keys(sim, 0, 100, "v");
    sim_start(sim, JOINER);
    for (int ms = 0; (set = find_unstarted(KILLED)) == NULL; ms++) {
        cr_assert(ms < 20000);
        (void)sim_run_for(sim, 1);
    }
    while (ring_set_member_index(set, ordered_number(&world, absent)) < 0)
        absent++;
    sim_crash(sim, KILLED, false);
    sim_crash(sim, absent, false);
    sim_start(sim, KILLED);
    (void)sim_run_for(sim, 8000);
    cr_assert(eq(u32, status_at(KILLED)->doubted, 0));
    SAYS(sim, KILLED, "KULA.QUORUM MODE strict", "+OK\r\n");
    set_keys(sim, KILLED, 100, "w");
    sim_start(sim, absent);
    end();
}

/* Give the node a generation with its present members, but another epoch. */
static void
follow_epoch(uint32_t node, uint64_t epoch, bool is_handover)
{
    struct sets *sets = sim_sets(world.sim, node);
    const struct cmd_env *env = sim_node(world.sim, node)->workers[0].env;
    struct sets_layout next = {
        .self = sets->self,
        .table = ring_sets_copy(sets->present.table),
        .before = is_handover ? ring_sets_copy(sets->present.table) : NULL};

    next.table->epoch = epoch;
    for (uint32_t i = 0; i < next.table->count; i++)
        next.table->sets[i].id = epoch << RING_SET_INDEX_BITS | i;
    sets_follow(sets, &next, (struct sets_time){env->now_ms, env->wall_ms});
}

/* The node has begun no set of the abandoned generation. It begins the earlier
 * set afresh, without its promises, so it must not vote as a new member. */
CASE(ordered_log, a_forced_return_doubts_the_sets_that_have_run)
{
    struct sim *sim = start(3, LOG_SYNC_ALWAYS);
    const struct generation *present = &sim_sets(sim, 2)->present;
    uint64_t epoch = present->table->epoch;

    follow_epoch(2, epoch + 1, true);
    cr_assert(present->views[0].local == NULL);
    follow_epoch(2, epoch, false);
    cr_assert(rset_info(present->views[0].local->log).may_have_lost);
    sim_free(sim);
}

enum restart { NO_RESTART, KILLED, POWER_LOST };

/* Return true if a node that restarts doubts the next generation. It can catch
 * up only between the two restarts. */
static bool
doubts_next_generation(bool is_copy, enum restart first, bool has_caught_up,
                       enum restart second)
{
    struct sim *sim = start(3, LOG_SYNC_EVERYSEC);
    const struct generation *present;
    bool is_doubted;

    if (!has_caught_up) sim_partition(sim, 4, 3);
    sim_crash(sim, 2, first == POWER_LOST);
    sim_start_slowly(sim, 2, 10);
    if (is_copy) sim->nodes[2].log.sets->copied_below = UINT64_MAX;
    (void)sim_run_for(sim, 8000);
    if (second != NO_RESTART) {
        sim_partition(sim, 4, 3);
        sim_crash(sim, 2, second == POWER_LOST);
        sim_start(sim, 2);
        (void)sim_run_for(sim, 8000);
    }
    present = &sim_sets(sim, 2)->present;
    follow_epoch(2, present->table->epoch + 1, false);
    is_doubted = rset_info(present->views[0].local->log).may_have_lost;
    sim_free(sim);
    return is_doubted;
}

/* It may have voted there after its files were copied. */
CASE(ordered_log, a_restored_node_doubts_a_newer_generation_until_it_catches_up)
{
    for (enum restart first = KILLED; first <= POWER_LOST; first++) {
        for (enum restart second = NO_RESTART; second <= POWER_LOST; second++) {
            cr_expect(doubts_next_generation(true, first, false, second),
                      "restarts: %u, %u", first, second);
            cr_assert(not(doubts_next_generation(true, first, true, second)));
            cr_assert(not(doubts_next_generation(false, first, false, second)));
        }
    }
}

/* The node restarts with a layout that has abandoned its log's generation. */
CASE(ordered_log, a_restart_remembers_that_an_abandoned_generation_has_run)
{
    struct sim *sim = start(3, LOG_SYNC_ALWAYS);
    uint64_t abandoned = status_at(2)->epoch + 5;

    follow_epoch(2, abandoned, false);
    (void)sim_run_for(sim, 100);
    sim_crash(sim, 2, false);
    sim_start(sim, 2);
    settle();
    cr_assert(recovered_may_have_run(sim_sets(sim, 2), abandoned));
    end();
}

/* The primary's seal needs either follower. One has lost power, and counts
 * again only with the word of the other. */
CASE(ordered_log, jobs_names_a_full_member_whose_word_a_restarted_one_needs)
{
    struct sim *sim = start_of(4, 4, LOG_SYNC_EVERYSEC);
    uint32_t named = 0;
    char text[96];

    set_keys(sim, 0, 100, "v");
    restart_on_full_disk(3);
    cr_assert(sim_call(sim, 0, "KULA.TOPOLOGY APPLY WEIGHT 1 0.5")[0] != '-');
    sim_crash(sim, 2, true);
    (void)sim_run_for(sim, 1000);
    sim_start(sim, 2);
    (void)sim_run_for(sim, 15000);
    (void)snprintf(text, sizeof(text),
                   "node %u, which a quorum needs. Its commit log refuses",
                   ordered_number(&world, 3));
    for (uint32_t node = 0; node < 4; node++)
        named += strstr(sim_call(sim, node, "KULA.JOBS"), text) != NULL;
    cr_assert(eq(u32, named, 1));
    sim_disk(sim, 3)->room_bytes = 0;
    end();
}
