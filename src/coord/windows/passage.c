#include "coord/windows/passage.h"

#include "base/hash.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/pause.h"
#include "cluster/replication/host/transactions.h"
#include "coord/quorum.h"
#include "coord/windows/access.h"
#include "storage/store/replicate.h"

/* A waiting request renews its place at each attempt. No rule depends on this
 * time: one that has lost its place waits for all holds again. */
enum { PLACE_MS = 100 };
/* A younger hold is simply waited for, which saves looking up its orderer. */
enum { STUCK_MS = 50 };
enum { LATE_MS = 5 }; /* beyond twice a hold's usual time */

static inline bool
conflicts(const struct ledger_lock *lock, const struct cmd_call *call)
{
    return lock->access.does != 0 || (access_of(call).does & lock->notices);
}

static const struct ledger_record *
older(const struct ledger_record *one, const struct ledger_record *other)
{
    return one == NULL || other->serial < one->serial ? other : one;
}

const struct ledger_record *
passage_conflict(const struct local_set *local, const struct cmd_call *call)
{
    const struct ledger_record *oldest = NULL;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (uint32_t i = 0; local->ledger.holds > 0 && i < count; i++) {
        for (const struct ledger_lock *lock = NULL;
             (lock = ledger_next_hold(&local->ledger, keys[i].hash, lock));) {
            if (conflicts(lock, call)) oldest = older(oldest, lock->record);
        }
    }
    return oldest;
}

/* ---- Who may pass ---- */

/* Where an op stands among the holds. */
struct standing {
    uint64_t found;                    /* UINT64_MAX: it passes none */
    const struct ledger_record *place; /* NULL: it has none */
};

static bool
can_queue(const struct op *op, const struct local_set *local)
{
    return !op_is_batch(op) && !op_is_branch(op) &&
           rset_own_tenure(local->log) != 0;
}

static struct standing
standing_of(const struct op *op, const struct local_set *local,
            const struct cmd_call *call)
{
    const struct passage *passage = &op->passage;
    struct standing standing = {UINT64_MAX, NULL};
    uint32_t count;

    (void)cmd_located_keys(call, &count);
    if (!can_queue(op, local) || passage->tenure != rset_own_tenure(local->log))
        return standing;
    if (passage->place != 0)
        standing.place = ledger_find(&local->ledger, passage->place);
    if (standing.place != NULL) {
        standing.found = standing.place->serial;
    } else if (count == 1 && passage->place == 0) {
        standing.found = passage->found;
    }
    return standing;
}

/* The op takes effect before the hold's window, which may be in the past. So
 * nobody must have seen the op's keys since then. A piece that only reads a key
 * does not ensure that, and neither does a piece with another ordering set. */
static bool
is_younger(struct standing standing, const struct ledger_lock *lock,
           const struct cmd_call *call)
{
    const struct ledger_record *hold = lock->record, *place = standing.place;

    if (hold == place) return true;
    if (max_u64(hold->serial, hold->unordered) <= standing.found ||
        (access_of(call).does & lock->access.forbids))
        return false;
    if (place == NULL) return lock->access.does != 0;
    return hold->note.kind == LEDGER_PLACE ||
           passage_are_compatible(&hold->note, ledger_set_at(&place->note, 0),
                                  place->note.copies);
}

bool
passage_is_overwritten(struct store *store, const struct store_key *key,
                       struct stamp since)
{
    struct store_sight sight;

    return store_look(store, key, 0, &sight) &&
           stamp_is_provisional(sight.record.stamp) &&
           sight.record.stamp.bits > since.bits;
}

static bool
lacks_quorum(const struct coord *coord, uint64_t set)
{
    struct set_route route;

    return sets_route(coord->ordered.sets, set, &route) &&
           route.is_without_quorum;
}

bool
passage_awaits_quorum(const struct coord *coord,
                      const struct ledger_record *record, uint64_t set)
{
    return coord_now(coord) - record->since_ms >= STUCK_MS &&
           lacks_quorum(coord, set);
}

bool
passage_is_stuck(const struct coord *coord, const struct ledger_record *record)
{
    return ledger_is_hold(&record->note) &&
           passage_awaits_quorum(coord, record,
                                 ledger_set_at(&record->note, 0));
}

bool
passage_suits_quorum(const struct coord *coord, const struct cmd_call *call)
{
    struct impact_quorums needs = quorum_needs(coord, call);

    return !needs.is_strict && !needs.is_per_datacenter;
}

