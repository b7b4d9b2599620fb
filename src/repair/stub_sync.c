/*
 * Each second, slots with about 100,000 keys in total are checked.
 *
 *   an owner after the first               each owner before it
 *   VALUES slot, digest -----------------> same digest, and all values?
 *   replaces surplus values by stubs <---- yes
 *
 *   an owner that lacks values             all current and former owners
 *   VALUES slot, hashes -----------------> do you have these?
 *   restores them <----------------------- records, or none
 *
 * A yes counts only while both nodes have the owner list that it was asked for.
 * So two owners never both drop a value because the other has it.
 *
 * A value that no owner has is lost. The tenure's holder deletes its key, and
 * repair spreads the deletion.
 */
#include "repair/stub_sync.h"

#include "base/memory.h"
#include "repair/range.h"
#include "replica/dirty.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"

enum {
    TURN_MS = 1000,
    AGAIN_MS = 20,             /* while values come */
    SLOTS_TURN = 2048,         /* most of a turn, */
    ENTRIES_TURN = 100 * 1000, /* and about so many keys */
    IS_WHOLE = 1,              /* an answer's flags */
    HAS_MORE = 2,
};

/* Slot locked. */
static void
clear_note(struct replica *replica, uint32_t slot)
{
    struct slot_state *state = &replica->slots[slot];

    if (!state->is_lacking_values) return;
    state->is_lacking_values = false;
    atomic_fetch_sub(&replica->lacking, 1);
}

static uint32_t
place_of(const struct ring_list *list, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < list->count && list->owners[i] != number; i++)
        ;
    return i;
}

/* ---- asking ---- */

/* What is to be asked of a slot, if anything is; returns how many keys it has.
 */
static uint32_t
look_at(struct keeper *keeper, uint32_t slot)
{
    struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot);
    const struct slot_state *state = &replica->slots[slot];
    struct lean *lean = &keeper->repair->lean;
    struct lean_slot *here = &lean->slots[lean->count];
    uint32_t entries;
    bool is_ready;

    *here = (struct lean_slot){.slot = (uint16_t)slot,
                               .list_hash = list->hash,
                               .place = (uint8_t)place_of(list, replica->self)};
    store_lock(replica->store, slot);
    entries = store_slot_entries(replica->store, slot);
    is_ready = state->is_settled && state->list_hash == list->hash;
    if (here->place == list->count) {
        clear_note(replica, slot); /* it is no owner's */
        is_ready = false;
    }
    if (is_ready) {
        here->digest = store_digest(replica->store, slot);
        here->want_count =
            store_lacking(replica->store, slot, here->place, keeper->wall_ms,
                          here->wants, LEAN_WANTS);
        if (here->want_count > 0) {
            replica_note_stub(replica, slot);
        } else {
            clear_note(replica, slot);
        }
    }
    store_unlock(replica->store, slot);
    if (is_ready && entries > 0 && (here->place > 0 || here->want_count > 0))
        lean->count++;
    return entries;
}

/* Those that are known to lack values first. */
static void
choose(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    struct lean *lean = &keeper->repair->lean;
    uint32_t slot, entries = 0, left = replica->slot_count;

    lean->count = 0;
    for (slot = 0; slot < replica->slot_count && lean->count < SLOTS_TURN / 2 &&
                   atomic_load(&replica->lacking) > 0;
         slot++) {
        bool is_lacking;

        store_lock(replica->store, slot);
        is_lacking = replica->slots[slot].is_lacking_values;
        store_unlock(replica->store, slot);
        if (is_lacking) entries += look_at(keeper, slot);
    }
    for (; left > 0 && lean->count < SLOTS_TURN && entries < ENTRIES_TURN;
         left--) {
        entries += look_at(keeper, lean->at);
        lean->at = (lean->at + 1) % replica->slot_count;
    }
}

static void
ask(struct keeper *keeper, uint32_t number)
{
    struct buf *out = &keeper->scratch;
    uint32_t i, k;

    out->used = 0;
    for (i = 0; i < keeper->repair->lean.count; i++) {
        const struct lean_slot *slot = &keeper->repair->lean.slots[i];
        const struct kept_slot *kept = &keeper->slots[slot->slot];
        bool is_before =
            place_of(keeper_list(keeper, slot->slot), number) < slot->place;

        if (!is_before &&
            (slot->want_count == 0 ||
             keeper_partner_index(kept, number) == kept->partner_count)) {
            continue;
        }
        wire_put_u16(out, slot->slot);
        wire_put_u32(out, slot->list_hash);
        wire_put_u64(out, slot->digest);
        wire_put_u8(out, (uint8_t)slot->want_count);
        for (k = 0; k < slot->want_count; k++)
            wire_put_u64(out, slot->wants[k]);
    }
    if (out->used > 0)
        (void)keeper_send(keeper, number, FRAME_VALUES,
                          keeper->repair->lean.turn, buf_bytes(out));
}

