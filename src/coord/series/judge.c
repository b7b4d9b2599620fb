#include "coord/series/judge.h"

#include "base/rule.h"
#include "cluster/replication/host/read_leases.h"
#include "coord/op_stats.h"
#include "coord/queue/client_queue.h"
#include "coord/queue/queue_precedence.h"
#include "coord/scatter/divide.h"

enum {
    /* Then a read of several parts, or all waiting reads, join a window. */
    FAILURES_MAX = 2,
    BROKEN_ROUNDS_MAX = 4,
    FEW_PARTS = 16,
};

static const struct queue_item *
item_of(const struct series *series, const struct series_read *read)
{
    return read->item != NULL ? read->item : series->item;
}

/* ---- Which reads stand ---- */

static bool
expires_since(const struct cmd_call *then, int64_t now_ms)
{
    struct cmd_call call = *then;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(then, &count);
    bool has_changed = false;

    call.key_count = 1;
    for (uint32_t i = 0; i < count && !has_changed; i++) {
        uint64_t before, after;

        call.key = keys[i];
        call.keys = &keys[i];
        /* Another worker may be in a slow command there. */
        if (!store_try_lock(call.store, call.key.slot)) return true;
        call.wall_ms = then->wall_ms;
        has_changed = !cmd_batch_version(&call, &before);
        call.wall_ms = now_ms;
        has_changed |= !cmd_batch_version(&call, &after) || before != after;
        store_unlock(call.store, call.key.slot);
    }
    return has_changed;
}

/* Return true if a local part would have had the same reply at any time since.
 */
static bool
still_holds(struct coord *coord, const struct series *series,
            const struct queue_item *item, const struct series_part *part)
{
    const struct sets *sets = coord->ordered.sets;
    int64_t lease_ms = read_leases_now_ms(sets);
    struct cmd_call call = {.env = coord->env,
                            .client = &coord->proxy,
                            .arg_count = part->arg_count,
                            .store = coord->store,
                            .wall_ms = series->wall_ms};
    const struct store_key *keys;
    uint32_t count;

    if (!op_decode_args(coord, series_bytes(series, part->args),
                        part->arg_count))
        return false;
    coord->proxy.db = item->kind.db;
    call.args = coord->args;
    call.spec = cmd_find(call.args, call.arg_count);
    if (!cmd_locate(&call, false)) return false;
    keys = cmd_located_keys(&call, &count);
    for (uint32_t i = 0; i < count; i++) {
        if (!read_leases_cover(sets, &keys[i], lease_ms)) return false;
    }
    return (coord_wall(coord) <= series->wall_ms ||
            !expires_since(&call, coord_wall(coord))) &&
           series_mark(coord, &call) == part->mark;
}

/* What a read's parts have found. */
struct finding {
    const struct series_part *remote; /* the last that did not run here */
    uint32_t remote_count, local_count;
    bool is_new, is_missing;
};

static inline struct finding
survey(const struct series *series, const struct series_read *read)
{
    struct finding found = {0};

    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct series_part *part =
            series_part(series, read->first_part + i);

        ASSERT_RULE(1, part->fate != SERIES_ASKED);
        if (part->fate == SERIES_LOCAL) {
            found.local_count++;
            continue;
        }
        found.remote = part;
        found.remote_count++;
        found.is_new |= part->fate == SERIES_NEW;
        found.is_missing |= part->fate == SERIES_MISSING;
    }
    return found;
}

static bool
locals_still_hold(struct coord *coord, const struct series *series,
                  const struct series_read *read)
{
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct series_part *part =
            series_part(series, read->first_part + i);

        if (part->fate == SERIES_LOCAL &&
            !still_holds(coord, series, item_of(series, read), part))
            return false;
    }
    return true;
}

/* Such a read may be stale anyway, and must not wait for a distant primary. */
static bool
is_weak(const struct coord *coord, const struct queue_item *item)
{
    const struct ring_view *view = coord->view;

    return item->kind.quorum.scope == SCOPE_LOCAL ||
           item->kind.quorum.r + view->write_quorum <=
               ring_map_list(ring_view_map(view), 0)->count;
}

/* A read that takes effect after its sending does so when its one remote part
 * ran, or right after the read before it. */
static NOINLINE bool
stands_late(struct coord *coord, const struct series *series,
            const struct series_read *read, struct finding found)
{
    struct queue_series *order = &series->queue->series;
    bool is_behind = series->number <= order->behind;
    const struct series_part *remote = found.remote;

    if (read->part_count > 1 && !is_behind &&
        is_weak(coord, item_of(series, read)))
        return true;
    if ((found.remote_count > 1 && (is_behind || found.is_new)) ||
        (is_behind && remote != NULL &&
         (remote->link == NULL || remote->link != order->anchor ||
          (int32_t)(remote->number - order->anchor_number) < 0)) ||
        !locals_still_hold(coord, series, read))
        return false;
    if (found.is_new) order->behind = order->last;
    if (remote != NULL && (is_behind || found.is_new)) {
        order->anchor = remote->link;
        order->anchor_number = remote->number;
    }
    return true;
}

static inline bool
stands(struct coord *coord, const struct series *series,
       const struct series_read *read)
{
    struct finding found = survey(series, read);

    if (found.is_missing) return false;
    if (LIKELY(!found.is_new && series->number > series->queue->series.behind &&
               found.local_count <= 1 && !read->is_staggered))
        return true;
    return stands_late(coord, series, read, found);
}

/* ---- Answering ---- */

static NOINLINE uint32_t
join_parts(const struct series *series, const struct series_read *read,
           struct buf *out)
{
    struct bytes few[FEW_PARTS], *replies = few;
    uint32_t spent = 0;

