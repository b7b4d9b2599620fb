/*
 * search_table.c - the commands that scan an index. A scan pauses, which a
 * handler cannot do, so coord/search runs them even on a single node.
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
    {.name = "ft.search", .group = "search", .is_search = true,
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_NOSCRIPT | CMD_NO_MULTI,
     .route = CMD_ROUTE_SEARCH,
     .run = leave_to_coordinator, .acl = "read search",
     .since = "1.0.0", .complexity = "O(N), N documents in the index",
     .summary = "Finds the documents of an index that match a query.",
     .syntax = "name query [NOCONTENT] [VERBATIM] "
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
