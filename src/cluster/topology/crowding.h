/*
 * crowding.h - with `replicas auto`, divide the ring before a node is full.
 *
 * Gossip is too slow for a bulk load. A node with more than its share of three
 * copies therefore watches its own memory, and tells all members at once:
 *
 *     CROWDING_HIGH   the leader is to divide the ring
 *     CROWDING_FULL   also, every node is to delay its clients' writes
 *
 * A request expires unless it is repeated. The node stops asking for delays
 * when the division makes no progress, and its maxmemory-policy then applies.
 */
#ifndef CLUSTER_TOPOLOGY_CROWDING_H
#define CLUSTER_TOPOLOGY_CROWDING_H

#include "base/base.h"

enum { CROWDED_PERCENT = 70, CROWDING_FULL_PERCENT = 80 }; /* of the room */

/* The values are a wire format. */
enum crowding_level { CROWDING_NONE, CROWDING_HIGH, CROWDING_FULL };

/* As GAUGE_HELD and GAUGE_ROOM. */
struct crowding_memory {
    uint64_t held_bytes, room_bytes;
};

struct crowding_input {
    struct crowding_memory memory;
    bool has_surplus; /* a division would free, or is freeing, memory here */
    bool is_freeing;  /* the sets have divided, so slots are being dropped */
    uint64_t epoch;   /* of the layout */
    int64_t now_ms, node_timeout_ms;
};

/* All zero is the initial state. */
struct crowding {
    uint64_t epoch, held_bytes; /* at the last step */
    int64_t progress_ms;
    bool is_full; /* at some time since it was last not crowded */
    int64_t high_until_ms, full_until_ms; /* the requests of all nodes */
};

enum crowding_level crowding_level_of(struct crowding_memory memory);
/* Return what this node asks of all members now. Call in every tick. */
enum crowding_level crowding_step(struct crowding *crowding,
                                  const struct crowding_input *input);
/* Take another node's request. */
void crowding_note(struct crowding *crowding, enum crowding_level level,
                   int64_t now_ms);
/* Return the highest request in force. */
enum crowding_level crowding_of_ring(const struct crowding *crowding,
                                     int64_t now_ms);

#endif
