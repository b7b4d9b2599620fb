/*
 * All slots of a copy are locked, and all its owner lists, tenures and bases
 * checked. If one check fails, or a value must be pulled first, nothing is
 * merged. Otherwise every record is merged. A record that loses or does not fit
 * leaves the others in, but refuses the copy.
 */
#include "coord/copy_receive.h"

#include "coord/coord_link.h"
#include "coord/frames.h"
#include "coord/handoff.h"
#include "coord/prefetch.h"
#include "coord/primary_reads.h"
#include "coord/state.h"
#include "persist/journal.h"
#include "replica/deposed.h"
#include "replica/dirty.h"
#include "replica/evict.h"
#include "replica/merge.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "replica/wants.h"
#include "store/cold_collection.h"
#include "store/collection_changes.h"
#include "version/vector.h"

enum {
    COPY_RECORDS_MAX = 1 << 20,
    COPY_AGE_MAX_MS = 10 * 1000,
    IN_FLIGHT_MS = 250, /* an older change is not waited for */
};

/* In place of a reason to refuse: the copy is to be held. */
#define WAIT ((enum nack_why)255)

static void
nack(struct coord *coord, struct link *link, enum nack_why why,
     struct stamp stamp, struct stamp tenure, const struct record *record)
{
    struct frame frame = {.type = FRAME_NACK};
    size_t place = link_begin(link, &frame, coord_wall(coord));

    wire_put_u64(&link->out,
                 link->copies_taken - coord_link_of(link)->held_copies);
    wire_put_u8(&link->out, (uint8_t)why);
    wire_put_u64(&link->out, stamp.bits);
    if (record != NULL) {
        wire_put_u64(&link->out, tenure.bits);
        record_write(&link->out, record);
    }
    link_end(link, place, false, coord_now(coord));
    coord_link_of(link)->last_copy_taken = false;
    coord->effects.wake(coord->effects.self, link);
}

static bool
read_incoming(struct coord *coord, const struct link *link,
              struct wire_reader *reader, struct incoming *incoming)
{
    incoming->from = coord_link_of(link)->number;
    incoming->list_hash = wire_u32(reader);
    incoming->tenure.bits = wire_u64(reader);
    if (!record_read(reader, &incoming->record)) return false;
    if (!record_is_of_key(&incoming->record)) {
        incoming->slot = incoming->record.slot;
        return incoming->slot < coord->replica->slot_count;
    }
    incoming->key =
        prefetch_key(coord, incoming->record.db, incoming->record.key);
    incoming->slot = incoming->key.slot;
    return true;
}

/*
 * Return true if a read repair carries a version that was written after this
 * node had promised another tenure. Its writer was deposed, and it must not
 * replace what may be acknowledged here. Hints are exempt: they were
 * acknowledged as they are, and must be delivered.
 */
static bool
is_stale_repair(const struct coord *coord, const struct incoming *incoming,
                struct stamp *stamp)
{
    const struct slot_state *state = &coord->replica->slots[incoming->slot];
    struct stamp written = incoming->record.stamp;

    if (incoming->tenure.bits == 0 || state->promised_to == RING_NOBODY ||
        state->promised_to == coord->replica->self ||
        state->promised_to == stamp_node(written) ||
        state->promised.bits <= incoming->tenure.bits ||
        state->promised.bits > written.bits) {
        return false;
    }
    *stamp = state->promised;
    return true;
}

/* Return true if the key was overwritten here without having seen the version
 * that is handed over. It is then too late to adopt it. */
static bool
is_passed(struct coord *coord, const struct incoming *incoming)
{
    const struct record *record = &incoming->record;
    struct store_sight here;

    return store_look(coord->store, &incoming->key, coord_wall(coord), &here) &&
           here.newest.bits > record->stamp.bits &&
           !vector_covers(here.record.stamp, here.record.vector, record->stamp);
}

/* Check an under-replicated write of the previous primary. Once the holder of a
 * later tenure has adopted it, it counts as a write of that tenure. */
static enum nack_why
check_adopted(struct coord *coord, const struct incoming *incoming,
              struct stamp *stamp)
{
    const struct slot_state *state = &coord->replica->slots[incoming->slot];

    *stamp = state->promised;
    if (state->promised_to != coord->replica->self) return NACK_STALE;
    if (!coord_holds_tenure(coord, incoming->slot)) return NACK_LATER;
    if (state->promised.bits <= incoming->record.stamp.bits ||
        replica_is_out(coord->replica, incoming->slot, incoming->record.stamp,
                       incoming->tenure) ||
        is_passed(coord, incoming)) {
        return NACK_BEATEN;
    }
    return 0;
}

/* The same for a write that was evicted. It leaves no version that could beat
 * an older one, so the tenure must have stopped fetching those. */
