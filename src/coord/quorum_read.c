/*
 * Both sides of VERSIONS: asking, answering, and judging the answer.
 */
#include "coord/quorum_read.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/hedge.h"
#include "coord/noop_writes.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/primary_reads.h"
#include "coord/quorum.h"
#include "coord/replicate.h"
#include "coord/route.h"
#include "coord/scope.h"
#include "coord/state.h"
#include "repair/range.h"
#include "replica/contested.h"
#include "replica/evict.h"
#include "replica/merge.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "types/overlay.h"

enum version_answer {
    VERSION_SAME = 0,
    VERSION_OLDER = 1,
    VERSION_NEWER = 2,
    VERSION_UNSETTLED = 3,
    VERSION_EVICTED = 4,
    VERSION_FLOORED = 5,
    VERSION_AT_PRIMARY = 6,
};

enum { VERSION_BYTES_LEAST = 25 };

/* ---- asking ---- */

/* A returning node counts as slow: it is busy, and may not be settled. */
static uint32_t
late_ms(const struct coord *coord, uint32_t number, const struct link *link)
{
    if (replica_health(coord->replica, number) & PEER_RETURNING)
        return UINT32_MAX / 4;
    return hedge_late_ms(coord, &coord_link_of(link)->versions);
}

static const struct ring_list *
list_of(const struct coord *coord, const struct op *op)
{
    return ring_map_list(replica_map(coord->replica), op->touched[0].slot);
}

/* Choose an owner of all the keys among `among` that has not been asked: the
 * first, unless another is much quicker. */
static struct link *
next_among(const struct coord *coord, struct op *op, uint32_t among)
{
    const struct ring_list *list = list_of(coord, op);
    struct link *best = NULL;
    uint32_t best_ms = UINT32_MAX, at = 0, i;

    for (i = 0; i < list->count; i++) {
        struct link *link;
        uint32_t ms;

        if (list->owners[i] == coord->replica->self ||
            ((op_read(op)->tried | ~among) >> i & 1) ||
            !(replica_health(coord->replica, list->owners[i]) &
              PEER_REACHABLE) ||
            (op->touched_count > 1 &&
             !op_is_owned_by(coord, op, list->owners[i]))) {
            continue;
        }
        link = coord_link_to(coord, list->owners[i]);
        if (link == NULL) continue;
        ms = late_ms(coord, list->owners[i], link);
        if (best != NULL && 2 * ms >= best_ms) continue;
        best = link;
        best_ms = ms;
        at = i;
        if (ms <= HEDGE_LEAST_MS) break; /* none is quicker */
    }
    if (best != NULL) op_read(op)->tried |= 1u << at;
    return best;
}

/* With scope each, return the owners of the data centres that lack answers.
 * `expected` are counted as if they had given one. */
static uint32_t
lacking_owners(const struct coord *coord, const struct op *op,
               uint32_t expected)
{
    const struct op_read *read = op_read(op);

    if (LIKELY(read->quorum.scope != SCOPE_EACH)) return 0;
    return replica_each_lacking(coord->replica, list_of(coord, op),
                                read->quorum.r, read->confirmed | expected);
}

/* The same, apart from the data centres whose answers are on their way. */
static uint32_t
unasked_owners(const struct coord *coord, const struct op *op)
{
    uint32_t asked = 0, i;

    if (LIKELY(op_read(op)->quorum.scope != SCOPE_EACH)) return 0;
    for (i = 0; i < op->asked_count; i++)
        asked |=
            scope_bit(list_of(coord, op), coord_link_of(op->asked[i])->number);
    return lacking_owners(coord, op, asked);
}

static struct link *
next_owner(const struct coord *coord, struct op *op)
{
    uint32_t lacking = unasked_owners(coord, op);
    struct link *link = NULL;

    if (lacking != 0) return next_among(coord, op, lacking);
    if (op_read(op)->quorum.scope == SCOPE_LOCAL)
        link = next_among(
            coord, op, scope_select(coord, list_of(coord, op), scope_is_local));
    return link != NULL ? link : next_among(coord, op, UINT32_MAX);
}

