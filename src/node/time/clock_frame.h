/*
 * clock_frame.h - the payload of FRAME_CLOCK. A question has none. An answer is
 *
 *     u64 host | u64 ring | u64 stamps | u64 last run | u8 source
 *
 * in Unix milliseconds. Later releases may append fields.
 */
#ifndef NODE_TIME_CLOCK_FRAME_H
#define NODE_TIME_CLOCK_FRAME_H

#include "bus/wire.h"
#include "node/time/ring_clock.h"

/* Far beyond any clock, and small enough for sums of microseconds. */
#define CLOCK_FRAME_MAX_MS (INT64_C(1) << 48)

static inline void
clock_frame_write(const struct clock_report *report, struct buf *out)
{
    wire_put_u64(out, (uint64_t)report->host_ms);
    wire_put_u64(out, (uint64_t)report->ring_ms);
    wire_put_u64(out, (uint64_t)report->stamp_ms);
    wire_put_u64(out, (uint64_t)report->last_run_ms);
    wire_put_u8(out, (uint8_t)report->source);
}

static inline int64_t
clock_frame_read_ms(struct wire_reader *reader)
{
    uint64_t ms = wire_u64(reader);

    reader->is_bad |= ms > CLOCK_FRAME_MAX_MS;
    return (int64_t)ms;
}

/* Return false if it is malformed. */
static inline bool
clock_frame_read(struct bytes bytes, struct clock_report *out)
{
    struct wire_reader reader = wire_reader(bytes);

    out->host_ms = clock_frame_read_ms(&reader);
    out->ring_ms = clock_frame_read_ms(&reader);
    out->stamp_ms = clock_frame_read_ms(&reader);
    out->last_run_ms = clock_frame_read_ms(&reader);
    out->source = (enum time_source)wire_u8(&reader);
    return !reader.is_bad && out->source <= TIME_AGREED;
}

#endif
