/*
 * Each day makes a counter, a user, a library and a prefix rule, and deletes an
 * earlier one. Names and values have fixed widths, so that sizes can be
 * compared.
 */
#include "sim/swarms/age_load.h"

#include "cluster/member/catalog.h"
#include "node/services/service/api.h"

#include <stdio.h>

enum { KEPT_DAYS = 30, NAMES = 7, USER_LIST_BYTES = 1000 };

const char *
age_send(struct past *past, uint32_t node, struct buf *lines)
{
    uint32_t count = 0;
    const char *replies;
    struct bytes rest;

    for (size_t i = 0; i < lines->used; i++)
        count += lines->data[i] == '\n';
    buf_must_add(lines, "", 1);
    sim_say(past->sim, node, 0, lines->data);
    replies = sim_hear(past->sim, node, 0, count);
    rest = bytes_str(replies);
    for (uint32_t i = 0; i < count; i++) {
        size_t size = sim_reply_size(rest);

        if (size == 0 || rest.data[0] == '-') {
            verdict_add(past->verdict, "node %u, reply %u from '%.16s': %.*s",
                        node, i, lines->data, (int)size, rest.data);
            break;
        }
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    buf_deinit(lines);
    *lines = (struct buf){0};
    return replies;
}

void
age_load_counters(struct age_load *load, uint32_t node)
{
    struct buf lines = {0};

    load->rounds++;
    for (uint32_t i = 0; i < AGE_COUNTERS; i++)
        buf_must_printf(&lines, "INCR counter:%u\n", i);
    (void)age_send(load->past, node, &lines);
}

void
age_load_round(struct age_load *load, uint32_t node)
{
    struct buf lines = {0};

    age_load_counters(load, node);
    for (uint32_t i = 0; i < AGE_HASHES; i++)
        buf_must_printf(&lines, "HSET hash:%u field%u v%05u\n", i,
                        load->rounds % 2, load->rounds);
    (void)age_send(load->past, node, &lines);
}

void
age_load_day(struct age_load *load, uint32_t node)
{
    uint32_t day = ++load->day, name = day % NAMES, last = (day - 1) % NAMES;
    struct buf lines = {0};

    age_load_round(load, node);
    buf_must_printf(&lines, "INCR day:%05u\nDEL day:%05u\n", day + KEPT_DAYS,
                    day);
    buf_must_printf(&lines, "XADD stream MAXLEN %d * day d%05u\n", KEPT_DAYS,
                    day);
    buf_must_printf(&lines, "ACL SETUSER user%u on >p%05u ~* +get\n", name,
                    day);
    buf_must_printf(&lines,
                    "FUNCTION LOAD \"#!lua name=library%u\\n"
                    "redis.register_function('f%u', "
                    "function() return 'd%05u' end)\"\n",
                    name, name, day);
    buf_must_printf(&lines, "KULA.PREFIX SET rule%u: mode strict\n", name);
    buf_must_printf(&lines, "CONFIG SET quorum-timeout-ms %u\n", 1000 + name);
    if (day > 1)
        buf_must_printf(&lines,
                        "ACL DELUSER user%u\nFUNCTION DELETE library%u\n"
                        "KULA.PREFIX DEL rule%u:\n",
                        last, last, last);
    (void)age_send(load->past, node, &lines);
}

/* The simulator has no aclfile, so this does what loading one would. */
void
age_load_user_file(struct age_load *load, uint32_t node)
{
    static const char users[USER_LIST_BYTES];
    struct sim *sim = load->past->sim;
    struct catalog *catalog = node_catalog(sim_node(sim, node));
    const struct members *members = sim_members(sim, node);
    struct member_view self;
    struct buf change = {0};

    if (!members_by_number(members, members_self_number(members), &self))
        return;
    catalog_put(catalog, &change, CATALOG_USER_FILES,
                bytes_of(self.id.bytes, NODE_ID_BYTES),
                bytes_of(users, sizeof(users)), sim_wall_ms(sim, node));
    (void)catalog_merge(catalog, buf_bytes(&change));
    buf_deinit(&change);
}

static void
expect(const struct age_load *load, uint32_t node, const char *line,
       long long expected)
{
    const char *reply = sim_call(load->past->sim, node, line);
    char integer[32], bulk[32];

    (void)snprintf(integer, sizeof(integer), ":%lld\r\n", expected);
    (void)snprintf(bulk, sizeof(bulk), "\n%lld\r\n", expected);
    if (strcmp(reply, integer) != 0 &&
        (reply[0] != '$' || strstr(reply, bulk) == NULL))
        verdict_add(load->past->verdict, "node %u: %s is %s, not %lld", node,
                    line, reply, expected);
}

/* Of the NAMES that begin with `stem`, the list has only today's. */
static void
expect_name(const struct age_load *load, uint32_t node, const char *line,
            const char *stem)
{
    const char *reply = sim_call(load->past->sim, node, line);

    for (uint32_t i = 0; i < NAMES; i++) {
        char name[32];

        (void)snprintf(name, sizeof(name), "%s%u", stem, i);
        if ((strstr(reply, name) != NULL) != (i == load->day % NAMES))
            verdict_add(load->past->verdict, "node %u: %s is wrong about %s",
                        node, line, name);
    }
}

void
age_load_check(const struct age_load *load)
{
    uint32_t kept = (uint32_t)min_u64(load->day, KEPT_DAYS);

    for (uint32_t node = 0; node < load->past->nodes; node++) {
        for (uint32_t i = 0; i < AGE_COUNTERS; i++) {
            char line[32];

            (void)snprintf(line, sizeof(line), "GET counter:%u", i);
            expect(load, node, line, load->rounds);
        }
        expect(load, node, "DBSIZE", AGE_COUNTERS + AGE_HASHES + kept + 1);
        expect(load, node, "XLEN stream", kept);
        expect_name(load, node, "ACL USERS", "user");
        expect_name(load, node, "FUNCTION LIST", "library");
        expect_name(load, node, "KULA.PREFIX LIST", "rule");
    }
    check_contents(load->past->sim, load->past->nodes, load->past->verdict);
}
