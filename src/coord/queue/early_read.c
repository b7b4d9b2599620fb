/*
 * Until the primary has confirmed it, the read must leave no trace in the
 * statistics. One that causes an event is left to the primary.
 */
#include "coord/queue/early_read.h"

#include "base/ticks.h"
#include "bus/wire.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/read_leases.h"
#include "coord/one_set/leased_read.h"
#include "coord/one_set/waiting.h"
#include "coord/queue/item_call.h"
#include "redis/command/buffer_budget.h"
#include "redis/command/call_stats.h"
#include "redis/command/outbox.h"
#include "storage/store/reclaim.h"

enum { KEYS_MAX = UINT8_MAX - 1, ARGS_BYTES_MAX = 16 * 1024, SEARCH_MAX = 8 };

/* Return its connection's latest unanswered write of the key, or NULL. */
static const struct queue_item *
own_write_of(const struct queue_key *own)
{
    const struct queue_key *key = own;

    for (uint32_t i = 0; i < SEARCH_MAX; i++) {
        if ((key = queue_key_neighbour(key, false)) == NULL) break;
        if (key->hash == own->hash && key->item->is_write) return key->item;
    }
    return NULL;
}

/* The replies of TTL and the like are short, and may depend on the time. */
static bool
is_worth_trying(const struct coord *coord, const struct queue_item *item)
{
    if (item->kind.set == 0 || (item->spec->flags & CMD_HEAD) ||
        item->key_count > KEYS_MAX || item->data.used > ARGS_BYTES_MAX)
        return false;
    for (uint32_t i = 0; i < item->key_count; i++) {
        if (own_write_of(&item->keys[i]) != NULL ||
            store_is_locked(coord->store, item->keys[i].slot))
            return false;
    }
    return ring_list_owns(
        ring_map_list(ring_view_map(coord->view), item->keys->slot),
        coord_self(coord));
}

/* A key that has moved since seems absent, which the primary then refutes. */
static bool
make_call(struct coord *coord, const struct queue_item *item,
          struct cmd_call *call)
{
    const struct batch_kind *kind = &item->kind;

    if (!item_call_make(coord, item, call)) return false;
    coord->reply.proto = kind->proto;
    coord->reply.errors = 0;
    if (item->spec->key_shape == CMD_KEYS_ONE)
        call->key =
            (struct store_key){call->args[item->spec->key_first],
                               item->keys->hash, item->keys->slot, kind->db};
    return leased_read_may_apply(call);
}

/* Return true if the primary is likely to find the reply too large to log. */
static NOINLINE bool
seems_large(const struct coord *coord, const struct queue_item *item,
            const struct cmd_call *call)
{
    const struct queue_item *write = own_write_of(item->keys);

    if ((item->spec->flags & CMD_HEAD) ||
        queue_item_expected(item) < CMD_BATCH_LOGGED_READ_MAX / 4)
        return false;
    return large_reads_reach(coord, call, CMD_BATCH_LOGGED_READ_MAX) ||
           (write != NULL &&
            (write->op != NULL ? write->op->args.used : write->data.used) >
                CMD_BATCH_LOGGED_READ_MAX);
}

static bool
enter(void *version, struct cmd_call *call)
{
    return cmd_batch_version(call, version);
}

static void
leave(void *version, struct cmd_call *call)
{
    (void)version, (void)call;
    lock_yield();
}

static enum cmd_lost
lost(void *version, bool is_stub)
{
    (void)version, (void)is_stub;
    return CMD_LOST_ELSEWHERE;
}

/* Other workers make way only for a slow command that has been admitted. */
static bool
execute(struct coord *coord, struct cmd_call *call, uint64_t set)
{
    struct sets *sets = coord->ordered.sets;
    struct local_set *local;
    bool has_run = false;

    coord->env->ticks = ticks_now();
    if ((call->spec->flags & CMD_FAST) || sets->config.workers == 1) {
        execution_begin_leased(coord->env->worker);
        has_run = cmd_execute(call, true) == CMD_DONE;
        execution_end_leased();
        return has_run;
    }
    waiting_lock(coord);
    if ((local = sets_find(sets, set)) != NULL) {
        execution_begin(local, coord->env->worker, NULL);
        has_run = cmd_execute(call, true) == CMD_DONE;
        execution_end(sets);
    }
    sets_leave(sets);
    return has_run;
}

