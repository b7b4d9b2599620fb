/*
 * Each request first reserves its slots, then waits until they are idle.
 */
#include "coord/lend.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/lease_queue.h"
#include "coord/loans.h"
#include "coord/state.h"
#include "replica/loan.h"

enum {
    LENDINGS_MAX = 4096,      /* per worker */
    LENT_LATE_MS = 500,       /* grace period after the deadline */
    LEND_MOST_MS = 60 * 1000, /* limit on the requested time */
    LEND_BYTES_LEAST = 5,
    LENT_BYTES_LEAST = 18,
};

/* A loan that this node has granted or is asked for. */
struct lending {
    struct lending *next;
    struct link *link;
    struct lease *lease; /* owned; NULL for a commit */
    uint64_t request_id, loan;
    struct stamp above;
    int64_t deadline_ms;
    int64_t ask_ms;      /* when to wake the keeper again */
    int64_t patience_ms; /* end of the wait for last copies; 0: not begun */
    uint32_t from, count;
    uint32_t kept; /* this many slots are reserved */
    bool is_lent, is_commit;
    uint16_t slots[];
};

/* End a loan. The keeper reacquires tenures that were not returned. */
static void
drop(struct coord *coord, struct lending **place)
{
    struct lending *lending = *place;
    bool is_missing = false;
    uint32_t i;

    for (i = 0; i < lending->kept; i++) {
        uint32_t slot = lending->slots[i];

        store_lock(coord->store, slot);
        if (replica_keep_end(coord->replica, slot, lending->from,
                             lending->loan) &&
            coord->replica->slots[slot].tenure == TENURE_NONE) {
            is_missing = true;
        }
        store_unlock(coord->store, slot);
    }
    if (is_missing) {
        coord_wake_keeper(coord);
    }
    *place = lending->next;
    coord->lending_count--;
    lease_queue_leave(coord, &lending->lease);
    mem_free(lending);
    loans_note_freed(coord);
}

static bool
keep_all(struct coord *coord, struct lending *lending)
{
    bool is_kept =
        lending->lease == NULL ||
        leases_try(lease_table(coord), lending->lease, coord_now(coord));

    while (lending->kept < lending->count && is_kept) {
        uint32_t slot = lending->slots[lending->kept];

        store_lock(coord->store, slot);
        is_kept = replica_keep_for(coord->replica, slot, lending->from,
                                   lending->loan);
        store_unlock(coord->store, slot);
        if (is_kept) lending->kept++;
    }
    return is_kept;
}

/* What stands in the way of lending, worst first. */
enum ready { READY_MISSING, READY_WRITTEN, READY_COPIED, READY };

static enum ready
look_at(struct coord *coord, const struct lending *lending)
{
    struct replica *replica = coord->replica;
    enum ready ready = READY;
    uint32_t i;

    for (i = 0; i < lending->count; i++) {
        uint32_t slot = lending->slots[i];
        enum ready one = READY;

        store_lock(coord->store, slot);
        if (replica->slots[slot].tenure == TENURE_NONE) {
            replica->slots[slot].is_wanted = true;
            one = READY_MISSING;
        } else if (!replica_is_still(replica, slot, false)) {
            one = READY_WRITTEN;
        } else if (!replica_is_still(replica, slot, true)) {
            one = READY_COPIED;
        }
        store_unlock(coord->store, slot);
        if (one < ready) ready = one;
    }
    return ready;
}

static bool
is_ready(struct coord *coord, struct lending *lending)
{
    int64_t now_ms = coord_now(coord);

    switch (look_at(coord, lending)) {
    case READY: return true;
    case READY_COPIED:
        if (lending->patience_ms == 0)
            lending->patience_ms = now_ms + LOAN_LINGER_MS;
        return now_ms >= lending->patience_ms;
    case READY_WRITTEN: return false;
    case READY_MISSING:
        if (now_ms < lending->ask_ms) return false;
        lending->ask_ms = now_ms + RETRY_MS;
        coord_wake_keeper(coord);
        return false;
    }
    return false;
}

