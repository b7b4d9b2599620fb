/*
 * Which changes save a key from a late DEL, for every type and every renewal.
 */
#include "session/session.h"
#include "sim/stories/story.h"

#include <stdio.h>

/* In a command, @ stands for the key, and # for a number that never repeats. */
static const char *const EDITS[] = {
    "SET @ v#",       "INCRBY @ #",     "SETRANGE @ 70000 #",
    "PFADD @ #",      "HSET @ f # g #", "HSETEX @ EX 9# FIELDS 1 f same",
    "ZADD @ # #",     "RPUSH @ #",      "XADD @ * f #",
    "JSON.SET @ $ #", "BF.ADD @ #",     "SADD @ #",
};
static const char *const RENEWALS[] = {
    "EXPIRE @ 9#",
    "PERSIST @",
    "PEXPIRE @ 9#000",
    "EXPIREAT @ 4000000000",
    "PEXPIREAT @ 4000000000001",
    "GETEX @ PERSIST",
    "GETEX @ EX 9#",
    "HEXPIRE @ 9# FIELDS 1 f",
    "HPERSIST @ FIELDS 1 f",
    "HPEXPIRE @ 9#000 FIELDS 1 f",
    "HEXPIREAT @ 4000000000 FIELDS 1 f",
    "HPEXPIREAT @ 4000000000001 FIELDS 1 f",
    "HGETEX @ PERSIST FIELDS 1 f",
    "HGETEX @ EX 9# FIELDS 1 f",
    "HPEXPIRE @ 1 FIELDS 1 g", /* a later renewal removes it */
    "EVAL redis.call([[expire]],KEYS[1],9#) 1 @",
    "MULTI",
    "EXPIRE @ 9#",
    "EXPIRE @ 9#",
    "MSET a # b # c # d #", /* on five nodes, it is staged and run again */
    "EXEC",
};

enum { KEYS = 2 * ARRAY_LEN(EDITS) }; /* odd ones are edited too */

static const char *
run(struct sim *sim, uint32_t node, const char *command, uint32_t key)
{
    static unsigned serial = 100;
    struct buf line = {0};
    const char *reply;

    for (const char *at = command; *at != '\0'; at++) {
        if (*at == '@')
            buf_must_printf(&line, "{k}%u", key);
        else if (*at == '#')
            buf_must_printf(&line, "%u", serial++);
        else
            buf_must_add(&line, at, 1);
    }
    buf_must_add(&line, "", 1);
    reply = sim_call(sim, node, line.data);
    cr_assert(reply[0] != '-' || strstr(reply, "WRONGTYPE") != NULL, "%s: %s",
              line.data, reply);
    buf_deinit(&line);
    return reply;
}

static void
renew(struct sim *sim, uint32_t node, uint32_t key)
{
    for (size_t i = 0; i < ARRAY_LEN(RENEWALS); i++)
        (void)run(sim, node, RENEWALS[i], key);
}

static void
ignore(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context, (void)conn, (void)bytes;
}

enum outage { NONE, FOLLOWER_BEFORE, PRIMARY_AFTER };

static void
only_edits_spare(uint32_t nodes, enum outage outage)
{
    struct sim *sim = ring_of(&SLOPPY, nodes, 830);
    uint32_t owners[3], node;

    owners_of(sim, nodes, "k", owners);
    node = owners[2];
    if (outage == FOLLOWER_BEFORE) sim_crash(sim, owners[1], false);
    for (uint32_t key = 0; key < KEYS; key++) {
        struct sim_conn *conn = sim_connect(sim, node, 0, NULL, NULL, ignore);
        struct client *client;
        char line[32];

        (void)run(sim, node, EDITS[key / 2], key);
        sim_send(sim, conn, BYTES_LIT("PING\r\n"));
        (void)sim_run_for(sim, 500);
        renew(sim, node, key);
        if (key % 2 == 1) (void)run(sim, node, EDITS[key / 2], key);
        renew(sim, node, key);
        if (outage == PRIMARY_AFTER && key == KEYS - 2) {
            sim_crash(sim, owners[0], false);
            SAYS_SOON(sim, node, "SET k v", "+OK\r\n");
        }
        client = &sim_session(conn)->client;
        client->late = (struct lateness){LATE_SUSPENSION, client->last_ms};
        (void)snprintf(line, sizeof(line), "DEL {k}%u\r\n", key);
        sim_send(sim, conn, bytes_str(line));
        (void)sim_run_for(sim, 200);
        cr_expect(run(sim, node, "EXISTS @", key)[1] == "01"[key % 2],
                  "key %u: %s", key, EDITS[key / 2]);
    }
    sim_free(sim);
}

CASE(late_delete, an_edit_spares_a_key_and_a_renewal_does_not)
{
    only_edits_spare(3, NONE);
}

CASE(late_delete, renewals_are_known_with_an_owner_down)
{
    only_edits_spare(5, FOLLOWER_BEFORE);
}

CASE(late_delete, a_new_primary_knows_the_renewals)
{
    only_edits_spare(3, PRIMARY_AFTER);
}
