/*
 * Both sides of kula.wait.
 */
#include "coord/wait_replicas.h"

#include "base/number.h"
#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/op.h"
#include "coord/ordered/await.h"
#include "coord/outcome.h"
#include "coord/parts.h"
#include "coord/route.h"
#include "coord/state.h"
#include "coord/wait_track.h"
#include "replica/dirty.h"
#include "replica/slot_groups.h"

enum {
    AWAIT_LOOK_MS = 20,             /* between two polls */
    CLOCKS_MS = 1000,               /* allowance for clock skew */
    FOR_EVER_MS = 1000 * 3600 * 24, /* stands for no timeout */
    SPARE_MS = 60 * 1000, /* added to the op's deadline, which means an error */
};

/* What was in flight on a link when the request arrived. */
struct await_link {
    uint64_t serial;
    uint64_t sent; /* copies up to this number must be acknowledged */
    uint32_t refusals;
    uint16_t number;
};

struct await {
    uint32_t wanted;
    int64_t until_ms;
    int64_t wrote_ms;    /* wall time of the last write, or later */
    int64_t look_ms;     /* do not check all slots again before then */
    bool is_moved;       /* another node ran the writes */
    uint64_t led;        /* this node's entry in the asker's led_by(), or 0 */
    uint32_t slot_count; /* 0: all that this node owns, or leads if is_moved */
    uint16_t slots[CLIENT_WROTE_MAX];
    uint32_t mark_count; /* with ordered replication: marks follow the links */
    uint32_t count;
    struct await_link links[];
};

/* ---- at the node that ran the writes ---- */

static const struct coord_link *
link_of(const struct coord *coord, uint64_t serial)
{
    const struct coord_link *link = coord->links;

    while (link != NULL && link->serial != serial)
        link = link->next;
    return link;
}

/* Return true if the noted copies were acknowledged, or were lost and have left
 * dirty marks. */
static bool
is_taken(const struct coord *coord, struct await_link *of)
{
    const struct coord_link *link = link_of(coord, of->serial);

    if (link == NULL) return true;
    if (link->refusals != of->refusals) { /* it may be sent once more */
        of->refusals = link->refusals;
        of->sent = link->link->copies_sent;
    }
    return link->first >= of->sent;
}

/* Return true if that holds for all links to the member. */
static bool
has_taken(const struct coord *coord, struct await *await, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < await->count; i++) {
        if (await->links[i].number == number &&
            !is_taken(coord, &await->links[i])) {
            return false;
        }
    }
    return coord_link_is_usable(coord, number) &&
           !(replica_health(coord->replica, number) & PEER_RETURNING);
}

static int64_t
repaired_until(const struct coord *coord, uint32_t slot)
{
    struct stamp through;

    store_lock(coord->store, slot);
    through = store_repaired(coord->store, slot);
    store_unlock(coord->store, slot);
    return stamp_wall_ms(through);
}

/* Return, by member number, a checksum of the slots that each member leads. The
 * caller frees it. */
static uint64_t *
led_by(const struct coord *coord)
{
    const struct replica *replica = coord->replica;
    uint64_t *led = mem_must_zero(RING_NUMBERS * sizeof(*led));
    uint32_t slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        led[route_primary(coord, slot)] += slots_mix(slot, 1);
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
count_slot(const struct coord *coord, struct await *await, uint32_t slot)
{
    const struct replica *replica = coord->replica;
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);
    uint32_t have = 0, i;

    if (!ring_list_owns(list, replica->self))
        return await->slot_count == 0 ? RING_OWNERS_MAX : 0;
    if (await->led != 0 && replica_primary(replica, list) != replica->self)
        return RING_OWNERS_MAX;
    if (repaired_until(coord, slot) > await->wrote_ms + CLOCKS_MS)
        return list->count - 1;
    for (i = 0; i < list->count && !await->is_moved; i++) {
        uint32_t number = list->owners[i];

        if (number != replica->self &&
            !replica_is_dirty(replica, number, slot) &&
            has_taken(coord, await, number)) {
            have++;
        }
    }
    return have;
}

static uint32_t
count_all(const struct coord *coord, struct await *await)
{
    uint32_t least = RING_OWNERS_MAX, slot, i;

    if (await->led != 0 && !agrees_on_led(coord, await->led)) return 0;
    if (coord_is_ordered(coord))
        return set_await_count(coord,
                               (const void *)(await->links + await->count),
                               await->mark_count);
    for (i = 0; i < await->slot_count; i++) {
        uint32_t have = count_slot(coord, await, await->slots[i]);

        if (have < least) least = have;
    }
    for (slot = 0; await->slot_count == 0 && least > 0 &&
                   slot < coord->replica->slot_count;
         slot++) {
        uint32_t have = count_slot(coord, await, slot);

        if (have < least) least = have;
    }
    return least;
}

