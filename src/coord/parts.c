/*
 * Commands over keys of several nodes.
 *
 * Those whose reply can be put together again are split, one part for each
 * node, run side by side and joined:
 *
 *     DEL UNLINK EXISTS TOUCH   the sum
 *     MGET                      the values, in the order of the keys
 *     MSET                      OK
 *
 * The others (RENAME, COPY, BITOP, MSETNX, ...) run as a whole at one node that
 * owns all their slots: at the primary of most of them, which borrows the
 * others (loans.c).
 *
 * The same machinery asks all primaries for something (FLUSHALL), and runs the
 * commands of a transaction one after another where they can't be run as one;
 * or the steps of a SCAN, until one finds something.
 */
#include "coord/inside.h"

#include "base/hash.h"
#include "base/number.h"
#include "bus/wire.h"
#include "coord/assign.h"

enum join {
    JOIN_SUM,      /* of integers */
    JOIN_VALUES,   /* of arrays, in the order of the keys */
    JOIN_OK,       /* nothing but OK */
    JOIN_ALL,      /* as JOIN_COUNT, but the reply is OK */
    JOIN_COUNT,    /* {slots served, a number} each: their sum */
    JOIN_KEYS,     /* {slots served, names} each: all names */
    JOIN_ANY,      /* a value or none each: the first value */
    JOIN_LEAST,    /* the least of integers, by await.c's leave */
    JOIN_SEQUENCE, /* an array of the replies; run one after another */
    JOIN_STEPS,    /* the last reply; run one after another */
};

enum {
    PARTS_MAX = 4096,
    WHOLE_WRITE_RETRY_MS = 100, /* all slots are written each time */
    STEPS_MOST = 64,            /* of a SCAN that finds nothing, */
    STEPS_HERE = 16,            /* of these on this node, in one go */
};

struct part {
    uint32_t number; /* the node's */
    struct buf args; /* wire form, until it runs; owned */
    uint32_t arg_count;
    struct buf reply;             /* owned */
    size_t at;                    /* of it, consumed by the join */
    const struct ring_list *list; /* of its first key */
    uint8_t db;
};

struct parts {
    enum join join;
    struct part *part; /* owned, of room */
    uint32_t count, room, left, next;
    uint16_t *part_of; /* of each key, in order; owned */
    uint32_t key_count;
    uint8_t proto;
    bool is_direct;  /* each to its own node, whoever owns what */
    bool is_legacy;  /* an older node takes part: no slots are assigned */
    bool is_looping; /* go_on() is starting them: what ends at once waits */
    uint32_t here;   /* of steps: have ended at once */
    uint32_t until;  /* JOIN_ALL: of the slots below that */
};

static bool
is_in_turn(const struct parts *parts)
{
    return parts->join == JOIN_SEQUENCE || parts->join == JOIN_STEPS;
}

static enum join
split_join(const struct cmd_spec *spec)
{
    if (spec->merge == CMD_MERGE_SUM) return JOIN_SUM;
    return spec->merge == CMD_MERGE_OK ? JOIN_OK : JOIN_VALUES;
}

void
parts_free(struct parts *parts)
{
    uint32_t i;

    if (parts == NULL) return;
    for (i = 0; i < parts->count; i++) {
        buf_deinit(&parts->part[i].args);
        buf_deinit(&parts->part[i].reply);
    }
    mem_free(parts->part);
    mem_free(parts->part_of);
    mem_free(parts);
}

/* ---- splitting ---- */

static struct part *
add_part(struct parts *parts, uint32_t number)
{
    struct part *part;

    if (parts->count == PARTS_MAX && parts->join != JOIN_SEQUENCE) return NULL;
    if (parts->count == parts->room) {
        parts->room = parts->room > 0 ? 2 * parts->room : 4;
        parts->part =
            mem_must_array(parts->part, parts->room, sizeof(*parts->part));
    }
    part = &parts->part[parts->count++];
    memset(part, 0, sizeof(*part));
    part->number = number;
    return part;
}

