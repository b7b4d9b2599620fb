/*
 * A member gets all of a write that concerns it in one COPY, which it accepts
 * or refuses as a whole. A slot that the command only read (a witness) is
 * included as a record of NOTHING, so that a deposed primary is refused.
 */
#include "coord/replicate.h"

#include "coord/coord_link.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/quorum.h"
#include "coord/replies.h"
#include "coord/scope.h"
#include "coord/state.h"
#include "coord/write_groups.h"
#include "replica/dirty.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "types/collection.h"

/* ---- encoding ---- */

static void
put_record(struct coord *coord, struct buf *out, const struct touched *touched,
           struct bytes record)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), touched->slot);

    wire_put_u32(out, list->hash);
    wire_put_u64(out, touched->tenure.bits);
    wire_put_raw(out, record);
}

static uint8_t
plain_flags(const struct op *op)
{
    return (op->basis != BASIS_FULL_TENURE ? COPY_SHORT : 0) |
           (op_has(op, OP_ONE_OF_MANY) ? COPY_ONE_OF_MANY : 0);
}

/* Return true if the key is part of the op's copies. */
static bool
is_sent(const struct touched *touched)
{
    return touched->is_changed || touched->is_witness;
}

static void
put_nothing(struct coord *coord, struct buf *out, const struct touched *touched)
{
    struct record record = {.kind = RECORD_NOTHING,
                            .slot = touched->slot,
                            .stamp = touched->tenure};
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), touched->slot);

    wire_put_u32(out, list->hash);
    wire_put_u64(out, touched->tenure.bits);
    record_write(out, &record);
}

/* Append the records of the execution that concern the member. There is at
 * least one. `guards` is the number of its guards to include: all or none. */
static void
put_records(struct coord *coord, const struct op *op, uint32_t number,
            uint32_t guards, struct buf *out)
{
    uint32_t i, at = 0, from = 0, count = guards;

    if (LIKELY(op->touched_count == 1 && op->touched->is_changed &&
               guards == 0)) {
        wire_put_varint(out, 1);
        put_record(
            coord, out, op->touched,
            bytes_of(coord->exec.records.data, coord->exec.record_ends[0]));
        return;
    }
    for (i = 0; i < op->touched_count; i++) {
        if (is_sent(&op->touched[i]) &&
            coord_wants_slot(coord, op->touched[i].slot, number)) {
            count++;
        }
    }
    wire_put_varint(out, count);
    if (guards > 0) (void)write_groups_put_guards(coord, number, out);
    for (i = 0; i < op->touched_count; i++) {
        struct bytes record;

        if (op->touched[i].is_witness &&
            coord_wants_slot(coord, op->touched[i].slot, number)) {
            put_nothing(coord, out, &op->touched[i]);
        }
        if (!op->touched[i].is_changed) continue;
        record = bytes_of(coord->exec.records.data + from,
                          coord->exec.record_ends[at] - from);
        from = coord->exec.record_ends[at++];
        if (coord_wants_slot(coord, op->touched[i].slot, number))
            put_record(coord, out, &op->touched[i], record);
    }
}

/* ---- counting ---- */

void
replicate_mark_dirty(struct coord *coord, const struct op *op, uint32_t number)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t i;

    if (op->basis == BASIS_STAND_IN)
        return; /* there is a hint for each owner */
    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];
        const struct ring_list *list = ring_map_list(map, touched->slot);

        if (!touched->is_changed) continue;
        if (!ring_list_owns(list, number) && list->pending != number) continue;
        replica_mark_dirty(coord->replica, number, touched->slot);
    }
}

uint32_t
replicate_targets(const struct coord *coord, const struct op *op, uint16_t *out,
                  uint32_t room)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t count = 0, i, k, n;

    for (i = 0; i < op->touched_count; i++) {
        const struct ring_list *list;

        if (!is_sent(&op->touched[i])) continue;
        list = ring_map_list(map, op->touched[i].slot);
        for (k = 0; k <= list->count; k++) {
            uint16_t number = k < list->count ? list->owners[k] : list->pending;

            if (number == RING_NOBODY || number == coord->replica->self)
                continue;
            for (n = 0; n < count && out[n] != number; n++)
                ;
            if (n == count && count < room) out[count++] = number;
        }
    }
    return count;
}

