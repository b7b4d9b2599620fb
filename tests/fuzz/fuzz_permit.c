/*
 * No sequence of messages makes a node hold the permit to stop, or makes a
 * holder agree. The input is a list of: u8 sender, u8 size, message.
 */
#include "cluster/topology/stop_permit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_sent(void *self, uint32_t to, struct bytes message)
{
    const struct stop_permit *permit = self;

    (void)to;
    ASSERT(message.data[0] != PERMIT_AGREE || permit->state == PERMIT_REFUSED);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t peers[RING_NUMBERS] = {
        [1] = PERMIT_PEER_ASKED, [3] = PERMIT_PEER_ASKED};
    struct stop_permit permit = {.send = check_sent, .self = &permit};
    size_t at = 0;

    stop_permit_tick(&permit, 0, true);
    stop_permit_ask(&permit, 2, peers, 0);
    while (size - at >= 2 && data[at + 1] <= size - at - 2) {
        bool has_waited = permit.state == PERMIT_HELD;

        (void)stop_permit_receive(&permit, data[at],
                                  bytes_of(data + at + 2, data[at + 1]));
        ASSERT(has_waited == (permit.state == PERMIT_HELD));
        if (permit.state == PERMIT_ANSWERED)
            ASSERT(stop_permit_decide(&permit, permit.round, true, 1));
        at += 2 + (size_t)data[at + 1];
    }
    return 0;
}
