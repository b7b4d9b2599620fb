#include "replica/tenure_history.h"

#include "persist/journal.h"
#include "replica/replica.h"

/* Into an array of `room`, the newest first. The oldest falls out, and is the
 * newest of the dropped then. False: it was there, or is that one. */
static bool
insert(struct stamp *tenures, uint32_t room, struct stamp *dropped,
       struct stamp tenure)
{
    struct stamp out = tenures[room - 1];
    uint32_t at = 0, i;

    while (at < room && tenures[at].bits > tenure.bits)
        at++;
    if (at < room && tenures[at].bits == tenure.bits) return false;
    if (at == room) out = tenure;
    for (i = room - 1; i > at; i--)
        tenures[i] = tenures[i - 1];
    if (at < room) tenures[at] = tenure;
    dropped->bits = max_u64(dropped->bits, out.bits);
    return at < room;
}

/* A full disk keeps what it has left for cleaning. Until there is room again
 * nothing that is written under the tenure comes into the slot; and if the
 * process ends before, the others tell of it when copies are compared. */
static void
log_tenure(struct replica *replica, uint32_t slot, struct stamp tenure,
           bool is_short)
{
    if (replica_is_disk_full(replica)) {
        replica->slots[slot].has_unlogged = true;
    } else {
        journal_tenure(replica->store, slot, tenure, is_short);
    }
}

static bool
has_successor(const struct stamp *tenures, uint32_t at)
{
    uint32_t i;

    for (i = 0; i < at; i++) {
        if (stamp_node(tenures[i]) == stamp_node(tenures[at])) return true;
    }
    return false;
}

/* A full list keeps the last tenure of each node. A node that was paused may
 * still write under it, and that version must be known to be out of tenure. */
void
replica_saw_tenure(struct replica *replica, uint32_t slot, struct stamp tenure)
{
    struct slot_state *state = &replica->slots[slot];
    struct stamp all[TENURES_KEPT + 1], none = {0}, out;
    uint32_t at = TENURES_KEPT;

    if (LIKELY(state->full[0].bits == tenure.bits)) return;
    memcpy(all, state->full, sizeof(state->full));
    all[TENURES_KEPT] = STAMP_NEVER;
    if (!insert(all, TENURES_KEPT + 1, &none, tenure)) return;
    while (at > 0 && all[at].bits != 0 && !has_successor(all, at))
        at--;
    if (at == 0) at = TENURES_KEPT;
    out = all[at];
    state->full_dropped.bits = max_u64(state->full_dropped.bits, out.bits);
    if (stamp_node(out) == replica->self && out.bits > replica->ceiling.bits)
        state->own_dropped.bits = max_u64(state->own_dropped.bits, out.bits);
    memmove(all + at, all + at + 1, (TENURES_KEPT - at) * sizeof(out));
    memcpy(state->full, all, sizeof(state->full));
    if (out.bits != tenure.bits) log_tenure(replica, slot, tenure, false);
}

/* Return true if the same node began an earlier short tenure, with no full one
 * in between. That one already tells that its versions are in no full tenure.
 */
static bool
is_repeat(const struct slot_state *state, const struct stamp *shorts,
          uint32_t at)
{
    uint64_t since = state->full_dropped.bits;
    uint32_t i;

    for (i = TENURES_KEPT; i > 0; i--) {
        if (state->full[i - 1].bits < shorts[at].bits)
            since = max_u64(since, state->full[i - 1].bits);
    }
    for (i = at + 1; i <= SHORTS_KEPT && shorts[i].bits > since; i++) {
        if (stamp_node(shorts[i]) == stamp_node(shorts[at])) return true;
    }
    return false;
}

/* A full list gives up a repeat if it has one. Dropping the oldest entry hides
 * which versions of earlier full tenures are out of tenure, and these could
 * then beat acknowledged writes. */
void
replica_saw_short(struct replica *replica, uint32_t slot, struct stamp tenure)
{
    struct slot_state *state = &replica->slots[slot];
    struct stamp shorts[SHORTS_KEPT + 1] = {0}, none = {0}, out;
    uint32_t at = SHORTS_KEPT - 1;

    if (state->few[0].bits == tenure.bits) return;
    memcpy(shorts, state->few, sizeof(state->few));
    if (!insert(shorts, SHORTS_KEPT + 1, &none, tenure)) return;
    while (at > 0 && !is_repeat(state, shorts, at))
        at--;
    if (at == 0 || shorts[SHORTS_KEPT].bits == 0) at = SHORTS_KEPT;
    out = shorts[at];
    if (at == SHORTS_KEPT) {
        state->few_dropped.bits = max_u64(state->few_dropped.bits, out.bits);
    } else if (stamp_node(out) != replica->self) {
        state->few_repeated.bits = max_u64(state->few_repeated.bits, out.bits);
    }
    memmove(shorts + at, shorts + at + 1, (SHORTS_KEPT - at) * sizeof(out));
    memcpy(state->few, shorts, sizeof(state->few));
    if (out.bits != tenure.bits) log_tenure(replica, slot, tenure, true);
}

/* ---- in the log ---- */
static void
load_tenure(void *self, uint32_t slot, struct stamp tenure, bool is_short)
{
    if (is_short) {
        replica_saw_short(self, slot, tenure);
    } else {
        replica_saw_tenure(self, slot, tenure);
    }
}

