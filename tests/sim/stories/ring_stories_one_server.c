/*
 * Commands that describe the server give the ring's answer at every node.
 */
#include "sim/stories/story.h"

#include "node/messages/letters.h"
#include "storage/store/lookup.h"
#include "storage/store/read_marks.h"

#include <stdio.h>
#include <stdlib.h>

enum { NODES = 5, KEYS = 20 };

static void
read_keys(struct sim *sim, uint32_t node)
{
    has_keys(sim, node, KEYS, "value");
    sim_run_for(sim, 100);
}

static void
are_idle(struct sim *sim, long least_s, long most_s)
{
    char line[64];

    for (uint32_t i = 0; i < KEYS * NODES; i++) {
        const char *reply;

        (void)snprintf(line, sizeof(line), "OBJECT IDLETIME key:%u", i / NODES);
        reply = sim_call(sim, i % NODES, line);
        cr_assert(reply[0] == ':' && strtol(reply + 1, NULL, 10) >= least_s &&
                      strtol(reply + 1, NULL, 10) <= most_s,
                  "node %u: %s: %s", i % NODES, line, reply);
    }
}

CASE(ring_one_server, a_read_at_any_node_ends_the_idle_time_at_all)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 1);

    set_keys(sim, 0, KEYS, "value");
    sim_run_for(sim, 60000);
    are_idle(sim, 59, 65);
    for (uint32_t node = 0; node < 2; node++) {
        read_keys(sim, node);
        are_idle(sim, 0, 0);
        sim_run_for(sim, 60000);
        are_idle(sim, 30, 62);
    }
    for (uint32_t second = 0; second < 40; second += 4) {
        read_keys(sim, 2);
        sim_run_for(sim, 4000);
        are_idle(sim, 0, 4);
    }
    sim_free(sim);
}

/* Read each key with a command whose other keys are in other replica sets. */
static void
ends_idle_time(const char *before, const char *after, bool is_in_multi)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 4);
    char line[256];

    for (uint32_t i = 0; i < KEYS; i++) {
        (void)snprintf(line, sizeof(line), "SADD key:%u member", i);
        SAYS(sim, 0, line, ":1\r\n");
    }
    sim_run_for(sim, 30000);
    for (uint32_t i = 0; i < KEYS; i++) {
        const char *reply;

        (void)snprintf(line, sizeof(line), "%s key:%u %s", before, i, after);
        if (is_in_multi) SAYS(sim, 0, "MULTI", "+OK\r\n");
        reply = sim_call(sim, 0, line);
        if (is_in_multi) {
            SAYS(sim, 0, "GET a", "+QUEUED\r\n");
            SAYS(sim, 0, "GET b", "+QUEUED\r\n");
            SAYS(sim, 0, "GET c", "+QUEUED\r\n");
            reply = sim_call(sim, 0, "EXEC");
        }
        cr_assert(reply[0] != '-', "%s: %s", line, reply);
    }
    sim_run_for(sim, 100);
    are_idle(sim, 0, 6);
    sim_free(sim);
}

CASE(ring_one_server, a_read_in_a_transaction_ends_the_idle_time_at_all)
{
    ends_idle_time("SMEMBERS", "", true);
}

CASE(ring_one_server, a_read_in_a_script_ends_the_idle_time_at_all)
{
    ends_idle_time("EVAL return(redis.call([[scard]],ARGV[1])) 0", "", false);
    ends_idle_time(
        "EVAL return{redis.call([[incr]],KEYS[2]),"
        "redis.call([[incr]],KEYS[3]),redis.call([[scard]],KEYS[1])} 3",
        "a b", false);
}

CASE(ring_one_server, a_read_across_sets_ends_the_idle_time_at_all)
{
    ends_idle_time("SUNION", "a b c", false);
    ends_idle_time("SUNIONSTORE d", "a b c", false);
    ends_idle_time("COPY", "d REPLACE", false);
}

