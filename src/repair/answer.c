/*
 * Requests are answered from the slots' state alone, under the slot locks.
 * Every field that a peer sends is validated.
 */
#include "repair/answer.h"

#include "repair/digests.h"
#include "repair/pull_serve.h"
#include "repair/range.h"
#include "repair/stub_sync.h"
#include "replica/evict.h"
#include "replica/give.h"
#include "replica/promise.h"
#include "replica/slot_groups.h"

static bool
take_repaired(struct replica *replica, uint32_t from, struct bytes payload)
{
    const struct ring_map *map = replica_map(replica);
    struct wire_reader reader = wire_reader(payload);
    struct stamp repaired = {wire_u64(&reader)};
    struct stamp forgotten = {wire_u64(&reader)};
    uint32_t count, i, slot, after = 0;

    if (!slots_read_count(&reader, replica->slot_count, &count)) return false;
    for (i = 0; i < count; i++) {
        struct group group;

        if (!slots_read_group(&reader, replica->slot_count, &after, &group)) {
            return false;
        }
        if (slots_lists(map, &group) != group.lists ||
            !slots_are_shared(replica, map, from, &group)) {
            continue;
        }
        for (slot = group_first(&group); slot != UINT32_MAX;
             slot = group_next(&group, slot + 1)) {
            store_lock(replica->store, slot);
            /* what was compared is forgotten if the copy is not settled */
            if (replica->slots[slot].is_settled) {
                replica_set_repaired(replica, slot, repaired, forgotten);
            } else if (replica->slots[slot].is_caught_up) {
                replica_set_repaired(replica, slot, forgotten, forgotten);
            }
            store_unlock(replica->store, slot);
        }
    }
    return wire_is_done(&reader);
}

/* A round of a peer whose wall clock is wrong: it makes sense, but is not
 * taken part in. */
static bool
is_of_far_ahead(const struct frame *frame, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(frame->payload);
    struct stamp stamp;

    if (frame->type == FRAME_DIGESTS) {
        (void)wire_u8(&reader);
    } else if (frame->type != FRAME_REPAIRED) {
        return false;
    }
    stamp.bits = wire_u64(&reader);
    return !reader.is_bad && stamp_wall_ms(stamp) > wall_ms + FAR_AHEAD_MS;
}

bool
keeper_answer(struct replica *replica, uint32_t from, const struct frame *frame,
              int64_t wall_ms, struct buf *out, uint8_t *type)
{
    size_t used = out->used;
    bool is_fine = false;

    *type = 0;
    if (replica_map(replica) == NULL || from == RING_NOBODY ||
        from >= RING_NUMBERS) {
        return true; /* not placed yet: nothing to say */
    }
    if (is_of_far_ahead(frame, wall_ms)) return true;
    if (frame->type == FRAME_TENURE) {
        *type = FRAME_PROMISE;
        is_fine = promise_answer(replica, from, frame->payload, wall_ms, out);
    } else if (frame->type == FRAME_DIGESTS) {
        *type = FRAME_DIGESTS_ANSWER;
        is_fine = digests_answer(replica, from, frame->payload, out);
    } else if (frame->type == FRAME_RANGE) {
        *type = FRAME_RANGE_ANSWER;
        is_fine = range_answer(replica, from, frame->payload, wall_ms, out);
    } else if (frame->type == FRAME_PULL) {
        *type = FRAME_PULL_ANSWER;
        is_fine = pull_serve(replica, frame->payload, wall_ms, out);
    } else if (frame->type == FRAME_REPAIRED) {
        is_fine = take_repaired(replica, from, frame->payload);
    } else if (frame->type == FRAME_GIVE) {
        is_fine = give_take(replica, from, frame->payload, wall_ms);
    } else if (frame->type == FRAME_EVICT) {
        is_fine = replica_take_evict(replica, from, frame->payload, wall_ms);
    } else if (frame->type == FRAME_VALUES) {
        *type = FRAME_VALUES_ANSWER;
        is_fine = stub_sync_answer(replica, from, frame->payload, wall_ms, out);
    }
    if (!is_fine) {
        out->used = used;
        *type = 0;
    }
    return is_fine;
}
