/*
 * A write must never happen twice. It runs again only if it was undone before
 * anybody saw it, or if it ignores the current value.
 */
#include "coord/write_retry.h"

#include "base/err.h"
#include "bus/wire.h"
#include "coord/capture.h"
#include "coord/coord_link.h"
#include "coord/fetch.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/quorum.h"
#include "coord/replicate.h"
#include "coord/state.h"
#include "persist/journal.h"
#include "replica/deposed.h"
#include "replica/tenure_history.h"
#include "store/restamp.h"
#include "types/overlay.h"

static bool
is_beaten(const struct op *op)
{
    return op_write(op)->conflict == CONFLICT_BEATEN;
}

/* ---- undoing ---- */

/* Return true if the changed keys are still as the write left them, and their
 * previous records were kept. A counter cannot be undone: it counts wherever it
 * has been merged. */
static bool
can_put_back(struct coord *coord, const struct op *op)
{
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];
        struct record record;
        struct store_key key;

        if (!touched->is_changed) continue;
        if (!touched->is_before_kept || touched->is_counter ||
            !store_head_of(coord->store, touched->slot, touched->hash,
                           coord_wall(coord), &record)) {
            return false;
        }
        key = store_key(coord->store, record.db, record.key);
        if (store_newest(coord->store, &key).bits != touched->newest.bits)
            return false;
    }
    return true;
}

static void
put_back_all(struct coord *coord, const struct op *op)
{
    struct wire_reader reader = wire_reader(buf_bytes(&op->before));
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];
        struct bytes bytes = wire_take(&reader, touched->before_bytes);
        struct wire_reader one = wire_reader(bytes);
        struct record record;
        struct store_key key;

        if (!touched->is_changed) continue;
        (void)store_drop_version(coord->store, touched->slot, touched->hash,
                                 touched->newest, coord_wall(coord));
        if (bytes.size == 0 || !record_read(&one, &record)) continue;
        key = store_key(coord->store, record.db, record.key);
        (void)store_merge(coord->store, &key, &record, coord_wall(coord), NULL);
    }
}

/* Restore all the previous records, or none and return false. */
static bool
put_back(struct coord *coord, const struct op *op)
{
    struct cmd_env *env = coord->env;
    bool can;
    uint32_t i;

    for (i = 0; i < op->touched_count; i++)
        if (op->touched[i].is_changed) cmd_slots_add(env, op->touched[i].slot);
    cmd_slots_lock(env);
    journal_group_begin(coord->store, env->slots, env->slot_count);
    can = can_put_back(coord, op);
    if (can) put_back_all(coord, op);
    cmd_slots_unlock(env);
    return can;
}

static void
mark_others(struct coord *coord, const struct op *op)
{
    uint16_t numbers[RING_NUMBERS];
    uint32_t count = replicate_targets(coord, op, numbers, ARRAY_LEN(numbers)),
             i;

    for (i = 0; i < count; i++)
        replicate_mark_dirty(coord, op, numbers[i]);
}

/* Increments add up wherever they are merged, so they need no tenure to
 * survive. Two clients may then see the same number; strict mode prevents it.
 */
static bool
resend_counters(struct coord *coord, struct op *op)
{
    uint16_t numbers[RING_NUMBERS];
    uint32_t count, i, sent = 0;

    if (op_has(op, OP_RESENT) || is_beaten(op) ||
        op_write(op)->quorum.mode == MODE_STRICT)
        return false;
    for (i = 0; i < op->touched_count; i++) {
        if (op->touched[i].is_changed && !op->touched[i].is_counter)
            return false;
    }
    op_mark(op, OP_RESENT);
    count = replicate_targets(coord, op, numbers, ARRAY_LEN(numbers));
    for (i = 0; i < count; i++) {
        sent += replicate_send_current(coord, op, numbers[i], op->touched,
                                       op->touched_count, COPY_REPAIR);
    }
    return sent > 0;
}

static bool
was_taken(const struct op *op)
{
    bool is = op_write(op)->acked_count > 0;
    uint32_t i;

    for (i = 0; i < op_write(op)->standin_count; i++)
        is |= op_write(op)->standins[i].has_taken;
    return is;
}

/* Return true if another node or client may have seen the write: a copy was
 * accepted or lost, or its slot was read here in the meantime. */
static bool
was_shown(struct coord *coord, const struct op *op)
{
    bool is_shown = op_has(op, OP_MAY_HAVE_COPY) || was_taken(op);
    uint32_t i;

    for (i = 0; i < op->touched_count && !is_shown; i++) {
        uint32_t slot = op->touched[i].slot;

        store_lock(coord->store, slot);
        is_shown = op->touched[i].is_changed &&
                   atomic_load(&coord->replica->under_way[slot].is_shown);
        store_unlock(coord->store, slot);
    }
    return is_shown;
}