/* The names borrow from item->data, which moves as it grows. */
static NOINLINE void
add_exists(struct queue_item *item, const struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    struct buf command = {0};

    ASSERT(count == item->key_count);
    wire_put_bytes(&command, BYTES_LIT("exists"));
    for (uint32_t i = 0; i < count; i++)
        wire_put_bytes(&command, keys[i].name);
    buf_must_add(&item->data, command.data, command.used);
    buf_deinit(&command);
}

static bool
keep_reply(struct coord *coord, struct queue_item *item,
           const struct cmd_call *call, uint64_t version, struct bytes reply)
{
    struct buf *data = &item->data;

    item->early.args_bytes = (uint32_t)data->used;
    if (item->is_alone) add_exists(item, call);
    if (buf_reserve(data, 1 + sizeof(version) + reply.size) != ERR_OK) {
        data->used = item->early.args_bytes;
        return false;
    }
    wire_put_u8(data, sizeof(version));
    wire_put_u64(data, version);
    item->early.reply_at = (uint32_t)data->used;
    item->early.spent = call_stats_units(coord->env, call->spent_ticks);
    buf_must_add(data, reply.data, reply.size);
    coord->items.early_bytes += data->used;
    return true;
}

static size_t
reply_limit(const struct coord *coord)
{
    uint64_t budget = buffer_budget_bytes(coord->env);

    budget -= min_u64(budget, coord->items.early_bytes);
    return min_u64(max_u64(budget, BUFFER_BUDGET_FROM),
                   coord_reply_most(coord, false));
}

enum early_result
early_read_run(struct coord *coord, struct queue_item *item)
{
    uint64_t version = 0;
    const struct cmd_guard guard = {
        .enter = enter, .leave = leave, .self = &version, .lost = lost};
    struct metrics *metrics = &coord->env->metrics;
    uint64_t hits = metric_get(&metrics->keyspace_hits);
    uint64_t misses = metric_get(&metrics->keyspace_misses);
    struct reply *reply = &coord->reply;
    size_t start = reply->out.used, events = outbox_mark(coord->env);
    enum early_result result = EARLY_DECLINED;
    struct cmd_call call;

    ASSERT(!item->is_write && item->early.reply_at == 0);
    if (!make_call(coord, item, &call)) return result;
    if (!is_worth_trying(coord, item))
        return seems_large(coord, item, &call) ? EARLY_TOO_LARGE : result;
    call.guard = &guard;
    reply->most = start + reply_limit(coord);
    if (execute(coord, &call, item->kind.set) && reply->errors == 0 &&
        outbox_mark(coord->env) == events)
        result = !reply->is_broken && reply->out.used <= reply->most &&
                         keep_reply(coord, item, &call, version,
                                    buf_rest(&reply->out, start))
                     ? EARLY_DONE
                     : EARLY_TOO_LARGE;
    item->early.hits = (uint16_t)(metric_get(&metrics->keyspace_hits) - hits);
    item->early.misses =
        (uint16_t)(metric_get(&metrics->keyspace_misses) - misses);
    atomic_store_explicit(&metrics->keyspace_hits, hits, memory_order_relaxed);
    atomic_store_explicit(&metrics->keyspace_misses, misses,
                          memory_order_relaxed);
    if (result != EARLY_DONE) outbox_discard(coord->env, events);
    reply->out.used = start;
    reply->is_broken = false;
    /* Reads at the front of a mixed pipeline still profit from a lease. */
    read_leases_count(read_leases_of(coord->ordered.sets, item->kind.set), 1);
    return result;
}

void
early_read_drop(struct coord *coord, struct queue_item *item)
{
    ASSERT(coord->items.early_bytes >= item->data.used);
    coord->items.early_bytes -= item->data.used;
    item->data.used = item->early.args_bytes;
    item->early.reply_at = 0;
}

struct bytes
early_read_end(struct coord *coord, struct queue_item *item,
               struct bytes answer, uint32_t *spent)
{
    struct bytes reply = buf_rest(&item->data, item->early.reply_at);

    early_read_drop(coord, item);
    if (!bytes_equal(answer, CMD_BATCH_UNCHANGED)) return answer;
    metric_add(&coord->env->metrics.keyspace_hits, item->early.hits);
    metric_add(&coord->env->metrics.keyspace_misses, item->early.misses);
    *spent = item->early.spent;
    return reply;
}