static void
write_some(struct replica *replica, uint32_t slot, const struct stamp *tenures,
           uint32_t room, bool is_short)
{
    uint32_t i;

    for (i = 0; i < room && tenures[i].bits != 0; i++)
        journal_tenure(replica->store, slot, tenures[i], is_short);
}

/* Those that had no room, too: when they are read back they have none again. */
static void
write_tenures(void *self, uint32_t slot)
{
    struct replica *replica = self;
    const struct slot_state *state = &replica->slots[slot];

    write_some(replica, slot, state->full, TENURES_KEPT, false);
    write_some(replica, slot, &state->full_dropped, 1, false);
    write_some(replica, slot, state->few, SHORTS_KEPT, true);
    write_some(replica, slot, &state->few_dropped, 1, true);
}

static void
log_again(struct replica *replica)
{
    uint32_t slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        store_lock(replica->store, slot);
        if (replica->slots[slot].has_unlogged) write_tenures(replica, slot);
        replica->slots[slot].has_unlogged = false;
        store_unlock(replica->store, slot);
    }
}

void
replica_note_disk(struct replica *replica, bool is_full)
{
    if (LIKELY(replica_is_disk_full(replica) == is_full)) return;
    if (!is_full) log_again(replica); /* before copies come in */
    atomic_store(&replica->is_disk_full, is_full);
    if (!is_full) log_again(replica); /* what was seen meanwhile */
}

static bool
has_tenure(const void *self, uint32_t slot, struct stamp tenure, bool is_short)
{
    const struct replica *replica = self;
    const struct slot_state *state = &replica->slots[slot];
    const struct stamp *tenures = is_short ? state->few : state->full;
    uint32_t room = is_short ? SHORTS_KEPT : TENURES_KEPT, i;
    struct stamp dropped = is_short ? state->few_dropped : state->full_dropped;

    for (i = 0; i < room && tenures[i].bits > tenure.bits; i++)
        ;
    return tenure.bits != 0 && ((i < room && tenures[i].bits == tenure.bits) ||
                                dropped.bits == tenure.bits);
}

void
replica_log_tenures(struct replica *replica)
{
    const struct store_tenures tenures = {load_tenure, write_tenures,
                                          has_tenure, replica};

    store_set_tenures(replica->store, &tenures);
}

/* ---- which tenure a version belongs to ---- */

/* The latest of its minter's that began before it; STAMP_NEVER. */
static struct stamp
latest_of(const struct stamp *tenures, uint32_t count, struct stamp stamp)
{
    uint32_t i;

    for (i = 0; i < count && tenures[i].bits != 0; i++) {
        if (tenures[i].bits <= stamp.bits &&
            stamp_node(tenures[i]) == stamp_node(stamp)) {
            return tenures[i];
        }
    }
    return STAMP_NEVER;
}

/* A node that resumes may write under its old tenure, which its next one can
 * displace from the list at once. That version must not be attributed to an
 * earlier short tenure, or it would beat acknowledged writes by its stamp. */
static struct stamp
latest_full_of(const struct slot_state *state, struct stamp stamp)
{
    return (struct stamp){
        max_u64(latest_of(state->full, TENURES_KEPT, stamp).bits,
                latest_of(&state->own_dropped, 1, stamp).bits)};
}

struct stamp
replica_short_of(const struct replica *replica, uint32_t slot,
                 struct stamp stamp)
{
    const struct slot_state *state = &replica->slots[slot];
    struct stamp full = latest_full_of(state, stamp);
    struct stamp few = latest_of(state->few, SHORTS_KEPT, stamp);

    return few.bits > full.bits ? few : STAMP_NEVER;
}

struct stamp
replica_tenure_of(const struct replica *replica, uint32_t slot,
                  struct stamp stamp)
{
    const struct slot_state *state = &replica->slots[slot];
    struct stamp full = latest_full_of(state, stamp);
    struct stamp few = latest_of(state->few, SHORTS_KEPT, stamp);

    if (max_u64(few.bits, state->few_dropped.bits) > full.bits)
        return STAMP_NEVER;
    /* whoever has a version was told its tenure: that one was dropped */
    return full.bits != 0 ? full : state->full_dropped;
}

static bool
has_other_since(const struct stamp *tenures, uint32_t count, uint32_t self,
                struct stamp tenure)
{
    uint32_t i;

    for (i = 0; i < count && tenures[i].bits > tenure.bits; i++) {
        if (stamp_node(tenures[i]) != self) return true;
    }
    return false;
}

bool
replica_is_sole_since(const struct replica *replica, uint32_t slot,
                      struct stamp tenure)
{
    const struct slot_state *state = &replica->slots[slot];
    uint32_t self = replica->self;

    return state->promised_to == self &&
           state->full_dropped.bits <= tenure.bits &&
           state->few_dropped.bits <= tenure.bits &&
           state->few_repeated.bits <= tenure.bits &&
           !has_other_since(state->full, TENURES_KEPT, self, tenure) &&
           !has_other_since(state->few, SHORTS_KEPT, self, tenure);
}

bool
replica_is_out(const struct replica *replica, uint32_t slot, struct stamp stamp,
               struct stamp tenure)
{
    const struct slot_state *state = &replica->slots[slot];
    uint32_t i;

    if (tenure.bits == 0) return false;
    for (i = 0; i < TENURES_KEPT && state->full[i].bits > tenure.bits; i++) {
        if (state->full[i].bits > stamp.bits) continue;
        return stamp_node(state->full[i]) != stamp_node(stamp);
    }
    return false;
}