/* A read is compared with other owners: its keys must have the same ones.
 * A key without a list gets a part of its own. */
static struct part *
part_for(struct parts *parts, const struct cmd_call *call, uint32_t number,
         const struct ring_list *list)
{
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    struct part *part;
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        part = &parts->part[i];
        if (part->number == number && list != NULL && part->list != NULL &&
            (is_write || ring_list_same_owners(part->list, list))) {
            return part;
        }
    }
    part = add_part(parts, number);
    if (part == NULL) return NULL;
    part->list = list;
    part->db = (uint8_t)call->client->db;
    wire_put_bytes(&part->args, call->args[0]);
    part->arg_count = 1;
    return part;
}

static struct store_key
key_at(const struct cmd_call *call, uint32_t at)
{
    return call->spec->key_shape == CMD_KEYS_ONE ? call->key : call->keys[at];
}

/* Where each key goes; NULL: somebody can't be reached now. */
static struct parts *
split(struct coord *coord, const struct cmd_call *call, enum join join)
{
    const struct ring_map *map = replica_map(coord->replica);
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    struct parts *parts = mem_must_zero(sizeof(*parts));
    uint32_t step = (uint32_t)call->spec->key_step, i, k;

    parts->join = join;
    parts->proto = call->client->proto;
    parts->key_count = call->key_count;
    parts->part_of =
        mem_must_array(NULL, call->key_count, sizeof(*parts->part_of));
    for (i = 0; i < call->key_count; i++) {
        struct store_key key = key_at(call, i);
        struct cmd_call one = *call;
        struct place place;
        struct part *part;

        one.keys = &key;
        one.key_count = 1;
        place = route_place(coord, &one, is_write);
        part = place.kind == PLACE_NOWHERE || place.kind == PLACE_BEHIND
                   ? NULL
                   : part_for(parts, call, place.number,
                              place.is_standin ? NULL
                                               : ring_map_list(map, key.slot));
        if (part == NULL) {
            parts_free(parts);
            return NULL;
        }
        parts->part_of[i] = (uint16_t)(part - parts->part);
        for (k = 0; k < step; k++)
            wire_put_bytes(&part->args, call->args[call->key_args[i] + k]);
        part->arg_count += step;
    }
    return parts;
}

/* ---- joining ---- */

/* Of a node that was to speak for itself: it has served no slot. */
static const struct bytes unanswered = {"*2\r\n:0\r\n:0\r\n", 12};

/* Bytes of the element at `at`: a bulk string or a null. 0: something else. */
static size_t
element_bytes(struct bytes text, size_t at)
{
    const char *from = text.data + at, *end;
    int64_t size;

    if (at >= text.size) return 0;
    end = memchr(from, '\n', text.size - at);
    if (end == NULL || end - from < 2) return 0;
    if (from[0] == '_') return (size_t)(end - from) + 1;
    if (from[0] != '$') return 0;
    if (!number_parse_int(bytes_of(from + 1, (size_t)(end - from) - 2), &size))
        return 0;
    if (size < 0) return (size_t)(end - from) + 1;
    if ((uint64_t)size + 2 > text.size - at - (size_t)(end - from) - 1)
        return 0;
    return (size_t)(end - from) + 1 + (size_t)size + 2;
}

static const struct part *
failed_part(const struct parts *parts)
{
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        const struct buf *reply = &parts->part[i].reply;

        if (reply->used == 0 || reply->data[0] == '-') return &parts->part[i];
    }
    return NULL;
}

/* A part of a write has been carried out, or may have been. */
static bool
may_have_run(const struct parts *parts)
{
    struct bytes uncertain = bytes_str("-UNCERTAIN ");
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        struct bytes reply = buf_bytes(&parts->part[i].reply);

        if (reply.size == 0) continue;
        if (reply.data[0] != '-') return true;
        if (reply.size > uncertain.size &&
            memcmp(reply.data, uncertain.data, uncertain.size) == 0) {
            return true;
        }
    }
    return false;
}

