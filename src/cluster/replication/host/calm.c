#include "cluster/replication/host/calm.h"

/* Return 0 if the set needs attention. Otherwise the result changes with
 * anything that the directory shows. */
static uint64_t
mark_of(const struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    if (!info.is_whole || info.primary == RSET_NO_OWNER ||
        local->acting_term != 0 || local->has_provisional ||
        local->repairing != 0)
        return 0;
    return info.tenure << 3 | (uint64_t)info.is_established << 2 |
           (uint64_t)local->has_changed << 1 | 1;
}

void
calm_review(struct sets *sets)
{
    uint64_t id;

    if (sets->has_heard) sets->is_calm = false;
    for (size_t i = 0; sets->is_calm && rset_table_changed(sets->table, i, &id);
         i++) {
        const struct set_view *view = sets_view(sets, id);

        sets->is_calm = view != NULL && view->local != NULL &&
                        view->local->calm_mark == mark_of(view->local);
    }
    rset_table_forget_changes(sets->table);
}

void
calm_begin(struct sets *sets)
{
    struct local_set *local;

    sets->is_calm = sets->before.table == NULL && !sets->is_mute;
    for (uint32_t at = 0;
         sets->is_calm && (local = sets_next_local(sets, &at));) {
        local->calm_mark = mark_of(local);
        sets->is_calm = local->calm_mark != 0;
    }
}
