/*
 * Any bytes may arrive as a PULL or a PULL_ANSWER. Each is acted on or refused,
 * and both stores stay sound.
 *
 * Node 1 has a group of a string and a large hash, which node 2 is pulling. The
 * input is rows of u8 kind | u8 size | payload. See enum row for the kinds.
 */
#include "base/memory.h"
#include "repair/keeper.h"
#include "repair/pull.h"
#include "repair/pull_serve.h"
#include "unit/repair/groups.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SLOTS = 4, FIELDS = 70, ROWS_MAX = 24 };

enum row {
    ROW_REQUEST, /* a PULL for node 1 */
    ROW_ANSWER,  /* the answer to node 2's request */
    /* Node 1 answers that request, after the request or before the answer is
     * patched. Each patch is u8 offset | u8 bits to flip. */
    ROW_PATCHED_REQUEST,
    ROW_PATCHED_ANSWER,
    ROW_WRITE, /* node 1 changes the hash, which node 2 then wants */
    ROW_KINDS,
};

struct pair {
    struct replica *source, *puller;
    struct keeper *keeper; /* the puller's */
    struct buf request;
    uint64_t request_id;
};

static bool
keep_request(void *self, uint32_t number, const struct frame *frame)
{
    struct pair *pair = self;

    if (number != 1 || frame->type != FRAME_PULL) return false;
    pair->request.used = 0;
    buf_must_add(&pair->request, frame->payload.data, frame->payload.size);
    pair->request_id = frame->request_id;
    return true;
}

static struct replica *
start_replica(uint32_t number, struct ring_map *map)
{
    const struct replica_config config = {.store = ring_store(SLOTS, number),
                                          .slot_count = SLOTS};
    struct replica *replica = replica_new(&config);

    replica->self = number;
    atomic_store(&replica->map, map);
    atomic_store(&replica->health[3 - number], PEER_REACHABLE);
    return replica;
}

static void
stop_replica(struct replica *replica)
{
    struct store *store = replica->store;

    ASSERT(store_ok(store));
    pull_serve_free(replica);
    replica_free(replica);
    store_free(store);
}

static struct ring_map *
make_map(void)
{
    static const uint16_t tokens[] = {0, 2};
    const struct ring_replicas replicas = {.count = 2};
    struct ring_member members[2];

    for (uint32_t i = 0; i < 2; i++) {
        members[i] = (struct ring_member){.number = i + 1,
                                          .dc = 1,
                                          .rack = 1,
                                          .status = RING_NORMAL,
                                          .tokens = &tokens[i],
                                          .token_count = 1};
    }
    return ring_map_new(members, 2, &replicas, SLOTS);
}

static void
want(struct pair *pair, const char *name)
{
    struct keeper *keeper = pair->keeper;

    (void)offer_key(pair->source, pair->puller, name, keeper->wall_ms);
    keeper->wall_ms += 20; /* until the want is due */
    pull_tick(keeper);
}

static void
patch(struct buf *frame, struct bytes patches)
{
    for (size_t i = 0; i + 1 < patches.size && frame->used > 0; i += 2)
        frame->data[(uint8_t)patches.data[i] % frame->used] ^=
            patches.data[i + 1];
}

static void
answer(struct pair *pair, struct bytes payload)
{
    const struct frame frame = {.type = FRAME_PULL_ANSWER,
                                .request_id = pair->request_id,
                                .payload = payload};

    pull_answer(pair->keeper, 1, &frame);
}

static void
run_row(struct pair *pair, enum row row, struct bytes payload)
{
    int64_t wall_ms = pair->keeper->wall_ms;
    struct buf out = {0};

    if (row == ROW_REQUEST) {
        ASSERT(pull_serve(pair->source, payload, wall_ms, &out) ==
               (out.used > 0));
    } else if (row == ROW_ANSWER) {
        answer(pair, payload);
    } else if (row == ROW_WRITE) {
        put_fields(pair->source->store, "hash", (uint32_t)payload.size, 1,
                   wall_ms);
        want(pair, "hash");
    } else {
        if (row == ROW_PATCHED_REQUEST) patch(&pair->request, payload);
        (void)pull_serve(pair->source, buf_bytes(&pair->request), wall_ms,
                         &out);
        if (row == ROW_PATCHED_ANSWER) patch(&out, payload);
        answer(pair, buf_bytes(&out));
    }
    buf_deinit(&out);
}

/* A few bytes can extend a string to 512 MiB. */
static bool
exceeds_memory(size_t size)
{
    return size > 4 * 1024 * 1024;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader(bytes_of(data, size));
    struct ring_map *map = make_map();
    struct pair pair = {.source = start_replica(1, map),
                        .puller = start_replica(2, map)};
    const struct keeper_config config = {.replica = pair.puller};
    const struct keeper_effects effects = {.send = keep_request, .self = &pair};

    pair.keeper = keeper_new(&config, &effects);
    keeper_remap(pair.keeper, NULL, map, true, 0, WALL);
    put_text(pair.source->store, "a", "v", WALL);
    put_fields(pair.source->store, "hash", 0, FIELDS, WALL);
    group_keys(pair.source, "a", "hash", WALL);
    want(&pair, "a");
    ASSERT(pair.request.used > 0);
    mem_set_fault(exceeds_memory);
    for (uint32_t i = 0; i < ROWS_MAX; i++) {
        enum row row = wire_u8(&reader) % ROW_KINDS;
        struct bytes payload = wire_take(&reader, wire_u8(&reader));

        if (reader.is_bad) break;
        run_row(&pair, row, payload);
    }
    mem_set_fault(NULL);
    keeper_free(pair.keeper);
    stop_replica(pair.source);
    stop_replica(pair.puller);
    ring_map_free(map);
    buf_deinit(&pair.request);
    return 0;
}