static int64_t
sum_of(const struct parts *parts)
{
    int64_t sum = 0;
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        const struct buf *reply = &parts->part[i].reply;
        int64_t value;

        if (reply->used < 4 || reply->data[0] != ':' ||
            !number_parse_int(bytes_of(reply->data + 1, reply->used - 3),
                              &value)) {
            continue;
        }
        sum += value;
    }
    return sum;
}

/* "*2\r\n:slots\r\n" and what follows: an integer, or an array. Takes the two
 * numbers and leaves part->at behind them. */
static bool
unwrap(struct part *part, int64_t *slots, int64_t *number)
{
    const char *at = part->reply.data, *end = at + part->reply.used;
    int64_t *to[2] = {slots, number};
    uint32_t i;

    if (end - at < 4 || memcmp(at, "*2\r\n", 4) != 0) return false;
    at += 4;
    for (i = 0; i < 2; i++) {
        const char *line = memchr(at, '\n', (size_t)(end - at));

        if (line == NULL || line - at < 3 || (*at != ':' && *at != '*'))
            return false;
        if (!number_parse_int(bytes_of(at + 1, (size_t)(line - at) - 2),
                              to[i])) {
            return false;
        }
        at = line + 1;
    }
    part->at = (size_t)(at - part->reply.data);
    return true;
}

/* Of any that has one. False: who has not answered may have one. */
static bool
join_any(const struct parts *parts, uint64_t dice, struct buf *out)
{
    bool is_whole = true;
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        const struct buf *reply = &parts->part[(dice + i) % parts->count].reply;

        if (reply->used > 5 && reply->data[0] == '$' && reply->data[1] != '-') {
            buf_must_add(out, reply->data, reply->used);
            return true;
        }
        if (bytes_equal(buf_bytes(reply), unanswered)) is_whole = false;
    }
    if (is_whole) buf_must_printf(out, parts->proto == 3 ? "_\r\n" : "$-1\r\n");
    return is_whole;
}

/* False: not all slots have been served. */
static bool
join_wrapped(const struct coord *coord, struct op *op)
{
    int64_t all_slots = 0, sum = 0, slots, number;
    struct parts *parts = op->parts;
    struct buf *out = &op->reply;
    uint32_t i;

    if (parts->join == JOIN_ANY) {
        uint64_t dice = hash_mix(op->id, (uint64_t)coord_wall(coord));

        return join_any(parts, dice >> 1, out);
    }
    for (i = 0; i < parts->count; i++) {
        if (!unwrap(&parts->part[i], &slots, &number)) return false;
        all_slots += slots;
        sum += number;
    }
    if (op->is_write && all_slots > 0) op->has_run = true;
    if (parts->join == JOIN_ALL) {
        if (all_slots < parts->until - op->flushed) return false;
        all_slots = op->flushed = parts->until;
        if (op->asker.deadline_ms < coord_now(coord) + coord->timeout_ms)
            op->asker.deadline_ms = coord_now(coord) + coord->timeout_ms;
    }
    if (all_slots != coord->replica->slot_count) return false;
    if (parts->join == JOIN_ALL) {
        buf_must_printf(out, "+OK\r\n");
    } else if (parts->join == JOIN_COUNT) {
        buf_must_printf(out, ":%lld\r\n", (long long)sum);
    } else {
        buf_must_printf(out, "*%lld\r\n", (long long)sum);
        for (i = 0; i < parts->count; i++) {
            const struct part *part = &parts->part[i];

            buf_must_add(out, part->reply.data + part->at,
                         part->reply.used - part->at);
        }
    }
    return true;
}

static void
join_sequence(const struct parts *parts, struct buf *out)
{
    uint32_t i;

    buf_must_printf(out, "*%u\r\n", parts->count);
    for (i = 0; i < parts->count; i++) {
        const struct buf *reply = &parts->part[i].reply;

        buf_must_add(out, reply->data, reply->used);
    }
}

