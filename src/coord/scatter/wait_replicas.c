/*
 * Both sides of kula.wait.
 */
#include "coord/scatter/wait_replicas.h"

#include "base/hash.h"
#include "base/number.h"
#include "bus/wire.h"
#include "cluster/replication/log/set.h"
#include "coord/execute.h"
#include "coord/one_set/waiting.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/route.h"
#include "coord/scatter/parts.h"
#include "coord/scatter/wait_track.h"
#include "coord/state.h"

/*
 * WAIT at a primary: count the followers that have reached the
 * positions at which its sets were when the question arrived.
 */

struct set_mark {
    uint64_t set, run;
    struct rset_ticket ticket;
};

/* Append a mark for the slot's set, unless `marks` has one. */
static void
mark_set(const struct coord *coord, uint32_t slot, struct buf *marks)
{
    const struct set_mark *known = (const void *)marks->data;
    struct set_mark mark = {.set = sets_id(coord->ordered.sets, slot)};
    const struct local_set *local;

    for (size_t i = marks->used / sizeof(mark); i > 0; i--) {
        if (known[i - 1].set == mark.set) return;
    }
    waiting_lock(coord);
    local = sets_find(coord->ordered.sets, mark.set);
    if (local != NULL && rset_info(local->log).is_established) {
        struct rset_info info = rset_info(local->log);

        mark.run = local->run;
        mark.ticket = (struct rset_ticket){info.repairs, info.position.index};
    }
    sets_leave(coord->ordered.sets);
    buf_must_add(marks, &mark, sizeof(mark));
}

/* The connection's own writes have committed, whatever has followed them. */
static uint32_t
count_followers(const struct local_set *local, const struct set_mark *mark)
{
    uint32_t copies;

    if (local == NULL || local->run != mark->run) return 0;
    copies = local->set->quorum;
    while (rset_outcome(local->log, mark->ticket, copies + 1) == RSET_COMMITTED)
        copies++;
    return copies - 1;
}

/* Return the fewest followers that any of the sets has at its mark. */
static uint32_t
count_at_marks(const struct coord *coord, const struct set_mark *marks,
               size_t count)
{
    struct sets *sets = coord->ordered.sets;
    uint32_t least = RING_OWNERS_MAX;

    waiting_lock(coord);
    for (size_t i = 0; i < count; i++) {
        least = (uint32_t)min_u64(
            least, count_followers(sets_find(sets, marks[i].set), &marks[i]));
    }
    sets_await(sets, coord->env->worker);
    sets_leave(sets);
    return least;
}

enum {
    AWAIT_LOOK_MS = 20,             /* between two polls */
    FOR_EVER_MS = 1000 * 3600 * 24, /* stands for no timeout */
    SPARE_MS = 60 * 1000, /* added to the op's deadline, which means an error */
};

enum { QUESTION_ARGS = 4 }; /* of kula.wait, before the slots */

struct await {
    uint32_t wanted;
    int64_t until_ms;
    int64_t look_ms;     /* do not check all slots again before then */
    uint64_t led;        /* this node's entry in the asker's led_by(), or 0 */
    uint32_t slot_count; /* 0: all that this node leads */
    uint16_t slots[CLIENT_WROTE_MAX];
    uint32_t mark_count;
    struct set_mark marks[];
};

/* ---- at a primary ---- */

/* Return, by member number, a checksum of the slots that each member leads. The
 * caller frees it. */
static uint64_t *
led_by(const struct coord *coord)
{
    const struct ring_view *view = coord->view;
    uint64_t *led = mem_must_zero(RING_NUMBERS * sizeof(*led));
    uint32_t slot;

    for (slot = 0; slot < view->slot_count; slot++) {
        led[route_primary(coord, slot)] += hash_mix(slot + 1, 1);
    }
    return led;
}

/* If the nodes disagreed, a slot might be counted by nobody. */
static bool
agrees_on_led(const struct coord *coord, uint64_t asked)
{
    uint64_t *led = led_by(coord);
    bool agrees = led[coord_self(coord)] == asked;

    mem_free(led);
    return agrees;
}

static uint32_t
count_all(const struct coord *coord, const struct await *await)
{
    if (await->led != 0 && !agrees_on_led(coord, await->led)) return 0;
    return count_at_marks(coord, await->marks, await->mark_count);
}

struct outcome
wait_replicas_poll(struct coord *coord, struct op *op)
{
    struct await *await = op->await;
    int64_t now_ms = coord_now(coord);
    bool is_late = now_ms >= await->until_ms;
    uint32_t have;

    if (!is_late && await->slot_count == 0 && now_ms < await->look_ms)
        return outcome_none();
    have = count_all(coord, await);
    await->look_ms = now_ms + AWAIT_LOOK_MS;
    if (have < await->wanted && !is_late) return outcome_none();
    op->reply.used = 0;
    buf_must_printf(&op->reply, ":%u\r\n", have);
    return outcome_of(op, OUTCOME_DONE);
}

