#include "coord/one_set/flush_step.h"

#include "cluster/replication/host/transactions.h"
#include "coord/coord_link.h"
#include "coord/one_set/flush.h"
#include "coord/one_set/waiting.h"
#include "storage/store/moving.h"
#include "storage/store/reclaim.h"
#include "storage/txn/branch_format.h"

/* The transaction's own lock already covers all keys. */
enum { INNER_LOCK_HASH = FLUSH_LOCK_HASH + 1 };

static void
write_step(struct buf *out, const struct flush_step *step)
{
    wire_put_u8(out, (uint8_t)step->phase);
    wire_put_varint(out, (uint64_t)(step->db + 1));
    wire_put_u64(out, step->id);
    wire_put_u64(out, step->set);
    wire_put_u64(out, (uint64_t)step->floor);
    wire_put_bytes(out, step->others);
    if (step->is_sparse) wire_put_u8(out, 1);
}

void
flush_step_add(struct parts *parts, const struct flush_step *step)
{
    struct bytes args[2] = {BYTES_LIT("kula.flush")};
    struct buf out = {0};

    write_step(&out, step);
    args[1] = buf_bytes(&out);
    parts_add_command(parts, RING_NOBODY, 0, args, ARRAY_LEN(args));
    buf_deinit(&out);
}

bool
flush_step_read(struct bytes encoded, struct flush_step *step)
{
    struct wire_reader in = wire_reader(encoded);
    uint8_t phase = wire_u8(&in);
    uint64_t db = wire_varint(&in);

    if (phase > FLUSH_CHECK || db > STORE_DBS) return false;
    step->phase = phase;
    step->db = (int64_t)db - 1;
    step->id = wire_u64(&in);
    step->set = wire_u64(&in);
    step->floor = (int64_t)wire_u64(&in);
    /* Followers would refuse such a stamp, and so could never be repaired. */
    if (step->floor < 0 && (phase == FLUSH_DECIDE || phase == FLUSH_FINISH))
        return false;
    step->others = wire_bytes(&in);
    step->is_sparse = !wire_is_done(&in);
    if (step->is_sparse && wire_u8(&in) != 1) return false;
    return wire_is_done(&in) && step->set != 0 && step->others.size > 0 &&
           step->others.size % LEDGER_SET_BYTES == 0;
}

bool
flush_step_unlocks(const struct cmd_call *call)
{
    struct flush_step step;

    return flush_is_step(call) && flush_step_read(call->args[1], &step) &&
           step.phase > FLUSH_LOCK;
}

uint64_t
flush_step_id(const struct cmd_call *call)
{
    struct flush_step step;

    return flush_is_step(call) && flush_step_read(call->args[1], &step)
               ? step.id
               : 0;
}

bool
flush_step_adds_data(const struct cmd_call *call)
{
    return !flush_step_unlocks(call) && !lock_id_is_outer(flush_step_id(call));
}

/* No transaction may prepare in a locked set, whatever its database. */
bool
flush_lock_delays(const struct ledger_record *lock, const struct cmd_call *call)
{
    struct flush_step step;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (count == 0 || call->lease_owner != 0 ||
        call->spec->route == CMD_ROUTE_COMMIT ||
        !flush_step_read(lock->note.commands, &step) || step.db < 0)
        return true;
    for (uint32_t i = 0; i < count; i++) {
        if (keys[i].db == step.db) return true;
    }
    return false;
}

/* The floor was minted when the lock began. A wrong clock can only end the lock
 * early, and its coordinator then starts again. */
static int64_t
age_ms_of(const struct coord *coord, const struct ledger_record *lock)
{
    int64_t known_ms = coord_now(coord) - lock->since_ms, age_ms;
    struct flush_step step;

    if (!flush_step_read(lock->note.commands, &step)) return known_ms;
    age_ms =
        coord_wall(coord) - stamp_wall_ms((struct stamp){(uint64_t)step.floor});
    return age_ms > known_ms ? age_ms : known_ms;
}

/* A transaction's lock outlasts the prepares in it, so it hides their keys from
 * KEYS too. Its own slow KEYS can keep its coordinator from renewing it. */
bool
flush_lock_is_awaited(const struct coord *coord, const struct local_set *local,
                      const struct ledger_record *lock)
{
    int64_t now_ms = coord_now(coord), most_ms = 2 * (int64_t)coord->timeout_ms;
    int64_t due_ms =
        lock->resolve_ms != 0 ? lock->resolve_ms : lock->since_ms + most_ms;

    if (!lock_id_is_outer(lock->note.transaction))
        return age_ms_of(coord, lock) < most_ms;
    return local->ledger.prepares > 1 || now_ms < due_ms ||
           (now_ms < sets_status(local->sets)->busy_ms + coord->timeout_ms &&
            now_ms < due_ms + WAITING_TIMEOUTS_MAX * coord->timeout_ms);
}

void
flush_lock_renew(struct sets *sets, uint64_t id, int64_t until_ms)
{
    struct local_set *local;

    for (uint32_t at = 0; (local = sets_next_local(sets, &at)) != NULL;) {
        struct ledger_record *lock = ledger_find(&local->ledger, id);

        if (lock != NULL && lock->resolve_ms != INT64_MAX)
            lock->resolve_ms = until_ms;
    }
}

