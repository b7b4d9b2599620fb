/*
 * Commands are written as lines of words. types_client.c encodes them.
 */
#include "sim/types_commands.h"

#include "base/memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CELL_BYTES = 10, /* of an edited string's element, without padding */
    BULK_MAX = 30,   /* elements in a command, except when filling */
    CLAIM_MS = 400,  /* between a ledger's contested fields */
    GROWING_PAD_MAX = 200,
};

/* ---- keys ---- */

static const struct {
    enum types_role role;
    enum value_type type;
    bool is_mergeable;
} SHAPES[] = {
    {TYPES_MAP, TYPE_HASH, true},      {TYPES_MAP, TYPE_HASH, true},
    {TYPES_MAP, TYPE_SET, true},       {TYPES_MAP, TYPE_ZSET, true},
    {TYPES_MAP, TYPE_BYTES, false},    {TYPES_QUEUE, TYPE_HASH, true},
    {TYPES_QUEUE, TYPE_LIST, false},   {TYPES_QUEUE, TYPE_LIST, false},
    {TYPES_QUEUE, TYPE_SET, false},    {TYPES_QUEUE, TYPE_ZSET, false},
    {TYPES_QUEUE, TYPE_STREAM, false}, {TYPES_QUEUE, TYPE_BYTES, false},
    {TYPES_LEDGER, TYPE_HASH, false},
};

/* Each lies near a threshold of src/storage/types/README, or well above the
 * last. */
static const struct {
    uint32_t elements, pad;
} SIZES[] = {
    {3, 0},    {8, 0},     {24, 40},   {170, 0},
    {48, 100}, {200, 200}, {100, 700}, {200, 700},
};

/* Tokens are only ever added to these queues. */
static bool
only_grows(const struct types_key *key)
{
    return key->role == TYPES_QUEUE &&
           (key->type == TYPE_HASH || key->type == TYPE_BYTES);
}

void
types_choose_keys(struct types_history *history, struct rng *rng,
                  const struct types_config *config)
{
    bool has_ledgers = !config->has_flushes && !config->rules.may_evict;
    uint32_t count = 1 + (uint32_t)rng_below(rng, TYPES_KEYS_MAX);

    while (history->key_count < count) {
        uint64_t shape = rng_below(rng, ARRAY_LEN(SHAPES));
        uint64_t size = rng_below(rng, ARRAY_LEN(SIZES));
        uint32_t at = history->key_count;
        struct types_key *key = &history->keys[at];

        if ((!config->has_conditionals && !SHAPES[shape].is_mergeable) ||
            (config->has_only_queues && SHAPES[shape].role != TYPES_QUEUE) ||
            (!has_ledgers && SHAPES[shape].role == TYPES_LEDGER)) {
            continue;
        }
        *key = (struct types_key){.role = SHAPES[shape].role,
                                  .type = SHAPES[shape].type,
                                  .elements = SIZES[size].elements,
                                  .pad = SIZES[size].pad};
        if (only_grows(key))
            key->pad = (uint32_t)min_u64(key->pad, GROWING_PAD_MAX);
        key->is_volatile = key->role != TYPES_LEDGER && rng_below(rng, 3) == 0;
        key->has_moves = key->role == TYPES_QUEUE && !key->is_volatile &&
                         (key->type == TYPE_LIST || key->type == TYPE_SET);
        /* commands on two slots take turns, so many of them time out */
        key->is_split = rng_below(rng, 3) == 0 &&
                        (config->allows_errors || config->clients == 1);
        (void)snprintf(key->names[0], sizeof(key->names[0]), "k%u", at % 10);
        (void)snprintf(key->names[1], sizeof(key->names[1]),
                       key->is_split ? "j%u" : "{k%u}j", at % 10);
        history->key_count++;
    }
}

/* ---- writing commands ---- */

static uint32_t
roll(struct types_request *request, uint32_t sides)
{
    return (uint32_t)rng_below(request->rng, sides);
}

static struct types_key *
key_of(const struct types_request *request)
{
    return &request->history->keys[request->base.key];
}

