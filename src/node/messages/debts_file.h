/*
 * debts_file.h - save which nodes may lack an acknowledged message of this one,
 * for its next run. redis/pubsub/debts.c has the protocol.
 */
#ifndef NODE_MESSAGES_DEBTS_FILE_H
#define NODE_MESSAGES_DEBTS_FILE_H

#include "base/base.h"

struct hub;
struct node_effects;

/* Write the file if it is out of date. One call at a time. */
void debts_file_save(struct hub *hub, const struct node_effects *effects);
/* The same at a clean stop, which drops every debt that has been paid. */
void debts_file_close(struct hub *hub, const struct node_effects *effects);

#endif
