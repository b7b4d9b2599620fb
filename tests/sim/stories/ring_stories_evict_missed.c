/*
 * A node misses writes while the ring evicts a few keys. The keys that were not
 * evicted must survive its return.
 */
#include "sim/stories/story.h"

#include "cluster/replication/host/sets.h"
#include "sim/inside.h"
#include "support/scaled.h"

enum { KEYS = 12000, BATCH = 200, EVICT_BYTES = 400, AWAY = 0 };
enum { TAGS = 12 }; /* so that slots are compared in several steps */

static void
write_and_evict(struct sim *sim, uint32_t nodes, enum store_policy policy,
                uint32_t first, uint32_t count)
{
    uint32_t at, i;

    for (at = first; at < first + count; at += BATCH) {
        struct buf out = {0};

        for (i = at; i < at + BATCH; i++)
            buf_must_printf(&out, "SET {%u}:%u value\r\n", i % TAGS, i);
        buf_must_add(&out, "", 1);
        sim_say(sim, 2, 0, out.data);
        buf_deinit(&out);
        (void)sim_hear(sim, 2, 0, BATCH); /* some fail as the link breaks */
        for (i = 0; i < nodes; i++) {
            if (!sim_is_up(sim, i) || sim_is_cut(sim, i, 2)) continue;
            store_limit(sim_store(sim, i), 0, policy);
            (void)store_evict_bytes(sim_store(sim, i), EVICT_BYTES, NULL, NULL,
                                    sim_wall_ms(sim, i));
        }
    }
}

static uint32_t
keys_on(struct sim *sim, uint32_t node)
{
    uint32_t count = 0, slot;

    for (slot = 0; slot < store_slot_count(sim_store(sim, node)); slot++)
        count += store_slot_entries(sim_store(sim, node), slot);
    return count;
}

enum absence { PARTITION, RESTART, ONE_LINK };
enum sequel { NOTHING, OTHER_CRASHES, OTHER_RESTARTED, LOAD_GOES_ON };

static void
keeps_keys(enum store_policy policy, enum absence absence, enum sequel sequel)
{
    uint64_t seed;

    for (seed = 1; seed <= (is_full_run() ? 6 : 2); seed++) {
        struct sim *sim = absence == RESTART
                              ? ring_with_logs(&SLOPPY, 3, seed, &QUICK)
                              : ring_of(&SLOPPY, 3, seed);
        uint32_t before, after;

        write_and_evict(sim, 3, policy, 0, KEYS / 10);
        if (absence == RESTART)
            sim_crash(sim, AWAY, false);
        else if (absence == ONE_LINK)
            sim_partition(sim, 1u << AWAY, 1u << 1);
        else
            sim_partition(sim, 1u << AWAY, 7 & ~(1u << AWAY));
        (void)sim_run_for(sim, (int64_t)(seed % 3) * 1500);
        write_and_evict(sim, 3, policy, KEYS / 10, KEYS);
        sim_reset_between(sim, 0, 1);
        sim_reset_between(sim, 0, 2);
        before = keys_on(sim, 2);
        if (sequel == OTHER_CRASHES || sequel == OTHER_RESTARTED)
            sim_crash(sim, 1, false);
        if (sequel == OTHER_RESTARTED) {
            (void)sim_run_for(sim, 5000);
            sim_start(sim, 1);
            (void)sim_run_for(sim, 15000);
        }
        if (absence == RESTART) sim_start(sim, AWAY);
        sim_heal(sim);
        if (sequel == LOAD_GOES_ON) {
            int64_t end_ms = sim_now_ms(sim) + 5000;
            uint32_t at = 2 * KEYS, i;

            for (; sim_now_ms(sim) < end_ms; at += BATCH) {
                write_and_evict(sim, 3, policy, at, BATCH);
                (void)sim_run_for(sim, 50);
            }
            before += (at - 2 * KEYS) * 3 / 4; /* less than 25% are evicted */
            for (i = 0; i < 3; i++)
                cr_expect(sets_status(sim_sets(sim, i))->unsettled == 0);
        }
        (void)sim_run_for(sim, 15000);
        after = keys_on(sim, 2);
        cr_expect(ge(u32, after, before * 95 / 100));
        cr_expect(ge(u32, keys_on(sim, AWAY), before * 95 / 100));
        sim_free(sim);
    }
}

CASE(ring_missed, a_healed_partition_loses_no_keys)
{
    keeps_keys(POLICY_ALLKEYS_RANDOM, PARTITION, NOTHING);
    keeps_keys(POLICY_ALLKEYS_LRU, PARTITION, NOTHING);
}

FULL_CASE(ring_missed, a_crash_as_a_partition_heals_loses_no_keys)
{
    keeps_keys(POLICY_ALLKEYS_RANDOM, PARTITION, OTHER_CRASHES);
    keeps_keys(POLICY_ALLKEYS_LRU, PARTITION, OTHER_CRASHES);
}

FULL_CASE(ring_missed, a_restart_during_a_partition_loses_no_keys)
{
    keeps_keys(POLICY_ALLKEYS_RANDOM, PARTITION, OTHER_RESTARTED);
}

FULL_CASE(ring_missed, a_restart_from_the_log_loses_no_keys)
{
    keeps_keys(POLICY_ALLKEYS_RANDOM, RESTART, NOTHING);
    keeps_keys(POLICY_ALLKEYS_RANDOM, RESTART, OTHER_CRASHES);
}

FULL_CASE(ring_missed, one_broken_link_of_a_partition_loses_no_keys)
{
    keeps_keys(POLICY_ALLKEYS_RANDOM, ONE_LINK, NOTHING);
    keeps_keys(POLICY_ALLKEYS_RANDOM, ONE_LINK, OTHER_CRASHES);
}

FULL_CASE(ring_missed, a_return_under_load_loses_no_keys)
{
    keeps_keys(POLICY_ALLKEYS_RANDOM, PARTITION, LOAD_GOES_ON);
    keeps_keys(POLICY_ALLKEYS_RANDOM, RESTART, LOAD_GOES_ON);
}
