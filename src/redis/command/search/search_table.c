/*
 * search_table.c - the commands of search. They pause for a scan or for other
 * nodes, which a handler cannot do, so coord/search runs them even on a single
 * node.
 */
#include "redis/command/families.h"

static void
leave_to_coordinator(struct cmd_call *call)
{
    if (call->env->coordinator != NULL && !call->is_in_exec) {
        cmd_defer(call, CMD_REFUSED);
    } else {
        reply_error(call->reply, "ERR a search cannot run here");
    }
}

/* clang-format off */
const struct cmd_spec cmd_search_table[] = {
    {.name = "ft.create",
     .group = "search",
     .args_min = 2,
     .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_NO_MULTI,
     .is_search = true,
     .route = CMD_ROUTE_SEARCH,
     .run = leave_to_coordinator,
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
     .route = CMD_ROUTE_SEARCH,
     .run = leave_to_coordinator,
     .acl = "admin slow search",
     .since = "1.0.0",
     .complexity = "O(N) for N indexes",
     .summary = "Lists the names of all indexes.",
     .syntax = ""},
    {.name = "ft.search", .group = "search", .is_search = true,
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_NOSCRIPT | CMD_NO_MULTI,
     .route = CMD_ROUTE_SEARCH,
     .run = leave_to_coordinator, .acl = "read search",
     .since = "1.0.0", .complexity = "O(N), N documents in the index",
     .summary = "Finds the documents of an index that match a query.",
     .syntax = "name query [NOCONTENT] [VERBATIM] [WITHSCORES] "
               "[SCORER scorer] [FILTER field min max] "
               "[RETURN count <field [field ...]>] [SORTBY field [ASC | DESC]] "
               "[LIMIT offset count] "
               "[PARAMS count <name value [name value ...]>] "
               "[TIMEOUT milliseconds] [DIALECT dialect]"},
    {.name = "ft.info", .group = "search", .is_search = true,
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_NOSCRIPT | CMD_NO_MULTI,
     .route = CMD_ROUTE_SEARCH,
     .run = leave_to_coordinator, .acl = "search",
     .since = "1.0.0", .complexity = "O(N), N documents in the index",
     .summary = "Describes an index, and counts its documents.",
     .syntax = "name"},
    {.name = "ft.dropindex", .group = "search", .is_search = true,
     .args_min = 2, .args_max = 3,
     .flags = CMD_WRITE | CMD_NOSCRIPT | CMD_NO_MULTI,
     .route = CMD_ROUTE_SEARCH,
     .run = leave_to_coordinator, .acl = "write dangerous search",
     .since = "1.0.0", .complexity = "O(1), or O(N) to delete N documents",
     .summary = "Deletes an index, and with DD its documents.",
     .syntax = "name [DD]"},
    {.name = "kula.search", .group = "server",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_SEARCH,
     .run = leave_to_coordinator, .acl = "read slow",
     .since = "1.0.0", .complexity = "O(N), N documents in the index",
     .summary = "FT.SEARCH on its way to a primary.",
     .syntax = "head index keys query [option ...]"},
    {.name = "kula.search_cancel", .group = "server",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_INTERNAL,
     .route = CMD_ROUTE_PEER_SEARCH,
     .run = leave_to_coordinator, .acl = "read fast",
     .since = "1.0.0", .complexity = "O(N), N open requests",
     .summary = "Ends a KULA.SEARCH whose result is no longer needed.",
     .syntax = "request"},
    {0},
};
/* clang-format on */
