/*
 * shebang.h - the first line of a script or library, and script flags.
 *
 *     #!lua flags=no-writes,allow-oom        #!lua name=mylib
 */
#ifndef REDIS_SCRIPT_SHEBANG_H
#define REDIS_SCRIPT_SHEBANG_H

#include "redis/resp/reply.h"

enum {
    /* Also keeps the lexer's counters far from overflow. */
    SOURCE_BYTES_MAX = 16 << 20,
    SCRIPT_FLAG_COUNT = 5,
};

/* Part of a library's record in the catalog. The others have no effect. */
enum script_flag {
    SCRIPT_NO_WRITES = 1 << 0,
    SCRIPT_ALLOW_OOM = 1 << 1,
    SCRIPT_NO_SHEBANG = 1 << SCRIPT_FLAG_COUNT,
    SCRIPT_ONLY_READS = 2 << SCRIPT_FLAG_COUNT, /* see analysis.h */
    SCRIPT_IS_PLAIN = 4 << SCRIPT_FLAG_COUNT,   /* likewise */
};

/* By bit number. */
extern const char *const shebang_flag_names[SCRIPT_FLAG_COUNT];

/* Return the bit of a flag, or 0. */
uint32_t shebang_flag(struct bytes name);
/* These also check the size. On failure they write an error, and return false.
 */
bool shebang_of_script(struct bytes source, uint32_t *flags,
                       struct reply *error);
bool shebang_of_library(struct bytes source, struct buf *name,
                        struct reply *error);
/* The source without its shebang. Line numbers stay the same. */
struct bytes shebang_skip(struct bytes source);
/* Return true if a library or function may have this name. */
bool shebang_name_is_valid(struct bytes name);

#define SHEBANG_BAD_NAME                                                       \
    "ERR Library names can only contain letters, numbers, or underscores(_) "  \
    "and must be at least one character long"

#endif
