#include "cluster/replication/host/anti_entropy.h"

#include "base/hash.h"
#include "cluster/replication/host/guard.h"
#include "storage/store/overwrite.h"
#include "storage/store/reclaim.h"

#include <stdio.h>

enum {
    INTERVAL_MS = 2000,   /* between two comparisons of a set */
    SET_INTERVAL_MS = 50, /* the same for each of a node's sets, if longer */
    ANSWER_MS = 5000,
    STARVED_MS = 60 * 1000,
    STEP_SLOTS = 4096, /* in one question, and about that in one tick */
};

static uint32_t
step_end(const struct local_set *local, uint32_t first)
{
    return (uint32_t)min_u64(first + STEP_SLOTS, local->set->slot_count);
}

/* Slow commands go first, but not for ever. */
static bool
may_read_digests(struct sets *sets)
{
    if (sets->starved_ms == 0)
        sets->starved_ms = sets->time.now_ms + STARVED_MS;
    if (sets->time.now_ms >= sets->starved_ms) guard_exclude(sets);
    if (!guard_try_exclude(sets)) return false;
    sets->starved_ms = 0;
    return true;
}

/* Horizons are left out, because a restart may lower them. */
static uint64_t
digest_from(const struct local_set *local, uint32_t first)
{
    struct store *store = local->sets->config.store;
    uint32_t end = step_end(local, first);
    uint64_t digest = 0;

    for (uint32_t i = first; i < end; i++) {
        uint32_t slot = local->slots[i];

        store_lock(store, slot);
        digest = hash_mix(digest ^ store_digest(store, slot),
                          store_tombstone_digest(store, slot));
        store_unlock(store, slot);
    }
    return digest;
}

static bool
send_to(const struct local_set *local, uint32_t member, uint64_t id,
        uint32_t first, uint64_t word)
{
    struct buf *out = &local->sets->changes;

    out->used = 0;
    wire_put_u8(out, CHECK_DIGEST);
    wire_put_varint(out, id);
    wire_put_varint(out, first);
    wire_put_u64(out, word);
    return rset_send_check(local->log, member, buf_bytes(out));
}

bool
anti_entropy_receive(struct local_set *local, uint32_t from,
                     struct bytes message)
{
    struct comparison *comparison = &local->comparison;
    struct wire_reader reader = wire_reader(message);
    bool is_answer = rset_info(local->log).has_tenure;
    uint64_t id = wire_varint(&reader), first = wire_varint(&reader);
    uint64_t word = wire_u64(&reader);

    if (!wire_is_done(&reader) || first >= local->set->slot_count) return false;
    if (is_answer && id == comparison->id) {
        comparison->digests[from] = word;
        comparison->answered |= 1U << from;
    } else if (!is_answer && !local->is_handed_over && !local->is_damaged &&
               may_read_digests(local->sets)) {
        comparison->confirmed_ms = (int64_t)min_u64(word, INT64_MAX);
        (void)send_to(local, from, id, (uint32_t)first,
                      digest_from(local, (uint32_t)first));
        comparison->is_complete |=
            step_end(local, (uint32_t)first) == local->set->slot_count;
    }
    return true;
}

/* ---- The primary ---- */

static uint32_t
size_of(uint32_t members)
{
    return (uint32_t)__builtin_popcount(members);
}

static uint32_t
agreeing_with(const struct comparison *comparison, uint32_t member)
{
    uint32_t group = 0;

    for (uint32_t i = 0; i < RING_OWNERS_MAX; i++) {
        if (comparison->digests[i] == comparison->digests[member])
            group |= 1U << i;
    }
    return group & comparison->answered;
}

/* Return the members whose copies are wrong. Without a majority, the primary is
 * right, unless an absent member could still outvote it. */
static uint32_t
outvoted(const struct local_set *local)
{
    const struct comparison *comparison = &local->comparison;
    /* A learner would only repeat the copy from which it was filled. */
    uint32_t ignored = local->removed | local->set->learners;
    uint32_t voters = local->set->member_count - size_of(ignored);
    uint32_t absent = 0;

    for (uint32_t i = 0; i < local->set->member_count; i++)
        absent += !((comparison->answered | ignored) >> i & 1);
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        uint32_t equal = agreeing_with(comparison, i), group = equal & ~ignored;

        if (!(group >> i & 1) || (equal >> local->self & 1)) continue;
        if (2 * size_of(group) > voters) return 1U << local->self;
        if (2 * (size_of(group) + absent) > voters) return 0;
    }
    return comparison->answered & ~local->removed &
           ~agreeing_with(comparison, local->self);
}

