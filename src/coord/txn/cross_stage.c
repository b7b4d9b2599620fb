#include "coord/txn/cross_stage.h"

#include "coord/coord_link.h"
#include "coord/txn/cross_copies.h"
#include "coord/txn/cross_request.h"
#include "coord/txn/cross_short.h"
#include "redis/command/clock.h"

/* What a round is to do. */
struct stage_round {
    struct request *requests; /* owned; by site. Unused ones have no keys. */
    uint32_t count;
    bool is_leasing; /* it reads nothing */
    struct cross_export *exports;
    uint32_t export_count;
    uint64_t selected_bytes; /* at most, by steps with ROLE_SELECT */
};

static struct stage_round
begin_round(const struct cross *cross)
{
    uint32_t count = cross_site_count(cross);

    return (struct stage_round){
        .requests = mem_must_zero((count + 1) * sizeof(struct request)),
        .count = count};
}

static struct request *
request_for(struct cross *cross, struct stage_round *round, uint32_t site)
{
    struct request *request = &round->requests[site];

    if (request->mark == 0)
        request_begin(cross, request, (struct branch_head){0});
    request->is_stage = true;
    return request;
}

/* ---- sending ---- */

/* The number of a relay's primary is unknown. Such a site comes last, and waits
 * only if it is the first. */
static bool
is_in_order(const struct cross *cross, const struct stage_round *round,
            uint32_t site)
{
    const struct cross_site *sites = cross_sites(cross);
    uint32_t i;

    for (i = 0; i < round->count; i++) {
        bool is_before = sites[i].number < sites[site].number &&
                         !cross_is_relayed(&sites[site]);

        if ((sites[i].has_branch && !is_before) ||
            (i != site && round->requests[i].keys.used > 0))
            return false;
    }
    return true;
}

static struct parts *
make_parts(struct cross *cross, struct stage_round *round)
{
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    uint32_t i;

    for (i = 0; i < round->count; i++) {
        struct cross_site *site = &cross_sites(cross)[i];
        struct request *request = &round->requests[i];

        if (request->keys.used == 0) continue;
        if (site->next_hop != RING_NOBODY &&
            !coord_link_is_usable(cross->coord, site->next_hop))
            cross_abandon(cross, CROSS_RETRY);
        if (!site->has_branch) request->flags |= BRANCH_FIRST;
        if (cross_is_relayed(site)) request->flags |= BRANCH_RELAYED;
        if (is_in_order(cross, round, i)) request->flags |= BRANCH_MAY_WAIT;
        cross_set_branch(cross, site->number, true);
        request_send(cross, request, parts, "kula.stage", site->next_hop);
    }
    parts->reply_bytes = round->selected_bytes;
    for (i = 0; i < round->export_count; i++) {
        if (round->exports[i].range.ends == 0)
            parts->reply_bytes +=
                cross_keys(cross)[round->exports[i].key].bytes;
    }
    return parts;
}

/* ---- replies ---- */

/* SPOP would take other members when it is committed. Replace it by SREM. */
static void
fix_choice(struct cross *cross, struct cross_step *step)
{
    struct bytes reply = extent_bytes(&cross->answers, step->reply);
    struct wire_reader members = wire_reader(reply);
    struct buf args = {0};
    int64_t count = 1, size;

    if (reply.size > 0 && (reply.data[0] == '*' || reply.data[0] == '~'))
        count = request_read_length(&members);
    wire_put_bytes(&args, BYTES_LIT("srem"));
    wire_put_bytes(&args,
                   cross->key_set.keys[*cross_keys_of(cross, step)].name);
    step->arg_count = 2;
    for (; count > 0 && (size = request_read_length(&members)) >= 0; count--) {
        wire_put_bytes(&args, wire_take(&members, (size_t)size));
        (void)wire_take(&members, 2);
        step->arg_count++;
    }
    step->is_write = step->arg_count > 2;
    step->is_random = false;
    step->args = cross_keep(cross, &cross->log, buf_bytes(&args));
    buf_deinit(&args);
}

