#include "redis/script/scripts.h"

#include "base/glob.h"
#include "base/memory.h"
#include "config/renames.h"
#include "redis/command/scripting.h"
#include "redis/script/analysis.h"
#include "redis/script/busy.h"
#include "redis/script/handlers.h"
#include "redis/script/interpreter.h"
#include "storage/store/eviction/overhead.h"

static void
finish_kill(struct cmd_env *env, struct bytes context, uint64_t count,
            struct reply *reply)
{
    (void)env;
    (void)context;
    if (count % BUSY_SPARED > 0) {
        reply_ok(reply);
    } else if (count > 0) {
        reply_error(reply, "UNKILLABLE The script has committed writes that "
                           "cannot be undone. Wait for it to end, or lower "
                           "script-time-limit.");
    } else {
        reply_error(reply, "NOTBUSY No scripts in execution right now.");
    }
}

static void
kill_busy(struct cmd_call *call)
{
    uint8_t kills_functions = cmd_arg_is(call, 0, "function");

    call->env->shared->host->ask_peers(
        call, &(struct peer_query){.topic = TOPIC_SCRIPT_KILL,
                                   .question = bytes_of(&kills_functions, 1),
                                   .includes_self = true,
                                   .finish = finish_kill});
}

static uint32_t
flags_of(const struct cmd_env *env, const struct cmd_spec *spec,
         struct bytes argument)
{
    const struct function *function;

    if (scripting_is_eval(spec)) return eval_source_flags(argument);
    if (scripting_is_evalsha(spec)) return eval_digest_flags(env, argument);
    function = functions_find(&state_of(env)->functions, argument);
    return function != NULL ? function->flags : 0;
}

static bool
only_reads(const struct cmd_env *env, const struct cmd_spec *spec,
           struct bytes argument)
{
    uint32_t flags = flags_of(env, spec, argument);

    if (scripting_is_eval(spec)) flags = analysis_add_flags(argument, flags);
    return (flags & SCRIPT_NO_WRITES) ||
           ((flags & SCRIPT_ONLY_READS) &&
            renames_of(env->shared->settings) == NULL);
}

static bool
has_no_writes(const struct cmd_env *env, const struct cmd_spec *spec,
              struct bytes argument)
{
    return (flags_of(env, spec, argument) & SCRIPT_NO_WRITES) != 0;
}

/* A function can be replaced while its call is under way. */
static bool
add_plain_source(const struct cmd_env *env, const struct cmd_spec *spec,
                 struct bytes argument, struct buf *out)
{
    struct script *script = NULL;
    struct sha1 sha1;
    bool is_plain;

    if (renames_of(env->shared->settings) != NULL) return false;
    if (scripting_is_eval(spec)) {
        is_plain = analysis_is_plain(argument);
    } else {
        if (scripting_is_evalsha(spec) && sha1_parse(argument, &sha1))
            script = cache_find(&env->shared->scripts->cache, &sha1, NULL);
        is_plain = script != NULL && (script->flags & SCRIPT_IS_PLAIN);
        if (is_plain) argument = script->source;
    }
    if (is_plain) buf_must_add(out, argument.data, argument.size);
    cache_release(script);
    return is_plain;
}

static bool
names_publish(struct bytes source)
{
    return glob_match(BYTES_LIT("*publish*"), source, true);
}

static bool
may_publish(const struct cmd_env *env, const struct cmd_spec *spec,
            struct bytes argument)
{
    const struct function *function;
    struct script *script = NULL;
    struct wire_reader reader;
    struct sha1 sha1;
    bool may;

    if (scripting_is_eval(spec)) return names_publish(argument);
    if (!scripting_is_evalsha(spec)) {
        function = functions_find(&state_of(env)->functions, argument);
        return function == NULL ||
               names_publish(functions_open(function->library->value, &reader));
    }
    if (sha1_parse(argument, &sha1))
        script = cache_find(&env->shared->scripts->cache, &sha1, NULL);
    may = script == NULL || names_publish(script->source);
    cache_release(script);
    return may;
}

static uint64_t
lua_bytes(const struct scripts *scripts)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < scripts->worker_count; i++)
        bytes += atomic_load(&scripts->workers[i].published_lua_bytes);
    return bytes;
}

static void
gather_stats(const struct cmd_call *call, struct scripting_stats *stats)
{
    struct scripts *scripts = call->env->shared->scripts;
    const struct function_index *index = &state_of(call->env)->functions;

    stats->lua_bytes += lua_bytes(scripts);
    lock_take(&scripts->cache.lock);
    stats->script_count = scripts->cache.index.count;
    stats->script_bytes = scripts->cache.bytes;
    stats->evicted_scripts = scripts->cache.evictions;
    lock_drop(&scripts->cache.lock);
    stats->library_count = index->library_count;
    stats->function_count = index->function_count;
    stats->library_bytes = index->bytes;
    stats->busy_count = busy_count(scripts);
}

static const struct scripting scripting = {
    .eval = eval_source,
    .evalsha = eval_digest,
    .script_exists = eval_exists,
    .script_flush = eval_flush,
    .script_kill = kill_busy,
    .script_load = eval_load,
    .script_show = eval_show,
    .fcall = fcall_call,
    .function_delete = fcall_delete,
    .function_dump = fcall_dump,
    .function_flush = fcall_flush,
    .function_kill = kill_busy,
    .function_list = fcall_list,
    .function_load = fcall_load,
    .function_restore = fcall_restore,
    .function_stats = fcall_stats,
    .has_no_writes = has_no_writes,
    .only_reads = only_reads,
    .may_publish = may_publish,
    .add_plain_source = add_plain_source,
    .stats = gather_stats,
};

void
scripts_init(struct cmd_shared *shared, struct catalog *catalog)
{
    struct scripts *scripts = mem_must_zero(sizeof(*scripts));
    size_t bytes = shared->worker_count * sizeof(*scripts->workers);

    cache_init(&scripts->cache);
    dlist_init(&scripts->busy);
    scripts->catalog = catalog;
    scripts->worker_count = shared->worker_count;
    scripts->workers = mem_try_aligned(bytes, alignof(struct script_worker));
    ASSERT(scripts->workers != NULL);
    memset(scripts->workers, 0, bytes);
    shared->scripts = scripts;
    shared->scripting = &scripting;
}

void
scripts_deinit(struct cmd_shared *shared)
{
    struct scripts *scripts = shared->scripts;
    uint32_t i;

    for (i = 0; i < scripts->worker_count; i++) {
        interpreter_clear(&scripts->workers[i]);
        functions_deinit(&scripts->workers[i].functions);
    }
    cache_deinit(&scripts->cache);
    mem_free(scripts->workers);
    mem_free(scripts);
}

void
scripts_tick(const struct cmd_env *env)
{
    struct script_worker *worker = state_of(env);

    worker->offers = 0;
    interpreter_trim(worker, env->now_ms);
    if (env->worker == 0)
        store_note_scripts(env->shared->store, lua_bytes(env->shared->scripts));
}