/* The result is valid until the next call. */
static struct types_op *
add_op(struct types_request *request, enum types_kind kind, uint32_t first,
       uint32_t count)
{
    struct types_history *history = request->history;
    struct types_op *op;

    if (history->count == history->room) {
        history->room = history->room * 2 + 1024;
        history->ops = mem_must_array(history->ops, history->room, sizeof(*op));
    }
    if (request->op_count++ == 0) request->first_op = history->count;
    op = &history->ops[history->count++];
    *op = request->base;
    op->kind = kind;
    op->first = first;
    op->count = count;
    op->replied_ms = INT64_MAX;
    if (kind == OP_PUT || kind == OP_PUSH || kind == OP_CLAIM) {
        op->value = history->last_value + 1;
        history->last_value += count;
    }
    return op;
}

static void command(struct types_request *request, const char *format, ...)
    PRINTF_LIKE(2, 3);

/* Start a command, to which further words may be appended. */
static void
command(struct types_request *request, const char *format, ...)
{
    char text[120];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    buf_must_printf(request->out, "\n%s", text);
    request->replies++;
}

static void
pad_to(struct buf *out, size_t end)
{
    buf_must_reserve(out, end - out->used);
    memset(out->data + out->used, 'x', end - out->used);
    out->used = end;
}

static void
word(struct buf *out, char letter, uint32_t number, uint32_t pad)
{
    buf_must_printf(out, " %c%u.", letter, number);
    pad_to(out, out->used + pad);
}

static void
member(struct types_request *request, uint32_t element)
{
    const struct types_key *key = key_of(request);

    word(request->out, 'e', element, key->type == TYPE_HASH ? 0 : key->pad);
}

/* ---- maps ---- */

/* A value of 0 marks the cells as empty. */
static void
set_cells(struct types_request *request, const char *name, uint32_t first,
          uint32_t count, uint32_t value)
{
    uint32_t width = CELL_BYTES + key_of(request)->pad, i;

    command(request, "SETRANGE %s %u ", name, first * width);
    for (i = 0; i < count; i++) {
        size_t end = request->out->used + width;

        if (value != 0) buf_must_printf(request->out, "v%u.", value + i);
        pad_to(request->out, end);
    }
}

static const char *
type_letter(const struct types_key *key)
{
    return key->type == TYPE_HASH ? "H" : key->type == TYPE_SET ? "S" : "Z";
}

static void
put(struct types_request *request, const char *name, uint32_t first,
    uint32_t count)
{
    const struct types_key *key = key_of(request);
    uint32_t value = add_op(request, OP_PUT, first, count)->value, i;

    if (key->type == TYPE_BYTES) {
        set_cells(request, name, first, count, value);
        return;
    }
    command(request, "%s%s %s", type_letter(key),
            key->type == TYPE_HASH ? "SET" : "ADD", name);
    for (i = 0; i < count; i++) {
        if (key->type == TYPE_ZSET)
            buf_must_printf(request->out, " %u", value + i);
        member(request, first + i);
        if (key->type == TYPE_HASH)
            word(request->out, 'v', value + i, key->pad);
    }
}

static void
remove_elements(struct types_request *request, uint32_t first, uint32_t count)
{
    const struct types_key *key = key_of(request);

    (void)add_op(request, OP_REMOVE, first, count);
    if (key->type == TYPE_BYTES) {
        set_cells(request, key->names[0], first, count, 0);
        return;
    }
    command(request, "%s%s %s", type_letter(key),
            key->type == TYPE_HASH ? "DEL" : "REM", key->names[0]);
    while (count-- > 0)
        member(request, first++);
}

static void
read_element(struct types_request *request, uint32_t element)
{
    const struct types_key *key = key_of(request);
    uint32_t offset = element * (CELL_BYTES + key->pad);

    (void)add_op(request, OP_READ, element, 1);
    if (key->type == TYPE_BYTES) {
        command(request, "GETRANGE %s %u %u", key->names[0], offset,
                offset + CELL_BYTES - 1);
        return;
    }
    command(request, "%s %s",
            key->type == TYPE_HASH  ? "HGET"
            : key->type == TYPE_SET ? "SISMEMBER"
                                    : "ZSCORE",
            key->names[0]);
    member(request, element);
}

