/*
 * Table rows of the commands that manage the ring. They need state from the
 * layers above, so node/admin/control.c runs them through cmd_host.control.
 */
#include "redis/command/server/admin.h"

void
admin_control(struct cmd_call *call)
{
    const struct cmd_host *host = call->env->shared->host;

    if (host == NULL || host->control == NULL) {
        reply_error(call->reply, "ERR this server is not part of a ring");
    } else {
        host->control(call);
    }
}

/* clang-format off */
enum { FLAGS = CMD_ADMIN | CMD_NOSCRIPT | CMD_LOADING | CMD_STALE |
               CMD_NO_MULTI };

#define CONTROL \
    .group = "server", .run = admin_control, .acl = "admin slow dangerous", \
    .tips = "nondeterministic_output", .since = "0.1.0", \
    .complexity = "O(N), N nodes"

const struct cmd_spec cmd_kula_control_table[] = {
    {.name = "kula.backup", CONTROL, .flags = FLAGS,
     .args_min = 2, .args_max = 4,
     .summary = "Runs one step of kula-ctl backup on this node.",
     .syntax = "subcommand [segment offset | user]"},
    {.name = "kula.colocate", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = 3,
     .summary = "Lists, adds or deletes co-location rules.",
     .syntax = "[subcommand [prefix]]"},
    {.name = "kula.config", CONTROL, .flags = FLAGS | CMD_SKIP_SLOWLOG,
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .summary = "Reads or changes ring-wide settings.",
     .syntax = "subcommand [argument ...]"},
    {.name = "kula.events", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = 1,
     .summary = "Lists recent failures, ring changes and scaling decisions.",
     .syntax = ""},
    {.name = "kula.feature", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = CMD_ARGS_ANY,
     .summary = "Shows or raises the ring's feature level.",
     .syntax = "[RAISE]"},
    {.name = "kula.jobs", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = 1,
     .summary = "Shows the progress of data transfers.",
     .syntax = ""},
    {.name = "kula.safetostop", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = 3,
     .summary = "Tells whether this node can stop safely, or reserves that.",
     .syntax = "[subcommand [seconds]]"},
    {.name = "kula.scale", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = 1,
     .summary = "Shows the load and state of the autoscaler.",
     .syntax = ""},
    {.name = "kula.topology", CONTROL, .flags = FLAGS,
     .args_min = 1, .args_max = CMD_ARGS_ANY,
     .summary = "Plans, starts, shows or cancels a membership change.",
     .syntax = "[subcommand [argument ...]]"},
    {.name = NULL},
};
/* clang-format on */
