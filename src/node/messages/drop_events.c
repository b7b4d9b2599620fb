/*
 * A group has the losses of one set between two of its entries, and a place in
 * the set's lane. At the end of the turn it gets a ticket for the end of the
 * log, which by then has the entry that removes its keys.
 *
 * A key that expires promptly may still be visible at a follower with a slower
 * clock. Its event and invalidation wait until every copy has the entry, or the
 * allowed clock skew has passed. An invalidation is never dropped, because a
 * successor may commit the entry.
 *
 * Later messages wait behind it in the lane, and their scripts with them. So
 * each expiry also times the slowest copy, from the commit on. While that one
 * trails, expiry is late, and its events need only the commit.
 */
#include "node/messages/drop_events.h"

#include "base/dlist.h"
#include "base/memory.h"
#include "cluster/replication/host/access.h"
#include "redis/pubsub/lanes.h"
#include "storage/store/collections/field_expiry.h"

enum {
    PROMPT_LAG_MS = 100, /* of a follower, on any entry; expiry is then late */
    TRAIL_MS = 10,       /* likewise, after the commit of an expiry */
    TRAIL_MEMORY_MS = 1000, /* a throttled follower is quick now and then */
};

struct group {
    struct dlist in_drops;
    struct lane_place *place; /* NULL: the events are sent or dropped */
    struct buf events, invalidations;
    uint64_t set, run, tenure;
    uint64_t index;      /* the log's last one at the time of the losses */
    uint64_t worker;     /* a bit, if an executing command has found them */
    uint32_t field_tick; /* not 0: active expiry has reported hash fields */
    struct rset_ticket ticket; /* index 0: none yet */
    int64_t hidden_ms; /* all clocks have passed the keys' time; 0: not set */
    int64_t committed_ms; /* when that was first seen */
    bool is_prompt, is_committed;
    bool overstates; /* its entry covers fields that expiry has yet to visit */
    bool is_timing;  /* it has yet to tell whether a copy trails */
};

struct drop_events {
    struct hub *hub;
    struct dlist groups;
    bool is_prompt; /* the slot that active expiry is visiting */
    _Atomic bool has_any, lacks_ticket;
    _Atomic uint64_t progress; /* of the sets, at the last look */
};

#define GROUP_OF(link) CONTAINER_OF(link, struct group, in_drops)

static void
end_events(struct group *group, bool sends)
{
    if (group->place == NULL) return;
    (sends ? lanes_fill : lanes_abandon)(group->place,
                                         buf_bytes(&group->events));
    lanes_leave(group->place);
    group->place = NULL;
}

static void
free_group(struct group *group)
{
    end_events(group, false);
    dlist_remove(&group->in_drops);
    buf_deinit(&group->events);
    buf_deinit(&group->invalidations);
    mem_free(group);
}

struct drop_events *
drop_events_new(struct hub *hub)
{
    struct drop_events *drops = mem_must_zero(sizeof(*drops));

    drops->hub = hub;
    dlist_init(&drops->groups);
    return drops;
}

void
drop_events_free(struct drop_events *drops)
{
    struct dlist *link, *next;

    if (drops == NULL) return;
    DLIST_FOR_SAFE(link, next, &drops->groups)
        free_group(GROUP_OF(link));
    mem_free(drops);
}

/* ---- roles ---- */

/* Return true while this node serves the set's clients without a quorum. */
static bool
acts_alone(const struct local_set *local)
{
    const struct sets *sets = local->sets;

    return local->acting_term != 0 && sets->sloppy.limits.is_sloppy &&
           sets_primary(sets, local->slots[0]) == sets->self &&
           !sets_is_ordered(sets, local->slots[0]);
}

static enum drops_role
role_in(const struct local_set *local)
{
    if (local == NULL || acts_alone(local)) return DROPS_ALONE;
    return rset_own_tenure(local->log) != 0 ? DROPS_PRIMARY : DROPS_FOLLOWER;
}

enum drops_role
drop_events_role(struct sets *sets, uint32_t slot)
{
    enum drops_role role;
    bool was_taken;

    if (sets == NULL || lock_order.sets == SETS_MODE_NONE) return DROPS_ALONE;
    was_taken = execution_lock(sets);
    role = role_in(sets_local_of_slot(sets, slot));
    execution_unlock(sets, was_taken);
    return role;
}

