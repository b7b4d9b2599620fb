/*
 * check.h - assert the README's rules for an undivided ring. Call these through
 * CHECK_RULES(), with the sets' lock.
 */
#ifndef COORD_SEARCH_CHECK_H
#define COORD_SEARCH_CHECK_H

#include "base/rule.h"
#include "cluster/replication/host/local_set.h"

/* A follower has begun this proof. */
void search_check_round(const struct local_set *local,
                        const struct rset_read *read);
/* It may scan now. */
void search_check_proven(const struct local_set *local,
                         const struct rset_read *read);
/* An owner is about to send what it has found. */
void search_check_committed(const struct local_set *local, uint64_t run,
                            struct rset_ticket ticket);

#endif
