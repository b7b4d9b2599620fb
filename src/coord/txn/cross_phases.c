#include "coord/txn/cross_phases.h"

#include "coord/one_set/waiting.h"
#include "coord/quorum.h"
#include "coord/txn/check.h"
#include "coord/txn/cross_request.h"
#include "coord/txn/cross_short.h"
#include "coord/txn/cross_stage.h"
#include "coord/txn/finishing.h"
#include "redis/command/notify.h"
#include "redis/pubsub/hub.h"
#include "ring/slot.h"

struct commit {
    struct cross *cross;
    uint32_t decider; /* a site */
    uint32_t count;   /* of the sites that take part */
};

/* ---- Who takes part ---- */

struct quorum
cross_phases_quorum(const struct cross *cross)
{
    struct cmd_call all = cross->call;

    all.keys = cross->key_set.keys;
    all.key_count = cross->key_set.count;
    return quorum_of_call(cross->coord, &all);
}

/* Return true if one of its sets runs as a fork, which may take its writes. */
static bool
is_for_a_fork(const struct cross *cross, struct quorum quorum)
{
    struct sets *sets = cross->coord->ordered.sets;
    bool is_forked = false;

    if (quorum.mode == MODE_STRICT || quorum.scope == SCOPE_EACH ||
        quorum_guards_claim(cross->coord, &cross->call))
        return false;
    for (uint32_t i = 0; i < cross_site_count(cross) && !is_forked; i++) {
        uint32_t slot = cross_sites(cross)[i].slot;
        struct set_route route;

        if (sets_is_ordered(sets, slot)) continue;
        waiting_lock(cross->coord);
        is_forked = sets_route(sets, sets_id(sets, slot), &route) &&
                    route.acting != RING_NOBODY;
        sets_leave(sets);
    }
    return is_forked;
}

static void
enlist(struct commit *commit, uint32_t at)
{
    struct cross_site *site = &cross_sites(commit->cross)[at];

    if (site->set != 0) return;
    site->set = sets_id(commit->cross->coord->ordered.sets, site->slot);
    commit->count++;
}

/* The site with the most to write decides, since its commands are sent once and
 * are not logged. A contended key comes first, since DECIDE locks nothing. */
static void
choose_sites(struct commit *commit)
{
    const struct cross *cross = commit->cross;
    const struct cross_site *sites = cross_sites(cross);
    size_t *bytes = mem_must_zero(cross_site_count(cross) * sizeof(*bytes));
    uint32_t contended =
        cross->is_short ? cross_short_decider(cross) : CROSS_NOWHERE;

    for (uint32_t i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        if (step->site == CROSS_NOWHERE ||
            (step->is_answered && !step->is_write))
            continue;
        enlist(commit, step->site);
        if (step->is_write)
            bytes[step->site] += step->args.size + step->imports.size;
        if (sites[step->site].must_decide) bytes[step->site] = SIZE_MAX;
    }
    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        if (cross_is_checked(&cross_keys(cross)[i]))
            enlist(commit, cross_keys(cross)[i].site);
    }
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        if (bytes[i] > bytes[commit->decider] ||
            sites[commit->decider].set == 0)
            commit->decider = i;
    }
    if (contended != CROSS_NOWHERE && sites[contended].set != 0)
        commit->decider = contended;
    mem_free(bytes);
}

/* Return false if sets or primaries have changed since the keys were placed. */
static bool
has_distinct_sets(const struct commit *commit)
{
    const struct cross_site *sites = cross_sites(commit->cross);
    uint64_t epoch = ring_set_epoch(sites[commit->decider].set);
    uint64_t seen[SLOT_COUNT / 64] = {0};

    for (uint32_t i = 0; i < cross_site_count(commit->cross); i++) {
        uint32_t index = ring_set_index(sites[i].set);

        if (sites[i].set == 0) continue;
        if (ring_set_epoch(sites[i].set) != epoch ||
            (seen[index / 64] >> index % 64 & 1))
            return false;
        seen[index / 64] |= UINT64_C(1) << index % 64;
    }
    return epoch != 0;
}

