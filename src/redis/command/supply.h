/*
 * supply.h - what a key has to offer to a blocked client.
 */
#ifndef REDIS_COMMAND_SUPPLY_H
#define REDIS_COMMAND_SUPPLY_H

#include "redis/pubsub/waiters.h"
#include "storage/types/collection.h"

/* The group is gone or the value is unreadable: the command must run, and fail.
 */
#define SUPPLY_UNKNOWN UINT64_MAX

/* Return the key's object or NULL. This may expire or load the key, and so call
 * the registry of waiters. The key's slot must be locked. */
const struct object *supply_find(struct store *store,
                                 const struct store_key *key, int64_t wall_ms);
/* Count the elements or entries of that object that meet the condition, at
 * least up to `limit`. NULL and a key of another type have none. */
uint64_t supply_count(struct store *store, const struct object *object,
                      const struct wait_condition *condition, uint64_t limit);
/* Return true if the key is a readable stream with that consumer group. */
bool supply_has_group(struct store *store, const struct store_key *key,
                      struct bytes group, int64_t wall_ms);
enum value_type supply_type(enum wait_kind kind);

#endif
