/*
 * copies.h - bring one provisional write to W nodes.
 *
 * A copy can be sent any number of times, and to any node.
 */
#ifndef CLUSTER_REPLICATION_HINTS_COPIES_H
#define CLUSTER_REPLICATION_HINTS_COPIES_H

#include "base/hash_index.h"
#include "cluster/replication/hints/message.h"

enum { COPY_NODES_MAX = 16 };

/* Where the copies of a write may go, in order of preference. */
struct copy_plan {
    uint16_t nodes[COPY_NODES_MAX];
    uint8_t count;
    uint8_t copies; /* the write's W */
    uint8_t needed; /* that must take it */
    uint8_t wanted; /* the first so many get it even if they are not needed */
};

struct shipment {
    struct hash_link by_id;
    struct copy_plan plan;
    struct cells_message message; /* its cells are in `cells` */
    struct buf cells;
    struct store *store; /* where the write ran; NULL: never send more of it */
    uint32_t asked, taken, refused, resent; /* bits by position in the plan */
    int64_t asked_ms;
    uint64_t
        log_position; /* the host's: its commit log must be synced so far */
};

/* Takes the cells. message->id must be new. */
struct shipment *shipment_new(struct hash_index *all,
                              const struct copy_plan *plan,
                              const struct cells_message *message,
                              struct buf *cells, struct store *store);
void shipment_free(struct hash_index *all, struct shipment *shipment);
void shipment_free_all(struct hash_index *all);

/* Send what is due. Return true once enough nodes have the write. */
bool shipment_advance(struct shipment *shipment,
                      const struct cells_links *links, int64_t now_ms);
/* Take an answer. Return false if it is not about a shipment. */
bool shipment_answer(struct hash_index *all, uint16_t node,
                     const struct cells_message *answer,
                     const struct cells_links *links);

#endif