static bool
prepares(const struct commit *commit, uint32_t site)
{
    return site != commit->decider && cross_sites(commit->cross)[site].set != 0;
}

/* A prepared command runs twice, and must do the same both times. */
static void
fix_random_steps(struct cross *cross)
{
    for (uint32_t i = cross->first_pending; i < cross_step_count(cross); i++) {
        if (!cross_steps(cross)[i].is_random) continue;
        cross_stage(cross, NULL, 0);
        return;
    }
}

/* ---- The phases ---- */

/* A first PREPARE reports a conflict, so that the contended key is learned. One
 * that follows its client's transaction may only be ahead of that FINISH. */
static uint8_t
flags_of(const struct cross *cross, enum branch_phase phase)
{
    bool may_wait = phase != PHASE_PREPARE || cross->attempts > 1 ||
                    op_has(cross->op, OP_WAS_BEHIND);

    if (!cross->is_short) return 0;
    return (uint8_t)(BRANCH_SHORT | (may_wait ? BRANCH_MAY_WAIT : 0) |
                     (cross->needs_room ? BRANCH_NEEDS_ROOM : 0));
}

static void
begin_request(const struct commit *commit, struct request *request,
              uint32_t site, enum branch_phase phase)
{
    const struct cross_site *sites = cross_sites(commit->cross);
    uint64_t fence =
        phase == PHASE_FINISH ? sites[site].moment : sites[site].fence;
    struct buf *others = &commit->cross->coord->scratch;

    others->used = 0;
    if (phase == PHASE_PREPARE)
        wire_put_u64(others, sites[commit->decider].set);
    for (uint32_t i = 0;
         phase == PHASE_DECIDE && i < cross_site_count(commit->cross); i++) {
        if (prepares(commit, i)) wire_put_u64(others, sites[i].set);
    }
    request_begin(commit->cross, request,
                  (struct branch_head){.flags = flags_of(commit->cross, phase),
                                       .phase = phase,
                                       .set = sites[site].set,
                                       .fence = fence,
                                       .others = buf_bytes(others)});
}

static void
prepare(const struct commit *commit)
{
    struct cross *cross = commit->cross;
    struct request *requests = mem_must_zero(commit->count * sizeof(*requests));
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    struct wire_reader rest;
    uint32_t count = 0;
    bool has_replies;

    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        if (!prepares(commit, i)) continue;
        begin_request(commit, &requests[count], i, PHASE_PREPARE);
        request_add_site(cross, &requests[count], i);
        request_send(cross, &requests[count++], parts, "kula.commit",
                     RING_NOBODY);
    }
    has_replies = cross_round(cross, parts);
    for (uint32_t i = 0, at = 0; has_replies && at < count; i++) {
        struct bytes reply = buf_bytes(&parts->part[at].reply);

        if (!prepares(commit, i)) continue;
        cross_short_note_reply(cross, i, reply);
        cross_sites(cross)[i].moment = branch_moment_of(reply);
        /* It has no prepare, so the abort need not go there. */
        if (request_was_refused(reply)) cross_sites(cross)[i].set = 0;
        at++;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (has_replies &&
            request_check(cross, buf_bytes(&parts->part[i].reply), &rest))
            request_read_answers(cross, &requests[i], &rest);
        request_deinit(&requests[i]);
    }
    mem_free(requests);
}

enum decision { DECISION_NO, DECISION_YES, DECISION_UNKNOWN };

