/*
 * FT.CREATE and FT._LIST, which need only the definitions and no keys.
 */
#include "redis/command/families.h"
#include "redis/command/search/definitions.h"

static void
run_create(struct cmd_call *call)
{
    struct query_error error;
    struct schema *schema;
    bool is_temporary = false;

    if (call->client->db != 0) {
        reply_error(call->reply, "Cannot create index on db != 0");
        return;
    }
    schema = schema_parse(call->args + 2, call->arg_count - 2, &is_temporary,
                          &error);
    if (schema == NULL) {
        reply_error(call->reply, error.text);
        return;
    }
    definitions_create(call, call->args[1], schema, is_temporary);
    schema_free(schema);
}

static void
run_list(struct cmd_call *call)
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

const struct cmd_spec cmd_search_names_table[] = {
    {.name = "ft.create",
     .group = "search",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_NO_MULTI,
     .is_search = true,
     .run = run_create,
     .acl = "slow search",
     .since = "1.0.0",
     .complexity = "O(N) for N indexes. The keys are read in the background.",
     .summary = "Defines an index on every node.",
     .syntax =
         "name [ON <HASH | JSON>] [PREFIX count <prefix [prefix ...]>] "
         "[STOPWORDS count [word [word ...]]] SCHEMA <field [field ...]>"},
    {.name = "ft._list",
     .group = "search",
     .args_min = 1,
     .args_max = 1,
     .flags = CMD_NOSCRIPT | CMD_NO_MULTI,
     .is_search = true,
     .run = run_list,
     .acl = "admin slow search",
     .since = "1.0.0",
     .complexity = "O(N) for N indexes",
     .summary = "Lists the names of all indexes.",
     .syntax = ""},
    {0},
};