static void
lend(struct coord *coord, struct lending *lending)
{
    struct frame frame = {.type = FRAME_LENT,
                          .request_id = lending->request_id};
    struct link *link = lending->link;
    size_t place = link_begin(link, &frame, coord_wall(coord));
    uint32_t i;

    wire_put_u64(&link->out, lending->loan);
    wire_put_varint(&link->out, lending->count);
    for (i = 0; i < lending->count; i++) {
        struct handover handover;

        store_lock(coord->store, lending->slots[i]);
        handover =
            replica_hand_over(coord->replica, lending->slots[i], lending->from,
                              lending->above, coord_wall(coord));
        store_unlock(coord->store, lending->slots[i]);
        handover_write(&link->out, lending->slots[i], &handover);
    }
    link_end(link, place, true, coord_now(coord));
    lending->is_lent = true;
    lending->deadline_ms += LENT_LATE_MS;
    coord->effects.wake(coord->effects.self, link);
}

static void
try_lend(struct coord *coord, struct lending *lending)
{
    if (keep_all(coord, lending) && is_ready(coord, lending)) {
        lend(coord, lending);
    } else {
        loans_note_wait(coord);
    }
}

/* Refuse a LEND. The borrower then looks up the homes again. */
static void
refuse_lend(struct coord *coord, struct link *link, uint64_t request_id,
            uint64_t loan, bool is_stuck)
{
    struct frame frame = {.type = FRAME_LENT, .request_id = request_id};
    size_t place = link_begin(link, &frame, coord_wall(coord));

    wire_put_u64(&link->out, loan);
    wire_put_varint(&link->out, 0);
    if (is_stuck) wire_put_u8(&link->out, 1);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}

/* Return true if another node has become the primary of one of the slots. */
static bool
is_home_no_more(const struct coord *coord, const struct lending *lending)
{
    const struct replica *replica = coord->replica;
    const struct ring_map *map = replica_map(replica);
    uint32_t i;

    for (i = 0; i < lending->count; i++) {
        if (replica_primary(replica, ring_map_list(map, lending->slots[i])) !=
            replica->self) {
            return true;
        }
    }
    return false;
}

void
lend_turn(struct coord *coord)
{
    struct lending **place = &coord->lendings;

    while (*place != NULL) {
        struct lending *lending = *place;
        bool is_stuck =
            !lending->is_lent && !lending->is_commit &&
            lease_queue_is_stuck(coord, lending->slots, lending->count);

        if (coord_now(coord) >= lending->deadline_ms) {
            drop(coord, place);
            continue;
        }
        if (is_stuck ||
            (!lending->is_lent && is_home_no_more(coord, lending))) {
            refuse_lend(coord, lending->link, lending->request_id,
                        lending->loan, is_stuck);
            drop(coord, place);
            continue;
        }
        if (!lending->is_lent) try_lend(coord, lending);
        place = &lending->next;
    }
}

int64_t
lend_deadline_ms(const struct coord *coord)
{
    const struct lending *lending;
    int64_t at = INT64_MAX;

    for (lending = coord->lendings; lending != NULL; lending = lending->next) {
        int64_t due_ms = lending->deadline_ms;

        if (!lending->is_lent && coord_now(coord) + RETRY_MS < due_ms)
            due_ms = coord_now(coord) + RETRY_MS;
        if (due_ms < at) at = due_ms;
    }
    return at;
}

void
lend_link_lost(struct coord *coord, const struct link *link)
{
    struct lending **place = &coord->lendings;

    while (*place != NULL) {
        if (link == NULL || (*place)->link == link) {
            drop(coord, place);
        } else {
            place = &(*place)->next;
        }
    }
}

/* Return false if malformed. *is_home: this node leads all the slots, and the
 * owner lists agree. */
static bool
read_lend(struct coord *coord, struct wire_reader *reader,
          struct lending *lending, bool *is_home)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint64_t before = 0;
    uint32_t i;

    *is_home = map != NULL;
    for (i = 0; i < lending->count; i++) {
        uint64_t slot = wire_varint(reader);
        uint32_t hash = wire_u32(reader);
        const struct ring_list *list;

        if (reader->is_bad || slot >= coord->replica->slot_count ||
            (i > 0 && slot <= before)) {
            return false;
        }
        before = slot;
        lending->slots[i] = (uint16_t)slot;
        if (!*is_home) continue;
        list = ring_map_list(map, (uint32_t)slot);
        *is_home =
            list->hash == hash && ring_list_owns(list, lending->from) &&
            replica_primary(coord->replica, list) == coord->replica->self;
    }
    lending->is_commit = reader->at < reader->end && wire_u8(reader) == 1;
    return wire_is_done(reader);
}

