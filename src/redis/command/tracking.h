/*
 * tracking.h - CLIENT TRACKING: server-assisted client-side caching.
 */
#ifndef REDIS_COMMAND_TRACKING_H
#define REDIS_COMMAND_TRACKING_H

#include "redis/command/command.h"

void tracking_switch(struct cmd_call *call);   /* CLIENT TRACKING */
void tracking_caching(struct cmd_call *call);  /* CLIENT CACHING */
void tracking_getredir(struct cmd_call *call); /* CLIENT GETREDIR */
void tracking_info(struct cmd_call *call);     /* CLIENT TRACKINGINFO */

/* Remember the keys that a tracking client's command is about to read. Doing so
 * first ensures that no write is missed, wherever the read runs. */
void tracking_note_command(struct cmd_call *call);
/* The client's REDIRECT: -1 if it does not track, 0 if it has none. */
int64_t tracking_redirect(const struct client *client);

#endif
