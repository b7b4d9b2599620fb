/*
 * KULA.JOBS: progress of the data transfer into this node. The leader also
 * says what a change of members waits for.
 */
#include "node/admin/jobs.h"

#include "cluster/topology/topology.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/sets_host.h"
#include "redis/command/server/admin.h"

/* As of the last tick. The ring lock guards it. */
static struct transfer_progress *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_JOBS);
}

static void
jobs_tick(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct transfer_progress progress = sets_host_transfer(worker);

    lock_take(ring_lock(ring));
    *state_of(ring) = progress;
    lock_drop(ring_lock(ring));
}

void
control_jobs(struct cmd_call *call)
{
    struct ring *ring = worker_ring(worker_of_call(call));
    struct reply *reply = call->reply;
    struct transfer_progress progress;
    char awaited[TOPOLOGY_TEXT_BYTES];

    if (call->arg_count != 1) {
        admin_syntax_error(call);
        return;
    }
    lock_take(ring_lock(ring));
    progress = *state_of(ring);
    topology_explain_wait(ring_topology(ring), awaited);
    lock_drop(ring_lock(ring));
    reply_map(reply, 9);
    reply_field(reply, "kind",
                progress.slots_left == 0 ? "none"
                : progress.is_resync     ? "resync"
                                         : "fill");
    admin_pair_int(reply, "slots_done", progress.slots_done);
    admin_pair_int(reply, "slots_left", progress.slots_left);
    admin_pair_int(reply, "bytes", (int64_t)progress.bytes);
    admin_pair_int(reply, "bytes_left", (int64_t)progress.bytes_left);
    admin_pair_int(reply, "bytes_per_s", (int64_t)progress.rate);
    admin_pair_int(reply, "elapsed_ms", progress.active_ms);
    admin_pair_int(reply, "limit_bytes_per_s",
                   ring_setting(ring, SETTING_TRANSFER_RATE));
    reply_field(reply, "waits_for", awaited);
}

const struct service jobs_service = {
    .id = SERVICE_JOBS,
    .node_bytes = sizeof(struct transfer_progress),
    .tick = jobs_tick,
};
