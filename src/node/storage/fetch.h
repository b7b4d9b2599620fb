/*
 * fetch.h - read values from the disk tier for the clients that wait for them.
 */
#ifndef NODE_STORAGE_FETCH_H
#define NODE_STORAGE_FETCH_H

#include "node/services/service/service.h"

bool host_fetch(struct cmd_call *call, const struct store_key *key,
                const struct disk_extent *away);
void fetch_forget(struct worker *worker, const struct session *session);
void fetch_turn_end(struct worker *worker);

extern const struct service fetch_service;

#endif
