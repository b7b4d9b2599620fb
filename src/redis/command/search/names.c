/*
 * FT.CREATE and FT._LIST, which need only the definitions and no keys.
 */
#include "redis/command/search/names.h"

#include "redis/command/search/definitions.h"

bool
names_create(struct cmd_call *call, struct buf *change)
{
    struct query_error error;
    struct schema *schema;
    bool is_temporary = false, is_created;

    if (call->client->db != 0) {
        reply_error(call->reply, "Cannot create index on db != 0");
        return false;
    }
    schema = schema_parse(call->args + 2, call->arg_count - 2, &is_temporary,
                          &error);
    if (schema == NULL) {
        reply_error(call->reply, error.text);
        return false;
    }
    is_created =
        definitions_create(call, call->args[1], schema, is_temporary, change);
    schema_free(schema);
    return is_created;
}

void
names_list(struct cmd_call *call)
{
    size_t place = reply_defer(call->reply), count = 0;
    struct catalog_record **records =
        call->client->db == 0 ? definitions_list(call->env->shared, &count)
                              : NULL;

    for (size_t i = 0; i < count; i++)
        reply_bulk(call->reply, records[i]->name);
    reply_set_set(call->reply, place, (int64_t)count);
    definitions_release(records, count);
}
