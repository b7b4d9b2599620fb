#include "cluster/replication/host/forks/targets.h"

#include "base/hash.h"
#include "cluster/replication/host/carrier.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/forks/hint_log.h"
#include "cluster/replication/host/guard.h"

/* ---- Links ---- */

static void
send_cells(void *context, uint16_t node, const struct cells_message *message)
{
    struct sets *sets = context;
    const struct ring_set *set =
        message->kind == CELLS_COPY
            ? ring_sets_find(sets->present.table, message->set)
            : NULL;
    struct buf bytes = {0};

    if (set != NULL && ring_set_member_index(set, node) < 0)
        sets->status.hints_sent++;
    cells_message_write(message, &bytes);
    if (node == sets->self) {
        wire_put_bytes(&sets->sloppy.to_self, buf_bytes(&bytes));
    } else {
        carrier_send(sets, node, buf_bytes(&bytes));
    }
    buf_deinit(&bytes);
    guard_note_due(sets);
}

static size_t
unsent_to(void *context, uint16_t node)
{
    struct sets *sets = context;

    if (node == sets->self) return 0;
    return directory_peer(sets, node)->is_reachable
               ? rset_table_unsent(sets->table, node)
               : SIZE_MAX;
}

static uint64_t
new_id(void *context)
{
    struct sloppy *sloppy = &((struct sets *)context)->sloppy;
    uint64_t first = sloppy->last_id + 1;

    sloppy->last_id += 1 << 24;
    return first;
}

/* ---- Targets ---- */

static uint32_t
reachable_voters(struct sets *sets, const struct ring_set *set)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < set->member_count; i++)
        count += ring_set_is_voter(set, i) &&
                 unsent_to(sets, set->members[i]) != SIZE_MAX;
    return count;
}

/* Return the primary that this copy has promised, or a target without term. */
static struct delivery_target
holder_of(const struct local_set *local)
{
    uint32_t holder = rset_outage(local->log).holder;

    if (holder == RSET_NO_OWNER) return (struct delivery_target){0};
    return (struct delivery_target){.set = local->set->id,
                                    .term = rset_info(local->log).tenure,
                                    .node = local->set->members[holder]};
}

/* Return the node that leads or acts for the slot's present set. */
static struct delivery_target
executor_of(struct sets *sets, uint32_t slot, uint32_t copies)
{
    uint32_t index = sets->present.table->of_slot[slot];
    const struct ring_set *set = &sets->present.table->sets[index];
    const struct set_view *view = &sets->present.views[index];

    if (set_view_acting(view) != RING_NOBODY) {
        return (struct delivery_target){
            .set = set->id, .term = view->acting_term, .node = view->acting};
    }
    return (struct delivery_target){
        .set = set->id,
        .term = view->primary != RING_NOBODY ? view->tenure : 0,
        .node = view->primary,
        .can_confirm = reachable_voters(sets, set) >=
                       min_u64(copies, ring_set_voters(set))};
}

static bool
is_blind(const struct sets *sets, uint32_t slot)
{
    const struct set_view *view = sets_slot_view(sets, slot);

    return set_view_acting(view) != RING_NOBODY && view->is_blind;
}

static struct delivery_target
target_of_hints(void *context, uint32_t slot)
{
    struct sets *sets = context;
    struct delivery_target target =
        executor_of(sets, slot, sets->sloppy.hints.copies);

    target.has_all = target.node == sets->self && is_blind(sets, slot);
    return target;
}

struct delivery_target
targets_of_urgent_keys(void *context, uint32_t slot)
{
    struct sets *sets = context;
    struct delivery_target target = executor_of(sets, slot, 0);

    if (is_blind(sets, slot)) target.term = 0;
    target.has_all = target.node == sets->self;
    return target;
}

/* A copy that is a prefix of its primary's log needs only a commit. */
static struct delivery_target
target_of_keys(void *context, uint32_t slot)
{
    struct sets *sets = context;
    const struct generation *before = &sets->before;
    const struct set_view *view = sets_slot_view(sets, slot);
    const struct local_set *local = view->local;
    struct delivery_target target = executor_of(sets, slot,
                                                sets->sloppy.keys.copies),
                           holder;
    struct rset_info info;

    if (is_blind(sets, slot)) target.term = 0;
    /* A fork of the present set may be waiting for this member, which needs a
     * repair by the old primary to start it. */
    if (local == NULL && before->table != NULL &&
        (target.term == 0 || set_view_acting(view) != RING_NOBODY))
        local = before->views[before->table->of_slot[slot]].local;
    if (local == NULL) return target;
    holder = holder_of(local);
    info = rset_info(local->log);
    if (holder.term == 0) {
        target.has_all = target.node == sets->self;
        target.can_confirm = false;
        return target;
    }
    if (info.is_whole && info.position.tenure == info.tenure) {
        holder.node = (uint16_t)sets->self;
        holder.has_all = true;
        holder.can_confirm = info.commit > 0 && local->acting_term == 0;
    } else if (holder.term == local->sealed_term) {
        holder.node = (uint16_t)sets->self; /* into its hints */
    }
    return holder;
}

static void
note_sealed(void *context, const struct delivery_target *target)
{
    const struct set_view *view = sets_view(context, target->set);

    if (view != NULL && view->local != NULL)
        view->local->sealed_term = target->term;
}

static void
keep_keys(void *context, uint32_t slot)
{
    (void)context, (void)slot;
}

static void
drop_hints(void *context, uint32_t slot)
{
    hint_log_drop(context, slot);
}

void
targets_init(struct sets *sets)
{
    struct sloppy *sloppy = &sets->sloppy;
    const struct cells_links links = {send_cells, unsent_to, sets};

    sloppy->keys_host = (struct delivery_host){.target = target_of_keys,
                                               .release = keep_keys,
                                               .new_id = new_id,
                                               .sealed = note_sealed,
                                               .links = links};
    sloppy->hints_host = sloppy->keys_host;
    sloppy->hints_host.target = target_of_hints;
    sloppy->hints_host.release = drop_hints;
    sloppy->keys.host = &sloppy->keys_host;
    sloppy->keys.store = sets->config.store;
    sloppy->hints.host = &sloppy->hints_host;
    sloppy->last_id = hash_mix(sets->status.run, 1); /* not an earlier run's */
}
