#include "coord/txn/cross_state.h"

#include "base/err.h"
#include "base/hash.h"
#include "coord/coord_link.h"
#include "coord/one_set/own_reads.h"
#include "coord/one_set/waiting.h"
#include "coord/route.h"
#include "coord/txn/participant.h"
#include "redis/command/gates.h"

/* Of any one buffer. A request must fit a frame. */
#define BUFFER_BYTES_MAX ((size_t)1 << 30)

void
cross_abandon(struct cross *cross, enum cross_ending ending)
{
    if (!cross_is_running(cross)) return;
    cross->ending = ending;
    cross->nest.is_abandoned = true;
}

void
cross_revive(struct cross *cross)
{
    cross->ending = cross->is_cancelled ? CROSS_FAILED : CROSS_RUNNING;
    cross->nest.is_abandoned = cross->is_cancelled;
}

void
cross_require_leases(struct cross *cross)
{
    if (!cross->is_short) return;
    cross->needs_leases = true;
    cross_abandon(cross, CROSS_RESTART);
}

void
cross_answer(struct cross *cross, struct bytes reply)
{
    if (!cross_is_running(cross)) return;
    cross->verdict.used = 0;
    buf_must_add(&cross->verdict, reply.data, reply.size);
    cross_abandon(cross, CROSS_ANSWERED);
}

void
cross_no_memory(struct cross *cross)
{
    cross_answer(cross, BYTES_LIT("-" GATES_OOM_TEXT "\r\n"));
}

void
cross_too_large(struct cross *cross)
{
    cross_answer(cross, BYTES_LIT("-" EFFECTS_TEXT "\r\n"));
}

bool
cross_reserve(struct cross *cross, struct buf *buf, size_t size)
{
    enum { FIELDS_BYTES = 64 };

    if (buf->used + size > BUFFER_BYTES_MAX) {
        cross_answer(cross, BYTES_LIT("-ERR a transaction across nodes cannot "
                                      "hold more than 1 GiB\r\n"));
    } else if (buf->room - buf->used < size + FIELDS_BYTES &&
               buf_reserve(buf, size + FIELDS_BYTES) != ERR_OK) {
        cross_no_memory(cross);
    }
    return cross_is_running(cross);
}

bool
cross_append(struct cross *cross, struct buf *buf, const void *data,
             size_t size)
{
    if (!cross_reserve(cross, buf, size)) return false;
    buf_must_add(buf, data, size);
    return true;
}

struct extent
cross_keep(struct cross *cross, struct buf *buf, struct bytes bytes)
{
    size_t at = buf->used;

    if (bytes.size > 0) (void)cross_append(cross, buf, bytes.data, bytes.size);
    return (struct extent){at, buf->used - at};
}

/* ---- keys and sites ---- */

uint32_t
cross_add_key(struct cross *cross, const struct store_key *key)
{
    const struct cross_key fresh = {.site = CROSS_NOWHERE};
    uint32_t at = KEY_SET_NONE;

    if (buf_reserve(&cross->keys, sizeof(fresh)) == ERR_OK)
        at = key_set_add(&cross->key_set, key);
    if (at == KEY_SET_NONE) cross_no_memory(cross);
    if (at == CROSS_COUNT(cross_key, cross->keys))
        buf_must_add(&cross->keys, &fresh, sizeof(fresh));
    return cross_is_running(cross) ? at : KEY_SET_NONE;
}

void
cross_swap_keys(struct cross *cross, struct key_list *list)
{
    struct key_list other = cross->coord->env->keys;

    cross->coord->env->keys = *list;
    *list = other;
}

