/*
 * idioms.h - clients that rely on the order of a pipeline, and their oracles.
 *
 * A task pipelines two commands on different keys. Its witness, a client of any
 * node, polls until it sees the effect of the second:
 *
 *     PUBLISH        store data, add its name   The witness finds the data.
 *     LOCK_WRITE     take a lock, write         It finds the lock taken.
 *     WRITE_RELEASE  write, release a lock      It finds the write.
 *     READ_RELEASE   read, release a lock       It writes; the read misses
 * that.
 *
 * LOCK_READ has no witness. Tasks compete for a lock and read a counter behind
 * it. The winner must see the last holder's value. It increments and releases.
 *
 * A private connection sends groups of one idiom, and waits for all replies. On
 * a shared one, tasks of all idioms send at any time, also between another
 * task's two commands. No command may fail.
 */
#ifndef SIM_IDIOMS_H
#define SIM_IDIOMS_H

#include "sim/check.h"

enum idiom {
    PUBLISH,
    LOCK_READ,
    LOCK_WRITE,
    READ_RELEASE,
    WRITE_RELEASE,
    IDIOMS
};

struct idioms_config {
    uint32_t nodes;
    uint32_t victim; /* the node that has no clients */
    enum idiom only; /* IDIOMS: all */
    enum idiom sure; /* a private connection always has it */
    bool locks_keys; /* transactions of another client use the tasks' keys */
    bool spills;     /* values move to disk before their use */
    bool is_noisy;
};

struct idioms_totals {
    uint64_t checked[IDIOMS][2]; /* on private and on shared connections */
    uint64_t spilled;
};

struct idioms *idioms_new(struct sim *sim, const struct idioms_config *config,
                          struct verdict *verdict,
                          struct idioms_totals *totals);
/* Call it after sim_free(). */
void idioms_free(struct idioms *all);
/* Call it every millisecond. Return false if no task is under way. */
bool idioms_step(struct idioms *all, bool may_begin);

#endif