static NOINLINE bool
is_passable_in_outage(const struct coord *coord, const struct op *op,
                      const struct ledger_record *hold,
                      const struct cmd_call *call)
{
    return !op_is_batch(op) && !op_is_branch(op) &&
           passage_is_stuck(coord, hold) && passage_suits_quorum(coord, call) &&
           !op_is_watching(call);
}

/* The client of a stuck piece may have had OK. So in a set with a quorum, a
 * command passes it only if the piece cannot change that command's result. Only
 * a caller with the key's slot locked gives `key`. */
static NOINLINE bool
is_independent(const struct coord *coord, const struct local_set *local,
               struct ledger_lock *lock, const struct cmd_call *call,
               const struct store_key *key)
{
    struct window_head head;

    /* A wide piece skips nothing, since other pieces leave such stamps too. */
    if (key != NULL && lock->record->note.copies == 0 &&
        window_head_read(lock->record->note.head, &head))
        lock->is_overwritten = passage_is_overwritten(
            call->store, key, (struct stamp){head.stamp});
    return lock->access.does == 0 || lock->is_overwritten ||
           write_class_of(call->spec, call->args, call->arg_count) >=
               WRITE_DELETE ||
           lacks_quorum(coord, local->set->id);
}

struct obstacles {
    const struct ledger_record *oldest, *youngest;
};

/* With `exec`, note what passing means for the execution. */
static struct obstacles
find_obstacles(const struct coord *coord, const struct op *op,
               const struct local_set *local, const struct cmd_call *call,
               struct execution *exec)
{
    struct standing standing = standing_of(op, local, call);
    struct obstacles found = {0};
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (uint32_t i = 0; local->ledger.holds > 0 && i < count; i++) {
        for (struct ledger_lock *lock = NULL;
             (lock = ledger_next_hold(&local->ledger, keys[i].hash, lock));) {
            struct ledger_record *hold = lock->record;

            if (!conflicts(lock, call) || hold == standing.place) continue;
            /* A piece takes a provisional stamp for that of a later write. */
            if (is_younger(standing, lock, call) &&
                !(op->set.has_standins && hold->note.kind == LEDGER_PIECE &&
                  hold->note.copies == 0)) {
                if (exec != NULL) hold->passed_ms = call->wall_ms;
            } else if (is_passable_in_outage(coord, op, hold, call) &&
                       is_independent(coord, local, lock, call,
                                      exec != NULL ? &keys[i] : NULL)) {
                if (exec != NULL) exec->is_after_holds = true;
            } else {
                found.oldest = older(found.oldest, hold);
                if (found.youngest == NULL ||
                    hold->serial > found.youngest->serial)
                    found.youngest = hold;
            }
            if (exec != NULL) exec->has_passed = true;
        }
    }
    return found;
}

const struct ledger_record *
passage_obstacle(const struct coord *coord, const struct op *op,
                 const struct local_set *local, const struct cmd_call *call,
                 uint64_t *youngest)
{
    struct obstacles found = find_obstacles(coord, op, local, call, NULL);

    if (found.youngest != NULL) *youngest = found.youngest->note.transaction;
    return found.oldest;
}

bool
passage_allows(struct execution *exec, const struct cmd_call *call)
{
    return find_obstacles(exec->coord, exec->op, exec->local, call, exec)
               .oldest == NULL;
}

/* ---- Late pieces ---- */

bool
passage_is_distant(const struct coord *coord, const struct window_head *piece)
{
    const struct ring_view *view = coord->view;

    return ring_view_dc(view, piece->origin.session >> 8) !=
           ring_view_dc(view, view->self);
}

/* The RUN of a distant coordinator is a round trip of the WAN away. */
void
passage_hasten(struct coord *coord, const struct local_set *local,
               struct ledger_record *piece, uint64_t since)
{
    struct window_head head;

    if (piece->note.kind != LEDGER_PIECE || piece->is_awaited ||
        piece->asked > since || !window_head_read(piece->note.head, &head) ||
        (!passage_is_distant(coord, &head) &&
         coord_now(coord) - piece->since_ms <
             LATE_MS + 2 * local->windows.held_us / 1000))
        return;
    piece->is_awaited = true;
    coord->windows.sweep_ms = 0;
}

/* ---- Places ---- */

