/*
 * reader.h - decode RDB files and DUMP payloads into items.
 *
 * Items are visited as they are read, so a failure can come in the middle of a
 * key. The functions return false on failure; the input has the reason.
 */
#ifndef STORAGE_RDB_READER_H
#define STORAGE_RDB_READER_H

#include "storage/rdb/input.h"
#include "storage/rdb/item.h"

/* Read up to and including the checksum. */
bool rdb_read_file(struct rdb_input *input, rdb_visitor *visit, void *context);
/* The same, but only the end mark of a diskless transfer may follow. Anything
 * may follow a backup of Kula: with release 0.3, redis-cli left the end of an
 * older, longer file there. */
bool rdb_read_whole_file(struct rdb_input *input, rdb_visitor *visit,
                         void *context);

/* For a message about lost indexes. */
#define RDB_INDEX_MARKS                                                        \
    "Redis OM creates an index again only after you delete its key "           \
    "NAME:index:hash"

/* Return true for the search indexes of Redis, Valkey or a backup of Kula. */
bool rdb_item_has_indexes(const struct rdb_item *item);

/* Start reading a payload, without its footer. Return false if the version or
 * checksum is wrong. */
bool rdb_open_payload(struct rdb_input *input, struct bytes payload);
/* Visit one key, or one SKIPPED. `key` gives the name, database and expiry. */
bool rdb_read_payload(struct rdb_input *input, struct rdb_key key,
                      rdb_visitor *visit, void *context);

#endif