static bool
is_contested(const struct coord *coord, const struct op *op)
{
    bool is = false;
    uint32_t i;

    for (i = 0; i < op->touched_count && !is; i++) {
        const struct touched *touched = &op->touched[i];

        store_lock(coord->store, touched->slot);
        is = contested_is(coord->replica, touched->slot, touched->newest,
                          coord_wall(coord));
        store_unlock(coord->store, touched->slot);
    }
    return is;
}

/* Count an owner's confirmation. Return true if the read has its quorum. */
static bool
confirm(const struct coord *coord, struct op *op, uint32_t number)
{
    struct op_read *read = op_read(op);

    if (contested_may_be(coord->replica, coord_wall(coord)) &&
        read->quorum.mode == MODE_STRICT && is_contested(coord, op))
        read->acks_needed = (uint32_t)max_u64(read->acks_needed,
                                              list_of(coord, op)->count - 1u);
    if (UNLIKELY(read->quorum.scope == SCOPE_EACH))
        read->confirmed |= (uint8_t)scope_bit(list_of(coord, op), number);
    return ++read->acks >= read->acks_needed &&
           lacking_owners(coord, op, 0) == 0;
}

static void
send_versions(struct coord *coord, const struct op *op, struct link *link)
{
    struct frame frame = {.type = FRAME_VERSIONS, .request_id = op->id};
    size_t place = link_begin(link, &frame, coord_wall(coord));
    uint32_t i;

    wire_put_varint(&link->out, op->touched_count);
    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];
        struct stamp newest = touched->newest;

        if (touched->version == 0) {
            store_lock(coord->store, touched->slot);
            newest = replica_evicted(coord->replica, touched->slot);
            store_unlock(coord->store, touched->slot);
        }
        wire_put_varint(&link->out, touched->slot);
        wire_put_u64(&link->out, touched->hash);
        wire_put_u64(&link->out, touched->version);
        wire_put_u64(&link->out, newest.bits);
    }
    link_end(link, place, true, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

static void
ask(struct coord *coord, struct op *op, struct link *link)
{
    op->asked[op->asked_count++] = link;
    send_versions(coord, op, link);
    hedge_asked(coord, &op_read(op)->hedge, &coord_link_of(link)->versions);
}

/* No owner is left to ask. Start over, unless too few survive. */
static struct outcome
ask_later(struct coord *coord, struct op *op)
{
    const struct ring_list *list = list_of(coord, op);

    if (quorum_survivors(coord, list->owners, list->count) <=
            op_read(op)->acks_needed ||
        lacking_owners(coord, op,
                       scope_select(coord, list, quorum_is_survivor)) != 0)
        return outcome_of(op, OUTCOME_FAILED);
    return outcome_wait(op, RETRY_MS);
}

struct outcome
quorum_read_ask(struct coord *coord, struct op *op)
{
    const struct op_read *read = op_read(op);

    while (read->acks + op->asked_count < read->acks_needed ||
           unasked_owners(coord, op) != 0) {
        struct link *link = next_owner(coord, op);

        if (link == NULL) return ask_later(coord, op);
        ask(coord, op, link);
    }
    return outcome_none();
}

static void
reset_answers(const struct coord *coord, struct op *op, uint32_t acks_needed,
              struct quorum quorum)
{
    op->run++;
    *op_read(op) = (struct op_read){
        .hedge = hedge_none(), .acks_needed = acks_needed, .quorum = quorum};
    if (UNLIKELY(quorum.scope == SCOPE_EACH))
        op_read(op)->confirmed =
            (uint8_t)scope_bit(list_of(coord, op), coord->replica->self);
}

struct outcome
quorum_read_begin(struct coord *coord, struct op *op, uint32_t r)
{
    op_set_step(coord, op, STEP_VERSIONS);
    reset_answers(coord, op, r - 1, coord->exec.quorum);
    return quorum_read_ask(coord, op);
}

bool
quorum_read_hedge(struct coord *coord, struct op *op)
{
    struct link *link = next_owner(coord, op);

    if (link == NULL) return false;
    op_read(op)->hedge.extra = (uint16_t)coord_link_of(link)->number;
    ask(coord, op, link);
    return true;
}

/* ---- answering ---- */

/* A differing record is sent if it is newer or small, or if each side may have
 * something that the other lacks. */
static bool
is_worth_sending(const struct coord *coord, const struct store_key *key,
                 const struct record *record, struct stamp newest,
                 struct stamp asked)
{
    if (record_is_collection(record)) {
        return newest.bits > asked.bits ||
               (record->source != NULL && overlay_version(record->source) != 0);
    }
    return store_keeps_siblings(coord->store, key) ||
           newest.bits > asked.bits || record->kind == RECORD_TOMBSTONE ||
           record_is_counter(record) || record->value.size <= 64;
}

static bool
is_floored(const struct coord *coord, uint32_t slot, struct stamp newest)
{
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++) {
        if (store_floor(coord->store, slot, db).bits >= newest.bits)
            return true;
    }
    return false;
}