static void
read_whole(struct types_request *request, uint32_t side)
{
    const struct types_key *key = key_of(request);
    const char *name = key->names[side];

    add_op(request, OP_READ, 0,
           key->role == TYPES_MAP ? key->elements : TYPES_ELEMENTS_MAX)
        ->side = side;
    switch (key->type) {
    case TYPE_HASH: command(request, "HGETALL %s", name); break;
    case TYPE_SET: command(request, "SMEMBERS %s", name); break;
    case TYPE_ZSET: command(request, "ZRANGE %s 0 -1 WITHSCORES", name); break;
    case TYPE_LIST: command(request, "LRANGE %s 0 -1", name); break;
    case TYPE_STREAM: command(request, "XRANGE %s - +", name); break;
    default: command(request, "GET %s", name);
    }
}

/* Build a value under another name, and rename it over the key. */
static void
replace_map(struct types_request *request)
{
    const struct types_key *key = key_of(request);
    char name[32];

    (void)snprintf(name, sizeof(name), "{%s}%u", key->names[0],
                   request->history->count);
    put(request, name, 0, 1 + roll(request, key->elements));
    (void)add_op(request, OP_CLEAR, 0, 0);
    command(request, "RENAME %s %s", name, key->names[0]);
}

static void
ask_map(struct types_request *request)
{
    const struct types_key *key = key_of(request);
    uint32_t dice = roll(request, 100), count = 1, first, ttl_ms;

    if (roll(request, 12) == 0)
        count += roll(request, (uint32_t)min_u64(key->elements, BULK_MAX));
    first = roll(request, key->elements - count + 1);
    if (count == 1 && roll(request, 3) == 0) first %= 3; /* the hot ones */
    if (dice < 48) {
        put(request, key->names[0], first, count);
    } else if (dice < 66) {
        remove_elements(request, first, count);
    } else if (dice < 69) {
        command(request, "MULTI");
        put(request, key->names[0], first, 1);
        remove_elements(request, (first + 1) % key->elements, 1);
        command(request, "EXEC");
    } else if (dice < 71 && key->type == TYPE_HASH && key->is_volatile) {
        ttl_ms = 20 + roll(request, 1500);
        add_op(request, OP_EXPIRE, first, 1)->ttl_ms = ttl_ms;
        command(request, "HPEXPIRE %s %u FIELDS 1", key->names[0], ttl_ms);
        member(request, first);
    } else if (dice < 73 || (dice < 85 && key->pad == 0)) {
        read_whole(request, 0);
    } else {
        read_element(request, first);
    }
}

/* ---- queues ---- */

static void
push(struct types_request *request, uint32_t count)
{
    static const char *const names[] = {
        [TYPE_HASH] = "HSET",  [TYPE_SET] = "SADD",    [TYPE_ZSET] = "ZADD",
        [TYPE_LIST] = "RPUSH", [TYPE_STREAM] = "XADD", [TYPE_BYTES] = "APPEND"};
    const struct types_key *key = key_of(request);
    uint32_t value = add_op(request, OP_PUSH, 0, count)->value, i;
    bool is_multi = key->type == TYPE_STREAM && count > 1;

    if (is_multi) command(request, "MULTI");
    for (i = 0; i < count; i++) {
        if (i == 0 || is_multi)
            command(request, "%s %s", names[key->type], key->names[0]);
        if (key->type == TYPE_ZSET)
            buf_must_printf(request->out, " %u", value + i);
        if (key->type == TYPE_STREAM) buf_must_printf(request->out, " * f");
        if (key->type == TYPE_BYTES && i > 0) {
            buf_must_printf(request->out, "v%u.", value + i);
            pad_to(request->out, request->out->used + key->pad);
        } else {
            word(request->out, 'v', value + i, key->pad);
        }
        if (key->type == TYPE_HASH) buf_must_printf(request->out, " 1");
    }
    if (is_multi) command(request, "EXEC");
}

