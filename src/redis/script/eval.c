/*
 * EVAL, EVALSHA and SCRIPT.
 *
 * A node that lacks a script asks the others before it answers NOSCRIPT. New
 * scripts are also pushed to them, so that a script outlives its first node.
 */
#include "redis/script/handlers.h"

#include "redis/command/gates.h"
#include "redis/script/interpreter.h"
#include "redis/script/run.h"
#include "redis/script/sharing.h"

#define NOT_AN_INTEGER "ERR value is not an integer or out of range"
#define NO_SCRIPT "NOSCRIPT No matching script. Please use EVAL."

/* Some clients make a new script for each EVAL. These would flood the bus. */
enum { OFFERS_PER_TICK = 16, OFFER_BYTES_MAX = 256 << 10 };

static struct script_cache *
cache_of(const struct cmd_env *env)
{
    (void)state_of(env); /* applies a flush that came with the catalog */
    return &env->shared->scripts->cache;
}

/* Return the cached script or a new one. On failure, reply and return NULL. */
static struct script *
script_of(struct cmd_call *call, struct bytes source, bool *is_new)
{
    struct script_cache *cache = cache_of(call->env);
    struct sha1 sha1 = sha1_of(source);
    struct script *script = cache_find(cache, &sha1, NULL);
    uint32_t flags;

    *is_new = script == NULL;
    if (script != NULL || !shebang_of_script(source, &flags, call->reply))
        return script;
    script = cache_new_script(cache, sha1, source, flags);
    if (script == NULL) reply_error(call->reply, GATES_OOM_TEXT);
    return script;
}

static void
add_and_offer(struct run *run, struct script *script)
{
    struct cmd_env *env = run->call->env;
    struct buf question = {0};
    bool offers = env->router != NULL &&
                  script->source.size <= OFFER_BYTES_MAX &&
                  run->worker->offers++ < OFFERS_PER_TICK;

    sharing_add(env, script, false, offers ? &question : NULL);
    if (offers)
        env->shared->host->tell_peers(run->call, TOPIC_SCRIPT_PUT,
                                      buf_bytes(&question));
    buf_deinit(&question);
}

/* Takes the reference. */
static void
execute(struct cmd_call *call, struct script *script, uint32_t key_count,
        bool is_new)
{
    struct run run = {
        .call = call,
        .name = bytes_of(script->sha1.digits, SHA1_DIGITS),
        .flags = script->flags,
        .key_count = key_count,
    };

    if (run_begin(&run)) {
        if (LIKELY(!is_new) || run_compile_script(&run, script)) {
            if (is_new) add_and_offer(&run, script);
            run_script(&run, script);
        }
        run_end(&run);
    }
    cache_release(script);
}

void
eval_source(struct cmd_call *call)
{
    struct script *script;
    uint32_t key_count;
    bool is_new;

    if (!run_parse_key_count(call, NOT_AN_INTEGER, &key_count)) return;
    script = script_of(call, call->args[1], &is_new);
    if (script != NULL) execute(call, script, key_count, is_new);
}

void
eval_digest(struct cmd_call *call)
{
    struct script *script;
    uint32_t key_count;
    struct sha1 sha1;

    if (!sha1_parse(call->args[1], &sha1)) {
        reply_error(call->reply, NO_SCRIPT);
        return;
    }
    if (!run_parse_key_count(call, NOT_AN_INTEGER, &key_count)) return;
    script = cache_find(cache_of(call->env), &sha1, NULL);
    if (UNLIKELY(script == NULL)) {
        const struct peer_query query = {.topic = TOPIC_SCRIPT_GET,
                                         .question = call->args[1],
                                         .ends_at_first = true};

        if (!call->env->shared->host->await_peers(call, &query)) return;
        script = cache_find(cache_of(call->env), &sha1, NULL);
    }
    if (script == NULL) {
        reply_error(call->reply, NO_SCRIPT);
    } else {
        execute(call, script, key_count, false);
    }
}

