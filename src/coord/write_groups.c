/*
 * exec.guards has, for each guard: u16 slot | u32 size | its part of a COPY.
 */
#include "coord/write_groups.h"

#include "replica/uncommitted.h"

static struct key_version
version_of(const struct touched *touched)
{
    return (struct key_version){touched->slot, touched->hash, touched->newest,
                                touched->previous};
}

/* Return coord->versions, with space for `count`. */
static struct key_version *
reserve(struct coord *coord, uint32_t count)
{
    if (count > coord->versions_room) {
        coord->versions_room = 2 * count;
        coord->versions = mem_must_array(coord->versions, coord->versions_room,
                                         sizeof(*coord->versions));
    }
    return coord->versions;
}

static void
add_guard(struct coord *coord, const struct touched *touched,
          const struct store_key *key)
{
    struct buf *out = &coord->exec.guards;
    struct record record;
    size_t start;

    record_begin(&record, RECORD_REFERENCE, key->db, key->name,
                 touched->previous);
    record.before = touched->version;
    wire_put_u16(out, (uint16_t)key->slot);
    wire_put_u32(out, 0);
    start = out->used;
    wire_put_u32(out,
                 ring_map_list(replica_map(coord->replica), key->slot)->hash);
    wire_put_u64(out, touched->tenure.bits);
    record_write(out, &record);
    bytes_put_little(out->data + start - 4, out->used - start, 4);
}

void
write_groups_note_key(struct coord *coord, struct touched *touched,
                      const struct store_key *key)
{
    /* a key that is named twice counts as changed only once */
    if (!touched->is_changed &&
        store_version(coord->store, key) != touched->version)
        return;
    touched->is_grouped = uncommitted_is_withheld(
        coord->replica, (struct key_version){.slot = key->slot,
                                             .hash = key->hash,
                                             .newest = touched->previous});
    if (touched->is_grouped && !touched->is_delta)
        add_guard(coord, touched, key);
}

/* MSET and DEL are split by node, so they are atomic only within a slot. Under
 * a short tenure, writes merge key by key in any case. With W = 1, all writes
 * during an outage would stay in groups, which are slow to repair. */
static bool
is_atomic(const struct coord *coord, const struct cmd_call *call)
{
    const struct execution *exec = &coord->exec;
    uint32_t slot = exec->touched->slot, i = 1;

    if (exec->is_short ||
        !atomic_load_explicit(&coord->replica->has_collections,
                              memory_order_relaxed) ||
        replica_w(coord->replica,
                  ring_map_list(replica_map(coord->replica), slot)) == 1) {
        return false;
    }
    if (call->spec->route != CMD_ROUTE_SPLIT ||
        settings_int(coord->env->shared->settings, SETTING_MULTI_KEY_ISOLATION))
        return true;
    while (i < exec->touched_count && exec->touched[i].slot == slot)
        i++;
    return i == exec->touched_count;
}

void
write_groups_add(struct coord *coord, const struct cmd_call *call)
{
    struct execution *exec = &coord->exec;
    struct key_version *keys;
    uint32_t count = 0, i;

    if (exec->record_count == 0 || !is_atomic(coord, call)) return;
    keys = reserve(coord, exec->touched_count);
    for (i = 0; i < exec->touched_count; i++) {
        if (exec->touched[i].is_changed || exec->touched[i].is_grouped)
            keys[count++] = version_of(&exec->touched[i]);
    }
    if (count == 0 || (count == 1 && !exec->has_long_delta)) return;
    uncommitted_add(coord->replica, keys, count, coord_wall(coord));
    for (i = 0; i < exec->touched_count; i++)
        exec->touched[i].is_grouped |= exec->touched[i].is_changed;
}

uint32_t
write_groups_put_guards(const struct coord *coord, uint32_t number,
                        struct buf *out)
{
    struct wire_reader reader = wire_reader(buf_bytes(&coord->exec.guards));
    uint32_t count = 0;

    while (reader.at < reader.end) {
        uint32_t slot = wire_u16(&reader);
        struct bytes guard = wire_take(&reader, wire_u32(&reader));

        if (!coord_wants_slot(coord, slot, number)) continue;
        if (out != NULL) wire_put_raw(out, guard);
        count++;
    }
    return count;
}

bool
write_groups_are_closed(struct coord *coord, const struct touched *touched,
                        uint32_t count)
{
    struct key_version *keys = reserve(coord, count);
    uint32_t listed = 0, i;

    for (i = 0; i < count; i++) {
        if (touched[i].is_changed &&
            uncommitted_any(coord->replica, touched[i].slot))
            keys[listed++] = version_of(&touched[i]);
    }
    return listed == 0 || uncommitted_is_closed(coord->replica, keys, listed);
}

bool
write_groups_has_key(struct coord *coord, const struct touched *touched)
{
    const struct key_version any = {
        .slot = touched->slot, .hash = touched->hash, .newest = {UINT64_MAX}};

    return uncommitted_is_withheld(coord->replica, any);
}

/* Return true if the ring's W owners have the key. An op
 * that has been answered no longer knows its earlier acknowledgements. */
static bool
is_committed(const struct coord *coord, const struct op *op, uint32_t slot,
             uint32_t number)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);
    uint32_t w = replica_w(coord->replica, list), owners = 1, i;

    if (w <= 2) return ring_list_owns(list, number);
    for (i = 0; op->step == STEP_COPIES && i < op_write(op)->acked_count; i++)
        owners += ring_list_owns(list, op->acked_by[i]);
    return owners >= w;
}

void
write_groups_note_ack(struct coord *coord, struct op *op, uint32_t number)
{
    uint32_t count = 0, i;

    for (i = 0; i < op->touched_count; i++) {
        struct touched *touched = &op->touched[i];

        if (LIKELY(!touched->is_grouped) ||
            !is_committed(coord, op, touched->slot, number))
            continue;
        touched->is_grouped = false;
        reserve(coord, op->touched_count)[count++] = version_of(touched);
    }
    if (count > 0)
        uncommitted_commit(coord->replica, coord->versions, count,
                           coord_wall(coord));
}
