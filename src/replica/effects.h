/*
 * effects.h - the keeper's outputs: callbacks and statistics.
 */
#ifndef REPLICA_EFFECTS_H
#define REPLICA_EFFECTS_H

#include "bus/frame.h"

struct keeper_effects {
    /* Send a frame over worker 0's link; the payload is borrowed. Return false
     * if the link is closed or full. */
    bool (*send)(void *self, uint32_t number, const struct frame *frame);
    /* Publish the slots that this joining node serves, as a bitmap. `done`
     * means all. */
    void (*served)(void *self, const uint64_t *served, bool done);
    /* All owned slots are settled, so RETURNING may end. */
    void (*settled)(void *self);
    void (*log)(void *self, const char *line);
    void *self;
};

struct keeper_status {
    bool is_comparing;
    uint32_t rounds;          /* of anti-entropy, finished */
    int64_t last_round_ms;    /* monotonic end of the last; 0: none */
    uint32_t slots_differing; /* found in the last round */
    uint64_t keys_sent, keys_received, bytes_sent; /* received: and stored */
    uint32_t waiting_settle, waiting_tenure;
};

#endif
