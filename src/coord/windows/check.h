/*
 * check.h - assert the numbered rules of README. Call these in CHECK_RULES().
 */
#ifndef COORD_WINDOWS_CHECK_H
#define COORD_WINDOWS_CHECK_H

#include "base/rule.h"
#include "cluster/replication/host/state.h"
#include "coord/windows/format.h"

/* A piece is about to run. The sets are locked. */
void window_check_run(const struct local_set *local,
                      const struct ledger_record *piece,
                      const struct window_head *run, int64_t wall_ms);
/* An ASK has named a window. Say if its ORDER could still be accepted. */
void window_check_denial(bool takes_order);

#endif