static enum decision
decide(const struct commit *commit)
{
    struct cross *cross = commit->cross;
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    enum decision decision = DECISION_NO;
    struct request request = {0};
    struct wire_reader rest;

    begin_request(commit, &request, commit->decider, PHASE_DECIDE);
    request_add_site(cross, &request, commit->decider);
    request_send(cross, &request, parts, "kula.commit", RING_NOBODY);
    if (cross_round(cross, parts)) {
        struct bytes reply = buf_bytes(&parts->part[0].reply);

        cross_short_note_reply(cross, commit->decider, reply);
        if (!request_was_refused(reply)) decision = DECISION_UNKNOWN;
        if (request_check(cross, reply, &rest)) {
            decision = DECISION_YES;
            request_read_answers(cross, &request, &rest);
        }
        if (decision != DECISION_UNKNOWN)
            CHECK_RULES(txn_check_outcome(reply, decision == DECISION_YES));
    }
    request_deinit(&request);
    return decision;
}

/* Invalidations and further copies must precede the reply. So must a FINISH
 * that the primaries will soon cease to expect. */
static bool
may_reply_first(const struct cross *cross)
{
    const struct coord *coord = cross->coord;

    return cross->is_short && cross_is_running(cross) &&
           quorum_plan_scale(cross->op->own.w, coord->view->auto_copies) <=
               coord->view->write_quorum &&
           !(notify_listening(coord->env) & HUB_TRACKING) &&
           coord_now(coord) - cross->began_ms < coord->timeout_ms * 3 / 4;
}

/* Return true if no set has a prepare left. This runs also for an attempt that
 * has been abandoned, and its failure changes nothing for the client. */
static bool
finish(const struct commit *commit, bool commits)
{
    struct cross *cross = commit->cross;
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    enum cross_ending ending = cross->ending;
    const struct cross_site *decider = &cross_sites(cross)[commit->decider];
    bool is_finished = false;

    if (!cross->is_cancelled) cross->ending = CROSS_RUNNING;
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        struct request request = {0};

        if (!prepares(commit, i)) continue;
        begin_request(commit, &request, i, PHASE_FINISH);
        if (commits) request_add_site(cross, &request, i);
        request_send(cross, &request, parts, "kula.commit", RING_NOBODY);
        request_deinit(&request);
    }
    if (commits && may_reply_first(cross)) {
        finishing_begin(
            cross->coord, parts, cross->op,
            (struct finishing){cross->id, decider->set, decider->number});
    } else {
        is_finished = cross_round(cross, parts) && finishing_is_complete(parts);
        if (is_finished) CHECK_RULES(txn_check_settled(parts, PHASE_FINISH));
    }
    if (!cross->is_cancelled) cross->ending = ending;
    cross->nest.is_abandoned = !cross_is_running(cross);
    return is_finished;
}

/* The outcome must last as long as any of the writes, so all sets get one W. */
static void
run_phases(const struct commit *commit, uint8_t w)
{
    struct cross *cross = commit->cross;
    const struct ring_view *view = cross->coord->view;
    uint8_t own_w = cross->op->own.w;
    enum decision decision;

    cross->op->own.w = ring_view_as_set(view, w);
    prepare(commit);
    decision = decide(commit);
    cross->is_in_doubt = decision != DECISION_NO;
    cross->has_committed |= cross->is_in_doubt;
    if (decision == DECISION_YES) {
        bool is_finished = finish(commit, true);

        cross_sites(cross)[commit->decider].is_settled = is_finished;
    } else if (decision == DECISION_NO) {
        cross->op->own.w = ring_view_as_set(view, view->write_quorum);
        (void)finish(commit, false);
    }
    cross->op->own.w = own_w;
}

bool
cross_phases_run(struct cross *cross)
{
    struct quorum quorum = cross_phases_quorum(cross);
    struct commit commit = {.cross = cross};

    if (is_for_a_fork(cross, quorum)) return false;
    fix_random_steps(cross);
    choose_sites(&commit);
    if (commit.count < 2) return false;
    if (!has_distinct_sets(&commit)) cross_abandon(cross, CROSS_RETRY);
    if (!cross_is_running(cross)) return true;
    run_phases(&commit, quorum.w);
    if (cross->ending == CROSS_ANSWERED && !cross->has_committed &&
        is_for_a_fork(cross, quorum))
        cross->ending = CROSS_RETRY;
    return true;
}
