#include "coord/txn/cross_placement.h"

#include "cluster/topology/key_rules/learning.h"
#include "coord/one_set/waiting.h"
#include "coord/route.h"
#include "coord/txn/cross_state.h"
#include "storage/store/moving.h"

/* Return true if one of the keys is leaving. */
static bool
refresh_slots(struct cross *cross, bool *has_moved)
{
    const struct store *store = cross->coord->store;
    bool is_leaving = false;

    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        struct store_key *key = &cross->key_set.keys[i];
        uint32_t slot = key->slot;

        *key = store_key(store, key->db, key->name);
        *has_moved |= key->slot != slot;
        is_leaving |= store_key_is_leaving(store, key);
    }
    return is_leaving;
}

bool
cross_placement_begin(struct cross *cross)
{
    bool has_moved = false;

    while (refresh_slots(cross, &has_moved) && !cross->is_cancelled &&
           cross->lock.id == 0 && coord_has_bus(cross->coord) &&
           waiting_is_disturbed(cross->coord, cross->op))
        cross_sleep(cross, RETRY_MS);
    return has_moved && !cross->is_cancelled && !cross->lock.is_needed &&
           !coord_is_alone(cross->coord) &&
           route_has_one_set(cross->coord, cross->key_set.keys,
                             cross->key_set.count);
}

bool
cross_placement_is_changing(const struct cross *cross)
{
    const struct placement *placement = store_placement(cross->coord->store);

    return (placement != NULL && placement->phase != PLACEMENT_STABLE) ||
           cross->op->move_era != cross->coord->env->shared->move_era;
}

void
cross_placement_give_way(struct cross *cross)
{
    if (!cross->is_walking || cross->has_committed || cross->lock.id != 0 ||
        !store_is_switching(cross->coord->store))
        return;
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        if (!cross_sites(cross)[i].has_branch) continue;
        cross_tell_sites(cross, false);
        cross_abandon(cross, CROSS_RESTART);
    }
}

/* Every blocking command is on one of these types. */
static bool
is_on_ordered_type(const struct cmd_spec *spec)
{
    return spec != NULL &&
           ((spec->flags & CMD_ATTEMPT) || strcmp(spec->group, "list") == 0 ||
            strcmp(spec->group, "sorted-set") == 0 ||
            strcmp(spec->group, "stream") == 0);
}

static uint64_t
find_ordered_keys(const struct cross *cross)
{
    uint64_t ordered = 0;

    for (uint32_t i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];
        struct wire_reader args =
            wire_reader(extent_bytes(&cross->log, step->args));
        struct bytes name = wire_bytes(&args);

        if (!step->is_write || step->is_overwrite ||
            !is_on_ordered_type(cmd_find(&name, 1)))
            continue;
        for (uint32_t k = 0; k < step->keys; k++) {
            uint32_t key = cross_keys_of(cross, step)[k];

            if (key < 64) ordered |= UINT64_C(1) << key;
        }
    }
    return ordered;
}

void
cross_placement_learn_keys(struct coord *coord, const struct store_key *keys,
                           uint32_t count, uint64_t ordered)
{
    if (coord->learning == NULL) coord->learning = learning_new();
    learning_note(coord->learning, keys, count, ordered, coord_now(coord));
}

void
cross_placement_learn(const struct cross *cross)
{
    struct coord *coord = cross->coord;
    const struct key_set *set = &cross->key_set;

    if (!(cross->flags & BRANCH_WRITES) || coord_is_alone(coord) ||
        set->count < 2 || route_has_one_set(coord, set->keys, set->count))
        return;
    cross_placement_learn_keys(coord, set->keys, set->count,
                               find_ordered_keys(cross));
}

void
cross_placement_learn_exec(struct coord *coord, const struct cmd_call *call)
{
    struct named_command command;
    struct packed_reader reader;
    struct key_set set = {0};
    uint64_t ordered = 0;

    for (uint32_t i = 0; i < call->key_count; i++)
        (void)key_set_add(&set, &call->keys[i]);
    for (bool is_open = packed_open(&reader, call);
         is_open && packed_next_command(&reader, &command);) {
        struct store_key key;
        uint32_t at;

        if (!(command.spec->flags & CMD_WRITE) ||
            command.spec->key_first != 1 || !is_on_ordered_type(command.spec))
            continue;
        key = store_key(call->store, command.db, command.args[1]);
        if ((at = key_set_find(&set, &key)) < 64) ordered |= UINT64_C(1) << at;
    }
    if (set.count >= 2)
        cross_placement_learn_keys(coord, set.keys, set.count, ordered);
    key_set_deinit(&set);
}
