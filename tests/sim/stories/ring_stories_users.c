/*
 * ACL users hold on every node, also on one that has not heard of them yet.
 */
#include "sim/stories/story.h"

#include "cluster/member/catalog.h"
#include "node/node.h"
#include "node/services/service/api.h"
#include "redis/command/acl/users.h"

#include <stdio.h>

enum { NODES = 5, SYNC_MS = 8000 };

#define OK "+OK\r\n"
#define SAYS_ON(sim, node, line, reply)                                        \
    cr_assert(strstr(sim_call_on(sim, node, 0, line), reply) != NULL,          \
              "node %u: %s", node, line)

static struct users *
users_at(struct sim *sim, uint32_t node)
{
    return &node_shared(sim_node(sim, node))->users;
}

FULL_CASE(users, a_node_that_joins_or_returns_is_never_open)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct sim *sim = ring_with_spares(NODES, 4, seed);

        sim_crash(sim, 3, false);
        SAYS(sim, 0,
             seed <= 4 ? "ACL SETUSER default >secret"
                       : "CONFIG SET requirepass secret",
             OK);
        for (uint32_t node = 3; node < NODES; node++) {
            const char *reply = "";

            sim_start(sim, node);
            for (int i = 0; i < 100000 && !strstr(reply, "-NOAUTH"); i++) {
                reply = sim_call_on(sim, node, 0, "GET key");
                cr_assert(reply[0] != '$', "node %u has served a key", node);
                (void)sim_run_for(sim, 1);
            }
            cr_assert(strstr(reply, "-NOAUTH") != NULL);
            (void)sim_run_for(sim, SYNC_MS);
            SAYS_ON(sim, node, "AUTH secret", OK);
            SAYS_ON(sim, node, "GET key", "$-1\r\n");
        }
        sim_free(sim);
    }
}

CASE(users, a_script_takes_its_rules_to_a_node_that_lacks_the_user)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);
    char line[128];

    SAYS(sim, 0, "ACL SETUSER app on nopass ~app:* +@all", OK);
    SAYS_ON(sim, 0, "AUTH app x", OK);
    /* The others lose the user from their tables, but not their catalogs, so
     * nothing brings it back. */
    for (uint32_t node = 1; node < NODES; node++) {
        users_deinit(users_at(sim, node));
        REFUSES(sim, node, "AUTH app x", "-WRONGPASS");
    }
    for (uint32_t i = 0; i < 20; i++) {
        snprintf(line, sizeof(line),
                 "EVAL \"return redis.call('GET', ARGV[1])\" 1 app:%u {app:%u}",
                 i, i);
        SAYS_ON(sim, 0, line, "ACL failure in script");
    }
    sim_free(sim);
}

static void
change_at_once(struct sim *sim, const char *first, const char *second)
{
    sim_say(sim, 0, 1, first);
    (void)sim_run_for(sim, 2);
    sim_say(sim, 1, 1, second);
    cr_assert(sim_hear(sim, 0, 1, 1)[0] != '-');
    cr_assert(sim_hear(sim, 1, 1, 1)[0] != '-');
}

CASE(users, concurrent_changes_of_one_both_take_effect)
{
    struct sim *sim = ring_with_spares(3, 3, 1);

    SAYS(sim, 0, "ACL SETUSER u on >leaked >kept", OK);
    sim_slow(sim, 0, 1, 20);
    change_at_once(sim, "ACL SETUSER u <leaked\r\n", "ACL SETUSER u >new\r\n");
    for (uint32_t node = 0; node < 3; node++) {
        REFUSES(sim, node, "AUTH u leaked", "-WRONGPASS");
        cr_assert(strcmp(sim_call_on(sim, node, 0, "AUTH u new"), OK) == 0);
        SAYS_ON(sim, node, "RESET", "+RESET");
    }
    change_at_once(sim, "ACL DELUSER u\r\n", "ACL SETUSER u +get\r\n");
    for (uint32_t node = 0; node < 3; node++)
        REFUSES(sim, node, "AUTH u kept", "-WRONGPASS");
    sim_free(sim);
}