/* Return true if a later local write builds on this one. Running it again would
 * overwrite that write. */
static bool
is_followed(struct coord *coord, const struct op *op)
{
    bool is = op_write(op)->is_followed;
    uint32_t i;

    for (i = 0; i < op->touched_count && !is; i++) {
        const struct touched *touched = &op->touched[i];
        struct record record;

        if (!touched->is_changed) continue;
        store_lock(coord->store, touched->slot);
        is = store_head_of(coord->store, touched->slot, touched->hash,
                           coord_wall(coord), &record) &&
             record.stamp.bits > touched->newest.bits &&
             stamp_node(record.stamp) == coord->replica->self;
        store_unlock(coord->store, touched->slot);
    }
    return is;
}

/* Return true if the write may run again without being undone. Only an
 * overwrite may: another write could take effect twice. */
static bool
may_run_again(struct coord *coord, const struct op *op, bool is_shown)
{
    /* in strict mode a later write may depend on what was shown */
    return !op_write(op)->is_told &&
           (op_write(op)->quorum.mode != MODE_STRICT || !is_shown) &&
           op_decode_args(coord, buf_bytes(&op->args), op->arg_count) &&
           write_class_of(op->spec, coord->args, op->arg_count) ==
               WRITE_OVERWRITE &&
           !is_followed(coord, op);
}

/* Undo a write that is here alone and that nobody has seen. Return true if it
 * can then run again, here or at the new primary. */
static bool
take_back(struct coord *coord, struct op *op)
{
    if (op_write(op)->is_told || op_write(op)->is_followed ||
        was_shown(coord, op) || !put_back(coord, op)) {
        return false;
    }
    stat_add(&coord->replica->taken_back);
    mark_others(coord, op); /* anti-entropy may have spread it */
    return op->arg_count > 0;
}

static struct outcome
give_up(struct coord *coord, struct op *op)
{
    if (take_back(coord, op) || may_run_again(coord, op, was_shown(coord, op)))
        return outcome_wait(op, RETRY_MS);
    return outcome_of(op, OUTCOME_FAILED);
}

/* ---- sending again ---- */

/* The present state of a write's tenures, best first. */
enum standing {
    STANDING_FIRM, /* held, for the present owner lists */
    STANDING_OPEN, /* promised; the keys must be fetched from the promisers */
    STANDING_NONE, /* being requested again */
    STANDING_LOST, /* promised to another node */
};

/* The slot must be locked. */
static enum standing
standing_of_one(struct coord *coord, const struct op *op,
                const struct touched *touched)
{
    struct slot_state *state = &coord->replica->slots[touched->slot];

    /* RING_NOBODY: an owner restarted, and its ceiling ended the tenure */
    if (state->promised_to != coord->replica->self &&
        state->promised_to != RING_NOBODY)
        return STANDING_LOST;
    if (!coord_holds_tenure(coord, touched->slot) ||
        (op_write(op)->quorum.mode == MODE_STRICT && state->is_lacking)) {
        state->is_wanted = true;
        return STANDING_NONE;
    }
    if (state->tenure == TENURE_HELD ||
        fetch_is_done(op, touched, state->promised)) {
        return STANDING_FIRM;
    }
    /* a short tenure's promisers may lack acknowledged writes */
    return state->is_short ? STANDING_NONE : STANDING_OPEN;
}

static enum standing
standing_of(struct coord *coord, const struct op *op)
{
    enum standing worst = STANDING_FIRM;
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];
        enum standing one;

        if (!touched->is_changed && !touched->is_witness) continue;
        store_lock(coord->store, touched->slot);
        one = standing_of_one(coord, op, touched);
        store_unlock(coord->store, touched->slot);
        if (one > worst) worst = one;
    }
    return worst;
}

/* Return the only changed key, or NULL if there are several or a witness. */
static const struct touched *
only_changed(const struct op *op)
{
    const struct touched *changed = NULL;
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        if (op->touched[i].is_witness) return NULL;
        if (!op->touched[i].is_changed) continue;
        if (changed != NULL) return NULL;
        changed = &op->touched[i];
    }
    return changed;
}

static uint32_t
holder_of(struct coord *coord, uint32_t slot)
{
    uint32_t holder;

    store_lock(coord->store, slot);
    holder = coord->replica->slots[slot].promised_to;
    store_unlock(coord->store, slot);
    return holder;
}

/*
 * The tenure moved to another node between the execution and the copies, as it
 * does when an owner joins or returns. The write is older than the new tenure.
 * If the new holder accepts it before writing the key itself, it is as if the
 * holder had found it at the start, and W copies acknowledge it. This works for
 * one key only: several would be accepted one by one. Sets *is_wanted if the
 * holder is unreachable.
 */