static void
join_values(struct parts *parts, struct buf *out)
{
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        const struct buf *reply = &parts->part[i].reply;
        const char *end = memchr(reply->data, '\n', reply->used);

        parts->part[i].at =
            end != NULL ? (size_t)(end - reply->data) + 1 : reply->used;
    }
    buf_must_printf(out, "*%u\r\n", parts->key_count);
    for (i = 0; i < parts->key_count; i++) {
        struct part *part = &parts->part[parts->part_of[i]];
        size_t size = element_bytes(buf_bytes(&part->reply), part->at);

        if (size == 0) {
            buf_must_printf(out, parts->proto == 3 ? "_\r\n" : "$-1\r\n");
            continue;
        }
        buf_must_add(out, part->reply.data + part->at, size);
        part->at += size;
    }
}

/* A node that gave no number has nothing to say for others. */
static void
join_least(struct coord *coord, struct op *op)
{
    const struct parts *parts = op->parts;
    int64_t least = parts->count > 0 ? RING_OWNERS_MAX : 0;
    uint32_t i;

    for (i = 0; i < parts->count; i++) {
        const struct buf *reply = &parts->part[i].reply;
        int64_t value;

        if (reply->used < 4 || reply->data[0] != ':' ||
            !number_parse_int(bytes_of(reply->data + 1, reply->used - 3),
                              &value) ||
            value < 0) {
            value = 0;
        }
        if (value < least) least = value;
    }
    if (await_joined(coord, op, (uint32_t)least)) {
        op->reply.used = 0;
        buf_must_printf(&op->reply, ":%lld\r\n", (long long)least);
        op_done(coord, op);
    } else {
        op_wait(coord, op, coord_now(coord) + RETRY_MS);
    }
}

/* More than a client may have at once, of MGET or KEYS. */
static bool
is_too_large(const struct coord *coord, const struct parts *parts)
{
    uint64_t most = coord->env->limits.out_normal.hard_bytes, bytes = 0;
    uint32_t i;

    if (parts->join != JOIN_VALUES && parts->join != JOIN_KEYS) return false;
    for (i = 0; i < parts->count; i++)
        bytes += parts->part[i].reply.used;
    return most > 0 && bytes > most && parts->count > 1;
}

static void
join(struct coord *coord, struct op *op)
{
    struct parts *parts = op->parts;
    uint32_t flushed = op->flushed;
    const struct part *failed = !is_in_turn(parts) ? failed_part(parts) : NULL;

    if (parts->join == JOIN_LEAST) {
        join_least(coord, op);
        return;
    }

    op->reply.used = 0;
    if (failed != NULL && assign_is_unsupported(buf_bytes(&failed->reply))) {
        parts->is_legacy = true;
        op_wait(coord, op, coord_now(coord));
        return;
    }
    if (failed != NULL && op->is_write &&
        (op->has_run || may_have_run(parts))) {
        op->has_run = true; /* in part: nobody is to be told "nothing" */
        op_fail(coord, op);
        return;
    }
    if (failed != NULL && failed->reply.used > 0) {
        op_set_reply(op, buf_bytes(&failed->reply));
        op_done(coord, op);
        return;
    }
    if (failed != NULL) {
        op_fail(coord, op);
        return;
    }
    if (is_too_large(coord, parts)) {
        op_error(coord, op,
                 "ERR the reply is larger than client-output-buffer-limit");
        return;
    }
    switch (parts->join) {
    case JOIN_SUM:
        buf_must_printf(&op->reply, ":%lld\r\n", (long long)sum_of(parts));
        break;
    case JOIN_ALL:
    case JOIN_COUNT:
    case JOIN_KEYS:
    case JOIN_ANY:
        if (!join_wrapped(coord, op)) {
            int64_t rest_ms = op->is_write ? WHOLE_WRITE_RETRY_MS : RETRY_MS;

            if (op->flushed > flushed) rest_ms = 0; /* others for a turn */
            op_wait(coord, op, coord_now(coord) + rest_ms);
            return;
        }
        break;
    case JOIN_LEAST: break; /* above */
    case JOIN_SEQUENCE: join_sequence(parts, &op->reply); break;
    case JOIN_STEPS: {
        const struct part *last = &parts->part[parts->count - 1];

        /* what failed is asked for again from the last good cursor on */
        if (parts->count > 1 && last->reply.data[0] == '-') last--;
        op_set_reply(op, buf_bytes(&last->reply));
        break;
    }
    case JOIN_VALUES: join_values(parts, &op->reply); break;
    case JOIN_OK: buf_must_printf(&op->reply, "+OK\r\n"); break;
    }
    op_done(coord, op);
}

