/*
 * One queue is evicted at a bad moment. No write may fail needlessly, and no
 * job may be popped twice.
 */
#include "sim/story.h"

#include "repair/range.h"
#include "replica/merge.h"
#include "sim/inside.h"

#include <stdio.h>

/* ---- writes that are evicted before they are replicated ---- */

static struct store_key
queue_key(struct sim *sim)
{
    return store_key(sim_store(sim, 0), 0, BYTES_LIT("q"));
}

/* No other owner is told, as when EVICT is late or goes to other owners. */
static void
evict_queue(struct sim *sim, uint32_t node)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = queue_key(sim);

    cr_assert(store_evict(store, key.slot, key.hash, store_newest(store, &key),
                          sim_wall_ms(sim, node)));
}

static void
write_and_evict(struct sim *sim, uint32_t node, const char *line)
{
    sim_say(sim, node, 1, line);
    (void)sim_run_for(sim, 20);
    evict_queue(sim, node);
}

/* The other owners refuse the write, as they do when the owner list changes.
 * They offer their older version when the primary renews its tenure. */
static void
survives_renewal(uint64_t seed, const char *before, const char *line,
                 const char *reply)
{
    struct sim *sim = ring_of(&STRICT, 3, seed);
    uint32_t slot = queue_key(sim).slot, owners[3], i;
    struct replica *primary;
    struct stamp later;

    owners_of(sim, 3, "q", owners);
    primary = sim_replica(sim, owners[0]);
    SAYS(sim, owners[0], "RPUSH q a b c", ":3\r\n");
    SAYS(sim, owners[0], before, "+OK\r\n");
    (void)sim_run_for(sim, 100);
    later = stamp_next(STAMP_NEVER, sim_wall_ms(sim, 0), primary->self);
    for (i = 1; i < 3; i++) {
        cr_assert(replica_promise(sim_replica(sim, owners[i]), slot, later,
                                  primary->self));
        sim_cut(sim, owners[i], owners[0], true);
    }
    write_and_evict(sim, owners[0], line);
    sim_heal(sim);
    cr_assert_str_eq(sim_hear(sim, owners[0], 1, 1), reply);
    is_equal(sim, 3);
    SAYS(sim, 0, "LPOP q", "$-1\r\n");
    sim_free(sim);
}

CASE(ring_evict, a_renewed_tenure_does_not_fetch_an_evicted_key)
{
    uint64_t seed;

    for (seed = 1; seed <= 8; seed++) /* anti-entropy may be quicker */
        survives_renewal(seed, "LTRIM q 0 1", "LPOP q\r\n", "$1\r\na\r\n");
}

CASE(ring_evict, an_older_tombstone_does_not_fail_an_evicted_write)
{
    survives_renewal(911, "LTRIM q 1 0", "RPUSH q d\r\n", ":1\r\n");
}