CASE(ring_one_server, a_node_that_was_cut_off_calls_no_key_idle_since_then)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 2);

    set_keys(sim, 0, KEYS, "value");
    sim_run_for(sim, 120000);
    for (uint32_t node = 1; node < NODES; node++) {
        sim_cut(sim, 0, node, true);
        sim_cut(sim, node, 0, true);
    }
    sim_run_for(sim, 15000);
    read_keys(sim, 1);
    sim_run_for(sim, 5000);
    sim_heal(sim);
    sim_run_for(sim, 15000);
    are_idle(sim, 0, 25);
    sim_free(sim);
}

static long
bus_bytes(struct sim *sim)
{
    static const char field[] = "\nbus_input_bytes:";
    long sum = 0;

    for (uint32_t node = 0; node < 3; node++)
        sum += strtol(strstr(sim_call(sim, node, "INFO ring"), field) +
                          strlen(field),
                      NULL, 10);
    return sum;
}

enum { MANY_KEYS = 1000 };

/* Return what each hit costs more than a read that touches nothing. */
static long
reported_bytes(struct sim *sim)
{
    static const char *const verbs[] = {"TYPE", "TYPE", "GET"};
    long bytes[ARRAY_LEN(verbs)];

    for (uint32_t round = 0; round < ARRAY_LEN(verbs); round++) {
        struct buf lines = {0};

        for (uint32_t i = 0; i < MANY_KEYS; i++)
            buf_must_printf(&lines, "%s key:%u\r\n", verbs[round], i);
        buf_must_add(&lines, "", 1);
        bytes[round] = -bus_bytes(sim);
        sim_say(sim, 1, 0, lines.data);
        (void)sim_hear(sim, 1, 0, MANY_KEYS);
        sim_run_for(sim, 100);
        bytes[round] += bus_bytes(sim);
        buf_deinit(&lines);
    }
    return (bytes[2] - bytes[1]) / MANY_KEYS;
}

CASE(ring_one_server, reads_are_reported_only_while_idle_times_are_in_demand)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 5);

    set_keys(sim, 0, MANY_KEYS, "value");
    cr_expect(lt(long, reported_bytes(sim), 6));
    SAYS(sim, 2, "OBJECT IDLETIME key:0", ":0\r\n");
    sim_run_for(sim, 20000);
    cr_expect(gt(long, reported_bytes(sim), 12));
    sim_run_for(sim, 65000);
    cr_expect(lt(long, reported_bytes(sim), 6));
    SAYS(sim, 0, "OBJECT IDLETIME key:0", ":0\r\n");
    sim_free(sim);
}

static const char *
for_burst(struct sim *sim, uint32_t node, const char *verb, const char *rest)
{
    enum { BURST = 4000 }; /* more than a report holds */
    struct buf lines = {0};

    for (uint32_t i = 0; i < BURST; i++)
        buf_must_printf(&lines, "%s {burst}%u%s\r\n", verb, i, rest);
    buf_must_add(&lines, "", 1);
    sim_say(sim, node, 0, lines.data);
    buf_deinit(&lines);
    return sim_hear(sim, node, 0, BURST);
}

CASE(ring_one_server, reads_whose_reports_were_dropped_still_count)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 5);

    (void)for_burst(sim, 0, "SET", " value");
    SAYS(sim, 0, "OBJECT IDLETIME {burst}0", ":0\r\n");
    sim_run_for(sim, 40000);
    SAYS(sim, 0,
         "EVAL \"for i=0,3999 do redis.call('get',KEYS[1]..i) end return 1\" "
         "1 {burst}",
         ":1\r\n");
    sim_run_for(sim, 2500);
    for (uint32_t node = 0; node < 3; node++)
        cr_expect(strstr(for_burst(sim, node, "OBJECT IDLETIME", ""), ":4") ==
                      NULL,
                  "node %u", node);
    sim_free(sim);
}