/* ---- running ---- */

static bool
has_failed(const struct part *part)
{
    struct bytes reply = buf_bytes(&part->reply);

    return reply.size > 4 && (memcmp(reply.data, "-NOQ", 4) == 0 ||
                              memcmp(reply.data, "-UNC", 4) == 0);
}

/* That of WAIT may be far off. The commands of a sequence have each their own,
 * until one has waited in vain. */
static bool
has_own_deadline(const struct parts *parts, uint32_t at)
{
    if (parts->join == JOIN_SEQUENCE)
        return at == 0 || !has_failed(&parts->part[at - 1]);
    return parts->join == JOIN_LEAST;
}

static void
run_part(struct coord *coord, struct op *parent, uint32_t at)
{
    struct part *part = &parent->parts->part[at];
    struct cmd_call call = {
        .env = coord->env,
        .client = &coord->proxy,
        .spec = parent->spec,
        .reply = &coord->reply,
        .store = coord->store,
        .wall_ms = coord_wall(coord),
    };
    struct asker asker = {
        .parent = parent,
        .part = at,
        .hops = parent->asker.hops,
        .rested_ms = parent->asker.rested_ms,
        .deadline_ms = coord_now(coord) + coord->timeout_ms,
    };
    bool goes_away =
        parent->parts->is_direct && part->number != coord->replica->self;
    const struct cmd_spec *spec = NULL;
    struct op *op;

    coord->proxy.proto = parent->proto;
    coord->proxy.db = part->db;
    coord->proxy.quorum = parent->own;
    coord->proxy.flags = CLIENT_AUTHENTICATED | parent->flags;
    /* EXEC's are commands of their own */
    if (op_args(coord, buf_bytes(&part->args), part->arg_count))
        spec = cmd_find(coord->args, part->arg_count);
    if (spec != NULL) call.spec = spec;
    call.args = coord->args;
    call.arg_count = part->arg_count;
    if (spec != NULL) asker.deadline_ms += op_extra_ms(&call);
    if (asker.deadline_ms > parent->asker.deadline_ms &&
        !has_own_deadline(parent->parts, at))
        asker.deadline_ms = parent->asker.deadline_ms;
    coord->asker = asker;
    op = op_new(coord, &call);
    buf_deinit(&op->args);
    op->args = part->args; /* moved */
    op->arg_count = part->arg_count;
    part->args = (struct buf){0};
    if (goes_away && route_is_usable(coord, part->number)) {
        request_ask(coord, &call, op, part->number);
    } else if (goes_away) {
        if (op->is_write || !parts_is_unanswered(coord, op)) op_fail(coord, op);
    } else if (!request_run(coord, &asker, op)) {
        op_error(coord, op, "ERR out of memory");
    }
}

bool
parts_is_scan(const struct op *op)
{
    return op->parts != NULL && op->parts->join == JOIN_STEPS;
}

/* Where a SCAN that found nothing goes on: the reply is an array of the cursor
 * and of no names. */
