/*
 * Keep the names of indexes in the catalog, within their limits.
 *
 * Each change rewrites the catalog's file on every node. So a request that
 * changes nothing must not publish anything.
 */
#include "redis/command/search/definitions.h"

#include "bus/wire.h"
#include "redis/command/acl/permit.h"

#include <stdlib.h>

struct catalog_record *
definitions_find(const struct cmd_shared *shared, struct bytes name)
{
    return shared->catalog != NULL
               ? catalog_get(shared->catalog, CATALOG_INDEXES, name)
               : NULL;
}

struct catalog_record **
definitions_list(const struct cmd_shared *shared, size_t *count)
{
    *count = 0;
    return shared->catalog != NULL
               ? catalog_list(shared->catalog, CATALOG_INDEXES, count)
               : NULL;
}

void
definitions_release(struct catalog_record **records, size_t count)
{
    for (size_t i = 0; i < count; i++)
        catalog_release(records[i]);
    mem_free(records);
}

void
definitions_describe(const struct catalog_record *record, struct buf *out)
{
    struct wire_reader reader = wire_reader(definitions_encoding(record));

    wire_put_bytes(out, record->name);
    if (definitions_is_temporary(record)) {
        wire_put_bytes(out, BYTES_LIT("TEMPORARY"));
        wire_put_bytes(out, BYTES_LIT("1")); /* the seconds mean nothing */
    }
    while (reader.at < reader.end && !reader.is_bad)
        wire_put_bytes(out, wire_take(&reader, wire_u16(&reader)));
}

bool
definitions_permit(struct cmd_call *call, const struct schema *schema,
                   int access)
{
    return !(call->client->flags & CLIENT_RESTRICTED) ||
           permit_prefixes(call, schema->prefixes, schema->prefix_count,
                           access);
}

/* ---- limits ---- */

/* Equal schemas become neighbours. */
static int
by_schema(const void *one, const void *other)
{
    struct bytes a = definitions_encoding(*(struct catalog_record *const *)one);
    struct bytes b =
        definitions_encoding(*(struct catalog_record *const *)other);

    if (a.size != b.size) return a.size < b.size ? -1 : 1;
    return memcmp(a.data, b.data, a.size);
}

/* The records are sorted by_schema(). */
static bool
repeats_schema(struct catalog_record *const *records, size_t count, size_t at)
{
    return at > 0 && at < count &&
           by_schema(&records[at - 1], &records[at]) == 0;
}

static bool
has_room_for_schema(struct catalog_record *const *records, size_t count,
                    struct bytes encoding)
{
    size_t schemas = 0;

    for (size_t i = 0; i < count; i++) {
        if (bytes_equal(definitions_encoding(records[i]), encoding))
            return true;
        schemas += !repeats_schema(records, count, i);
    }
    return schemas < DEFINITIONS_LEVEL_12_SCHEMAS_MAX;
}

/* Return the oldest temporary name whose schema has another name, or is the new
 * one. Return `count` if there is none. */
static size_t
find_spare_name(struct catalog_record *const *records, size_t count,
                struct bytes encoding)
{
    size_t oldest = count;

    for (size_t i = 0; i < count; i++) {
        if (definitions_is_temporary(records[i]) &&
            (oldest == count ||
             records[i]->version < records[oldest]->version) &&
            (repeats_schema(records, count, i) ||
             repeats_schema(records, count, i + 1) ||
             bytes_equal(definitions_encoding(records[i]), encoding)))
            oldest = i;
    }
    return oldest;
}

/* Append the deletions that one more name needs, or return an error. Racing
 * creators can leave more names than the limit, so there may be several. */
static const char *
make_room(const struct cmd_call *call, struct bytes encoding,
          struct buf *change)
{
    const size_t pointer_bytes = sizeof(struct catalog_record *);
    const struct cmd_shared *shared = call->env->shared;
    size_t count;
    struct catalog_record **records = definitions_list(shared, &count);
    const char *error = NULL;

