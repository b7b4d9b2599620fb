/*
 * Both sides of FETCH: asking, answering, and merging the answer.
 */
#include "coord/fetch.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/state.h"
#include "repair/range.h"
#include "replica/evict.h"
#include "replica/merge.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "store/revocable.h"

enum { FETCH_BYTES_LEAST = 9, LOST_AGAIN_MS = 20 };

static void
note_value_may_exist(struct op *op)
{
    if (op->value_search == VALUE_GONE) op->value_search = VALUE_ASKED;
}

/* ---- asking ---- */

/* With is_open, ask only for keys whose tenure is open: the others may be many
 * and large. */
static void
send_fetch(struct coord *coord, struct op *op, struct link *link, bool is_open)
{
    struct frame frame = {.type = FRAME_FETCH, .request_id = op->id};
    size_t place = link_begin(link, &frame, coord_wall(coord));
    uint32_t i, count = 0;

    for (i = 0; i < op->touched_count; i++)
        count += !is_open || op->touched[i].fetched.bits != 0;
    wire_put_varint(&link->out, count);
    for (i = 0; i < op->touched_count; i++) {
        if (is_open && op->touched[i].fetched.bits == 0) continue;
        wire_put_varint(&link->out, op->touched[i].slot);
        wire_put_u64(&link->out, op->touched[i].hash);
    }
    link_end(link, place, true, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

/* Note the keys' open tenures and list their promisers. Return false if there
 * are too many to ask; the keeper synchronizes with them in any case. */
static bool
promisers(struct coord *coord, struct touched *keys, uint32_t key_count,
          uint16_t *numbers, uint32_t *count)
{
    uint32_t i, k, n;

    *count = 0;
    for (i = 0; i < key_count; i++) {
        struct slot_state state;

        store_lock(coord->store, keys[i].slot);
        state = coord->replica->slots[keys[i].slot];
        store_unlock(coord->store, keys[i].slot);
        keys[i].fetched = STAMP_NEVER;
        if (state.tenure != TENURE_OPEN) continue;
        keys[i].fetched = state.promised;
        for (k = 0; k < state.promiser_count; k++) {
            for (n = 0; n < *count && numbers[n] != state.promisers[k]; n++)
                ;
            if (n < *count) continue;
            if (*count == RING_OWNERS_MAX) return false;
            numbers[(*count)++] = state.promisers[k];
        }
    }
    return true;
}

/* Return false if a promiser cannot be asked. */
static bool
ask_all(struct coord *coord, struct op *op)
{
    uint16_t numbers[RING_OWNERS_MAX];
    uint32_t count, i;

    op->asked_count = 0;
    if (!promisers(coord, op->touched, op->touched_count, numbers, &count))
        return false;
    for (i = 0; i < count; i++) {
        struct link *link = coord_link_to(coord, numbers[i]);

        if (link == NULL) return false;
        op->asked[op->asked_count++] = link;
        send_fetch(coord, op, link, true);
    }
    return count > 0; /* else none is open any more */
}

struct outcome
fetch_open_keys(struct coord *coord, struct op *op)
{
    stat_add(&coord->stats.fetches);
    op->is_fetched = ask_all(coord, op);
    if (!op->is_fetched) {
        coord_wake_keeper(coord);
        return outcome_wait(op, RETRY_MS);
    }
    op_set_step(coord, op, STEP_FETCHING);
    return outcome_none();
}

static void
ask_owner(struct coord *coord, struct op *op, uint32_t number)
{
    struct link *link;
    uint32_t i;

    if (number == coord->replica->self) return;
    if (!coord_link_is_usable(coord, number)) {
        /* it may return with the value */
        if (coord->exec.quorum.mode == MODE_STRICT ||
            !(replica_health(coord->replica, number) & PEER_DOWN)) {
            note_value_may_exist(op);
        }
        return;
    }
    link = coord_link_to(coord, number);
    for (i = 0; i < op->asked_count && op->asked[i] != link; i++)
        ;
    if (i < op->asked_count || i == RING_OWNERS_MAX) return;
    op->asked[op->asked_count++] = link;
    send_fetch(coord, op, link, false);
}

struct outcome
fetch_lost_value(struct coord *coord, struct op *op)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t i, k;

    if (op->value_search != VALUE_NOT_ASKED) { /* pause, then search again */
        op->value_search = VALUE_NOT_ASKED;
        return outcome_wait(op, LOST_AGAIN_MS);
    }
    stat_add(&coord->stats.fetches);
    op->value_search = VALUE_GONE; /* unless an owner says otherwise */
    op->is_fetched = true;
    op->asked_count = 0;
    for (i = 0; i < op->touched_count; i++) {
        const struct ring_list *list = ring_map_list(map, op->touched[i].slot);

        for (k = 0; k < list->count; k++)
            ask_owner(coord, op, list->owners[k]);
    }
    if (op->asked_count == 0) return outcome_wait(op, 0);
    op_set_step(coord, op, STEP_FETCHING);
    return outcome_none();
}

bool
fetch_for_resend(struct coord *coord, struct op *op)
{
    stat_add(&coord->stats.fetches);
    op_renew_id(op);
    op->is_fetched = ask_all(coord, op);
    if (!op->is_fetched) op->asked_count = 0;
    return op->is_fetched;
}

bool
fetch_is_done(const struct op *op, const struct touched *touched,
              struct stamp tenure)
{
    return op->is_fetched && op->asked_count == 0 &&
           touched->fetched.bits == tenure.bits;
}

/* ---- answering ---- */

/* Return true if a later value of the key may have been evicted. The asker is
 * then told that, which removes older values as the tombstone would. */
static bool
is_outdated_tombstone(const struct coord *coord, uint32_t slot,
                      const struct record *record)
{
    return record->kind == RECORD_TOMBSTONE && !record->has_expiry &&
           record->stamp.bits <
               replica_evicted_in_repair(coord->replica, slot).bits &&
           atomic_load(&coord->replica->has_collections) &&
           !store_evicts_volatile(coord->store);
}

/* Append the answer for a key that has no record to give. */
static void
put_absent(struct coord *coord, struct buf *out, uint32_t slot, uint64_t hash)
{
    struct stamp evicted = replica_evicted_in_repair(coord->replica, slot);
    struct record record;

    if (store_head_of(coord->store, slot, hash, coord_wall(coord), &record) &&
        !is_outdated_tombstone(coord, slot, &record)) {
        struct store_key key = store_key(coord->store, record.db, record.key);

        wire_put_u8(out, 3);
        wire_put_u64(out, hash);
        wire_put_u64(out, store_newest(coord->store, &key).bits);
        return;
    }
    wire_put_u8(out, evicted.bits == 0 ? 0 : 2);
    if (evicted.bits == 0) return;
    wire_put_u64(out, hash);
    wire_put_u64(out, evicted.bits);
}

void
fetch_serve(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t count = wire_varint(&reader), i;
    struct frame answer = {.type = FRAME_RECORDS,
                           .request_id = frame->request_id};
    struct record record;
    bool is_held_up;
    size_t place;

    if (count == 0 || count > frame->payload.size / FETCH_BYTES_LEAST + 1) {
        link_break(link, "malformed query frame");
        return;
    }
    is_held_up = coord_link_is_backlogged(link);
    place = link_begin(link, &answer, coord_wall(coord));
    wire_put_varint(&link->out, count);
    for (i = 0; i < count; i++) {
        uint64_t slot = wire_varint(&reader), hash = wire_u64(&reader);

        if (reader.is_bad || slot >= coord->replica->slot_count) break;
        wire_put_varint(&link->out, slot);
        range_put_floors(coord->replica, (uint32_t)slot, &link->out);
        if (is_held_up) { /* to be asked again */
            wire_put_u8(&link->out, 3);
            wire_put_u64(&link->out, hash);
            wire_put_u64(&link->out, UINT64_MAX);
            continue;
        }
        store_lock(coord->store, (uint32_t)slot);
        if (store_record_of(coord->store, (uint32_t)slot, hash,
                            coord_wall(coord), &record) &&
            !record_is_stub(&record) &&
            !is_outdated_tombstone(coord, (uint32_t)slot, &record)) {
            replica_note_shown(coord->replica, (uint32_t)slot);
            wire_put_u8(&link->out, 1);
            wire_put_u64(
                &link->out,
                replica_tenure_of(coord->replica, (uint32_t)slot, record.stamp)
                    .bits);
            uncommitted_withhold(coord->replica, (uint32_t)slot, hash,
                                 coord_wall(coord), &record);
            record_write(&link->out, &record);
        } else {
            put_absent(coord, &link->out, (uint32_t)slot, hash);
        }
        store_unlock(coord->store, (uint32_t)slot);
    }
    link_end(link, place, false, coord_now(coord));
    if (i < count) link_break(link, "malformed query frame");
    coord->effects.wake(coord->effects.self, link);
}

/* ---- merging the answer ---- */

/* A key that the promiser evicted must not come back from elsewhere. */
static bool
take_absent(struct coord *coord, uint32_t slot, struct wire_reader *reader)
{
    uint64_t hash = wire_u64(reader);
    struct stamp evicted = {wire_u64(reader)};

    if (reader->is_bad) return false;
    store_lock(coord->store, slot);
    if (coord->replica->slots[slot].tenure == TENURE_OPEN) {
        store_raise_evicted(coord->store, slot, evicted);
        (void)replica_drop_evicted(coord->replica, slot, hash, evicted, evicted,
                                   coord_wall(coord));
    }
    store_unlock(coord->store, slot);
    return true;
}

/* The owner cannot read its value. The fetch is then incomplete, unless this
 * node has the same version or a newer one. */
static bool
take_lost(struct coord *coord, struct op *op, uint32_t slot,
          struct wire_reader *reader)
{
    uint64_t hash = wire_u64(reader), newest = wire_u64(reader);
    struct record record;
    struct stamp here = STAMP_NEVER;

    if (reader->is_bad) return false;
    store_lock(coord->store, slot);
    if (store_head_of(coord->store, slot, hash, coord_wall(coord), &record)) {
        struct store_key key = store_key(coord->store, record.db, record.key);

        here = store_newest(coord->store, &key);
    }
    store_unlock(coord->store, slot);
    if (here.bits < newest) {
        op->is_fetched = false;
        note_value_may_exist(op);
    }
    if (newest == UINT64_MAX) op->value_search = VALUE_NOT_ASKED; /* backlog */
    return true;
}

/* A write must not pass a multi-key write that some promiser has, nor build on
 * one key of it. Where those occur, it waits for the comparison of the whole
 * slot, but for at most half its time. */
static bool
needs_whole_slot(struct coord *coord, const struct op *op, uint32_t slot)
{
    const struct slot_state *state = &coord->replica->slots[slot];
    bool needs;

    if (op->asker.deadline_ms - coord_now(coord) < coord->timeout_ms / 2)
        return false;
    store_lock(coord->store, slot);
    needs = state->tenure == TENURE_OPEN && !state->is_short &&
            revocable_is_recent(coord->store, slot, coord_wall(coord));
    store_unlock(coord->store, slot);
    return needs;
}

static bool
merge_all(struct coord *coord, struct op *op, uint32_t from,
          struct bytes payload)
{
    struct wire_reader reader = wire_reader(payload);
    uint64_t count = wire_varint(&reader), i;

    for (i = 0; i < count && !reader.is_bad; i++) {
        struct record record;
        struct store_key key;
        struct origin origin = {.from = from};
        uint64_t slot = wire_varint(&reader);
        enum store_outcome outcome;
        uint8_t what;

        if (reader.is_bad || slot >= coord->replica->slot_count ||
            !range_take_floors(coord->replica, (uint32_t)slot, &reader,
                               coord_wall(coord))) {
            return false;
        }
        if (needs_whole_slot(coord, op, (uint32_t)slot)) op->is_fetched = false;
        what = wire_u8(&reader);
        if (what == 0) continue;
        if (what == 2) {
            if (!take_absent(coord, (uint32_t)slot, &reader)) return false;
            continue;
        }
        if (what == 3) {
            if (!take_lost(coord, op, (uint32_t)slot, &reader)) return false;
            continue;
        }
        origin.tenure.bits = wire_u64(&reader);
        if (!record_read(&reader, &record) || !record_is_of_key(&record))
            return false;
        key = store_key(coord->store, record.db, record.key);
        store_lock(coord->store, key.slot);
        coord->replica->slots[key.slot].brought++;
        if (record.kind != RECORD_TOMBSTONE) note_value_may_exist(op);
        outcome = replica_merge_from(coord->replica, &origin, &key, &record,
                                     coord_wall(coord), NULL);
        if (outcome == STORE_PENDING ||
            (outcome == STORE_FULL && record_is_collection(&record))) {
            op->is_fetched = false;
        }
        store_unlock(coord->store, key.slot);
    }
    return wire_is_done(&reader);
}

struct outcome
fetch_answer(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);

    if (op == NULL || op->asked_count == 0 ||
        (op->step != STEP_FETCHING && op->step != STEP_COPIES))
        return outcome_none();
    if (!merge_all(coord, op, coord_link_of(link)->number, frame->payload)) {
        link_break(link, "malformed answer frame");
        return outcome_none();
    }
    (void)op_forget_asked(op, link);
    if (op->asked_count > 0) return outcome_none();
    if (op->step == STEP_FETCHING) {
        return op->is_fetched ? outcome_of(op, OUTCOME_RUN_AGAIN)
                              : outcome_wait(op, RETRY_MS);
    }
    if (op->is_fetched) return outcome_of(op, OUTCOME_RESEND);
    op_set_timer(coord, op, RETRY_MS);
    return outcome_none();
}

struct outcome
fetch_link_lost(struct coord *coord, struct op *op)
{
    op->asked_count = 0;
    op->is_fetched = false;
    if (op->step == STEP_COPIES) {
        op_set_timer(coord, op, RETRY_MS);
        return outcome_none();
    }
    op->value_search = VALUE_NOT_ASKED;
    return outcome_wait(op, 0);
}
