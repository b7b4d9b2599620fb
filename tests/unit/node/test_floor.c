/* Rings whose feature level is below the lowest that this release runs. */
#include "unit/node/pump_ring.h"

#include "cluster/member/inside.h"
#include "node/services/settings/feature.h"
#include "node/services/settings/floor.h"
#include "storage/store/merge/provisional.h"

#define LEVEL_9 "feature-level 9 on\n"
#define LEVEL_11 "feature-level 11 on\n"

static struct ring *
ring_of(struct pump *pump, uint32_t place)
{
    return pump->nodes[place].node->ring;
}

/* Leave a stopped ring of three, whose saved settings are these lines. */
static void
stop_with(struct pump *pump, const char *lines)
{
    start_three(pump);
    for (uint32_t i = 0; i < 3; i++) {
        struct members *members = ring_of(pump, i)->members;

        members->settings.used = 0;
        buf_must_printf(&members->settings, "%s", lines);
        cr_assert(saved_write(members));
        pump_stop(pump, i);
    }
}

static void
start_first(struct pump *pump, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        pump_run(pump, i, FIRST | SECOND, "secret");
}

static bool
has_logged(struct pump *pump, uint32_t place, const char *text)
{
    struct bytes log = buf_bytes(&pump->nodes[place].log);

    return memmem(log.data, log.size, text, strlen(text)) != NULL;
}

/* Return true if the node would deliver a numbered write of that time. */
static bool
delivers_numbered(struct pump *pump, uint32_t node, int64_t wall_ms)
{
    struct store *store = pump->nodes[node].node->shared.store;
    const struct store_key key = store_key(store, 0, BYTES_LIT("k"));
    struct buf cells = {0};
    struct record record;
    bool has_cell;

    record_begin(&record, RECORD_VALUE, 0, key.name,
                 stamp_numbered(stamp_next(STAMP_NEVER, wall_ms, 9)));
    record.value = BYTES_LIT("v");
    store_lock(store, key.slot);
    (void)store_merge(store, &key, &record, wall_ms, NULL);
    cr_assert(cell_export(store, key.slot, key.hash, STAMP_NEVER, &cells));
    store_unlock(store, key.slot);
    has_cell = cells.used > 0;
    buf_deinit(&cells);
    return has_cell;
}

CASE(floor, an_old_ring_raises_itself_to_the_floor_and_no_further)
{
    struct pump pump;

    stop_with(&pump, LEVEL_11);
    start_first(&pump, 3);
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    pump_time(&pump, 10000);
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect(feature_level(ring_of(&pump, i)) == FEATURE_LEVEL_FLOOR);
        cr_expect(not(delivers_numbered(&pump, i, wall_ms(&pump) - 60000)));
    }
    SAYS(pump_client(&pump, 1, 0), "KULA.FEATURE RAISE", "+OK\r\n");
    pump_time(&pump, 5000);
    cr_expect(feature_level(ring_of(&pump, 0)) == FEATURE_LEVEL_MAX);
    pump_end(&pump);
}

CASE(floor, a_missing_member_keeps_the_others_loading_until_it_starts)
{
    struct pump pump;

    stop_with(&pump, LEVEL_11);
    start_first(&pump, 2);
    pump_time(&pump, 30000);
    for (uint32_t i = 0; i < 2; i++) {
        cr_expect(pump_is_loading(&pump, i));
        cr_expect(eq(u32, feature_level(ring_of(&pump, i)), 11));
        cr_expect(strstr(floor_blocker(ring_of(&pump, i)),
                         "(h:6002) is unreachable") != NULL);
    }
    pump_run(&pump, 2, FIRST | SECOND, "secret");
    cr_expect(pump_until(&pump, pump_is_whole, 20000));
    pump_end(&pump);
}

CASE(floor, force_does_without_a_dead_member_which_follows_when_it_returns)
{
    struct pump_client *client;
    struct pump pump;

    stop_with(&pump, LEVEL_11);
    start_first(&pump, 2);
    pump_time(&pump, 30000);
    client = pump_client(&pump, 0, 1);
    cr_expect(strstr(pump_say(&pump, client, "KULA.FEATURE RAISE\r\n"),
                     "is unreachable") != NULL);
    SAYS(client, "KULA.FEATURE RAISE FORCE", "+OK\r\n");
    pump_time(&pump, 10000);
    SAYS(client, "KULA.FEATURE UNBLOCK", "+OK\r\n"); /* too late to matter */
    SAYS(client, "SET k v", "+OK\r\n");
    pump_run(&pump, 2, FIRST | SECOND, "secret");
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    cr_expect(feature_level(ring_of(&pump, 2)) == FEATURE_LEVEL_FLOOR);
    cr_expect(not(has_logged(&pump, 2, "raised the ring")));
    pump_end(&pump);
}

