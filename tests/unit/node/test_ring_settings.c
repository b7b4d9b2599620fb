/* Settings of the whole ring, and its feature level. */
#include "unit/node/pump_ring.h"

#include "node/services/settings/agreed.h"
#include "node/services/settings/feature.h"

static bool
all_have_quorum_one(struct pump *pump)
{
    uint32_t i;

    for (i = 0; i < 3; i++) {
        if (pump->nodes[i].node == NULL) continue;
        if (atomic_load(&pump_replica(pump, i)->read_quorum) != 1) return false;
        if (!atomic_load(&pump_replica(pump, i)->is_strict)) return false;
    }
    return true;
}

/* The text that a node publishes for the ring, without events, and with N for
 * the versions. */
static void
read_agreed_text(struct pump *pump, uint32_t place, char *out, size_t room)
{
    struct members *members = pump->nodes[place].node->ring->members;
    struct bytes text;
    size_t i, used = 0;

    (void)members_settings(members, &text);
    for (i = 0; i < text.size && used + 1 < room; i++) {
        if ((used == 0 || out[used - 1] == '\n') && text.size - i > 6 &&
            memcmp(text.data + i, "event:", 6) == 0) {
            while (text.data[i] != '\n')
                i++;
            continue;
        }
        out[used++] = text.data[i];
        if (text.data[i] != ' ' || i + 14 >= text.size) continue;
        if (text.data[i + 14] != ' ' || text.data[i + 1] != '1') continue;
        out[used++] = 'N';
        i += 13;
    }
    out[used] = '\0';
}

CASE(ring, what_all_agree_on_is_a_text_of_lines)
{
    static const char *const expected =
        "conditional-default 3 safe\n"
        "feature-level 13 on\n"
        "prefix:00ff N r 1 mode sloppy\n"
        "prefix:6162 N r 2 w 3 mode strict conflict lww\n"
        "prefix:78 N -\n"
        "write-quorum N 1\n";
    char text[512];
    struct pump pump;

    start_three(&pump);
    SAYS(pump_client(&pump, 1, 1),
         "KULA.PREFIX SET ab conflict LWW mode STRICT w 3 r 2", "+OK\r\n");
    SAYS(pump_client(&pump, 1, 0), "KULA.PREFIX SET x w 1", "+OK\r\n");
    pump_time(&pump, 2000);
    SAYS(pump_client(&pump, 0, 0),
         "KULA.PREFIX SET \"\\x00\\xff\" r 1 mode sloppy", "+OK\r\n");
    SAYS(pump_client(&pump, 0, 1), "KULA.PREFIX DEL x", "+OK\r\n");
    SAYS(pump_client(&pump, 2, 1), "CONFIG SET write-quorum 1", "+OK\r\n");
    pump_time(&pump, 5000);
    read_agreed_text(&pump, 0, text, sizeof(text));
    cr_expect(eq(str, text, (char *)(uintptr_t)expected));
    read_agreed_text(&pump, 2, text, sizeof(text));
    cr_expect(eq(str, text, (char *)(uintptr_t)expected));
    pump_end(&pump);
}

/* Unlike pump_step, this lets a tick come between a frame and its turn's end.
 */
static void
step_with_late_tick(struct pump *pump, uint32_t count)
{
    pump->now_ms += PUMP_STEP_MS;
    (void)pump_network(pump);
    for (uint32_t i = 0; i < count; i++) {
        pump_node_turn(pump, &pump->nodes[i], true);
        for (uint32_t k = 0; k < PUMP_WORKERS; k++)
            worker_turn_end(node_worker(pump->nodes[i].node, k));
    }
}

static void
forbid_new_level(void *self, uint32_t level)
{
    (void)self;
    cr_expect(false, "the level became %u", level);
}