void
cross_add_declared_keys(struct cross *cross)
{
    uint32_t selected = cross->client.db, count, i;
    const struct store_key *keys;

    cross->client.db = cross->op->db;
    cross_swap_keys(cross, &cross->call_keys);
    if (!cmd_locate(&cross->call, false)) cross_no_memory(cross);
    cross_swap_keys(cross, &cross->call_keys);
    cross->client.db = selected;
    keys = cmd_located_keys(&cross->call, &count);
    for (i = 0; i < count && cross_is_running(cross); i++)
        (void)cross_add_key(cross, &keys[i]);
}

/* Staging a key of this node would also send the steps of all other sites. */
bool
cross_wants_copy(const struct cross *cross, uint32_t key)
{
    uint32_t primary = cross_sites(cross)[cross_keys(cross)[key].site].number;

    return (cross->flags & BRANCH_SCRIPT) && primary != RING_NOBODY;
}

void
cross_drop_copies(struct cross *cross)
{
    uint32_t count = CROSS_COUNT(cross_key, cross->keys);

    for (uint32_t i = 0; i < count && (cross->flags & BRANCH_SCRIPT); i++)
        buf_deinit(&cross_keys(cross)[i].copy);
    cross->copy_bytes = 0;
}

void
cross_forget_keys(struct cross *cross)
{
    cross_drop_copies(cross);
    key_set_clear(&cross->key_set);
    cross->keys.used = cross->scan.leased = 0;
    cross_add_declared_keys(cross);
}

static bool
find_relay(const struct cross *cross, struct cross_site *site)
{
    const struct coord *coord = cross->coord;
    uint64_t id = sets_id(coord->ordered.sets, site->slot);
    struct set_route route;
    bool is_known;

    waiting_lock(coord);
    is_known = sets_route(coord->ordered.sets, id, &route);
    sets_leave(coord->ordered.sets);
    if (!is_known) return false;
    site->number = RING_NUMBERS + ring_set_index(id);
    site->next_hop = coord_link_relay(coord, &route, cross->attempts);
    return site->next_hop != RING_NOBODY;
}

/* Return false if the slot's primary cannot be asked. */
static bool
find_primary(const struct cross *cross, struct cross_site *site)
{
    const struct coord *coord = cross->coord;

    site->number = site->next_hop = RING_NOBODY;
    if (coord_is_alone(coord)) return true;
    if (ring_view_map(coord->view) == NULL) return false;
    site->number = site->next_hop = route_primary(coord, site->slot);
    return (site->number != RING_NOBODY &&
            coord_link_is_usable(coord, site->number)) ||
           find_relay(cross, site);
}

static bool
has_same_owners(const struct coord *coord, const struct cross_site *a,
                const struct cross_site *b)
{
    return a->number == RING_NOBODY ||
           route_are_together(coord, a->slot, b->slot);
}

bool
cross_place_key(struct cross *cross, uint32_t key)
{
    struct cross_site site = {.slot = cross->key_set.keys[key].slot};
    uint32_t at;

    if (cross_keys(cross)[key].site != CROSS_NOWHERE) return true;
    /* The next attempt waits for the key before it takes any lease. A lock has
     * waited for all keys. */
    if (cross->lock.id == 0 && !cross->has_committed &&
        own_reads_delay_undeclared(cross->coord, &cross->key_set.keys[key])) {
        cross_abandon(cross, CROSS_RESTART);
        return false;
    }
    if (!find_primary(cross, &site)) {
        cross_abandon(cross, CROSS_RETRY);
        return false;
    }
    for (at = 0; at < cross_site_count(cross); at++) {
        const struct cross_site *other = &cross_sites(cross)[at];

        if (other->number != site.number) continue;
        if (has_same_owners(cross->coord, other, &site)) break;
        if (cross_is_relayed(&site))
            cross_abandon(cross, CROSS_RETRY); /* new sets */
        site.has_branch = other->has_branch;
        site.fence = other->fence;
    }
    if (at == cross_site_count(cross))
        buf_must_add(&cross->sites, &site, sizeof(site));
    cross_keys(cross)[key].site = at;
    return true;
}

