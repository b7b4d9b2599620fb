/*
 * search_reply.h - write the replies of FT.SEARCH and FT.INFO, as Redis does.
 */
#ifndef REDIS_COMMAND_SEARCH_SEARCH_REPLY_H
#define REDIS_COMMAND_SEARCH_SEARCH_REPLY_H

#include "redis/resp/reply.h"
#include "storage/query/query.h"

/* Exactly `count` results must follow, and then search_reply_end(). */
void search_reply_begin(struct reply *reply, const struct query *query,
                        uint64_t total, uint64_t count);
/* `content` is from match_content(). If it is damaged, its rest is ignored. */
void search_reply_result(struct reply *reply, const struct query *query,
                         struct bytes key, struct bytes content);
void search_reply_end(struct reply *reply);

/* `failures` counts the documents that are left out as malformed. */
void search_reply_info(struct reply *reply, struct bytes name,
                       const struct schema *schema, uint64_t documents,
                       uint64_t failures);

#endif