void
stub_sync_tick(struct keeper *keeper)
{
    struct lean *lean = &keeper->repair->lean;
    uint32_t i;

    if (keeper->now_ms < lean->next_ms) return;
    lean->next_ms = keeper->now_ms + (lean->has_got ? AGAIN_MS : TURN_MS);
    lean->has_got = false;
    lean->turn = ++keeper->request;
    lean->count = 0;
    if (!replica_uses_stubs(keeper->replica)) return;
    if (lean->slots == NULL)
        lean->slots = mem_must_array(NULL, SLOTS_TURN, sizeof(*lean->slots));
    choose(keeper);
    for (i = 0; i < keeper->peer_count; i++) {
        uint32_t number = keeper->peers[i].number;

        if (replica_health(keeper->replica, number) & PEER_REACHABLE)
            ask(keeper, number);
    }
}

int64_t
stub_sync_deadline_ms(const struct keeper *keeper)
{
    return replica_uses_stubs(keeper->replica) ? keeper->repair->lean.next_ms
                                               : INT64_MAX;
}

/* ---- answering ---- */

struct question {
    uint32_t slot, list_hash, want_count;
    uint64_t digest;
    struct bytes wants;
};

static bool
read_question(struct wire_reader *reader, uint32_t slot_count,
              struct question *question)
{
    question->slot = wire_u16(reader);
    question->list_hash = wire_u32(reader);
    question->digest = wire_u64(reader);
    question->want_count = wire_u8(reader);
    question->wants = wire_take(reader, (size_t)question->want_count * 8);
    return !reader->is_bad && question->slot < slot_count &&
           question->want_count <= LEAN_WANTS;
}

/* Values that are whole here; false: there are more, which don't fit, or can't
 * be read just now. */
static bool
put_values(struct replica *replica, const struct question *question,
           int64_t wall_ms, struct buf *out)
{
    struct wire_reader wants = wire_reader(question->wants);
    uint32_t slot = question->slot;

    while (wants.at < wants.end) {
        uint64_t hash = wire_u64(&wants);
        struct record record;

        if (!store_head_of(replica->store, slot, hash, wall_ms, &record) ||
            record.kind != RECORD_VALUE || record_is_stub(&record)) {
            continue;
        }
        if (!store_record_of(replica->store, slot, hash, wall_ms, &record))
            return false;
        if (out->used >= RANGE_FRAME_BYTES / 4) return false;
        uncommitted_withhold(replica, slot, hash, wall_ms, &record);
        if (record.kind == RECORD_REFERENCE) return false;
        wire_put_u64(out, replica_tenure_of(replica, slot, record.stamp).bits);
        record_write(out, &record);
    }
    return true;
}

static void
answer(struct replica *replica, uint32_t from, const struct question *question,
       int64_t wall_ms, struct buf *out)
{
    uint32_t slot = question->slot, flags = 0;
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    struct store *store = replica->store;
    struct buf records = {0};
    uint64_t one;

    bool is_owner = ring_list_owns(list, replica->self);

    if (list->hash != question->list_hash || !ring_list_owns(list, from))
        return;
    store_lock(store, slot);
    if (is_owner ? !replica->slots[slot].is_settled
                 : !replica->slots[slot].is_kept &&
                       replica->slots[slot].is_doubtful &&
                       store_slot_entries(store, slot) > 0) {
        store_unlock(store, slot);
        return;
    }
    if (is_owner && !uncommitted_any(replica, slot) &&
        store_digest(store, slot) == question->digest &&
        store_lacking(store, slot, place_of(list, replica->self), wall_ms, &one,
                      1) == 0) {
        flags |= IS_WHOLE;
    }
    if (!put_values(replica, question, wall_ms, &records)) flags |= HAS_MORE;
    store_unlock(store, slot);
    wire_put_u16(out, (uint16_t)slot);
    wire_put_u32(out, question->list_hash);
    wire_put_u64(out, question->digest);
    wire_put_u8(out, (uint8_t)flags);
    wire_put_bytes(out, buf_bytes(&records));
    buf_deinit(&records);
}

