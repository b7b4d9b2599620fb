#include "sets/handoff.h"

#include "base/hash.h"
#include "sets/directory.h"
#include "sets/durable.h"
#include "sets/forks.h"
#include "sets/guard.h"

enum {
    /* A fork costs a repair, so a short outage is only waited out. */
    ACTING_AFTER_MS = 300,
    WITHHOLD_MS = 10,
    /* A copy is in flight for less than this, with its clock's error. */
    IN_FLIGHT_MS = 10 * 1000,
};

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
        rset_table_send(sets->table, node, buf_bytes(&bytes));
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
reachable_members(struct sets *sets, const struct ring_set *set)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < set->member_count; i++)
        count += unsent_to(sets, set->members[i]) != SIZE_MAX;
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
        .can_confirm =
            reachable_members(sets, set) >= min_u64(copies, set->member_count)};
}

static bool
is_blind(const struct sets *sets, uint32_t slot)
{
    const struct set_view *view =
        &sets->present.views[sets->present.table->of_slot[slot]];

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

/* A copy that is a prefix of its primary's log needs only a commit. */
static struct delivery_target
target_of_keys(void *context, uint32_t slot)
{
    struct sets *sets = context;
    const struct generation *before = &sets->before;
    const struct local_set *local =
        sets->present.views[sets->present.table->of_slot[slot]].local;
    struct delivery_target target = executor_of(sets, slot,
                                                sets->sloppy.keys.copies),
                           holder;
    struct rset_info info;

    if (is_blind(sets, slot)) target.term = 0;
    if (local == NULL && target.term == 0 && before->table != NULL)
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
    struct store *store = ((struct sets *)context)->sloppy.hints.store;

    store_lock(store, slot);
    store_forget_slot(store, slot);
    store_unlock(store, slot);
}

void
sets_handoff_init(struct sets *sets)
{
    struct sloppy *sloppy = &sets->sloppy;
    const struct cells_links links = {send_cells, unsent_to, sets};

    sloppy->keys_host = (struct delivery_host){target_of_keys, keep_keys,
                                               new_id, note_sealed, links};
    sloppy->hints_host = (struct delivery_host){target_of_hints, drop_hints,
                                                new_id, note_sealed, links};
    sloppy->keys.host = &sloppy->keys_host;
    sloppy->keys.store = sets->config.store;
    sloppy->hints.host = &sloppy->hints_host;
    sloppy->last_id = hash_mix(sets->status.run, 1); /* not an earlier run's */
    sets->status.has_undelivered = sets->config.joins_copies;
}

void
sets_handoff_deinit(struct sets *sets)
{
    struct sloppy *sloppy = &sets->sloppy;

    delivery_deinit(&sloppy->keys);
    delivery_deinit(&sloppy->hints);
    shipment_free_all(&sloppy->shipments);
    store_free(sloppy->hint_store.store);
    buf_deinit(&sloppy->answers);
    buf_deinit(&sloppy->to_self);
}

void
sets_handoff_recover(struct sets *sets)
{
    struct store *store = sets->config.store;

    if (!sets->config.joins_copies &&
        (sets->durable == NULL || sets->durable->recovery == NULL ||
         sets->durable->recovery->count == 0))
        return;
    for (uint32_t slot = 0; slot < store_slot_count(store); slot++) {
        store_lock(store, slot);
        if (store_digest(store, slot) != 0) forks_note(sets, slot, 0);
        store_unlock(store, slot);
    }
}

/* ---- Turns ---- */

/* Return when the outage will have lasted long enough. */
static int64_t
update_acting(struct local_set *local)
{
    struct sets *sets = local->sets;
    struct rset_outage outage = rset_outage(local->log);
    struct rset_info info = rset_info(local->log);
    int64_t now_ms = sets->time.now_ms;

    if (outage.acting != local->self || sets->is_mute ||
        (info.holds_tenure && !outage.may_append)) {
        local->acting_term = 0;
        local->stalled_ms = 0;
        return INT64_MAX;
    }
    if (local->stalled_ms == 0) local->stalled_ms = now_ms | 1;
    if (now_ms < local->stalled_ms + ACTING_AFTER_MS)
        return local->stalled_ms + ACTING_AFTER_MS;
    if (info.holds_tenure) {
        local->acting_term = info.tenure;
    } else if (local->acting_term == 0 || local->acting_term == info.tenure ||
               local->is_blind == outage.has_keys) {
        local->acting_term = guard_mint(sets, 0);
    }
    local->is_blind = !info.holds_tenure && !outage.has_keys;
    return INT64_MAX;
}

static void
update_withholding(struct local_set *local)
{
    const struct delivery *keys = &local->sets->sloppy.keys;
    uint32_t count = local->set->slot_count;
    struct rset_info info = rset_info(local->log);
    bool is_done;

    local->has_provisional = !delivery_is_done(keys, local->slots, count, 0);
    is_done = (info.is_whole && info.position.tenure == info.tenure) ||
              delivery_is_done(keys, local->slots, count, info.tenure);
    rset_withhold(local->log, local->has_provisional,
                  is_done ? info.tenure : 0);
}

static void
receive_own(struct sets *sets)
{
    struct buf messages = sets->sloppy.to_self;
    struct wire_reader reader = wire_reader(buf_bytes(&messages));

    sets->sloppy.to_self = (struct buf){0};
    while (!wire_is_done(&reader))
        (void)forks_receive(sets, (uint16_t)sets->self, wire_bytes(&reader));
    buf_deinit(&messages);
    guard_note_progress(sets);
}

static int64_t
earlier(int64_t a_ms, int64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

int64_t
sets_handoff_turn(struct sets *sets)
{
    struct sloppy *sloppy = &sets->sloppy;
    const struct generation *present = &sets->present;
    int64_t now_ms = sets->time.now_ms, next_ms = INT64_MAX;
    struct local_set *local;

    if (present->table == NULL) return next_ms;
    for (uint32_t i = 0; i < present->own_count; i++) {
        local = present->views[present->own[i]].local;
        if (local != NULL) next_ms = earlier(next_ms, update_acting(local));
    }
    if (sloppy->to_self.used > 0) receive_own(sets);
    next_ms = earlier(
        next_ms,
        delivery_advance(&sloppy->keys,
                         sets->config.joins_copies ? SINCE_EVER : sloppy->since,
                         now_ms));
    sloppy->has_old_hints &= sloppy->hints.unclean_count > 0;
    next_ms =
        earlier(next_ms, delivery_advance(&sloppy->hints,
                                          sloppy->has_old_hints ? SINCE_EVER
                                                                : sloppy->since,
                                          now_ms));
    forks_answer(sets);
    if (sets->status.has_undelivered &&
        (now_ms >= sloppy->withhold_ms || sloppy->keys.unclean_count == 0)) {
        sloppy->withhold_ms = now_ms + WITHHOLD_MS;
        for (uint32_t at = 0; (local = sets_next_local(sets, &at));)
            update_withholding(local);
        sets->status.has_undelivered = sloppy->keys.unclean_count > 0;
        sets->config.joins_copies &= sets->status.has_undelivered;
    }
    return sloppy->to_self.used > 0 ? now_ms : next_ms;
}

/* A copy without a primary may miss deletions, and may fork later. */
static bool
is_in_order(const struct sets *sets)
{
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        if (!local->is_handed_over &&
            rset_info(local->log).primary == RSET_NO_OWNER)
            return false;
    }
    return sets->sloppy.keys.unclean_count == 0 &&
           sets->sloppy.hints.unclean_count == 0;
}

void
sets_handoff_tick(struct sets *sets)
{
    struct sloppy *sloppy = &sets->sloppy;
    struct store *hints = sloppy->hint_store.store;
    struct store_ring_stats stats;
    uint64_t count = 0;

    if (is_in_order(sets))
        sloppy->since =
            stamp_next(STAMP_NEVER, sets->time.wall_ms - IN_FLIGHT_MS, 0);
    sets->status.committed_through = sloppy->since.bits;
    if (hints == NULL) return;
    store_follow_settings(hints, sets->config.store, sets->time.wall_ms);
    store_ring_stats(hints, &stats);
    for (uint32_t db = 0; db < STORE_DBS; db++)
        count += store_count(hints, db);
    sets->status.hint_count = count + stats.tombstones;
    sets->status.hint_bytes = hint_store_bytes(&sloppy->hint_store);
    sets->status.hints_delivered = sloppy->hints.delivered_count;
}
