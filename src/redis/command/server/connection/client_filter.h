/*
 * client_filter.h - the filters of CLIENT LIST and CLIENT KILL.
 *
 * They are parsed into one run of bytes, which can be copied to other workers.
 */
#ifndef REDIS_COMMAND_SERVER_CONNECTION_CLIENT_FILTER_H
#define REDIS_COMMAND_SERVER_CONNECTION_CLIENT_FILTER_H

#include "redis/command/command.h"

/* The memory that a parsed query borrows. Zero it first. */
struct client_filters {
    struct buf ids, tests;
};

/* Parse the arguments from the third on, with query->is_kill already set.
 * Return false after replying with an error. */
bool client_filters_parse(struct cmd_call *call, struct client_filters *filters,
                          struct client_query *query);
void client_filters_deinit(struct client_filters *filters);
/* Return true if the client passes client_query.tests. */
bool client_filters_pass(struct bytes tests, const struct client *client,
                         int64_t now_ms);

#endif