/* The other owners lack the list, and say so when the tenure has ended. */
CASE(ring_evict, an_evicted_write_without_a_base_waits_for_the_tenure)
{
    struct sim *sim = ring_of(&STRICT, 3, 912);
    uint32_t owners[3], i;

    owners_of(sim, 3, "q", owners);
    SAYS(sim, owners[0], "RPUSH q a b c", ":3\r\n");
    (void)sim_run_for(sim, 300);
    for (i = 1; i < 3; i++) {
        evict_queue(sim, owners[i]);
        sim_cut(sim, owners[i], owners[0], true);
    }
    write_and_evict(sim, owners[0], "LPOP q\r\n");
    replica_lose(sim_replica(sim, owners[0]), queue_key(sim).slot, STAMP_NEVER);
    sim_heal(sim);
    cr_assert_str_eq(sim_hear(sim, owners[0], 1, 1), "$1\r\na\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* The second owner pops a job and evicts the queue, but is not heard until the
 * restarted first owner has taken the tenure. Return the reply to its LPOP. */
static const char *
pop_evict_and_lose_tenure(struct sim *sim, bool is_popped_meanwhile)
{
    uint32_t slot = queue_key(sim).slot, owners[3], first, second, i;

    owners_of(sim, 3, "q", owners);
    first = owners[0];
    second = owners[1];
    sim_set_setting(sim, SETTING_QUORUM_TIMEOUT_MS, "30000");
    sim_crash(sim, first, false);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, second, "RPUSH q a b c", ":3\r\n");
    sim_start(sim, first);
    for (i = 0; !replica_is_settled(sim_replica(sim, first), slot); i++) {
        cr_assert(i < UP_MS);
        (void)sim_run_for(sim, 1);
    }
    sim_cut(sim, second, first, true);
    sim_cut(sim, second, owners[2], true);
    write_and_evict(sim, second, "LPOP q\r\n");
    for (i = 0; sim_replica(sim, first)->slots[slot].tenure != TENURE_HELD;
         i++) {
        cr_assert(i < UP_MS);
        (void)sim_run_for(sim, 1);
    }
    if (is_popped_meanwhile) SAYS(sim, first, "LPOP q", "$1\r\na\r\n");
    sim_heal(sim);
    return sim_hear(sim, second, 1, 1);
}

CASE(ring_evict, an_evicted_write_is_handed_over_to_the_next_primary)
{
    struct sim *sim = ring_of(&STRICT, 3, 910);
    uint32_t i;

    cr_assert_str_eq(pop_evict_and_lose_tenure(sim, false), "$1\r\na\r\n");
    for (i = 0; i < 3; i++)
        SAYS(sim, i, "LPOP q", "$-1\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

CASE(ring_evict, an_evicted_write_fails_if_the_next_primary_has_passed_it)
{
    struct sim *sim = ring_of(&STRICT, 3, 910);

    cr_assert(strstr(pop_evict_and_lose_tenure(sim, true), "-UNCERTAIN") !=
              NULL);
    SAYS(sim, 0, "LPOP q", "$1\r\nb\r\n");
    is_equal(sim, 3);
    sim_free(sim);
}

/* ---- older versions of an evicted queue ---- */

/* The job "a" has been popped on every owner. */
struct popped {
    struct sim *sim;
    struct store_key key;
    uint32_t first, second, third; /* the owners */
    struct buf tombstone;          /* RANGE records: from before the queue */
    struct buf old;                /* RANGE records: the queue with "a" */
};

#define RUN_UNTIL(sim, condition)                                              \
    for (int64_t end_ms = sim_now_ms(sim) + UP_MS; !(condition);               \
         (void)sim_run_for(sim, 1))                                            \
    cr_assert(sim_now_ms(sim) < end_ms)

static void
save_record(struct popped *popped, struct buf *out)
{
    cr_assert(range_put_record(sim_replica(popped->sim, popped->first),
                               popped->key.slot, popped->key.hash,
                               sim_wall_ms(popped->sim, 0), out));
}

/* Anti-entropy would hide what these stories look for, so it is off. */
static struct popped
popped_on(uint32_t nodes)
{
    static struct sim_ring ring;
    struct popped popped = {0};
    uint32_t owners[3];
    struct sim *sim;

    ring = STRICT;
    ring.repair_ms = 100 * QUIET_MS;
    popped.sim = sim = ring_of(&ring, nodes, 914);
    popped.key = queue_key(sim);
    owners_of(sim, nodes, "q", owners);
    popped.first = owners[0];
    popped.second = owners[1];
    popped.third = owners[2];
    SAYS(sim, popped.first, "SET q deleted", "+OK\r\n");
    SAYS(sim, popped.first, "DEL q", ":1\r\n");
    save_record(&popped, &popped.tombstone);
    SAYS(sim, popped.first, "RPUSH q a b c", ":3\r\n");
    (void)sim_run_for(sim, 3000);
    save_record(&popped, &popped.old);
    SAYS(sim, popped.first, "LPOP q", "$1\r\na\r\n");
    (void)sim_run_for(sim, 100);
    return popped;
}

static void
popped_free(struct popped *popped)
{
    buf_deinit(&popped->tombstone);
    buf_deinit(&popped->old);
    sim_free(popped->sim);
}

static struct slot_state *
state_on(struct popped *popped, uint32_t node)
{
    return &sim_replica(popped->sim, node)->slots[popped->key.slot];
}

static uint64_t
evicted_on(struct popped *popped, uint32_t node)
{
    return store_evicted(sim_store(popped->sim, node), popped->key.slot).bits;
}

static bool
has_queue(struct popped *popped, uint32_t node)
{
    return store_version(sim_store(popped->sim, node), &popped->key) != 0;
}

/* The node knows of neither the queue nor its eviction. */
static void
forget_queue(struct popped *popped, uint32_t node)
{
    struct store *store = sim_store(popped->sim, node);

    cr_assert(store_drop_version(store, popped->key.slot, popped->key.hash,
                                 store_newest(store, &popped->key),
                                 sim_wall_ms(popped->sim, node)));
}

/* A comparison with a node that is not the primary brings the records. */
static void
offer(struct popped *popped, uint32_t node, const struct buf *records)
{
    uint32_t former_owner = RING_NUMBERS - 1;
    uint64_t stored = 0;
    bool is_full = false;

    cr_assert(range_take_records(
        sim_replica(popped->sim, node), former_owner, popped->key.slot,
        buf_bytes(records), sim_wall_ms(popped->sim, node), &is_full, &stored));
}

/* The node has missed both the pop and the eviction. */
static void
keep_old(struct popped *popped, uint32_t node)
{
    if (has_queue(popped, node)) forget_queue(popped, node);
    offer(popped, node, &popped->old);
    cr_assert(has_queue(popped, node));
}

static void
second_takes_over(struct popped *popped)
{
    RUN_UNTIL(popped->sim,
              state_on(popped, popped->second)->tenure == TENURE_HELD);
}

static void
stays_evicted(struct popped *popped)
{
    SAYS(popped->sim, popped->second, "LPOP q", "$-1\r\n");
    popped_free(popped);
}

static void
slow_links(struct sim *sim)
{
    uint32_t from, to;

    for (from = 0; from < 3; from++) {
        for (to = 0; to < 3; to++) {
            if (from != to) sim_slow(sim, from, to, 5);
        }
    }
}

static struct popped
missed_by_third(void)
{
    struct popped popped = popped_on(3);

    evict_queue(popped.sim, popped.first);
    evict_queue(popped.sim, popped.second);
    keep_old(&popped, popped.third);
    return popped;
}

CASE(ring_evict, a_new_primary_refuses_what_it_has_evicted)
{
    struct popped popped = missed_by_third();

    sim_crash(popped.sim, popped.first, false);
    second_takes_over(&popped);
    stays_evicted(&popped);
}

CASE(ring_evict, a_secondary_refuses_what_it_has_evicted)
{
    struct popped popped = missed_by_third();

    offer(&popped, popped.second, &popped.old);
    sim_crash(popped.sim, popped.first, false);
    second_takes_over(&popped);
    stays_evicted(&popped);
}

/* Hints and read repairs are merged like this. */
CASE(ring_evict, a_secondary_refuses_an_evicted_version_outside_comparisons)
{
    struct popped popped = missed_by_third();
    struct wire_reader reader = wire_reader(buf_bytes(&popped.old));
    struct stamp tenure = {wire_u64(&reader)};
    struct record record;

    cr_assert(record_read(&reader, &record));
    (void)replica_merge(sim_replica(popped.sim, popped.second), &popped.key,
                        &record, tenure, sim_wall_ms(popped.sim, 0), NULL);
    sim_crash(popped.sim, popped.first, false);
    second_takes_over(&popped);
    stays_evicted(&popped);
}

CASE(ring_evict, an_older_tombstone_does_not_let_an_evicted_key_in)
{
    struct popped popped = missed_by_third();

    offer(&popped, popped.first, &popped.tombstone);
    offer(&popped, popped.second, &popped.tombstone);
    offer(&popped, popped.first, &popped.old);
    SAYS(popped.sim, popped.first, "LLEN q", ":0\r\n");
    stays_evicted(&popped);
}

/* The next primary has the old version, and its promiser only the tombstone. */
static struct popped
elected_against_tombstone(void)
{
    struct popped popped = popped_on(3);

    evict_queue(popped.sim, popped.third);
    offer(&popped, popped.third, &popped.tombstone);
    keep_old(&popped, popped.second);
    slow_links(popped.sim);
    sim_crash(popped.sim, popped.first, false);
    return popped;
}

CASE(ring_evict, an_older_tombstone_does_not_hide_an_eviction_in_a_comparison)
{
    struct popped popped = elected_against_tombstone();

    second_takes_over(&popped);
    stays_evicted(&popped);
}

CASE(ring_evict, an_older_tombstone_does_not_hide_an_eviction_in_a_fetch)
{
    struct popped popped = elected_against_tombstone();

    RUN_UNTIL(popped.sim,
              state_on(&popped, popped.second)->tenure == TENURE_OPEN);
    stays_evicted(&popped);
}

/* No owner has the queue, but the second has not heard of its eviction. */
static struct popped
unknown_to_second(void)
{
    struct popped popped = popped_on(3);

    evict_queue(popped.sim, popped.first);
    evict_queue(popped.sim, popped.third);
    forget_queue(&popped, popped.second);
    return popped;
}

CASE(ring_evict, an_election_passes_evicted_through_on)
{
    struct popped popped = unknown_to_second();

    sim_crash(popped.sim, popped.first, false);
    second_takes_over(&popped);
    offer(&popped, popped.second, &popped.old);
    stays_evicted(&popped);
}

/* The slot is large enough to be compared in pieces, which are all equal. */
CASE(ring_evict, a_large_slot_passes_evicted_through_on)
{
    struct popped popped = unknown_to_second();
    char line[40];
    uint32_t i;

    for (i = 0; i < 3 * RANGE_ENTRIES; i++) {
        (void)snprintf(line, sizeof(line), "SET {q}%u value", i);
        SAYS(popped.sim, popped.first, line, "+OK\r\n");
    }
    (void)sim_run_for(popped.sim, 100);
    sim_crash(popped.sim, popped.first, false);
    second_takes_over(&popped);
    offer(&popped, popped.second, &popped.old);
    stays_evicted(&popped);
}

/* Loans use the same handover. */
CASE(ring_evict, a_given_tenure_passes_evicted_through_on)
{
    struct popped popped = unknown_to_second();

    sim_say(popped.sim, popped.first, 0, "SHUTDOWN\r\n");
    second_takes_over(&popped);
    offer(&popped, popped.second, &popped.old);
    stays_evicted(&popped);
}

/* Run until the second owner learns evicted-through, and return that time.
 * Offer it the old version at offer_ms, unless that is 0. */
static int64_t
offer_while_compared(struct popped *popped, int64_t offer_ms)
{
    slow_links(popped->sim);
    RUN_UNTIL(popped->sim, evicted_on(popped, popped->second) != 0 ||
                               sim_now_ms(popped->sim) == offer_ms);
    if (offer_ms != 0) {
        offer(popped, popped->second, &popped->old);
        cr_assert(has_queue(popped, popped->second));
    }
    return sim_now_ms(popped->sim);
}

static int64_t
offer_during_election(int64_t offer_ms)
{
    struct popped popped = unknown_to_second();
    int64_t learned_ms;

    sim_crash(popped.sim, popped.first, false);
    learned_ms = offer_while_compared(&popped, offer_ms);
    second_takes_over(&popped);
    stays_evicted(&popped);
    return learned_ms;
}

/* The first run finds the time when the entries have just been listed. */
CASE(ring_evict, an_old_version_does_not_slip_into_an_open_tenure)
{
    (void)offer_during_election(offer_during_election(0) - 1);
}

static int64_t
offer_during_restart(int64_t offer_ms)
{
    struct popped popped = unknown_to_second();
    int64_t learned_ms;

    sim_crash(popped.sim, popped.second, false);
    sim_start(popped.sim, popped.second);
    RUN_UNTIL(popped.sim,
              replica_map(sim_replica(popped.sim, popped.second)) != NULL);
    learned_ms = offer_while_compared(&popped, offer_ms);
    RUN_UNTIL(popped.sim, state_on(&popped, popped.second)->is_settled);
    cr_assert(not(has_queue(&popped, popped.second)));
    popped_free(&popped);
    return learned_ms;
}

CASE(ring_evict, an_old_version_does_not_slip_into_a_settling_copy)
{
    (void)offer_during_restart(offer_during_restart(0) - 1);
}

/* The first owner leaves while the second is paused. The new owner settles by
 * comparing with the first and third. */
CASE(ring_evict, a_former_owner_reports_only_its_own_evictions)
{
    struct popped popped = popped_on(4);
    struct sim *sim = popped.sim;
    uint32_t gainer =
        0 + 1 + 2 + 3 - popped.first - popped.second - popped.third;
    uint64_t evicted;
    char line[64];

    (void)snprintf(line, sizeof(line),
                   "KULA.TOPOLOGY APPLY LEAVE node%u:6379\r\n", popped.first);
    sim_say(sim, popped.second, 0, line);
    RUN_UNTIL(sim, state_on(&popped, popped.first)->is_kept);
    evict_queue(sim, popped.first);
    evict_queue(sim, popped.second);
    sim_pause(sim, popped.second, sim_now_ms(sim) + 5000);
    keep_old(&popped, popped.third);
    keep_old(&popped, gainer);
    evicted = evicted_on(&popped, popped.first);
    store_raise_evicted(sim_store(sim, popped.third), popped.key.slot,
                        stamp_next(STAMP_NEVER, sim_wall_ms(sim, 0), 1));
    RUN_UNTIL(sim, state_on(&popped, gainer)->is_settled);
    cr_expect(not(has_queue(&popped, gainer)));
    cr_expect(eq(u64, evicted_on(&popped, popped.first), evicted));
    popped_free(&popped);
}

/* The second owner wrote a key and evicted a newer one. The first hears only of
 * the eviction before it takes the tenure back. */
CASE(ring_evict, a_returning_primary_gets_the_writes_that_it_missed)
{
    struct popped popped = popped_on(3);
    struct sim *sim = popped.sim;
    struct store_key missed =
        store_key(sim_store(sim, 0), 0, BYTES_LIT("{q}missed"));
    struct store *store;

    sim_crash(sim, popped.first, false);
    second_takes_over(&popped);
    SAYS(sim, popped.second, "SET {q}missed value", "+OK\r\n");
    SAYS(sim, popped.second, "LPOP q", "$1\r\nb\r\n");
    sim_start(sim, popped.first);
    slow_links(sim);
    RUN_UNTIL(sim, state_on(&popped, popped.first)->is_settled);
    RUN_UNTIL(sim, state_on(&popped, popped.second)->tenure == TENURE_NONE);
    evict_queue(sim, popped.first);
    evict_queue(sim, popped.second);
    store = sim_store(sim, popped.first);
    cr_assert(store_drop_version(store, missed.slot, missed.hash,
                                 store_newest(store, &missed),
                                 sim_wall_ms(sim, 0)));
    RUN_UNTIL(sim, state_on(&popped, popped.first)->tenure == TENURE_HELD);
    SAYS(sim, popped.first, "GET {q}missed", "$5\r\nvalue\r\n");
    stays_evicted(&popped);
}