bool
stub_sync_answer(struct replica *replica, uint32_t from, struct bytes payload,
                 int64_t wall_ms, struct buf *out)
{
    struct wire_reader reader = wire_reader(payload);

    while (reader.at < reader.end) {
        struct question question;

        if (!read_question(&reader, replica->slot_count, &question))
            return false;
        if (out->used < RANGE_FRAME_BYTES)
            answer(replica, from, &question, wall_ms, out);
    }
    return true;
}

/* ---- the answer ---- */

/* All before this copy are whole. */
static void
let_go(struct keeper *keeper, struct lean_slot *slot)
{
    struct replica *replica = keeper->replica;
    const struct slot_state *state = &replica->slots[slot->slot];
    uint32_t before = (1u << slot->place) - 1;

    if (slot->place == 0 || (slot->whole & before) != before) return;
    store_lock(replica->store, slot->slot);
    if (state->is_settled && state->list_hash == slot->list_hash &&
        store_digest(replica->store, slot->slot) == slot->digest) {
        (void)store_thin(replica->store, slot->slot, slot->place,
                         replica->lean_least);
    }
    store_unlock(replica->store, slot->slot);
    slot->whole = 0;
}

/* All others have said what they have: what is lacking still is lost. */
static void
lose(struct keeper *keeper, struct lean_slot *slot)
{
    struct replica *replica = keeper->replica;
    const struct ring_list *list = keeper_list(keeper, slot->slot);
    const struct kept_slot *kept = &keeper->slots[slot->slot];
    const struct slot_state *state = &replica->slots[slot->slot];
    uint32_t others =
        ((1u << kept->partner_count) - 1) & ~keeper_gone_partners(keeper, kept);
    uint32_t i, lost = 0;

    if (slot->want_count == 0 || (slot->answered & others) != others) return;
    store_lock(replica->store, slot->slot);
    for (i = 0; i < slot->want_count && state->tenure == TENURE_HELD &&
                !state->is_borrowed && state->lent_to == RING_NOBODY;
         i++) {
        lost += store_lose(replica->store, slot->slot, slot->wants[i],
                           keeper->wall_ms);
    }
    store_unlock(replica->store, slot->slot);
    slot->want_count = 0;
    for (i = 0; lost > 0 && i < list->count; i++) {
        if (list->owners[i] != replica->self)
            replica_mark_dirty(replica, list->owners[i], slot->slot);
    }
    if (lost > 0) keeper->repair->lean.has_got = true;
}

/* Answers are in the order of the questions: *at is where the last one was. */
static struct lean_slot *
find(struct lean *lean, uint32_t slot, uint32_t list_hash, uint64_t digest,
     uint32_t *at)
{
    uint32_t i;

    for (i = 0; i < lean->count; i++) {
        struct lean_slot *here = &lean->slots[(*at + i) % lean->count];

        if (here->slot == slot && here->list_hash == list_hash &&
            here->digest == digest) {
            *at = (*at + i) % lean->count;
            return here;
        }
    }
    return NULL;
}

static void
take(struct keeper *keeper, struct lean_slot *slot, uint32_t from,
     uint32_t flags, struct bytes records)
{
    uint32_t partner = keeper_partner_index(&keeper->slots[slot->slot], from);
    uint32_t place = place_of(keeper_list(keeper, slot->slot), from);
    uint64_t stored = 0;
    bool is_full = false;

    if (!range_take_records(keeper->replica, RING_NOBODY, slot->slot, records,
                            keeper->wall_ms, &is_full, &stored)) {
        return;
    }
    if (records.size > 0) keeper->repair->lean.has_got = true;
    if (!(flags & HAS_MORE) && !is_full)
        slot->answered |= (uint16_t)(1u << partner);
    if (flags & IS_WHOLE) slot->whole |= (uint8_t)(1u << place);
    let_go(keeper, slot);
    lose(keeper, slot);
}

void
stub_sync_reply(struct keeper *keeper, uint32_t from, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint32_t at = 0;

    if (frame->request_id != keeper->repair->lean.turn) return; /* late */
    while (reader.at < reader.end) {
        uint32_t number = wire_u16(&reader), list_hash = wire_u32(&reader);
        uint64_t digest = wire_u64(&reader);
        uint32_t flags = wire_u8(&reader);
        struct bytes records = wire_bytes(&reader);
        struct lean_slot *slot;

        if (reader.is_bad) return;
        slot = find(&keeper->repair->lean, number, list_hash, digest, &at);
        if (slot != NULL && keeper_list(keeper, number)->hash == list_hash)
            take(keeper, slot, from, flags, records);
    }
}
