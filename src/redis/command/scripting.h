/*
 * scripting.h - what command/ needs of script/, which is a higher layer.
 */
#ifndef REDIS_COMMAND_SCRIPTING_H
#define REDIS_COMMAND_SCRIPTING_H

#include "base/buf.h"

struct cmd_call;
struct cmd_env;
struct cmd_shared;
struct cmd_spec;

struct scripting_stats {
    uint64_t lua_bytes; /* of all interpreters */
    uint64_t script_count, script_bytes, evicted_scripts;
    uint64_t library_count, function_count, library_bytes;
    uint64_t busy_count;
};

/* The handlers behind the rows of script_table.c. */
struct scripting {
    void (*eval)(struct cmd_call *call);
    void (*evalsha)(struct cmd_call *call);
    void (*script_exists)(struct cmd_call *call);
    void (*script_flush)(struct cmd_call *call);
    void (*script_kill)(struct cmd_call *call);
    void (*script_load)(struct cmd_call *call);
    void (*script_show)(struct cmd_call *call);
    void (*fcall)(struct cmd_call *call);
    void (*function_delete)(struct cmd_call *call);
    void (*function_dump)(struct cmd_call *call);
    void (*function_flush)(struct cmd_call *call);
    void (*function_kill)(struct cmd_call *call);
    void (*function_list)(struct cmd_call *call);
    void (*function_load)(struct cmd_call *call);
    void (*function_restore)(struct cmd_call *call);
    void (*function_stats)(struct cmd_call *call);
    /* Return true if the script that `argument` of EVAL, EVALSHA or FCALL
     * stands for is known here, and is flagged no-writes. */
    bool (*has_no_writes)(const struct cmd_env *env,
                          const struct cmd_spec *spec, struct bytes argument);
    /* The same, or its source shows that it cannot write. */
    bool (*only_reads)(const struct cmd_env *env, const struct cmd_spec *spec,
                       struct bytes argument);
    /* Return false if that script is known here, and its source or library does
     * not contain the word "publish". */
    bool (*may_publish)(const struct cmd_env *env, const struct cmd_spec *spec,
                        struct bytes argument);
    /* Append the source of such a script and return true, if it is known here
     * and is plain (script/analysis.h). */
    bool (*add_plain_source)(const struct cmd_env *env,
                             const struct cmd_spec *spec, struct bytes argument,
                             struct buf *out);
    void (*stats)(const struct cmd_call *call, struct scripting_stats *stats);
};

/* These include the _RO variants. `spec` may be NULL. */
bool scripting_is_eval(const struct cmd_spec *spec);
bool scripting_is_evalsha(const struct cmd_spec *spec);

/* For INFO and MEMORY STATS. */
struct scripting_stats scripting_stats(const struct cmd_call *call);

#endif