    if (count > 1) qsort(records, count, pointer_bytes, by_schema);
    if (!cmd_has_level(shared, FEATURE_LEVEL_13) &&
        !has_room_for_schema(records, count, encoding))
        error = "ERR the limit of 256 different index definitions is reached; "
                "kula-ctl upgrade finalize raises it";
    while (error == NULL && count >= DEFINITIONS_NAMES_MAX) {
        size_t at = find_spare_name(records, count, encoding);

        if (at == count) {
            error = "ERR the limit of 1024 indexes is reached";
            break;
        }
        catalog_delete(shared->catalog, change, CATALOG_INDEXES,
                       records[at]->name, call->env->wall_ms);
        catalog_release(records[at]);
        memmove(&records[at], &records[at + 1], (--count - at) * pointer_bytes);
    }
    definitions_release(records, count);
    return error;
}

/* ---- changes ---- */

static void
publish(struct cmd_call *call, const struct buf *change)
{
    call->env->shared->host->ask_peers(
        call, &(struct peer_query){.topic = TOPIC_CATALOG_MERGE,
                                   .question = buf_bytes(change),
                                   .includes_self = true});
}

static const char *
refuse_name(const struct cmd_shared *shared, struct bytes name)
{
    struct catalog_record *old;

    if (shared->catalog == NULL) return "ERR this server keeps no indexes";
    if (name.size == 0 || name.size > DEFINITIONS_NAME_BYTES_MAX)
        return "ERR an index's name must have 1 to 1024 bytes";
    old = definitions_find(shared, name);
    if (old == NULL) return NULL;
    catalog_release(old);
    return "Index already exists";
}

/* Release 1.0 could not open such a definition. */
static bool
needs_level_13(const struct schema *schema)
{
    for (uint32_t i = 0; i < schema->field_count; i++)
        if (schema_has_flag(&schema->fields[i], SCHEMA_NOINDEX)) return true;
    return false;
}

bool
definitions_create(struct cmd_call *call, struct bytes name,
                   const struct schema *schema, bool is_temporary,
                   struct buf *change)
{
    const struct cmd_shared *shared = call->env->shared;
    struct buf value = {0};
    const char *error;

    if (!definitions_permit(call, schema, USER_READ)) return false;
    error = refuse_name(shared, name);
    if (error == NULL && needs_level_13(schema) &&
        !cmd_has_level(shared, FEATURE_LEVEL_13))
        error = CMD_LEVEL_ERROR;
    if (error == NULL) error = make_room(call, schema->encoding, change);
    if (error == NULL) {
        buf_must_add(&value, is_temporary ? "\1" : "\0", 1);
        buf_must_add(&value, schema->encoding.data, schema->encoding.size);
        catalog_put(shared->catalog, change, CATALOG_INDEXES, name,
                    buf_bytes(&value), call->env->wall_ms);
        if (!catalog_has_room(shared->catalog, buf_bytes(change)))
            error = "ERR indexes, users and functions are limited to 16 MiB "
                    "and 8192 names in all";
    }
    if (error != NULL) reply_error(call->reply, error);
    buf_deinit(&value);
    return error == NULL;
}

bool
definitions_drop(const struct cmd_env *env, struct bytes name,
                 struct buf *change)
{
    size_t count;
    struct catalog_record **records = definitions_list(env->shared, &count);
    bool is_found = false;

    for (size_t i = 0; i < count && !is_found; i++)
        is_found = name.size == 0 || bytes_equal(records[i]->name, name);
    definitions_release(records, count);
    if (is_found)
        catalog_delete(env->shared->catalog, change, CATALOG_INDEXES, name,
                       env->wall_ms);
    return is_found;
}

void
definitions_flush_alone(const struct cmd_call *call, int32_t db)
{
    struct cmd_call asker = *call;
    struct buf change = {0};

    asker.is_in_exec = true; /* the flush itself may hold the reply */
    if (db <= 0 && definitions_drop(call->env, BYTES_LIT(""), &change))
        publish(&asker, &change);
    buf_deinit(&change);
}