/* One copy is overwritten at a time, so that the others stay whole. */
static void
repair_outvoted(struct local_set *local)
{
    struct sets *sets = local->sets;
    uint32_t wrong = outvoted(local), member;
    char line[128];

    if (wrong == 0) return;
    member = (uint32_t)__builtin_ctz(wrong);
    if (member == local->self) {
        local->is_damaged = true;
    } else if (!rset_repair(local->log, member)) {
        return;
    }
    sets->status.diverged++;
    (void)snprintf(line, sizeof(line),
                   "replica set %llu.%u: the copy of node %u differs from the "
                   "others and will be repaired",
                   (unsigned long long)ring_set_epoch(local->set->id),
                   ring_set_index(local->set->id), local->set->members[member]);
    sets->config.log(sets->config.log_context, line);
}

static int64_t
interval_ms(const struct sets *sets)
{
    if (sets->config.repair_ms != 0) return sets->config.repair_ms;
    return (int64_t)max_u64(INTERVAL_MS, (uint64_t)SET_INTERVAL_MS *
                                             sets->present.own_count);
}

static void
end_step(struct local_set *local)
{
    struct comparison *comparison = &local->comparison;

    repair_outvoted(local);
    if (size_of(comparison->answered &
                ~(uint32_t)(local->set->learners | local->set->away)) >=
            local->set->quorum ||
        size_of(comparison->answered | local->removed) ==
            local->set->member_count)
        comparison->confirmed_ms = comparison->asked_wall_ms;
    comparison->id = 0;
    comparison->first = step_end(local, comparison->first);
    if (comparison->first < local->set->slot_count) return;
    comparison->first = 0;
    comparison->is_complete |=
        size_of(comparison->answered) > 1 || local->set->member_count == 1;
    comparison->since_ms = local->sets->time.now_ms;
}

/* Return the number of slots that were read. */
static uint32_t
begin_step(struct local_set *local)
{
    struct comparison *comparison = &local->comparison;

    comparison->id = ++local->sets->last_question;
    comparison->tenure = rset_info(local->log).tenure;
    comparison->since_ms = local->sets->time.now_ms;
    comparison->asked_wall_ms = local->sets->time.wall_ms;
    comparison->asked = comparison->answered = 1U << local->self;
    for (uint32_t i = 0; i < local->set->member_count; i++) {
        if (i != local->self &&
            send_to(local, i, comparison->id, comparison->first,
                    (uint64_t)comparison->confirmed_ms))
            comparison->asked |= 1U << i;
    }
    if (comparison->asked == comparison->answered) return 0;
    comparison->digests[local->self] = digest_from(local, comparison->first);
    return step_end(local, comparison->first) - comparison->first;
}

static uint32_t
lead(struct local_set *local, bool may_ask)
{
    struct comparison *comparison = &local->comparison;
    struct rset_info info = rset_info(local->log);
    int64_t now_ms = local->sets->time.now_ms;

    if (!info.is_established || local->is_handed_over || local->is_damaged ||
        (comparison->id != 0 && comparison->tenure != info.tenure)) {
        comparison->id = comparison->first = 0;
        comparison->since_ms = now_ms;
        return 0;
    }
    if (comparison->id != 0 && (comparison->answered == comparison->asked ||
                                now_ms - comparison->since_ms > ANSWER_MS))
        end_step(local);
    if (!may_ask || comparison->id != 0 || local->is_damaged ||
        store_is_reclaiming(local->sets->config.store) ||
        (comparison->first == 0 &&
         now_ms - comparison->since_ms < interval_ms(local->sets)) ||
        !may_read_digests(local->sets))
        return 0;
    return begin_step(local);
}

/* A round ends when each of this node's sets has been compared. */
void
anti_entropy_tick(struct sets *sets)
{
    const struct generation *present = &sets->present;
    uint32_t slots = 0, complete = 0;

    for (uint32_t i = 0; i < present->own_count; i++) {
        struct local_set *local = present->views[present->own[i]].local;

        if (local == NULL) continue;
        slots += lead(local, slots < STEP_SLOTS);
        complete += local->comparison.is_complete;
    }
    if (complete == 0 || complete < present->own_count) return;
    for (uint32_t i = 0; i < present->own_count; i++)
        present->views[present->own[i]].local->comparison.is_complete = false;
    sets->status.rounds++;
    sets->status.last_round_ms = sets->time.now_ms;
}
