#include "node/reports/report_info.h"

#include "base/ticks.h"
#include "cluster/member/condition.h"
#include "coord/coord.h"
#include "node/links/bus.h"
#include "node/readiness.h"
#include "node/reports/datacenters.h"
#include "node/reports/timing.h"
#include "node/reports/vitals.h"
#include "node/sickness_host.h"
#include "node/topology_host.h"
#include "storage/store/shed.h"

static void
line(struct report *report, const char *name, uint64_t value)
{
    buf_must_printf(&report->call->env->scratch, "%s:%llu\r\n", name,
                    (unsigned long long)value);
}

static void
info_members(struct report *report)
{
    uint32_t counts[MEMBER_REMOVED + 1] = {0}, joining = 0, i;
    uint32_t probation = 0, sick = 0, loading = 0, lagging = 0;
    struct member_view view;

    if (report->ring == NULL) {
        counts[MEMBER_UP] = 1;
    } else {
        lock_take(ring_lock(report->ring));
        for (i = 0; members_at(ring_members(report->ring), i, &view); i++) {
            counts[view.health]++;
            if (view.health == MEMBER_REMOVED) continue;
            if (view.facts->phase == MEMBER_JOINING) joining++;
            if (view.facts->is_on_probation) probation++;
            loading += view.is_loading;
            sick += members_condition(ring_members(report->ring), view.number)
                        .cause != SICK_NONE;
            lagging += sickness_host_sees_lag(report->ring, view.number);
        }
        lock_drop(ring_lock(report->ring));
    }
    line(report, "ring_nodes_up", counts[MEMBER_UP]);
    line(report, "ring_nodes_suspect", counts[MEMBER_SUSPECT]);
    line(report, "ring_nodes_down", counts[MEMBER_DOWN]);
    line(report, "ring_nodes_removed", counts[MEMBER_REMOVED]);
    line(report, "ring_nodes_joining", joining);
    line(report, "ring_nodes_on_probation", probation);
    line(report, "ring_nodes_sick", sick);
    line(report, "ring_nodes_loading", loading);
    line(report, "ring_nodes_lagging", lagging);
}

static void
info_gossip(struct report *report)
{
    struct member_stats stats = {0};

    if (report->ring != NULL) {
        lock_take(ring_lock(report->ring));
        members_stats(ring_members(report->ring), &stats);
        lock_drop(ring_lock(report->ring));
    }
    line(report, "gossip_frames_sent", stats.frames_sent);
    line(report, "gossip_bytes_sent", stats.bytes_sent);
    line(report, "gossip_bad_frames", stats.bad_frames);
    line(report, "gossip_suspicions", stats.suspicions);
    line(report, "gossip_downs", stats.downs);
    line(report, "gossip_refutations", stats.refutations);
    line(report, "bus_refusals",
         report->ring != NULL
             ? metric_get(&bus_failures(report->ring)->refusals)
             : 0);
    line(report, "bus_links_lost",
         report->ring != NULL
             ? metric_get(&bus_failures(report->ring)->links_lost)
             : 0);
}

/* Sums over the workers' coordinators. */
static void
info_coord(struct report *report)
{
    static const struct {
        const char *name;
        size_t at;
    } rows[] = {
        {"coordinator_local", offsetof(struct coord_stats, ops_local)},
        {"coordinator_remote", offsetof(struct coord_stats, ops_remote)},
        {"coordinator_throttled", offsetof(struct coord_stats, throttled)},
        {"coordinator_served", offsetof(struct coord_stats, ops_served)},
        {"quorum_failures", offsetof(struct coord_stats, noquorum)},
        {"uncertain_writes", offsetof(struct coord_stats, uncertain)},
        {"retries", offsetof(struct coord_stats, retries)},
        {"exec_spanning", offsetof(struct coord_stats, exec_spanning)},
        {"cross_transactions",
         offsetof(struct coord_stats, cross_transactions)},
        {"transaction_restarts",
         offsetof(struct coord_stats, transaction_restarts)},
        {"windows", offsetof(struct coord_stats, windows)},
        {"window_commands", offsetof(struct coord_stats, window_commands)},
        {"window_fallbacks", offsetof(struct coord_stats, window_fallbacks)},
        {"window_denials", offsetof(struct coord_stats, window_denials)},
        {"series_repeats", offsetof(struct coord_stats, series_repeats)},
        {"transactions_recovered",
         offsetof(struct coord_stats, transactions_recovered)},
        {"hedged_reads", offsetof(struct coord_stats, hedged_reads)},
        {"sloppy_reads", offsetof(struct coord_stats, sloppy_reads)},
        {"sloppy_writes", offsetof(struct coord_stats, sloppy_writes)},
        {"abandoned_connections", offsetof(struct coord_stats, abandoned)},
    };
    uint32_t i, worker;

    for (i = 0; i < ARRAY_LEN(rows); i++) {
        uint64_t sum = 0;

        for (worker = 0; worker < node_worker_count(report->node); worker++) {
            struct coord *coord =
                worker_coord(node_worker(report->node, worker));

            if (coord == NULL) continue;
            sum += metric_get((
                const _Atomic uint64_t *)(const void *)((const char *)
                                                            coord_stats(coord) +
                                                        rows[i].at));
        }
        line(report, rows[i].name, sum);
    }
}