static void
note_fence(struct cross *cross, uint32_t number, uint64_t fence)
{
    cross_short_note_fence(cross->coord, number, fence);
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        if (cross_sites(cross)[i].number == number)
            cross_sites(cross)[i].fence = fence;
    }
}

/* A request for leases has the keys of all sites of one primary. */
static void
note_room(struct cross *cross, const uint32_t *keys, uint32_t count,
          bool has_room)
{
    for (uint32_t i = 0; i < count; i++)
        cross_sites(cross)[cross_keys(cross)[keys[i]].site].has_room = has_room;
}

static void
read_reply(struct cross *cross, const struct stage_round *round, uint32_t site,
           struct bytes reply)
{
    const struct request *request = &round->requests[site];
    uint32_t count, i;
    const uint32_t *numbers = request_numbers(&request->keys, &count);
    struct wire_reader rest;

    if (branch_result_is(reply, BRANCH_CONFLICT))
        cross_short_note_leased(cross, numbers, count);
    if (!request_check(cross, reply, &rest)) return;
    for (i = 0; i < count; i++) {
        struct cross_key *key = &cross_keys(cross)[numbers[i]];

        key->version = wire_u64(&rest);
        key->bytes = wire_u64(&rest);
        key->is_leased = true;
        key->is_seen |= !round->is_leasing;
    }
    request_read_answers(cross, request, &rest);
    numbers = request_numbers(&request->answered, &count);
    for (i = 0; i < count && cross_is_running(cross); i++) {
        struct cross_step *step = &cross_steps(cross)[numbers[i]];

        if (step->is_random) fix_choice(cross, step);
    }
    for (i = 0; i < round->export_count; i++) {
        if (cross_keys(cross)[round->exports[i].key].site == site)
            round->exports[i].excerpt = branch_read_block(&rest);
    }
    numbers = request_numbers(&request->keys, &count);
    cross_copies_read(cross, numbers, count, &rest);
    note_fence(cross, cross_sites(cross)[site].number, wire_u64(&rest));
    if (cross->flags & BRANCH_SCRIPT)
        note_room(cross, numbers, count, wire_u8(&rest) != 0);
    if (rest.is_bad) cross_abandon(cross, CROSS_FAILED);
}

static void
run_round(struct cross *cross, struct stage_round *round)
{
    struct parts *parts = make_parts(cross, round);
    bool has_replies = parts->count > 0;
    uint32_t next = 0, i;

    if (has_replies) {
        has_replies = cross_round(cross, parts);
    } else {
        parts_free(parts);
    }
    for (i = 0; i < round->count; i++) {
        if (has_replies && round->requests[i].keys.used > 0)
            read_reply(cross, round, i, buf_bytes(&parts->part[next++].reply));
        request_deinit(&round->requests[i]);
    }
    mem_free(round->requests);
}

/* ---- rounds ---- */

/* Return the site without a branch that has the lowest number. */
static uint32_t
next_site(const struct cross *cross)
{
    const struct cross_site *sites = cross_sites(cross);
    uint32_t next = CROSS_NOWHERE, i;

    for (i = 0; i < cross_site_count(cross); i++) {
        if (!sites[i].has_branch &&
            (next == CROSS_NOWHERE || sites[i].number < sites[next].number))
            next = i;
    }
    return next;
}

/* Ask the site's primary for the leases of all its keys. */
static void
add_leases(struct cross *cross, struct stage_round *round, uint32_t site)
{
    struct request *request = request_for(cross, round, site);
    const struct cross_site *sites = cross_sites(cross);

    round->is_leasing = true;
    /* A value that was sent ahead already has its memory. */
    if (cross->needs_room && !cross->lock.has_room &&
        cross->transfers.used == 0)
        request->flags |= BRANCH_NEEDS_ROOM;
    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        if (sites[cross_keys(cross)[i].site].number == sites[site].number)
            request_add_key(cross, request, i, true, NULL);
    }
}

/* With several primaries, none of the requests may wait. */
static void
lease_in_parallel(struct cross *cross)
{
    struct stage_round round = begin_round(cross);
    const struct cross_site *sites = cross_sites(cross);

    for (uint32_t site = 0; site < round.count; site++) {
        uint32_t first = 0;

        while (sites[first].number != sites[site].number)
            first++;
        if (first == site) add_leases(cross, &round, site);
    }
    run_round(cross, &round);
}

