/*
 * routing.h - where a command runs in a ring, and how replies from several
 * nodes are merged. Both are columns of the command table.
 *
 * Most rows set neither:
 *
 *     no keys                       runs on the client's node
 *     one key                       runs at the key's primary or an owner
 *     several keys (LMOVE, ZUNION)  runs in one place that owns them all
 *
 * A command whose keys are independent (MGET, DEL) sets CMD_ROUTE_SPLIT and a
 * merge. The other routes each serve one special command.
 */
#ifndef COMMAND_ROUTING_H
#define COMMAND_ROUTING_H

enum cmd_route {
    CMD_ROUTE_BY_KEYS, /* the default; see above */
    /* One part per node. The arguments must be groups of key_step words that
     * each begin with a key. */
    CMD_ROUTE_SPLIT,
    CMD_ROUTE_READ_ALL, /* reads every slot, by sending peer_command */
    CMD_ROUTE_SCAN,
    CMD_ROUTE_FLUSH_DB, /* both send peer_command to every primary */
    CMD_ROUTE_FLUSH_ALL,
    CMD_ROUTE_WAIT,
    CMD_ROUTE_WATCH,
    CMD_ROUTE_EXEC,
    CMD_ROUTE_SELECT, /* changes the database of later commands in EXEC */
    /* Internal commands: one node's share of the routes above. */
    CMD_ROUTE_PEER_READ,
    CMD_ROUTE_PEER_FLUSH,
    CMD_ROUTE_PEER_WAIT,
};

enum cmd_merge {
    CMD_MERGE_NONE,
    CMD_MERGE_SUM,    /* add integers */
    CMD_MERGE_OK,     /* every part replies OK */
    CMD_MERGE_BY_KEY, /* one bulk string or null per key, in the keys' order */
    CMD_MERGE_CONCAT, /* join arrays; not for CMD_ROUTE_SPLIT */
    CMD_MERGE_ANY,    /* any reply that is not null; not for CMD_ROUTE_SPLIT */
};

#endif
