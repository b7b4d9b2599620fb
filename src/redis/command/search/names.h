/*
 * names.h - FT.CREATE and FT._LIST, which need only the definitions and no
 * keys. coord/search calls them, once the node knows its peers' definitions.
 */
#ifndef REDIS_COMMAND_SEARCH_NAMES_H
#define REDIS_COMMAND_SEARCH_NAMES_H

#include "redis/command/command.h"

/* Append the change to the catalog, or reply with an error and return false. */
bool names_create(struct cmd_call *call, struct buf *change);
void names_list(struct cmd_call *call);

#endif
