/*
 * config_cmd.h - CONFIG SET for a reload, which must know what was refused.
 */
#ifndef REDIS_COMMAND_SERVER_CONFIG_CMD_H
#define REDIS_COMMAND_SERVER_CONFIG_CMD_H

#include "base/buf.h"

struct cmd_call;

struct config_failure {
    int id;         /* the enum setting that is to blame, or -1 */
    struct buf why; /* the caller frees it */
};

/* Run the command. If it fails because of one directive, fill in `failure`. */
void config_cmd_set(struct cmd_call *call, struct config_failure *failure);

#endif
