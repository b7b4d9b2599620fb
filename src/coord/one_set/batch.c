#include "coord/one_set/batch.h"

#include "base/feature_level.h"
#include "bus/wire.h"
#include "command/notify.h"
#include "command/txn/branch_format.h"
#include "config/events.h"
#include "coord/batch_pool.h"
#include "coord/one_set/sequences.h"
#include "coord/scatter/wait_track.h"
#include "pubsub/hub.h"
#include "replication/host/sets.h"

#include <string.h>

enum {
    BYTES_MAX = 128 * 1024,        /* then it takes no further command */
    COMMAND_BYTES_MAX = 16 * 1024, /* of arguments and the expected reply */
    WRITES_MAX = 128,              /* more would not stay in the CPU's cache */
    SEARCH_MAX = 16,               /* open batches that a command looks at */
};

static bool
is_write(const struct cmd_call *call)
{
    return (call->spec->flags & CMD_WRITE) != 0;
}

/* ---- Choosing ---- */

/* A batch of writes takes the strictest mode of its commands. */
static inline struct batch_kind
kind_of(const struct coord *coord, const struct batch_request *request)
{
    const struct client *client = request->call->client;
    struct quorum own = client->quorum, quorum = request->quorum;
    bool is_logged = is_write(request->call) || request->after.sequence != 0;

    return (struct batch_kind){
        .set = request->set,
        .quorums =
            (uint64_t)(own.r | own.w << 8 | own.scope << 16 | own.mode << 24)
                << 32 |
            (uint64_t)(quorum.r | quorum.w << 8 | quorum.scope << 16 |
                       (is_logged ? 0 : quorum.mode << 24)),
        .flags = op_flags_of(coord->env, client),
        .proto = client->proto,
        .db = (uint8_t)client->db,
        .phase = request->phase,
        .is_write = is_logged,
        .is_divisible = cmd_has_level(coord->env->shared, FEATURE_LEVEL_5),
    };
}

/* With ==, gcc stores the small fields and stalls on loading them as one. */
static inline bool
is_same_kind(const struct batch_kind *a, const struct batch_kind *b)
{
    return a->set == b->set && a->quorums == b->quorums &&
           ((a->flags ^ b->flags) |
            (uint32_t)((a->proto ^ b->proto) | (a->db ^ b->db) |
                       (a->phase ^ b->phase) | (a->is_write ^ b->is_write) |
                       (a->is_divisible ^ b->is_divisible))) == 0;
}

static struct set_batch **
bucket_of(struct coord *coord, const struct batch_kind *kind)
{
    return &coord->ordered
                .open[(kind->set * 2 + kind->is_write) % BATCH_BUCKETS];
}

/* Others must not wait for a client's locked key, and NOLOOP needs to know the
 * writer. */
static bool
is_private(const struct batch_request *request)
{
    return request->after.may_stall ||
           ((request->client->flags & CLIENT_TRACKING) &&
            is_write(request->call));
}

static bool
takes(struct coord *coord, struct set_batch *batch,
      const struct batch_request *request)
{
    return batch->count < batch->room && batch->bytes < BYTES_MAX &&
           (request->only == NULL || request->only == batch) &&
           (batch->client != 0 ? batch->client == request->client->id
                               : !is_private(request)) &&
           (request->after.sequence == 0 ||
            sequences_chain(coord, batch->kind.set, &batch->number,
                            request->after.sequence));
}

/* Return true if the client's long pipeline has just overflowed the batch. */
static bool
has_overflowed(const struct set_batch *batch, const struct client *client)
{
    return client->op_count > PIPELINE_MAX && !batch->may_stall &&
           batch->kind.phase == PHASE_NONE &&
           wait_track_client(&batch->members[batch->count - 1].op->asker) ==
               client;
}

/* Return NULL if a new batch is needed. A pipeline that overflows a batch goes
 * on behind it, so that one predecessor covers all of its earlier commands. */
