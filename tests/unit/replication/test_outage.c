#include "cluster/replication/host/outage.h"
#include "support/case.h"

enum { WAIT_MS = 3000, START_MS = 100 * 1000 };

static bool
waits(struct outage *outage, bool lacks_quorum, int64_t at_ms)
{
    outage_update(outage, (struct outage_news){.lacks_quorum = lacks_quorum,
                                               .wait_ms = WAIT_MS,
                                               .now_ms = START_MS + at_ms});
    return outage->is_waiting;
}

CASE(outage, has_one_wait)
{
    struct outage outage = {0};

    cr_assert(not(waits(&outage, false, 0)));
    cr_assert(waits(&outage, true, 1000));
    cr_assert(waits(&outage, true, 3999));
    cr_assert(not(waits(&outage, true, 4000)));
    cr_assert(not(waits(&outage, true, 60000)));
    cr_assert(not(waits(&outage, false, 61000)));
    cr_assert(eq(i64, outage.wait_ends_ms, START_MS + 4000));
}

CASE(outage, a_quorum_ends_the_wait)
{
    struct outage outage = {0};

    cr_assert(waits(&outage, true, 0));
    cr_assert(not(waits(&outage, false, 20)));
    cr_assert(eq(i64, outage.wait_ends_ms, START_MS + 20));
}

CASE(outage, quick_successors_share_the_wait)
{
    struct outage outage = {0};

    (void)waits(&outage, true, 0);
    (void)waits(&outage, false, 2000);
    cr_assert(waits(&outage, true, 3000));
    cr_assert(not(waits(&outage, true, 4000)));
    (void)waits(&outage, false, 5000);
    cr_assert(waits(&outage, true, 6000));
    cr_assert(not(waits(&outage, true, 6000 + ACTING_AFTER_MS)));
    (void)waits(&outage, false, 7000);
    cr_assert(waits(&outage, true, 7000 + WAIT_MS / 2));
    cr_assert(eq(i64, outage.wait_ends_ms, START_MS + 8500 + WAIT_MS));
}

CASE(outage, a_new_setting_shortens_a_wait_but_revives_none)
{
    struct outage_news news = {.lacks_quorum = true, .wait_ms = 300};
    struct outage outage = {0};

    (void)waits(&outage, true, 0);
    news.now_ms = START_MS + 500;
    outage_update(&outage, news);
    cr_assert(not(outage.is_waiting));
    cr_assert(not(waits(&outage, true, 600)));
}
