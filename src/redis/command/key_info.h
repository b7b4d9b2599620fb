/*
 * key_info.h - describe a value for OBJECT and DEBUG OBJECT.
 */
#ifndef REDIS_COMMAND_KEY_INFO_H
#define REDIS_COMMAND_KEY_INFO_H

#include "storage/store/store.h"

/* The name of the encoding that Redis 7.4 would use for a similar value. */
const char *key_info_encoding(struct store *store, const struct object *object);
/* The approximate size of the value without overheads. */
size_t key_info_value_bytes(const struct object *object);

#endif