/* Return true if the slot's floors must follow. */
static bool
answer_one(struct coord *coord, struct link *link, uint32_t slot, uint64_t hash,
           uint64_t version, struct stamp newest)
{
    struct buf *out = &link->out;
    const struct ring_map *map = replica_map(coord->replica);
    struct record record;

    if (map == NULL || !replica_is_settled(coord->replica, slot) ||
        !ring_list_owns(ring_map_list(map, slot), coord->replica->self) ||
        (contested_may_be(coord->replica, coord_wall(coord)) && version != 0 &&
         atomic_load(&coord->replica->is_strict) &&
         contested_is(coord->replica, slot, newest, coord_wall(coord)))) {
        wire_put_u8(out, VERSION_UNSETTLED);
        return false;
    }
    if (LIKELY(store_read_version(coord->store, slot, hash) == version)) {
        wire_put_u8(out, VERSION_SAME);
        return false;
    }
    if (!store_head_of(coord->store, slot, hash, coord_wall(coord), &record)) {
        uint64_t evicted = replica_evicted(coord->replica, slot).bits;
        bool has_floor =
            newest.bits > evicted && is_floored(coord, slot, newest);

        wire_put_u8(out, newest.bits <= evicted ? VERSION_EVICTED
                         : has_floor            ? VERSION_FLOORED
                                                : VERSION_OLDER);
        return has_floor;
    }
    if (version == 0 && record.kind != RECORD_TOMBSTONE &&
        replica_drop_evicted(coord->replica, slot, hash, newest, newest,
                             coord_wall(coord))) {
        wire_put_u8(out, VERSION_SAME);
        return false;
    }
    {
        struct store_key key = store_key(coord->store, record.db, record.key);

        if (primary_reads_forbid(coord, slot, coord_link_of(link)->number)) {
            wire_put_u8(out, VERSION_AT_PRIMARY);
            return false;
        }
        if (record.lacks_value) { /* the disk may have lost it */
            if (!store_record_of(coord->store, slot, hash, coord_wall(coord),
                                 &record)) {
                wire_put_u8(out, VERSION_UNSETTLED);
                return false;
            }
            key = store_key(coord->store, record.db, record.key);
        }
        if (is_worth_sending(coord, &key, &record,
                             store_newest(coord->store, &key), newest)) {
            replica_note_shown(coord->replica, slot);
            wire_put_u8(out, VERSION_NEWER);
            wire_put_u64(
                out,
                replica_tenure_of(coord->replica, slot, record.stamp).bits);
            replicate_prefer_header(&record);
            uncommitted_withhold(coord->replica, slot, hash, coord_wall(coord),
                                 &record);
            record_write(out, &record);
        } else {
            wire_put_u8(out, VERSION_OLDER);
        }
    }
    return false;
}