static bool
is_empty_step(struct bytes reply, struct bytes *cursor)
{
    static const char head[] = "*2\r\n$", tail[] = "\r\n*0\r\n";
    const size_t head_bytes = sizeof(head) - 1, tail_bytes = sizeof(tail) - 1;
    const char *from, *end;

    if (reply.size < head_bytes + tail_bytes ||
        memcmp(reply.data, head, head_bytes) != 0)
        return false;
    end = reply.data + reply.size - tail_bytes;
    if (memcmp(end, tail, tail_bytes) != 0) return false;
    from = memchr(reply.data + head_bytes, '\n', reply.size - head_bytes);
    if (from == NULL || ++from >= end) return false;
    *cursor = bytes_of(from, (size_t)(end - from));
    /* a name that looks like the tail has other lines before it */
    return memchr(from, '\r', cursor->size) == NULL &&
           !bytes_equal(*cursor, BYTES_LIT("0"));
}

/* The next step of a SCAN, if those so far have found nothing. */
static void
add_step(struct coord *coord, struct op *op)
{
    struct parts *parts = op->parts;
    struct bytes cursor;

    if (parts->left > 0 || parts->count == STEPS_MOST ||
        parts->here == STEPS_HERE ||
        op->asker.deadline_ms - coord_now(coord) < coord->timeout_ms / 2 ||
        !is_empty_step(buf_bytes(&parts->part[parts->count - 1].reply),
                       &cursor) ||
        !op_args(coord, buf_bytes(&op->args), op->arg_count))
        return;
    coord->args[1] = cursor;
    parts_sequence_add(parts, coord->args, op->arg_count, op->db);
    parts->left = 1;
}

/* A sequence: starts the next as long as those before have ended at once. */
static void
go_on(struct coord *coord, struct op *op)
{
    struct parts *parts = op->parts;

    parts->is_looping = true;
    for (;;) {
        if (parts->join == JOIN_STEPS) add_step(coord, op);
        if (parts->next == parts->count ||
            parts->next != parts->count - parts->left)
            break;
        run_part(coord, op, parts->next++);
        parts->here += parts->left == 0;
    }
    parts->is_looping = false;
    if (parts->left == 0) join(coord, op);
}

static void
run_parts(struct coord *coord, struct op *op)
{
    struct parts *parts = op->parts;
    uint32_t i;

    op_set_step(coord, op, STEP_PARTS);
    parts->left = parts->count;
    if (is_in_turn(parts)) {
        go_on(coord, op);
        return;
    }
    parts->left++; /* not joined while they are being started */
    for (i = 0; i < parts->count; i++)
        run_part(coord, op, i);
    if (--parts->left == 0) join(coord, op);
}

/* The question is asked again, of those who are primaries by then. */
bool
parts_is_unanswered(struct coord *coord, struct op *op)
{
    const struct op *parent = op->asker.parent;

    if (parent == NULL || !parent->parts->is_direct ||
        parent->parts->part[op->asker.part].number == coord->replica->self) {
        return false;
    }
    op_set_reply(op, unanswered);
    op_done(coord, op);
    return true;
}

void
parts_done(struct coord *coord, struct op *parent, uint32_t part,
           struct bytes reply)
{
    struct parts *parts = parent->parts;

    ASSERT(parts != NULL && part < parts->count && parts->left > 0);
    buf_must_add(&parts->part[part].reply, reply.data, reply.size);
    parts->left--;
    if (is_in_turn(parts)) {
        if (!parts->is_looping) go_on(coord, parent);
    } else if (parts->left == 0) {
        join(coord, parent);
    }
}

static void
start_parts(struct coord *coord, struct op *op, struct parts *parts)
{
    parts_free(op->parts);
    op->parts = parts;
    run_parts(coord, op);
}

/* ---- all at one node ---- */

/* How many keys' primary this owner of all of them is; 0: it does not own all,
 * or can't be asked. */
static uint32_t
share_of(const struct coord *coord, const struct store_key *keys,
         uint32_t count, uint32_t number)
{
    const struct ring_map *map = replica_map(coord->replica);
    uint32_t share = 1, i;

    if (!route_is_usable(coord, number)) return 0;
    for (i = 0; i < count; i++) {
        const struct ring_list *list = ring_map_list(map, keys[i].slot);

        if (!ring_list_owns(list, number)) return 0;
        share += replica_primary(coord->replica, list) == number;
    }
    return share;
}