static enum nack_why
check_adopted_eviction(struct coord *coord, const struct incoming *incoming,
                       struct stamp *stamp)
{
    const struct slot_state *state = &coord->replica->slots[incoming->slot];
    const struct record *record = &incoming->record;

    *stamp = state->promised;
    if (state->promised_to != coord->replica->self) return NACK_STALE;
    if (!coord_holds_tenure(coord, incoming->slot) ||
        state->tenure != TENURE_HELD)
        return NACK_LATER;
    if (state->promised.bits <= record->stamp.bits ||
        replica_is_out(coord->replica, incoming->slot, record->stamp,
                       incoming->tenure) ||
        !replica_may_adopt_evicted(coord->replica, incoming->slot,
                                   record->before, record->stamp,
                                   coord_wall(coord)))
        return NACK_FULL; /* NACK_BEATEN needs the key's name */
    return 0;
}

/* Return 0 if the record may be merged. */
static enum nack_why
check_incoming(struct coord *coord, const struct incoming *incoming,
               uint8_t flags, struct stamp *stamp)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), incoming->slot);
    uint32_t self = coord->replica->self;

    if (!ring_list_owns(list, self) && list->pending != self) return NACK_LIST;
    if (replica_is_disk_full(coord->replica)) return NACK_DISK;
    if (flags & COPY_ONE_OF_MANY) primary_reads_note(coord, incoming->slot);
    if ((flags & COPY_REPAIR) && (flags & COPY_SHORT)) {
        replica_saw_short(coord->replica, incoming->slot, incoming->tenure);
        return 0;
    }
    if (flags & COPY_REPAIR) {
        bool is_stale =
            !(flags & COPY_KEPT) && is_stale_repair(coord, incoming, stamp);

        return is_stale ? NACK_STALE : 0;
    }
    if (list->hash != incoming->list_hash) return NACK_LIST;
    if ((flags & COPY_ADOPT) && incoming->record.kind == RECORD_EVICTED)
        return check_adopted_eviction(coord, incoming, stamp);
    if ((flags & COPY_ADOPT) && !record_is_of_key(&incoming->record))
        return NACK_FULL; /* a flush is not handed over */
    if (flags & COPY_ADOPT) return check_adopted(coord, incoming, stamp);
    if (!replica_promise(coord->replica, incoming->slot, incoming->tenure,
                         stamp_node(incoming->tenure))) {
        *stamp = coord->replica->slots[incoming->slot].promised;
        return NACK_STALE;
    }
    if (flags & COPY_SHORT) {
        replica_saw_short(coord->replica, incoming->slot, incoming->tenure);
    } else {
        replica_saw_tenure(coord->replica, incoming->slot, incoming->tenure);
    }
    if (flags & COPY_HELD)
        deposed_note_completed(coord->replica, incoming->slot, incoming->tenure,
                               coord_wall(coord));
    return 0;
}

/* A read repair names the primary's latest version by a header or reference. */
static bool
is_early_header(struct coord *coord, const struct incoming *incoming,
                uint8_t flags)
{
    const struct record *record = &incoming->record;
    struct stamp here = store_newest(coord->store, &incoming->key);

    return flags == COPY_REPAIR && here.bits != 0 &&
           here.bits < record->stamp.bits &&
           coord_wall(coord) - stamp_wall_ms(record->stamp) < IN_FLIGHT_MS &&
           !wants_is_copying(coord->replica, incoming->key.hash);
}

/* Return true if a missing base may still arrive over another link. */
static bool
may_be_in_flight(struct coord *coord, const struct incoming *incoming,
                 struct stamp base)
{
    struct stamp stamp = incoming->record.stamp;

    if (stamp_wall_ms(stamp) - stamp_wall_ms(base) >= IN_FLIGHT_MS)
        return false;
    return store_version(coord->store, &incoming->key) != 0 ||
           (coord->replica->slots[incoming->slot].is_settled &&
            store_evicted(coord->store, incoming->slot).bits < stamp.bits);
}

static enum nack_why
check_guard(struct coord *coord, const struct incoming *incoming, bool may_wait)
{
    const struct record *guard = &incoming->record;

    if (replica_covers(coord->replica, &incoming->key, guard, incoming->from,
                       true, coord_wall(coord)))
        return 0;
    if (wants_is_copying(coord->replica, incoming->key.hash)) return NACK_LATER;
    return may_wait && may_be_in_flight(coord, incoming, guard->stamp)
               ? WAIT
               : NACK_LACKING;
}

/* Return true if the record names a value without carrying it. */
static bool
is_announcement(const struct record *record)
{
    return record->is_header || record->kind == RECORD_REFERENCE;
}

