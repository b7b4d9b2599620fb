/*
 * CLUSTER SLOT-STATS. As in Valkey, the metrics other than key-count need
 * cluster-slot-stats-enabled.
 */
#include "base/memory.h"
#include "redis/command/data/arguments.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/cluster/cluster.h"
#include "storage/store/reclaim.h"
#include "storage/store/replicate.h"

#include <stdlib.h>

enum { LIMIT_DEFAULT = 16 };

/* After the first, in the order of enum usage_metric. */
static const char *const metric_names[1 + USAGE_METRICS] = {
    "key-count", "cpu-usec", "network-bytes-in", "network-bytes-out"};

struct selection {
    int64_t first, last, limit;
    uint32_t metric, metric_count;
    int order; /* by `metric`: 1 ascending, -1 descending; 0: by slot */
};

struct slot_row {
    uint64_t value; /* of the selection's metric */
    uint32_t slot;
    int order;
};

static bool
parse_range(struct cmd_call *call, struct selection *selection)
{
    static const char error[] = "ERR Invalid or out of range slot";

    if (!arguments_int_between(call, 3, 0, SLOT_COUNT - 1, error,
                               &selection->first) ||
        !arguments_int_between(call, 4, 0, SLOT_COUNT - 1, error,
                               &selection->last))
        return false;
    if (selection->first <= selection->last) return true;
    reply_errorf(call->reply,
                 "ERR Start slot number %d is greater than end slot number %d",
                 (int)selection->first, (int)selection->last);
    return false;
}

static bool
parse_order(struct cmd_call *call, struct selection *selection)
{
    uint32_t at;

    while (selection->metric < selection->metric_count &&
           !cmd_arg_is(call, 3, metric_names[selection->metric]))
        selection->metric++;
    if (selection->metric == selection->metric_count)
        return arguments_fail(call,
                              "ERR Unrecognized sort metric for ORDERBY.");
    selection->limit = LIMIT_DEFAULT;
    selection->order = -1;
    for (at = 4; at < call->arg_count; at++) {
        if (cmd_arg_is(call, at, "asc") || cmd_arg_is(call, at, "desc")) {
            selection->order = cmd_arg_is(call, at, "asc") ? 1 : -1;
        } else if (!cmd_arg_is(call, at, "limit") || ++at == call->arg_count) {
            return arguments_syntax_error(call);
        } else if (!arguments_int_between(call, at, 1, SLOT_COUNT,
                                          "ERR Limit has to lie in between 1 "
                                          "and 16384 (maximum number of "
                                          "slots).",
                                          &selection->limit)) {
            return false;
        }
    }
    return true;
}

static bool
parse_selection(struct cmd_call *call, struct selection *selection)
{
    *selection = (struct selection){
        .last = SLOT_COUNT - 1, .limit = SLOT_COUNT, .metric_count = 1};
    if (settings_int(call->env->shared->settings,
                     SETTING_CLUSTER_SLOT_STATS_ENABLED))
        selection->metric_count += USAGE_METRICS;
    if (call->arg_count == 5 && cmd_arg_is(call, 2, "slotsrange"))
        return parse_range(call, selection);
    if (cmd_arg_is(call, 2, "orderby")) return parse_order(call, selection);
    admin_usage_error(call);
    return false;
}

static int
compare_rows(const void *one, const void *other)
{
    const struct slot_row *a = one, *b = other;

    if (a->order == 0 || a->value == b->value)
        return (int)a->slot - (int)b->slot;
    return a->value < b->value ? -a->order : a->order;
}

static uint32_t
count_keys(const struct store *store, uint32_t slot)
{
    uint32_t count = 0;

    if (slot >= store_slot_count(store)) return 0;
    for (uint32_t db = 0; db < store_db_end(store); db++) {
        if (!store_is_flushed(store, slot, db))
            count += store_slot_keys(store, slot, db);
    }
    return count;
}

static uint64_t
measure(const struct cmd_call *call, uint32_t slot, uint32_t index)
{
    enum usage_metric metric;

    if (index == 0) return count_keys(call->store, slot);
    metric = (enum usage_metric)(index - 1);
    return usage_of_slot(&call->env->shared->usage, slot, metric) /
           (metric == USAGE_CPU_NS ? 1000 : 1);
}

void
cluster_slot_stats(struct cmd_call *call)
{
    struct selection selection;
    struct slot_row *rows;
    uint32_t count = 0, i, j;

    if (!cluster_is_enabled(call) || !parse_selection(call, &selection) ||
        !cluster_may_lock(call))
        return;
    rows = mem_must_array(NULL, SLOT_COUNT, sizeof(*rows));
    for (i = (uint32_t)selection.first; i <= selection.last; i++) {
        if (shards_has(cluster_foreign_slots(call), i)) continue;
        rows[count++] = (struct slot_row){measure(call, i, selection.metric), i,
                                          selection.order};
    }
    qsort(rows, count, sizeof(*rows), compare_rows);
    count = (uint32_t)min_u64(count, (uint64_t)selection.limit);
    reply_array(call->reply, count);
    for (i = 0; i < count; i++) {
        reply_array(call->reply, 2);
        reply_int(call->reply, rows[i].slot);
        reply_map(call->reply, selection.metric_count);
        for (j = 0; j < selection.metric_count; j++) {
            uint64_t value = j == selection.metric
                                 ? rows[i].value
                                 : measure(call, rows[i].slot, j);

            admin_pair_int(call->reply, metric_names[j], (int64_t)value);
        }
    }
    mem_free(rows);
}
