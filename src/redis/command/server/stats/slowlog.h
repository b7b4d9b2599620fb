/*
 * slowlog.h - the last slow commands, for SLOWLOG and COMMANDLOG, and the last
 * ones with a large request or reply.
 *
 * One per node, shared by its workers, with a lock of its own that is taken
 * only when a command was slow or somebody looks. An entry is bounded: at most
 * 32 arguments of at most 128 bytes, the rest is described. The number of
 * entries is bounded by slowlog-max-len and commandlog-large-*-max-len.
 */
#ifndef REDIS_COMMAND_SERVER_STATS_SLOWLOG_H
#define REDIS_COMMAND_SERVER_STATS_SLOWLOG_H

#include "redis/command/command.h"

struct slowlog;

struct slowlog *slowlog_new(void);
void slowlog_free(struct slowlog *slowlog); /* NULL is fine */

/*
 * After every command: keeps it if it took at least slowlog-log-slower-than
 * microseconds (negative: never) and its flags don't forbid it. The call's
 * arguments are copied. Cheap when the command was fast.
 */
void slowlog_note(struct cmd_call *call, uint64_t duration_us);
/* The same for a large request or reply. An unknown size is 0. */
void slowlog_note_large(const struct cmd_call *call, uint64_t request_bytes,
                        uint64_t reply_bytes);
/* Return true for an argument that is a password. */
bool slowlog_is_secret(const struct cmd_call *call, uint32_t at);

#endif
