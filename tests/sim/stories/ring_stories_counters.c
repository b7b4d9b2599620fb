/*
 * Stories of counters: what is left of the one before must not come in, and
 * nothing that was added may go.
 */
#include "sim/stories/story.h"

#include <stdio.h>

enum {
    KEYS = 10,
    APART_MS = 30, /* between two of them */
    LIVES_MS = 30 * 1000,
    SKEW_MS = 500, /* clock-skew-max-ms */
};

/* For each of the keys, with its number in the line. */
static void
call_each(struct sim *sim, const char *format, const char *reply)
{
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        char line[64], number[8];
        const char *at = strstr(format, "%u");

        (void)snprintf(number, sizeof(number), "%u", i);
        (void)snprintf(line, sizeof(line), "%.*s%s%s", (int)(at - format),
                       format, number, at + 2);
        SAYS(sim, 0, line, reply);
    }
}

/* An expired value goes a moment sooner at one node than at another. */
CASE(ring_counters, one_begun_anew_after_its_expiry_stays)
{
    struct sim *sim = ring_of(&STRICT, 3, 330);
    int64_t expires_ms[KEYS];
    char line[64];
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "INCRBY n%u 50", i);
        SAYS(sim, 0, line, ":50\r\n");
        expires_ms[i] = sim_wall_ms(sim, 0) + LIVES_MS;
        (void)snprintf(line, sizeof(line), "PEXPIREAT n%u %lld", i,
                       (long long)expires_ms[i]);
        SAYS(sim, 0, line, ":1\r\n");
        (void)sim_run_for(sim, APART_MS);
    }
    for (i = 0; i < KEYS; i++) {
        uint32_t primary;

        (void)sim_run_for(sim,
                          expires_ms[i] + SKEW_MS + 5 - sim_wall_ms(sim, 0));
        (void)snprintf(line, sizeof(line), "n%u", i);
        primary = primary_of(sim, 0, 3, line);
        (void)snprintf(line, sizeof(line), "INCR n%u", i);
        SAYS(sim, 0, line, ":1\r\n");
        (void)snprintf(line, sizeof(line), "GET n%u", i);
        SAYS(sim, (primary + 1) % 3, line, "$1\r\n1\r\n");
    }
    is_equal(sim, 3);
    call_each(sim, "GET n%u", "$1\r\n1\r\n");
    call_each(sim, "TTL n%u", ":-1\r\n");
    sim_free(sim);
}

/* Who comes back gets increments before anybody has compared its slots. */
CASE(ring_counters, an_old_amount_does_not_come_back_with_who_was_away_for_long)
{
    struct sim *sim = ring_of(&STRICT, 3, 331);
    uint32_t i, round;

    for (i = 0; i < 3; i++)
        SAYS(sim, i, "CONFIG SET forget-after 60", "+OK\r\n");
    call_each(sim, "INCRBY n%u 100", ":100\r\n");
    (void)sim_run_for(sim, ROUNDS_MS);
    sim_partition(sim, 4u, 3u);
    (void)sim_run_for(sim, 5000);
    call_each(sim, "DEL n%u", ":1\r\n");
    (void)sim_run_for(sim, 150 * 1000);
    call_each(sim, "INCR n%u", ":1\r\n");
    sim_heal(sim);
    for (round = 2; round <= 50; round++) {
        char reply[32];

        (void)snprintf(reply, sizeof(reply), ":%u\r\n", round);
        call_each(sim, "INCR n%u", reply);
    }
    is_equal(sim, 3);
    call_each(sim, "GET n%u", "$2\r\n50\r\n");
    sim_free(sim);
}

