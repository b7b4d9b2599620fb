/*
 * The token of an absent key. A tick is a stamp without its node number.
 *
 *     1 | the low 49 bits of the tick | 14 bits of slot
 *
 * A report or a summary:
 *
 *     u64 for each of watches.moves | a table of removals
 *
 * A move's stamp has IS_SLICE or 0 in place of a node number.
 */
#include "storage/store/watch.h"

#include "base/memory.h"
#include "storage/store/detached.h"
#include "storage/store/floors.h"
#include "storage/store/horizon.h"
#include "storage/store/lookup.h"
#include "storage/store/moving.h"
#include "storage/store/removals.h"

#define HAS_SLOT (UINT64_C(1) << 63)
#define TOKEN_TICKS (HAS_SLOT / SLOT_COUNT) /* 17 years */

enum { IS_SLICE = 1, TRACED_NAME_BYTES = 512 };

static struct removals *
ensure_table(const struct store *store, struct removals *_Atomic *table)
{
    struct removals *none = NULL, *made;

    if (*table != NULL) return *table;
    made = removals_new(store->slot_count);
    if (!atomic_compare_exchange_strong(table, &none, made)) mem_free(made);
    return *table;
}

void
watch_start(struct store *store)
{
    if (store->watches.own != NULL) return;
    store->watches.own = removals_new(store->slot_count);
    for (uint32_t slot = 0; slot < store->slot_count; slot++)
        removals_add_unknown(store->watches.own, slot,
                             store->slots[slot].removed.bits);
}

void
watch_note_repair(struct store *store, uint32_t slot)
{
    struct db_floor floors[FLOORS_MAX];

    store_lock(store, slot);
    horizon_note_unseen(store, slot, STAMP_NEVER);
    for (uint32_t i = floors_list(store, slot, floors); i-- > 0;)
        removals_add_unknown(
            ensure_table(store, &store->watches.own), slot,
            min_u64(floors[i].stamp.bits, store->slots[slot].clock.bits));
    store_unlock(store, slot);
}

/* A fork does not know whether the key is absent in the set's log. */
void
watch_note_noop(struct store *store, const struct store_key *key,
                struct stamp before, struct stamp tombstone)
{
    if (store->watches.own != NULL && !stamp_is_provisional(tombstone))
        removals_add_noop(store->watches.own, key->slot, key->hash, before.bits,
                          tombstone.bits);
}

void
watch_note_late_write(struct store *store, const struct store_key *key)
{
    if (store->watches.own != NULL)
        removals_undo(store->watches.own, key->slot, key->hash, UINT64_MAX);
}

/* ---- Tokens ---- */

/* Return the stamp of the last move for 0, of the one before it for 1, and so
 * on. Return 0 if there was none. */
static uint64_t
move_stamp(const struct store *store, uint32_t switches, uint32_t back)
{
    return back < switches
               ? store->watches.moves[(switches - 1 - back) % WATCH_MOVES]
               : 0;
}

struct watch_token
store_watch_token(struct store *store, const struct store_key *key,
                  int64_t wall_ms)
{
    uint64_t version = store_live_version(store, key, wall_ms), tick;

    if (version != 0) return (struct watch_token){version, false};
    removals_pin(ensure_table(store, &store->watches.own), key->slot,
                 key->hash);
    /* Followers learn this stamp, and may take it for an unknown removal. */
    if (store->ring != NULL)
        store_learn(store, key->slot, store->ring->slots[key->slot].purged);
    tick = max_u64(store->slots[key->slot].clock.bits,
                   move_stamp(store, store_switches(store), 0)) >>
           STAMP_NODE_BITS;
    return (struct watch_token){HAS_SLOT | tick * SLOT_COUNT | key->slot, true};
}

/* Complete the token's tick, which is at most a year ahead of this node. */
static uint64_t
token_stamp(uint64_t token, struct stamp clock, int64_t wall_ms)
{
    uint64_t latest = (stamp_next(clock, wall_ms, 0).bits >> STAMP_NODE_BITS) +
                      TOKEN_TICKS / 16;
    uint64_t age = (latest - token / SLOT_COUNT) % TOKEN_TICKS;

    return (latest - min_u64(age, latest)) << STAMP_NODE_BITS | STAMP_NODE_MAX;
}

static uint64_t
last_removal(struct store *store, const struct store_key *key)
{
    detached_free_key(store, key);
    return store->watches.own != NULL
               ? removals_last(store->watches.own, key->slot, key->hash)
               : store->slots[key->slot].removed.bits;
}

static bool
has_left(struct store *store, const struct store_key *key, uint32_t slot,
         uint64_t since)
{
    return removals_last_merged(store->watches.summary,
                                slot % store->slot_count, key->hash) > since;
}

/* Try each slot that any rules could give the key. */
static bool
has_left_any_slot(struct store *store, const struct store_key *key,
                  uint64_t since)
{
    size_t size =
        slot_tag(key->name).size == key->name.size ? key->name.size : 0;

    if (size > TRACED_NAME_BYTES)
        return removals_last_merged(store->watches.summary, REMOVALS_ANY_SLOT,
                                    key->hash) > since;
    for (size_t i = 1; i < size; i++) {
        if (has_left(store, key, slot_crc16(bytes_of(key->name.data, i)),
                     since))
            return true;
    }
    return has_left(store, key, slot_of(key->name), since) ||
           has_left(store, key, slot_of_database(key->db), since);
}

