/*
 * routing.h - where a command runs in a ring, and how replies from several
 * nodes are merged. Both are columns of the command table.
 *
 * Most rows set neither:
 *
 *     no keys                       runs on the client's node
 *     one key                       runs at the key's primary or an owner
 *     several keys (LMOVE, ZUNION)  runs in one place if it can, and otherwise
 *                                   as a cross-node transaction
 *
 * A command whose keys are independent (MGET, DEL) sets CMD_ROUTE_SPLIT and a
 * merge. The other routes each serve one special command.
 */
#ifndef REDIS_COMMAND_ROUTING_H
#define REDIS_COMMAND_ROUTING_H

enum cmd_route {
    CMD_ROUTE_BY_KEYS, /* the default; see above */
    /* One part per node. The arguments must be groups of key_step words that
     * each begin with a key. */
    CMD_ROUTE_SPLIT,
    CMD_ROUTE_READ_SLOT, /* reads the slot that it names */
    CMD_ROUTE_READ_ALL,  /* reads every slot, by sending peer_command */
    CMD_ROUTE_SCAN,
    CMD_ROUTE_FLUSH_DB, /* both send peer_command to every primary */
    CMD_ROUTE_FLUSH_ALL,
    CMD_ROUTE_SEARCH, /* scans an index at every primary */
    CMD_ROUTE_WAIT,
    CMD_ROUTE_WATCH,
    CMD_ROUTE_EXEC,
    CMD_ROUTE_SELECT, /* changes the database of later commands in EXEC */
    CMD_ROUTE_BATCH,  /* cmd_batch.h */
    CMD_ROUTE_WINDOW, /* coord/windows/format.h */
    /* Internal commands: one node's share of the routes above. */
    CMD_ROUTE_PEER_READ,
    CMD_ROUTE_PEER_SEARCH,
    CMD_ROUTE_PEER_FLUSH,
    CMD_ROUTE_PEER_WAIT,
    CMD_ROUTE_PEER_MOVE, /* topology/key_rules/move_format.h */
    /* Requests of a cross-node transaction (branch_format.h). They ignore the
     * order of commands. */
    CMD_ROUTE_STAGE,  /* runs at the node that it is sent to, or not at all */
    CMD_ROUTE_COMMIT, /* is routed by its keys */
};

static inline bool
cmd_route_is_branch(enum cmd_route route)
{
    return route >= CMD_ROUTE_STAGE;
}

/* What a command needs when its keys have different primaries; see span.h. */
enum cmd_span {
    CMD_SPAN_WHOLE,        /* the default: all of each key, and writes any */
    CMD_SPAN_STORE_FIRST,  /* writes only its first key */
    CMD_SPAN_STORE_SECOND, /* writes only its second key, if it has one */
    /* The same two, if the key is replaced by a set or sorted set that can be
     * far smaller than the other keys. */
    CMD_SPAN_SELECT_FIRST,
    CMD_SPAN_SELECT_SECOND,
    CMD_SPAN_RENAME, /* moves the first key's value to the second */
    /* Moves an element from an end of the first key, or the member that its
     * last argument names. */
    CMD_SPAN_MOVE,
    CMD_SPAN_POP,    /* takes one element, or COUNT, from an end of some key */
    CMD_SPAN_EXISTS, /* asks only whether each key exists */
    /* Runs once for each key, with its key_step arguments and those that follow
     * the last key. Needs a merge. A write has no effect if any run fails. */
    CMD_SPAN_EACH,
};

enum cmd_merge {
    CMD_MERGE_NONE,
    CMD_MERGE_SUM,    /* add integers */
    CMD_MERGE_OK,     /* every part replies OK */
    CMD_MERGE_BY_KEY, /* one bulk string or null per key, in the keys' order */
    CMD_MERGE_CONCAT, /* join arrays; not for CMD_ROUTE_SPLIT */
    CMD_MERGE_ANY,    /* any reply that is not null; not for CMD_ROUTE_SPLIT */
};

/* How a server command covers the ring; see server/ring/view.h. */
enum cmd_view {
    CMD_VIEW_NONE, /* the default: it concerns one node */
    CMD_VIEW_SUM,  /* add integers */
    CMD_VIEW_LOG,  /* the newest entries of all nodes; a RESET is a change */
    CMD_VIEW_HOT_KEYS, /* add totals and rankings */
    CMD_VIEW_CLIENTS,  /* join lines, or add counts */
    CMD_VIEW_MONITOR,
    CMD_VIEW_CHANGE,   /* from here on: every live node must succeed */
    CMD_VIEW_PAUSE,    /* also wait for the writes under way */
    CMD_VIEW_SETTINGS, /* node/view/config_plan.h */
};

#endif