void
quorum_read_serve(struct coord *coord, struct link *link,
                  const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t count = wire_varint(&reader), i;
    struct frame answer = {.type = FRAME_VERSIONS_ANSWER,
                           .request_id = frame->request_id};
    size_t place;

    if (count == 0 || count > frame->payload.size / VERSION_BYTES_LEAST + 1) {
        link_break(link, "malformed query frame");
        return;
    }
    place = link_begin(link, &answer, coord_wall(coord));
    wire_put_varint(&link->out, count);
    for (i = 0; i < count; i++) {
        uint64_t slot = wire_varint(&reader), hash = wire_u64(&reader);
        uint64_t version = wire_u64(&reader);
        struct stamp newest = {wire_u64(&reader)};
        bool has_floor;

        if (reader.is_bad || slot >= coord->replica->slot_count) break;
        store_lock(coord->store, (uint32_t)slot);
        has_floor =
            answer_one(coord, link, (uint32_t)slot, hash, version, newest);
        store_unlock(coord->store, (uint32_t)slot);
        if (has_floor)
            range_put_floors(coord->replica, (uint32_t)slot, &link->out);
    }
    link_end(link, place, false, coord_now(coord));
    if (i < count) link_break(link, "malformed query frame");
    coord->effects.wake(coord->effects.self, link);
}

/* ---- judging the answer ---- */

struct answers {
    uint32_t from;
    bool has_newer, has_unsettled;
    bool has_collection; /* one of the keys is a collection, or is withheld */
    bool is_pending;     /* and must be fetched first */
    uint32_t older;
};

/* Return true if this node has been the primary since the read. */
static bool
is_primary_since(const struct slot_state *state, const struct touched *touched)
{
    return touched->tenure.bits != 0 && state->tenure == TENURE_HELD &&
           state->promised.bits == touched->tenure.bits;
}

/* Return true if, in addition, `stamp` is a local write and nothing was merged
 * since the read, so the read missed no other node's write. Both checks are
 * needed: the node may not know that it was deposed, and a counter's stamp is
 * that of its newest share. */
static bool
was_primary(const struct coord *coord, const struct slot_state *state,
            const struct touched *touched, struct stamp stamp)
{
    return is_primary_since(state, touched) &&
           state->merged == touched->merged &&
           stamp_node(stamp) == coord->replica->self;
}

/* Return true if only this node has changed the slot since a pipelined write
 * ran. Unlike was_primary(), this allows for eviction, expiry and a renewed
 * tenure, because the write may be unable to run again. The slot is locked. */
static bool
is_undisturbed(const struct coord *coord, const struct op *op)
{
    const struct touched *touched = op->touched;
    const struct slot_state *state = &coord->replica->slots[touched->slot];

    return op->is_pipelined && state->is_settled &&
           state->merged == touched->merged &&
           replica_is_sole_since(coord->replica, touched->slot,
                                 touched->tenure);
}

/* Return true if the record is a later write of this node that it may have
 * evicted since. Merging it would bring the key back, and make the slot's other
 * pipelined writes fail. The slot is locked. */
static bool
is_evicted_successor(const struct coord *coord, const struct op *op,
                     const struct record *record)
{
    return is_undisturbed(coord, op) && !record_is_counter(record) &&
           record->kind != RECORD_REFERENCE &&
           stamp_node(record->stamp) == coord->replica->self &&
           record->stamp.bits > op->touched->newest.bits &&
           record->stamp.bits > op->touched->tenure.bits &&
           record->stamp.bits <=
               store_evicted(coord->store, op->touched->slot).bits;
}

/* Return true if the record is plainly older than what a pipelined write read.
 * Merging it could only count as a change to the slot. The slot is locked. */
