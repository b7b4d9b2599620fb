/* Which round trips widen the admission window. */
#include "cluster.h"

enum { ANSWERED = 8000, NARROW = ANSWERED / 4, WAN_MS = 80, QUEUED_MS = 900 };

/* Node 1 is in data centre 1. Nodes 2 and 3 are in `others_dc`. */
static void
begin(uint64_t others_dc)
{
    struct replica *replica;

    cluster_begin(3);
    replica = cluster_coord(1)->replica;
    atomic_store(&replica->dc[1], 1);
    atomic_store(&replica->dc[2], others_dc);
    atomic_store(&replica->dc[3], others_dc);
}

/* Return how many operations node 1 may have in flight after a period with
 * ANSWERED remote answers, if its two links have measured these round trips. */
static uint32_t
window_with(int64_t to_2_ms, int64_t to_3_ms)
{
    const struct coord *coord = cluster_coord(1);
    struct admission admission;

    cluster_link(1, 2)->round_trip_ms = to_2_ms;
    cluster_link(1, 3)->round_trip_ms = to_3_ms;
    cluster_wait(coord->timeout_ms / 4 + 1);
    admission = coord->admission;
    admission.unanswered = ANSWERED;
    while (admission.unanswered > 0)
        admission_leave(&admission, true);
    while (!admission_is_full(&admission))
        admission_enter(&admission);
    return admission.unanswered;
}

CASE(admission, queues_within_a_data_centre_are_not_distance)
{
    begin(1);
    cr_expect(eq(u32, window_with(QUEUED_MS, QUEUED_MS), NARROW));
    cluster_end();
}

CASE(admission, the_quickest_link_gives_a_data_centres_distance)
{
    uint32_t window;

    begin(2);
    window = window_with(WAN_MS, QUEUED_MS);
    cr_expect(gt(u32, window, NARROW));
    cr_expect(eq(u32, window_with(WAN_MS, WAN_MS), window));
    cluster_end();
}

CASE(admission, wan_links_that_reopen_under_load_keep_the_distance)
{
    uint32_t window;

    begin(2);
    window = window_with(WAN_MS, WAN_MS);
    cluster_reconnect(1, 2);
    cluster_reconnect(1, 3);
    cluster_deliver_all();
    cr_expect(eq(u32, window_with(QUEUED_MS, QUEUED_MS), window));
    cluster_end();
}

CASE(admission, the_distance_is_capped)
{
    uint32_t window;

    begin(2);
    coord_set_timeout(cluster_coord(1), 2000);
    cluster_link(1, 2)->grace_ms = cluster_link(1, 3)->grace_ms =
        LINK_SILENT_MS;
    window = window_with(QUEUED_MS, QUEUED_MS);
    cr_expect(eq(u32, window_with(ADMISSION_ROUND_TRIP_MAX_MS, 0), window));
    cluster_end();
}

/* Return the length of node 1's next period, which the window grows with. */
static int64_t
period_with(int64_t timeout_ms, int64_t grace_ms)
{
    struct coord *coord = cluster_coord(1);

    coord_set_timeout(coord, timeout_ms);
    cluster_link(1, 2)->grace_ms = cluster_link(1, 3)->grace_ms = grace_ms;
    coord->admission.period_end_ms = 0;
    cluster_wait(1);
    return coord->admission.period_end_ms - coord_now(coord);
}

CASE(admission, a_longer_timeout_counts_only_if_links_are_as_patient)
{
    int64_t usual_ms;

    begin(2);
    usual_ms = period_with(1000, 0);
    cr_expect(eq(i64, period_with(2000, 0), usual_ms));
    cr_expect(gt(i64, period_with(2000, LINK_SILENT_MS), usual_ms));
    cr_expect(lt(i64, period_with(500, 0), usual_ms));
    cluster_end();
}

/* Return the eighths of the window that a write at node 1 earns. */
static uint64_t
earned_by_write(enum quorum_scope scope, uint32_t primary)
{
    struct coord *coord = cluster_coord(1);

    atomic_store(&coord->replica->scope, (uint8_t)scope);
    coord->admission.earned = 0;
    (void)cluster_send(1, "SET %s v", cluster_key(primary));
    cluster_deliver_all();
    EXPECT_TEXT(cluster_replies(1), "+OK");
    return coord->admission.earned;
}

CASE(admission, local_writes_at_home_get_no_allowance)
{
    struct replica *replica;

    begin(2);
    replica = cluster_coord(1)->replica;
    atomic_store(&replica->dc[2], 1);
    (void)window_with(1, WAN_MS);
    cr_expect(eq(u64, earned_by_write(SCOPE_LOCAL, 1), 2));
    cr_expect(eq(u64, earned_by_write(SCOPE_LOCAL, 2), 2));
    cr_expect(gt(u64, earned_by_write(SCOPE_EACH, 1), 2));
    atomic_fetch_or(&replica->health[1], PEER_AWAY);
    cr_expect(gt(u64, earned_by_write(SCOPE_LOCAL, 3), 2));
    cluster_end();
}