static bool
has_acked(const struct op *op, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < op_write(op)->acked_count; i++) {
        if (op->acked_by[i] == number) return true;
    }
    return false;
}

void
replicate_note_ack(struct op *op, uint32_t number, uint32_t target)
{
    uint32_t i;

    for (i = 0; target != RING_NOBODY && i < op_write(op)->standin_count; i++) {
        struct standin *standin = &op_write(op)->standins[i];

        if (standin->number == number && standin->target == target)
            standin->has_taken = true;
    }
    if (target != RING_NOBODY || has_acked(op, number)) return;
    if (op_write(op)->acked_count == op->acked_room) {
        op->acked_room = op->acked_room > 0 ? 2 * op->acked_room : 8;
        op->acked_by =
            mem_must_array(op->acked_by, op->acked_room, sizeof(*op->acked_by));
    }
    op->acked_by[op_write(op)->acked_count++] = (uint16_t)number;
}

/* Count the non-owners that have taken a copy for one of the list's owners. */
static uint32_t
standins_with(const struct op *op, const struct ring_list *list)
{
    uint32_t count = 0, i;

    for (i = 0; i < op_write(op)->standin_count; i++) {
        const struct standin *standin = &op_write(op)->standins[i];

        if (standin->has_taken && ring_list_owns(list, standin->target) &&
            !ring_list_owns(list, standin->number))
            count++;
    }
    return count;
}

enum copies
replicate_count(const struct coord *coord, const struct op *op)
{
    const struct ring_map *map = replica_map(coord->replica);
    struct quorum quorum = op_write(op)->quorum;
    enum copies copies = COPIES_ENOUGH;
    uint32_t i, k;

    if (op_write(op)->conflict == CONFLICT_BEATEN) return COPIES_TOO_FEW;
    for (i = 0; i < op->touched_count; i++) {
        const struct ring_list *list;
        uint32_t have = op->basis == BASIS_STAND_IN ? 1 : 0, owners = 0;

        if (!is_sent(&op->touched[i])) continue;
        list = ring_map_list(map, op->touched[i].slot);
        for (k = 0; k < list->count; k++) {
            if (list->owners[k] == coord->replica->self ||
                has_acked(op, list->owners[k])) {
                have++;
                owners |= 1u << k;
            }
        }
        /* Stand-ins do not check tenures. A version of a full tenure that W
         * owners have not accepted may be out of tenure, and lose later. */
        if (op->touched[i].is_unfenced || op->touched[i].is_counter ||
            have >= replica_w(coord->replica, list)) {
            have += standins_with(op, list);
        }
        if (have < replica_cut(quorum.w, list)) return COPIES_TOO_FEW;
        if (LIKELY(quorum.scope <= SCOPE_ALL)) continue;
        if (quorum.scope == SCOPE_LOCAL) {
            if (!scope_has_local(coord, list, quorum.w, owners))
                copies = COPIES_REMOTE;
        } else if (replica_each_lacking(coord->replica, list, quorum.w,
                                        owners) != 0) {
            return COPIES_TOO_FEW;
        }
    }
    return copies;
}

/* Return the largest W of the op's slots. */
static uint32_t
most_needed(const struct coord *coord, const struct op *op)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t most = 0, i;

    for (i = 0; i < op->touched_count; i++) {
        uint32_t w;

        if (!is_sent(&op->touched[i])) continue;
        w = replica_cut(op_write(op)->quorum.w,
                        ring_map_list(map, op->touched[i].slot));
        if (w > most) most = w;
    }
    return most;
}

/* ---- the first send ---- */

static bool
is_asked(const struct op *op, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < op_write(op)->standin_count; i++) {
        if (op_write(op)->standins[i].number == number) return true;
    }
    return false;
}