void
cross_renew_sites(struct cross *cross)
{
    cross_tell_sites(cross, false);
    cross->id = cross_new_id(cross);
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        struct cross_site *site = &cross_sites(cross)[i];

        *site = (struct cross_site){.slot = site->slot,
                                    .writes = site->writes,
                                    .must_decide = site->must_decide};
        if (!find_primary(cross, site)) cross_abandon(cross, CROSS_RETRY);
    }
    cross->first_pending = 0;
}

void
cross_set_branch(struct cross *cross, uint32_t number, bool has_branch)
{
    uint32_t i;

    for (i = 0; i < cross_site_count(cross); i++) {
        if (cross_sites(cross)[i].number == number)
            cross_sites(cross)[i].has_branch = has_branch;
    }
}

/* ---- waiting ---- */

bool
cross_round(struct cross *cross, struct parts *parts)
{
    if (!cross_is_running(cross)) {
        parts_free(parts);
        return false;
    }
    cross->round = parts;
    fiber_yield(cross->fiber);
    return cross_is_running(cross);
}

void
cross_sleep(struct cross *cross, uint32_t delay_ms)
{
    if (cross->is_cancelled) return;
    op_set_timer(cross->coord, cross->op, delay_ms);
    cross->is_asleep = true;
    fiber_yield(cross->fiber);
    cross->is_asleep = false;
}

/* ---- branches ---- */

void
cross_tell_sites(struct cross *cross, bool keeps)
{
    const struct cross_site *settled = NULL;
    uint32_t i;

    for (i = 0; i < cross_site_count(cross); i++) {
        if (cross_sites(cross)[i].is_settled) settled = &cross_sites(cross)[i];
    }
    for (i = 0; i < cross_site_count(cross) && !cross->is_cancelled; i++) {
        struct cross_site *site = &cross_sites(cross)[i];
        struct branch_news news = {.transaction = cross->id, .keeps = keeps};

        if (!site->has_branch && !(cross->is_short && site == settled))
            continue;
        if (settled != NULL && settled->number == site->number)
            news.settled_set = settled->set;
        participant_tell(cross->coord, site->next_hop, news);
        cross_set_branch(cross, site->number, keeps);
    }
}

/* The id is unique among the ring's transactions, also across restarts. */
uint64_t
cross_new_id(struct cross *cross)
{
    struct coord *coord = cross->coord;
    struct cross_lock *lock = &cross->lock;

    /* A single node has no ledger, and its branches share the lock's lease. */
    if (lock->id != 0)
        return coord_is_alone(coord)
                   ? lock->id
                   : lock_id_inner(lock->id, lock->inner_ids++);
    coord->last_serial = max_u64(coord->last_serial + 1, coord->env->wall_us);
    return hash_mix(coord->last_serial,
                    (uint64_t)coord_self(coord) << 8 | coord->env->worker) |
           UINT64_C(1) << 63;
}

void
cross_drop_sites(struct cross *cross)
{
    cross_tell_sites(cross, false);
    cross->id = cross_new_id(cross);
    cross->sites.used = 0;
    cross_drop_copies(cross);
    for (uint32_t i = 0; i < cross->key_set.count; i++)
        cross_keys(cross)[i] = (struct cross_key){.site = CROSS_NOWHERE};
}

void
cross_reset(struct cross *cross)
{
    cross_drop_sites(cross);
    cross->attempts++;
    cross->is_short = false;
    cross->began_ms = coord_now(cross->coord);
    cross->wall_ms = cross->watch_ms = coord_wall(cross->coord);
    cross->limits = nest_limits_here(cross->coord->env);
    cross->steps.used = cross->results.used = 0;
    cross->moves.used = cross->step_keys.used = 0;
    cross->log.used = cross->answers.used = 0;
    cross->first_pending = cross->dry_work = 0;
    cross->compacted_bytes = cross->sifted_bytes = 0;
    cross->effects = (struct effects_meter){0};
}
