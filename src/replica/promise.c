#include "replica/promise.h"

#include "replica/deposed.h"
#include "replica/evict.h"
#include "replica/relay.h"
#include "replica/replica.h"
#include "replica/slot_groups.h"

enum { PROMISE_DIGESTS_MAX = 256 }; /* slots asked for, to get digests too */

struct promise {
    struct stamp stamp, promised, clock; /* the largest that refused */
    uint32_t from;
    int64_t wall_ms;
    bool has_digests;
    bool is_for_primary; /* the candidate regards itself as the primary */
};

static void
promise_group(struct replica *replica, struct promise *promise,
              const struct group *group, struct buf *out)
{
    struct mask newer = {{0}}, ahead = {{0}}, settled = {{0}};
    uint64_t digests[GROUP_SLOTS];
    uint32_t slot, granted = 0, i;
    bool is_plain;

    for (slot = group_first(group); slot != UINT32_MAX;
         slot = group_next(group, slot + 1)) {
        struct slot_state *state = &replica->slots[slot];
        struct stamp clock;

        store_lock(replica->store, slot);
        clock = store_clock(replica->store, slot);
        if (replica_is_whole(state)) mask_set(&settled, slot);
        if (promise->is_for_primary &&
            relay_declines(replica, ring_map_list(replica_map(replica), slot),
                           promise->from, promise->wall_ms)) {
            mask_set(&newer, slot);
            mask_set(&ahead, slot);
        } else if (clock.bits > promise->stamp.bits) {
            mask_set(&ahead, slot);
            promise->clock.bits = max_u64(promise->clock.bits, clock.bits);
        } else if (!replica_promise(replica, slot, promise->stamp,
                                    promise->from)) {
            mask_set(&newer, slot);
            promise->promised.bits =
                max_u64(promise->promised.bits, state->promised.bits);
        } else {
            deposed_note_grant(state, promise->stamp);
            digests[granted++] = replica_digest(replica, slot);
        }
        store_unlock(replica->store, slot);
    }
    is_plain = mask_count(&newer) + mask_count(&ahead) == 0 &&
               mask_equal(&settled, &group->mask);
    wire_put_u8(out, is_plain ? 0 : 1);
    if (!is_plain) {
        slots_put_mask(out, &newer);
        slots_put_mask(out, &ahead);
        slots_put_mask(out, &settled);
    }
    for (i = 0; promise->has_digests && i < granted; i++) {
        wire_put_u64(out, digests[i]);
    }
}

bool
promise_answer(struct replica *replica, uint32_t from, struct bytes payload,
               int64_t wall_ms, struct buf *out)
{
    const struct ring_map *map = replica_map(replica);
    struct wire_reader reader = wire_reader(payload), ahead;
    struct promise promise = {.from = from, .wall_ms = wall_ms};
    uint32_t count, i, after = 0, slots = 0;
    struct group group;
    struct buf groups = {0};

    promise.stamp.bits = wire_u64(&reader);
    if (stamp_node(promise.stamp) != from) return false;
    if (stamp_wall_ms(promise.stamp) > wall_ms + TENURE_AHEAD_MS) return false;
    if (!slots_read_count(&reader, replica->slot_count, &count)) return false;
    ahead = reader;
    for (i = 0; i < count; i++) {
        if (!slots_read_group(&ahead, replica->slot_count, &after, &group)) {
            return false;
        }
        slots += mask_count(&group.mask);
    }
    if (ahead.at < ahead.end) promise.is_for_primary = wire_u8(&ahead) != 0;
    if (!wire_is_done(&ahead)) return false;
    promise.has_digests = slots <= PROMISE_DIGESTS_MAX;
    for (i = 0, after = 0; i < count; i++) {
        (void)slots_read_group(&reader, replica->slot_count, &after, &group);
        if (slots_lists(map, &group) != group.lists ||
            !slots_are_shared(replica, map, from, &group)) {
            wire_put_u8(&groups, 2);
        } else {
            promise_group(replica, &promise, &group, &groups);
        }
    }
    wire_put_u64(out, promise.stamp.bits);
    wire_put_u64(out, promise.promised.bits);
    wire_put_u64(out, promise.clock.bits);
    wire_put_u8(out, promise.has_digests);
    wire_put_varint(out, count);
    wire_put_raw(out, buf_bytes(&groups));
    buf_deinit(&groups);
    return true;
}