/* Choose an unused stand-in of the first changed slot that the target owns. */
static uint32_t
choose(const struct coord *coord, const struct op *op, uint32_t target)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint16_t numbers[STANDINS_MAX];
    uint32_t count, i, at = 0;

    while (at < op->touched_count &&
           !(op->touched[at].is_changed &&
             coord_wants_slot(coord, op->touched[at].slot, target)))
        at++;
    if (at == op->touched_count ||
        op_write(op)->standin_count == RING_OWNERS_MAX)
        return RING_NOBODY;
    count = ring_map_standins(map, op->touched[at].slot, numbers, STANDINS_MAX);
    for (i = 0; i < count; i++) {
        if (quorum_is_standin_fit(coord, numbers[i]) &&
            !is_asked(op, numbers[i]))
            return numbers[i];
    }
    return RING_NOBODY;
}

static bool
needs_base(const struct op *op)
{
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        if (op->touched[i].needs_base) return true;
    }
    return false;
}

/* Send the target's records to a stand-in. Return false if there is none, or
 * the write is strict or applies only to an owner's copy. */
static bool
send_to_standin(struct coord *coord, struct op *op, uint32_t target)
{
    struct frame frame = {.type = FRAME_COPY};
    uint32_t number = op_write(op)->quorum.mode == MODE_STRICT || needs_base(op)
                          ? RING_NOBODY
                          : choose(coord, op, target);
    struct link *link;
    size_t place;

    if (number == RING_NOBODY) return false;
    link = coord_link_to(coord, number);
    if (link == NULL || link_unsent(link) > LINK_OUT_SOFT) return false;
    op_write(op)->standins[op_write(op)->standin_count++] = (struct standin){
        .number = (uint16_t)number, .target = (uint16_t)target};
    coord_link_push(link, op)->target = (uint16_t)target;
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_u8(&link->out, op->basis != BASIS_FULL_TENURE
                                ? COPY_HINT | COPY_SHORT
                                : COPY_HINT);
    wire_put_u16(&link->out, (uint16_t)target);
    put_records(coord, op, target, 0, &link->out);
    link_end(link, place, true, coord_now(coord));
    stat_add(&coord->stats.copies_sent);
    stat_add(&coord->stats.hints_sent);
    coord->effects.wake(coord->effects.self, link);
    return true;
}

/* The asking peer gets its copy over the link of its request, just before the
 * reply. */
static struct link *
link_to(const struct coord *coord, const struct op *op, uint32_t number)
{
    struct link *link = op->asker.link;

    if (link != NULL && link->state == LINK_OPEN && !op->asker.is_loading &&
        coord_link_of(link)->number == number) {
        return link;
    }
    if (!(replica_health(coord->replica, number) & PEER_REACHABLE)) return NULL;
    return coord_link_to(coord, number);
}

/* Only for the first send: a later one may name a renewed tenure. */
static uint8_t
held_flag(const struct op *op)
{
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        if (!op->touched[i].is_held) return COPY_PLAIN;
    }
    return COPY_HELD;
}

/* Return false if the copy could not be sent to the member itself. */
static bool
send_copy(struct coord *coord, struct op *op, uint32_t number)
{
    struct link *link = link_to(coord, op, number);
    struct frame frame = {.type = FRAME_COPY};
    uint32_t guards = 0;
    size_t place;

    if (link == NULL || link_unsent(link) > COPIES_UNSENT_MOST ||
        coord_link_of(link)->full_until_ms > coord_now(coord)) {
        if (!send_to_standin(coord, op, number))
            replicate_mark_dirty(coord, op, number);
        return false;
    }
    (void)coord_link_push(link, op);
    place = link_begin(link, &frame, coord_wall(coord));
    if (UNLIKELY(coord->exec.guards.used > 0))
        guards = write_groups_put_guards(coord, number, NULL);
    wire_put_u8(&link->out, (uint8_t)(plain_flags(op) | held_flag(op) |
                                      (guards > 0 ? COPY_GUARDED : 0)));
    put_records(coord, op, number, guards, &link->out);
    link_end(link, place, true, coord_now(coord));
    stat_add(&coord->stats.copies_sent);
    coord->effects.wake(coord->effects.self, link);
    return true;
}