/* The owner of all keys that is the primary of most of them: always the same,
 * whoever asks. How many own them all: to *owners. */
static uint32_t
best_place(const struct coord *coord, const struct store_key *keys,
           uint32_t count, uint32_t *owners)
{
    const struct ring_map *map = replica_map(coord->replica);
    const struct ring_list *first = ring_map_list(map, keys[0].slot);
    uint32_t best = RING_NOBODY, most = 0, i, k;

    *owners = 0;
    for (i = 0; i < first->count; i++) {
        uint32_t number = first->owners[i], share;

        for (k = 1; k < count; k++) {
            if (!ring_list_owns(ring_map_list(map, keys[k].slot), number))
                break;
        }
        if (k < count) continue;
        ++*owners;
        share = share_of(coord, keys, count, number);
        if (share > most || (share == most && share > 0 && number < best)) {
            best = number;
            most = share;
        }
    }
    return best;
}

static void
ask_for_all(struct coord *coord, struct cmd_call *call, uint32_t number)
{
    struct op *op = coord->op;

    if (op == NULL) {
        op = op_new(coord, call);
        call->is_taken = true;
    }
    op->is_spanning = true;
    request_ask(coord, call, op, number);
}

static void
run_together(struct coord *coord, struct cmd_call *call)
{
    uint32_t count, self = coord->replica->self, number;
    const struct store_key *keys = route_keys(call, &count);
    bool is_write = (call->spec->flags & CMD_WRITE) != 0;
    bool is_last = !route_may_pass_on(coord);
    uint32_t owners;

    number = best_place(coord, keys, count, &owners);
    if (owners == 0) {
        size_t start = call->reply->out.used;

        reply_error(call->reply, "ERR the keys of this command have different "
                                 "owners; a {hash tag} keeps them together");
        execute_finish(coord, call, coord->op, start);
        return;
    }
    if (share_of(coord, keys, count, self) > 0 && (is_last || !is_write))
        number = self;
    if (!route_is_free(coord, call)) {
        route_wait_behind(coord, call);
    } else if (number == RING_NOBODY || (is_last && number != self)) {
        route_wait(coord, call);
    } else if (number != self) {
        ask_for_all(coord, call, number);
    } else if (is_write || owners < route_quorum(coord, call).r) {
        /* a read that too few could confirm runs where writes would, too */
        loans_run(coord, call, coord->op);
    } else {
        execute_read(coord, call, coord->op);
    }
}

void
parts_run(struct coord *coord, struct cmd_call *call)
{
    struct op *op = coord->op;
    struct parts *parts;

    if (call->spec->route != CMD_ROUTE_SPLIT) {
        run_together(coord, call);
        return;
    }
    if ((call->arg_count - 1) % (uint32_t)call->spec->key_step != 0) {
        size_t start = call->reply->out.used;

        reply_errorf(call->reply,
                     "ERR wrong number of arguments for '%s' command",
                     call->spec->name);
        execute_finish(coord, call, op, start);
        return;
    }
    parts = split(coord, call, split_join(call->spec));
    if (op == NULL) {
        op = op_new(coord, call);
        call->is_taken = true;
        if (!op_keep_args(op, call)) {
            parts_free(parts);
            op_error(coord, op, "ERR out of memory");
            return;
        }
    }
    op_note_slots(op, call);
    if (parts == NULL) {
        op_wait(coord, op, coord_now(coord) + RETRY_MS);
        return;
    }
    start_parts(coord, op, parts);
}

/* ---- to all nodes, and one after another ---- */