    if (read->part_count > FEW_PARTS)
        replies = mem_must_array(NULL, read->part_count, sizeof(*replies));
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct series_part *part =
            series_part(series, read->first_part + i);

        replies[i] = series_bytes(series, part->reply);
        spent += part->spent;
    }
    divide_join(series_bytes(series, read->plan), replies, out);
    if (replies != few) mem_free(replies);
    return spent;
}

/* Append the reply of a read that stands, and count the read. */
static inline void
add_reply(struct op_tally *tally, const struct series *series,
          const struct series_read *read, struct buf *out)
{
    const struct series_part *part = series_part(series, read->first_part);
    size_t start = out->used;
    uint32_t spent = part->spent;

    if (LIKELY(read->plan.size == 0)) {
        wire_put_raw(out, series_bytes(series, part->reply));
    } else {
        spent = join_parts(series, read, out);
    }
    if (read->item != NULL) {
        op_stats_count_item(tally, read->item, buf_rest(out, start), spent);
    } else {
        op_stats_count_read(
            tally, series->item,
            &(struct counted_read){read->spec, series_bytes(series, read->args),
                                   read->arg_count},
            buf_rest(out, start), spent);
    }
}

/* ---- Repeating ---- */

/* Its keys are not chained by slot, since later items may be there already. */
static void
fill_item(struct coord *coord, const struct series *series,
          const struct series_read *read, struct queue_item *item)
{
    struct bytes args = series_bytes(series, read->args);
    const struct store_key *keys;
    struct cmd_call call;
    uint32_t count = 0;
    bool is_located;

    item->spec = read->spec;
    item->arg_count = read->arg_count;
    item->class = WRITE_OVERWRITE;
    item->state = QUEUE_SENT;
    buf_must_add(&item->data, args.data, args.size);
    if (item->queue->client != NULL) item->queue->client->op_bytes += args.size;
    is_located = divide_locate(coord, item, &call);
    ASSERT(is_located); /* its buffers have had the room before */
    keys = cmd_located_keys(&call, &count);
    item->key_count = count;
    item->keys = count > 1 ? mem_must_array(NULL, count, sizeof(*item->keys))
                           : &item->one;
    for (uint32_t i = 0; i < count; i++)
        item->keys[i] =
            (struct queue_key){.hash = keys[i].hash, .slot = keys[i].slot};
}

/* Give the reads from `first` on items of their own. If none stood, the first
 * one takes the series' item. */
static NOINLINE void
give_items(struct coord *coord, struct series *series, uint32_t first)
{
    struct queue_item *shared = series->item, *last = shared;

    shared->more_commands = first > 0 ? (uint8_t)(first - 1) : 0;
    for (uint32_t i = first; i < series->count; i++) {
        if (i > 0)
            last = queue_item_insert_after(coord, last, shared->serial + i);
        series->reads[i].item = last;
        fill_item(coord, series, &series->reads[i], last);
    }
}

/* The first read that fails would often fail again. */
static void
note_failure(struct coord *coord, const struct series *series,
             const struct series_read *read)
{
    struct queue_item *item = read->item;
    struct client_queue *queue = series->queue;

    stat_add(&coord->stats.series_repeats);
    if (series->number <= queue->series.behind &&
        !survey(series, read).is_missing) {
        queue->has_hot_reads =
            ++queue->series.broken_rounds >= BROKEN_ROUNDS_MAX &&
            !is_weak(coord, item);
    } else if (read->plan.size == 0 || ++item->failures >= FAILURES_MAX) {
        item->avoids_series = true;
    }
}

static NOINLINE void
repeat_from(struct coord *coord, struct series *series, uint32_t first)
{
    struct queue_series *order = &series->queue->series;

    if (series->item != NULL) give_items(coord, series, first);
    note_failure(coord, series, &series->reads[first]);
    order->behind = order->last;
    order->anchor = NULL;
    order->through = 0;
    for (uint32_t i = first; i < series->count; i++) {
        series->reads[i].item->series = NULL;
        client_queue_return(coord, series->reads[i].item);
    }
}

void
series_judge(struct coord *coord, struct client_queue *queue)
{
    struct series *series = queue->open->series;
    struct queue_item *shared = series->item;
    struct buf *out = &coord->scratch;
    bool has_moved = series->move_era != coord->env->shared->move_era;
    bool all_stand = !has_moved && !series->needs_survey &&
                     series->number > queue->series.behind;
    struct op_tally tally;
    uint32_t stood = 0;

    ASSERT_RULE(1, series->asked == 0);
    out->used = 0;
    op_stats_begin(coord, &tally);
    for (; stood < series->count; stood++) {
        const struct series_read *read = &series->reads[stood];

        if (!all_stand && (has_moved || !stands(coord, series, read))) break;
        add_reply(&tally, series, read, out);
        if (shared != NULL) continue;
        ASSERT_RULE(2, read->item == queue->open);
        read->item->series = NULL;
        client_queue_answer(coord, read->item, buf_bytes(out));
        out->used = 0;
    }
    op_stats_end(&tally);
    if (shared != NULL) shared->series = NULL;
    if (UNLIKELY(stood < series->count)) {
        repeat_from(coord, series, stood);
    } else {
        queue->series.broken_rounds = 0;
    }
    if (shared != NULL && stood > 0) {
        queue_precedence_leave_shared(coord, shared, stood - 1);
        coord->items.unanswered -= stood - 1;
        client_queue_answer(coord, shared, buf_bytes(out));
    }
    series_free(coord, series);
}