/* Return the floor of the last flush of the database in this set. */
static int64_t
floor_of(const struct execution *exec, int64_t db)
{
    uint32_t slot = exec->local->slots[0];
    struct stamp floor;

    store_lock_lazily(exec->coord->store, slot);
    floor = store_floor(exec->coord->store, slot, db < 0 ? 0 : (uint32_t)db);
    store_unlock(exec->coord->store, slot);
    return (int64_t)floor.bits;
}

static void
write_note(const struct execution *exec, const struct flush_step *step,
           struct buf *out)
{
    struct ledger_note note = {
        .kind = LEDGER_REMOVAL,
        .transaction = step->id,
        .slot = exec->local->slots[0],
        .copies = ring_view_as_set(exec->coord->view, exec->quorum.w),
        .sets = step->others};
    struct buf keys = {0}, encoded = {0};

    if (step->phase == FLUSH_DECIDE) note.kind = LEDGER_OUTCOME;
    if (step->phase == FLUSH_LOCK) {
        ledger_key_write(&keys, note.slot,
                         lock_id_is_inner(step->id) ? INNER_LOCK_HASH
                                                    : FLUSH_LOCK_HASH);
        note.kind = LEDGER_PREPARE;
        note.keys = buf_bytes(&keys);
        write_step(&encoded, step);
        note.commands = buf_bytes(&encoded);
    }
    ledger_note_write(out, &note);
    buf_deinit(&keys);
    buf_deinit(&encoded);
}

/* Keys that are moving between sets could escape a flush. */
static bool
may_run(const struct execution *exec, const struct flush_step *step)
{
    const struct local_set *local = exec->local;
    const struct ledger_record *lock = ledger_find(&local->ledger, step->id);

    if (step->phase > FLUSH_LOCK) return lock != NULL && flush_is_record(lock);
    if (lock_id_is_inner(step->id)) return flush_lock_admits(local, step->id);
    return !transactions_are_draining(local) &&
           !store_is_switching(exec->coord->store);
}

static bool
run(struct execution *exec, struct bytes encoded, struct flush_step *step,
    struct buf *notes)
{
    if (!flush_step_read(encoded, step)) return false;
    /* Recovery may have ended the lock, with or without a flush. */
    if (!may_run(exec, step))
        return step->phase == FLUSH_FINISH &&
               floor_of(exec, step->db) == step->floor;
    if (step->phase == FLUSH_CHECK) return true;
    if (lock_id_is_outer(step->id)) {
        /* Recovery ends it after the prepares in it. */
        if (exec->local->ledger.prepares <= 1) write_note(exec, step, notes);
        return true;
    }
    if (step->phase <= FLUSH_LOCK)
        step->floor = (int64_t)set_flush_floor(exec->coord, exec->local,
                                               step->db, step->is_sparse)
                          .bits;
    if (step->phase != FLUSH_LOCK && step->phase != FLUSH_RELEASE)
        set_flush_whole(exec->coord, exec->local, step->db, step->is_sparse,
                        (struct stamp){(uint64_t)step->floor});
    if (step->phase != FLUSH_ALONE) write_note(exec, step, notes);
    return true;
}

void
flush_step_execute(struct execution *exec, struct cmd_call *call,
                   struct buf *notes)
{
    struct flush_step step;

    reply_int(call->reply, run(exec, call->args[1], &step, notes)
                               ? step.floor
                               : FLUSH_REFUSED);
}

static bool
leads_a_quorum(const struct coord *coord, const struct local_set *local)
{
    uint32_t usable = 0;

    for (uint32_t i = 0; i < local->set->member_count; i++)
        usable += ring_set_is_elector(local->set, i) &&
                  coord_link_is_usable(coord, local->set->members[i]);
    return usable >= local->set->quorum &&
           rset_info(local->log).is_established &&
           rset_outage(local->log).acting == RSET_NO_OWNER;
}

/* Losing the deciding set must not lock the others. They keep their keys then,
 * so no timer deletes any. A primary that is cut off itself cannot tell. */
static bool
is_decider_lost(const struct coord *coord, const struct local_set *local,
                struct ledger_record *lock, struct bytes answer)
{
    if (branch_result_is(answer, BRANCH_LOCKED) ||
        !leads_a_quorum(coord, local)) {
        lock->unanswered_ms = 0;
        return false;
    }
    if (lock->unanswered_ms == 0) lock->unanswered_ms = coord_now(coord);
    return coord_now(coord) >= lock->unanswered_ms + coord->timeout_ms;
}

struct parts *
flush_step_recover(const struct coord *coord, const struct local_set *local,
                   struct ledger_record *lock, struct bytes answer)
{
    struct flush_step step;
    struct parts *parts;

    if (!flush_step_read(lock->note.commands, &step)) return NULL;
    if (!branch_result_is(answer, BRANCH_OK) &&
        !branch_result_is(answer, BRANCH_UNKNOWN) &&
        step.set != ledger_set_at(&lock->note, 0) &&
        !is_decider_lost(coord, local, lock, answer))
        return NULL;
    step.phase =
        branch_result_is(answer, BRANCH_OK) ? FLUSH_FINISH : FLUSH_RELEASE;
    parts = parts_new(JOIN_TRANSACTION, 2);
    flush_step_add(parts, &step);
    return parts;
}