CASE(floor, only_stamps_after_the_raise_count_as_numbered)
{
    struct pump pump;
    int64_t before_ms;

    stop_with(&pump, LEVEL_9);
    before_ms = wall_ms(&pump);
    start_first(&pump, 3);
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    pump_time(&pump, 10000);
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect(delivers_numbered(&pump, i, before_ms));
        cr_expect(not(delivers_numbered(&pump, i, wall_ms(&pump))));
    }
    pump_end(&pump);
}

CASE(floor, the_level_never_spreads_without_the_time_of_its_raise)
{
    struct worker *worker;
    struct pump pump;
    int64_t raised_ms;
    char lines[96];

    stop_with(&pump, LEVEL_9);
    start_first(&pump, 2);
    pump_time(&pump, 5000);
    worker = node_worker(pump.nodes[0].node, 0);
    raised_ms = wall_ms(&pump);
    (void)snprintf(lines, sizeof(lines),
                   "feature-level 12 on\nnumbered-stamps %lld on\n",
                   (long long)raised_ms);
    pump.is_cut[1] = true;
    pump_time(&pump, 5000);
    hear_settings(worker, lines);
    hear_settings(worker, "read-quorum 1 2\n");
    pump_time(&pump, 500);
    pump.is_cut[1] = false;
    pump_time(&pump, 10000);
    cr_assert(feature_level(ring_of(&pump, 1)) == FEATURE_LEVEL_FLOOR);
    cr_expect(delivers_numbered(&pump, 1, raised_ms - 1));
    cr_expect(not(delivers_numbered(&pump, 1, raised_ms + 5000)));
    pump_end(&pump);
}

/* Otherwise, peers of the previous release would use smaller quorums. */
CASE(floor, a_ring_without_default_quorums_gets_them_but_not_search)
{
    struct pump pump;
    struct bytes text;

    stop_with(&pump, "");
    start_first(&pump, 3);
    cr_assert(pump_until(&pump, pump_is_whole, 20000));
    (void)members_settings(ring_of(&pump, 1)->members, &text);
    cr_expect(memmem(text.data, text.size, "conditional-default 2 ", 22) !=
              NULL);
    cr_expect(not(node_shared(pump.nodes[1].node)->searches_by_default));
    pump_end(&pump);
}

static void
age_peers_of_first(struct pump *pump)
{
    for (uint32_t i = 0; i < PUMP_WORKERS; i++) {
        struct bus *bus = node_worker(pump->nodes[0].node, i)->bus;

        for (struct bus_link *link = bus->links; link != NULL;
             link = link->next)
            link->peer_level = FEATURE_LEVEL_FLOOR - 1;
    }
    pump_time(pump, 5000);
}

CASE(floor, an_older_release_ends_only_a_node_that_is_below_the_floor)
{
    struct pump pump;

    stop_with(&pump, LEVEL_11);
    start_first(&pump, 2);
    pump_time(&pump, 5000);
    age_peers_of_first(&pump);
    cr_expect(floor_old_peer(ring_of(&pump, 0)) != NULL);
    pump_end(&pump);

    start_three(&pump);
    age_peers_of_first(&pump);
    cr_expect(floor_old_peer(ring_of(&pump, 0)) == NULL);
    pump_end(&pump);
}

CASE(floor, settings_that_a_dead_member_has_named_do_not_block_for_ever)
{
    struct pump pump;

    stop_with(&pump, LEVEL_11);
    start_first(&pump, 2);
    for (uint32_t i = 0; i < 2; i++)
        ring_of(&pump, i)->members->heard_settings_version = UINT64_MAX;
    pump_time(&pump, 30000);
    cr_expect(strstr(floor_blocker(ring_of(&pump, 0)), "is unreachable") !=
              NULL);
    SAYS(pump_client(&pump, 0, 1), "KULA.FEATURE UNBLOCK", "+OK\r\n");
    pump_time(&pump, 10000);
    for (uint32_t i = 0; i < 2; i++) {
        cr_expect(feature_level(ring_of(&pump, i)) == FEATURE_LEVEL_FLOOR);
        cr_expect(not(pump_is_loading(&pump, i)));
    }
    pump_end(&pump);
}
