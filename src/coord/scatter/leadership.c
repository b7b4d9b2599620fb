#include "coord/scatter/leadership.h"

#include "base/hash.h"
#include "cluster/replication/host/read_leases.h"
#include "coord/one_set/waiting.h"
#include "coord/quorum.h"
#include "coord/route.h"
#include "coord/scatter/primary_slots.h"
#include "coord/waits.h"

enum { OVERDUE_MS = 50 }; /* then every owner is asked */

/* One set's round of positions. */
struct question {
    uint64_t set, run, tenure;
    struct rset_read read;
};

struct proof {
    bool is_over, is_strict;
    uint32_t count; /* of the open questions */
    struct question questions[];
};

static bool
seems_to_lead(const struct coord *coord, const struct local_set *local)
{
    uint32_t slot = local->slots[0];

    return sets_id(local->sets, slot) == local->set->id &&
           sets_is_ordered(local->sets, slot) &&
           route_has_whole_slot(coord, slot);
}

/* Return how many owners must answer, or 0 if no round is needed. It is enough
 * to meet every election or every commit, so a higher R would prove no more.
 * A search does not follow a lower one. */
static uint32_t
copies_needed(const struct coord *coord, const struct cmd_call *call,
              struct quorum quorum, struct local_set *local)
{
    const struct ring_set *set = local->set;
    struct quorum_plan plan =
        quorum_in_set(coord->view, quorum, set, local->slots[0], true);
    uint32_t overlap = ring_set_overlap(set);
    uint32_t copies = (uint32_t)min_u64(set->quorum, overlap);

    if (call->spec->route != CMD_ROUTE_PEER_SEARCH && plan.read < copies)
        copies = plan.read;
    if (copies < 2) return 0;
    return plan.is_current && quorum.mode != MODE_STRICT &&
                   quorum_allows_lease(coord, call) &&
                   read_leases_use(local, overlap, 1)
               ? 0
               : copies;
}

/* Then all owners are asked, and the nearest answer first. */
static bool
spans_datacenters(const struct coord *coord, const struct ring_set *set)
{
    for (uint32_t i = 1; i < set->member_count; i++) {
        if (ring_view_dc(coord->view, set->members[i]) !=
            ring_view_dc(coord->view, set->members[0]))
            return true;
    }
    return false;
}

/* Return true if this node stands for a set that has no quorum. */
static bool
acts_without_quorum(const struct coord *coord)
{
    struct sets *sets = coord->ordered.sets;
    const struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at)) != NULL;) {
        if (route_has_whole_slot(coord, local->slots[0]) &&
            !sets_is_ordered(sets, local->slots[0]))
            return true;
    }
    return false;
}

bool
leadership_is_strict(const struct coord *coord, struct quorum own)
{
    return quorum_resolve(coord->view, (struct quorum){0}, own).mode ==
           MODE_STRICT;
}

/* Return NULL if nothing is left to prove. */
static struct proof *
begin_proof(struct coord *coord, const struct cmd_call *call,
            struct quorum quorum)
{
    struct sets *sets = coord->ordered.sets;
    /* Until a new generation is published, slots name the previous one. */
    size_t most = (size_t)sets->present.own_count + sets->before.own_count;
    struct proof *proof = NULL;
    struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at)) != NULL;) {
        uint32_t copies = seems_to_lead(coord, local)
                              ? copies_needed(coord, call, quorum, local)
                              : 0;

        if (copies == 0) continue;
        if (proof == NULL)
            proof =
                mem_must_zero(sizeof(*proof) + most * sizeof(struct question));
        ASSERT(proof->count < most);
        proof->questions[proof->count++] = (struct question){
            local->set->id, local->run, rset_own_tenure(local->log),
            rset_begin_read(local->log, copies)};
    }
    return proof;
}