/* The asking peer may answer its client as soon as it has accepted its copy,
 * which is the second. */
static void
tell_executed(struct coord *coord, struct op *op)
{
    struct link *link = op->asker.link;

    op_write(op)->is_told = true;
    op->told = link;
    replies_send(coord, link, op->asker.request_id, REPLY_EXECUTED,
                 buf_bytes(&op->reply), op->spent);
}

static bool
asker_owns_all(const struct coord *coord, const struct op *op)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t number, i;

    if (op->asker.link == NULL || op->asker.link->state != LINK_OPEN ||
        op->asker.is_loading) {
        return false;
    }
    if (replies_may_be_held(coord))
        return false; /* other frames could intervene */
    number = coord_link_of(op->asker.link)->number;
    for (i = 0; i < op->touched_count; i++) {
        if (is_sent(&op->touched[i]) &&
            !ring_list_owns(ring_map_list(map, op->touched[i].slot), number)) {
            return false;
        }
    }
    return true;
}

/* Return true if this node and the asking peer make two copies in the scope. */
static bool
asker_is_in_scope(const struct coord *coord, const struct op *op)
{
    enum quorum_scope scope = (enum quorum_scope)op_write(op)->quorum.scope;

    return LIKELY(scope <= SCOPE_ALL) ||
           (scope == SCOPE_LOCAL &&
            scope_is_local(coord, coord_link_of(op->asker.link)->number));
}

static struct outcome
send_to_owners(struct coord *coord, struct op *op)
{
    uint16_t numbers[RING_NUMBERS];
    uint32_t count = replicate_targets(coord, op, numbers, ARRAY_LEN(numbers)),
             i;
    uint32_t needed = most_needed(coord, op);
    bool is_combined = needed <= 2 && op->outbox.used == 0 &&
                       asker_owns_all(coord, op) &&
                       asker_is_in_scope(coord, op);

    for (i = 0; i < count; i++) {
        if (!send_copy(coord, op, numbers[i]) && is_combined &&
            numbers[i] == coord_link_of(op->asker.link)->number) {
            is_combined = false; /* the asker cannot count itself */
        }
    }
    if (needed <= 1 && replicate_count(coord, op) == COPIES_ENOUGH)
        return outcome_of(op, OUTCOME_DONE);
    if (is_combined) {
        tell_executed(coord, op);
    } else if (op->out == 0) {
        op_set_timer(coord, op, RETRY_MS);
    }
    return outcome_none();
}

/* This node is the first of W stand-ins. */
static struct outcome
send_to_standins(struct coord *coord, struct op *op)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), op->touched[0].slot);
    const struct op_write *write = op_write(op);
    uint32_t i;

    for (i = 0; i < list->count; i++) {
        if (write->standin_count + 1 < replica_cut(write->quorum.w, list))
            (void)send_to_standin(coord, op, list->owners[i]);
    }
    if (replicate_count(coord, op) != COPIES_TOO_FEW)
        return outcome_of(op, OUTCOME_DONE);
    if (op->out == 0) op_set_timer(coord, op, RETRY_MS);
    return outcome_none();
}

struct outcome
replicate_write(struct coord *coord, struct op *op, enum write_basis basis)
{
    uint32_t more_ms = replies_more_ms(coord, coord->exec.records.used);
    struct op_write *write;

    if (more_ms > 0) op_extend_now(coord, op, more_ms);
    op_set_step(coord, op, STEP_COPIES);
    op_mark(op, OP_HAS_RUN);
    op->basis = (uint8_t)basis;
    op->run++;
    write = op_write(op);
    write->acked_count = write->standin_count = 0;
    write->conflict = CONFLICT_NONE;
    write->quorum = coord->exec.quorum;
    write->is_told = write->is_followed = false;
    return basis == BASIS_STAND_IN ? send_to_standins(coord, op)
                                   : send_to_owners(coord, op);
}

