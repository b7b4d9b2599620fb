/*
 * list.h - what the list commands share.
 */
#ifndef REDIS_COMMAND_DATA_LIST_H
#define REDIS_COMMAND_DATA_LIST_H

#include "redis/resp/reply.h"
#include "storage/types/collection.h"

/* Reply with an array of `count` values, starting at `rank`. */
void list_reply_values(struct reply *reply, const struct collection *list,
                       uint64_t rank, uint64_t count, bool is_reverse);

#endif
