/*
 * CLUSTER SLOT-STATS. Its only metric is key-count, as in Valkey without
 * cluster-slot-stats-enabled.
 */
#include "base/memory.h"
#include "command/admin.h"
#include "command/cluster.h"
#include "command/data/arguments.h"
#include "store/replicate.h"

#include <stdlib.h>

enum { LIMIT_DEFAULT = 16 };

struct selection {
    int64_t first, last, limit;
    int order; /* by count: 1 ascending, -1 descending; 0: by slot */
};

struct slot_row {
    uint32_t slot, keys;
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

    if (!cmd_arg_is(call, 3, "key-count"))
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
    *selection =
        (struct selection){.last = SLOT_COUNT - 1, .limit = SLOT_COUNT};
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

    if (a->order == 0 || a->keys == b->keys) return (int)a->slot - (int)b->slot;
    return a->keys < b->keys ? -a->order : a->order;
}

static uint32_t
count_keys(struct store *store, uint32_t slot)
{
    uint32_t count;

    if (slot >= store_slot_count(store)) return 0;
    store_lock(store, slot);
    count =
        store_slot_entries(store, slot) - store_slot_tombstones(store, slot);
    store_unlock(store, slot);
    return count;
}

void
cluster_slot_stats(struct cmd_call *call)
{
    struct selection selection;
    struct slot_row *rows;
    uint32_t count = 0, i;

    if (!cluster_is_enabled(call) || !parse_selection(call, &selection) ||
        !cluster_may_lock(call))
        return;
    rows = mem_must_array(NULL, SLOT_COUNT, sizeof(*rows));
    for (i = (uint32_t)selection.first; i <= selection.last; i++) {
        if (shards_has(cluster_foreign_slots(call), i)) continue;
        rows[count++] =
            (struct slot_row){i, count_keys(call->store, i), selection.order};
    }
    qsort(rows, count, sizeof(*rows), compare_rows);
    count = (uint32_t)min_u64(count, (uint64_t)selection.limit);
    reply_array(call->reply, count);
    for (i = 0; i < count; i++) {
        reply_array(call->reply, 2);
        reply_int(call->reply, rows[i].slot);
        reply_map(call->reply, 1);
        admin_pair_int(call->reply, "key-count", rows[i].keys);
    }
    mem_free(rows);
}
