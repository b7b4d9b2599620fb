/*
 * In doubt a key is deleted, as Redis would. A stale value could stay for good.
 */
#include "coord/queue/late_delete.h"

#include "base/number.h"
#include "coord/coord_link.h"
#include "storage/store/stamp_time.h"

enum {
    HASHES_MAX = 1024,     /* a full list counts as having every key */
    ARRIVAL_ERROR_MS = 10, /* the kernel counts a socket's times in ticks */
};

static bool
has_hash(const struct buf *hashes, uint64_t hash)
{
    if (hashes->used == HASHES_MAX * sizeof(hash)) return true;
    for (size_t at = 0; at < hashes->used; at += sizeof(hash)) {
        if (bytes_little(hashes->data + at, sizeof(hash)) == hash) return true;
    }
    return false;
}

static void
add_hash(struct buf *hashes, uint64_t hash)
{
    if (!has_hash(hashes, hash)) wire_put_u64(hashes, hash);
}

static bool
follows_delete(const struct queue_item *item)
{
    for (const struct queue_item *other = item->queue->open; other != item;
         other = other->next) {
        if (other->state == QUEUE_ANSWERED ||
            other->spec->classify != write_class_delete)
            continue;
        for (uint32_t i = 0; i < other->key_count; i++) {
            if (other->keys[i].hash == item->keys->hash) return true;
        }
    }
    return false;
}

bool
late_delete_admit(struct late_keys *keys, struct queue_item *item)
{
    if (!item->is_write) return true;
    if (late_delete_replaces(item->spec)) {
        for (uint32_t i = 0; i < item->key_count; i++)
            item->keys[i].is_own = has_hash(&keys->written, item->keys[i].hash);
        item->queue->has_late_delete = true;
        return true;
    }
    add_hash(&keys->written, item->keys->hash);
    return !has_hash(&keys->spared, item->keys->hash) &&
           !(item->queue->has_late_delete && follows_delete(item));
}

void
late_delete_finish(struct late_keys *keys, const struct queue_item *item)
{
    struct buf *reply = &item->op->reply;
    int64_t sum;

    if (reply->used < 4 || reply->data[0] != ':' ||
        !number_parse_int(bytes_of(reply->data + 1, reply->used - 3), &sum) ||
        sum < LATE_DEL_SPARED)
        return;
    reply->used = 0;
    buf_must_printf(reply, ":%u\r\n", (unsigned)(sum % LATE_DEL_SPARED));
    /* The reply does not tell which of them it was. */
    for (uint32_t i = 0; keys != NULL && i < item->key_count; i++)
        add_hash(&keys->spared, item->keys[i].hash);
}

/* Return the latest time that a write before the item's arrival can have in its
 * stamp. Any member may have been the primary, so the fastest clock counts. */
static int64_t
latest_before(const struct coord *coord, const struct queue_item *item)
{
    int64_t arrived_ms =
        coord_wall(coord) - (coord_now(coord) - item->queue->late.arrived_ms);
    int64_t queued_ms = (int64_t)(item->began_us / 1000), ahead_ms = 0;
    int64_t lead_ms =
        stamp_time_ms(coord->store, coord_wall(coord)) - coord_wall(coord);

    for (const struct coord_link *to = coord->links; to; to = to->next) {
        if (to->link->has_skew && -to->link->skew_ms > ahead_ms)
            ahead_ms = -to->link->skew_ms;
    }
    if (queued_ms < arrived_ms) arrived_ms = queued_ms;
    if (lead_ms > 0) lead_ms += (coord_wall(coord) - arrived_ms) / LEAD_DECAY;
    return arrived_ms + lead_ms + ahead_ms + ARRIVAL_ERROR_MS;
}

static void
put_keys(struct buf *args, const struct cmd_call *call,
         const struct queue_item *item, int64_t until_ms)
{
    struct buf own = {0};
    char text[NUMBER_INT_ROOM];

    for (uint32_t i = 0; i < item->key_count; i++) {
        if (item->keys[i].is_own) add_hash(&own, item->keys[i].hash);
    }
    for (uint32_t i = 0; i < call->key_count; i++) {
        int64_t ms = has_hash(&own, call->keys[i].hash) ? INT64_MAX : until_ms;

        wire_put_bytes(args, call->keys[i].name);
        wire_put_bytes(args, bytes_of(text, number_format_int(text, ms)));
    }
    buf_deinit(&own);
}

bool
late_delete_convert(const struct coord *coord, struct op *op,
                    const struct cmd_call *call, const struct queue_item *item)
{
    const struct bytes name = BYTES_LIT("kula.late_del");
    struct buf args = {0};

    ASSERT(late_delete_replaces(op->spec) && !op_has(op, OP_HAS_RUN));
    if (buf_reserve(&args, op_args_bytes(call) + (size_t)call->arg_count *
                                                     NUMBER_INT_ROOM) != ERR_OK)
        return false;
    wire_put_bytes(&args, name);
    put_keys(&args, call, item, latest_before(coord, item));
    op_free_args(op);
    op->args = args;
    op->arg_count = 1 + 2 * call->key_count;
    op->spec = cmd_find(&name, 1);
    op_weigh(op);
    if (op->asker.item != NULL) { /* it may get the arguments back */
        op->asker.item->sent_as = item->spec;
        op->asker.item->spec = op->spec;
        op->asker.item->arg_count = op->arg_count;
    }
    return true;
}