static bool
do_all_keep_up(const struct local_set *local)
{
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        const struct lag_probe *probe = &local->lag[i];
        int64_t lag_ms =
            local->sets->time.now_ms - probe->since_ms + probe->took_ms;

        if (i != local->self && ring_set_is_voter(local->set, i) &&
            (!rset_follower(local->log, i).keeps_up ||
             (probe->index != 0 && lag_ms >= PROMPT_LAG_MS)))
            return false;
    }
    return true;
}

/* A primary that cannot commit leaves its keys to whoever can. That also limits
 * the groups to what its backlog takes. */
enum store_pace
drop_events_pace(struct drop_events *drops, struct sets *sets, uint32_t slot)
{
    const struct local_set *local;

    if (sets == NULL || !lock_order.is_dropping) return PACE_LATE;
    local = sets_local_of_slot(sets, slot);
    drops->is_prompt = false;
    if (role_in(local) != DROPS_PRIMARY) return PACE_LATE;
    if (!local_set_may_write(local)) return PACE_WAIT;
    drops->is_prompt = local->trailed_ms == 0 && do_all_keep_up(local);
    return drops->is_prompt ? PACE_PROMPT : PACE_LATE;
}

struct store_announced
drop_events_announced(struct sets *sets, uint32_t slot)
{
    const struct local_set *local = sets != NULL && lock_order.is_dropping
                                        ? sets_local_of_slot(sets, slot)
                                        : NULL;

    if (local == NULL) return (struct store_announced){0};
    return (struct store_announced){local->reported_tick,
                                    role_in(local) == DROPS_FOLLOWER};
}

/* ---- holding ---- */

static struct group *
group_for(struct drop_events *drops, const struct local_set *local)
{
    uint64_t index = rset_last_index(local->log);
    uint64_t worker = lock_order.sets == SETS_MODE_RETURNED
                          ? UINT64_C(1) << lock_order.worker
                          : 0;
    struct group *group;

    if (!dlist_is_empty(&drops->groups)) {
        group = GROUP_OF(drops->groups.prev);
        if (group->set == local->set->id && group->index == index &&
            group->worker == worker && group->hidden_ms == 0)
            return group;
    }
    group = mem_must(sizeof(*group));
    *group = (struct group){.place = lanes_reserve(drops->hub, local->set->id),
                            .set = local->set->id,
                            .run = local->run,
                            .tenure = rset_own_tenure(local->log),
                            .index = index,
                            .worker = worker};
    dlist_append(&drops->groups, &group->in_drops);
    drops->has_any = drops->lacks_ticket = true;
    return group;
}

bool
drop_events_add(struct drop_events *drops, struct sets *sets,
                enum store_loss why, const struct store_key *key,
                struct bytes events)
{
    bool was_taken = execution_lock(sets), is_invalidated = false;
    const struct local_set *local = sets_local_of_slot(sets, key->slot);
    bool is_active_expiry = why == LOSS_EXPIRED && lock_order.is_dropping;
    bool is_prompt = is_active_expiry && drops->is_prompt;
    bool is_timing = is_prompt || (is_active_expiry && local->trailed_ms != 0);
    uint32_t field_tick = why == LOSS_FIELDS && lock_order.is_dropping
                              ? store_expiry_tick(sets->config.store)
                              : 0;

    /* The previous primary may have reported these fields. */
    if (field_tick != 0 &&
        field_expiry_first_tick(sets->config.store, key) < local->reported_tick)
        events.size = 0;
    if (events.size > 0 || is_timing) {
        struct group *group = group_for(drops, local);

        if (buf_reserve(&group->events, events.size) == ERR_OK)
            buf_must_add(&group->events, events.data, events.size);
        if (field_tick != 0) group->field_tick = field_tick;
        group->is_prompt |= is_prompt;
        group->is_timing |= is_timing;
        is_invalidated =
            is_prompt && item_put(&group->invalidations,
                                  &(struct item){.type = ITEM_INVALIDATE,
                                                 .name = key->name});
    }
    execution_unlock(sets, was_taken);
    return is_invalidated;
}

/* ---- releasing ---- */

/* The latest entry of a set stands for the earlier ones. */
static void
take_over_claims(struct drop_events *drops, struct group *group)
{
    struct dlist *link;

    DLIST_FOR(link, &drops->groups) {
        if (GROUP_OF(link)->set == group->set &&
            GROUP_OF(link)->tenure == group->tenure)
            GROUP_OF(link)->overstates = false;
    }
    group->overstates = true;
}

