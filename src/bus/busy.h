/*
 * busy.h - signs of life for a worker that is in a long turn.
 *
 * Such a worker cannot answer a PING, so a watchdog sends BUSY frames on its
 * links. These are the rules that the server's watchdog (os/loop/watchdog.c)
 * and the simulator's share.
 */
#ifndef BUS_BUSY_H
#define BUS_BUSY_H

#include "base/timing.h"
#include "bus/link.h"

/* Return true if a link is owed a BUSY frame. Like a PONG, the frame is an
 * answer: a node that cannot hear its peer must fall silent. */
static inline bool
busy_is_owed(int64_t turn_ms, int64_t heard_ms, bool has_unread)
{
    return has_unread || turn_ms - heard_ms <= LINK_SILENT_MS;
}

/* Append a BUSY frame. `wall_ms` must not be later than the time of the frames
 * that follow it, or the peer would conclude that our clock was set back. */
static inline void
busy_write(struct buf *out, int64_t wall_ms)
{
    struct frame frame = {.type = FRAME_BUSY, .wall_ms = (uint64_t)wall_ms};

    frame_end(out, frame_begin(out, &frame));
}

#endif
