/*
 * pattern.h - match Lua 5.1 patterns in metered time and constant stack space.
 *
 * Lua's own matcher recurses without a limit and cannot be interrupted.
 */
#ifndef REDIS_SCRIPT_PATTERN_H
#define REDIS_SCRIPT_PATTERN_H

#include "redis/script/vm.h"

enum { PATTERN_CAPTURES_MAX = 32 };

struct pattern_match {
    lua_State *lua; /* for errors */
    struct bytes subject;
    const char *pattern; /* ends at its first zero byte, as in Lua 5.1 */
    /* The result. Offsets are into the subject. */
    size_t start, end;
    uint32_t capture_count;
    uint32_t unfinished, positions; /* a bit per capture */
    struct {
        size_t start, end;
    } captures[PATTERN_CAPTURES_MAX];
};

/* Find the first match that starts at `from`, or later unless is_anchored. A
 * malformed pattern raises an error. */
bool pattern_search(struct pattern_match *match, size_t from, bool is_anchored);

#endif