/* No successor would announce the fields that were left out. */
static void
review_claim(struct drop_events *drops, struct group *group,
             const struct sets *sets, bool leads)
{
    const struct item gap = {
        .type = ITEM_GAP, .tag = GAP_ANY_EVENT, .number = GAP_DROPPED};

    if (store_swept_tick(sets->config.store) >= group->field_tick)
        group->overstates = false;
    if (leads || !group->overstates) return;
    hub_send_gap(drops->hub, &gap, sets->time.now_ms);
    group->overstates = false;
}

/* Only an entry from after the losses shows that this node was still primary.
 */
static void
take_ticket(struct drop_events *drops, struct group *group,
            struct local_set *local)
{
    if (group->field_tick != 0 || rset_last_index(local->log) == group->index) {
        if (!local_set_may_write(local)) return;
        local_set_append_report(local, group->field_tick);
    }
    if (group->field_tick != 0) take_over_claims(drops, group);
    group->ticket = (struct rset_ticket){rset_info(local->log).repairs,
                                         rset_last_index(local->log)};
}

static bool
has_copies(const struct group *group, const struct local_set *local,
           uint32_t copies)
{
    return local != NULL && group->ticket.index != 0 &&
           rset_outcome(local->log, group->ticket, copies) == RSET_COMMITTED &&
           !sets_are_saving(local->sets);
}

/* Return true once the committed group has shown whether a copy trails. */
static bool
time_slowest(struct group *group, struct local_set *local, bool is_everywhere,
             int64_t now_ms)
{
    if (group->committed_ms == 0) group->committed_ms = now_ms;
    if (now_ms - group->committed_ms >= TRAIL_MS) {
        local->trailed_ms = now_ms;
        return true;
    }
    if (is_everywhere && now_ms - local->trailed_ms >= TRAIL_MEMORY_MS)
        local->trailed_ms = 0;
    return is_everywhere;
}

/* `local` is NULL if the group's copy has ended. */
static void
review(struct drop_events *drops, struct group *group, const struct sets *sets,
       struct local_set *local, int64_t now_ms)
{
    bool leads = local != NULL && rset_own_tenure(local->log) == group->tenure;
    bool is_everywhere, is_hidden;

    if (leads && group->ticket.index == 0) take_ticket(drops, group, local);
    review_claim(drops, group, sets, leads);
    group->is_committed |=
        has_copies(group, local, 0) || (leads && acts_alone(local));
    is_everywhere =
        leads && has_copies(group, local, ring_set_voters(local->set));
    is_hidden =
        !group->is_prompt || now_ms >= group->hidden_ms || is_everywhere;
    if (!leads || (group->is_timing && group->is_committed &&
                   time_slowest(group, local, is_everywhere, now_ms)))
        group->is_timing = false;
    if (group->is_committed ? is_hidden : !leads)
        end_events(group, group->is_committed);
    if (!is_hidden) return;
    if (group->invalidations.used > 0)
        (void)hub_send(drops->hub, buf_bytes(&group->invalidations),
                       (struct hub_route){.types = ITEM_BIT(ITEM_INVALIDATE)});
    group->invalidations.used = 0;
    if (group->place == NULL && !group->is_timing && !group->overstates)
        free_group(group);
}

bool
drop_events_exist(const struct drop_events *drops)
{
    return atomic_load_explicit(&drops->has_any, memory_order_relaxed);
}

/* Each tick counts as progress, so `hidden_ms` needs no timer. */
void
drop_events_turn(struct drop_events *drops, struct sets *sets,
                 struct sets_time time, int64_t skew_ms)
{
    struct dlist *link, *next;
    bool lacks_ticket = false;

    if (!drops->lacks_ticket && drops->progress == sets_status(sets)->progress)
        return;
    sets_enter(sets, time);
    drops->progress = sets_status(sets)->progress;
    DLIST_FOR_SAFE(link, next, &drops->groups) {
        struct group *group = GROUP_OF(link);
        struct local_set *local = sets_find(sets, group->set);

        /* The command's entry may be yet to come. */
        if (group->hidden_ms == 0 && (sets->executing & group->worker)) {
            lacks_ticket = true;
            continue;
        }
        if (group->hidden_ms == 0)
            group->hidden_ms = sets->time.now_ms + skew_ms + 1;
        review(drops, group, sets,
               local != NULL && local->run == group->run ? local : NULL,
               time.now_ms);
    }
    drops->lacks_ticket = lacks_ticket;
    drops->has_any = !dlist_is_empty(&drops->groups);
    sets_leave(sets);
}
