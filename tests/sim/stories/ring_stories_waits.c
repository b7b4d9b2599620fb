/*
 * Waits that other stories rarely meet. Each is counted, and ends well.
 */
#include "bus/link.h"
#include "cluster/replication/host/access.h"
#include "cluster/replication/host/pause.h"
#include "sim/stories/coord_probe.h"
#include "sim/stories/story.h"

static bool
has_waited(struct sim *sim, uint32_t node, const char *field)
{
    return strstr(sim_call_on(sim, node, 1, "INFO ring"), field) != NULL;
}

static void
hears(struct sim *sim, uint32_t node, const char *reply)
{
    const char *heard = sim_hear(sim, node, 0, 1);

    cr_assert(strcmp(heard, reply) == 0, "%s", heard);
}

static void
pause_writes(struct sim *sim, uint32_t node, int64_t ms)
{
    struct sets *sets = sim_sets(sim, node);

    sets_enter(sets, sets->time);
    sets_drain(sets, sets->time.now_ms + ms);
    sets_pause(sets);
    sets_leave(sets);
}

CASE(waits, a_pause_stops_the_timeout)
{
    struct sim *sim = ring_of(&STRICT, 3, 1);
    uint32_t primary = primary_of(sim, 0, 3, "a");

    pause_writes(sim, primary, 2500);
    SAYS(sim, primary, "SET a 1", "+OK\r\n");
    cr_assert(has_waited(sim, primary, "waits_pause_usec:2"));
    sim_free(sim);
}

CASE(waits, a_scan_waits_for_a_dead_primarys_successor)
{
    struct sim *sim = ring_of(&STRICT, 5, 6);

    for (uint32_t dead = 1; dead < 5; dead++) {
        sim_crash(sim, dead, false);
        (void)sim_run_for(sim, 5);
        SAYS(sim, 0, "SCAN 0 COUNT 100000", "*2\r\n$1\r\n0\r\n*0\r\n");
        sim_start(sim, dead);
        (void)sim_run_for(sim, 30000);
    }
    cr_assert(has_waited(sim, 0, "waits_no_primary:"));
    sim_free(sim);
}

CASE(waits, a_flush_starts_again_after_a_stall)
{
    struct sim *sim = ring_of(&STRICT, 5, 2);

    set_keys(sim, 0, 20, "v");
    for (uint32_t node = 1; node < 5; node++) {
        pause_writes(sim, node, 3500);
        SAYS(sim, 0, "FLUSHALL", "+OK\r\n");
    }
    cr_assert(has_waited(sim, 0, "waits_flush_retry:"));
    SAYS(sim, 0, "DBSIZE", ":0\r\n");
    sim_free(sim);
}

CASE(waits, waitaof_asks_until_an_owner_is_back)
{
    struct sim *sim = ring_with_logs(&STRICT, 3, 3, &QUICK);

    sim_set_setting(sim, SETTING_APPENDONLY, "yes");
    sim_crash(sim, 2, false);
    SAYS(sim, 0, "SET a 1", "+OK\r\n");
    sim_say(sim, 0, 0, "WAITAOF 1 2 0\r\n");
    (void)sim_run_for(sim, 1000);
    sim_start(sim, 2);
    hears(sim, 0, "*2\r\n:1\r\n:2\r\n");
    cr_assert(has_waited(sim, 0, "waits_sync:"));
    sim_free(sim);
}

static void
count_errors(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)conn;
    *(uint32_t *)context +=
        bytes.size > 0 && memchr(bytes.data, '-', bytes.size) != NULL;
}

CASE(waits, writes_queue_for_a_full_link)
{
    enum { CLIENTS = 8, BYTES = LINK_OUT_SOFT };
    struct sim *sim = ring_of(&STRICT, 3, 4);
    uint32_t node = (primary_of(sim, 0, 3, "a") + 1) % 3, errors = 0;
    struct buf line = {0};

    sim_send_together(sim, true);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        line.used = 0;
        buf_must_printf(&line, "*3\r\n$3\r\nSET\r\n$1\r\n%u\r\n$%d\r\n%*s\r\n",
                        i, BYTES, BYTES, "");
        sim_send(sim, sim_connect(sim, node, 0, &errors, NULL, count_errors),
                 buf_bytes(&line));
    }
    SAYS_SOON(sim, node, "DBSIZE", ":8\r\n");
    cr_assert(errors == 0 && has_waited(sim, node, "waits_link_full:"));
    buf_deinit(&line);
    sim_free(sim);
}

/* The simulator has too few connections to open that many. */
CASE(waits, a_transaction_outwaits_its_timeout_at_the_limit)
{
    struct sim *sim = ring_of(&STRICT, 5, 5);
    struct node *node = sim_node(sim, 0);

    coord_probe_fill_transactions(node, true);
    sim_say(sim, 0, 0, "MSETNX a 1 b 1 c 1 d 1 e 1 f 1\r\n");
    (void)sim_run_for(sim, 2500);
    coord_probe_fill_transactions(node, false);
    hears(sim, 0, ":1\r\n");
    cr_assert(has_waited(sim, 0, "waits_txn_limit_usec:2"));
    sim_free(sim);
}
