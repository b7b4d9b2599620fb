/*
 * list.h - what the list commands share.
 */
#ifndef COMMAND_DATA_LIST_H
#define COMMAND_DATA_LIST_H

#include "resp/reply.h"
#include "types/collection.h"

/* Reply with an array of `count` values, starting at `rank`. */
void list_reply_values(struct reply *reply, const struct collection *list,
                       uint64_t rank, uint64_t count, bool is_reverse);

#endif