static void
hand_over(struct coord *coord, struct op *op, bool *is_wanted)
{
    const struct touched *changed = only_changed(op);
    uint32_t holder;

    if (changed == NULL || op->basis != BASIS_FULL_TENURE) return;
    holder = holder_of(coord, changed->slot);
    if (holder == RING_NOBODY || !coord_link_is_usable(coord, holder)) {
        *is_wanted = true;
    } else {
        store_lock(coord->store, changed->slot);
        deposed_note_grant(&coord->replica->slots[changed->slot],
                           changed->newest);
        store_unlock(coord->store, changed->slot);
        (void)replicate_send_current(coord, op, holder, changed, 1, COPY_ADOPT);
    }
}

/* The write has a new stamp, so earlier acknowledgements no longer count. */
static void
forget_acks(struct op *op)
{
    if (was_taken(op)) op_mark(op, OP_MAY_HAVE_COPY);
    op_write(op)->acked_count = op_write(op)->standin_count = 0;
    op->run++;
}

static bool
restamp_string(struct coord *coord, struct touched *touched,
               const struct record *current)
{
    struct stamp stamp =
        store_mint(coord->store, touched->slot, coord_wall(coord));
    struct wire_reader reader;
    struct record record;
    struct store_key key;
    bool is_stored;

    coord->scratch.used = 0;
    record_write(&coord->scratch, current); /* copy it out of its object */
    reader = wire_reader(buf_bytes(&coord->scratch));
    if (!record_read(&reader, &record)) return false;
    if (record.has_expiry && record.expire_stamp.bits == record.stamp.bits)
        record.expire_stamp = stamp;
    record.stamp = stamp;
    key = store_key(coord->store, record.db, record.key);
    is_stored = store_merge(coord->store, &key, &record, coord_wall(coord),
                            NULL) == STORE_STORED;
    touched->newest = store_newest(coord->store, &key);
    return is_stored;
}

/* Unfenced changes to a map merge under any tenure. Any other change moves the
 * base, which under a short tenure could displace acknowledged writes. */
static bool
restamp_collection(struct coord *coord, struct touched *touched,
                   const struct record *record, bool is_short)
{
    struct store_key key;

    if (record->source != NULL &&
        overlay_summary(record->source).base.bits < touched->newest.bits) {
        return true;
    }
    coord->scratch.used = 0;
    wire_put_raw(&coord->scratch, record->key); /* its object may move */
    key = store_key(coord->store, record->db, buf_bytes(&coord->scratch));
    if (is_short) return false;
    replica_saw_tenure(coord->replica, key.slot,
                       coord->replica->slots[key.slot].promised);
    if (store_restamp(coord->store, &key, coord_wall(coord)) != ERR_OK)
        return false;
    touched->newest = store_newest(coord->store, &key);
    return true;
}

/*
 * Give a key that was written under an earlier tenure a stamp of the present
 * one. Another node's tenure may lie between them, and the old version would
 * then be out of tenure everywhere. Return false if it is no longer the newest.
 */
static bool
write_again(struct coord *coord, struct op *op, struct touched *touched)
{
    struct slot_state *state = &coord->replica->slots[touched->slot];
    struct record record;
    bool is_firm, is_written;

    store_lock(coord->store, touched->slot);
    is_firm = standing_of_one(coord, op, touched) == STANDING_FIRM;
    is_written = is_firm && state->promised.bits == touched->tenure.bits;
    if (is_firm && !is_written &&
        store_record_of(coord->store, touched->slot, touched->hash,
                        coord_wall(coord), &record) &&
        replicate_is_current(coord, touched, &record)) {
        bool is_short =
            quorum_is_short(coord, op_write(op)->quorum, touched->slot);

        if (record.stamp.bits != touched->newest.bits)
            op_write(op)->is_followed = true;
        is_written = record_is_collection(&record)
                         ? restamp_collection(coord, touched, &record, is_short)
                         : restamp_string(coord, touched, &record);
        touched->is_held = touched->is_first_held = false;
        if (touched->tenure.bits == state->last_written.bits)
            capture_note_tenure(coord, touched);
        touched->tenure = state->promised;
        if (op->basis == BASIS_FULL_TENURE && is_short)
            op->basis = BASIS_SHORT_TENURE;
        forget_acks(op);
    } else if (is_firm && !is_written) {
        is_written = replicate_is_removed(coord, touched, &record);
    }
    store_unlock(coord->store, touched->slot);
    return is_written;
}

