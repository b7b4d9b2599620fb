/*
 * held_frames.h - copies that arrived before the change that they build on.
 *
 * A primary's workers send over different links, so the change sets of one key
 * can overtake each other. An early copy waits here, with the copies and
 * REPLY_EXECUTED frames behind it on its link. Each link is in execution order,
 * so the oldest missing change is never behind a waiting one. The link
 * acknowledges none of them until they are handled.
 */
#ifndef COORD_HELD_FRAMES_H
#define COORD_HELD_FRAMES_H

#include "coord/coord_link.h"

enum {
    HELD_FRAME_MS = 50, /* then the missing change is taken to be lost */
    HELD_BYTES_MAX = 16 * 1024 * 1024, /* of one link; then nothing waits */
};

static inline bool
held_frames_any(const struct link *link)
{
    return UNLIKELY(coord_link_of(link)->held.used > 0);
}

/* Queue a copy of the frame. */
void held_frames_push(struct coord *coord, struct link *link,
                      const struct frame *frame);
/* Remove the oldest frame, whose payload stays valid until held_frames_done().
 * Return true if it may wait longer. */
bool held_frames_take(struct coord *coord, struct link *link,
                      struct frame *out);
/* Free that frame, or put it back. */
void held_frames_done(struct coord *coord, struct link *link, bool is_kept);
/* Drop all frames of a lost link. */
void held_frames_drop(struct coord *coord, struct link *link);

#endif
