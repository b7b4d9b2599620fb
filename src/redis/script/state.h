/*
 * state.h - the data that the files of script/ share.
 */
#ifndef REDIS_SCRIPT_STATE_H
#define REDIS_SCRIPT_STATE_H

#include "redis/command/command.h"
#include "redis/script/cache.h"
#include "redis/script/functions.h"
#include "redis/script/shebang.h"

struct vm;

/* A sandboxed Lua state with its compiled code. */
struct interpreter {
    struct vm *vm;
    struct interpreter *next; /* in the idle list */
    int64_t used_ms;
    uint64_t removals;   /* of the cache, when VM_SCRIPTS was emptied */
    uint64_t generation; /* of the catalog, when VM_LIBRARIES was */
    struct buf nested_reply;
    struct reply result;
};

/* One worker's share. */
struct script_worker {
    alignas(64) struct interpreter *idle; /* most recently used first */
    size_t lua_bytes;
    _Atomic uint64_t published_lua_bytes;
    struct function_index functions;
    uint64_t generation; /* of the catalog, as `functions` has it */
    uint32_t offers;     /* of new scripts to peers, since the last tick */
};

struct scripts {
    struct script_cache cache;
    struct catalog *catalog; /* borrowed */
    struct lock busy_lock;
    struct dlist busy; /* runs that can be killed, oldest first */
    struct script_worker *workers;
    uint32_t worker_count;
};

/* One execution of a script, a function or a library's top level. */
struct run {
    struct cmd_call *call;
    struct script_worker *worker;
    struct interpreter *interpreter;
    struct bytes name; /* digest or function name */
    uint32_t flags;    /* enum script_flag */
    uint32_t key_count;
    bool is_function;
    bool is_loading; /* a library: it may register functions, but not call */
    struct buf *registered; /* for their encoding; may be NULL */
    int protocol;           /* of nested replies */
    /* Of its commands' arguments: before and since memory was checked. */
    uint64_t checked_bytes, unchecked_bytes;
    /* Where the uncaught error was raised. */
    char error_source[32];
    int error_line;
    /* Time; counted from the first pause. */
    uint64_t pauses, start_ticks;
    int64_t start_ms;
    bool is_busy, is_logged;
    _Atomic int64_t elapsed_ms;
    _Atomic bool is_killed;
    struct dlist busy_link;
};

/* Return the worker's share, up to date with the catalog. */
static inline struct script_worker *
state_of(const struct cmd_env *env)
{
    struct scripts *scripts = env->shared->scripts;
    struct script_worker *worker = &scripts->workers[env->worker];
    uint64_t generation = catalog_generation(scripts->catalog);

    if (UNLIKELY(worker->generation != generation)) {
        worker->generation = generation;
        functions_build(&worker->functions, scripts->catalog);
        cache_flush(&scripts->cache,
                    catalog_floor(scripts->catalog, CATALOG_SCRIPTS), false);
    }
    return worker;
}

#endif
