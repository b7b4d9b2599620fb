#include "redis/script/sharing.h"

#include "redis/script/busy.h"

static size_t
cache_limit(const struct cmd_env *env)
{
    return (size_t)settings_int(env->shared->settings,
                                SETTING_SCRIPT_CACHE_SIZE);
}

static void
put_script(struct buf *out, const struct script *script,
           struct script_origin origin)
{
    wire_put_u64(out, origin.stamp);
    wire_put_u8(out, origin.is_loaded);
    wire_put_bytes(out, script->source);
}

void
sharing_add(struct cmd_env *env, struct script *script, bool is_loaded,
            struct buf *question)
{
    struct script_cache *cache = &env->shared->scripts->cache;
    struct script_origin origin = cache_origin(cache, is_loaded, env->wall_ms);

    (void)cache_add(cache, script, origin, cache_limit(env));
    if (question != NULL) put_script(question, script, origin);
}

static bool
take_script(struct cmd_env *env, struct bytes source,
            struct script_origin origin)
{
    struct script_cache *cache = &env->shared->scripts->cache;
    struct script *script = NULL;
    struct reply ignored;
    uint32_t flags;
    bool is_taken;

    reply_init(&ignored);
    if (shebang_of_script(source, &flags, &ignored))
        script = cache_new_script(cache, sha1_of(source), source, flags);
    reply_deinit(&ignored);
    is_taken =
        script != NULL && cache_add(cache, script, origin, cache_limit(env));
    cache_release(script);
    return is_taken;
}

static uint64_t
take_scripts(struct cmd_env *env, struct bytes scripts)
{
    struct wire_reader reader = wire_reader(scripts);
    uint64_t count = 0;

    for (;;) {
        struct script_origin origin;
        struct bytes source;

        origin.stamp = wire_u64(&reader);
        origin.is_loaded = wire_u8(&reader) != 0;
        source = wire_bytes(&reader);
        if (reader.is_bad) return count;
        count += take_script(env, source, origin);
    }
}

static void
put_scripts(struct script_cache *cache, struct bytes digests, struct buf *out)
{
    struct wire_reader reader = wire_reader(digests);
    struct sha1 sha1;

    while (out->used < SOURCE_BYTES_MAX &&
           sha1_parse(wire_take(&reader, SHA1_DIGITS), &sha1)) {
        struct script_origin origin;
        struct script *script = cache_find(cache, &sha1, &origin);

        if (script != NULL) put_script(out, script, origin);
        cache_release(script);
    }
}

void
sharing_answer(struct cmd_env *env, enum peer_topic topic,
               struct bytes question, struct buf *answer)
{
    struct scripts *scripts = env->shared->scripts;

    (void)state_of(env); /* applies a flush that came with the catalog */
    if (topic == TOPIC_SCRIPT_PUT) {
        (void)take_scripts(env, question);
    } else if (topic == TOPIC_SCRIPT_GET) {
        put_scripts(&scripts->cache, question, answer);
    } else if (topic == TOPIC_SCRIPT_KILL && question.size == 1) {
        uint64_t count = busy_kill(scripts, question.data[0] != 0);

        wire_put_varint(answer, count % BUSY_SPARED);
        if (count >= BUSY_SPARED) wire_put_varint(answer, count / BUSY_SPARED);
    } else if (topic == TOPIC_SCRIPT_FLUSH &&
               catalog_merge(scripts->catalog, question)) {
        /* All of them, because their stamps come from other clocks. */
        cache_flush(&scripts->cache,
                    catalog_floor(scripts->catalog, CATALOG_SCRIPTS), true);
    }
}

uint64_t
sharing_take(struct cmd_env *env, enum peer_topic topic, struct bytes answer)
{
    struct wire_reader reader = wire_reader(answer);
    uint64_t killed;

    (void)state_of(env);
    if (topic == TOPIC_SCRIPT_GET) return take_scripts(env, answer);
    if (topic != TOPIC_SCRIPT_KILL) return 0;
    killed = wire_varint(&reader);
    return killed + wire_varint(&reader) * BUSY_SPARED;
}
