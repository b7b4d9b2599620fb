/*
 * atomic.h - pipelining clients of a few hot keys, and the oracles that find a
 * multi-key write that was applied in part.
 *
 * Every request has a number. No request removes the evidence of an earlier
 * one, so the final values show what was applied:
 *
 *   journals   a string, hashes, sets, a sorted set and a list. A write adds
 * its number to each of its keys. It must be in all of them or none. queues
 * lists of tokens, which LMOVE and RENAMENX move. A token must not be lost or
 * duplicated. bags       sets of tokens, which SMOVE moves. The same holds.
 *   accounts   strings that scripts rewrite. Transfers must keep their sum.
 *   counters   the same with INCRBY.
 *   batons     names of one string, which RENAME moves. Exactly one must exist.
 *
 * An acknowledged write must be applied once, and a refused one not at all.
 */
#ifndef SIM_ATOMIC_H
#define SIM_ATOMIC_H

#include "sim/check.h"

enum atomic_job {
    ATOMIC_MARK,       /* one journal */
    ATOMIC_MARK_MULTI, /* several, with at least one conditional write */
    ATOMIC_MARK_SCRIPT,
    ATOMIC_MARK_MERGEABLE, /* an EXEC of mergeable writes only */
    ATOMIC_PUSH,
    ATOMIC_LMOVE,
    ATOMIC_RENAMENX,
    ATOMIC_SADD,
    ATOMIC_SMOVE,
    ATOMIC_DEPOSIT,
    ATOMIC_TRANSFER,
    ATOMIC_INCRBY,
    ATOMIC_INCRBY_MULTI,
    ATOMIC_RENAME,
    ATOMIC_READ,
    ATOMIC_JOBS,
};

enum { ATOMIC_CLIENTS_MAX = 8, ATOMIC_TAGS_MAX = 5 };

struct atomic_config {
    uint32_t nodes, clients, db;
    char tags[ATOMIC_TAGS_MAX + 1]; /* the keys' hash tags, a letter each */
    bool
        has_rules; /* the letters are prefixes with co-location rules instead */
    uint32_t primary, near_clients; /* so many first connect to that node */
    uint32_t jobs;                  /* bit i: clients run job i; not 0 */
    uint32_t depth;                 /* the most requests in one pipeline */
    uint32_t think_ms;              /* the longest pause between pipelines */
    uint32_t large_bytes; /* initial size of the large collections; may be 0 */
    bool is_noisy;
    struct availability *availability; /* may be NULL */
};

struct atomic_totals {
    uint64_t done, refused, unknown;
};

struct atomic;

/* Fill the keys and start the clients. They use no node that has restarted. */
struct atomic *atomic_open(struct sim *sim, const struct atomic_config *config,
                           struct verdict *verdict);
/* Change the longest pause between pipelines. */
void atomic_pace(struct atomic *load, uint32_t think_ms);
/* Send no more requests. */
void atomic_close(struct atomic *load);
/* Check the final values, add to `totals` and free `load`. The ring must be
 * quiet, and the simulation must not run afterwards. */
void atomic_end(struct atomic *load, struct atomic_totals *totals);

#endif