static void
add_lending(struct coord *coord, struct lending *lending)
{
    struct lending **place = &coord->lendings;
    const struct lease_request request = {
        .kind = LEASE_LOAN,
        .worker = coord->env->worker,
        .ticket = leases_ticket(lease_table(coord))};

    if (!lending->is_commit) {
        lending->lease = leases_enter(lease_table(coord), &request,
                                      lending->slots, lending->count);
    }
    while (*place != NULL)
        place = &(*place)->next;
    *place = lending;
    coord->lending_count++;
}

void
lend_request(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t loan = wire_u64(&reader), above = wire_u64(&reader);
    uint64_t count = wire_varint(&reader);
    int64_t age = link_frame_age_ms(link, frame, coord_wall(coord));
    struct lending *lending;
    bool is_home;

    if (reader.is_bad || count == 0 ||
        count > frame->payload.size / LEND_BYTES_LEAST) {
        link_break(link, "malformed loan frame");
        return;
    }
    lending = mem_must_zero(sizeof(*lending) + count * sizeof(uint16_t));
    lending->link = link;
    lending->request_id = frame->request_id;
    lending->loan = loan;
    lending->above.bits = above;
    lending->from = coord_link_of(link)->number;
    lending->count = (uint32_t)count;
    lending->deadline_ms = coord_now(coord) - age;
    lending->deadline_ms +=
        frame->timeout_ms < LEND_MOST_MS ? frame->timeout_ms : LEND_MOST_MS;
    if (!read_lend(coord, &reader, lending, &is_home)) {
        link_break(link, "malformed loan frame");
        mem_free(lending);
    } else if (!is_home || coord->lending_count == LENDINGS_MAX ||
               age > (int64_t)frame->timeout_ms) {
        refuse_lend(coord, link, frame->request_id, loan, false);
        mem_free(lending);
    } else {
        add_lending(coord, lending);
        try_lend(coord, lending);
    }
}

static bool
lends(const struct lending *lending, uint64_t slot)
{
    uint32_t i;

    for (i = 0; i < lending->count && lending->slots[i] < slot; i++)
        ;
    return lending->is_lent && i < lending->count && lending->slots[i] == slot;
}

/* Take back one slot. The keeper completes a tenure that is not held. */
static void
take_back(struct coord *coord, const struct lending *lending, uint32_t slot,
          const struct handover *handover)
{
    const struct ring_list *list =
        ring_map_list(replica_map(coord->replica), slot);
    bool is_held = false;

    store_lock(coord->store, slot);
    if (coord->replica->slots[slot].lent_to == lending->from &&
        coord->replica->slots[slot].loan == lending->loan) {
        (void)replica_take_over(coord->replica, slot, list, lending->from,
                                handover, coord_wall(coord));
    }
    is_held = coord->replica->slots[slot].tenure == TENURE_HELD;
    store_unlock(coord->store, slot);
    if (!is_held) {
        coord_wake_keeper(coord);
    }
}

void
lend_returned(struct coord *coord, struct link *link, const struct frame *frame)
{
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t loan = wire_u64(&reader), count = wire_varint(&reader), i, slot;
    struct lending **place = &coord->lendings;

    if (reader.is_bad || count > frame->payload.size / LENT_BYTES_LEAST) {
        link_break(link, "malformed loan frame");
        return;
    }
    while (*place != NULL && ((*place)->link != link || (*place)->loan != loan))
        place = &(*place)->next;
    if (*place == NULL) return; /* it was too late */
    for (i = 0; i < count && replica_map(coord->replica) != NULL; i++) {
        struct handover handover = handover_read(&reader, &slot);

        if (reader.is_bad || !lends(*place, slot)) {
            link_break(link, "malformed loan frame");
            break;
        }
        take_back(coord, *place, (uint32_t)slot, &handover);
    }
    drop(coord, place);
}