void
cross_lease_all(struct cross *cross)
{
    uint32_t site, i;

    for (i = 0; i < cross->key_set.count && cross_is_running(cross); i++)
        (void)cross_place_key(cross, i);
    if (cross_is_running(cross) && (cross->flags & BRANCH_SCRIPT) &&
        !cross->has_committed && !cross_short_expects_conflict(cross))
        lease_in_parallel(cross);
    while (cross_is_running(cross) &&
           (site = next_site(cross)) != CROSS_NOWHERE) {
        struct stage_round round = begin_round(cross);

        add_leases(cross, &round, site);
        run_round(cross, &round);
    }
    cross->wall_ms = cmd_clock_read(cross->coord->env);
}

void
cross_lease_some(struct cross *cross, const uint32_t *keys, uint32_t count)
{
    struct stage_round round = begin_round(cross);
    uint32_t i;

    round.is_leasing = true;
    for (i = 0; i < count; i++) {
        const struct cross_key *key = &cross_keys(cross)[keys[i]];

        if (key->is_leased) continue;
        request_add_key(cross, request_for(cross, &round, key->site), keys[i],
                        false, NULL);
    }
    run_round(cross, &round);
}

static void
add_pending(struct cross *cross, struct stage_round *round, bool skips_writers)
{
    uint32_t i;

    for (i = cross->first_pending; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];
        struct request *request;

        if (step->site == CROSS_NOWHERE ||
            (skips_writers && cross_sites(cross)[step->site].writes))
            continue;
        request = request_for(cross, round, step->site);
        if (step->needs_room && cross->transfers.used == 0)
            request->flags |= BRANCH_NEEDS_ROOM;
        request_add_step(cross, request, i, true);
        for (uint32_t k = 0; step->role == ROLE_SELECT && k < step->keys; k++)
            round->selected_bytes +=
                cross_keys(cross)[cross_keys_of(cross, step)[k]].bytes;
    }
}

static bool
may_recover(const struct cross *cross, int64_t until_ms)
{
    const struct coord *coord = cross->coord;

    return (cross->ending == CROSS_RETRY || cross->ending == CROSS_LOCKED) &&
           cross->lock.id != 0 && cross->has_committed && !cross->is_in_doubt &&
           coord_has_bus(coord) && coord_now(coord) < until_ms;
}

bool
cross_recover(struct cross *cross)
{
    enum { TIMEOUTS = 4 }; /* enough for an election */
    int64_t wall_ms = cross->wall_ms;

    if (LIKELY(cross_is_running(cross))) return false;
    if (cross->recover_until_ms < cross->began_ms)
        cross->recover_until_ms = coord_now(cross->coord) +
                                  TIMEOUTS * (int64_t)cross->coord->timeout_ms;
    while (may_recover(cross, cross->recover_until_ms)) {
        cross_revive(cross);
        cross_sleep(cross, RETRY_MS);
        cross_renew_sites(cross);
        cross_lease_all(cross);
        cross->wall_ms = wall_ms;
    }
    return cross_is_running(cross);
}

static void
stage_once(struct cross *cross, struct cross_export *exports, uint32_t count)
{
    struct stage_round round = begin_round(cross);
    uint32_t i;

    cross_require_leases(cross);
    round.exports = exports;
    round.export_count = count;
    for (i = 0; i < count; i++) {
        uint32_t site = cross_keys(cross)[exports[i].key].site;

        request_add_key(cross, request_for(cross, &round, site), exports[i].key,
                        false, &exports[i].range);
    }
    add_pending(cross, &round, false);
    cross->first_pending = cross_step_count(cross);
    run_round(cross, &round);
}

void
cross_stage(struct cross *cross, struct cross_export *exports, uint32_t count)
{
    bool was_running = cross_is_running(cross);

    do {
        stage_once(cross, exports, count);
    } while (was_running && cross_recover(cross));
}

void
cross_stage_readers(struct cross *cross)
{
    struct stage_round round = begin_round(cross);

    add_pending(cross, &round, true);
    run_round(cross, &round);
}
