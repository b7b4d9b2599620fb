/*
 * module.h - the values of Redis's modules: JSON documents and Bloom filters.
 */
#ifndef STORAGE_RDB_MODULE_H
#define STORAGE_RDB_MODULE_H

#include "storage/rdb/decoder.h"
#include "storage/rdb/output.h"

/* Read a module's ID and data, and visit decoder->key or SKIPPED. */
void module_read(struct decoder *decoder);
/* Skip a module's ID and data that belong to no key, and visit SKIPPED. */
void module_skip(struct decoder *decoder);
/* Skip the tagged fields that a module wrote. */
void module_skip_fields(struct decoder *decoder);

/* Write the ID and data for the text of a MODULE item. */
void module_write(struct rdb_output *out, enum value_type type,
                  struct bytes text);

/* Append the text of a collection's MODULE item. Return false without memory.
 */
bool module_export(const struct collection *collection, struct buf *out);
/* Fill an empty collection from such a text. After a failure, *error is NULL if
 * memory ran out. */
bool module_import(struct collection *collection, struct bytes text,
                   const char **error);

#endif
