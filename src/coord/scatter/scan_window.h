/*
 * scan_window.h - one call of SCAN, served by several primaries at once.
 *
 * Neighbouring slots have different owners, so one node's run of slots may hold
 * few keys. A window is a range of slots with about COUNT keys. Its primaries
 * scan their shares (keyspace_serve()), and the result is complete up to where
 * the first of them has stopped.
 */
#ifndef COORD_SCATTER_SCAN_WINDOW_H
#define COORD_SCATTER_SCAN_WINDOW_H

#include "bus/wire.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"

#define SCAN_WINDOW_END UINT64_MAX /* the position after the last key */

/* The order of store_scan(). */
static inline uint64_t
scan_window_position(const struct store_key *key)
{
    return (uint64_t)key->slot << 32 | key->hash >> 32;
}

/* Return a request for each primary of the window that looks at up to `count`
 * keys, or NULL if a slot has no primary. */
struct parts *scan_window_requests(struct coord *coord,
                                   const struct cmd_call *call, enum join join,
                                   struct store_span window, uint64_t count);
/* Read a reply up to its names. Return where the primary has stopped, or 0
 * after an error. */
uint64_t scan_window_open(struct wire_reader *reply, uint32_t switches);

/* Return the requests for a valid SCAN. Return NULL if a local step would do,
 * or if the primaries cannot be asked. */
struct parts *scan_window_plan(struct coord *coord, const struct cmd_call *call,
                               uint64_t cursor, uint64_t count);
/* Write the op's reply. Return false if some primary has not answered. */
bool scan_window_join(const struct coord *coord, struct op *op);

#endif
