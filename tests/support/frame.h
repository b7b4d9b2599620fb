/*
 * frame.h - write a whole frame with its payload.
 */
#ifndef SUPPORT_FRAME_H
#define SUPPORT_FRAME_H

#include "bus/frame.h"
#include "bus/wire.h"

static inline void
frame_write(struct buf *out, const struct frame *frame)
{
    size_t place = frame_begin(out, frame);

    wire_put_raw(out, frame->payload);
    frame_end(out, place);
}

#endif