static bool
is_predecessor(const struct coord *coord, const struct op *op,
               const struct store_key *key, const struct record *record)
{
    const struct touched *touched = op->touched;

    if (!is_undisturbed(coord, op) || record_is_counter(record) ||
        record_is_collection(record) || record->kind == RECORD_REFERENCE ||
        store_keeps_siblings(coord->store, key) ||
        record->stamp.bits >= touched->newest.bits ||
        (record->has_expiry && record->expire_stamp.bits != record->stamp.bits))
        return false;
    return stamp_node(record->stamp) == coord->replica->self ||
           (record->kind == RECORD_VALUE &&
            record->stamp.bits < touched->tenure.bits);
}

static bool
is_newer_than_here(struct coord *coord, const struct store_key *key,
                   const struct record *record)
{
    uint64_t newest = record->stamp.bits;

    if (record_is_counter(record) || store_keeps_siblings(coord->store, key))
        return true; /* each side may have what the other lacks */
    if (record->has_expiry) newest = max_u64(newest, record->expire_stamp.bits);
    return newest > store_newest(coord->store, key).bits;
}

/*
 * Merge the other owner's record, and set *what to its meaning for the read:
 *   NEWER   it changed the key, or the key has been written since: read again
 *   OLDER   what was read still wins, or is of this node's tenure while the
 *           record is not: repair the other owner
 *   SAME    it is a later write of this node, which was the primary throughout,
 *           or the tombstone of a key that a pipelined write found absent
 * Return false if it is malformed.
 */
static bool
merge_newer(struct coord *coord, const struct op *op, struct answers *answers,
            struct wire_reader *reader, const struct touched *touched,
            uint8_t *what)
{
    const struct origin origin = {.from = answers->from,
                                  .tenure = {wire_u64(reader)}};
    enum store_outcome outcome;
    struct record record;
    struct store_key key;
    uint64_t before, after;
    bool is_own, is_before;

    if (!record_read(reader, &record) || !record_is_of_key(&record))
        return false;
    key = store_key(coord->store, record.db, record.key);
    store_lock(coord->store, key.slot);
    if (is_predecessor(coord, op, &key, &record)) *what = VERSION_OLDER;
    if (is_evicted_successor(coord, op, &record)) *what = VERSION_SAME;
    if (*what != VERSION_NEWER) {
        store_unlock(coord->store, key.slot);
        return true;
    }
    if (replica_is_disk_full(coord->replica)) { /* it can't be merged */
        if (!is_newer_than_here(coord, &key, &record)) *what = VERSION_OLDER;
        store_unlock(coord->store, key.slot);
        return true;
    }
    before = store_version(coord->store, &key);
    coord->replica->slots[key.slot].brought++;
    outcome = replica_merge_from(coord->replica, &origin, &key, &record,
                                 coord_wall(coord), NULL);
    after = store_version(coord->store, &key);
    is_own = was_primary(coord, &coord->replica->slots[key.slot], touched,
                         record.stamp) ||
             (stamp_node(record.stamp) == coord->replica->self &&
              is_undisturbed(coord, op));
    is_before = is_primary_since(&coord->replica->slots[key.slot], touched) &&
                record.stamp.bits < touched->tenure.bits;
    store_unlock(coord->store, key.slot);
    answers->has_collection |=
        record_is_collection(&record) || record.kind == RECORD_REFERENCE;
    if (outcome == STORE_PENDING) {
        answers->is_pending = true;
    } else if (after == before && (after == touched->version || is_before)) {
        *what = VERSION_OLDER;
    } else if ((after == before && is_own) ||
               (op->is_pipelined && touched->version == 0 &&
                record.kind == RECORD_TOMBSTONE && outcome != STORE_FULL)) {
        *what = VERSION_SAME;
    }
    return true;
}

/* Return true if the key still includes what was read. A repair sends the
 * present record, and a version written out of tenure may have been dropped in
 * the meantime. */