/* ---- sending again, and repairs ---- */

bool
replicate_is_current(struct coord *coord, const struct touched *touched,
                     const struct record *record)
{
    struct store_key key;
    struct stamp newest;

    if (touched->is_counter) return true;
    key = store_key(coord->store, record->db, record->key);
    newest = store_newest(coord->store, &key);
    if (replica_is_out(coord->replica, touched->slot, touched->newest,
                       touched->tenure)) {
        return false;
    }
    if (newest.bits == touched->newest.bits) return true;
    return newest.bits > touched->newest.bits &&
           stamp_node(newest) == coord->replica->self &&
           replica_is_sole_since(coord->replica, touched->slot,
                                 touched->tenure);
}

/* Return false if another node has been the primary since the read, so that the
 * value may have changed. */
static bool
put_witness(struct coord *coord, const struct touched *touched, struct buf *out)
{
    struct touched now = *touched;

    if (!coord_holds_tenure(coord, touched->slot) ||
        !replica_is_sole_since(coord->replica, touched->slot, touched->tenure))
        return false;
    now.tenure = coord->replica->slots[touched->slot].promised;
    put_nothing(coord, out, &now);
    return true;
}

/* Return true if this node wrote the record on top of `touched`, in the same
 * tenure. A primary that adopts the record then adopts both writes. */
static bool
is_successor(const struct coord *coord, const struct touched *touched,
             const struct record *record)
{
    const struct replica *replica = coord->replica;

    return record->stamp.bits > touched->newest.bits &&
           stamp_node(record->stamp) == replica->self &&
           replica_tenure_of(replica, touched->slot, record->stamp).bits ==
               touched->tenure.bits &&
           !replica_is_out(replica, touched->slot, record->stamp,
                           touched->tenure);
}

/* Return true if nothing is left of the write. An evicted key leaves no trace,
 * so the tombstone that it replaced can come back from another owner. */
static bool
is_gone(struct coord *coord, const struct touched *touched)
{
    struct record here;

    return !store_head_of(coord->store, touched->slot, touched->hash,
                          coord_wall(coord), &here) ||
           (here.kind == RECORD_TOMBSTONE &&
            here.stamp.bits < touched->newest.bits);
}

/* Return true if the write counts as evicted, and fill in `removal`. */
static bool
is_evicted(struct coord *coord, const struct touched *touched,
           struct record *removal)
{
    if (store_evicted(coord->store, touched->slot).bits <
            touched->newest.bits ||
        atomic_load(&coord->env->shared->lacks_collections) ||
        !is_gone(coord, touched))
        return false;
    record_begin(removal, RECORD_EVICTED, 0, bytes_of(NULL, 0),
                 touched->newest);
    removal->before = touched->hash;
    removal->slot = touched->slot;
    return true;
}

bool
replicate_is_removed(struct coord *coord, const struct touched *touched,
                     struct record *removal)
{
    struct stamp floor = store_floor(coord->store, touched->slot, touched->db);

    if (!coord_holds_tenure(coord, touched->slot) ||
        !replica_is_sole_since(coord->replica, touched->slot, touched->tenure))
        return false;
    if (floor.bits < touched->newest.bits)
        return is_evicted(coord, touched, removal);
    record_begin(removal, RECORD_FLOOR, touched->db, bytes_of(NULL, 0), floor);
    removal->slot = touched->slot;
    return is_gone(coord, touched);
}

/* A resent write needs only its own version there, and not the later ones. */
static void
withhold(struct coord *coord, const struct touched *touched, enum copy_flag how,
         struct record *record)
{
    uncommitted_withhold(coord->replica, touched->slot, touched->hash,
                         coord_wall(coord), record);
    if (record->kind == RECORD_REFERENCE && how == COPY_PLAIN)
        record->stamp = touched->newest;
}

/* Append the key as it is now. See replicate_send_current() for false. Its slot
 * is locked. */