CASE(ring, newer_settings_without_the_raise_do_not_lower_the_feature_level)
{
    struct pump pump;
    struct ring *raised;

    pump_start(&pump);
    pump_run(&pump, 0, FIRST, "");
    raised = pump.nodes[0].node->ring;
    raised->is_first_run = false; /* as after an upgrade */
    pump_run(&pump, 1, FIRST, "");
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    pump.is_cut[1] = true;
    feature_propose(raised, FEATURE_LEVEL_MAX);
    pump_time(&pump, 500);
    SAYS(pump_client(&pump, 1, 0), "KULA.PREFIX SET x w 1", "+OK\r\n");
    pump_time(&pump, 500);
    cr_assert(feature_level(raised) == FEATURE_LEVEL_MAX);
    raised->node->effects.require_level = forbid_new_level;
    pump.is_cut[1] = false;
    pump_time(&pump, 10000);
    cr_expect(feature_level(pump.nodes[1].node->ring) == FEATURE_LEVEL_MAX);
    pump_end(&pump);
}

CASE(ring, a_joining_node_keeps_the_level_that_it_has_heard)
{
    struct worker *worker;
    struct pump pump;

    pump_start(&pump);
    pump_run(&pump, 0, FIRST, "");
    pump_run(&pump, 1, FIRST, "");
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    worker = node_worker(pump.nodes[1].node, 0);
    cr_assert(feature_level(worker->node->ring) == FEATURE_LEVEL_MAX);
    agreed_forget(worker->node->ring); /* as when it takes the ring's seed */
    hear_settings(worker, "read-quorum 1 2\n");
    cr_expect(eq(u32, feature_level(worker->node->ring), FEATURE_LEVEL_MAX));
    pump_end(&pump);
}

CASE(ring, an_empty_ring_that_yields_does_not_raise_the_feature_level)
{
    struct pump pump;
    struct ring *empty;

    pump_start(&pump);
    pump_run(&pump, 0, FIRST, "");
    pump.nodes[0].node->ring->is_first_run = false; /* as after an upgrade */
    pump_run(&pump, 1, FIRST | THIRD, "");
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    cr_assert(feature_level(pump.nodes[1].node->ring) == FEATURE_LEVEL_FLOOR);

    pump.is_cut[2] = true;
    pump_run(&pump, 2, 0, "");
    pump_time(&pump, 500);
    empty = pump.nodes[2].node->ring;
    cr_assert(feature_level(empty) == FEATURE_LEVEL_MAX);
    pump.is_cut[2] = false;
    for (uint32_t i = 0; i < 6000 && members_is_alone(empty->members); i++)
        step_with_late_tick(&pump, 3);
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    for (uint32_t i = 0; i < 3; i++)
        cr_expect(eq(u32, feature_level(pump.nodes[i].node->ring),
                     FEATURE_LEVEL_FLOOR));
    pump_end(&pump);
}

CASE(ring, there_are_64_prefixes_at_most)
{
    struct pump_client *clients[3];
    struct pump pump;
    char line[64];
    uint32_t i;

    start_three(&pump);
    for (i = 0; i < 3; i++)
        clients[i] = pump_client(&pump, i, i % 2);
    for (i = 0; i < 64; i++) {
        (void)snprintf(line, sizeof(line), "KULA.PREFIX SET p%u r 1\r\n", i);
        cr_expect(eq(str, pump_say(&pump, clients[i % 3], line),
                     (char *)(uintptr_t) "+OK\r\n"));
        if (i % 8 == 0) pump_time(&pump, 3000);
    }
    pump_time(&pump, 5000);
    SAYS(clients[1], "KULA.PREFIX SET q r 1",
         "-ERR the limit of 64 prefixes is reached\r\n");
    SAYS(clients[1], "KULA.PREFIX SET p7 r 2", "+OK\r\n");
    SAYS(clients[2], "KULA.PREFIX DEL p8", "+OK\r\n");
    pump_time(&pump, 3000);
    SAYS(clients[1], "KULA.PREFIX SET q r 1", "+OK\r\n");
    pump_end(&pump);
}

