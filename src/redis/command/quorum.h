/*
 * quorum.h - how many copies a request wants read and written, and what counts
 * as one: as a connection, a prefix of keys, or the whole ring says.
 *
 *     connection (KULA.QUORUM) > longest prefix (KULA.PREFIX) > ring (CONFIG)
 *
 * Each field goes by itself: what one does not say, the next one does.
 */
#ifndef REDIS_COMMAND_QUORUM_H
#define REDIS_COMMAND_QUORUM_H

#include "base/bytes.h"

enum { QUORUM_MOST = 8 }; /* copies of a key, at most */

enum quorum_mode { MODE_NOT_SAID, MODE_SLOPPY, MODE_STRICT };

/* Which owners count (coord/one_set/scope.h), from the weakest to the
 * strictest. The values are a wire format, and follow the choices of the
 * directive. */
enum quorum_scope { SCOPE_UNSET, SCOPE_ALL, SCOPE_LOCAL, SCOPE_EACH };

struct quorum {
    uint8_t r, w;  /* 0: not said; cut to the slot's owners where it counts */
    uint8_t mode;  /* enum quorum_mode */
    uint8_t scope; /* enum quorum_scope */
};

/* "sloppy", "strict" */
const char *quorum_mode_name(enum quorum_mode mode);
/* "all", "local", "each" */
const char *quorum_scope_name(enum quorum_scope scope);

/* What `more` says, and what only `less` says. */
static inline struct quorum
quorum_over(struct quorum more, struct quorum less)
{
    return (struct quorum){
        .r = more.r != 0 ? more.r : less.r,
        .w = more.w != 0 ? more.w : less.w,
        .mode = more.mode != MODE_NOT_SAID ? more.mode : less.mode,
        .scope = more.scope != SCOPE_UNSET ? more.scope : less.scope,
    };
}

/* Of two full ones, for a command with keys of both. */
static inline struct quorum
quorum_strictest(struct quorum one, struct quorum other)
{
    return (struct quorum){
        .r = one.r > other.r ? one.r : other.r,
        .w = one.w > other.w ? one.w : other.w,
        .mode = one.mode > other.mode ? one.mode : other.mode,
        .scope = one.scope > other.scope ? one.scope : other.scope,
    };
}

#endif
