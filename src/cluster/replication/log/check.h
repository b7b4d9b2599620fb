/*
 * check.h - assert the rules of the README at a set's transitions. Call these
 * functions through CHECK_RULES().
 */
#ifndef CLUSTER_REPLICATION_LOG_CHECK_H
#define CLUSTER_REPLICATION_LOG_CHECK_H

#include "base/rule.h"
#include "cluster/replication/log/message.h"

/* The checks' own record of the past. The protocol never reads it. */
struct set_history {
    bool is_started;
    /* As of the last event. */
    uint64_t promise, commit;
    struct position claim;
    bool is_receiving;
    /* As of the last checkpoint. */
    uint64_t saved_promise;
    bool saved_is_repairing;

    bool is_doubted; /* it may have lost entries, and has not recovered */
    struct position durable; /* it may acknowledge this much */
    uint64_t sent_round;     /* the highest that any message has carried */
    uint64_t repair_message; /* the sequence of the repair's last message */
    uint32_t repair_source;
    struct {
        uint64_t run;           /* that sent the status which we have */
        uint64_t granted_to_us; /* the latest of our requests for a lease */
        uint64_t granted_by_us;
        int64_t holds_until_ms;
    } owners[RING_OWNERS_MAX];
};

/* Before the change. */
void set_check_start(struct rset *set, enum rset_start how);
void set_check_election(struct rset *set);
void set_check_recovery(struct rset *set);
void set_check_append(const struct rset *set, const struct set_entry *entry);
void set_check_apply(const struct rset *set, const struct set_entry *entry);
void set_check_send(struct rset *set, uint32_t to, enum set_body kind);
void set_check_repair(struct rset *set, uint32_t from);
void set_check_follow(struct rset *set, uint32_t from, enum set_body kind);

/* After the change. */
void set_check_event(struct rset *set);
void set_check_saved(struct rset *set);
void set_check_synced(struct rset *set, struct position position);
void set_check_heard(struct rset *set, uint32_t from,
                     const struct set_message *message, bool is_delta);
void set_check_trimmed(const struct rset *set);
void set_check_leases(struct rset *set, int64_t now_ms);
void set_check_new_round(const struct rset *set);
void set_check_confirmed(const struct rset *set, const struct rset_read *read);

/* Before the host is told that it may go on. */
void set_check_read(const struct rset *set, const struct rset_read *read);
void set_check_stop(const struct rset *set);

#endif
