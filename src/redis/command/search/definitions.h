/*
 * definitions.h - the names and schemas of indexes, which belong to the ring.
 *
 * Each is a CATALOG_INDEXES record, named as its index:
 *
 *     u8 1 if TEMPORARY | the schema's encoding
 *
 * These functions read this node's catalog. They ignore the selected database
 * and the setting `search`.
 */
#ifndef REDIS_COMMAND_SEARCH_DEFINITIONS_H
#define REDIS_COMMAND_SEARCH_DEFINITIONS_H

#include "cluster/member/catalog.h"
#include "redis/command/command.h"
#include "storage/query/schema.h"

enum {
    DEFINITIONS_NAMES_MAX = 1024,
    DEFINITIONS_LEVEL_12_SCHEMAS_MAX = 256, /* later, each name may have one */
    DEFINITIONS_NAME_BYTES_MAX = 1024,
};

static inline struct bytes
definitions_encoding(const struct catalog_record *record)
{
    size_t flags = record->value.size > 0;

    return bytes_of(record->value.data + flags, record->value.size - flags);
}

static inline bool
definitions_is_temporary(const struct catalog_record *record)
{
    return record->value.size > 0 && (record->value.data[0] & 1);
}

/* Return a record to release, or NULL. */
struct catalog_record *definitions_find(const struct cmd_shared *shared,
                                        struct bytes name);
/* Return all in order of name, for definitions_release(). */
struct catalog_record **definitions_list(const struct cmd_shared *shared,
                                         size_t *count);
void definitions_release(struct catalog_record **records, size_t count);
/* Append the arguments of its FT.CREATE, each as bytes of bus/wire.h. */
void definitions_describe(const struct catalog_record *record, struct buf *out);
/* The rest of FT.CREATE, after its schema is parsed: check the user, the name
 * and the limits. Append the change, or reply with an error and return false.
 */
bool definitions_create(struct cmd_call *call, struct bytes name,
                        const struct schema *schema, bool is_temporary,
                        struct buf *change);
/* Return true if the client's user has USER_READ or USER_WRITE for all of the
 * schema's prefixes. Otherwise reply with NOPERM. */
bool definitions_permit(struct cmd_call *call, const struct schema *schema,
                        int access);
/* Append a change that drops one name, or all if `name` is empty. Return false
 * if there is nothing to drop. */
bool definitions_drop(const struct cmd_env *env, struct bytes name,
                      struct buf *change);
/* A node without peers flushes a database, or all if `db` is negative. In a
 * ring, coord/scatter/flush_indexes.h drops the definitions. */
void definitions_flush_alone(const struct cmd_call *call, int32_t db);

#endif
