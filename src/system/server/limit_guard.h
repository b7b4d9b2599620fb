/*
 * limit_guard.h - keep a mistyped maxmemory or disk-max-bytes from emptying the
 * ring. cluster/topology/low_limit.h decides which limit is absurd.
 *
 * The node keeps its last limit instead, which kula.limit remembers. A node
 * that cannot do so stops, before it has joined or asked for any eviction.
 */
#ifndef SYSTEM_SERVER_LIMIT_GUARD_H
#define SYSTEM_SERVER_LIMIT_GUARD_H

#include "system/server/file_lines.h"

/* maxmemory, unless the node has a disk tier. */
struct limit {
    enum setting id;
    uint64_t bytes; /* 0: there is none */
};

enum limit_state {
    LIMIT_ACCEPTED, /* the files' limit is in force, or a command's */
    LIMIT_UNJUDGED, /* the files' is in force, and there is no last one */
    LIMIT_HELD,     /* the last one is in force instead of `wanted` */
};

struct limit_guard {
    struct file_lines *lines; /* borrowed */
    int dir_fd;               /* borrowed; -1: nothing is saved */
    bool has_peers;           /* it was a ring's member at its start */
    enum limit_state state;
    struct limit wanted, held, saved;
    int64_t judge_ms, save_ms; /* monotonic; not before */
};

/* Call it before the node exists, since a log is loaded under the limit. */
void limit_guard_init(struct limit_guard *guard, struct file_lines *lines,
                      struct settings *settings, int dir_fd, bool has_peers);
/* Return the files' disk-max-bytes if it is held back, or else 0. */
uint64_t limit_guard_pending_tier_bytes(const struct limit_guard *guard);
/* Before the workers start. */
void limit_guard_attach(struct limit_guard *guard, struct node *node);
/* On worker 0, before a reload applies these files. */
void limit_guard_reload(struct limit_guard *guard, struct node *node,
                        const struct settings *files);
/* On worker 0. Return false, after a log line, if the node must stop. */
bool limit_guard_tick(struct limit_guard *guard, struct node *node);

#endif
