#include "cluster/replication/repair/oneway.h"

#include "base/err.h"
#include "base/memory.h"
#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/repair/apply.h"
#include "cluster/replication/repair/sink.h"
#include "ring/map.h"
#include "storage/log/room.h"
#include "storage/persist/journal.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"

struct oneway {
    struct rset *set;
    struct repair_scope scope;
    /* Owned; they exist only during a repair. */
    struct repair_source *sources[RING_OWNERS_MAX];
    struct repair_sink *sink;
    uint64_t sink_repair;      /* the set's count of repairs when it began */
    bool is_paused;            /* the sink's pieces wait for the commit log */
    struct byte_queue waiting; /* those pieces, tagged with their receiver */
};

static void
drop_source(struct oneway *oneway, uint32_t follower)
{
    if (oneway->sources[follower] == NULL) return;
    order_exclude(oneway->scope.store);
    repair_source_free(oneway->sources[follower]);
    oneway->sources[follower] = NULL;
}

static void
drop_sink(struct oneway *oneway)
{
    if (oneway->sink == NULL) return;
    order_exclude(oneway->scope.store);
    repair_sink_free(oneway->sink);
    oneway->sink = NULL;
    oneway->is_paused = false;
    byte_queue_clear(&oneway->waiting);
}

struct oneway *
oneway_new(struct rset *set, const struct repair_scope *scope)
{
    struct oneway *oneway = mem_must_zero(sizeof(*oneway));

    for (uint32_t i = 0; i < scope->slot_count; i++) {
        ASSERT(scope->slots[i] < store_slot_count(scope->store));
        ASSERT(i == 0 || scope->slots[i - 1] < scope->slots[i]);
    }
    oneway->set = set;
    oneway->scope = *scope;
    return oneway;
}

void
oneway_free(struct oneway *oneway)
{
    if (oneway == NULL) return;
    for (uint32_t i = 0; i < RING_OWNERS_MAX; i++)
        drop_source(oneway, i);
    drop_sink(oneway);
    mem_free(oneway);
}

/* A feeder takes the primary's part. */
static bool
is_source(const struct oneway *oneway)
{
    return !rset_is_repairing(oneway->set);
}

static bool
send_piece(void *context, uint32_t to, struct bytes piece)
{
    return rset_send_piece(context, to, piece);
}

static struct repair_link
link_to(const struct oneway *oneway, uint32_t owner)
{
    return (struct repair_link){send_piece, oneway->set, owner};
}

/* ---- the primary ---- */

void
oneway_begin_repair(struct oneway *oneway, uint32_t follower)
{
    order_exclude(oneway->scope.store);
    drop_sink(oneway);
    drop_source(oneway, follower);
    oneway->sources[follower] =
        repair_source_new(&oneway->scope, link_to(oneway, follower));
    repair_source_start(oneway->sources[follower]);
}

enum repair_step
oneway_step(struct oneway *oneway, uint32_t follower)
{
    enum repair_step step = REPAIR_ABANDONED;

    if (oneway->sources[follower] == NULL) return REPAIR_IDLE;
    order_exclude(oneway->scope.store);
    if (is_source(oneway)) step = repair_source_step(oneway->sources[follower]);
    if (step == REPAIR_ABANDONED) drop_source(oneway, follower);
    return step;
}

uint64_t
oneway_place(const struct oneway *oneway, uint32_t follower)
{
    const struct repair_source *source = oneway->sources[follower];

    return source != NULL ? repair_source_place(source) : 0;
}

void
oneway_pause_walk(struct oneway *oneway, uint32_t follower, bool is_paused)
{
    if (oneway->sources[follower] != NULL)
        repair_source_pause_walk(oneway->sources[follower], is_paused);
}