CASE(ring_one_server, lru_reports_only_reads_that_change_a_rank)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 6);

    for (uint32_t node = 0; node < 3; node++)
        store_limit(sim_store(sim, node), 1 << 30, POLICY_ALLKEYS_LRU);
    set_keys(sim, 0, MANY_KEYS, "value");
    cr_expect(gt(long, reported_bytes(sim), 12));
    for (uint32_t i = 0; i < 4; i++)
        (void)reported_bytes(sim);
    cr_expect(lt(long, reported_bytes(sim), 6));
    sim_free(sim);
}

/* Only the follower owners[1] knows that key:0 was read, after 40 s. */
static struct sim *
ring_with_private_read(uint32_t owners[3])
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 7);

    set_keys(sim, 0, KEYS, "value");
    owners_of(sim, NODES, "key:0", owners);
    sim_run_for(sim, 40000);
    has_keys(sim, owners[1], 1, "value");
    return sim;
}

static void
first_answer_is_right(const char *lines, uint32_t replies)
{
    uint32_t owners[3];
    struct sim *sim = ring_with_private_read(owners);
    int64_t began_ms = sim_now_ms(sim);
    const char *reply;

    sim_say(sim, owners[2], 0, lines);
    reply = sim_hear(sim, owners[2], 0, replies);
    cr_expect(strstr(reply, ":0\r\n:4") != NULL, "%s", reply);
    cr_expect(lt(i64, sim_now_ms(sim) - began_ms, 500));
    sim_free(sim);
}

CASE(ring_one_server, the_first_idle_time_waits_for_the_other_owners)
{
    first_answer_is_right("OBJECT IDLETIME key:0\r\nOBJECT IDLETIME key:1\r\n",
                          2);
    first_answer_is_right("MULTI\r\nOBJECT IDLETIME key:0\r\nOBJECT IDLETIME "
                          "key:1\r\nINCR n\r\nEXEC\r\n",
                          5);
    first_answer_is_right(
        "EVAL return{redis.call([[object]],[[idletime]],KEYS[1]),"
        "redis.call([[object]],[[idletime]],[[key:1]])} 1 key:0\r\n",
        1);
}

CASE(ring_one_server, a_script_that_inspects_keys_leaves_them_idle)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 8);

    set_keys(sim, 0, KEYS, "value");
    sim_run_for(sim, 30000);
    SAYS(sim, 0,
         "EVAL \"local n=0 for i=0,19 do local k='key:'..i "
         "if redis.call('ttl',k)<0 and redis.call('object','idletime',k)>20 "
         "then n=n+1 end end return n\" 1 key:0",
         ":20\r\n");
    sim_run_for(sim, 100);
    are_idle(sim, 25, 40);
    sim_free(sim);
}

static void
is_idle(struct sim *sim, uint32_t node, long least_s, long most_s)
{
    const char *reply = sim_call(sim, node, "OBJECT IDLETIME key:0");
    long idle_s = strtol(reply + 1, NULL, 10);

    cr_expect(reply[0] == ':' && idle_s >= least_s && idle_s <= most_s, "%s",
              reply);
}

CASE(ring_one_server, reads_that_are_lost_with_an_owner_still_count)
{
    uint32_t owners[3];
    struct sim *sim = ring_with_private_read(owners);

    sim_crash(sim, owners[1], true);
    sim_run_for(sim, 20000);
    is_idle(sim, owners[0], 10, 20);
    sim_start(sim, owners[1]);
    sim_run_for(sim, 40000); /* its new copies count as read */
    is_idle(sim, owners[0], 10, 60);
    sim_free(sim);
}

CASE(ring_one_server, reads_of_a_former_owner_still_count)
{
    uint32_t owners[3];
    struct sim *sim = ring_with_private_read(owners);
    char line[64];

    (void)snprintf(line, sizeof(line), "KULA.TOPOLOGY APPLY LEAVE node%u:6379",
                   owners[1]);
    cr_assert(sim_call(sim, 0, line)[0] != '-');
    sim_run_for(sim, 30000);
    is_idle(sim, owners[0], 5, 30);
    sim_free(sim);
}

static bool
is_marked_read(struct sim *sim, uint32_t node)
{
    struct store *store = sim_store(sim, node);
    struct store_key key = store_key(store, 0, BYTES_LIT("key:0"));

    return place_mark(lookup_key(store, &key).place) != MARK_UNREAD;
}