static void
info_locality(struct report *report)
{
    uint64_t reads = 0, local = 0, bytes = 0, cross_rack = 0;

    for (uint32_t i = 0; i < node_worker_count(report->node); i++) {
        const struct worker *worker = node_worker(report->node, i);

        if (worker_coord(worker) == NULL || worker_bus(worker) == NULL)
            continue;
        local += coord_stats(worker_coord(worker))->local_reads;
        reads += coord_stats(worker_coord(worker))->reads;
        cross_rack += worker_bus(worker)->cross_rack_bytes;
        bytes += worker_bus(worker)->received_bytes;
    }
    line(report, "owner_reads", reads);
    line(report, "local_reads", local);
    line(report, "local_reads_percent",
         100 * min_u64(local, reads) / max_u64(reads, 1));
    line(report, "read_leases_refused", report->status->refused_leases);
    line(report, "read_lease_held_commits", report->status->held_commits);
    line(report, "bus_input_bytes", bytes);
    line(report, "cross_rack_input_bytes", cross_rack);
}

static void
info_sets(struct report *report)
{
    const struct sets_status *status = report->status;

    line(report, "replica_sets", status->count);
    line(report, "replica_sets_led", status->led);
    line(report, "replica_set_elections", status->elections);
    line(report, "replica_set_locked_usec",
         (uint64_t)((double)status->locked_ticks / ticks_per_us));
    line(report, "replica_set_takeovers", status->takeovers);
    line(report, "replica_set_repairs", status->repairs);
    line(report, "replica_set_backlog_bytes", status->backlog_bytes);
    line(report, "transactions_prepared", report->totals.prepares.count);
    line(report, "transactions_stuck", report->totals.prepares.stuck);
    line(report, "held_keys", report->totals.held_keys);
    line(report, "copies_sent", report->totals.entries_sent);
    line(report, "copies_taken", report->totals.entries_applied);
    line(report, "quorum_wait_ms", status->waited_ms);
    line(report, "standin_writes", status->standin_writes);
    line(report, "hints_sent", status->hints_sent);
    line(report, "hints_taken", status->hints_taken);
    line(report, "hints_delivered", status->hints_delivered);
    line(report, "hints_pending_count", status->hint_count);
    line(report, "hints_pending_bytes", status->hint_bytes);
    line(report, "repair_keys", report_repaired_keys(status));
    line(report, "repair_bytes", status->sent_bytes);
    line(report, "repair_record_bytes", status->repair.record_bytes);
}

static void
info_tombstones(struct report *report)
{
    struct shed_stats stats = shed_stats(report->call->store);

    line(report, "tombstone_bytes", stats.dead_bytes + stats.receipt_bytes);
    line(report, "element_stamp_bytes", stats.mark_bytes);
    line(report, "tombstones_shed", stats.shed_count);
    line(report, "late_writes_evicted", stats.late_evicted);
    line(report, "late_writes_kept", stats.late_kept);
}

static void
info_replica(struct report *report)
{
    const struct ring_view *view = report->view;
    struct figures figures = report_own_figures(report);
    uint32_t slots = store_slot_count(report->call->store);
    struct store_ring_stats stats;

    store_ring_stats(report->call->store, &stats);
    line(report, "ring_owned",
         report->ring == NULL     ? slots
         : report->shares != NULL ? report->shares[report->self].owned
                                  : 0);
    line(report, "ring_pending", report->pending_slots);
    line(report, "ring_unsettled", figures.unsettled);
    line(report, "ring_partial_slots", report_partial_slots(report));
    line(report, "ring_dirty_slots", figures.dirty);
    line(report, "replication_n", topology_host_copies(report->ring));
    line(report, "replication_r", view != NULL ? view->read_quorum : 1);
    line(report, "replication_w", view != NULL ? view->write_quorum : 1);
    line(report, "conflicts", stats.conflicts);
    line(report, "siblings_lost", stats.siblings_lost);
    info_tombstones(report);
    line(report, "conditional_writes_safe",
         view != NULL && atomic_load(&view->is_conditional_safe));
}

void
report_info(struct report *report)
{
    buf_must_printf(&report->call->env->scratch, "ring_name:%s\r\n",
                    report_ring_name(report));
    line(report, "ring_enabled", report->ring != NULL);
    line(report, "ring_ready", readiness_obstacle(report->node) == NULL);
    info_members(report);
    info_gossip(report);
    info_replica(report);
    info_sets(report);
    info_locality(report);
    datacenters_info(report->ring, &report->call->env->scratch);
    info_coord(report);
    timing_info(worker_of_call(report->call), &report->call->env->scratch);
    vitals_info(report->node, &report->call->env->scratch);
}