static bool
put_now(struct coord *coord, const struct touched *touched, enum copy_flag how,
        bool is_closed, struct buf *out)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), touched->slot);
    struct stamp tenure = touched->tenure;
    struct record record;
    struct store_key key;
    bool is_fine;

    if (touched->is_witness) return put_witness(coord, touched, out);
    is_fine =
        store_record_of(coord->store, touched->slot, touched->hash,
                        coord_wall(coord), &record) &&
        (how == COPY_REPAIR || replicate_is_current(coord, touched, &record) ||
         (how == COPY_ADOPT && is_successor(coord, touched, &record)));
    if (is_fine) {
        if (how == COPY_REPAIR) {
            tenure =
                replica_tenure_of(coord->replica, touched->slot, record.stamp);
            replicate_prefer_header(&record);
        } else if (coord_holds_tenure(coord, touched->slot)) {
            /* it may have been renewed for another owner list */
            tenure = coord->replica->slots[touched->slot].promised;
        }
        key = store_key(coord->store, record.db, record.key);
        /* the copy also shows later writes */
        if (store_newest(coord->store, &key).bits != touched->newest.bits)
            replica_note_shown(coord->replica, touched->slot);
        if (!is_closed) withhold(coord, touched, how, &record);
    } else if (how == COPY_PLAIN &&
               replicate_is_removed(coord, touched, &record)) {
        tenure = coord->replica->slots[touched->slot].promised;
        is_fine = true;
    } else if (how == COPY_ADOPT) {
        is_fine = coord->replica->slots[touched->slot].is_settled &&
                  is_evicted(coord, touched, &record);
    }
    if (is_fine) {
        wire_put_u32(out, list->hash);
        wire_put_u64(out, tenure.bits);
        record_write(out, &record);
    }
    return is_fine;
}

/* Put into coord->scratch the keys as they are at one instant. Return their
 * number, or 0 if they cannot be sent. */
static uint32_t
put_all_now(struct coord *coord, uint32_t number, const struct touched *touched,
            uint32_t count, enum copy_flag how)
{
    uint32_t records = 0, i;
    bool is_closed, is_fine;

    for (i = 0; i < count; i++)
        cmd_slots_add(coord->env, touched[i].slot);
    cmd_slots_lock(coord->env);
    is_closed = write_groups_are_closed(coord, touched, count);
    /* a grouped key may yet be dropped here: see replica/deposed.h */
    is_fine = how != COPY_ADOPT || !write_groups_has_key(coord, touched);
    coord->scratch.used = 0;
    for (i = 0; i < count && is_fine; i++) {
        if (!is_sent(&touched[i]) ||
            !coord_wants_slot(coord, touched[i].slot, number) ||
            (how == COPY_REPAIR && !touched[i].is_changed)) {
            continue;
        }
        is_fine = put_now(coord, &touched[i], how, is_closed, &coord->scratch);
        records++;
    }
    cmd_slots_unlock(coord->env);
    return is_fine ? records : 0;
}

bool
replicate_send_current(struct coord *coord, struct op *op, uint32_t number,
                       const struct touched *touched, uint32_t count,
                       enum copy_flag how)
{
    struct link *link = coord_link_to(coord, number);
    struct frame frame = {.type = FRAME_COPY};
    uint32_t records;
    size_t place;

    if (link == NULL || link_unsent(link) > COPIES_UNSENT_MOST) return false;
    records = put_all_now(coord, number, touched, count, how);
    if (records == 0) return false;
    (void)coord_link_push(link, op);
    place = link_begin(link, &frame, coord_wall(coord));
    wire_put_u8(&link->out, how != COPY_PLAIN ? (uint8_t)how : plain_flags(op));
    wire_put_varint(&link->out, records);
    wire_put_raw(&link->out, buf_bytes(&coord->scratch));
    link_end(link, place, true, coord_now(coord));
    stat_add(&coord->stats.copies_sent);
    coord->effects.wake(coord->effects.self, link);
    return true;
}

void
replicate_prefer_header(struct record *record)
{
    if (record->source != NULL && collection_count(record->source) > 0)
        record->is_header = true;
}
