/*
 * lease.c - read leases: a grantor's answer to a read stays true for a while.
 *
 *     holder    ask --------- has the position ======= length ===|
 *                  \         /
 *     grantor       grant ======= names the holder, 10 % longer =======|
 *
 * commit.c makes commits wait for the holders that are named. So a wrong clock
 * can make a leased read stale, but cannot lose a write.
 */
#include "cluster/replication/log/state.h"

enum {
    LAG_SHARE = 4, /* of a lease, by which a holder may trail the quorum */
    BACKOFF_MIN_MS = 200,
    BACKOFF_MAX_MS = 3200,
    RELAPSE_BACKOFFS = 4, /* a refusal within so many doubles the next */
    UNPROVEN_MS = 6000,   /* more, unless an entry shows that it keeps up */
};

/* Allow for clock rates, and for rounding on both clocks. */
static int64_t
named_ms(uint32_t length_ms)
{
    return length_ms + length_ms / 10 + 2;
}

static void
extend_to(int64_t *until_ms, int64_t at_ms)
{
    if (*until_ms < at_ms) *until_ms = at_ms;
}

void
rset_lease_allow(struct rset *set, uint32_t owners)
{
    if (!set_is_voter(set, set->options.self)) return;
    if (set_is_elector(set, set->options.self)) owners &= set->electors;
    set->leases.allowed =
        owners & ~set->options.learners & ~(1U << set->options.self);
}

void
rset_lease_recall(struct rset *set, int64_t ended_ms)
{
    extend_to(&set->leases.recalled_until_ms,
              ended_ms + named_ms(RSET_LEASE_MAX_MS));
    set->leases.is_active |=
        set_lease_now_ms(set) < set->leases.recalled_until_ms;
}

struct rset_lease
rset_lease(const struct rset *set)
{
    return (struct rset_lease){
        .until_ms = set->leases.until_ms,
        .commit = set->own->commit,
        .floor = set->jump_index,
        .names_holders = set->own->lease.holders != 0,
        .refusals = set->leases.refusals,
        .held_commits = set->leases.held_commits,
    };
}

/* Return RSET_NO_OWNER unless this copy is whole, in a log that can commit. */
static uint32_t
working_primary(const struct rset *set)
{
    if (set->own->leader != SET_PRIMARY || !set_status_is_whole(set->own) ||
        set->is_stalled || set->options.quorum == 1 || set->later_run != 0 ||
        set_is_deposed(set))
        return RSET_NO_OWNER;
    return set_peers_leader(set);
}

static bool
is_admitted(const struct rset *set, uint32_t primary, uint32_t holder)
{
    return primary != RSET_NO_OWNER &&
           !(set->owners[primary].status.lease.refused >> holder & 1);
}

/* ---- The holder ---- */

/* The home can replace a primary that is away without any of its grantors. */
static bool
may_hold(const struct rset *set, uint32_t primary)
{
    const struct set_status *own = set->own;

    return is_admitted(set, primary, set->options.self) && !own->is_stopping &&
           set->sessions.seal.index == 0 && !set_may_lag(set) &&
           (own->role != SET_PRIMARY || set_is_elector(set, set->options.self));
}

/* If the primary's grant is enough, no commit depends on a further link. */
static uint32_t
choose_grantors(const struct rset *set, uint32_t primary)
{
    uint32_t able = 0;

    for (uint32_t i = 0; i < set->options.owners; i++)
        able |=
            (uint32_t)(set->owners[i].is_reachable && set->owners[i].is_heard)
            << i;
    able &= set->leases.allowed;
    if (set_mask_count(able) < set->leases.grantors) return 0;
    return set->leases.grantors == 1 && (able >> primary & 1) ? 1U << primary
                                                              : able;
}

void
set_lease_ask(struct rset *set, uint32_t copies, uint32_t length_ms,
              int64_t now_ms)
{
    struct set_leases *leases = &set->leases;
    uint32_t primary = working_primary(set), asked = 0;
    bool is_same_length = length_ms == set->own->lease.length_ms;

    ASSERT(length_ms <= RSET_LEASE_MAX_MS && copies >= 2);
    leases->grantors = copies - 1;
    leases->tenure = set->own->promise;
    set->own->lease.length_ms = (uint8_t)length_ms;
    if (length_ms != 0 && may_hold(set, primary))
        asked = choose_grantors(set, primary);
    for (uint32_t i = 0; i < set->options.owners; i++) {
        struct set_holding *holding = &set->owners[i].holding;

        if (!(asked >> i & 1) || !is_same_length)
            *holding = (struct set_holding){0};
        /* A grant from before a release must never match a later request. */
        if (!(asked >> i & 1) || now_ms <= leases->asked_ms) continue;
        holding->ask = (uint64_t)now_ms;
        if (holding->first_ask == 0) holding->first_ask = holding->ask;
        leases->is_active = true;
    }
    extend_to(&leases->asked_ms, now_ms);
}

