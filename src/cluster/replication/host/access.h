/*
 * access.h - a node's sets, as a command uses them.
 *
 * Call these functions between sets_enter() and sets_leave(). A local_set is
 * valid until then. A command executes in between too (execution.h).
 */
#ifndef CLUSTER_REPLICATION_HOST_ACCESS_H
#define CLUSTER_REPLICATION_HOST_ACCESS_H

#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/local_set.h"

/* Call guard_exclude() before locking a slot. */
void sets_enter(struct sets *sets, struct sets_time time);
void sets_leave(struct sets *sets);

struct set_route {
    struct ring_set set;
    uint32_t primary;        /* a reachable one, or RING_NOBODY */
    uint32_t acting;         /* see set_view_acting() */
    uint32_t cut_off;        /* a member that acts, even beside a primary */
    uint32_t relay;          /* see sets_note_relay() */
    bool is_waiting;         /* for a quorum, so nothing is refused yet */
    bool is_without_quorum;  /* and that wait is over */
    uint64_t tenure;         /* the highest that is known to have begun */
    struct local_set *local; /* NULL if it does not run here */
};

/* Return false if the set is in neither of the two generations. */
bool sets_route(const struct sets *sets, uint64_t id, struct set_route *route);
/* `node` has had a write committed, or has shown that it lacks a quorum. While
 * this node finds none itself, it prefers a relay that has one to the acting
 * node, whose fork lacks the write. */
void sets_note_relay(struct sets *sets, uint64_t id, uint32_t node,
                     bool has_quorum);
/* Return for how long since `since_ms` a command may have waited for a quorum:
 * in the last outage of its slot's set, or behind another in any set's wait. */
int64_t sets_waited_ms(const struct sets *sets, uint32_t slot,
                       int64_t since_ms);
/* Return NULL if it does not run here. */
struct local_set *sets_find(const struct sets *sets, uint64_t id);
/* Return true if the set has the slot. */
bool sets_has_slot(const struct local_set *local, uint32_t slot);
/* Call before a write executes, so that a crash keeps its changes only with its
 * entry. */
void sets_begin_write(struct sets *sets);
/* A write has changed keys but can have no entry. No later command counts until
 * local_set_check() has had the copy repaired. */
void sets_note_damage(struct local_set *local);
/* Return true while a commit may rest on a checkpoint that is not durable. */
bool sets_are_saving(const struct sets *sets);
/* Have the worker woken when a commit or a read may have completed. */
void sets_await(struct sets *sets, uint32_t worker);
/* A read has begun, and its question must be sent. */
void sets_note_read(struct sets *sets);

#endif