/* Checking all slots is expensive. Do it only when the noted copies are
 * resolved, and at intervals. */
static bool
is_time_to_look(const struct coord *coord, struct await *await)
{
    uint32_t i;

    if (coord_now(coord) < await->look_ms) return false;
    for (i = 0; i < await->count; i++) {
        if (!is_taken(coord, &await->links[i])) return false;
    }

    return true;
}

struct outcome
wait_replicas_poll(struct coord *coord, struct op *op)
{
    struct await *await = op_await(op);
    int64_t now_ms = coord_now(coord);
    bool is_late = now_ms >= await->until_ms;
    uint32_t have;

    if (!is_late && await->slot_count == 0 && !is_time_to_look(coord, await))
        return outcome_none();
    have = count_all(coord, await);
    await->look_ms = now_ms + AWAIT_LOOK_MS;
    if (have < await->wanted && !is_late) return outcome_none();
    op->reply.used = 0;
    buf_must_printf(&op->reply, ":%u\r\n", have);
    return outcome_of(op, OUTCOME_DONE);
}

static struct await *
new_await(const struct coord *coord)
{
    const struct coord_link *link;
    struct await *await;
    uint32_t count = 0;

    for (link = coord->links; link != NULL; link = link->next)
        count++;
    await = mem_must_zero(sizeof(*await) + count * sizeof(*await->links));
    for (link = coord->links; link != NULL; link = link->next) {
        await->links[await->count++] = (struct await_link){
            .serial = link->serial,
            .sent = link->link->copies_sent,
            .refusals = link->refusals,
            .number = (uint16_t)link->number,
        };
    }
    return await;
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
        !number_parse_int(call->args[3], &await->wrote_ms) ||
        await->wrote_ms < 0 || await->wrote_ms >= INT64_MAX - CLOCKS_MS ||
        !number_parse_int(call->args[5], &led) ||
        call->arg_count > 6 + CLIENT_WROTE_MAX) {
        return false;
    }
    for (i = 6; i < call->arg_count; i++) {
        if (!number_parse_int(call->args[i], &slot) || slot < 0 ||
            slot >= coord->replica->slot_count)
            return false;
        await->slots[await->slot_count++] = (uint16_t)slot;
    }
    await->wanted =
        wanted < RING_OWNERS_MAX ? (uint32_t)wanted : RING_OWNERS_MAX;
    await->until_ms = coord_now(coord) + ms;
    await->is_moved = bytes_equal(call->args[4], BYTES_LIT("1"));
    await->led = (uint64_t)led;
    return true;
}

/* Return the await, which has moved. */
static struct await *
add_marks(const struct coord *coord, struct await *await)
{
    size_t size = sizeof(*await) + await->count * sizeof(*await->links);
    struct buf marks = {0};

    for (uint32_t i = 0; i < await->slot_count; i++)
        set_await_mark(coord, await->slots[i], &marks);
    for (uint32_t slot = 0;
         await->slot_count == 0 && slot < coord->replica->slot_count; slot++) {
        if (route_primary(coord, slot) == coord_self(coord))
            set_await_mark(coord, slot, &marks);
    }
    await = mem_must_array(await, size + marks.used, 1);
    await->mark_count = (uint32_t)(marks.used / sizeof(struct set_mark));
    if (marks.used > 0) memcpy((char *)await + size, marks.data, marks.used);
    buf_deinit(&marks);
    return await;
}

