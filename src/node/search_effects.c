#include "node/search_effects.h"

#include "node/messages/queries.h"
#include "node/services/search/search_host.h"
#include "node/services/service/api.h"

struct asking {
    struct worker *worker;
    uint64_t op_id;
};

static void
end_asking(void *self)
{
    struct asking *asking = self;

    search_host_resume(asking->worker, asking->op_id);
    mem_free(asking);
}

static void
ask_peers(void *self, enum peer_topic topic, struct bytes question,
          uint64_t op_id)
{
    const struct settings *settings = worker_shared(self)->settings;
    struct asking *asking = mem_must(sizeof(*asking));

    *asking = (struct asking){self, op_id};
    if (topic == TOPIC_CATALOG_MERGE) queries_tell_self(self, topic, question);
    queries_gather(self, topic, question,
                   settings_int(settings, SETTING_QUORUM_TIMEOUT_MS),
                   &(struct gathering){.end = end_asking, .self = asking});
}

static void
follow_definitions(void *self)
{
    search_host_follow(worker_node(self));
}

static void
request_steps(void *self)
{
    worker_request_steps(self);
}

const struct coord_search_effects search_effects = {
    .ask_peers = ask_peers,
    .follow_definitions = follow_definitions,
    .request_steps = request_steps,
};
