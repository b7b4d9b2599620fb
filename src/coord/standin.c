/*
 * The guards run with the key's slot locked in the store of held copies.
 */
#include "coord/standin.h"

#include "coord/execute.h"
#include "coord/quorum.h"
#include "coord/replicate.h"
#include "coord/state.h"
#include "repair/held.h"
#include "replica/tenure_history.h"

/* Return a short tenure of this node that is later than all its full ones. */
static struct stamp
own_short(struct coord *coord, uint32_t slot)
{
    struct replica *replica = coord->replica;
    struct stamp now, tenure;

    store_lock(coord->store, slot);
    now = store_mint(coord->store, slot, coord_wall(coord));
    tenure = replica_short_of(replica, slot, now);
    if (tenure.bits == 0) {
        tenure = now;
        replica_saw_short(replica, slot, tenure);
    }
    store_learn(atomic_load(&replica->held), slot,
                store_clock(coord->store, slot));
    store_unlock(coord->store, slot);
    return tenure;
}

/* Return true if the key is also in the main store. This node's counter share
 * must not be raised in two places. */
static bool
is_own(struct coord *coord, const struct store_key *key)
{
    uint64_t version;

    store_lock(coord->store, key->slot);
    version = store_version(coord->store, key);
    store_unlock(coord->store, key->slot);
    return version != 0;
}

static bool
enter_write(void *self, struct cmd_call *call)
{
    struct coord *coord = self;
    struct touched *touched;
    struct store_sight sight;
    size_t bytes = 0;
    uint32_t i;

    for (i = 0; i < call->arg_count; i++)
        bytes += call->args[i].size;
    if (!held_has_room(coord->replica, bytes, RING_OWNERS_MAX) ||
        is_own(coord, &call->key)) {
        return false;
    }
    touched = execute_add_touched(coord, &call->key);
    touched->tenure = own_short(coord, call->key.slot);
    touched->is_unfenced = true;
    if (store_look(call->store, &call->key, coord_wall(coord), &sight))
        touched->version = sight.version;
    return true;
}

static void
leave_write(void *self, struct cmd_call *call)
{
    struct coord *coord = self;
    struct hints *hints = atomic_load(&coord->replica->hints);
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), call->key.slot);
    struct touched *touched = &coord->exec.touched[0];
    struct hint hint = {.hash = call->key.hash, .slot = call->key.slot};
    uint32_t i;

    execute_note_after(coord, call->store, &call->key, 0);
    if (!touched->is_changed) return;
    hint.stamp = touched->newest;
    for (i = 0; i < list->count; i++)
        (void)hints_put(hints, list->owners[i], &hint);
    store_note_stamp(coord->store, touched->newest); /* for the ceiling */
    store_lock(coord->store, call->key.slot);
    store_learn(coord->store, call->key.slot, touched->newest);
    store_unlock(coord->store, call->key.slot);
}

/* A counter here holds only increments, without what they were added to. */
static bool
enter_read(void *self, struct cmd_call *call)
{
    struct coord *coord = self;
    struct store_sight sight;

    return store_look(call->store, &call->key, coord_wall(coord), &sight) &&
           sight.record.kind == RECORD_VALUE &&
           record_is_plain_string(&sight.record);
}

static void
leave_read(void *self, struct cmd_call *call)
{
    (void)self;
    (void)call;
}

void
standin_init(struct coord *coord)
{
    coord->guard_standin_write =
        (struct cmd_guard){enter_write, leave_write, coord, NULL, NULL, false};
    coord->guard_standin_read =
        (struct cmd_guard){enter_read, leave_read, coord, NULL, NULL, false};
}

struct outcome
standin_run(struct coord *coord, struct cmd_call *call)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0, has_run;
    size_t start = call->reply->out.used;

    execute_forget(coord);
    coord->exec.quorum = quorum_of_call(coord, call);
    held_init(coord->replica);
    if (call->spec->key_shape == CMD_KEYS_MANY) call->key = call->keys[0];
    call->env->marks_absent_deletes = true;
    call->store = atomic_load(&coord->replica->held);
    call->guard =
        is_write ? &coord->guard_standin_write : &coord->guard_standin_read;
    has_run = cmd_execute(call, true);
    call->store = coord->store;
    if (!has_run) return execute_not_now(coord, call);
    if (coord->exec.record_count == 0)
        return execute_finish(coord, call, start);
    stat_add(&coord->stats.acted);
    return replicate_write(coord, execute_keep(coord, call, start),
                           BASIS_STAND_IN);
}