/* A grant can overtake entries. Later grants wait behind it, so that a copy
 * which is always a little behind still gets them. */
static void
take_grant(const struct rset *set, struct set_owner *grantor)
{
    struct set_holding *holding = &grantor->holding;
    uint64_t grant = grantor->status.lease.grant;

    while (!position_less(set->own->position, holding->needs)) {
        holding->usable = holding->offered;
        if (grant <= holding->offered || grant < holding->first_ask ||
            grant > holding->ask)
            return;
        holding->offered = grant;
        holding->needs = set_status_claim(&grantor->status);
    }
}

/* The lease counts from the latest request that enough owners have granted. */
static void
hold(struct rset *set, uint32_t primary)
{
    bool is_fit =
        may_hold(set, primary) && set->leases.tenure == set->own->promise;
    uint64_t asked_ms = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (!is_fit) set->owners[i].holding = (struct set_holding){0};
        if (set->owners[i].holding.ask != 0) take_grant(set, &set->owners[i]);
    }
    for (uint32_t i = 0; i < set->options.owners; i++) {
        uint64_t usable = set->owners[i].holding.usable;
        uint32_t grantors = 0;

        if (usable <= asked_ms) continue;
        for (uint32_t k = 0; k < set->options.owners; k++)
            grantors += set->owners[k].holding.usable >= usable;
        if (grantors >= set->leases.grantors) asked_ms = usable;
    }
    set->leases.until_ms =
        asked_ms != 0 ? (int64_t)asked_ms + set->own->lease.length_ms : 0;
}

/* ---- The grantor ---- */

/* Return true if the owner may hold a lease from us. One that has heard of this
 * run has dropped those of earlier runs. */
static bool
grant(struct rset *set, uint32_t primary, uint32_t index, int64_t now_ms)
{
    struct set_holder *holder = &set->leases.holders[index];
    struct set_owner *owner = &set->owners[index];
    const struct set_lease_status *lease = &owner->status.lease;
    bool is_allowed = set->leases.allowed >> index & 1;

    if (!owner->is_heard) {
        if (is_allowed && now_ms < set->leases.recalled_until_ms) return true;
    } else if (lease->ask == 0) {
        holder->named_until_ms = 0;
        owner->grant = 0;
    } else if (lease->ask > owner->grant && is_allowed && owner->is_reachable &&
               owner->status.promise == set->own->promise &&
               is_admitted(set, primary, index)) {
        owner->grant = lease->ask;
        extend_to(&holder->named_until_ms, now_ms + named_ms(lease->length_ms));
        set->leases.lag_ms = lease->length_ms / LAG_SHARE + 1U;
    }
    return now_ms < holder->named_until_ms;
}

/* A holder that has missed an election may still rely on the former primary
 * alone. Its successor names it for as long as a voter does. */
static uint32_t
inherited_holders(const struct rset *set)
{
    uint32_t named = 0, unaware = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (owner->status.promise != set->own->promise) {
            unaware |= 1U << i;
        } else if (owner->is_reachable && i != set->options.self) {
            named |= owner->status.lease.holders;
        }
    }
    return named & unaware & set->leases.allowed;
}

void
set_lease_advance(struct rset *set, int64_t now_ms)
{
    struct set_lease_status *own = &set->own->lease;
    uint32_t primary = working_primary(set), self = set->options.self;
    uint32_t holders = 0, named = 0, heard = 1U << self;

    hold(set, primary);
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (i == self) continue;
        holders |= (uint32_t)grant(set, primary, i, now_ms) << i;
        if (!owner->is_reachable) continue;
        named |= owner->status.lease.holders;
        if (i == primary || (set->leases.allowed >> i & 1)) heard |= 1U << i;
    }
    if (set->own->role == SET_PRIMARY) holders |= inherited_holders(set);
    own->holders = (uint8_t)holders;
    set->leases.named = named | holders;
    own->needs_commits =
        set->own->role != SET_PRIMARY && (set->leases.named & ~heard) != 0;
}

/* ---- Slow holders, at the primary ---- */

static uint64_t
index_of(const struct rset *set, uint32_t owner)
{
    struct position has = set->owners[owner].status.position;

    return has.tenure == set->own->promise ? has.index : 0;
}

