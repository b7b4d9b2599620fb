#include "base/err.h"
#include "base/rng.h"
#include "cluster/replication/log/channel.h"
#include "support/case.h"

enum { MESSAGE_MAX = 300, MESSAGES = 200 };

struct pipe {
    struct channel from, to;
    uint64_t received, in_place, shared;
    const char *last_tail;
    size_t size_max;
    int error;
};

static struct bytes
message_of(uint64_t id, char *space)
{
    struct rng rng = {id};
    size_t size = rng_below(&rng, id % 2 ? 3 : MESSAGE_MAX);

    for (size_t i = 0; i < size; i++)
        space[i] = (char)rng_next(&rng);
    return bytes_of(space, size);
}

static void
carry(void *context, uint16_t node, const struct bytes *parts,
      struct shared_block *block)
{
    struct pipe *pipe = context;
    char space[MESSAGE_MAX];
    struct buf frame = {0};
    struct bytes message;
    uint64_t id;
    int taken;

    (void)node;
    if (block != NULL) pipe->shared += parts[CHANNEL_FRAME_PARTS - 1].size;
    for (uint32_t i = 0; i < CHANNEL_FRAME_PARTS; i++)
        buf_must_add(&frame, parts[i].data, parts[i].size);
    pipe->last_tail = parts[CHANNEL_FRAME_PARTS - 1].data;
    cr_assert(channel_add_frame(&pipe->to, buf_bytes(&frame)) == ERR_OK);
    while ((taken = channel_take(&pipe->to, pipe->size_max, &id, &message)) >
           0) {
        cr_assert(eq(u64, id, pipe->received));
        cr_assert(bytes_equal(message, message_of(id, space)));
        pipe->received++;
        pipe->in_place +=
            (uintptr_t)message.data - (uintptr_t)frame.data <= frame.used;
    }
    if (taken < 0) pipe->error = taken;
    memset(frame.data, 0xff, frame.used);
    buf_deinit(&frame);
}

/* Every third message is put through, if it fits. */
static struct pipe
run(size_t frame_max, size_t size_max)
{
    struct pipe pipe = {.from.out.run = UINT64_MAX, .size_max = size_max};
    const struct channel_sink sink = {carry, &pipe, 1, frame_max};
    char space[MESSAGE_MAX];

    for (uint64_t id = 0; id < MESSAGES; id++) {
        size_t size = message_of(id, space).size;
        struct bytes head = bytes_of(space, size / 4);
        struct bytes body = bytes_of(space + head.size, size - head.size);
        bool is_sent = id % 3 == 0 &&
                       channel_put_through(&pipe.from, id, head, body, &sink);

        cr_assert(!is_sent || pipe.last_tail == body.data);
        if (!is_sent) channel_put(&pipe.from, id, head, body);
        while (id % 5 == 4 && channel_unsent(&pipe.from) > 0)
            channel_send_frame(&pipe.from, &sink);
    }
    channel_deinit(&pipe.from);
    channel_deinit(&pipe.to);
    return pipe;
}

CASE(channel, messages_arrive_in_order_wherever_frames_end)
{
    for (size_t frame_max = 1; frame_max < 700; frame_max += 1 + frame_max / 8)
        cr_assert(eq(u64, run(frame_max, MESSAGE_MAX).received, MESSAGES));
}

CASE(channel, whole_messages_are_read_in_their_frame)
{
    cr_assert(eq(u64, run(4096, MESSAGE_MAX).in_place, MESSAGES));
}

CASE(channel, a_message_above_the_limit_ends_the_stream)
{
    struct pipe whole = run(4096, MESSAGE_MAX - 20);
    struct pipe split = run(7, MESSAGE_MAX - 20);

    cr_assert(whole.error == ERR_LIMIT && split.error == ERR_LIMIT);
    cr_assert(lt(u64, whole.received, MESSAGES));
    cr_assert(eq(u64, whole.received, split.received));
}

CASE(channel, slices_reach_the_link_in_order_and_are_not_copied)
{
    for (size_t most = 1; most < 700; most += 1 + most / 2) {
        struct pipe pipe = {.from.out.run = 1, .size_max = MESSAGE_MAX};
        const struct channel_sink sink = {carry, &pipe, 1, most};
        struct channel parcel = {0};
        char space[MESSAGE_MAX];
        uint64_t shared = 0;

        for (uint64_t id = 0; id < MESSAGES; id++) {
            struct buf copy = {0};
            struct slice body;

            buf_must_add(&copy, space, message_of(id, space).size);
            body = slice_adopt(&copy);
            if (id % 3 != 0 && body.bytes.size > 0) {
                channel_put_slice(&pipe.from, id, BYTES_LIT(""), body);
                shared += body.bytes.size;
            } else if (!channel_put_through(&pipe.from, id, BYTES_LIT(""),
                                            body.bytes, &sink)) {
                channel_put(&pipe.from, id, BYTES_LIT(""), body.bytes);
            }
            slice_release(body.block);
            if (id % 5 == 2) channel_send_frame(&pipe.from, &sink);
            if (id % 5 == 4) channel_hand_over(&pipe.from, &parcel);
            while (channel_unsent(&parcel) > 0)
                channel_send_frame(&parcel, &sink);
        }
        cr_assert(eq(u64, pipe.received, MESSAGES));
        cr_assert(eq(u64, pipe.shared, shared));
        channel_deinit(&parcel);
        channel_deinit(&pipe.from);
        channel_deinit(&pipe.to);
    }
}