CASE(ring, a_quorum_that_is_set_on_one_node_is_set_on_all)
{
    struct pump pump;

    start_three(&pump);
    SAYS(pump_client(&pump, 1, 1),
         "CONFIG SET read-quorum 1 quorum-mode strict", "+OK\r\n");
    cr_expect(pump_until(&pump, all_have_quorum_one, 20000));
    SAYS(pump_client(&pump, 2, 0), "CONFIG GET read-quorum",
         "*2\r\n$11\r\nread-quorum\r\n$1\r\n1\r\n");
    SAYS(pump_client(&pump, 2, 1), "CONFIG SET read-quorum 2", "+OK\r\n");
    pump_time(&pump, 5000);
    cr_expect(eq(u32, atomic_load(&pump_replica(&pump, 1)->read_quorum), 2));
    cr_expect(atomic_load(&pump_replica(&pump, 0)->is_strict));
    pump_end(&pump);
}

CASE(ring, what_was_agreed_on_holds_from_the_first_command_after_a_start)
{
    struct pump_client *client;
    struct pump pump;

    pump_start(&pump);
    pump_run(&pump, 0, 0, "");
    cr_assert(pump_until(&pump, first_serves, 10000));
    client = pump_client(&pump, 0, 0);
    SAYS(client, "KULA.PREFIX SET ab w 3", "+OK\r\n");
    SAYS(client, "CONFIG SET write-quorum 3", "+OK\r\n");
    pump_time(&pump, 200);
    pump_stop(&pump, 0);
    pump_run(&pump, 0, 0, "");
    cr_assert(pump_until(&pump, first_serves, 10000));
    cr_expect(node_shared(pump.nodes[0].node)->prefixes != NULL);
    cr_expect(eq(u32, atomic_load(&pump_replica(&pump, 0)->write_quorum), 3));
    pump_end(&pump);
}

/* As CONFIG SET on another worker does, while worker 0 publishes. */
static void
set_write_quorum(struct pump_node *node)
{
    struct bytes one = BYTES_LIT("1");
    char why[SETTING_WHY_BYTES];

    node->on_save = NULL;
    cr_assert(settings_set(node->settings, SETTING_WRITE_QUORUM, &one, 1,
                           why) == ERR_OK);
}

CASE(ring, what_is_set_while_something_else_is_published_is_published_too)
{
    struct pump_client *client;
    struct pump pump;
    char text[512];
    uint32_t i;

    pump_start(&pump);
    pump_run(&pump, 0, 0, "");
    cr_assert(pump_until(&pump, first_serves, 10000));
    client = pump_client(&pump, 0, 1);
    for (i = 0; i < 2; i++) { /* nothing was agreed on before; 3 was */
        pump_time(&pump, 2000);
        pump.nodes[0].on_save = set_write_quorum;
        SAYS(client, "CONFIG SET read-quorum 1", "+OK\r\n");
        pump_time(&pump, 2000);
        cr_assert(pump.nodes[0].on_save == NULL);
        SAYS(client, "CONFIG GET write-quorum",
             "*2\r\n$12\r\nwrite-quorum\r\n$1\r\n1\r\n");
        read_agreed_text(&pump, 0, text, sizeof(text));
        cr_expect(strstr(text, "write-quorum N 1\n") != NULL, "%s", text);
        SAYS(client, "CONFIG SET read-quorum 3 write-quorum 3", "+OK\r\n");
    }
    pump_end(&pump);
}

CASE(ring, a_node_that_comes_back_takes_over_what_was_set_meanwhile)
{
    struct pump pump;

    start_three(&pump);
    pump_stop(&pump, 2);
    SAYS(pump_client(&pump, 1, 1),
         "CONFIG SET read-quorum 1 quorum-mode strict", "+OK\r\n");
    pump_time(&pump, 2000);
    pump_run(&pump, 2, FIRST | SECOND, "secret");
    cr_assert(pump_until(&pump, pump_is_whole, 30000));
    cr_expect(pump_until(&pump, all_have_quorum_one, 20000));
    buf_must_add(&pump.nodes[2].log, "", 1);
    cr_expect(strstr(pump.nodes[2].log.data, "read-quorum is 1 now") != NULL);
    pump_end(&pump);
}
