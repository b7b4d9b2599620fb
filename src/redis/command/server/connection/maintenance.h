/*
 * maintenance.h - CLIENT MAINT_NOTIFICATIONS. sentinel/moves.h sends them.
 */
#ifndef REDIS_COMMAND_SERVER_CONNECTION_MAINTENANCE_H
#define REDIS_COMMAND_SERVER_CONNECTION_MAINTENANCE_H

#include "redis/command/command.h"

/* Return true if planned-moves is in effect. */
bool maintenance_is_enabled(const struct settings *settings);
void maintenance_command(struct cmd_call *call);
/* The client has changed its database or user. */
void maintenance_note_change(struct client *client);

#endif
