#include "node/view/config_handoff.h"

#include "base/memory.h"
#include "node/messages/queries.h"
#include "node/services/service/api.h"
#include "node/view/config_order.h"
#include "node/view/part.h"

enum { ANSWER_MS = 1000 };

/* A worker has at most one for each node and directive. */
struct hint {
    struct hint *next;
    uint16_t node;
    enum setting id;
    bool is_asking; /* an open query refers to it */
    bool is_newer;  /* than the value in that query */
    bool is_done;
};

static struct hint **
hints_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_CONFIG_HANDOFF);
}

static void
add(struct worker *worker, uint16_t node, enum setting id)
{
    struct hint **at = hints_of(worker);

    while (*at != NULL && ((*at)->node != node || (*at)->id != id))
        at = &(*at)->next;
    if (*at == NULL) *at = mem_must_zero(sizeof(**at));
    (*at)->node = node;
    (*at)->id = id;
    (*at)->is_newer = true;
    (*at)->is_done = false;
}

void
config_handoff_add(struct worker *worker, uint16_t node, struct bytes question)
{
    struct wire_reader reader = wire_reader(question);

    (void)wire_take(&reader, PART_HEAD_BYTES);
    for (;;) {
        struct bytes name = wire_bytes(&reader);
        int id = settings_find(name);

        (void)wire_bytes(&reader);
        if (reader.is_bad) return; /* that was the version */
        if (id >= 0) add(worker, node, (enum setting)id);
    }
}

static bool
awaits(void *self, uint16_t node)
{
    const struct hint *hint = self;

    return node == hint->node;
}

/* A node that refuses the value would refuse it again. */
static void
take(void *self, uint16_t node, struct bytes answer)
{
    struct hint *hint = self;

    (void)node;
    (void)answer;
    hint->is_done = !hint->is_newer;
}

static void
end(void *self)
{
    struct hint *hint = self;

    hint->is_asking = false;
}

static void
ask(struct worker *worker, struct hint *hint)
{
    const struct gathering gathering = {
        .take = take, .end = end, .self = hint, .awaits = awaits};
    struct buf question = {0};

    part_begin(&question, PART_CONFIG, 2, 0);
    hint->is_newer = false;
    hint->is_asking = config_order_repeat(worker, hint->id, &question);
    hint->is_done = !hint->is_asking;
    if (hint->is_asking)
        queries_gather(worker, TOPIC_COMMAND, buf_bytes(&question), ANSWER_MS,
                       &gathering);
    buf_deinit(&question);
}

static bool
is_member(const struct worker *worker, uint16_t node)
{
    for (uint32_t i = 0; i < worker_peer_count(worker); i++) {
        struct worker_peer peer = worker_peer(worker, i);

        if (peer.number == node && !peer.is_gone) return true;
    }
    return false;
}

static void
tick(struct worker *worker)
{
    for (struct hint **at = hints_of(worker); *at != NULL;) {
        struct hint *hint = *at;

        if (!hint->is_asking &&
            (hint->is_done || !is_member(worker, hint->node))) {
            *at = hint->next;
            mem_free(hint);
            continue;
        }
        if (!hint->is_asking && queries_have_room(worker) &&
            (ring_view_health(ring_view(worker_ring(worker)), hint->node) &
             PEER_REACHABLE))
            ask(worker, hint);
        at = &hint->next;
    }
}

static void
release(struct node *node)
{
    for (uint32_t i = 0; i < node_worker_count(node); i++) {
        struct hint *hint = *hints_of(node_worker(node, i));

        while (hint != NULL) {
            struct hint *next = hint->next;

            mem_free(hint);
            hint = next;
        }
    }
}

const struct service config_handoff_service = {
    .id = SERVICE_CONFIG_HANDOFF,
    .worker_bytes = sizeof(struct hint *),
    .tick = tick,
    .release = release,
};
