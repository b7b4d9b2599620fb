/* Coordinators that receive frames with damaged payloads. */
#include "cluster.h"

#include "base/memory.h"
#include "base/rng.h"
#include "support/scaled.h"

enum { NODES = 5, ROUNDS = 300, DAMAGE_ONE_IN = 12, EXTRA_BYTES = 8 };

static struct rng rng;
static uint32_t damaged_types; /* a bit for each enum frame_type */

static uint32_t
below(size_t bound)
{
    return (uint32_t)rng_below(&rng, bound);
}

/* Shorten or extend the payload, or change a byte. It gets an allocation of its
 * exact size, so that a sanitizer sees an overrun. */
static void
receive_damaged(struct coord *coord, struct link *link,
                const struct frame *frame)
{
    struct frame damaged = *frame;
    size_t size = frame->payload.size, i;
    char *data;

    if (below(DAMAGE_ONE_IN) != 0) {
        coord_frame(coord, link, frame);
        return;
    }
    if (below(3) == 0) size = below(size + EXTRA_BYTES);
    data = mem_must(max_u64(size, 1));
    for (i = 0; i < size; i++)
        data[i] = i < frame->payload.size ? frame->payload.data[i] : (char)i;
    if (size == frame->payload.size && size > 0)
        data[below(size)] = (char)below(below(2) == 0 ? 8 : 256);
    damaged.payload = bytes_of(data, size);
    if (frame->type < 32) damaged_types |= 1u << frame->type;
    coord_expect(coord, &damaged, 1);
    coord_frame(coord, link, &damaged);
    coord_expect(coord, NULL, 0);
    mem_free(data);
}

static void
send_any(uint32_t at)
{
    uint32_t a = below(8), b = below(8);

    switch (below(10)) {
    case 0: cluster_send(at, "SET s%u %u EX 100", a, b); break;
    case 1: cluster_send(at, "INCR s%u", a); break;
    case 2: cluster_send(at, "DEL s%u h%u", a, b); break;
    case 3: cluster_send(at, "MGET s%u s%u", a, b); break;
    case 4: cluster_send(at, "RENAME s%u s%u", a, b); break;
    case 5: cluster_send(at, "HSET h%u f%u value", a, b); break;
    case 6: cluster_send(at, "HGETALL h%u", a); break;
    default: cluster_send(at, "GET s%u", a); break;
    }
}

/* Reconnect broken links and drop the replies. Return true if none is due. */
static bool
step(void)
{
    struct buf replies = {0};
    bool is_idle = true;
    uint32_t at, to;

    cluster_run(1);
    for (at = 1; at <= NODES; at++) {
        struct coord *coord = cluster_coord(at);

        for (to = 1; to <= NODES; to++) {
            if (cluster_link(at, to)->state == LINK_BROKEN)
                cluster_reconnect(at, to);
        }
        is_idle &= coord->env->router->collect(coord, cluster_client(at),
                                               &replies, SIZE_MAX);
    }
    buf_deinit(&replies);
    return is_idle;
}

CASE(damage, every_command_is_still_answered)
{
    const uint32_t expected = 1u << FRAME_REQUEST | 1u << FRAME_REPLY |
                              1u << FRAME_COPY | 1u << FRAME_VERSIONS |
                              1u << FRAME_VERSIONS_ANSWER | 1u << FRAME_READ |
                              1u << FRAME_PEEK | 1u << FRAME_PEEK_ANSWER;
    uint32_t seeds = is_full_run() ? SCALED(300, 50) : 10, seed, i;

    for (seed = 1; seed <= seeds; seed++) {
        rng.state = seed;
        cluster_begin(NODES);
        /* the keepers would pass the damage on, and refuse each other */
        cluster_world()->lose_every = 1;
        cluster_set_receiver(receive_damaged);
        for (i = 0; i < ROUNDS; i++) {
            send_any(1 + below(NODES));
            (void)step();
        }
        cluster_set_receiver(coord_frame);
        for (i = 0; !step(); i++)
            cr_assert(i < 60000, "seed %u leaves a command unanswered", seed);
        cluster_end();
    }
    cr_expect(eq(u32, damaged_types & expected, expected));
}