CASE(users, two_nodes_can_remove_one_password_at_once)
{
    struct sim *sim = ring_with_spares(3, 3, 1);

    SAYS(sim, 0, "ACL SETUSER u on >leaked >kept", OK);
    sim_slow(sim, 0, 1, 20);
    change_at_once(sim, "ACL SETUSER u <leaked >new\r\n",
                   "ACL SETUSER u <leaked\r\n");
    for (uint32_t node = 0; node < 3; node++) {
        REFUSES(sim, node, "AUTH u leaked", "-WRONGPASS");
        SAYS_ON(sim, node, "AUTH u new", "+OK");
        SAYS_ON(sim, node, "RESET", "+RESET");
    }
    REFUSES(sim, 0, "ACL SETUSER u <leaked", "-ERR Error in ACL SETUSER");
    sim_free(sim);
}

CASE(users, the_later_change_wins_after_a_partition)
{
    struct sim *sim = ring_with_spares(NODES, NODES, 1);

    SAYS(sim, 0, "ACL SETUSER gone on nopass +@all", OK);
    SAYS_ON(sim, 4, "AUTH gone x", OK);
    sim_partition(sim, 0x18, 0x07);
    (void)sim_run_for(sim, SYNC_MS);
    SAYS(sim, 0, "ACL DELUSER gone", ":1\r\n");
    SAYS(sim, 0, "ACL SETUSER both on >first", OK);
    (void)sim_run_for(sim, 1000);
    SAYS(sim, 3, "ACL SETUSER both on >second", OK);
    sim_heal(sim);
    (void)sim_run_for(sim, 2 * SYNC_MS);
    SAYS_ON(sim, 4, "ACL WHOAMI", "default"); /* it had to connect again */
    for (uint32_t node = 0; node < NODES; node++) {
        REFUSES(sim, node, "AUTH gone x", "-WRONGPASS");
        REFUSES(sim, node, "AUTH both first", "-WRONGPASS");
        SAYS(sim, node, "AUTH both second", OK);
    }
    sim_free(sim);
}

/* Only the founder's own hash seed is that of the ring, and any may be it. */
CASE(users, a_deletion_survives_restarts_without_a_log)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 77);

    for (uint32_t absent = 0; absent < 3; absent++) {
        SAYS(sim, absent, "ACL SETUSER former", "+OK\r\n");
        sim_crash(sim, absent, true);
        SAYS(sim, (absent + 1) % 3, "ACL DELUSER former", ":1\r\n");
        for (uint32_t i = 1; i < 3; i++)
            sim_crash(sim, (absent + i) % 3, true);
        for (uint32_t i = 1; i <= 3; i++) {
            sim_start(sim, (absent + i) % 3);
            (void)sim_run_for(sim, ROUNDS_MS);
        }
        SAYS(sim, absent, "ACL USERS", "*1\r\n$7\r\ndefault\r\n");
    }
    sim_free(sim);
}

static void
merge_change(struct sim *sim, struct buf *change)
{
    cr_assert(catalog_merge(node_catalog(sim_node(sim, 0)), buf_bytes(change)));
    buf_deinit(change);
}

static void
delete_names(struct sim *sim, int count)
{
    struct buf change = {0};

    for (int i = 0; i < count; i++)
        catalog_delete(node_catalog(sim_node(sim, 0)), &change, CATALOG_USERS,
                       bytes_of(&i, sizeof(i)), sim_wall_ms(sim, 0));
    merge_change(sim, &change);
}

static uint64_t
trimmed_at(struct sim *sim, uint32_t node)
{
    return catalog_floor(node_catalog(sim_node(sim, node)), CATALOG_TRIMMED);
}