static void
run_all(struct coord *coord, struct cmd_call *call, enum join_all how,
        const struct bytes *args, uint32_t arg_count, uint32_t until)
{
    static const enum join joins[] = {
        [ALL_OK] = JOIN_ALL,
        [ALL_COUNT] = JOIN_COUNT,
        [ALL_KEYS] = JOIN_KEYS,
        [ALL_ANY] = JOIN_ANY,
    };
    const struct ring_map *map = replica_map(coord->replica);
    struct op *op = coord->op;
    struct parts *parts = mem_must_zero(sizeof(*parts));
    uint32_t slots = coord->replica->slot_count, slot, i;
    bool assigns;

    parts->join = joins[how];
    parts->proto = call->client->proto;
    parts->is_direct = true;
    parts->until = until;
    parts->is_legacy = op != NULL && op->parts != NULL && op->parts->is_legacy;
    assigns = how != ALL_OK && !parts->is_legacy;
    for (slot = 0; slot < slots; slot++) {
        uint32_t number =
            assigns ? assign_reader(coord, slot)
                    : replica_primary(coord->replica, ring_map_list(map, slot));

        if (number == RING_NOBODY) continue;
        for (i = 0; i < parts->count && parts->part[i].number != number; i++)
            ;
        if (i == parts->count) {
            (void)add_part(parts, number);
            if (assigns) assign_begin(&parts->part[i].args, slots);
        }
        if (assigns) assign_add(&parts->part[i].args, slots, slot);
    }
    for (i = 0; i < parts->count; i++) {
        uint32_t k;

        parts->part[i].arg_count = arg_count + (assigns ? ASSIGN_ARGS : 0);
        parts->part[i].db = (uint8_t)call->client->db;
        for (k = 0; k < arg_count; k++)
            wire_put_bytes(&parts->part[i].args, args[k]);
    }
    if (op == NULL) {
        op = op_new(coord, call);
        call->is_taken = true;
        (void)op_keep_args(op, call);
    }
    start_parts(coord, op, parts);
}

void
parts_run_all(struct coord *coord, struct cmd_call *call, enum join_all how,
              const struct bytes *args, uint32_t arg_count)
{
    run_all(coord, call, how, args, arg_count, coord->replica->slot_count);
}

void
parts_run_some(struct coord *coord, struct cmd_call *call,
               const struct bytes *args, uint32_t arg_count, uint32_t until)
{
    run_all(coord, call, ALL_OK, args, arg_count, until);
}

struct parts *
parts_sequence(void)
{
    struct parts *parts = mem_must_zero(sizeof(*parts));

    parts->join = JOIN_SEQUENCE;
    return parts;
}

void
parts_sequence_add(struct parts *parts, const struct bytes *args,
                   uint32_t arg_count, uint32_t db)
{
    struct part *part = add_part(parts, RING_NOBODY);
    uint32_t i;

    if (part == NULL) return;
    part->db = (uint8_t)db;
    part->arg_count = arg_count;
    for (i = 0; i < arg_count; i++)
        wire_put_bytes(&part->args, args[i]);
}

void
parts_run_sequence(struct coord *coord, struct cmd_call *call,
                   struct parts *parts)
{
    struct op *op = op_new(coord, call);

    call->is_taken = true;
    if (strcmp(call->spec->name, "scan") == 0) {
        parts->join = JOIN_STEPS;
        (void)op_keep_args(op, call); /* without them there is one step */
    }
    start_parts(coord, op, parts);
}

struct parts *
parts_least(uint8_t proto)
{
    struct parts *parts = mem_must_zero(sizeof(*parts));

    parts->join = JOIN_LEAST;
    parts->proto = proto;
    parts->is_direct = true;
    return parts;
}

void
parts_least_add(struct parts *parts, uint32_t number, const struct bytes *args,
                uint32_t arg_count)
{
    struct part *part = add_part(parts, number);
    uint32_t i;

    if (part == NULL) return;
    part->arg_count = arg_count;
    for (i = 0; i < arg_count; i++)
        wire_put_bytes(&part->args, args[i]);
}

void
parts_run_least(struct coord *coord, struct cmd_call *call, struct parts *parts)
{
    struct op *op = coord->op;

    if (op == NULL) {
        op = op_new(coord, call);
        call->is_taken = true;
        (void)op_keep_args(op, call);
    }
    start_parts(coord, op, parts);
}
