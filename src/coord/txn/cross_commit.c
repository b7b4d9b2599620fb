#include "coord/txn/cross_commit.h"

#include "base/compare.h"
#include "coord/queue/queue_item.h"
#include "coord/route.h"
#include "coord/txn/cross_effects.h"
#include "coord/txn/cross_lock.h"
#include "coord/txn/cross_phases.h"
#include "coord/txn/cross_request.h"
#include "coord/txn/cross_stage.h"
#include "redis/command/container.h"
#include "redis/pubsub/hub.h"

#include <stdlib.h>

static uint32_t
count_writers(const struct cross *cross)
{
    uint32_t count = 0, i;

    for (i = 0; i < cross_site_count(cross); i++)
        count += cross_sites(cross)[i].writes;
    return count;
}

/* ---- sites that only read ---- */

/* One quorum read per slot. It shows that the primary was not deposed, and
 * makes what was read visible to all later readers. */
static void
confirm(struct cross *cross)
{
    uint64_t *order = /* slot and position of each key */
        mem_must_array(NULL, cross->key_set.count + 1, sizeof(*order));
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    struct wire_reader rest;
    uint32_t count = 0, i = 0;

    for (; i < cross->key_set.count; i++) {
        const struct cross_key *key = &cross_keys(cross)[i];

        if (cross_is_checked(key) && !cross_sites(cross)[key->site].writes)
            order[count++] = (uint64_t)cross->key_set.keys[i].slot << 32 | i;
    }
    qsort(order, count, sizeof(*order), compare_u64);
    for (i = 0; i < count;) {
        struct request request = {0};
        uint64_t slot = order[i] >> 32;

        request_begin(
            cross, &request,
            (struct branch_head){.flags = cross->is_short ? BRANCH_SHORT : 0});
        for (; i < count && order[i] >> 32 == slot; i++)
            request_add_key(cross, &request, (uint32_t)order[i], true, NULL);
        request_send(cross, &request, parts, "kula.confirm", RING_NOBODY);
        request_deinit(&request);
    }
    mem_free(order);
    if (count == 0) parts_free(parts);
    if (count == 0 || !cross_round(cross, parts)) return;
    for (i = 0; i < parts->count; i++)
        (void)request_check(cross, buf_bytes(&parts->part[i].reply), &rest);
}

/* ---- sites that write ---- */

static void
make_request(struct cross *cross, struct request *request, uint32_t site)
{
    request_begin(cross, request, (struct branch_head){0});
    request_add_site(cross, request, site);
}

/* Another transaction may have the keys for now, as at a new primary. */
static bool
may_pass_later(struct bytes reply)
{
    return branch_result_is(reply, BRANCH_LOST) ||
           branch_result_is(reply, BRANCH_LOCKED);
}

/* The other transaction may also follow this one at the sites that have
 * written. So a part that is sent again must not replace what that writes. */
static void
prepare_resend(struct cross *cross, uint32_t site)
{
    cross_sites(cross)[site].is_committed = false;
    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        struct cross_key *key = &cross_keys(cross)[i];

        key->is_seen |= key->site == site && key->is_leased;
    }
}

/* Send and free the requests. `sites` has their sites, or is NULL if one
 * request has all. Return true if a site must be sent its request again,
 * because others have written. */
static bool
commit_round(struct cross *cross, struct request *requests,
             const uint32_t *sites, uint32_t count)
{
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    bool has_replies, must_resend = false;
    struct wire_reader rest;
    uint32_t i;

    for (i = 0; i < count; i++)
        request_send(cross, &requests[i], parts, "kula.commit", RING_NOBODY);
    has_replies = cross_round(cross, parts);
    for (i = 0; has_replies && i < count; i++) {
        cross->is_in_doubt |=
            !request_was_refused(buf_bytes(&parts->part[i].reply));
        cross->has_committed |= cross->is_in_doubt;
    }
    for (i = 0; has_replies && i < count; i++) {
        struct bytes reply = buf_bytes(&parts->part[i].reply);

        if (sites != NULL && cross->is_in_doubt && may_pass_later(reply)) {
            prepare_resend(cross, sites[i]);
            must_resend = true;
        } else if (request_check(cross, reply, &rest)) {
            request_read_answers(cross, &requests[i], &rest);
        }
    }
    for (i = 0; i < count; i++)
        request_deinit(&requests[i]);
    return must_resend;
}

static bool
awaits_target(const struct cross *cross, uint32_t site)
{
    const struct cross_move *moves = CROSS_ITEMS(cross_move, cross->moves);
    uint32_t i;

    for (i = 0; i < CROSS_COUNT(cross_move, cross->moves); i++) {
        if (moves[i].from == site &&
            !cross_sites(cross)[moves[i].to].is_committed)
            return true;
    }
    return false;
}

