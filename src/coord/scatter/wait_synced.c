#include "coord/scatter/wait_synced.h"

#include "base/number.h"
#include "bus/wire.h"
#include "cluster/replication/host/durable.h"
#include "coord/execute.h"
#include "coord/one_set/waiting.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/scatter/parts.h"

enum {
    FOR_EVER_MS = 1000 * 3600 * 24, /* stands for no timeout */
    SPARE_MS = 60 * 1000, /* added to the op's deadline, which means an error */
};

bool
wait_synced_is_for(const struct cmd_spec *spec)
{
    return strcmp(spec->name, "waitaof") == 0 ||
           strcmp(spec->name, "kula.waitaof") == 0;
}

/* ---- At an owner ---- */

struct set_read {
    uint64_t set, run;
    struct rset_read read;
};

struct sync_await {
    uint64_t epoch;
    int64_t until_ms;
    uint64_t logged_run; /* names the log; see struct sets */
    uint64_t position;   /* in that log; 0 until all reads have ended */
    uint32_t count;      /* of the reads that have not */
    struct set_read reads[];
};

enum sync_result { SYNC_PENDING, SYNC_DONE, SYNC_FAILED };

static bool
can_read(const struct local_set *local)
{
    return local != NULL && local_set_is_settled(local) &&
           !local->is_handed_over && !local->is_damaged;
}

static bool
votes_in(const struct sets *sets, uint32_t index)
{
    const struct ring_set *set = &sets->present.table->sets[index];

    return ring_set_is_voter(set,
                             (uint32_t)ring_set_member_index(set, sets->self));
}

/* Return NULL unless this node can vouch for all sets of that epoch in which it
 * votes. */
static struct sync_await *
begin_reads(struct sets *sets, uint64_t epoch)
{
    const struct generation *present = &sets->present;
    struct sync_await *await;

    if (sets->durable == NULL || present->table == NULL ||
        present->table->epoch != epoch)
        return NULL;
    for (uint32_t i = 0; i < present->own_count; i++) {
        if (votes_in(sets, present->own[i]) &&
            !can_read(present->views[present->own[i]].local))
            return NULL;
    }
    await = mem_must_zero(sizeof(*await) +
                          present->own_count * sizeof(*await->reads));
    await->epoch = epoch;
    await->logged_run = sets->logged_run;
    for (uint32_t i = 0; i < present->own_count; i++) {
        struct local_set *local = present->views[present->own[i]].local;

        if (!votes_in(sets, present->own[i])) continue;
        await->reads[await->count++] = (struct set_read){
            local->set->id, local->run,
            rset_begin_read(local->log, ring_set_overlap(local->set))};
    }
    sets_note_read(sets);
    return await;
}

/* No position covers the earlier writes while the log lacks any. */
static enum sync_result
advance(struct sets *sets, struct sync_await *await)
{
    const struct durable *durable = sets->durable;
    struct rset_ticket ticket;

    if (durable == NULL || sets->logged_run != await->logged_run)
        return SYNC_FAILED;
    for (uint32_t i = await->count; i > 0; i--) {
        struct set_read *read = &await->reads[i - 1];
        const struct local_set *local = sets_find(sets, read->set);

        if (!can_read(local) || local->run != read->run) return SYNC_FAILED;
        if (rset_poll_read(local->log, &read->read, &ticket))
            *read = await->reads[--await->count];
    }
    if (await->position == 0) {
        if (await->count > 0 || durable->is_filling ||
            log_has_missed(durable->log))
            return SYNC_PENDING;
        await->position = log_position(durable->log);
        log_force_sync(durable->log);
    }
    return log_synced(durable->log) >= await->position ? SYNC_DONE
                                                       : SYNC_PENDING;
}

static struct outcome
answer(struct op *op, uint64_t epoch)
{
    op->reply.used = 0;
    buf_must_printf(&op->reply, ":%llu\r\n", (unsigned long long)epoch);
    return outcome_of(op, OUTCOME_DONE);
}

struct outcome
wait_synced_poll(struct coord *coord, struct op *op)
{
    struct sync_await *await = (void *)op->await;
    enum sync_result result;

    waiting_lock(coord);
    result = advance(coord->ordered.sets, await);
    sets_await(coord->ordered.sets, coord->env->worker);
    sets_leave(coord->ordered.sets);
    if (result == SYNC_PENDING && coord_now(coord) < await->until_ms)
        return outcome_none();
    return answer(op, result == SYNC_DONE ? await->epoch : 0);
}

struct outcome
wait_synced_serve(struct coord *coord, struct routing *routing,
                  struct cmd_call *call)
{
    struct op *op = op_for_call(coord, routing, call);
    struct sync_await *await;
    int64_t ms, epoch;

    if (call->arg_count != 3 || !number_parse_int(call->args[1], &ms) ||
        ms < 0 || ms > FOR_EVER_MS || !number_parse_int(call->args[2], &epoch))
        return op_error(coord, op, "ERR malformed request from another node");
    waiting_lock(coord);
    await = begin_reads(coord->ordered.sets, (uint64_t)epoch);
    sets_leave(coord->ordered.sets);
    if (await == NULL) return answer(op, 0);
    await->until_ms = coord_now(coord) + ms;
    op_set_step(coord, op, STEP_AWAIT);
    op->await = (void *)await;
    coord->awaits = mem_must_array(coord->awaits, coord->await_count + 1,
                                   sizeof(*coord->awaits));
    coord->awaits[coord->await_count++] = op->id;
    return outcome_none();
}

