/*
 * The input is the sections of a gossip frame: extras, layouts, votes and the
 * rest. It reaches one of two members, which has just proposed a change.
 */
#include "cluster/member/heirs.h"
#include "cluster/member/inside.h"
#include "cluster/topology/topology.h"

enum { SLOTS = 64, NOW_MS = 100000, TIMEOUT_MS = 5000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
drop_frame(void *self, const struct node_id *to, uint32_t seed,
           const struct frame *frame)
{
    (void)self, (void)to, (void)seed, (void)frame;
}

static void
ignore(void *self)
{
    (void)self;
}

static bool
check_saved(void *self, struct bytes bytes)
{
    (void)self;
    ASSERT(members_saved_is_whole(bytes));
    return true;
}

static void
drop_line(void *self, const char *line)
{
    (void)self, (void)line;
}

static void
check_event(void *self, enum topology_source source, const char *action,
            const char *text)
{
    (void)self;
    ASSERT(source < TOPOLOGY_SOURCES && action != NULL);
    ASSERT(strlen(text) < LAYOUT_TEXT_BYTES);
}

static struct members *
start_member(uint8_t number)
{
    const struct member_effects effects = {
        drop_frame, ignore, check_saved, drop_line, ignore, NULL, NULL};
    const struct member_config config = {
        .self = {{number}},
        .number = number,
        .incarnation = NOW_MS,
        .ring = {{1}},
        .facts = {.host = "host", .bus_port = number, .phase = MEMBER_NORMAL},
        .vnodes = 4,
        .slot_count = SLOTS,
        .replicas.count = 2,
        .node_timeout_ms = TIMEOUT_MS,
        .rng_seed = number,
    };

    return members_new(&config, &effects, NOW_MS, NOW_MS);
}

/* Deliver the payload that `from` composed last. */
static void
deliver(const struct members *from, struct members *to)
{
    const struct frame frame = {.type = FRAME_GOSSIP_FACTS,
                                .payload = buf_bytes(&from->out)};

    members_frame(to, &from->self->id, &frame, NOW_MS, NOW_MS);
}

static void
agree_on_first_layout(struct members *node, struct members *peer)
{
    struct layout *layout;

    exchange_all_records(peer, &node->self->id, 0);
    deliver(peer, node);
    layout = members_draft(node);
    ASSERT(layout != NULL && layout->count == 2);
    layout->epoch = 1;
    members_commit(peer, layout_copy(layout));
    members_commit(node, layout);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct topology_effects effects = {.event = check_event,
                                             .log = drop_line};
    const struct topology_request request = {
        .kind = TOPOLOGY_WEIGHT, .nodes = {2}, .node_count = 1, .weight = 2};
    struct topology_input input = {.now_ms = NOW_MS,
                                   .node_timeout_ms = TIMEOUT_MS,
                                   .r_as_set = 1,
                                   .w_as_set = 2,
                                   .write_quorum = 2};
    struct members *node = start_member(1), *peer = start_member(2);
    struct topology *topology = topology_new(node, &effects);
    char why[TOPOLOGY_TEXT_BYTES];
    bool is_proposed;

    agree_on_first_layout(node, peer);
    heirs_enable(node, true);
    topology_tick(topology, &input);
    is_proposed = topology_propose(topology, &request, why);
    ASSERT(is_proposed);

    codec_start(peer, 0);
    wire_put_raw(&peer->out, bytes_of(data, size));
    deliver(peer, node);
    ASSERT(members_epoch(node) >= 1);
    ASSERT(members_vote(node)->accepted <= members_vote(node)->promised);
    input.now_ms += TIMEOUT_MS;
    topology_tick(topology, &input);

    topology_free(topology);
    members_free(node);
    members_free(peer);
    return 0;
}