static void
take(struct types_request *request, uint32_t side, uint32_t count)
{
    const struct types_key *key = key_of(request);

    add_op(request, OP_TAKE, 0, count)->side = side;
    if (key->type == TYPE_STREAM) {
        command(request, "XREADGROUP GROUP g c%u COUNT %u%s STREAMS %s >",
                roll(request, 2), count, roll(request, 4) != 0 ? " NOACK" : "",
                key->names[0]);
        return;
    }
    if (count == 1 && key->type != TYPE_SET && roll(request, 4) == 0) {
        command(request, "%s %s 0.1",
                key->type == TYPE_LIST ? "BLPOP" : "BZPOPMIN",
                key->names[side]);
        return;
    }
    command(request, "%s %s %u",
            key->type == TYPE_LIST  ? "LPOP"
            : key->type == TYPE_SET ? "SPOP"
                                    : "ZPOPMIN",
            key->names[side], count);
}

static void
create_group(struct types_request *request)
{
    (void)add_op(request, OP_OTHER, 0, 0);
    command(request, "XGROUP CREATE %s g 0 MKSTREAM",
            key_of(request)->names[0]);
}

/* SMOVE names its token, so it tries one of the key's latest. */
static void
move(struct types_request *request)
{
    const struct types_history *history = request->history;
    const struct types_key *key = key_of(request);
    uint32_t i = history->count - roll(request, 1 + history->count % 32);
    uint32_t value = 0;

    if (key->type == TYPE_LIST) {
        (void)add_op(request, OP_MOVE, 0, 1);
        command(request, "LMOVE %s %s LEFT RIGHT", key->names[0],
                key->names[1]);
        return;
    }
    while (i-- > 0 && value == 0) {
        if (history->ops[i].key == request->base.key)
            value = history->ops[i].value;
    }
    add_op(request, OP_MOVE, 0, 1)->value = value;
    command(request, "SMOVE %s %s", key->names[0], key->names[1]);
    word(request->out, 'v', value, key->pad);
}

/* Replace the value by itself. */
static void
rename_back(struct types_request *request)
{
    const char *name = key_of(request)->names[0];

    (void)add_op(request, OP_OTHER, 0, 0);
    command(request, "MULTI");
    command(request, "RENAME %s {%s}away", name, name);
    command(request, "RENAME {%s}away %s", name, name);
    command(request, "EXEC");
}

static void
ask_queue(struct types_request *request)
{
    const struct types_key *key = key_of(request);
    uint32_t dice = roll(request, 100);
    uint32_t count = roll(request, 10) == 0 ? 2 + roll(request, 6) : 1;
    bool is_short = key->lengths[0] < key->elements;

    if (dice < 2 || (dice < 6 && key->pad == 0)) {
        read_whole(request, key->has_moves ? roll(request, 2) : 0);
    } else if (only_grows(key) && dice >= 40) {
        (void)add_op(request, OP_OTHER, 0, 0);
        command(request, "%s %s", key->type == TYPE_HASH ? "HLEN" : "STRLEN",
                key->names[0]);
    } else if (only_grows(key) || dice < (is_short ? 60 : 35)) {
        push(request, count);
    } else if (key->type == TYPE_STREAM && dice >= 96) {
        create_group(request);
    } else if (key->type == TYPE_LIST && dice == 99 && roll(request, 3) == 0) {
        rename_back(request);
    } else if (key->has_moves && key->lengths[1] > key->elements / 3) {
        take(request, 1, count);
    } else if (key->has_moves && roll(request, 3) != 0) {
        move(request);
    } else {
        take(request, 0, count);
    }
}

/* ---- ledgers ---- */

static void
increment(struct types_request *request)
{
    (void)add_op(request, OP_INCREMENT, 0, 1);
    command(request, "HINCRBY %s n 1", key_of(request)->names[0]);
}