/* A holder in another data centre need only keep up with its grantors. */
static uint64_t
expected_of(const struct rset *set, uint32_t holder, uint64_t unheld)
{
    uint64_t index = 0;

    if (set->leases.allowed >> holder & 1) return unheld;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (set->owners[i].status.lease.holders >> holder & 1)
            index = max_u64(index, index_of(set, i));
    }
    return index;
}

static void
time_holder(struct rset *set, uint32_t follower, uint64_t expected,
            int64_t now_ms)
{
    struct set_holder *holder = &set->leases.holders[follower];
    uint32_t lag_ms = set->leases.lag_ms;

    if (holder->due_ms != 0) {
        if (index_of(set, follower) < holder->timed_index) return;
        holder->due_ms = 0;
        holder->is_slow = holder->is_late;
        if (holder->is_late) holder->timed_index = expected;
        holder->is_late = false;
    }
    if (index_of(set, follower) >= expected) {
        holder->is_slow &= expected <= holder->timed_index;
    } else {
        holder->due_ms =
            now_ms + (lag_ms != 0 ? lag_ms : RSET_LEASE_MAX_MS / LAG_SHARE);
    }
    holder->timed_index = expected;
}

void
set_lease_time_holders(struct rset *set, int64_t now_ms)
{
    struct set_leases *leases = &set->leases;
    uint32_t timed = 0;
    uint64_t unheld = 0,
             counted = max_u64(leases->held_index, set->own->commit);

    if (set->own->role == SET_PRIMARY) {
        timed = (leases->named | set->own->lease.refused) &
                ~(1U << set->options.self);
        unheld = set_commit_unheld(set);
    }
    if (unheld > counted && set->own->commit != 0)
        leases->held_commits += unheld - counted;
    leases->held_index = unheld;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (!(timed >> i & 1)) {
            leases->holders[i].due_ms = 0;
            leases->holders[i].is_late = false;
        } else if (unheld != 0) {
            time_holder(set, i, expected_of(set, i, unheld), now_ms);
        }
    }
}

static void
back_off(struct set_holder *holder, int64_t now_ms)
{
    if (now_ms >=
        holder->refused_until_ms + RELAPSE_BACKOFFS * holder->backoff_ms) {
        holder->backoff_ms = BACKOFF_MIN_MS;
    } else if (holder->backoff_ms < BACKOFF_MAX_MS) {
        holder->backoff_ms *= 2;
    }
}

/* The primary decides for all grantors, since only its commits answer clients.
 * It goes on timing a follower that it refuses. */
void
set_lease_judge(struct rset *set, int64_t now_ms)
{
    uint32_t refused = 0;

    for (uint32_t i = 0;
         set->own->role == SET_PRIMARY && i < set->options.owners; i++) {
        struct set_holder *holder = &set->leases.holders[i];
        bool was_refused = set->own->lease.refused >> i & 1;

        if (holder->due_ms != 0 && now_ms >= holder->due_ms) {
            if (!was_refused) back_off(holder, now_ms);
            set->leases.refusals += !was_refused;
            /* An owner that is down must not keep an idle set ticking. */
            if (!holder->is_late || set->owners[i].is_reachable ||
                set->leases.named != 0)
                holder->refused_until_ms = now_ms + holder->backoff_ms;
            holder->is_late = holder->is_slow = true;
        }
        if (now_ms <
            holder->refused_until_ms + (holder->is_slow ? UNPROVEN_MS : 0))
            refused |= 1U << i;
    }
    set->own->lease.refused = (uint8_t)refused;
}

/* ---- Timers ---- */

static int64_t
sooner(int64_t delay_ms, int64_t other_ms)
{
    return other_ms > 0 && other_ms < delay_ms ? other_ms : delay_ms;
}

int64_t
set_lease_next_ms(const struct rset *set, int64_t now_ms)
{
    const struct set_leases *leases = &set->leases;
    int64_t delay_ms =
        sooner(RSET_LEASE_MAX_MS, leases->recalled_until_ms - now_ms);
    bool is_used = now_ms < leases->recalled_until_ms;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        is_used |= owner->holding.ask != 0 ||
                   (owner->is_reachable &&
                    set_lease_status_is_used(&owner->status.lease));
        delay_ms = sooner(delay_ms, leases->holders[i].named_until_ms - now_ms);
        delay_ms = sooner(delay_ms, leases->holders[i].due_ms - now_ms);
    }
    ASSERT(is_used || (leases->until_ms == 0 && set->own->lease.holders == 0));
    return is_used ? delay_ms : 0;
}
