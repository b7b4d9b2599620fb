#include "coord/search/check.h"

static bool
is_intact(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    return info.is_whole && info.seal.index == 0 && !local->is_damaged;
}

void
search_check_round(const struct local_set *local, const struct rset_read *read)
{
    ASSERT_RULE(9, is_intact(local));
    ASSERT_RULE(9, ring_set_is_voter(local->set, local->self));
    ASSERT_RULE(10, read->copies >= ring_set_overlap(local->set) ||
                        rset_lease(local->log).until_ms != 0 ||
                        local->removed != 0);
}

void
search_check_proven(const struct local_set *local, const struct rset_read *read)
{
    ASSERT_RULE(9, is_intact(local));
    ASSERT_RULE(10, read->is_confirmed);
    ASSERT_RULE(10,
                !position_less(rset_info(local->log).position, read->needs));
    ASSERT_RULE(11, local->ledger.prepares + local->ledger.holds == 0);
}

void
search_check_committed(const struct local_set *local, uint64_t run,
                       struct rset_ticket ticket)
{
    struct rset_info info = rset_info(local->log);

    ASSERT_RULE(9, is_intact(local));
    ASSERT_RULE(9, local->run == run && info.repairs == ticket.repairs);
    ASSERT_RULE(12, info.commit >= ticket.index);
}
