/* Which round trips widen the admission window. */
#include "bed.h"

enum { ANSWERED = 8000, NARROW = ANSWERED / 4, WAN_MS = 80, QUEUED_MS = 900 };

static struct coord *coord;
static struct link links[4]; /* by member */

static void
set_links(bool are_open)
{
    for (uint32_t number = 2; number <= 3; number++) {
        if (are_open) {
            coord_link_open(coord, &links[number], number);
        } else {
            coord_link_lost(coord, &links[number]);
        }
    }
}

/* Node 1 is in data centre 1. Nodes 2 and 3 are in `others_dc`. */
static void
begin(uint64_t others_dc)
{
    coord = bed_begin();
    atomic_store(&coord->view->dc[1], 1);
    atomic_store(&coord->view->dc[2], others_dc);
    atomic_store(&coord->view->dc[3], others_dc);
    set_links(true);
}

static void
end(void)
{
    set_links(false);
    bed_end();
}

static void
pass(int64_t ms)
{
    coord->env->now_ms += ms;
    coord_turn(coord);
}

/* Return how many operations node 1 may have in flight after a period with
 * ANSWERED remote answers, if its two links have measured these round trips. */
static uint32_t
window_with(int64_t to_2_ms, int64_t to_3_ms)
{
    struct admission admission;

    links[2].round_trip_ms = to_2_ms;
    links[3].round_trip_ms = to_3_ms;
    pass(coord->timeout_ms / 4 + 1);
    admission = coord->admission;
    admission.unanswered = ANSWERED;
    while (admission.unanswered > 0)
        admission_leave(&admission, 1, true);
    while (admission_allowance(&admission, admission.unanswered) > 0)
        admission_enter(&admission, 1);
    return admission.unanswered;
}

CASE(admission, queues_within_a_data_centre_are_not_distance)
{
    begin(1);
    cr_expect(eq(u32, window_with(QUEUED_MS, QUEUED_MS), NARROW));
    end();
}

CASE(admission, the_quickest_link_gives_a_data_centres_distance)
{
    uint32_t window;

    begin(2);
    window = window_with(WAN_MS, QUEUED_MS);
    cr_expect(gt(u32, window, NARROW));
    cr_expect(eq(u32, window_with(WAN_MS, WAN_MS), window));
    end();
}

CASE(admission, wan_links_that_reopen_under_load_keep_the_distance)
{
    uint32_t window;

    begin(2);
    window = window_with(WAN_MS, WAN_MS);
    set_links(false);
    set_links(true);
    cr_expect(eq(u32, window_with(QUEUED_MS, QUEUED_MS), window));
    end();
}

CASE(admission, the_distance_is_capped)
{
    uint32_t window;

    begin(2);
    coord_set_timeout(coord, 2000);
    links[2].grace_ms = links[3].grace_ms = LINK_SILENT_MS;
    window = window_with(QUEUED_MS, QUEUED_MS);
    cr_expect(eq(u32, window_with(ADMISSION_ROUND_TRIP_MAX_MS, 0), window));
    end();
}

/* Return the length of node 1's next period, which the window grows with. */
static int64_t
period_with(int64_t timeout_ms, int64_t grace_ms)
{
    coord_set_timeout(coord, timeout_ms);
    links[2].grace_ms = links[3].grace_ms = grace_ms;
    coord->admission.period_end_ms = 0;
    pass(1);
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
    end();
}

CASE(admission, one_distant_link_does_not_lengthen_the_period)
{
    int64_t usual_ms;

    begin(2);
    usual_ms = period_with(2000, 0);
    for (uint32_t distant = 2; distant <= 3; distant++) {
        links[distant].grace_ms = LINK_SILENT_MS;
        links[5 - distant].grace_ms = 0;
        coord->admission.period_end_ms = 0;
        pass(1);
        cr_expect(eq(i64, coord->admission.period_end_ms - coord_now(coord),
                     usual_ms));
    }
    end();
}

/* Return the eighths of the window that an answered command earns. */
static uint64_t
earned_with(enum quorum_scope scope)
{
    struct client client = {0};
    struct cmd_call call = {.client = &client,
                            .spec = cmd_find_name(BYTES_LIT("set"))};

    atomic_store(&coord->view->scope, (uint8_t)scope);
    coord->admission.earned = 0;
    op_end(coord, op_for_node(coord, &call));
    return coord->admission.earned;
}

CASE(admission, local_writes_at_home_get_no_allowance)
{
    struct ring_view *view;

    begin(2);
    view = coord->view;
    atomic_store(&view->dc[2], 1);
    (void)window_with(1, WAN_MS);
    cr_expect(eq(u64, earned_with(SCOPE_LOCAL), 2));
    cr_expect(gt(u64, earned_with(SCOPE_EACH), 2));
    atomic_fetch_or(&view->health[1], PEER_AWAY);
    cr_expect(gt(u64, earned_with(SCOPE_LOCAL), 2));
    end();
}

CASE(admission, each_client_keeps_its_share_of_a_full_window)
{
    struct admission admission = {.earned = 8 * 1000};

    for (uint32_t i = 0; i < 20; i++)
        admission_add_client(&admission);
    admission_enter(&admission, 1000);
    cr_expect(eq(u64, admission_allowance(&admission, 951), 0));
    cr_expect(eq(u64, admission_allowance(&admission, 1), 49));
    /* Clients that are between two batches still count. */
    for (uint32_t i = 0; i < 10; i++)
        admission_remove_client(&admission);
    cr_expect(eq(u64, admission_allowance(&admission, 1), 49));
    /* However many there are, a short pipeline stays whole. */
    for (uint32_t i = 0; i < 500; i++)
        admission_add_client(&admission);
    cr_expect(gt(u64, admission_allowance(&admission, 15), 0));
    admission_enter(&admission, 1000);
    cr_expect(eq(u64, admission_allowance(&admission, 1), 0));
}