static bool
is_as_read(struct coord *coord, const struct op *op,
           const struct touched *touched, struct answers *answers)
{
    struct slot_state *state = &coord->replica->slots[touched->slot];
    struct record record;
    bool is_same = touched->version == 0, is_own = false;

    store_lock(coord->store, touched->slot);
    if (store_head_of(coord->store, touched->slot, touched->hash,
                      coord_wall(coord), &record)) {
        struct store_key key = store_key(coord->store, record.db, record.key);

        is_same = store_version(coord->store, &key) == touched->version;
        is_own = was_primary(coord, state, touched, record.stamp);
        answers->has_collection |= record_is_collection(&record);
    }
    is_own |= is_undisturbed(coord, op);
    store_unlock(coord->store, touched->slot);
    return is_same || is_own;
}

/* The other owner may have evicted the key. Return NEWER if it is dropped here
 * too. */
static uint8_t
take_evicted(struct coord *coord, const struct touched *touched)
{
    bool is_gone;

    store_lock(coord->store, touched->slot);
    is_gone = replica_drop_evicted(coord->replica, touched->slot, touched->hash,
                                   touched->newest, touched->newest,
                                   coord_wall(coord));
    store_unlock(coord->store, touched->slot);
    return is_gone ? VERSION_NEWER : VERSION_OLDER;
}

/* Return NEWER if the read can move to the primary. */
static uint8_t
take_at_primary(struct coord *coord, const struct op *op, uint32_t slot)
{
    primary_reads_note(coord, slot);
    return !op->is_write && op->asker.hops < HOPS_QUICK &&
                   primary_reads_forbid(coord, slot, coord->replica->self)
               ? VERSION_NEWER
               : VERSION_UNSETTLED;
}

/* Apply floors that may not have arrived here yet. Return false if they are
 * malformed. */
static bool
take_floored(struct coord *coord, const struct touched *touched,
             struct wire_reader *reader, uint8_t *what)
{
    struct record record;
    bool is_there;

    if (!range_take_floors(coord->replica, touched->slot, reader,
                           coord_wall(coord))) {
        return false;
    }
    store_lock(coord->store, touched->slot);
    is_there = store_head_of(coord->store, touched->slot, touched->hash,
                             coord_wall(coord), &record);
    store_unlock(coord->store, touched->slot);
    *what = is_there ? VERSION_OLDER : VERSION_NEWER;
    return true;
}

static bool
read_answers(struct coord *coord, struct op *op, struct bytes payload,
             struct answers *answers)
{
    struct wire_reader reader = wire_reader(payload);
    uint64_t count = wire_varint(&reader);
    uint32_t i;

    if (count != op->touched_count) return false;
    for (i = 0; i < op->touched_count; i++) {
        uint8_t what = wire_u8(&reader);

        if (reader.is_bad) return false;
        if (what == VERSION_NEWER &&
            !merge_newer(coord, op, answers, &reader, &op->touched[i], &what)) {
            return false;
        }
        if (what == VERSION_AT_PRIMARY)
            what = take_at_primary(coord, op, op->touched[i].slot);
        if (what == VERSION_EVICTED)
            what = take_evicted(coord, &op->touched[i]);
        if (what == VERSION_FLOORED &&
            !take_floored(coord, &op->touched[i], &reader, &what)) {
            return false;
        }
        if (what == VERSION_OLDER &&
            !is_as_read(coord, op, &op->touched[i], answers))
            what = VERSION_NEWER;
        if (what > VERSION_UNSETTLED) return false;
        if (what == VERSION_NEWER) answers->has_newer = true;
        if (what == VERSION_NEWER && replica_is_disk_full(coord->replica))
            op_mark(op, OP_READ_ELSEWHERE);
        if (what == VERSION_UNSETTLED) answers->has_unsettled = true;
        /* a lost repair then leaves a dirty mark */
        op->touched[i].is_changed = what == VERSION_OLDER;
        if (what == VERSION_OLDER) answers->older++;
    }
    return wire_is_done(&reader);
}

/* Send everything that the owner lacks as one copy, so that it counts once. */
static bool
repair(struct coord *coord, struct op *op, uint32_t number)
{
    if (!replicate_send_current(coord, op, number, op->touched,
                                op->touched_count, COPY_REPAIR)) {
        return false;
    }
    stat_add(&coord->replica->read_repairs);
    return true;
}

