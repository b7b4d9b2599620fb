/*
 * message.h - what nodes tell each other about provisional writes.
 *
 *     u8 kind | u8 copies | u64 id | u64 set | u64 term | u64 since | cells
 *
 * store/merge/provisional.h has the format of the cells.
 */
#ifndef CLUSTER_REPLICATION_HINTS_MESSAGE_H
#define CLUSTER_REPLICATION_HINTS_MESSAGE_H

#include "storage/store/merge/provisional.h"

enum cells_kind {
    CELLS_COPY,    /* of one write, from the node that executed it */
    CELLS_BATCH,   /* part of a delivery to the primary of `term` */
    CELLS_CONFIRM, /* answer once `copies` owners have all that you have */
    /* Answers, with the id of the question. */
    CELLS_TAKEN, /* except for its cells, whose keys are locked */
    /* A change set did not apply, so send the keys' cells. Of a batch: there
     * is no space for it. */
    CELLS_LACKING,
    CELLS_SEALED, /* the primary of `term` takes no more changes */
    CELLS_REFUSED,
    /* See replication/host/forks/own_writes.h. `set` is a slot. */
    CELLS_HURRY, /* deliver your cells of it first */
    /* They have committed, or are at the acting node `term`. `copies` is 1 if
     * the sender knows a primary with a quorum. */
    CELLS_HURRIED,
};

struct cells_message {
    enum cells_kind kind;
    uint8_t copies;
    uint64_t id, set;
    uint64_t term;      /* a tenure, or a stamp that names an acting primary */
    struct stamp since; /* see cell_join() */
    struct bytes cells; /* borrowed */
};

void cells_message_write(const struct cells_message *message, struct buf *out);
/* Return false if the message or any of its cells is malformed. */
WARN_UNUSED bool cells_message_read(struct bytes bytes,
                                    const struct store *store,
                                    struct cells_message *message);

/* How this folder reaches other nodes. */
struct cells_links {
    void (*send)(void *context, uint16_t node,
                 const struct cells_message *message);
    /* Return the bytes that wait for the node, or SIZE_MAX if it is
     * unreachable.
     */
    size_t (*unsent)(void *context, uint16_t node);
    void *context;
};

#endif
