/*
 * Both ends of KULA.SCAN_AHEAD, on a simulated ring. An input serves as a
 * reply, as a request's head, and as a recipe for a request:
 *
 *     u64 position | u64 count | u8 mask for the bitmap | bytes option ...
 */
#include "coord/route.h"
#include "coord/scatter/primary_slots.h"
#include "coord/txn/cross_scan.h"
#include "node/inside.h"
#include "sim/sim.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ARGS_MAX = 12, SLOTS = 64 };

static struct sim *sim;
static struct cmd_env *env;

static void
start_ring(void)
{
    /* With R = 1 the reply comes at once, without a proof of leadership. */
    static const struct sim_ring ring = {
        .replicas = 3, .read_quorum = 1, .write_quorum = 2, .net_delay_ms = 1};
    const char *reply;

    sim = sim_new(&(struct sim_config){
        .seed = 1, .nodes = 3, .workers = 1, .slots = SLOTS, .ring = &ring});
    (void)sim_run_for(sim, 20 * 1000);
    reply = sim_call(
        sim, 0,
        "EVAL \"for i=1,200 do redis.call('set','k'..i,1) end return 1\" 0");
    ASSERT(reply[0] == ':');
    for (uint32_t node = 0; node < 3; node++) {
        env = node_worker(sim_node(sim, node), 0)->env;
        if (route_has_whole_slot(env->coordinator->self, 0)) return;
    }
    ASSERT(false);
}

static bool
is_accepted(struct bytes reply)
{
    struct cross cross = {.coord = env->coordinator->self};
    uint64_t end = cross_scan_take_reply(&cross, reply);

    ASSERT(cross.scan.names.used <= reply.size);
    cross_scan_forget(&cross);
    return end != 0;
}

/* Return false if the node refuses the request. */
static bool
is_served(struct bytes head, struct wire_reader options)
{
    struct bytes args[ARGS_MAX] = {BYTES_LIT("kula.scan_ahead"), head};
    struct client client;
    struct reply reply;
    struct cmd_call call = {.env = env,
                            .client = &client,
                            .spec = cmd_find(args, 2),
                            .args = args,
                            .arg_count = 2,
                            .reply = &reply,
                            .store = env->shared->store,
                            .wall_ms = env->wall_ms};
    bool has_names;

    while (options.at < options.end && call.arg_count < ARGS_MAX) {
        args[call.arg_count] = wire_bytes(&options);
        if (options.is_bad) break;
        call.arg_count++;
    }
    client_init(&client, 0, 0);
    reply_init(&reply);
    (void)primary_slots_own(env->coordinator->self); /* or it waits a turn */
    env->coordinator->run(env->coordinator->self, &call, false);
    ASSERT(reply.out.used > 0 && client.ops == NULL);
    has_names = is_accepted(buf_bytes(&reply.out));
    ASSERT(has_names == (reply.out.data[0] == '#'));
    reply_deinit(&reply);
    return has_names;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader in = wire_reader(bytes_of(data, size));
    char head[16 + SLOT_COUNT / 8], *bitmap = head + 16;

    if (sim == NULL) start_ring();
    bytes_put_little(head, wire_u64(&in), 8);
    bytes_put_little(head + 8, wire_u64(&in), 8);
    memset(bitmap, wire_u8(&in), SLOT_COUNT / 8);
    (void)is_accepted(bytes_of(data, size));
    (void)is_served(bytes_of(data, size), in);
    (void)is_served(bytes_of(head, sizeof(head)), in);
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        if (!route_has_whole_slot(env->coordinator->self, slot))
            bitmap[slot / 8] &= (char)~(1U << slot % 8);
    }
    ASSERT(is_served(bytes_of(head, sizeof(head)), in) || in.at < in.end);
    return 0;
}