static void
transfer(struct types_request *request)
{
    const struct types_key *key = key_of(request);

    (void)add_op(request, OP_TRANSFER, 0, 1);
    command(request, "MULTI");
    command(request, "HINCRBY %s m 1", key->names[0]);
    command(request, "ZINCRBY %s 1 m", key->names[1]);
    command(request, "EXEC");
}

static void
ask_ledger(struct types_request *request)
{
    const struct types_key *key = key_of(request);
    uint32_t dice = roll(request, 3), value;
    uint32_t field =
        (uint32_t)(request->base.invoked_ms / CLAIM_MS) % TYPES_ELEMENTS_MAX;

    if (dice == 0) {
        increment(request);
    } else if (dice == 1) {
        transfer(request);
    } else {
        value = add_op(request, OP_CLAIM, field, 1)->value;
        command(request, "HSETNX %s e%u.", key->names[0], field);
        word(request->out, 'v', value, 2 * key->pad);
    }
}

/* ---- whole keys ---- */

static void
delete_key(struct types_request *request)
{
    (void)add_op(request, OP_CLEAR, 0, 0);
    command(request, "%s %s", roll(request, 4) == 0 ? "UNLINK" : "DEL",
            key_of(request)->names[0]);
}

static void
ask_of_key(struct types_request *request)
{
    const struct types_key *key = key_of(request);
    const char *name = key->names[0];
    uint32_t dice = roll(request, 10), ttl_ms = 20 + roll(request, 3000);

    if (dice < 2) {
        delete_key(request);
    } else if (dice < 4) {
        add_op(request, OP_EXPIRE, 0, 0)->ttl_ms = ttl_ms;
        command(request, "PEXPIRE %s %u", name, ttl_ms);
    } else if (dice < 5) {
        (void)add_op(request, OP_PERSIST, 0, 0);
        command(request, "PERSIST %s", name);
    } else if (dice < 6) {
        (void)add_op(request, OP_CLEAR, 0, 0);
        command(request, "SET %s x", name);
    } else if (dice < 7) {
        (void)add_op(request, OP_RETYPE, 0, 0);
        command(request, key->type == TYPE_SET ? "HSET %s x x" : "SADD %s x",
                name);
    } else if (dice < 8 && key->role == TYPES_MAP) {
        replace_map(request);
    } else {
        types_ask_fill(request);
    }
}

void
types_ask_fill(struct types_request *request)
{
    const struct types_key *key = key_of(request);

    switch (key->role) {
    case TYPES_MAP: put(request, key->names[0], 0, key->elements); break;
    case TYPES_QUEUE: push(request, key->elements); break;
    case TYPES_LEDGER: transfer(request); break;
    }
}

void
types_ask_random(struct types_request *request)
{
    struct types_key *key = key_of(request);

    if (key->has_wrong_type) {
        key->has_wrong_type = false;
        delete_key(request);
    } else if (key->is_volatile && roll(request, 40) == 0) {
        ask_of_key(request);
    } else if (roll(request, 400) == 0) {
        (void)add_op(request, OP_OTHER, 0, 0);
        command(request, "COPY %s {%s}copy REPLACE", key->names[0],
                key->names[0]);
    } else if (key->role == TYPES_MAP) {
        ask_map(request);
    } else if (key->role == TYPES_QUEUE) {
        ask_queue(request);
    } else {
        ask_ledger(request);
    }
}

void
types_ask_flush(struct types_request *request)
{
    uint32_t i;

    for (i = 0; i < 2 * request->history->key_count; i++) {
        struct types_op *op = add_op(request, OP_CLEAR, 0, 0);

        op->key = i / 2;
        op->side = i % 2;
    }
    request->is_flush = request->history->has_flushes = true;
    command(request, "FLUSHALL");
}

bool
types_ask_final(struct types_request *request, uint32_t step)
{
    const struct types_key *key = key_of(request);

    if (step == 0 || (step == 1 && key->has_moves)) {
        read_whole(request, step);
    } else if (key->role == TYPES_LEDGER && step <= 2) {
        (step == 1 ? increment : transfer)(request);
    } else if (key->type == TYPE_STREAM && step == 1) {
        create_group(request);
    } else if (key->type == TYPE_STREAM && step == 2) {
        take(request, 0, 1000 * 1000);
    }
    return request->op_count > 0;
}

