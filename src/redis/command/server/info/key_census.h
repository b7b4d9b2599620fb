/*
 * key_census.h - INFO keyspace in the ring's view: TOPIC_KEY_CENSUS.
 *
 * A key counts at its primary, as for DBSIZE. If the answers do not cover each
 * slot once, the number is estimated from the copies. An answer is varints:
 *
 *     slots led | slots owned | for each database with keys:
 *         number | keys led | copies | copies with a TTL | mean TTL in ms
 */
#ifndef REDIS_COMMAND_SERVER_INFO_KEY_CENSUS_H
#define REDIS_COMMAND_SERVER_INFO_KEY_CENSUS_H

#include "redis/command/command.h"
#include "storage/store/reclaim.h"

struct census_slots {
    struct slot_bitmap led; /* this node is their primary */
    uint32_t led_count, owned_count;
    bool is_alone;  /* then it leads all slots, whatever `led` says */
    bool has_lease; /* on all slots, so its copy is current */
};

/* Append this node's answer, and return true if no other is needed. No slot may
 * be locked. */
bool key_census_answer(const struct cmd_env *env, bool is_for_self,
                       struct buf *answer);
/* Append INFO's lines. Each of the answers is preceded by its length. */
void key_census_print(struct bytes answers, uint32_t slot_count,
                      struct buf *out);
/* Reply with a map: the `slots` that this node leads, and their `keys` in all
 * databases. No slot may be locked. */
void key_census_reply(const struct cmd_env *env, struct reply *reply);

#endif