CASE(users, deletions_at_a_cut_off_node_erase_no_other_user)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 77);

    SAYS(sim, 0, "ACL SETUSER early", OK);
    (void)sim_run_for(sim, SYNC_MS);
    sim_partition(sim, 1, 6);
    (void)sim_run_for(sim, SYNC_MS);
    SAYS(sim, 1, "ACL SETUSER shop", OK);
    (void)sim_run_for(sim, 1000);
    delete_names(sim, CATALOG_TOMBSTONES_MAX + 100);
    (void)sim_run_for(sim, SYNC_MS);
    sim_heal(sim);
    (void)sim_run_for(sim, 2 * SYNC_MS);
    for (uint32_t node = 0; node < 3; node++) {
        SAYS(sim, node, "ACL USERS",
             "*3\r\n$7\r\ndefault\r\n$5\r\nearly\r\n$4\r\nshop\r\n");
        cr_assert(trimmed_at(sim, node) > 0);
        cr_assert(eq(u64, trimmed_at(sim, node), trimmed_at(sim, 0)));
    }
    sim_free(sim);
}

CASE(users, a_deletion_outlasts_its_tombstone)
{
    struct sim *sim = ring_of(&SLOPPY, 3, 78);

    SAYS(sim, 0, "ACL SETUSER former", OK);
    SAYS(sim, 0, "ACL SETUSER present", OK);
    (void)sim_run_for(sim, SYNC_MS);
    sim_crash(sim, 2, false);
    SAYS(sim, 0, "ACL DELUSER former", ":1\r\n");
    delete_names(sim, CATALOG_TOMBSTONES_MAX);
    (void)sim_run_for(sim, SYNC_MS);
    cr_assert(trimmed_at(sim, 0) > 0);
    sim_start(sim, 2);
    (void)sim_run_for(sim, SYNC_MS);
    for (uint32_t node = 0; node < 3; node++)
        SAYS(sim, node, "ACL USERS",
             "*2\r\n$7\r\ndefault\r\n$7\r\npresent\r\n");
    sim_free(sim);
}

static size_t
count_records(struct sim *sim, uint32_t node, enum catalog_kind kind)
{
    size_t count;
    struct catalog_record **list =
        catalog_list(node_catalog(sim_node(sim, node)), kind, &count);

    for (size_t i = 0; i < count; i++)
        catalog_release(list[i]);
    mem_free(list);
    return count;
}

/* The nodes have no password of their own, and use the newest one. */
CASE(users, departed_nodes_leave_only_the_password_that_is_in_use)
{
    static const char *const PASSWORDS[] = {"older", "newer"};
    struct sim *sim = ring_of(&SLOPPY, 3, 79);
    struct catalog *catalog = node_catalog(sim_node(sim, 0));
    struct member_view member;
    struct buf change = {0};

    cr_assert(members_at(sim_members(sim, 0), 1, &member));
    catalog_put(catalog, &change, CATALOG_USER_FILES,
                bytes_of(member.id.bytes, NODE_ID_BYTES), BYTES_LIT(""), 1000);
    for (uint8_t i = 0; i < 2; i++) {
        const uint8_t id[NODE_ID_BYTES] = {7, 7, i};
        char value[8 + USER_HASH_BYTES] = {0};

        user_hash_password(bytes_str(PASSWORDS[i]), value + 8);
        catalog_put(catalog, &change, CATALOG_NODE_PASSWORDS,
                    bytes_of(id, sizeof(id)), bytes_of(value, sizeof(value)),
                    1000);
        catalog_put(catalog, &change, CATALOG_USER_FILES,
                    bytes_of(id, sizeof(id)), BYTES_LIT(""), 1000);
    }
    merge_change(sim, &change);
    (void)sim_run_for(sim, 100 * 1000);
    for (uint32_t node = 0; node < 3; node++) {
        cr_assert(eq(sz, count_records(sim, node, CATALOG_USER_FILES), 1));
        cr_assert(eq(sz, count_records(sim, node, CATALOG_NODE_PASSWORDS), 1));
        REFUSES(sim, node, "GET key", "-NOAUTH");
        SAYS(sim, node, "AUTH newer", OK);
    }
    sim_free(sim);
}
