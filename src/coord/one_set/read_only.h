/*
 * read_only.h - send a script, MULTI or SORT that cannot write as a read.
 *
 * It then needs no entry in its set's log, which would hold its whole reply.
 */
#ifndef COORD_ONE_SET_READ_ONLY_H
#define COORD_ONE_SET_READ_ONLY_H

#include "coord/queue/queue_item.h"

/* Rename the new item of this call to EVAL_RO, EVALSHA_RO, KULA.EXEC_RO or
 * SORT_RO, and return true, if that gives the same result. Its keys must be in
 * one set. */
bool read_only_convert(const struct coord *coord, struct queue_item *item,
                       const struct cmd_call *call);

#endif
