#include "node/view/config_handoff.h"

#include "base/memory.h"
#include "node/messages/queries.h"
#include "node/services/service/api.h"
#include "node/view/config_order.h"
#include "node/view/part.h"

enum {
    ANSWER_MS = 1000,
    /* Per worker, node and directive. The first hints matter most: the node
     * has one of their values, and each brings it the latest. */
    HINTS_MAX = 16,
};

struct hint {
    struct hint *next;
    uint16_t node;
    enum setting id;
    struct buf replaced;
    struct stamp version;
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
hint_free(struct hint *hint)
{
    buf_deinit(&hint->replaced);
    mem_free(hint);
}

static void
add(struct worker *worker, uint16_t node, enum setting id,
    struct bytes replaced, struct stamp version)
{
    struct hint **at = hints_of(worker);
    uint32_t count = 0;

    for (; *at != NULL; at = &(*at)->next) {
        if ((*at)->node != node || (*at)->id != id) continue;
        if (bytes_equal(buf_bytes(&(*at)->replaced), replaced)) break;
        count++;
    }
    if (*at == NULL) {
        if (count >= HINTS_MAX) return;
        *at = mem_must_zero(sizeof(**at));
        (*at)->node = node;
        (*at)->id = id;
        wire_put_raw(&(*at)->replaced, replaced);
    }
    (*at)->version.bits = max_u64((*at)->version.bits, version.bits);
    (*at)->is_newer = true;
    (*at)->is_done = false;
}

void
config_handoff_add(struct worker *worker, uint16_t node, struct bytes replaced,
                   struct stamp version)
{
    struct wire_reader reader = wire_reader(replaced);

    while (reader.at < reader.end) {
        enum setting id = (enum setting)wire_u16(&reader);

        add(worker, node, id, wire_bytes(&reader), version);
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

    part_begin(&question, PART_HINT, 2, 0);
    hint->is_newer = false;
    hint->is_asking =
        config_order_repeat(worker, hint->id, hint->version, &question);
    wire_put_bytes(&question, buf_bytes(&hint->replaced));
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
            hint_free(hint);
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

            hint_free(hint);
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
