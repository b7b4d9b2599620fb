/*
 * The gates of a script's commands. The nest runs those that pass.
 */
#include "redis/command/txn/nested.h"

#include "redis/command/acl/check.h"
#include "redis/command/acl/permit.h"
#include "redis/command/container.h"
#include "redis/command/data.h"
#include "redis/command/gates.h"
#include "redis/command/txn/nest.h"
#include "storage/persist/disk_tier.h"

/* As in Redis 7.4, they may call WAIT and WAITAOF too. A script commits only
 * when it ends, so those report no copy, and need no other node. */
static bool
is_wait(const struct cmd_spec *spec)
{
    return spec->route == CMD_ROUTE_WAIT;
}

static const char *
refusal(const struct cmd_call *outer, const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    uint32_t count = call->arg_count;

    if (spec == NULL || cmd_is_hidden(call->env->shared, spec) ||
        ((spec->flags & CMD_SUBCOMMANDS) && count >= 2))
        return "ERR Unknown Redis command called from script";
    if (!cmd_has_arity(spec, count))
        return "ERR Wrong number of args calling Redis command from script";
    if (!cmd_has_level(call->env->shared, spec->level)) return CMD_LEVEL_ERROR;
    /* Some with CMD_NO_MULTI lock a slot, which the script may hold. As in
     * Redis 7.2, scripts may call BLPOP and the like, which do not block. */
    if ((spec->flags & (CMD_NO_MULTI | CMD_NESTS)) ||
        ((spec->flags & CMD_NOSCRIPT) && !(spec->flags & CMD_BLOCKING) &&
         !is_wait(spec)))
        return "ERR This Redis command is not allowed from script";
    if ((outer->spec->flags & CMD_READONLY) &&
        (spec->flags & (CMD_WRITE | CMD_MAY_REPLICATE)))
        return "ERR Write commands are not allowed from read-only scripts.";
    return NULL;
}

/* Return NULL, or an error. A dry run leaves nothing in the ACL log. */
static const char *
denial_of(const struct cmd_call *call, struct permit_error *denial)
{
    const struct client *client = call->client;

    if (!call->nest->is_dry)
        return permit_call(call, PERMIT_SCRIPT, denial) ? NULL : denial->text;
    return client->user == NULL ||
                   check_command(client->user, client->db, call->spec,
                                 call->args, call->arg_count)
                           .result == CHECK_ALLOWED
               ? NULL
               : "NOPERM";
}

static enum nested_result
result_of(const struct nest *nest)
{
    return nest->is_abandoned ? NESTED_ABANDON : NESTED_DONE;
}

enum nested_result
nested_call(struct cmd_call *outer, const struct bytes *args, uint32_t count,
            int protocol, struct buf *reply)
{
    struct nest *nest = outer->nest;
    size_t start = reply->used;
    struct reply writer = {
        .out = *reply, .most = SIZE_MAX, .proto = (uint8_t)protocol};
    struct cmd_call call = {
        .env = outer->env,
        .client = outer->client,
        .spec = cmd_find(args, count),
        .args = args,
        .arg_count = count,
        .reply = &writer,
        .store = outer->store,
        .wall_ms = outer->wall_ms,
        .is_in_exec = true,
        .is_in_script = true,
        .asker = outer->asker,
        .nest = nest,
    };
    const char *error = refusal(outer, &call);
    struct permit_error denial;

    if (UNLIKELY(call.client->flags & CLIENT_RESTRICTED) && error == NULL &&
        nested_is_script(outer->spec) && !nest->is_abandoned)
        error = denial_of(&call, &denial);
    if (error == NULL) (void)gates_await_key_use(&call);
    if (error != NULL) {
        reply_error(&writer, error);
    } else if (!nest->is_abandoned) {
        if (call.env->router != NULL && !nest->is_dry) cmd_tell_monitors(&call);
        if (UNLIKELY(is_wait(call.spec))) {
            call.spec->run(&call);
        } else {
            nest->ops->run(nest, &call);
        }
    }
    if (UNLIKELY(writer.is_broken)) {
        writer.is_broken = false;
        writer.out.used = start;
        data_no_memory(&call);
    }
    *reply = writer.out;
    return result_of(nest);
}

bool
nested_has_memory(struct cmd_call *outer, const struct bytes *args,
                  uint32_t count, uint64_t *bytes)
{
    struct cmd_env *env = outer->env;
    struct nest *nest = outer->nest;
    const struct cmd_spec *spec = cmd_find(args, count);
    uint64_t copies = nest->ops->commit_copies + (env->router != NULL);
    uint64_t own = 0, more = 0;

    if (spec != NULL && (spec->flags & (CMD_WRITE | CMD_MAY_REPLICATE))) {
        for (uint32_t i = 1; i < count; i++)
            own += args[i].size;
        /* The commit log gets a script's changes only when it ends. */
        more = own * (container_copies_of(spec) + (env->shared->log != NULL));
    }
    if (container_admit(env, more + copies * *bytes, *bytes)) return true;
    *bytes = nest->ops->written_bytes(nest) + own;
    return container_admit_stored(env, more + copies * *bytes, *bytes,
                                  nest->ops->commit_copies == 0 ? *bytes - own
                                                                : 0);
}

enum nested_result
nested_pause(struct cmd_call *outer)
{
    if (!outer->nest->is_abandoned) outer->nest->ops->pause(outer->nest, false);
    return result_of(outer->nest);
}

enum nested_result
nested_wait(struct cmd_call *outer)
{
    if (!outer->nest->is_abandoned) outer->nest->ops->pause(outer->nest, true);
    return result_of(outer->nest);
}

void
nested_refuse_when_full(struct cmd_call *outer, uint32_t flags)
{
    outer->nest->refused_when_full = flags;
}

void
nested_roll_back(struct cmd_call *outer)
{
    if (!outer->nest->is_abandoned) outer->nest->ops->roll_back(outer->nest);
}

struct timeline
nested_timeline(struct cmd_call *outer)
{
    return outer->nest->ops->timeline(outer->nest);
}

bool
nested_is_dry(const struct cmd_call *outer)
{
    return outer->nest != NULL && outer->nest->is_dry;
}

bool
nested_claim(struct cmd_call *call, const struct store_key *key)
{
    if (!call->nest->ops->claim(call->nest, key)) return false;
    if (store_external_count(call->store) > 0)
        (void)disk_tier_fetch(call->store, key, call->wall_ms);
    return true;
}

bool
nested_is_abandoned(const struct cmd_call *call)
{
    return call->nest->is_abandoned;
}

void
nest_run_script(struct cmd_call *call)
{
    uint32_t db = call->client->db;
    uint64_t began = call->env->ticks;

    cmd_tell_script(call);
    call->nest->refused_when_full = CMD_DENYOOM;
    call->spec->run(call);
    call->client->db = db;
    call->env->ticks = began; /* its time includes that of its commands */
}