/* Return 0 unless the record builds on a version that is not here. */
static enum nack_why
check_base(struct coord *coord, const struct incoming *incoming, uint8_t flags,
           bool may_wait)
{
    const struct record *record = &incoming->record;
    enum changes_fit fit;
    struct stamp base;

    if (UNLIKELY(is_announcement(record))) {
        if (!record->is_header && (flags & COPY_GUARDED))
            return check_guard(coord, incoming, may_wait);
        return may_wait && is_early_header(coord, incoming, flags) ? WAIT : 0;
    }
    if (LIKELY(record->kind != RECORD_CHANGES)) return 0;
    if (cold_defer(coord->store, &incoming->key))
        return may_wait ? WAIT : NACK_LATER;
    fit = collection_changes_fit(coord->store, &incoming->key, record->value,
                                 &base);
    if (fit == CHANGES_FIT) return 0;
    if (wants_is_copying(coord->replica, incoming->key.hash)) return NACK_LATER;
    return may_wait && fit == CHANGES_EARLY &&
                   may_be_in_flight(coord, incoming, base)
               ? WAIT
               : NACK_LACKING;
}

static enum nack_why
merge_incoming(struct coord *coord, const struct incoming *incoming,
               uint8_t flags, struct stamp *stamp)
{
    const struct record *record = &incoming->record;
    const struct origin origin = {
        .from = incoming->from,
        .tenure = flags & COPY_SHORT ? STAMP_NEVER : incoming->tenure,
        .is_adopted = flags & COPY_ADOPT,
        .is_fresh = !(flags & COPY_REPAIR),
    };

    if (record->kind == RECORD_NOTHING) return 0;
    if (record->kind == RECORD_EVICTED) {
        (void)store_evict(coord->store, incoming->slot, record->before,
                          record->stamp, coord_wall(coord));
        if (flags & COPY_ADOPT) /* they ignore its sender's EVICT */
            replica_mark_others_dirty(coord->replica, incoming->slot);
        return 0;
    }
    if (record->kind == RECORD_FLOOR) {
        store_raise_floor(coord->store, incoming->slot, record->db,
                          record->stamp, coord_wall(coord));
        return 0;
    }
    if ((flags & COPY_REPAIR) &&
        replica_is_relic(coord->replica, incoming->from, &incoming->key,
                         record->stamp))
        return 0;
    if (flags & COPY_KEPT)
        replica_spread(coord->replica, incoming->slot, record);
    coord->has_applied |= record_is_collection(record);
    switch (replica_merge_from(coord->replica, &origin, &incoming->key, record,
                               coord_wall(coord), stamp)) {
    case STORE_STORED:
    case STORE_COVERED: return 0;
    case STORE_BEATEN: return NACK_BEATEN;
    case STORE_PENDING: return NACK_LATER;
    case STORE_LACKING: return NACK_LACKING;
    case STORE_FULL: return NACK_FULL;
    }
    return NACK_FULL;
}

static void
nack_beaten(struct coord *coord, struct link *link,
            const struct incoming *incoming, struct stamp stamp)
{
    const struct store_key *key = &incoming->key;
    struct record record;

    if (store_record(coord->store, key, coord_wall(coord), &record)) {
        replica_note_shown(coord->replica, key->slot);
        uncommitted_withhold(coord->replica, key->slot, key->hash,
                             coord_wall(coord), &record);
        nack(coord, link, NACK_BEATEN, stamp,
             replica_tenure_of(coord->replica, key->slot, record.stamp),
             &record);
    } else {
        nack(coord, link, NACK_BEATEN, stamp, STAMP_NEVER, NULL);
    }
}

/* The common case: one record. */
static bool
take_one(struct coord *coord, struct link *link,
         const struct incoming *incoming, uint8_t flags, bool may_wait)
{
    bool is_late = (flags & (COPY_REPAIR | COPY_ADOPT)) != 0;
    struct stamp stamp = STAMP_NEVER;
    enum nack_why why;
    bool is_merged;

    store_lock(coord->store, incoming->slot);
    why = check_incoming(coord, incoming, flags, &stamp);
    if (why == 0) why = check_base(coord, incoming, flags, may_wait);
    is_merged = why == 0;
    if (is_merged) why = merge_incoming(coord, incoming, flags, &stamp);
    if (is_late && why != WAIT) coord->replica->slots[incoming->slot].brought++;
    /* the local record includes it: see is_passed() */
    if (why == NACK_BEATEN && (flags & COPY_ADOPT) && is_merged) why = 0;
    if (why == NACK_BEATEN) {
        nack_beaten(coord, link, incoming, stamp);
    } else if (why != 0 && why != WAIT) {
        nack(coord, link, why, stamp, STAMP_NEVER, NULL);
    }
    store_unlock(coord->store, incoming->slot);
    return why != WAIT;
}

/* Merge the announcements, or the other records. Return the weightiest reason
 * to refuse the copy so far. One pull brings all keys of a reference's group.
 */