void
eval_load(struct cmd_call *call)
{
    struct run run = {.call = call};
    struct buf question = {0};
    bool is_new, is_valid = false;
    struct script *script = script_of(call, call->args[2], &is_new);

    if (script != NULL && run_begin(&run)) {
        is_valid = !is_new || run_compile_script(&run, script);
        run_end(&run);
    }
    if (is_valid) {
        sharing_add(call->env, script, true, &question);
        reply_bulk(call->reply, bytes_of(script->sha1.digits, SHA1_DIGITS));
        call->env->shared->host->ask_peers(
            call, &(struct peer_query){.topic = TOPIC_SCRIPT_PUT,
                                       .question = buf_bytes(&question)});
    }
    buf_deinit(&question);
    cache_release(script);
}

/* Return a new reference, or NULL. */
static struct script *
find_script(const struct cmd_env *env, struct bytes digest)
{
    struct sha1 sha1;

    return sha1_parse(digest, &sha1) ? cache_find(cache_of(env), &sha1, NULL)
                                     : NULL;
}

uint32_t
eval_source_flags(struct bytes source)
{
    struct reply error;
    uint32_t flags;

    reply_init(&error);
    if (!shebang_of_script(source, &flags, &error)) flags = 0;
    reply_deinit(&error);
    return flags;
}

uint32_t
eval_digest_flags(const struct cmd_env *env, struct bytes digest)
{
    struct script *script = find_script(env, digest);
    uint32_t flags = script != NULL ? script->flags : 0;

    cache_release(script);
    return flags;
}

static bool
is_cached(const struct cmd_env *env, struct bytes digest)
{
    struct script *script = find_script(env, digest);
    bool is_found = script != NULL;

    cache_release(script);
    return is_found;
}

static void
finish_exists(struct cmd_env *env, struct bytes digests, uint64_t fetched,
              struct reply *reply)
{
    struct wire_reader reader = wire_reader(digests);
    uint32_t count = wire_u32(&reader);

    (void)fetched;
    reply_array(reply, count);
    for (; count > 0; count--)
        reply_int(reply, is_cached(env, wire_bytes(&reader)));
}

void
eval_exists(struct cmd_call *call)
{
    struct buf digests = {0}, missing = {0};
    uint32_t i;

    wire_put_u32(&digests, call->arg_count - 2);
    for (i = 2; i < call->arg_count; i++) {
        bool is_digest = call->args[i].size == SHA1_DIGITS;

        wire_put_bytes(&digests, is_digest ? call->args[i] : BYTES_LIT(""));
        if (is_digest && !is_cached(call->env, call->args[i]))
            wire_put_raw(&missing, call->args[i]);
    }
    if (missing.used == 0) {
        finish_exists(call->env, buf_bytes(&digests), 0, call->reply);
    } else {
        call->env->shared->host->ask_peers(
            call, &(struct peer_query){
                      .topic = TOPIC_SCRIPT_GET,
                      .question = buf_bytes(&missing),
                      .ends_at_first = missing.used == SHA1_DIGITS,
                      .finish = finish_exists,
                      .context = buf_bytes(&digests),
                  });
    }
    buf_deinit(&digests);
    buf_deinit(&missing);
}

static void
finish_show(struct cmd_env *env, struct bytes digest, uint64_t fetched,
            struct reply *reply)
{
    struct script *script = find_script(env, digest);

    (void)fetched;
    if (script != NULL) {
        reply_bulk(reply, script->source);
    } else {
        reply_error(reply, "NOSCRIPT No matching script.");
    }
    cache_release(script);
}

void
eval_show(struct cmd_call *call)
{
    struct bytes digest = call->args[2];

    if (digest.size != SHA1_DIGITS || is_cached(call->env, digest)) {
        finish_show(call->env, digest, 0, call->reply);
        return;
    }
    call->env->shared->host->ask_peers(
        call, &(struct peer_query){.topic = TOPIC_SCRIPT_GET,
                                   .question = digest,
                                   .ends_at_first = true,
                                   .finish = finish_show,
                                   .context = digest});
}

void
eval_flush(struct cmd_call *call)
{
    struct buf change = {0};

    catalog_delete(call->env->shared->scripts->catalog, &change,
                   CATALOG_SCRIPTS, BYTES_LIT(""), call->wall_ms);
    interpreter_clear(state_of(call->env));
    reply_ok(call->reply);
    call->env->shared->host->ask_peers(
        call, &(struct peer_query){.topic = TOPIC_SCRIPT_FLUSH,
                                   .question = buf_bytes(&change),
                                   .includes_self = true});
    buf_deinit(&change);
}