/* ---- At the client's worker ---- */

/* The lock must be held. */
static struct parts *
ask_owners(const struct ring_sets *table, int64_t ms, uint8_t proto)
{
    struct parts *parts = parts_new(JOIN_LEAST, proto);
    char ms_text[NUMBER_INT_ROOM], epoch_text[NUMBER_INT_ROOM];
    const struct bytes args[] = {
        BYTES_LIT("kula.waitaof"),
        bytes_of(ms_text, number_format_int(ms_text, ms)),
        bytes_of(epoch_text,
                 number_format_int(epoch_text, (int64_t)table->epoch)),
    };
    bool is_asked[RING_NUMBERS] = {false};

    for (uint32_t i = 0; i < table->count; i++) {
        for (uint32_t at = 0; at < table->sets[i].member_count; at++) {
            uint16_t node = table->sets[i].members[at];

            if (!is_asked[node])
                parts_add_command(parts, node, 0, args, ARRAY_LEN(args));
            is_asked[node] = true;
        }
    }
    return parts;
}

/* Return false if the command's own handler must refuse it. */
static bool
read_timeout(const struct coord *coord, const struct cmd_call *call,
             int64_t *timeout_ms)
{
    int64_t local, replicas;

    return number_parse_int(call->args[1], &local) &&
           (local == 0 ||
            (local == 1 && settings_int(coord->env->shared->settings,
                                        SETTING_APPENDONLY) != 0)) &&
           number_parse_int(call->args[2], &replicas) && replicas >= 0 &&
           number_parse_int(call->args[3], timeout_ms) && *timeout_ms >= 0 &&
           *timeout_ms <= INT64_MAX - coord_wall(coord);
}

struct outcome
wait_synced_run(struct coord *coord, struct routing *routing,
                struct cmd_call *call)
{
    struct sets *sets = coord->ordered.sets;
    int64_t timeout_ms, left_ms, now_ms = coord_now(coord);
    struct parts *parts = NULL;

    if (routing->asker.parent != NULL ||
        !read_timeout(coord, call, &timeout_ms))
        return execute_local(coord, routing, call);
    if (timeout_ms == 0 || timeout_ms > FOR_EVER_MS) timeout_ms = FOR_EVER_MS;
    if (routing->op == NULL)
        routing->asker.deadline_ms = now_ms + timeout_ms + SPARE_MS;
    left_ms = routing->asker.deadline_ms - SPARE_MS - now_ms;
    if (left_ms < 0) left_ms = 0;
    if (left_ms > coord->timeout_ms / 2) left_ms = coord->timeout_ms / 2;
    waiting_lock(coord);
    if (sets->present.table != NULL)
        parts = ask_owners(sets->present.table, left_ms, call->client->proto);
    sets_leave(sets);
    if (parts == NULL) return execute_local(coord, routing, call);
    (void)op_keep_call(coord, routing, call);
    if (routing->op->parts != NULL) parts->synced = routing->op->parts->synced;
    return op_scatter(coord, routing->op, parts);
}

/* Count the synced owners of the set with the fewest. Set *most to the size of
 * the smallest set. The lock must be held. */
static uint32_t
count_synced(const struct ring_sets *table, const struct parts *parts,
             uint32_t *most)
{
    bool is_synced[RING_NUMBERS] = {false};
    uint32_t least = RING_OWNERS_MAX;
    struct buf yes = {0};

    buf_must_printf(&yes, ":%llu\r\n", (unsigned long long)table->epoch);
    for (uint32_t i = 0; i < parts->count; i++) {
        is_synced[parts->part[i].number] =
            bytes_equal(buf_bytes(&parts->part[i].reply), buf_bytes(&yes));
    }
    buf_deinit(&yes);
    *most = RING_OWNERS_MAX;
    for (uint32_t i = 0; i < table->count; i++) {
        const struct ring_set *set = &table->sets[i];
        uint32_t count = 0;

        for (uint32_t at = 0; at < set->member_count; at++)
            count += ring_set_is_voter(set, at) && is_synced[set->members[at]];
        if (count < least) least = count;
        if (ring_set_voters(set) < *most) *most = ring_set_voters(set);
    }
    return least;
}

struct outcome
wait_synced_join(struct coord *coord, struct op *op)
{
    struct wire_reader args = wire_reader(buf_bytes(&op->args));
    int64_t local = 0, replicas = 0;
    uint32_t count, most;

    (void)wire_bytes(&args);
    (void)number_parse_int(wire_bytes(&args), &local);
    (void)number_parse_int(wire_bytes(&args), &replicas);
    waiting_lock(coord);
    count = count_synced(coord->ordered.sets->present.table, op->parts, &most);
    sets_leave(coord->ordered.sets);
    /* The last round may be too short for a sync. */
    if (count < op->parts->synced) count = op->parts->synced;
    op->parts->synced = count;
    if (count < most &&
        (count < local || (replicas > 0 && count <= replicas)) &&
        op->asker.client != NULL &&
        coord_now(coord) < op->asker.deadline_ms - SPARE_MS)
        return outcome_wait(op, WAIT_SYNC);
    buf_must_printf(&op->reply, "*2\r\n:%d\r\n:%u\r\n", count > 0,
                    count > 0 ? count - 1 : 0);
    return outcome_of(op, OUTCOME_DONE);
}