/* ---- replies ---- */

static void
add_result(struct types_history *history, struct types_op *op, uint32_t element,
           uint32_t value)
{
    if (history->result_count == history->result_room) {
        history->result_room = history->result_room * 2 + 1024;
        history->results = mem_must_array(
            history->results, history->result_room, sizeof(*history->results));
    }
    if (op->result_count++ == 0) op->result_at = history->result_count;
    history->results[history->result_count++] =
        (struct types_result){element, value};
}

/* Return the next string or integer of a reply, ignoring its nesting. */
static bool
next_scalar(struct bytes *rest, struct bytes *out)
{
    while (rest->size > 0) {
        const char *line = rest->data;
        const char *next = (const char *)memchr(line, '\n', rest->size) + 1;
        bool is_string = line[0] == '$' && line[1] != '-';

        *out = is_string ? bytes_of(next, strtoul(line + 1, NULL, 10))
                         : bytes_of(line + 1, (size_t)(next - line) - 3);
        if (is_string) next += out->size + 2;
        *rest = bytes_of(next, rest->size - (size_t)(next - line));
        if (is_string || line[0] == ':') return true;
    }
    return false;
}

static uint32_t
number_at(const char *text)
{
    return (uint32_t)strtoul(text + (text[0] >= 'a'), NULL, 10);
}

static void
take_tokens(struct types_history *history, struct types_op *op,
            struct bytes text)
{
    const char *at = text.data, *end = text.data + text.size;

    while ((at = memchr(at, 'v', (size_t)(end - at))) != NULL)
        add_result(history, op, 0, number_at(at++));
}

static void
take_cells(struct types_history *history, struct types_op *op,
           struct bytes text)
{
    uint32_t width = CELL_BYTES + history->keys[op->key].pad;
    size_t at;

    for (at = 0; at < text.size; at += width) {
        if (text.data[at] == 'v')
            add_result(history, op, op->first + (uint32_t)(at / width),
                       number_at(text.data + at));
    }
}

/* A set's members all have the value 1. */
static void
take_elements(struct types_history *history, struct types_op *op,
              struct bytes reply)
{
    enum value_type type = history->keys[op->key].type;
    struct bytes name, value;

    while (next_scalar(&reply, &name)) {
        if (type == TYPE_BYTES) {
            take_cells(history, op, name);
        } else if (op->count == 1) {
            if (number_at(name.data) != 0)
                add_result(history, op, op->first, number_at(name.data));
        } else if (type == TYPE_SET) {
            add_result(history, op, number_at(name.data), 1);
        } else if (next_scalar(&reply, &value) && name.data[0] == 'e') {
            add_result(history, op, number_at(name.data),
                       number_at(value.data));
        }
    }
}

static void
take_results(struct types_history *history, struct types_op *op,
             struct bytes reply)
{
    struct types_key *key = &history->keys[op->key];
    bool is_queue = key->role == TYPES_QUEUE;
    struct bytes text;

    op->has_effect = reply.data[0] == ':' && reply.data[1] > '0';
    if (op->kind == OP_READ && !is_queue) {
        take_elements(history, op, reply);
    } else if (op->kind == OP_MOVE && key->type == TYPE_SET) {
        if (op->has_effect) add_result(history, op, 0, op->value);
    } else if (op->kind == OP_READ || op->kind == OP_MOVE ||
               op->kind == OP_TAKE) {
        while (next_scalar(&reply, &text))
            take_tokens(history, op, text);
    } else if (op->kind == OP_INCREMENT || op->kind == OP_TRANSFER) {
        while (next_scalar(&reply, &text))
            add_result(history, op, 0, number_at(text.data));
    }
    if (op->kind == OP_PUSH) key->lengths[0] += op->count;
    if (op->kind == OP_MOVE) key->lengths[1] += op->result_count;
    if (op->kind == OP_MOVE || op->kind == OP_TAKE)
        key->lengths[op->side] -= op->result_count;
    if (op->kind == OP_CLEAR || (op->kind == OP_TAKE && op->result_count == 0))
        key->lengths[op->side] = 0;
}