/* The copies of a busy collection rarely match, nor do those of any busy key
 * across data centres. Only its primary can tell that a difference comes from
 * later writes, so the read moves there. */
static struct outcome
read_again(const struct coord *coord, struct op *op,
           const struct answers *answers)
{
    const struct ring_list *list = list_of(coord, op);

    if ((answers->has_collection || op_read(op)->quorum.scope == SCOPE_EACH) &&
        !op->is_write && !op_has(op, OP_READ_AT_PRIMARY) &&
        replica_primary(coord->replica, list) != coord->replica->self) {
        op_mark(op, OP_READ_AT_PRIMARY);
    } else if (answers->is_pending) {
        return outcome_wait(op, RETRY_MS);
    }
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}

struct outcome
quorum_read_answer(struct coord *coord, struct link *link,
                   const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);
    struct answers answers = {.from = coord_link_of(link)->number};
    struct op_read *read;

    if (op == NULL || op->step != STEP_VERSIONS || !op_forget_asked(op, link))
        return outcome_none();
    read = op_read(op);
    hedge_answered(coord, &read->hedge, link, &coord_link_of(link)->versions);
    if (!read_answers(coord, op, frame->payload, &answers)) {
        link_break(link, "malformed answer frame");
        return outcome_none();
    }
    if (answers.has_newer) return read_again(coord, op, &answers);
    if (!answers.has_unsettled && answers.older > 0 &&
        repair(coord, op, coord_link_of(link)->number)) {
        return outcome_none();
    }
    if (!answers.has_unsettled && confirm(coord, op, answers.from))
        return outcome_of(op, OUTCOME_DONE);
    return quorum_read_ask(coord, op);
}

struct outcome
quorum_read_repaired(struct coord *coord, struct op *op, uint32_t number)
{
    uint32_t needed = op_read(op)->acks_needed;

    if (confirm(coord, op, number)) return outcome_of(op, OUTCOME_DONE);
    return op_read(op)->acks_needed > needed ? quorum_read_ask(coord, op)
                                             : outcome_none();
}

void
quorum_read_unrepaired(struct coord *coord, struct op *op, uint32_t number)
{
    op_read(op)->tried &= ~scope_bit(list_of(coord, op), number);
    op_set_timer(coord, op, RETRY_MS); /* a broken link is still listed now */
}

/* ---- running again ---- */

/* The commands that followed a pipelined write must run again after it. */
static void
restart_followers(struct coord *coord, const struct op *first)
{
    const struct asker *asker = &first->asker;
    struct op *op;

    for (op = first->newer; op != NULL; op = op->newer) {
        if (op->step == STEP_VERSIONS && op->asker.client == asker->client &&
            op->asker.link == asker->link && op->asker.parent == NULL &&
            op_has_slot(op, first->touched->slot) &&
            !noop_writes_is_overtaken(coord, op))
            op_wait(coord, op, 0);
    }
}

struct outcome
quorum_read_restart(struct coord *coord, struct outcome outcome)
{
    struct op *op = outcome.op;
    bool may_stand;

    if (!noop_writes_is_overtaken(coord, op)) {
        restart_followers(coord, op);
        return outcome;
    }
    store_lock(coord->store, op->touched->slot);
    may_stand = replica_is_sole_since(coord->replica, op->touched->slot,
                                      op->touched->tenure);
    store_unlock(coord->store, op->touched->slot);
    if (outcome.kind == OUTCOME_RUN_AGAIN || !may_stand ||
        !op_is_owned_by(coord, op, coord->replica->self))
        return outcome_of(op, OUTCOME_FAILED);
    op_renew_id(op);
    op->asked_count = 0;
    reset_answers(coord, op, op_read(op)->acks_needed, op_read(op)->quorum);
    op_set_timer(coord, op, outcome.delay_ms);
    return outcome_none();
}