struct outcome
leadership_poll(struct coord *coord, struct op *op)
{
    struct proof *proof = op->proof;

    for (uint32_t i = proof->count; i-- > 0;) {
        struct question *question = &proof->questions[i];
        struct local_set *local = sets_find(coord->ordered.sets, question->set);
        struct rset_ticket ticket;

        if (local == NULL || local->run != question->run ||
            question->tenure == 0 ||
            rset_own_tenure(local->log) != question->tenure ||
            !seems_to_lead(coord, local))
            return outcome_wait(op, WAIT_REFUSED);
        question->read.is_overdue = op_age_ms(coord, op) > OVERDUE_MS ||
                                    spans_datacenters(coord, local->set);
        if (rset_poll_read(local->log, &question->read, &ticket)) {
            *question = proof->questions[--proof->count];
        } else if (waiting_suggests_outage(coord, op, local)) {
            waits_stop_timeout(op, WAIT_READ_QUORUM, coord_now(coord));
        }
    }
    proof->is_over = proof->count == 0;
    return proof->is_over ? outcome_of(op, OUTCOME_RUN_AGAIN)
                          : waiting_go_on(coord, op);
}

bool
leadership_prove(struct coord *coord, struct routing *routing,
                 struct cmd_call *call, struct quorum quorum,
                 struct outcome *outcome)
{
    struct op *op = routing->op;
    struct proof *proof;

    if (op != NULL && op->proof != NULL && op->proof->is_over) return true;
    waiting_lock(coord);
    /* The caller would read a set that another thread has just given up. */
    if (!primary_slots_are_current(coord)) {
        sets_leave(coord->ordered.sets);
        (void)primary_slots_own(coord);
        *outcome = route_wait(coord, routing, call, WAIT_TURN);
        return false;
    }
    if (call->spec->route != CMD_ROUTE_PEER_SEARCH &&
        quorum.mode == MODE_STRICT && acts_without_quorum(coord)) {
        sets_leave(coord->ordered.sets);
        *outcome = route_wait(coord, routing, call, WAIT_NO_QUORUM);
        return false;
    }
    proof = begin_proof(coord, call, quorum);
    if (proof != NULL) {
        bool has_args = op_keep_call(coord, routing, call);

        op = routing->op;
        mem_free(op->proof);
        op->proof = proof;
        proof->is_strict = quorum.mode == MODE_STRICT;
        sets_note_read(coord->ordered.sets);
        *outcome = has_args ? leadership_poll(coord, op)
                            : outcome_of(op, OUTCOME_FAILED);
    }
    sets_leave(coord->ordered.sets);
    return proof == NULL;
}

struct outcome
leadership_time_out(const struct coord *coord, struct op *op)
{
    /* A request that was held up, or seems so after a clock's step, arrives
     * with almost no time left. The owners still need time to answer. */
    if (op_age_ms(coord, op) < coord->timeout_ms / 2) return outcome_none();
    if (op->spec->route == CMD_ROUTE_PEER_SEARCH || op->proof->is_strict)
        return outcome_of(op, OUTCOME_FAILED);
    op->proof->is_over = true;
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}

uint64_t
leadership_mark(struct coord *coord, const struct slot_bitmap *slots)
{
    struct sets *sets = coord->ordered.sets;
    const struct local_set *local;
    const struct primary_slots *own = primary_slots_own(coord);
    uint64_t mark = 0;
    int64_t missing = 0;

    for (size_t i = 0; i < ARRAY_LEN(slots->words); i++) {
        if (slots->words[i] & ~own->slots.words[i]) return 0;
        missing += __builtin_popcountll(slots->words[i]);
    }
    waiting_lock(coord);
    for (uint32_t at = 0; (local = sets_next_local(sets, &at)) != NULL;) {
        uint32_t slot = local->slots[0];
        struct rset_info info;

        if (!(slots->words[slot / 64] >> slot % 64 & 1) ||
            !seems_to_lead(coord, local))
            continue;
        info = rset_info(local->log);
        /* After a seal, the next generation may have taken writes. */
        if (!info.has_tenure || !info.is_whole || info.seal.index != 0 ||
            local->is_damaged)
            continue;
        mark = hash_mix(hash_mix(mark, local->set->id), local->run);
        mark = hash_mix(hash_mix(mark, info.tenure), info.repairs);
        missing -= local->set->slot_count;
    }
    sets_leave(sets);
    return missing == 0 ? mark | 1 : 0;
}