static const struct {
    const char *text;
    enum outcome outcome;
    enum types_answer answer;
} ERRORS[] = {
    {"-NOQUORUM", OUTCOME_REFUSED, ANSWER_UNAVAILABLE},
    {"-BUSY transactions", OUTCOME_REFUSED, ANSWER_UNAVAILABLE},
    {"-BUSY a key is locked", OUTCOME_REFUSED, ANSWER_UNAVAILABLE},
    {"-LOADING", OUTCOME_REFUSED, ANSWER_FINE},
    {"-OOM", OUTCOME_REFUSED, ANSWER_UNAVAILABLE},
    {"-MISCONF", OUTCOME_REFUSED, ANSWER_DISK_FULL},
    {"-EXECABORT", OUTCOME_REFUSED, ANSWER_FINE},
    {"-UNCERTAIN", OUTCOME_UNKNOWN, ANSWER_UNAVAILABLE},
    {"-ERR EXEC without", OUTCOME_UNKNOWN, ANSWER_UNAVAILABLE},
    {"-WRONGTYPE", OUTCOME_REFUSED, ANSWER_FINE},
    {"-NOGROUP", OUTCOME_REFUSED, ANSWER_FINE},
    {"-BUSYGROUP", OUTCOME_REFUSED, ANSWER_FINE},
    {"-ERR no such key", OUTCOME_REFUSED, ANSWER_FINE},
};

/* An error inside EXEC's reply leaves the other commands in doubt, unless they
 * all failed for the key's type. */
static enum types_answer
classify(struct bytes reply, enum outcome *outcome, bool *is_wrong_type)
{
    const char *error = reply.data[0] == '-'
                            ? reply.data
                            : memmem(reply.data, reply.size, "\r\n-", 3);
    size_t i;

    *outcome = error == NULL ? OUTCOME_DONE : OUTCOME_UNKNOWN;
    if (error == NULL) return ANSWER_FINE;
    if (error != reply.data) error += 2;
    *is_wrong_type = error[1] == 'W';
    for (i = 0; i < ARRAY_LEN(ERRORS); i++) {
        if (strncmp(error, ERRORS[i].text, strlen(ERRORS[i].text)) != 0)
            continue;
        if (error == reply.data || *is_wrong_type) *outcome = ERRORS[i].outcome;
        if (memmem(reply.data, reply.size, "; the command ran", 17) != NULL)
            *outcome = OUTCOME_UNKNOWN;
        return ERRORS[i].answer;
    }
    return ANSWER_STRANGE;
}

enum types_answer
types_take_reply(const struct types_request *request, struct bytes reply,
                 int64_t now_ms)
{
    struct types_history *history = request->history;
    struct types_key *key = key_of(request);
    bool is_wrong_type = false;
    enum outcome outcome;
    enum types_answer answer = classify(reply, &outcome, &is_wrong_type);
    uint32_t i;

    if (request->is_flush && outcome == OUTCOME_REFUSED) return answer;
    for (i = 0; i < request->op_count; i++) {
        struct types_op *op = &history->ops[request->first_op + i];

        op->outcome = outcome;
        if (is_wrong_type && op->kind != OP_RETYPE) key->has_wrong_type = true;
        if (is_wrong_type && op->kind == OP_READ) op->outcome = OUTCOME_DONE;
        if (outcome == OUTCOME_DONE) take_results(history, op, reply);
        if (request->is_weak && outcome == OUTCOME_DONE && op->kind != OP_READ)
            op->outcome = OUTCOME_UNKNOWN;
        if (op->outcome != OUTCOME_UNKNOWN) op->replied_ms = now_ms;
    }
    return is_wrong_type && !key->is_volatile ? ANSWER_STRANGE : answer;
}
