/*
 * table.h - all replica sets of one node, and their shared links and backlog.
 *
 * The messages of all sets to one peer form a byte stream, which is cut into
 * frames of limited size. So many small messages share a frame, and other bus
 * traffic can pass a large one. Only sets that have changed are visited.
 */
#ifndef CLUSTER_REPLICATION_LOG_TABLE_H
#define CLUSTER_REPLICATION_LOG_TABLE_H

#include "cluster/replication/log/set.h"

struct channel;
struct rset_table;

struct rset_table_options {
    /* Deliver a frame to rset_table_receive() at `node`, in order; see
     * channel_sink. Call rset_table_link_reset() if any may have been lost. */
    void (*send)(void *context, uint16_t node, const struct bytes *parts,
                 struct shared_block *block);
    /* Optional. Take a message of rset_table_send(); false: it is malformed. */
    bool (*receive)(void *context, uint16_t node, struct bytes message);
    /* Optional. Return true to keep a message, and every later one of that
     * node, for rset_table_deliver(). The host's own messages have `id` 0. */
    bool (*hold)(void *context, uint16_t node, uint64_t id, uint32_t owners,
                 struct bytes message);
    void *context;
    uint64_t run;       /* greater than in any earlier table of this node */
    size_t frame_max;   /* bytes, besides a header of at most 30 */
    size_t message_max; /* bytes; a peer's larger message is an error */
    size_t backlog_max; /* bytes, for all sets together */
};

struct rset_table *rset_table_new(const struct rset_table_options *options);
void rset_table_free(struct rset_table *table);
/* Replace options.run, before anything has been sent. */
void rset_table_set_run(struct rset_table *table, uint64_t run);

/* Create a set whose owners are the nodes `members`. The table supplies
 * options->links. The caller restores and starts the set, and then calls
 * rset_table_attach(). */
struct rset *rset_table_add(struct rset_table *table, uint64_t id,
                            const uint16_t *members,
                            const struct rset_options *options);
/* Tell a started set which of its owners are reachable. */
void rset_table_attach(struct rset_table *table, uint64_t id);
void rset_table_remove(struct rset_table *table, uint64_t id);
/* List the sets that may have changed since rset_table_forget_changes(), so
 * that the host need not visit idle ones. Returns false after the last. */
bool rset_table_changed(const struct rset_table *table, size_t index,
                        uint64_t *id);
void rset_table_forget_changes(struct rset_table *table);

void rset_table_reachable(struct rset_table *table, uint16_t node,
                          bool is_reachable);
void rset_table_link_reset(struct rset_table *table, uint16_t node);
/* Free the channel of a node that has left the ring. */
void rset_table_forget(struct rset_table *table, uint16_t node);
/* After an error, the link should be reset. */
WARN_UNUSED int rset_table_receive(struct rset_table *table, uint16_t node,
                                   struct bytes frame);
/* Return false if the message is malformed. */
bool rset_table_deliver(struct rset_table *table, uint16_t node, uint64_t id,
                        struct bytes message);
/* Add a message of the host to the stream. */
void rset_table_send(struct rset_table *table, uint16_t node,
                     struct bytes message);
/* Return true if nothing waits for `node`, and none of its sets has changed. */
bool rset_table_is_idle(struct rset_table *table, uint16_t node);
/* Return true if rset_table_flush() has something to send. */
bool rset_table_has_output(struct rset_table *table, uint16_t node);
/* Send about `frame_max` bytes to `node`. Returns false if nothing was due. */
bool rset_table_flush(struct rset_table *table, uint16_t node);
/* Move about `budget` bytes at most to `parcel` (channel_hand_over()), so that
 * the caller can frame them later. Large entries may be sent at once instead.
 * Returns false if nothing is left, or a message is too large for a parcel. */
bool rset_table_take(struct rset_table *table, uint16_t node, size_t budget,
                     struct channel *parcel);

/* The bytes that wait for `node`. The host paces repairs by this. */
size_t rset_table_unsent(const struct rset_table *table, uint16_t node);
/* The same, plus the received part of a message. */
size_t rset_table_in_transit(const struct rset_table *table, uint16_t node);
/* Trim the largest backlogs if all of them exceed the budget. Returns false if
 * uncommitted entries still do; the host then refuses writes. */
bool rset_table_trim(struct rset_table *table);

#endif