/* On both sides of a cut n is begun anew, each upon another time. */
static void
begin_apart(struct sim *sim, const uint32_t owners[3], int64_t between_ms)
{
    uint32_t one = 1u << owners[0], other = 1u << owners[1] | 1u << owners[2];
    uint32_t i;

    for (i = 0; i < 5; i++) {
        if (((one | other) >> i & 1) == 0) one |= 1u << i;
    }
    sim_partition(sim, one, other);
    (void)sim_run_for(sim, 30 * 1000);
    SAYS_SOON(sim, owners[0], "INCRBY n 1", ":1\r\n");
    (void)sim_run_for(sim, between_ms);
    SAYS_SOON(sim, owners[1], "INCRBY n 10", ":10\r\n");
    (void)sim_run_for(sim, 30 * 1000);
    sim_heal(sim);
    is_equal(sim, 5);
    for (i = 0; i < 5; i++)
        SAYS(sim, i, "GET n", "$2\r\n11\r\n");
    sim_free(sim);
}

CASE(ring_counters, two_that_were_begun_apart_add_up)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 332);
    uint32_t owners[3];

    owners_of(sim, 5, "n", owners);
    SAYS(sim, 0, "INCRBY n 100", ":100\r\n");
    SAYS(sim, 0, "DEL n", ":1\r\n");
    (void)sim_run_for(sim, 60 * 1000); /* forgotten */
    begin_apart(sim, owners, 30 * 1000);
}

CASE(ring_counters, also_where_something_was_evicted)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 334);
    uint32_t owners[3], i;

    owners_of(sim, 5, "n", owners);
    SAYS(sim, 0, "SET {n}x v", "+OK\r\n");
    (void)sim_run_for(sim, 10 * 1000);
    for (i = 0; i < 3; i++) {
        struct store *store = sim_store(sim, owners[i]);
        struct store_key key = store_key(store, 0, BYTES_LIT("{n}x"));

        store_lock(store, key.slot);
        cr_expect(store_evict(store, key.slot, key.hash,
                              store_newest(store, &key),
                              sim_wall_ms(sim, owners[i])));
        store_unlock(store, key.slot);
    }
    begin_apart(sim, owners, 30 * 1000);
}

CASE(ring_counters, also_where_something_else_expires_in_between)
{
    struct sim *sim = ring_of(&SLOPPY, 5, 335);
    uint32_t owners[3];

    owners_of(sim, 5, "n", owners);
    SAYS(sim, 0, "SET {n}t v EX 105", "+OK\r\n");
    (void)sim_run_for(sim, 60 * 1000);
    begin_apart(sim, owners, 30 * 1000);
}

/* Only a stand-in has an increment of a run that is over. It delivers that
 * while one owner is cut off. */
CASE(ring_counters, an_increment_handed_over_with_a_later_one_reaches_all)
{
    struct sim *sim = ring_of(&SLOPPY, 4, 333);
    uint32_t owners[3], standin = 6, i;

    owners_of(sim, 4, "n", owners);
    for (i = 0; i < 3; i++)
        standin -= owners[i];
    sim_partition(sim, 1u << owners[0] | 1u << standin,
                  1u << owners[1] | 1u << owners[2]);
    (void)sim_run_for(sim, 5000);
    SAYS(sim, owners[0], "INCR n", ":1\r\n");
    sim_crash(sim, owners[0], true);
    sim_heal(sim);
    sim_partition(sim, 1u << standin, 15u & ~(1u << standin));
    sim_start(sim, owners[0]);
    (void)sim_run_for(sim, 15 * 1000);
    SAYS(sim, owners[0], "GET n", "$-1\r\n");
    sim_heal(sim);
    sim_partition(sim, 1u << owners[1], 15u & ~(1u << owners[1]));
    (void)sim_run_for(sim, 5000);
    SAYS(sim, owners[0], "INCR n", ":2\r\n");
    (void)sim_run_for(sim, 1000);
    sim_heal(sim);
    is_equal(sim, 4);
    for (i = 0; i < 4; i++)
        SAYS(sim, i, "GET n", "$1\r\n2\r\n");
    sim_free(sim);
}