/* Sets *is_wanted if no other owner is reachable. */
static void
send_again(struct coord *coord, struct op *op, bool *is_wanted)
{
    uint16_t numbers[RING_NUMBERS];
    uint32_t count = replicate_targets(coord, op, numbers, ARRAY_LEN(numbers));
    uint32_t i, k;

    for (i = 0; i < count && !coord_link_is_usable(coord, numbers[i]); i++)
        ;
    if (i == count) {
        *is_wanted = true;
        return;
    }
    for (k = 0; k < op->touched_count; k++) {
        if (op->touched[k].is_changed && !op->touched[k].is_counter &&
            !write_again(coord, op, &op->touched[k])) {
            mark_others(coord, op); /* earlier keys have new stamps */
            return;
        }
    }
    for (i = 0; i < count; i++) {
        if (!replicate_send_current(coord, op, numbers[i], op->touched,
                                    op->touched_count, COPY_PLAIN)) {
            replicate_mark_dirty(coord, op, numbers[i]);
        }
    }
}

static struct outcome
resend_later(struct coord *coord, struct op *op)
{
    op_set_timer(coord, op, RETRY_MS);
    return outcome_none();
}

/* Return true if remote copies replace local ones that have failed or are late.
 */
static bool
takes_remote_copies(struct coord *coord, const struct op *op)
{
    if (op_write(op)->quorum.scope != SCOPE_LOCAL ||
        replicate_count(coord, op) == COPIES_TOO_FEW)
        return false;
    capture_note_accepted(coord, op);
    return true;
}

struct outcome
write_retry_resend(struct coord *coord, struct op *op)
{
    enum standing standing;
    bool is_wanted = false;

    op->retry_ms = INT64_MAX;
    if (takes_remote_copies(coord, op)) return outcome_of(op, OUTCOME_DONE);
    standing = standing_of(coord, op);
    if (!is_beaten(op)) op_write(op)->conflict = CONFLICT_NONE;
    switch (standing) {
    case STANDING_FIRM: send_again(coord, op, &is_wanted); break;
    case STANDING_OPEN:
    case STANDING_NONE:
        /* a former owner cannot renew its tenure */
        if (op->out == 0 && op->basis != BASIS_STAND_IN &&
            !op_is_owned_by(coord, op, coord->replica->self)) {
            (void)resend_counters(coord, op);
            break;
        }
        if (op->out == 0 && may_run_again(coord, op, was_shown(coord, op)))
            break;
        if (standing == STANDING_OPEN && op->out == 0 && op->loans == NULL &&
            fetch_for_resend(coord, op)) {
            return outcome_none();
        }
        coord_wake_keeper(coord);
        return resend_later(coord, op);
    case STANDING_LOST:
        if (op->out == 0) hand_over(coord, op, &is_wanted);
        break;
    }
    if (op->out > 0) return outcome_none();
    if (is_wanted && !is_beaten(op) &&
        !may_run_again(coord, op, was_shown(coord, op))) {
        return resend_later(coord, op);
    }
    return give_up(coord, op);
}

/* Return true if the write could still count under the new tenure: it is older
 * than that tenure, and the holder is reachable. */
static bool
can_be_adopted(struct coord *coord, const struct op *op)
{
    const struct touched *touched = &op->touched[0];
    uint32_t holder = holder_of(coord, touched->slot);
    bool is_older;

    if (holder == coord->replica->self) return true;
    store_lock(coord->store, touched->slot);
    is_older = touched->newest.bits <
               coord->replica->slots[touched->slot].promised.bits;
    store_unlock(coord->store, touched->slot);
    return is_older && holder != RING_NOBODY &&
           coord_link_is_usable(coord, holder);
}

/* Return true if the write may have been evicted and its tenure is being
 * renewed. Only the holder can send the eviction to an owner that lacks the
 * write's base. */
static bool
awaits_renewal(struct coord *coord, const struct op *op)
{
    bool may_be_evicted = false;
    uint32_t i;

    if (op_write(op)->conflict != CONFLICT_NONE || op->basis == BASIS_STAND_IN)
        return false;
    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];

        may_be_evicted |= touched->is_changed &&
                          touched->newest.bits <=
                              store_evicted(coord->store, touched->slot).bits;
    }
    return may_be_evicted && standing_of(coord, op) == STANDING_NONE;
}

struct outcome
write_retry_begin(struct coord *coord, struct op *op)
{
    if (takes_remote_copies(coord, op)) return outcome_of(op, OUTCOME_DONE);
    if (resend_counters(coord, op)) return outcome_none();
    if (awaits_renewal(coord, op)) return resend_later(coord, op);
    if (op_write(op)->conflict != CONFLICT_STALE) return give_up(coord, op);
    /* undo it now: regaining the tenure would show it to other owners */
    if (op->arg_count > 0 && !can_be_adopted(coord, op) && take_back(coord, op))
        return outcome_wait(op, RETRY_MS);
    return resend_later(coord, op);
}
