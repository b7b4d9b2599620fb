#include "coord/txn/cross_short.h"

#include "cluster/replication/host/sets.h"

enum {
    ATTEMPTS_MAX = 2, /* later ones take leases, whose queues are fair */
    CONTENDED_KEYS = 512,
    CONFLICTS_MAX = 8,
    HOT_CONFLICTS = 3,
    HOT_MS = 200,         /* after the last conflict */
    STEADY_HOT_MS = 2000, /* the same after CONFLICTS_MAX */
};

struct short_history {
    uint64_t fences[RING_NUMBERS]; /* 0: unknown */
    struct contended_key {
        uint64_t hash;
        int64_t last_ms;
        uint32_t conflicts;
    } keys[CONTENDED_KEYS];
};

static struct short_history *
history_of(struct coord *coord)
{
    if (coord->short_history == NULL)
        coord->short_history = mem_must_zero(sizeof(*coord->short_history));
    return coord->short_history;
}

void
cross_short_note_fence(struct coord *coord, uint32_t number, uint64_t fence)
{
    if (number != RING_NOBODY && number < RING_NUMBERS)
        history_of(coord)->fences[number] = fence;
}

/* ---- Contention ---- */

/* Return NULL if the key has had no conflict. */
static const struct contended_key *
contention_of(const struct cross *cross, uint32_t key)
{
    uint64_t hash = cross->key_set.keys[key].hash;
    const struct contended_key *entry =
        &history_of(cross->coord)->keys[hash % CONTENDED_KEYS];

    return entry->hash == hash ? entry : NULL;
}

/* Leases hide conflicts, so only failed attempts show that a key is still hot.
 */
static bool
is_recent(const struct coord *coord, const struct contended_key *key)
{
    return coord_now(coord) - key->last_ms <
           (key->conflicts == CONFLICTS_MAX ? STEADY_HOT_MS : HOT_MS);
}

static void
note_conflict(struct coord *coord, uint64_t hash)
{
    struct contended_key *entry =
        &history_of(coord)->keys[hash % CONTENDED_KEYS];

    if (entry->hash != hash && entry->conflicts > 0 && --entry->conflicts > 0)
        return;
    /* Rare conflicts must not add up to steady ones. */
    if (coord_now(coord) - entry->last_ms > 2 * (int64_t)STEADY_HOT_MS &&
        entry->conflicts > HOT_CONFLICTS)
        entry->conflicts = HOT_CONFLICTS;
    entry->hash = hash;
    entry->last_ms = coord_now(coord);
    entry->conflicts += entry->conflicts < CONFLICTS_MAX;
}

void
cross_short_note_reply(struct cross *cross, uint32_t site, struct bytes reply)
{
    if (!cross->is_short || branch_result_is(reply, BRANCH_OK)) return;
    if (!branch_result_is(reply, BRANCH_CONFLICT)) {
        cross->needs_leases = true;
        return;
    }
    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        if (cross_keys(cross)[i].site == site)
            note_conflict(cross->coord, cross->key_set.keys[i].hash);
    }
}

void
cross_short_note_leased(struct cross *cross, const uint32_t *keys,
                        uint32_t count)
{
    cross->is_contended = true;
    for (uint32_t i = 0; i < count; i++)
        note_conflict(cross->coord, cross->key_set.keys[keys[i]].hash);
}

bool
cross_short_is_contended(struct coord *coord, uint64_t hash)
{
    const struct contended_key *key =
        &history_of(coord)->keys[hash % CONTENDED_KEYS];

    return key->hash == hash && is_recent(coord, key);
}

bool
cross_short_expects_conflict(const struct cross *cross)
{
    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        if (cross_short_is_contended(cross->coord, cross->key_set.keys[i].hash))
            return true;
    }
    return cross->is_contended;
}

uint32_t
cross_short_decider(const struct cross *cross)
{
    struct contended_key most = {0};
    uint32_t site = CROSS_NOWHERE;

    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        const struct contended_key *key = contention_of(cross, i);

        if (key == NULL || key->conflicts < most.conflicts ||
            (key->conflicts == most.conflicts && key->last_ms <= most.last_ms))
            continue;
        most = *key;
        site = cross_keys(cross)[i].site;
    }
    return site;
}

static bool
would_prepare_hot_key(const struct cross *cross)
{
    uint32_t decider = cross_short_decider(cross);

    for (uint32_t i = 0; decider != CROSS_NOWHERE && i < cross->key_set.count;
         i++) {
        const struct contended_key *key = contention_of(cross, i);

        if (key != NULL && cross_keys(cross)[i].site != decider &&
            key->conflicts >= HOT_CONFLICTS && is_recent(cross->coord, key))
            return true;
    }
    return false;
}

/* ---- Choosing ---- */

bool
cross_short_takes(const struct cmd_spec *spec)
{
    return !(spec->flags & CMD_RANDOM) && spec->span != CMD_SPAN_EACH &&
           (spec->key_shape == CMD_KEYS_NONE ||
            spec->key_shape == CMD_KEYS_ONE || spec->route == CMD_ROUTE_SPLIT);
}

/* The fences are copied now, because they must be older than every prepare. */
void
cross_short_begin(struct cross *cross)
{
    struct coord *coord = cross->coord;
    bool writes = (cross->flags & BRANCH_WRITES) != 0;

    /* From level 13, windows take its place. */
    if (cmd_has_level(coord->env->shared, FEATURE_LEVEL_13)) return;
    if (cross->needs_leases || cross->attempts > (writes ? ATTEMPTS_MAX : 1) ||
        !op_is_plain_exec(cross->op) || coord_is_alone(coord) ||
        store_has_stubs(coord->store))
        return;
    for (uint32_t i = 0; i < cross->key_set.count && cross_is_running(cross);
         i++)
        (void)cross_place_key(cross, i);
    if (!cross_is_running(cross) || cross_site_count(cross) < 2) return;
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        struct cross_site *site = &cross_sites(cross)[i];

        if (cross_is_relayed(site) ||
            !sets_is_ordered(coord->ordered.sets, site->slot))
            return;
        site->fence = history_of(coord)->fences[site->number];
        if (writes && site->fence == 0) return;
    }
    cross->is_short = !would_prepare_hot_key(cross);
}
