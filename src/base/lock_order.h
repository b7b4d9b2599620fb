/*
 * lock_order.h - the order of the locks that a command of a ring node meets.
 *
 * A thread may wait without a time limit only for a lock that is listed after
 * all that it holds:
 *
 *     1  phases      one phase of a transaction executes at a time
 *     2  gate        keeps new commands out while a thread needs exclusive use
 *     3  execution   each worker's own, held while its command executes
 *     4  slots       in ascending order
 *     5  sets        admission, positions and statuses of all replica sets
 *     6  evictor     its holder takes slots only with store_visit_slot()
 *     7  leaves      the commit log, leases, the heap and the like
 *
 * Only an executing command goes from 4 to 5. So a thread that holds the sets
 * exclusively, while no command executes, may wait for slots too.
 *
 * store_lock() and replication/host/guard.c assert the order of 1 to 5.
 */
#ifndef BASE_LOCK_ORDER_H
#define BASE_LOCK_ORDER_H

#include "base/base.h"

/*
 *     NONE --> SHARED --> EXCLUSIVE --> NONE
 *              SHARED --> NONE
 *              SHARED --> EXECUTING <--> RETURNED --> NONE
 */
enum sets_mode {
    SETS_MODE_NONE,
    SETS_MODE_EXECUTING, /* runs an admitted command, without the sets' lock */
    SETS_MODE_EXCLUSIVE, /* has the lock, and no command executes */
    SETS_MODE_SHARED,    /* has the lock, and commands may be executing */
    SETS_MODE_RETURNED,  /* has it again for its command, past the gate */
};

struct lock_order {
    uint8_t sets;     /* enum sets_mode */
    uint8_t worker;   /* with EXECUTING and RETURNED */
    bool is_writing;  /* likewise */
    bool is_dropping; /* see store/order.h */
    bool needs_room;  /* see store_visit_slot() */
};

extern thread_local struct lock_order lock_order;

static inline bool
lock_order_allows_slots(void)
{
    return lock_order.sets <= SETS_MODE_EXCLUSIVE;
}

#endif
