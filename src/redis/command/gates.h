/*
 * gates.h - checks that a command must pass before it runs.
 */
#ifndef REDIS_COMMAND_GATES_H
#define REDIS_COMMAND_GATES_H

#include "redis/command/command.h"

#define GATES_OOM_TEXT "OOM command not allowed when used memory > 'maxmemory'."

/* GATES_OOM_TEXT. In a ring, it goes on to name the full node. */
struct gates_oom {
    char text[256];
};
struct gates_oom gates_oom(const struct cmd_call *call);

/* Return true if the command may run. Otherwise reply with an error, count the
 * rejection and taint an open MULTI. */
bool gates_pass(struct cmd_call *call);
/* Make room for the writes of a located command. Return false if there is none,
 * here or on another owner of its keys. */
bool gates_has_room(struct cmd_call *call);
/* Return true if another owner of its keys is far above maxmemory. */
bool gates_names_overfull(const struct cmd_call *call);
/* As cmd_check_log(), for a command that has not been routed yet. In a ring, a
 * node with a full disk lets it pass, because its primary may have space. */
bool gates_check_log(struct cmd_call *call);
/* As cmd_check_log(), for a transaction's branch, which may add data. */
bool gates_check_branch_log(struct cmd_call *call, bool grows);
/* Replace the reply that begins at `start` if the log failed while the command
 * ran: without replicas, the write would not survive the process. */
void gates_check_logged(struct cmd_call *call, size_t start, bool is_write);

/* See await_key_use in struct cmd_host. */
static inline bool
gates_await_key_use(struct cmd_call *call)
{
    return UNLIKELY(call->spec->needs_key_use != NULL) &&
           call->env->router != NULL && call->spec->needs_key_use(call) &&
           call->env->shared->host->await_key_use(call);
}

#endif
