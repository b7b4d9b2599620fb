/*
 * leased_read.h - answer a read at once, as a single node does.
 *
 * It takes only the locks of its slots, and needs no item or op. Whatever would
 * make it wait sends it the usual way, where read.h can use the lease too.
 */
#ifndef COORD_ONE_SET_LEASED_READ_H
#define COORD_ONE_SET_LEASED_READ_H

#include "coord/state.h"

/* Return true for a plain read. */
static inline bool
leased_read_may_apply(const struct cmd_call *call)
{
    const uint32_t kinds =
        CMD_READONLY | CMD_WRITE | CMD_INTERNAL | CMD_ANY_KEYS | CMD_WHOLE;

    return (call->spec->flags & kinds) == CMD_READONLY;
}

struct peer_read {
    int64_t arrived_ms; /* by the lease clock; may be later, but not earlier */
    uint32_t repeats;   /* further askers that share the reply */
    struct position shown; /* the result, for the first key; zero: unknown */
};

/* For such a call, once located. Return false if it has no reply or effect.
 * `peer` is NULL unless another node has sent it. */
bool leased_read_run(struct coord *coord, struct cmd_call *call,
                     struct peer_read *peer);
/* Return false if no read of the call's sets can run this way for now. */
bool leased_read_has_leases(const struct coord *coord,
                            const struct cmd_call *call);

#endif