static enum nack_why
merge_some(struct coord *coord, const struct incoming *all, uint32_t count,
           uint8_t flags, bool are_announcements, struct stamp *stamp)
{
    bool is_late = (flags & (COPY_REPAIR | COPY_ADOPT)) != 0;
    enum nack_why why = 0;
    uint32_t i;

    for (i = 0; i < count; i++) {
        const struct record *record = &all[i].record;
        bool is_reference = record->kind == RECORD_REFERENCE;
        enum nack_why one;

        if (is_announcement(record) != are_announcements ||
            (is_reference && ((flags & COPY_GUARDED) || why == NACK_LATER)))
            continue;
        one = merge_incoming(coord, &all[i], flags, stamp);
        if (is_late) coord->replica->slots[all[i].slot].brought++;
        if (one != 0 && why != NACK_BEATEN) why = one;
    }
    return why;
}

/* Merge several records under all their locks. */
static bool
take_many(struct coord *coord, struct link *link, struct incoming *all,
          uint32_t count, uint8_t flags, bool may_wait)
{
    struct stamp stamp = STAMP_NEVER;
    enum nack_why why = 0;
    uint32_t i;

    for (i = 0; i < count; i++)
        cmd_slots_add(coord->env, all[i].slot);
    cmd_slots_lock(coord->env);
    journal_group_begin(coord->store, coord->env->slots,
                        coord->env->slot_count);
    for (i = 0; i < count && why == 0; i++)
        why = check_incoming(coord, &all[i], flags, &stamp);
    for (i = 0; i < count && why == 0; i++)
        why = check_base(coord, &all[i], flags, may_wait);
    if (why == 0) why = merge_some(coord, all, count, flags, true, &stamp);
    if (why == 0) {
        why = merge_some(coord, all, count, flags, false, &stamp);
        coord->has_applied = true;
    }
    cmd_slots_unlock(coord->env);
    if (why != 0 && why != WAIT)
        nack(coord, link, why, stamp, STAMP_NEVER, NULL);
    return why != WAIT;
}

static void
take_for_another(struct coord *coord, struct link *link,
                 struct wire_reader *reader, uint64_t count, uint32_t target,
                 bool is_short)
{
    bool is_kept = target < RING_NUMBERS && target != RING_NOBODY;
    struct incoming one;
    uint64_t i;

    for (i = 0; i < count; i++) {
        if (!read_incoming(coord, link, reader, &one)) {
            link_break(link, "malformed COPY frame");
            return;
        }
        if (is_kept) is_kept = handoff_keep(coord, target, &one, is_short);
    }
    if (!is_kept) nack(coord, link, NACK_FULL, STAMP_NEVER, STAMP_NEVER, NULL);
}

static bool
take_copy(struct coord *coord, struct link *link, const struct frame *frame,
          bool may_wait)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint8_t flags = wire_u8(&reader);
    uint32_t target = flags & COPY_HINT ? wire_u16(&reader) : RING_NOBODY;
    uint64_t count = wire_varint(&reader), i;
    struct incoming one, *all;
    bool is_handled = true;

    coord_link_of(link)->last_copy_taken = true;
    if (replica_map(coord->replica) == NULL) {
        nack(coord, link, NACK_LIST, STAMP_NEVER, STAMP_NEVER, NULL);
        return true;
    }
    if (link_frame_age_ms(link, frame, coord_wall(coord)) > COPY_AGE_MAX_MS) {
        nack(coord, link, NACK_FULL, STAMP_NEVER, STAMP_NEVER, NULL);
        return true;
    }
    /* a record has at least 12 bytes before it */
    if (count == 0 || count > frame->payload.size / 12 ||
        count > COPY_RECORDS_MAX) {
        link_break(link, "malformed COPY frame");
        return true;
    }
    if (flags & COPY_HINT) {
        take_for_another(coord, link, &reader, count, target,
                         (flags & COPY_SHORT) != 0);
        return true;
    }
    if (LIKELY(count == 1)) {
        if (!read_incoming(coord, link, &reader, &one)) {
            link_break(link, "malformed COPY frame");
            return true;
        }
        return take_one(coord, link, &one, flags, may_wait);
    }
    all = mem_must_array(NULL, count, sizeof(*all));
    for (i = 0; i < count; i++) {
        if (!read_incoming(coord, link, &reader, &all[i])) break;
    }
    if (i == count) {
        is_handled =
            take_many(coord, link, all, (uint32_t)count, flags, may_wait);
    } else {
        link_break(link, "malformed COPY frame");
    }
    mem_free(all);
    return is_handled;
}

bool
copy_receive(struct coord *coord, struct link *link, const struct frame *frame,
             bool may_wait)
{
    if (!take_copy(coord, link, frame, may_wait)) return false;
    stat_add(&coord->stats.copies_taken);
    return true;
}