struct outcome
wait_replicas_serve(struct coord *coord, struct cmd_call *call)
{
    struct op *op = op_for_call(coord, call);
    struct outcome outcome;

    op_set_step(coord, op, STEP_AWAIT);
    op->as.await = new_await(coord);
    if (!read_question(coord, call, op_await(op)))
        return op_error(coord, op, "ERR malformed request from another node");
    if (coord_is_ordered(coord)) op->as.await = add_marks(coord, op_await(op));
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

/* Return the largest possible answer for what was written. */
static uint32_t
most_of(const struct coord *coord, const struct client_wrote *wrote)
{
    const struct ring_map *map = replica_map(coord->replica);
    bool is_all = wrote->is_more_slots || wrote->slot_count == 0;
    uint32_t count = is_all ? coord->replica->slot_count : wrote->slot_count;
    uint32_t most = RING_OWNERS_MAX, i;

    for (i = 0; i < count; i++) {
        const struct ring_list *list =
            ring_map_list(map, is_all ? i : wrote->slots[i]);

        if (list->count <= most) most = list->count > 0 ? list->count - 1 : 0;
    }
    return most;
}

/* Arguments of kula.wait. */
struct question {
    struct bytes args[6 + CLIENT_WROTE_MAX];
    char text[24 * (6 + CLIENT_WROTE_MAX)];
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
begin(struct question *question, uint32_t wanted, int64_t ms, int64_t wrote_ms,
      bool is_moved, uint64_t led)
{
    question->used = 0;
    question->count = 1;
    question->args[0] = BYTES_LIT("kula.wait");
    put_number(question, wanted);
    put_number(question, ms);
    put_number(question, wrote_ms);
    put_number(question, is_moved);
    put_number(question, (int64_t)led);
}

/* Append the slots that were written over these links. None means all. */
static void
put_slots(struct question *question, const struct client_wrote *wrote,
          uint8_t links)
{
    uint32_t i;

    for (i = 0; !wrote->is_more_slots && i < wrote->slot_count; i++) {
        if (wrote->ran_by[i] & links) put_number(question, wrote->slots[i]);
    }
}

/* Ask each primary about all the slots that it leads. */
static void
add_all_primaries(const struct coord *coord, struct parts *parts,
                  const struct client_wrote *wrote, uint32_t wanted, int64_t ms)
{
    uint64_t *led = led_by(coord);
    struct question question;
    uint32_t number;

    for (number = 0; number < RING_NUMBERS; number++) {
        if (led[number] == 0) continue;
        begin(&question, wanted, ms, wrote->wall_ms, true, led[number]);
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

        begin(&question, wanted, ms, wrote->wall_ms, true, 0);
        put_number(&question, slot);
        parts_add_command(parts, route_primary(coord, slot), 0, question.args,
                          question.count);
    }
}

static struct outcome
ask_all(struct coord *coord, struct cmd_call *call,
        const struct client_wrote *wrote, uint32_t wanted, int64_t ms)
{
    struct parts *parts = parts_new(JOIN_LEAST, call->client->proto);
    bool is_moved = wrote->is_more_links;
    struct question question;
    uint32_t i;

    for (i = 0; i < wrote->link_count; i++) {
        const struct coord_link *link = link_of(coord, wrote->links[i]);
        uint32_t number = link != NULL ? link->number : coord->replica->self;

        if (link == NULL && wrote->links[i] != 0) {
            is_moved = true;
            continue;
        }
        begin(&question, wanted, ms, wrote->wall_ms, false, 0);
        put_slots(&question, wrote, (uint8_t)(1u << i));
        parts_add_command(parts, number, 0, question.args, question.count);
    }
    if (is_moved && wrote->is_more_slots)
        add_all_primaries(coord, parts, wrote, wanted, ms);
    else if (is_moved)
        add_primaries(coord, parts, wrote, wanted, ms);
    (void)op_keep_call(coord, call);
    return op_scatter(coord, coord->op, parts);
}

struct outcome
wait_replicas_run(struct coord *coord, struct cmd_call *call)
{
    struct client *client = wait_track_client(&coord->asker);
    size_t start = call->reply->out.used;
    int64_t wanted, timeout_ms, now_ms = coord_now(coord), left;
    uint32_t most;

    if (client == NULL || !number_parse_int(call->args[1], &wanted) ||
        !number_parse_int(call->args[2], &timeout_ms) || timeout_ms < 0) {
        return execute_local(coord, call); /* for its error */
    }
    most = most_of(coord, &client->wrote);
    if (client->wrote.link_count == 0 && !client->wrote.is_more_links) {
        reply_int(call->reply, most);
        return execute_finish(coord, call, start);
    }
    if (timeout_ms == 0 || timeout_ms > FOR_EVER_MS) timeout_ms = FOR_EVER_MS;
    if (coord->asker.parent != NULL || wanted <= 0) timeout_ms = 0;
    if (wanted > most) wanted = most;
    if (coord->op == NULL)
        coord->asker.deadline_ms = now_ms + timeout_ms + SPARE_MS;
    left = coord->asker.deadline_ms - SPARE_MS - now_ms;
    if (coord->asker.parent != NULL || left < 0) left = 0;
    if (left > coord->timeout_ms / 2) left = coord->timeout_ms / 2;
    return ask_all(coord, call, &client->wrote,
                   wanted > 0 ? (uint32_t)wanted : 0, left);
}

bool
wait_replicas_is_answered(struct coord *coord, struct op *op, uint32_t least)
{
    struct client *client = wait_track_client(&op->asker);
    struct wire_reader reader = wire_reader(buf_bytes(&op->args));
    int64_t wanted = 0;
    uint32_t most;

    if (client == NULL) return true; /* nobody waits any more */
    most = most_of(coord, &client->wrote);
    (void)wire_bytes(&reader);
    (void)number_parse_int(wire_bytes(&reader), &wanted);
    if (least >= most) {
        client->wrote = (struct client_wrote){0};
        return true;
    }
    return (int64_t)least >= wanted || op->asker.parent != NULL ||
           coord_now(coord) >= op->asker.deadline_ms - SPARE_MS;
}
