/*
 * Helpers for command handlers: key lookup and argument parsing.
 */
#include "base/number.h"
#include "config/settings.h"
#include "redis/command/command.h"
#include "redis/command/notify.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/replicate.h"

bool
cmd_hides_kept(const struct cmd_call *call, const struct object *object)
{
    return object != NULL && object_is_expired(object, call->wall_ms) &&
           !(call->spec->flags & CMD_WRITE) &&
           !(call->client->flags & CLIENT_IMPORT_SOURCE);
}

static NOINLINE struct object *
peek_by_rules(struct cmd_call *call, const struct store_key *key,
              uint32_t touch)
{
    struct object *object;

    if (call->env->limits.ranks_by_writes && !(call->spec->flags & CMD_WRITE) &&
        (policy_rules(call->store) == NULL ||
         policy_of(call->store, key->db, key->name) >= POLICY_ALLKEYS_LRM))
        touch |= STORE_NO_TOUCH;
    object =
        store_get(call->store, key, (enum store_touch)touch, call->wall_ms);
    return cmd_hides_kept(call, object) ? NULL : object;
}

struct object *
cmd_peek(struct cmd_call *call, const struct store_key *key)
{
    uint32_t touch =
        call->client->flags & CLIENT_NO_TOUCH ? STORE_NO_TOUCH : STORE_TOUCH;

    if (UNLIKELY(call->env->passing != NULL)) {
        ASSERT(key->hash == call->key.hash); /* the value that passes is its */
        return call->env->passing;
    }
    if (call->spec->flags & CMD_HEAD) touch |= STORE_HEAD;
    if (UNLIKELY(call->env->limits.has_read_rules))
        return peek_by_rules(call, key, touch);
    return store_get(call->store, key, (enum store_touch)touch, call->wall_ms);
}

struct object *
cmd_read(struct cmd_call *call, const struct store_key *key)
{
    struct object *object = cmd_peek(call, key);
    struct metrics *metrics = &call->env->metrics;

    if (LIKELY(object != NULL)) {
        metric_add(&metrics->keyspace_hits, 1);
        return object;
    }
    metric_add(&metrics->keyspace_misses, 1);
    if (!(call->spec->flags & CMD_WRITE) &&
        !(call->client->flags & CLIENT_NO_TOUCH) &&
        !call->env->limits.ranks_by_writes)
        store_miss(call->store, key);
    if (UNLIKELY(notify_listening(call->env) & EVENTS_MISS))
        notify_miss(call, key);
    return NULL;
}

bool
cmd_has_connection(struct cmd_call *call)
{
    if (!(call->client->flags & CLIENT_PROXY)) return true;
    reply_error(call->reply, "ERR Command not allowed inside a transaction");
    return false;
}

bool
cmd_sees_lfu(const struct cmd_env *env, const struct client *client)
{
    int64_t policy;

    if (client->flags & CLIENT_PROXY) return (client->flags & CLIENT_LFU) != 0;
    policy = settings_int(env->shared->settings, SETTING_MAXMEMORY_POLICY);
    return policy == POLICY_ALLKEYS_LFU || policy == POLICY_VOLATILE_LFU;
}

bool
cmd_may_evict(const struct cmd_shared *shared)
{
    return settings_int(shared->settings, SETTING_MAXMEMORY_POLICY) !=
               POLICY_NOEVICTION ||
           policy_evicts_some(shared->store);
}

bool
cmd_int_arg(struct cmd_call *call, uint32_t at, int64_t *value)
{
    if (number_parse_int(call->args[at], value)) return true;
    reply_error(call->reply, "ERR value is not an integer or out of range");
    return false;
}

bool
cmd_arg_is(const struct cmd_call *call, uint32_t at, const char *lower)
{
    return bytes_is_nocase(call->args[at], lower);
}
