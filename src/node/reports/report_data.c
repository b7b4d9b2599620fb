#include "node/reports/report_data.h"

#include "base/memory.h"

void
report_init(struct report *report, struct cmd_call *call)
{
    static const struct sets_status no_sets;
    struct node *node = call->env->shared->host_self;

    *report = (struct report){.call = call,
                              .reply = call->reply,
                              .node = node,
                              .ring = node_ring(node),
                              .status = &no_sets};
    if (report->ring == NULL) return;
    report->view = ring_view(report->ring);
    report->status = sets_status(ring_sets(report->ring));
    report->totals = summary_totals(ring_sets(report->ring));
    report->map = ring_view_map(report->view);
    if (report->map != NULL) report->self = report->view->self;
}

/* One walk over the map instead of one per member. */
void
report_count_shares(struct report *report)
{
    uint32_t slots = report->map != NULL ? ring_map_slot_count(report->map) : 0;
    uint32_t slot, run, i;

    if (slots == 0) return;
    report->shares = mem_must_zero(RING_NUMBERS * sizeof(struct share));
    report->least = RING_OWNERS_MAX;
    for (slot = 0; slot < slots; slot += run) {
        const struct ring_list *list = ring_map_list(report->map, slot);
        uint32_t there = 0;

        run = ring_map_run(report->map, slot);
        for (i = 0; i < list->count; i++) {
            uint32_t owner = list->owners[i];

            report->shares[owner].owned += run;
            there += owner == report->self ||
                     (ring_view_health(report->view, owner) & PEER_REACHABLE);
        }
        if (list->count > 0) report->shares[list->owners[0]].first += run;
        if (list->pending != RING_NOBODY) {
            const struct ring_list *target = ring_map_target(report->map, slot);

            for (i = 0; i < target->count; i++) {
                if (ring_map_is_pending(report->map, slot, target->owners[i]))
                    report->shares[target->owners[i]].pending += run;
            }
            report->pending_slots += run;
        }
        if (there < report->least) report->least = there;
        if (there > report->most) report->most = there;
    }
}

struct figures
report_own_figures(const struct report *report)
{
    struct store_stats stats;
    struct figures figures = {0};

    store_stats(report->call->store, &stats);
    figures.keys = store_count_all(report->call->store);
    figures.memory_bytes = stats.used_bytes;
    figures.ops_per_s =
        rates_get(&report->call->env->shared->rates, RATE_COMMANDS);
    if (report->view == NULL) return figures;
    figures.hints = report->status->hint_count;
    figures.dirty = report->totals.dirty_slots;
    figures.unsettled = report->view->unsettled;
    return figures;
}

uint32_t
report_partial_slots(const struct report *report)
{
    if (report->map == NULL || report->least >= ring_map_copies(report->map))
        return 0;
    return report->status->doubted;
}

const char *
report_ring_name(const struct report *report)
{
    return report->ring != NULL ? ring_link(report->ring)->name : "";
}

uint64_t
report_repaired_keys(const struct sets_status *status)
{
    return status->repair.keys_received + status->repair.keys_removed;
}
