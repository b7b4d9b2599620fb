/*
 * log_order.h - send a disk tier's keys in the order of its commit log.
 *
 * A repair compares keys in hash order, and would read the disk at random. So
 * the primary holds back the keys that one pass asks for. In the next pass it
 * walks through them by their places in the log, with few large reads.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_LOG_ORDER_H
#define CLUSTER_REPLICATION_REPAIR_LOG_ORDER_H

#include "cluster/replication/repair/protocol.h"

struct cold_read;
struct log_order;

/* Borrows the scope. */
struct log_order *log_order_new(const struct repair_scope *scope);
void log_order_free(struct log_order *order); /* accepts NULL */

/* Call when the follower begins a pass. */
void log_order_begin_pass(struct log_order *order);
/* The follower asks for a key of the slot with this index. Return true if the
 * answer must omit it. Only finitely many passes omit keys. */
bool log_order_hold(struct log_order *order, uint32_t index, uint64_t hash);

/* Return true from the next pass on, until every held key has been taken. */
bool log_order_is_walking(const struct log_order *order);
/* While it is walking, do a bounded step of finding and reading the next keys.
 */
void log_order_advance(struct log_order *order);
/* Return false if no key is ready yet. The caller must release *read. */
bool log_order_take(struct log_order *order, uint32_t *slot, uint64_t *hash,
                    struct cold_read **read);
/* Return how far the walk has read the log: 1 before its start, and 0 if no key
 * is held. */
uint64_t log_order_place(const struct log_order *order);

#endif