/* List the sites that may commit now. If moves form a cycle, that is all. */
static uint32_t
next_writers(const struct cross *cross, uint32_t *sites)
{
    uint32_t count = 0, pass, i;

    for (pass = 0; pass < 2 && count == 0; pass++) {
        for (i = 0; i < cross_site_count(cross); i++) {
            const struct cross_site *site = &cross_sites(cross)[i];

            if (site->writes && !site->is_committed &&
                (pass > 0 || !awaits_target(cross, i)))
                sites[count++] = i;
        }
    }
    return count;
}

static void
commit_sites(struct cross *cross, uint32_t writers)
{
    enum { TIMEOUTS = 4 }; /* longer than the lease of a lost coordinator */
    int64_t until_ms =
        coord_now(cross->coord) + TIMEOUTS * (int64_t)cross->coord->timeout_ms;
    struct request *requests = mem_must_array(NULL, writers, sizeof(*requests));
    uint32_t *sites = mem_must_array(NULL, writers, sizeof(*sites));
    uint32_t count, i;

    while (cross_is_running(cross) &&
           (count = next_writers(cross, sites)) > 0) {
        for (i = 0; i < count; i++) {
            requests[i] = (struct request){0};
            make_request(cross, &requests[i], sites[i]);
            if (writers > 1) requests[i].flags |= BRANCH_ONE_OF_MANY;
            cross_sites(cross)[sites[i]].is_committed = true;
        }
        if (!commit_round(cross, requests, sites, count)) continue;
        /* The other transaction may be waiting for these leases. */
        cross_tell_sites(cross, false);
        if (coord_now(cross->coord) >= until_ms)
            cross_abandon(cross, CROSS_RETRY);
        if (cross_is_running(cross)) cross_sleep(cross, RETRY_MS);
    }
    mem_free(sites);
    mem_free(requests);
}

static void
commit_once(struct cross *cross)
{
    uint32_t writers = count_writers(cross);
    struct request request = {0};

    if (UNLIKELY(cross->log.used > CONTAINER_LARGE))
        cross_effects_check_commit(cross);
    if (writers > 0) cross_lock_check(cross);
    if (!cross_is_running(cross)) return;
    if (writers > 0 && route_has_one_set(cross->coord, cross->key_set.keys,
                                         cross->key_set.count)) {
        cross_require_leases(cross);
        make_request(cross, &request,
                     cross_site_count(cross) > 1 ? CROSS_NOWHERE : 0);
        (void)commit_round(cross, &request, NULL, 1);
        return;
    }
    if (writers > 0 && cross_phases_run(cross)) return;
    if (writers > 0) cross_require_leases(cross);
    cross_stage_readers(cross);
    confirm(cross);
    if (writers > 0) commit_sites(cross, writers);
}

void
cross_commit(struct cross *cross)
{
    if (!cross_is_running(cross)) return;
    do {
        commit_once(cross);
        if (cross_is_running(cross)) cross->is_in_doubt = false;
    } while (cross_recover(cross));
}

/* ---- messages ---- */

/* Return true once the connection's earlier messages have left. In a chain, the
 * commands ahead have run, so they need none of the leases. A loose one may. */
static bool
await_turn(struct cross *cross, int64_t until_ms)
{
    const struct queue_item *item = cross->op->asker.item;

    if (item == NULL) return false;
    if (!cross->op->set.publishes_in_log) return item == item->queue->first;
    while (item != item->queue->open && !item->queue->has_loose &&
           cross_is_running(cross) && coord_now(cross->coord) < until_ms)
        cross_sleep(cross, 1);
    return item == item->queue->open;
}

static void
await_arrival(struct cross *cross, int64_t until_ms)
{
    const struct cmd_env *env = cross->coord->env;

    cross->is_publishing = true;
    while (cross_is_running(cross) && coord_now(cross->coord) < until_ms &&
           !hub_has_arrived(env->shared->hub, env->worker, &cross->sent.receipt,
                            HUB_WAIT_HEALTHY))
        cross_sleep(cross, 1);
    cross->is_publishing = false;
}

void
cross_commit_publish(struct cross *cross)
{
    const struct cmd_env *env = cross->coord->env;
    const struct hub_route route = {.types = ITEM_BIT(ITEM_MESSAGE)};
    int64_t until_ms = coord_now(cross->coord) + cross->coord->timeout_ms;

    if (LIKELY(cross->outbox.used == 0) || !cross->has_committed ||
        coord_is_alone(cross->coord) ||
        !cmd_has_level(env->shared, FEATURE_LEVEL_13) ||
        !await_turn(cross, until_ms) || !cross_is_running(cross))
        return;
    cross->sent = hub_send(env->shared->hub, buf_bytes(&cross->outbox), route);
    item_filter(&cross->outbox, 0, ~route.types);
    await_arrival(cross, until_ms);
}

void
cross_commit_hold_reply(struct cross *cross)
{
    struct hub *hub = cross->coord->env->shared->hub;

    await_arrival(cross, INT64_MAX);
    while (cross->sent.is_congested && cross_is_running(cross) &&
           (hub_is_congested(hub) || hub_is_syncing(hub)))
        cross_sleep(cross, 1);
}
