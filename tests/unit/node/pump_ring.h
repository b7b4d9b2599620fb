/* pump_ring.h - what the tests of a pumped ring have in common. */
#ifndef UNIT_NODE_PUMP_RING_H
#define UNIT_NODE_PUMP_RING_H

#include "unit/node/pump.h"

#include "base/err.h"

enum { FIRST = 1, SECOND = 2, THIRD = 4 }; /* seeds */

static inline bool
first_serves(struct pump *pump)
{
    return !pump_is_loading(pump, 0);
}

static inline void
start_three(struct pump *pump)
{
    pump_start(pump);
    pump_run(pump, 0, 0, "secret");
    pump_run(pump, 1, FIRST | SECOND, "secret");
    pump_run(pump, 2, FIRST | SECOND, "secret");
    cr_assert(pump_until(pump, pump_is_whole, 30000));
    pump_time(pump, 2000);
    cr_assert(pump_is_whole(pump));
}

static inline int64_t
wall_ms(const struct pump *pump)
{
    return (int64_t)(pump_wall_us(pump) / 1000);
}

/* As if gossip had brought newer settings with these lines. */
static inline void
hear_settings(struct worker *worker, const char *lines)
{
    struct members *members = worker->node->ring->members;
    struct bytes before;

    ring_enter(worker);
    cr_assert(members_publish_settings(members,
                                       members_settings(members, &before) + 1,
                                       bytes_str(lines)) == ERR_OK);
    ring_leave(worker);
}

#define SAYS(client, text, reply)                                              \
    cr_expect(eq(str, pump_say(&pump, (client), text "\r\n"), (char *)(reply)))

#endif
