#include "node/services/service/own_call.h"

#include "node/services/service/api.h"
#include "redis/command/gates.h"

bool
own_call_run(struct worker *worker, struct client *client,
             const struct bytes *args, uint32_t count, struct reply *reply)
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
    } else if (client == NULL || gates_pass(&call)) {
        call.spec->run(&call);
    }
    client_deinit(&server);
    return reply->errors == 0;
}
