#include "replication/repair/lanes.h"

#include "base/err.h"
#include "base/lock_order.h"
#include "replication/repair/apply.h"
#include "store/state.h"

enum {
    BYTES_MAX = 1 << 20,
    KEPT_BYTES = 32 * 1024, /* of an empty lane */
    NEIGHBOURS = 4,         /* slots that may share a cache line */
};

void
lanes_deinit(struct lanes *lanes)
{
    for (uint32_t i = 0; i < LANES; i++)
        buf_deinit(&lanes->all[i].changes);
}

/* Take the first item of `rest`. Return its lane, or NULL if it has none. */
static struct buf *
take_item(struct lanes *lanes, struct bytes *rest, struct bytes *encoded)
{
    struct wire_reader reader = wire_reader(*rest);
    uint32_t slot;

    if (rest->size == 0 || !changes_skip(&reader, lanes->scope.store, &slot))
        return NULL;
    *encoded = bytes_of(rest->data, (size_t)(reader.at - rest->data));
    *rest = wire_rest(&reader);
    return &lanes->all[slot / NEIGHBOURS % LANES].changes;
}

bool
lanes_add(struct lanes *lanes, struct bytes changes)
{
    struct bytes rest = changes, item;
    struct buf *lane;

    ASSERT(lanes->open == 0);
    if (lanes->bytes + changes.size > BYTES_MAX) return false;
    while ((lane = take_item(lanes, &rest, &item)) != NULL)
        wire_put_raw(lane, item);
    if (rest.size == 0) {
        lanes->bytes += changes.size;
        return true;
    }
    while ((lane = take_item(lanes, &changes, &item)) != NULL)
        lane->used -= item.size;
    return false;
}

uint32_t
lanes_open(struct lanes *lanes)
{
    uint32_t open = 0;

    for (uint32_t i = 0; i < LANES; i++)
        open |= (uint32_t)(lanes->all[i].changes.used > 0) << i;
    lock_take(&lanes->scope.store->whole);
    lanes->open = open;
    return (uint32_t)__builtin_popcount(open);
}

/* With the lane's lock. Return false if it is not open. */
static bool
apply_lane(struct lanes *lanes, uint32_t index)
{
    struct buf *changes = &lanes->all[index].changes;

    ASSERT(lock_order.sets == SETS_HOLD_NONE);
    if (!(lanes->open >> index & 1)) return false;
    lanes->open &= ~(1U << index);
    lock_order.sets = SETS_HOLD_APPLYING;
    lock_yield();
    if (repair_apply(&lanes->scope, buf_bytes(changes), NULL, lanes->wall_ms) !=
        ERR_OK)
        lanes->has_failed = true;
    lock_order.sets = SETS_HOLD_NONE;
    changes->used = 0;
    if (changes->room > KEPT_BYTES) buf_deinit(changes);
    return true;
}

uint32_t
lanes_help(struct lanes *lanes)
{
    uint32_t applied = 0;

    for (uint32_t left = lanes->open; left != 0;
         left &= (left - 1) & lanes->open) {
        uint32_t index = (uint32_t)__builtin_ctz(left);

        if (!lock_try(&lanes->all[index].lock)) continue;
        applied += apply_lane(lanes, index);
        lock_drop(&lanes->all[index].lock);
    }
    return applied;
}

/* A late helper of the last round may have locked a lane without taking it. */
bool
lanes_finish(struct lanes *lanes)
{
    (void)lanes_help(lanes);
    for (uint32_t i = 0; i < LANES; i++) {
        lock_take(&lanes->all[i].lock);
        (void)apply_lane(lanes, i);
        lock_drop(&lanes->all[i].lock);
    }
    lock_drop(&lanes->scope.store->whole);
    lanes->bytes = 0;
    return !atomic_exchange(&lanes->has_failed, false);
}