/* Return true if the call needs a place, and find the ordering set of the holds
 * on its keys. If they differ it is 0, which keeps all new pieces out. */
static bool
needs_place(const struct local_set *local, const struct cmd_call *call,
            uint64_t *orderer, uint8_t *is_wide)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    bool is_needed = count > 1, is_first = true;

    for (uint32_t i = 0; i < count; i++) {
        for (const struct ledger_lock *lock = NULL;
             (lock = ledger_next_hold(&local->ledger, keys[i].hash, lock));) {
            const struct ledger_note *hold = &lock->record->note;

            is_needed |= conflicts(lock, call) &&
                         (lock->access.does == 0 ||
                          (access_of(call).does & lock->access.forbids));
            if (is_first) {
                *orderer = ledger_set_at(hold, 0);
                *is_wide = hold->copies;
            } else if (!passage_are_compatible(hold, *orderer, *is_wide)) {
                *orderer = 0;
            }
            is_first = false;
        }
    }
    return is_needed;
}

static void
append_note(struct local_set *local, const struct ledger_note *note)
{
    const struct bytes nothing = bytes_of(NULL, 0);
    struct buf notes = {0};

    ledger_note_write(&notes, note);
    durable_begin(local->sets);
    (void)local_set_append_notes(local, NULL, nothing, nothing,
                                 buf_bytes(&notes));
    buf_deinit(&notes);
}

/* A set that is about to be empty takes no new holds, so none can starve it. */
static bool
takes_places(const struct local_set *local)
{
    return local_set_may_write(local) && !transactions_are_draining(local) &&
           !sets_are_paused(local->sets) && !local_set_lacks_space(local) &&
           local->sets->time.now_ms >= local->flush_ms &&
           ledger_holder(&local->ledger, FLUSH_LOCK_HASH) == NULL;
}

static void
take_place(struct coord *coord, struct op *op, struct local_set *local,
           const struct cmd_call *call)
{
    struct ledger_note note = {.kind = LEDGER_PLACE};
    struct buf *fields = &coord->windows.fields;
    struct ledger_access access = {.does = access_of(call).does};
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    uint64_t orderer = 0;

    if (!needs_place(local, call, &orderer, &note.copies) ||
        !takes_places(local))
        return;
    fields->used = 0;
    wire_put_u64(fields, orderer);
    for (uint32_t i = 0; i < count; i++)
        ledger_hold_write(fields, keys[i].slot, keys[i].hash, access);
    note.transaction = op->passage.place =
        hash_mix(op->passage.tenure, local->sets->ledgers.serial) | UINT64_C(1)
                                                                        << 63;
    note.sets = bytes_of(fields->data, LEDGER_SET_BYTES);
    note.keys = buf_rest(fields, LEDGER_SET_BYTES);
    append_note(local, &note);
}

bool
passage_wait(struct coord *coord, struct op *op, struct local_set *local,
             const struct cmd_call *call, const struct ledger_record *obstacle)
{
    struct passage *passage = &op->passage;
    uint64_t tenure = rset_own_tenure(local->log);
    struct ledger_record *place;

    if (!can_queue(op, local)) return call->lease_owner == 0;
    if (passage->tenure != tenure ||
        (passage->place != 0 &&
         ledger_find(&local->ledger, passage->place) == NULL))
        *passage = (struct passage){tenure, local->sets->ledgers.serial, 0,
                                    passage->awaited};
    if (passage->place == 0) take_place(coord, op, local, call);
    place = passage->place != 0 ? ledger_find(&local->ledger, passage->place)
                                : NULL;
    passage_hasten(coord, local,
                   ledger_find(&local->ledger, obstacle->note.transaction),
                   place != NULL ? place->serial : passage->found);
    if (place == NULL) return obstacle->serial <= passage->found;
    place->resolve_ms = coord_now(coord) + PLACE_MS;
    return obstacle->serial < place->serial;
}

void
passage_remove_place(struct local_set *local, uint64_t id)
{
    append_note(local, &(struct ledger_note){.kind = LEDGER_REMOVAL,
                                             .transaction = id});
}

void
passage_leave(struct op *op, struct local_set *local)
{
    if (local != NULL && local_set_may_write(local) &&
        ledger_find(&local->ledger, op->passage.place) != NULL)
        passage_remove_place(local, op->passage.place);
    op->passage = (struct passage){0};
}