/* Return false if the arguments are malformed. */
static bool
read_question(const struct coord *coord, const struct cmd_call *call,
              struct await *await)
{
    int64_t wanted, ms, slot, led;
    uint32_t i;

    if (!number_parse_int(call->args[1], &wanted) || wanted < 0 ||
        !number_parse_int(call->args[2], &ms) || ms < 0 || ms > FOR_EVER_MS ||
        !number_parse_int(call->args[3], &led) ||
        call->arg_count > QUESTION_ARGS + CLIENT_WROTE_MAX) {
        return false;
    }
    for (i = QUESTION_ARGS; i < call->arg_count; i++) {
        if (!number_parse_int(call->args[i], &slot) || slot < 0 ||
            slot >= coord->view->slot_count)
            return false;
        await->slots[await->slot_count++] = (uint16_t)slot;
    }
    await->wanted =
        wanted < RING_OWNERS_MAX ? (uint32_t)wanted : RING_OWNERS_MAX;
    await->until_ms = coord_now(coord) + ms;
    await->led = (uint64_t)led;
    return true;
}

/* Return the await, which has moved. */
static struct await *
add_marks(const struct coord *coord, struct await *await)
{
    struct buf marks = {0};

    for (uint32_t i = 0; i < await->slot_count; i++)
        mark_set(coord, await->slots[i], &marks);
    for (uint32_t slot = 0;
         await->slot_count == 0 && slot < coord->view->slot_count; slot++) {
        if (route_primary(coord, slot) == coord_self(coord))
            mark_set(coord, slot, &marks);
    }
    await = mem_must_array(await, sizeof(*await) + marks.used, 1);
    await->mark_count = (uint32_t)(marks.used / sizeof(struct set_mark));
    if (marks.used > 0) memcpy(await->marks, marks.data, marks.used);
    buf_deinit(&marks);
    return await;
}

struct outcome
wait_replicas_serve(struct coord *coord, struct routing *routing,
                    struct cmd_call *call)
{
    struct op *op = op_for_call(coord, routing, call);
    struct outcome outcome;

    op_set_step(coord, op, STEP_AWAIT);
    op->await = mem_must_zero(sizeof(*op->await));
    if (!read_question(coord, call, op->await))
        return op_error(coord, op, "ERR malformed request from another node");
    op->await = add_marks(coord, op->await);
    outcome = wait_replicas_poll(coord, op);
    if (outcome.kind == OUTCOME_NONE) {
        coord->awaits = mem_must_array(coord->awaits, coord->await_count + 1,
                                       sizeof(*coord->awaits));
        coord->awaits[coord->await_count++] = op->id;
    }
    return outcome;
}

int64_t
wait_replicas_deadline_ms(const struct coord *coord)
{
    return coord->await_count > 0 ? coord_now(coord) + AWAIT_LOOK_MS
                                  : INT64_MAX;
}

/* ---- at the client's worker ---- */

static bool
is_online(const struct coord *coord, uint32_t number)
{
    return number == coord_self(coord) ||
           (ring_view_health(coord->view, number) &
            (PEER_REACHABLE | PEER_PASSIVE)) == PEER_REACHABLE;
}

/* Return the largest possible answer for what was written. */
static uint32_t
most_of(const struct coord *coord, const struct client_wrote *wrote,
        bool only_online)
{
    const struct ring_map *map = ring_view_map(coord->view);
    bool is_all = wrote->is_more_slots || wrote->slot_count == 0;
    uint32_t count = is_all ? coord->view->slot_count : wrote->slot_count;
    uint32_t most = RING_OWNERS_MAX, i;

    for (i = 0; i < count; i++) {
        const struct ring_list *list =
            ring_map_list(map, is_all ? i : wrote->slots[i]);
        uint32_t owners = list->count;

        for (uint32_t at = 0; only_online && at < list->count; at++)
            owners -= !is_online(coord, list->owners[at]);
        if (owners <= most) most = owners > 0 ? owners - 1 : 0;
    }
    return most;
}

/* role-port lists every online node as a replica, and lock libraries wait for
 * that many. They mean the copies that are online. Return how many to wait for.
 */
static int64_t
copies_meant(const struct coord *coord, const struct client *client,
             int64_t wanted, int64_t timeout_ms)
{
    int64_t listed = -1;
    uint32_t most;

    if (!client->sees_roles || timeout_ms == 0) return wanted;
    most = most_of(coord, &client->wrote, true);
    if (most == 0 || wanted <= most) return wanted;
    for (uint32_t number = 1; number < RING_NUMBERS && listed < wanted;
         number++)
        listed += is_online(coord, number);
    return wanted <= listed ? most : wanted;
}

