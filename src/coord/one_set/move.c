/*
 * Keys keep their stamps, and tombstones and receipts move too. So WATCH sees
 * no change, and a provisional write that is delivered twice merges to nothing.
 */
#include "coord/one_set/move.h"

#include "cluster/replication/host/access.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/topology/key_rules/move_format.h"
#include "coord/state.h"
#include "coord/windows/piece.h"
#include "redis/command/attempt.h"
#include "storage/store/collections/field_expiry.h"
#include "storage/store/merge/receipts.h"
#include "storage/store/moving.h"
#include "storage/txn/branch_format.h"

/* One command stays near a millisecond. */
enum { BATCH_BYTES = 128 * 1024, BATCH_KEYS = 256, BATCH_LOOKS = 8192 };

struct move {
    struct store *store;
    const struct placement *placement;
    const struct local_set *local;
    struct move_head head;
    struct buf keys, hashes;
    struct buf *changes;
    uint32_t count;
};

uint64_t
set_move_target(const struct cmd_call *call)
{
    struct move_head head;

    return move_read_head(call->args[1], &head) ? head.set : 0;
}

/* A branch is refused instead, and a batch or an attempt is divided. */
bool
set_move_delays(const struct coord *coord, const struct op *op,
                const struct cmd_call *call)
{
    return cmd_keys_are_moving(coord->env->shared) &&
           call->spec->key_shape != CMD_KEYS_NONE && call->lease_owner == 0 &&
           !op_is_batch(op) && !op_is_window(op) && !attempt_is_grouped(call) &&
           cmd_has_leaving_key(call);
}

/* ---- At a source ---- */

static uint32_t
target_of(const struct move *move, const struct record *record)
{
    const struct key_rules *rules = move->head.verb == MOVE_READ_LEAVING
                                        ? &move->placement->next
                                        : &move->placement->rules;

    return key_rules_slot(rules, record->db, record->key) %
           store_slot_count(move->store);
}

static void
put_record(struct move *move, uint32_t target, const struct record *record)
{
    size_t start;

    wire_put_u16(&move->keys, (uint16_t)target);
    wire_put_u32(&move->keys, 0);
    start = move->keys.used;
    record_write(&move->keys, record);
    bytes_put_little(move->keys.data + start - 4, move->keys.used - start, 4);
}

static enum move_status
read_key(struct move *move, uint32_t slot, uint64_t hash)
{
    struct record record, receipt;
    char name[RECEIPT_BYTES];
    struct store_key key;
    uint32_t target;

    if (!overwrite_export(move->store, slot, hash, &record))
        return MOVE_UNREADABLE;
    if (record_is_stub(&record))
        return move->head.verb == MOVE_READ_LEAVING ? MOVE_STUB : MOVE_DONE;
    key = store_key_in(move->store, slot, record.db, record.key);
    field_expiry_before_copy(move->store, &key);
    target = target_of(move, &record);
    if (receipts_export(move->store, &key, target, name, &receipt) &&
        target_of(move, &receipt) == target)
        put_record(move, target, &receipt);
    put_record(move, target, &record);
    return MOVE_DONE;
}

static enum move_status
drop_key(struct move *move, uint32_t slot, uint64_t hash)
{
    overwrite_remove(move->store, slot, hash);
    return changes_put_key(move->changes, move->store, slot, hash)
               ? MOVE_DONE
               : MOVE_UNREADABLE;
}

/* Visit one table, and advance the head. */
static enum move_status
walk_table(struct move *move, uint32_t *looks)
{
    struct move_head *head = &move->head;
    enum movers which =
        head->verb == MOVE_READ_LEAVING ? MOVERS_LEAVING : MOVERS_STRAY;
    enum move_status status = MOVE_DONE;
    const uint64_t *hashes;
    size_t count;

    *looks += 1 + store_list_movers(move->store, head->slot, &head->hash, which,
                                    &move->hashes);
    hashes = (const void *)move->hashes.data;
    count = move->hashes.used / sizeof(*hashes);
    for (size_t i = 0; i < count && status == MOVE_DONE; i++) {
        if (move->count++ >= BATCH_KEYS || move->keys.used >= BATCH_BYTES) {
            head->hash = hashes[i];
            return MOVE_MORE;
        }
        status = head->verb == MOVE_DROP_STRAYS
                     ? drop_key(move, head->slot, hashes[i])
                     : read_key(move, head->slot, hashes[i]);
    }
    return status;
}

