/*
 * noop_writes.h - pipeline writes that change nothing.
 *
 * Such a write is confirmed like a read (quorum_read.h), and may have to run
 * again. If it is pipelined, later writes to its slot do not wait for that. It
 * is then "overtaken" as soon as one of them has changed something or has been
 * answered, and must not run again: it is either confirmed or fails.
 *
 * A link carries the requests of many clients, so writes are counted per slot
 * and worker, whoever sent them.
 */
#ifndef COORD_NOOP_WRITES_H
#define COORD_NOOP_WRITES_H

#include "coord/op.h"

/* A slot's pipelined writes are numbered as they begin. Both counts wrap. */
struct noop_slot {
    uint32_t begun;
    uint32_t overtaken; /* so are all with a lower number */
};

struct noop_writes {
    struct noop_slot *slots; /* owned */
    uint32_t count;          /* pipelined ops */
};

/* Pipeline an op with one key, which is about to enter STEP_VERSIONS. */
void noop_writes_enter(struct coord *coord, struct op *op);
/* The op leaves STEP_VERSIONS for `step`. */
void noop_writes_leave(struct coord *coord, struct op *op, enum op_step step);
/* A write that is not pipelined has run on these keys. */
void noop_writes_overtake(struct coord *coord, const struct touched *touched,
                          uint32_t count);
bool noop_writes_is_overtaken(const struct coord *coord, const struct op *op);
/* Return false if this worker has no pipelined write in the slot. */
bool noop_writes_may_have(const struct coord *coord, uint32_t slot);

#endif
