/*
 * supply.h - what a key has to offer to a blocked client.
 */
#ifndef COMMAND_SUPPLY_H
#define COMMAND_SUPPLY_H

#include "pubsub/waiters.h"
#include "types/collection.h"

/* The group is gone or the value is unreadable: the command must run, and fail.
 */
#define SUPPLY_UNKNOWN UINT64_MAX

/* Count the elements or entries that meet the condition, at least up to
 * `limit`. A key of another type has none. The key's slot must be locked. */
uint64_t supply_count(struct store *store, const struct store_key *key,
                      const struct wait_condition *condition, uint64_t limit,
                      int64_t wall_ms);
enum value_type supply_type(enum wait_kind kind);

#endif