static struct set_batch *
find(struct coord *coord, struct batch_request *request,
     const struct batch_kind *kind)
{
    struct set_batch *batch = *bucket_of(coord, kind);

    for (uint32_t i = 0; batch != NULL && i < SEARCH_MAX;
         i++, batch = batch->older) {
        if (is_same_kind(&batch->kind, kind) && takes(coord, batch, request))
            return batch;
        if (batch->kind.set != kind->set || !kind->is_write ||
            batch->serial > request->client->last_batch)
            continue;
        if (request->after.sequence == 0 &&
            has_overflowed(batch, request->client))
            request->after.sequence = batch->number.sequence;
        break;
    }
    return NULL;
}

/* Return NULL without a quorum, or if too many numbers are open. */
static NOINLINE struct set_batch *
open_batch(struct coord *coord, const struct batch_request *request,
           uint32_t room)
{
    struct ordered *ordered = &coord->ordered;
    struct batch_kind kind = kind_of(coord, request);
    struct set_batch **bucket = bucket_of(coord, &kind), *batch;
    struct rset_request number = {0};

    if (kind.set == 0 ||
        !sets_is_ordered(ordered->sets, request->call->key.slot) ||
        (kind.is_write &&
         !sequences_open(coord, kind.set, &number, request->after.sequence)))
        return NULL;
    batch = batch_pool_take(coord, room);
    batch->older = *bucket;
    batch->serial = ++ordered->last_batch;
    batch->kind = kind;
    batch->client = is_private(request) ? request->client->id : 0;
    batch->class = WRITE_OVERWRITE;
    batch->number = number;
    wire_put_bytes(&batch->args, cmd_batch_name(kind.is_write));
    if (ordered->unsent != NULL) ordered->last_unsent->next = batch;
    if (ordered->unsent == NULL) ordered->unsent = batch;
    ordered->last_unsent = *bucket = batch;
    return batch;
}

static bool
may_share(const struct coord *coord, const struct batch_request *request,
          const struct batch_kind *kind)
{
    const struct cmd_call *call = request->call;

    if (!cmd_batch_takes(call, kind->is_divisible)) return false;
    if (is_write(call)) return true;
    /* A logged read has only the quorum of a write. */
    if (kind->is_write)
        return kind->is_divisible && request->quorum.r <= request->quorum.w &&
               request->client->op_largest <= CMD_BATCH_LOGGED_READ_MAX;
    /* Level 4 cannot forward a batch of reads. */
    return kind->is_divisible ||
           ring_list_owns(
               ring_map_list(ring_view_map(coord->view), call->key.slot),
               coord_self(coord));
}

/* ---- Adding ---- */

/* If the latest read in the slot equals the new member, let them share its
 * reply. Each miss may have to send an event, though. */
static bool
share_read(const struct coord *coord, struct set_batch *batch,
           const struct cmd_call *call)
{
    struct batch_member *member = &batch->members[batch->count - 1];
    uint8_t *latest = &batch->latest[call->key.slot % sizeof(batch->latest)];
    const struct batch_member *twin = batch->members + *latest;

    if (call->spec->key_shape != CMD_KEYS_ONE)
        memset(batch->latest, 0, sizeof(batch->latest));
    if (*latest > 0 && (--twin)->slot == member->slot &&
        call->spec->is_repeatable && batch->kind.is_divisible &&
        !(notify_listening(coord->env) & EVENTS_MISS) &&
        bytes_equal(batch_args_of(batch, twin), batch_args_of(batch, member))) {
        batch->args.used = member->args_at;
        *member = *twin;
        return true;
    }
    *latest = (uint8_t)batch->count;
    return false;
}

static void
put_member(const struct coord *coord, struct set_batch *batch,
           const struct cmd_call *call)
{
    size_t start = batch->args.used;

    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(&batch->args, call->args[i]);
    batch->members[batch->count++] = (struct batch_member){
        .spec = (uint16_t)call->spec->index,
        .slot = (uint16_t)call->key.slot,
        .args_at = (uint32_t)start,
        .args_size = (uint32_t)(batch->args.used - start),
        .arg_count = (uint8_t)call->arg_count,
        .command = (uint8_t)batch->command_count,
    };
    if (is_write(call) && batch->class != WRITE_CONDITIONAL)
        batch->class = (uint8_t)min_u64(
            batch->class,
            write_class_of(call->spec, call->args, call->arg_count));
    if (batch->kind.is_write || !share_read(coord, batch, call))
        batch->command_count++;
}