/* The key was in `origin` until the first move after the WATCH. Between that
 * and the last move, it may have been in other slots. But consecutive slices
 * move a key only once. */
static bool
was_removed(struct store *store, const struct store_key *key, uint32_t origin,
            uint64_t since)
{
    const struct watches *watches = &store->watches;
    uint32_t switches = store_switches(store), moves = 0;
    uint64_t first = since;
    bool are_slices = true;

    while (watches->has_summary && moves < WATCH_MOVES &&
           move_stamp(store, switches, moves) > since) {
        first = move_stamp(store, switches, moves++);
        are_slices &= (first & IS_SLICE) != 0;
    }
    if (moves == WATCH_MOVES) {
        first = since;
        are_slices = false;
    }
    if (moves > 1 && !are_slices && has_left_any_slot(store, key, first))
        return true;
    if (origin == key->slot) return last_removal(store, key) > since;
    return moves == 0 || last_removal(store, key) > first ||
           removals_last_merged(watches->summary, origin, key->hash) > since;
}

bool
store_has_changed(struct store *store, const struct store_key *key,
                  struct watch_token token, int64_t wall_ms)
{
    uint64_t version = store_live_version(store, key, wall_ms);
    uint32_t origin = (uint32_t)(token.value % store->slot_count);
    uint64_t since;
    struct found found;

    if (!token.is_absent) return version == 0 || version != token.value;
    if (version != 0 || !(token.value & HAS_SLOT)) return true;
    since = token_stamp(token.value, store->slots[key->slot].clock, wall_ms);
    found = lookup_key(store, key);
    if (found.place.bucket != NULL) {
        struct stamp newest = object_newest(place_object(found.place));

        if (newest.bits > since)
            return store->watches.own == NULL ||
                   removals_skip_noop(store->watches.own, key->slot, key->hash,
                                      newest.bits) > since ||
                   was_removed(store, key, origin, since);
        /* A provisional write can arrive after a newer tombstone was shed. */
        if (origin == key->slot && !stamp_is_provisional(newest)) return false;
    }
    return was_removed(store, key, origin, since);
}

/* ---- Moves ---- */

static void
raise_stamp(_Atomic uint64_t *stamp, uint64_t to)
{
    uint64_t known = *stamp;

    while (known < to && !atomic_compare_exchange_weak(stamp, &known, to))
        ;
}

void
watch_note_copy(struct store *store, const struct store_key *key,
                struct stamp newest)
{
    uint32_t origin = lookup_slot(store, key->db, key->name);

    if (origin != key->slot && store->watches.own != NULL)
        removals_add(store->watches.own, origin, key->hash, newest.bits);
}

/* Locking a slot also removes its flushed entries, so the report has them. For
 * detached ones it has only a bound. */
void
watch_stamp_move(struct store *store)
{
    const struct placement *placement = store_placement(store);
    bool is_slice = placement != NULL && placement_is_slice(placement);
    _Atomic uint64_t *move =
        &store->watches.moves[store_switches(store) % WATCH_MOVES];
    /* The stamp must replace that of a move which was given up. */
    struct stamp newest = {max_u64(store->watches.mint_above, *move)};

    for (uint32_t slot = 0; slot < store->slot_count; slot++) {
        store_lock(store, slot);
        newest.bits = max_u64(newest.bits, store->slots[slot].clock.bits);
        if (store->dbs[slot].detached != NULL)
            removals_add_unknown(ensure_table(store, &store->watches.own), slot,
                                 store->slots[slot].clock.bits);
        store_unlock(store, slot);
    }
    raise_stamp(move, stamp_next(newest, 0, is_slice ? IS_SLICE : 0).bits);
}

static void
encode(const struct store *store, struct removals *table, struct buf *out)
{
    for (uint32_t i = 0; i < WATCH_MOVES; i++)
        wire_put_u64(out, store->watches.moves[i]);
    if (table != NULL) removals_encode(table, out);
}

void
watch_write_report(struct store *store, struct buf *out)
{
    encode(store, store->watches.own, out);
}

void
watch_write_summary(struct store *store, struct buf *out)
{
    encode(store, store->watches.summary, out);
}

bool
watch_take_report(struct store *store, struct bytes report)
{
    struct watches *watches = &store->watches;
    struct wire_reader in = wire_reader(report);
    struct wire_reader moves =
        wire_reader(wire_take(&in, WATCH_MOVES * sizeof(uint64_t)));

    if (in.is_bad ||
        !removals_merge(ensure_table(store, &watches->summary), wire_rest(&in)))
        return false;
    for (uint32_t i = 0; i < WATCH_MOVES; i++)
        raise_stamp(&watches->moves[i], wire_u64(&moves));
    return true;
}

/* The slots' clocks stay. A token must not include the move's stamp before the
 * switch, because another owner may still mint below it. */
bool
watch_take_summary(struct store *store, struct bytes summary)
{
    struct watches *watches = &store->watches;

    if (!watch_take_report(store, summary)) return false;
    for (uint32_t i = 0; i < WATCH_MOVES; i++)
        raise_stamp(&watches->mint_above, watches->moves[i]);
    store_note_stamp(store, (struct stamp){watches->mint_above});
    watches->has_summary = true;
    return true;
}
