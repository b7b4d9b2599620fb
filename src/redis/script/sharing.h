/*
 * sharing.h - scripts between nodes, as topics of command/peer_query.h.
 *
 *     topic          question                    answer
 *     SCRIPT_PUT     scripts                     nothing
 *     SCRIPT_GET     digests, 40 bytes each      the scripts that are cached
 *     SCRIPT_FLUSH   a change of the catalog     nothing
 *     SCRIPT_KILL    u8 1 for functions          varint killed | varint spared,
 *                                                unless that is 0
 *
 *     script   u64 stamp | u8 1 if from SCRIPT LOAD | bytes source
 *
 * The receiver computes each digest, and compiles a script when it first runs.
 */
#ifndef REDIS_SCRIPT_SHARING_H
#define REDIS_SCRIPT_SHARING_H

#include "redis/command/peer_query.h"

void sharing_answer(struct cmd_env *env, enum peer_topic topic,
                    struct bytes question, struct buf *answer);
/* Return the number that the answer adds to the query's sum. */
uint64_t sharing_take(struct cmd_env *env, enum peer_topic topic,
                      struct bytes answer);

struct script;

/* Cache a script that a client has sent, and append it to a SCRIPT_PUT. */
void sharing_add(struct cmd_env *env, struct script *script, bool is_loaded,
                 struct buf *question);

#endif
