#include "node/services/service/own_call.h"

#include "node/services/service/api.h"
#include "redis/command/gates.h"

/* With a `failure`, the command is CONFIG SET. */
static bool
run(struct worker *worker, struct client *client, const struct bytes *args,
    uint32_t count, struct reply *reply, struct config_failure *failure)
{
    struct cmd_env *env = worker_env(worker);
    struct client server = {0};
    struct cmd_call call = {.env = env,
                            .client = client != NULL ? client : &server,
                            .spec = cmd_find(args, count),
                            .args = args,
                            .arg_count = count,
                            .reply = reply,
                            .store = env->shared->store,
                            .wall_ms = env->wall_ms};

    ASSERT(call.spec != NULL && call.spec->key_shape == CMD_KEYS_NONE);
    client_init(&server, 0, env->now_ms);
    server.flags = CLIENT_PROXY;
    reply->errors = 0;
    if (!(call.spec->flags & CMD_LOADING) &&
        atomic_load(&env->shared->is_loading)) {
        reply_error(reply, "LOADING this node is still starting");
    } else if (failure != NULL) {
        config_cmd_set(&call, failure);
    } else if (client == NULL || gates_pass(&call)) {
        call.spec->run(&call);
    }
    client_deinit(&server);
    return reply->errors == 0;
}

bool
own_call_run(struct worker *worker, struct client *client,
             const struct bytes *args, uint32_t count, struct reply *reply)
{
    return run(worker, client, args, count, reply, NULL);
}

bool
own_call_config_set(struct worker *worker, const struct bytes *args,
                    uint32_t count, struct config_failure *failure)
{
    struct reply reply;
    bool is_ok;

    *failure = (struct config_failure){.id = -1};
    reply_init(&reply);
    is_ok = run(worker, NULL, args, count, &reply, failure);
    if (!is_ok && failure->id < 0) {
        ASSERT(reply.out.used >= 3);
        buf_must_add(&failure->why, reply.out.data + 1, reply.out.used - 3);
    }
    reply_deinit(&reply);
    return is_ok;
}
