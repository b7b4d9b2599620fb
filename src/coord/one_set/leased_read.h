/*
 * leased_read.h - answer a read in its session's turn, as a single node does.
 *
 * It takes only the locks of its slots, and needs no item or op. Whatever would
 * make it wait sends it the usual way, where read.h can use the lease too.
 */
#ifndef COORD_ONE_SET_LEASED_READ_H
#define COORD_ONE_SET_LEASED_READ_H

#include "coord/state.h"

/* Return true for a plain read whose connection has nothing under way. */
static inline bool
leased_read_may_apply(const struct cmd_call *call)
{
    const uint32_t kinds =
        CMD_READONLY | CMD_WRITE | CMD_INTERNAL | CMD_ANY_KEYS | CMD_WHOLE;

    return (call->spec->flags & kinds) == CMD_READONLY &&
           call->client->ops == NULL;
}

/* For such a call, once located. Return false if it has no reply or effect. */
bool leased_read_run(struct coord *coord, struct cmd_call *call);

#endif
