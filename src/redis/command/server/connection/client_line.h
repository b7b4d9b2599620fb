/*
 * client_line.h - one client as CLIENT LIST and CLIENT INFO show it.
 */
#ifndef REDIS_COMMAND_SERVER_CONNECTION_CLIENT_LINE_H
#define REDIS_COMMAND_SERVER_CONNECTION_CLIENT_LINE_H

#include "redis/command/client.h"

/* Appends "id=... addr=... ... lib-ver=" with no line feed. */
void client_line(const struct client *client, int64_t now_ms, struct buf *out);
/* "normal": the class that CLIENT LIST TYPE and KILL TYPE speak of. */
const char *client_line_type(const struct client *client);

enum { CLIENT_LINE_FLAGS_ROOM = 16 };

/* Write the letters of its `flags` field. */
void client_line_flags(const struct client *client,
                       char out[CLIENT_LINE_FLAGS_ROOM]);

#endif
