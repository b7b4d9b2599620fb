/*
 * state.h - what a node keeps of its users, in cmd_shared. Zeroed memory is a
 * node with only the default user. users.h and denials.h operate on it.
 */
#ifndef REDIS_COMMAND_ACL_STATE_H
#define REDIS_COMMAND_ACL_STATE_H

#include "base/buf.h"
#include "base/lock.h"

struct catalog;
struct denial;
struct user_entry;

enum { USER_HASH_BYTES = 64 }; /* SHA-256 of a password, in hexadecimal */

/* See requirepass.h. A hash of zeros means no password. */
struct requirepass {
    struct lock lock; /* taken before the catalog's */
    char configured[USER_HASH_BYTES], in_force[USER_HASH_BYTES];
    uint64_t catalog_generation;
    _Atomic uint64_t announcement; /* changes when peers must be told */
};

struct users {
    struct catalog *catalog;    /* borrowed */
    struct bytes node_name;     /* borrowed; names this node's own record */
    struct lock change_lock;    /* held from reading a user to replacing it */
    struct lock lock;           /* guards the next three; taken last */
    struct user_entry *entries; /* by name */
    size_t count;
    uint64_t catalog_generation;
    _Atomic uint64_t generation; /* rises when clients must be reviewed */
    /* Another node has newer users than this one, which has just started or
     * joined. Clients get LOADING until they arrive. */
    _Atomic bool is_awaited;
    _Atomic uint64_t arrived_generation; /* when that last ended */
    struct requirepass requirepass;
    /* Guarded by change_lock. */
    bool keeps_users;      /* that this node's files had before they had none */
    struct buf removals;   /* printable names, for the next event */
    uint32_t more_removed; /* that did not fit */
};

/* ACL LOG, newest first. */
struct denials {
    struct lock lock;
    struct denial *newest, *oldest;
    uint64_t count, next_id, last_serial;
};

#endif