static uint32_t
room_for(const struct batch_kind *kind)
{
    if (!kind->is_divisible) return CMD_BATCH_MAX_LEVEL_4;
    return kind->is_write ? WRITES_MAX : CMD_BATCH_MAX;
}

struct set_batch *
batch_put(struct coord *coord, struct batch_request *request)
{
    const struct cmd_call *call = request->call;
    struct batch_kind kind = kind_of(coord, request);
    struct client *client = request->client;
    size_t bytes = client->op_largest;
    struct set_batch *batch;

    if (!may_share(coord, request, &kind)) return NULL;
    for (uint32_t i = 1; i < call->arg_count; i++)
        bytes += call->args[i].size;
    if (bytes > COMMAND_BYTES_MAX) return NULL;
    batch = find(coord, request, &kind);
    if (batch == NULL && request->only == NULL)
        batch = open_batch(coord, request, room_for(&kind));
    if (batch == NULL) return NULL;
    if (kind.is_write)
        client->last_batch = max_u64(client->last_batch, batch->serial);
    batch->may_stall |= request->after.may_stall;
    batch->bytes += (uint32_t)bytes;
    put_member(coord, batch, call);
    return batch;
}

/* A write that shares no request still keeps its place among its client's. */
static struct set_batch *
add_alone(struct coord *coord, const struct batch_request *request)
{
    const struct set_batch *unsent = coord->ordered.unsent;
    struct set_batch *batch;

    if (unsent == NULL || request->client->last_batch < unsent->serial ||
        (batch = open_batch(coord, request, 1)) == NULL)
        return NULL;
    request->client->last_batch = batch->serial;
    batch->may_stall = true;
    batch->count = 1;
    return batch;
}

/* Return the client of a command, or of a part of MGET and the like. */
static struct client *
client_of(const struct op *op)
{
    const struct op *parent = op->asker.parent;

    if (parent == NULL) return op->asker.client;
    return parent->spec == op->spec ? parent->asker.client : NULL;
}

/* Prepares have batches of their own, because their locks take effect only
 * with the entry. Phases need no order, and NOLOOP needs to know the writer. */
static struct client *
client_of_phase(struct coord *coord, struct batch_request *request)
{
    const struct cmd_call *call = request->call;
    enum branch_phase phase = branch_phase_of(call->args[1]);

    if (phase == PHASE_NONE || !branch_is_short(call->args[1]) ||
        call->key_count == 0 ||
        sets_id(coord->ordered.sets, call->key.slot) != request->set ||
        (notify_listening(coord->env) & HUB_TRACKING))
        return NULL;
    request->phase = phase == PHASE_PREPARE ? PHASE_PREPARE : PHASE_DECIDE;
    coord->proxy.last_batch = 0;
    return &coord->proxy;
}

bool
batch_join(struct coord *coord, struct batch_request *request)
{
    struct op *op = coord->op;
    struct set_batch *batch = NULL;

    request->client =
        op_is_branch(op) ? client_of_phase(coord, request) : client_of(op);
    if (request->client == NULL || op->touched_count == 0 ||
        op->waiter != NULL || (op->spec->flags & CMD_ATTEMPT))
        return false;
    if (!op_has(op, OP_HAS_TRIED) && op->user == NULL)
        batch = batch_put(coord, request);
    if (batch == NULL && op->is_write) batch = add_alone(coord, request);
    if (batch == NULL) return false;
    batch->members[batch->count - 1].op = op;
    op->batch = batch;
    op_set_step(coord, op, STEP_BATCHED);
    return true;
}

struct set_batch *
batch_close_all(struct coord *coord)
{
    struct set_batch *first = coord->ordered.unsent;

    for (const struct set_batch *batch = first; batch != NULL;
         batch = batch->next)
        *bucket_of(coord, &batch->kind) = NULL;
    coord->ordered.unsent = NULL;
    return first;
}

void
batch_free_unsent(struct coord *coord)
{
    struct set_batch *batch = batch_close_all(coord), *next;

    for (; batch != NULL; batch = next) {
        next = batch->next;
        batch_destroy(batch);
    }
}
