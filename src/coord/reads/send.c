#include "coord/reads/send.h"

#include "cluster/replication/host/forks/own_writes.h"
#include "config/events.h"
#include "coord/frames.h"
#include "coord/one_set/leased_read.h"
#include "coord/quorum.h"
#include "coord/reads/format.h"
#include "redis/command/buffer_budget.h"
#include "redis/command/notify.h"

enum { FRAME_BYTES_MAX = 256 * 1024 };

/* A slow command would hold up the frame's other reads, and be sent twice. The
 * frame has no quorums, and only an op waits for provisional writes. */
bool
read_send_takes(const struct coord *coord, const struct cmd_call *call,
                const struct queue_item *item)
{
    return leased_read_may_apply(call) && (call->spec->flags & CMD_FAST) &&
           !item->is_alone &&
           (item->kind.own.r | item->kind.own.mode | item->kind.own.scope) ==
               0 &&
           item->kind.quorum.scope == coord->view->scope &&
           queue_item_expected(item) < BUFFER_BUDGET_FROM / 2 &&
           cmd_has_level(coord->env->shared, FEATURE_LEVEL_7) &&
           !own_writes_exist(coord->ordered.sets) &&
           quorum_allows_lease(coord, call);
}

static void
send_frame(struct coord *coord, struct coord_link *to)
{
    struct link_reads *reads = &to->reads;
    struct frame frame = {
        .type = FRAME_READS,
        .request_id =
            read_id(reads->number - reads->frame_reads, READ_ID_FRAME)};

    /* Otherwise the loss of the link is about to return the items. */
    if (to->link->state == LINK_OPEN) {
        size_t place = link_begin(to->link, &frame, coord_wall(coord));

        wire_put_raw(&to->link->out, buf_bytes(&reads->frame));
        to->asked_ms = coord_now(coord);
        link_end(to->link, place, true, coord_now(coord));
        coord->effects.wake(coord->effects.self, to->link);
    }
    reads->frame.used = reads->frame_bytes = reads->frame_reads = 0;
}

void
read_send_all(struct coord *coord)
{
    for (struct coord_link *to; (to = coord->reads.unsent) != NULL;) {
        coord->reads.unsent = to->reads.next_unsent;
        send_frame(coord, to);
    }
}

static void
begin_frame(struct coord *coord, struct coord_link *to)
{
    if (to->reads.frame_reads > 0) {
        send_frame(coord, to);
    } else {
        to->reads.next_unsent = coord->reads.unsent;
        coord->reads.unsent = to;
    }
    to->reads.frame_serial = ++coord->reads.frames;
}

void
read_send_list(struct coord *coord, struct read_list *list,
               struct queue_item *previous, struct queue_item *item)
{
    struct queue_item **at =
        list->count++ > 0 ? &previous->next_member : &list->first;

    if (coord->reads.unanswered++ == 0)
        coord->reads.overdue_ms = coord_now(coord) + READ_CHECK_MS;
    item->next_member = *at;
    *at = item;
    if (item->next_member == NULL) list->last = item;
}

/* Equal reads run once, or a hot key's owner would get them all. Only the
 * latest read of a slot is shared, so that a client's reads of it keep their
 * order. */
static bool
is_twin(const struct coord *coord, const struct link_reads *reads,
        const struct read_twin *twin, const struct queue_item *item)
{
    return twin->frame_serial == reads->frame_serial &&
           twin->item->keys->slot == item->keys->slot &&
           item->spec->is_repeatable &&
           memcmp(&twin->item->kind, &item->kind, sizeof(item->kind)) == 0 &&
           bytes_equal(buf_bytes(&twin->item->data), buf_bytes(&item->data)) &&
           (uint8_t)reads->frame.data[twin->at] < UINT8_MAX &&
           !(notify_listening(coord->env) & EVENTS_MISS);
}

static void
put_read(const struct coord *coord, struct buf *out,
         const struct queue_item *item)
{
    bool has_slot =
        item->key_count == 1 && read_slots_are_plain(coord->env->shared);
    uint8_t *head;

    buf_must_reserve(out, READ_HEAD_BYTES + item->data.used);
    head = (uint8_t *)out->data + out->used;
    out->used += READ_HEAD_BYTES + item->data.used;
    head[0] = 0;
    head[1] = item->kind.proto;
    head[2] = item->kind.db;
    head[3] = request_flags_of(item->kind.flags);
    head[4] = (uint8_t)item->arg_count;
    bytes_put_little((char *)head + 5,
                     has_slot ? item->keys->slot : READ_NO_SLOT, 2);
    bytes_put_little((char *)head + 7, has_slot ? item->keys->hash : 0, 8);
    memcpy(head + READ_HEAD_BYTES, item->data.data, item->data.used);
}

void
read_send_item(struct coord *coord, struct coord_link *link,
               struct queue_item *item)
{
    struct read_twin *twin =
        &coord->reads.twins[item->keys->slot % ARRAY_LEN(coord->reads.twins)];
    struct link_reads *reads = &link->reads;

    ASSERT(item->state == QUEUE_WAITING && item->arg_count <= UINT8_MAX);
    if (reads->frame_reads % READS_MAX == 0 ||
        reads->frame_bytes > FRAME_BYTES_MAX)
        begin_frame(coord, link);
    if (is_twin(coord, reads, twin, item)) {
        ((uint8_t *)reads->frame.data)[twin->at]++;
        item->number = twin->item->number;
        read_send_list(coord, &reads->asked, twin->item, item);
    } else {
        twin->frame_serial = reads->frame_serial;
        twin->at = reads->frame.used;
        put_read(coord, &reads->frame, item);
        reads->frame_reads++;
        item->number = reads->number++;
        read_send_list(coord, &reads->asked, reads->asked.last, item);
    }
    twin->item = item;
    reads->frame_bytes += item->data.used + queue_item_expected(item);
    item->asked = link;
    item->state = QUEUE_SENT;
    item->turn = coord->items.turn;
}