/* Arguments of kula.wait. */
struct question {
    struct bytes args[QUESTION_ARGS + CLIENT_WROTE_MAX];
    char text[24 * (QUESTION_ARGS + CLIENT_WROTE_MAX)];
    uint32_t count;
    size_t used;
};

static void
put_number(struct question *question, int64_t number)
{
    char *at = question->text + question->used;
    size_t size = number_format_int(at, number);

    question->args[question->count++] = bytes_of(at, size);
    question->used += size;
}

static void
begin(struct question *question, uint32_t wanted, int64_t ms, uint64_t led)
{
    question->used = 0;
    question->count = 1;
    question->args[0] = BYTES_LIT("kula.wait");
    put_number(question, wanted);
    put_number(question, ms);
    put_number(question, (int64_t)led);
}

/* Ask each primary about all the slots that it leads. */
static void
add_all_primaries(const struct coord *coord, struct parts *parts,
                  uint32_t wanted, int64_t ms)
{
    uint64_t *led = led_by(coord);
    struct question question;
    uint32_t number;

    for (number = 0; number < RING_NUMBERS; number++) {
        if (led[number] == 0) continue;
        begin(&question, wanted, ms, led[number]);
        parts_add_command(parts, number, 0, question.args, question.count);
    }
    mem_free(led);
}

/* Ask the primary of each written slot about that slot. */
static void
add_primaries(const struct coord *coord, struct parts *parts,
              const struct client_wrote *wrote, uint32_t wanted, int64_t ms)
{
    struct question question;
    uint32_t i;

    for (i = 0; i < wrote->slot_count; i++) {
        uint32_t slot = wrote->slots[i];

        begin(&question, wanted, ms, 0);
        put_number(&question, slot);
        parts_add_command(parts, route_primary(coord, slot), 0, question.args,
                          question.count);
    }
}

static struct outcome
ask_all(struct coord *coord, struct routing *routing, struct cmd_call *call,
        const struct client_wrote *wrote, uint32_t wanted, int64_t ms)
{
    struct parts *parts = parts_new(JOIN_LEAST, call->client->proto);

    if (wrote->is_more_slots)
        add_all_primaries(coord, parts, wanted, ms);
    else
        add_primaries(coord, parts, wrote, wanted, ms);
    (void)op_keep_call(coord, routing, call);
    return op_scatter(coord, routing->op, parts);
}

struct outcome
wait_replicas_run(struct coord *coord, struct routing *routing,
                  struct cmd_call *call)
{
    struct client *client = wait_track_client(&routing->asker);
    size_t start = call->reply->out.used;
    int64_t wanted, timeout_ms, now_ms = coord_now(coord), left;
    uint32_t most;

    if (client == NULL || !number_parse_int(call->args[1], &wanted) ||
        !number_parse_int(call->args[2], &timeout_ms) || timeout_ms < 0) {
        return execute_local(coord, routing, call); /* for its error */
    }
    most = most_of(coord, &client->wrote, false);
    if (client->wrote.slot_count == 0 && !client->wrote.is_more_slots) {
        reply_int(call->reply, most);
        return execute_finish(coord, routing, call, start);
    }
    wanted = copies_meant(coord, client, wanted, timeout_ms);
    if (timeout_ms == 0 || timeout_ms > FOR_EVER_MS) timeout_ms = FOR_EVER_MS;
    if (routing->asker.parent != NULL || wanted <= 0) timeout_ms = 0;
    if (wanted > most) wanted = most;
    if (routing->op == NULL)
        routing->asker.deadline_ms = now_ms + timeout_ms + SPARE_MS;
    left = routing->asker.deadline_ms - SPARE_MS - now_ms;
    if (routing->asker.parent != NULL || left < 0) left = 0;
    if (left > coord->timeout_ms / 2) left = coord->timeout_ms / 2;
    return ask_all(coord, routing, call, &client->wrote,
                   wanted > 0 ? (uint32_t)wanted : 0, left);
}

bool
wait_replicas_is_answered(struct coord *coord, struct op *op, uint32_t least)
{
    struct client *client = wait_track_client(&op->asker);
    struct wire_reader reader = wire_reader(buf_bytes(&op->args));
    int64_t wanted = 0, timeout_ms = 0;
    uint32_t most;

    if (client == NULL) return true; /* nobody waits any more */
    most = most_of(coord, &client->wrote, false);
    (void)wire_bytes(&reader);
    (void)number_parse_int(wire_bytes(&reader), &wanted);
    (void)number_parse_int(wire_bytes(&reader), &timeout_ms);
    if (least >= most) {
        client->wrote = (struct client_wrote){0};
        return true;
    }
    return (int64_t)least >= copies_meant(coord, client, wanted, timeout_ms) ||
           op->asker.parent != NULL ||
           coord_now(coord) >= op->asker.deadline_ms - SPARE_MS;
}