/* The follower may still ask for another pass, which gets a new source. */
static int
receive_at_primary(struct oneway *oneway, uint32_t from, struct bytes piece)
{
    struct repair_source **source = &oneway->sources[from];

    if (piece.size == 1 && piece.data[0] == TELL_EQUAL) {
        drop_source(oneway, from);
        rset_end_repair(oneway->set, from);
        return ERR_OK;
    }
    if (*source == NULL)
        *source = repair_source_new(&oneway->scope, link_to(oneway, from));
    if (repair_source_receive(*source, piece)) return ERR_OK;
    drop_source(oneway, from);
    return ERR_SYNTAX;
}

/* ---- the follower ---- */

/* A log that is outrun misses frames. Their slots are then written again, which
 * reads a disk tier at random and spoils its order. */
static bool
must_pause(const struct oneway *oneway)
{
    struct store *store = oneway->scope.store;
    bool is_pressed;

    store_lock_lazily(store, 0); /* keeps the log attached */
    is_pressed =
        journal_log(store) != NULL && log_is_pressed(journal_log(store));
    store_unlock(store, 0);
    return is_pressed;
}

static bool
send_from_sink(void *context, uint32_t to, struct bytes piece)
{
    struct oneway *oneway = context;

    if (!oneway->is_paused) return rset_send_piece(oneway->set, to, piece);
    byte_queue_push(&oneway->waiting, to, piece, bytes_of(NULL, 0));
    return true;
}

bool
oneway_resume(struct oneway *oneway, uint32_t primary)
{
    struct byte_queue *waiting = &oneway->waiting;

    if (waiting->count == 0 || byte_queue_at(waiting, 0)->tag != primary)
        return true;
    /* A later repair would take them for its own requests. */
    if (rset_info(oneway->set).repairs != oneway->sink_repair) {
        drop_sink(oneway);
        return true;
    }
    order_exclude(oneway->scope.store);
    if (must_pause(oneway)) return false;
    for (; waiting->count > 0; byte_queue_pop(waiting))
        (void)rset_send_piece(oneway->set, primary, byte_queue_get(waiting, 0));
    oneway->is_paused = false;
    return true;
}

int
oneway_receive_piece(struct oneway *oneway, uint32_t from, struct bytes piece,
                     int64_t now_ms)
{
    order_exclude(oneway->scope.store);
    if (is_source(oneway)) return receive_at_primary(oneway, from, piece);
    if (piece.size > 0 && piece.data[0] == PIECE_START) {
        drop_sink(oneway);
        oneway->sink = repair_sink_new(
            &oneway->scope, (struct repair_link){send_from_sink, oneway, from});
        oneway->sink_repair = rset_info(oneway->set).repairs;
    }
    oneway->is_paused = oneway->waiting.count > 0 || must_pause(oneway);
    if (oneway->sink != NULL &&
        repair_sink_receive(oneway->sink, piece, now_ms))
        return ERR_OK;
    drop_sink(oneway);
    return ERR_SYNTAX;
}

int
oneway_apply(struct oneway *oneway, struct bytes changes, int64_t wall_ms)
{
    bool is_repairing = rset_is_repairing(oneway->set);
    int error;

    if (is_repairing) order_exclude(oneway->scope.store);
    if (!is_repairing) drop_sink(oneway);
    if (oneway->sink != NULL) {
        return repair_sink_apply(oneway->sink, changes, wall_ms) ? ERR_OK
                                                                 : ERR_SYNTAX;
    }
    oneway->scope.entry = rset_last_index(oneway->set) + 1;
    error = repair_apply(&oneway->scope, changes, NULL, wall_ms);
    if (UNLIKELY(error == ERR_UNKNOWN)) {
        if (!is_repairing) rset_ask_for_repair(oneway->set);
        return ERR_OK;
    }
    return is_repairing && error == ERR_STATE ? ERR_OK : error;
}

bool
oneway_has_all_keys(struct oneway *oneway)
{
    order_exclude(oneway->scope.store);
    if (oneway->sink == NULL || !repair_sink_finish(oneway->sink)) return false;
    drop_sink(oneway);
    return true;
}

uint32_t
oneway_slots_left(const struct oneway *oneway)
{
    return oneway->sink != NULL ? repair_sink_slots_left(oneway->sink)
                                : oneway->scope.slot_count;
}