/* Pass a question, or an answer with all marks, straight to a worker. The
 * serial number that the asker expects is private, so try all likely ones. */
static void
deliver(struct sim *sim, uint32_t from, uint32_t to, bool is_answer)
{
    struct worker *worker = node_worker(sim_node(sim, to), 0);
    struct mail_address self = {mail_own_node(worker), 0};

    for (uint32_t serial = 0; serial < 32; serial++) {
        struct buf letter = {0};

        wire_put_u16(&letter,
                     mail_own_node(node_worker(sim_node(sim, from), 0)));
        wire_put_u8(&letter, is_answer);
        wire_put_u8(&letter, 0); /* flags */
        wire_put_u32(&letter, serial);
        wire_put_u64(&letter, 0); /* period */
        wire_put_u32(&letter, is_answer ? READ_MARKS_END : 0);
        if (is_answer) {
            wire_put_u64(&letter, 0); /* uptime */
            (void)read_marks_write(sim_store(sim, from), 0, NULL, 0, &letter);
        }
        cr_assert(mail_send(worker, self, MAIL_IDLE_TIMES, buf_bytes(&letter)));
        buf_deinit(&letter);
    }
    letters_turn_end(worker);
}

static bool
does_mark_spread(bool is_answer, bool is_loading)
{
    uint32_t owners[3];
    struct sim *sim = ring_with_private_read(owners);
    uint32_t from = owners[is_answer ? 1 : 2], to = owners[is_answer ? 2 : 1];
    bool has_spread;

    node_shared(sim_node(sim, to))->loading.is_on = is_loading;
    deliver(sim, from, to, is_answer);
    node_shared(sim_node(sim, to))->loading.is_on = false;
    sim_run_for(sim, 500);
    has_spread = is_marked_read(sim, owners[2]);
    sim_free(sim);
    return has_spread;
}

/* The loaders own the store. A real load leaves no marks that would show an
 * access, so only its flag is set. */
CASE(ring_one_server, a_loading_node_neither_sends_nor_merges_read_marks)
{
    for (int is_answer = 0; is_answer < 2; is_answer++) {
        cr_expect(does_mark_spread(is_answer, false), "%d", is_answer);
        cr_expect(!does_mark_spread(is_answer, true), "%d", is_answer);
    }
}

CASE(ring_one_server, a_frozen_owner_delays_idle_times_briefly)
{
    uint32_t owners[3];
    struct sim *sim = ring_with_private_read(owners);
    int64_t began_ms = sim_now_ms(sim);

    sim_pause(sim, owners[1], began_ms + 20000);
    is_idle(sim, owners[0], 0, 3);
    cr_expect(lt(i64, sim_now_ms(sim) - began_ms, 2500));
    sim_free(sim);
}

CASE(ring_one_server, an_owner_behind_a_broken_link_may_still_be_reading)
{
    uint32_t owners[3];
    struct sim *sim = ring_with_private_read(owners);

    sim_cut(sim, owners[1], owners[2], true);
    sim_cut(sim, owners[2], owners[1], true);
    sim_run_for(sim, 30000);
    has_keys(sim, owners[1], 1, "value");
    is_idle(sim, owners[2], 0, 2);
    sim_free(sim);
}

CASE(ring_one_server, info_keyspace_does_not_wait_long_for_a_frozen_node)
{
    struct sim *sim = ring_of(&SLOPPY, NODES, 3);
    int64_t began_ms;

    SAYS(sim, 0, "SET key value", "+OK\r\n");
    sim_pause(sim, 0, sim_now_ms(sim) + 10000);
    for (uint32_t node = 1; node < NODES; node++) {
        began_ms = sim_now_ms(sim);
        cr_expect(strstr(sim_call(sim, node, "INFO keyspace"), "db0:keys="));
        cr_expect(lt(i64, sim_now_ms(sim) - began_ms, 400));
    }
    sim_free(sim);
}