static enum move_status
walk(struct move *move)
{
    struct move_head *head = &move->head;
    uint32_t looks = 0;

    for (uint32_t i = 0; i < move->local->set->slot_count; i++) {
        uint32_t slot = move->local->slots[i];

        if (slot < head->slot || !store_may_have_movers(move->store, slot))
            continue;
        if (slot > head->slot) head->hash = 0;
        head->slot = slot;
        do {
            enum move_status status = MOVE_MORE;

            store_lock(move->store, slot);
            if (looks < BATCH_LOOKS) status = walk_table(move, &looks);
            store_unlock(move->store, slot);
            if (status != MOVE_DONE) return status;
        } while (head->hash != 0);
    }
    return MOVE_DONE;
}

/* ---- At a target ---- */

/* A flush has raised this slot's floor at another instant than the source's, so
 * it may lie above cells that were written after that flush. */
static void
lower_floor(struct move *move, const struct store_key *key)
{
    if (store_floor(move->store, key->slot, key->db).bits == 0) return;
    overwrite_drop_floor(move->store, key->slot, key->db);
    changes_put_stamps(move->changes, move->store, key->slot);
}

static bool
store_record_in(struct move *move, const struct store_key *key,
                const struct record *record)
{
    if (move->head.verb == MOVE_STORE_ABSENT &&
        store_version(move->store, key) != 0)
        return true;
    lower_floor(move, key);
    if (!overwrite_key(move->store, key, record, 0)) return false;
    changes_put_record(move->changes, move->store, key->slot, record);
    return true;
}

static enum move_status
store_keys(struct move *move, struct bytes keys)
{
    struct wire_reader reader = wire_reader(keys);
    bool is_stored = true;
    struct bytes bytes;
    uint32_t slot;

    while (is_stored && move_read_key(&reader, &slot, &bytes)) {
        struct wire_reader one = wire_reader(bytes);
        struct record record;
        struct store_key key;

        if (slot >= store_slot_count(move->store) ||
            !sets_has_slot(move->local, slot) || !record_read(&one, &record) ||
            (record.kind != RECORD_VALUE && record.kind != RECORD_TOMBSTONE))
            return MOVE_REFUSED;
        key = store_key_in(move->store, slot, record.db, record.key);
        store_lock(move->store, slot);
        is_stored = store_record_in(move, &key, &record);
        store_unlock(move->store, slot);
    }
    return is_stored && !reader.is_bad ? MOVE_DONE : MOVE_REFUSED;
}

/* Such a key may not exist yet. No prepare can lock one from now on. */
static bool
has_locked_a_leaving_key(const struct move *move)
{
    const struct ledger *ledger = &move->local->ledger;
    struct branch_head head;
    struct branch_key key;

    for (const struct ledger_record *record = NULL;
         (record = ledger_next(ledger, record));) {
        if (record->note.kind == LEDGER_PIECE &&
            piece_has_moving_key(move->store, ledger, record))
            return true;
        if (record->note.kind != LEDGER_PREPARE ||
            !branch_read_head(record->note.head, &head))
            continue;
        while (branch_read_key(&head.keys, &key)) {
            struct store_key locked = store_key(move->store, key.db, key.name);

            if (store_key_is_leaving(move->store, &locked)) return true;
        }
    }
    return false;
}

static enum move_status
run(struct move *move, const struct cmd_call *call)
{
    const struct move_head *head = &move->head;

    if (!move_read_head(call->args[1], &move->head)) return MOVE_REFUSED;
    if (move->placement == NULL || move->placement->change.id != head->change ||
        move->placement->phase !=
            (head->verb <= MOVE_STORE ? PLACEMENT_HOLDING : PLACEMENT_CLEANING))
        return MOVE_AGAIN;
    if (head->verb == MOVE_READ_LEAVING && has_locked_a_leaving_key(move))
        return MOVE_AGAIN;
    return head->verb == MOVE_STORE || head->verb == MOVE_STORE_ABSENT
               ? store_keys(move, call->args[2])
               : walk(move);
}

void
set_move_execute(struct coord *coord, struct cmd_call *call,
                 const struct local_set *local)
{
    struct move move = {.store = coord->store,
                        .placement = store_placement(coord->store),
                        .local = local,
                        .changes = &coord->ordered.changes};
    enum move_status status;

    move.changes->used = 0;
    wire_put_u8(move.changes, 0);
    buf_must_add(&move.keys, (char[13]){0}, 13); /* the reply's head */
    status = run(&move, call);
    if (move.changes->used == 1) move.changes->used = 0;
    move.keys.data[0] = (char)status;
    bytes_put_little(move.keys.data + 1, move.head.slot, 4);
    bytes_put_little(move.keys.data + 5, move.head.hash, 8);
    reply_bulk(call->reply, buf_bytes(&move.keys));
    buf_deinit(&move.keys);
    buf_deinit(&move.hashes);
}
