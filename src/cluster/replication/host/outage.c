#include "cluster/replication/host/outage.h"

/* A node sees the quorum return late, after redialling and an election. So half
 * a wait of calm is enough to make the next outage a new one. */
static void
begin(struct outage *outage, struct outage_news news)
{
    if (news.now_ms - outage->ended_ms >= news.wait_ms / 2)
        outage->earlier_ms = 0;
    outage->began_ms = news.now_ms - news.age_ms;
    outage->is_waiting = true;
}

static void
end(struct outage *outage, int64_t now_ms)
{
    outage->earlier_ms += now_ms - outage->began_ms;
    outage->ended_ms = now_ms;
    if (outage->is_waiting && now_ms < outage->wait_ends_ms)
        outage->wait_ends_ms = now_ms;
    outage->is_waiting = false;
}

/* Even after earlier outages, the loss of a primary gets time for an election.
 */
static int64_t
wait_left_ms(const struct outage *outage, int64_t wait_ms)
{
    int64_t least_ms = wait_ms < ACTING_AFTER_MS ? wait_ms : ACTING_AFTER_MS;
    int64_t left_ms = wait_ms - outage->earlier_ms;

    return left_ms > least_ms ? left_ms : least_ms;
}

void
outage_update(struct outage *outage, struct outage_news news)
{
    ASSERT(news.wait_ms >= 0 && news.age_ms >= 0);
    if (news.lacks_quorum && !outage->lacks_quorum) begin(outage, news);
    if (!news.lacks_quorum && outage->lacks_quorum) end(outage, news.now_ms);
    outage->lacks_quorum = news.lacks_quorum;
    /* A new setting moves the end of a wait, but revives none that is over. */
    if (outage->is_waiting) {
        outage->wait_ends_ms =
            outage->began_ms + wait_left_ms(outage, news.wait_ms);
        outage->is_waiting = news.now_ms < outage->wait_ends_ms;
    }
    ASSERT(outage->lacks_quorum || !outage->is_waiting);
}
