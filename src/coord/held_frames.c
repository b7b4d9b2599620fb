/*
 * The queue is one buffer of headers, each followed by its payload.
 */
#include "coord/held_frames.h"

struct held {
    struct frame frame;
    int64_t until_ms;
};

/* Other workers wake this one when they apply a change. */
static void
count_link(struct coord *coord, bool is_holding)
{
    uint64_t bit = UINT64_C(1) << coord->env->worker % 64;

    coord->holding_links += is_holding ? 1u : UINT32_MAX;
    if (is_holding) {
        atomic_fetch_or(&coord->replica->holding_workers, bit);
    } else if (coord->holding_links == 0) {
        atomic_fetch_and(&coord->replica->holding_workers, ~bit);
    }
}

void
held_frames_push(struct coord *coord, struct link *link,
                 const struct frame *frame)
{
    struct coord_link *from = coord_link_of(link);
    const struct held held = {*frame, coord_now(coord) + HELD_FRAME_MS};

    if (from->held.used == 0) count_link(coord, true);
    if (from->held_at > from->held.used / 2) {
        from->held.used -= from->held_at;
        memmove(from->held.data, from->held.data + from->held_at,
                from->held.used);
        from->held_at = 0;
    }
    buf_must_add(&from->held, &held, sizeof(held));
    buf_must_add(&from->held, frame->payload.data, frame->payload.size);
    from->held_copies += frame->type == FRAME_COPY;
}

static struct held
oldest(const struct coord_link *from)
{
    struct held held;

    memcpy(&held, from->held.data + from->held_at, sizeof(held));
    held.frame.payload.data = from->held.data + from->held_at + sizeof(held);
    return held;
}

bool
held_frames_take(struct coord *coord, struct link *link, struct frame *out)
{
    struct coord_link *from = coord_link_of(link);
    struct held held = oldest(from);

    *out = held.frame;
    from->held_copies -= out->type == FRAME_COPY;
    return coord_now(coord) < held.until_ms &&
           from->held.used - from->held_at < HELD_BYTES_MAX;
}

void
held_frames_done(struct coord *coord, struct link *link, bool is_kept)
{
    struct coord_link *from = coord_link_of(link);
    struct held held = oldest(from);

    if (is_kept) {
        from->held_copies += held.frame.type == FRAME_COPY;
        return;
    }
    from->held_at += sizeof(held) + held.frame.payload.size;
    if (from->held_at == from->held.used) held_frames_drop(coord, link);
}

void
held_frames_drop(struct coord *coord, struct link *link)
{
    struct coord_link *from = coord_link_of(link);

    if (from->held.used > 0) count_link(coord, false);
    buf_deinit(&from->held);
    from->held_at = 0;
    from->held_copies = 0;
}
