/*
 * A command has up to three steps on different keys. Several steps form a MULTI
 * or a script.
 */
#include "sim/swarms/exact_requests.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    HOT_TEXTS = 6,
    STEP_KEYS_MAX = EXACT_ACCESSES_MAX / EXACT_STEPS_MAX,
    LARGE_BYTES = 17000,
    LIST_LENGTH = 500,
};

enum shape { SHAPE_PLAIN, SHAPE_MULTI, SHAPE_SCRIPT, SHAPE_STRAY_SCRIPT };

enum result {
    RESULT_OK,
    RESULT_VALUE,   /* before the write */
    RESULT_VALUES,  /* an array of those */
    RESULT_LENGTH,  /* after the write */
    RESULT_DELETED, /* how many keys existed */
    RESULT_BITS,    /* which keys exist: each is named twice as often */
    RESULT_COUNT,   /* after the write */
    RESULT_FIELDS,  /* with the count in field n */
};

/* Reads come first. A text is written with its value after each key. */
static const struct exact_verb {
    const char *name, *rest;
    uint32_t weight, family, keys; /* at most */
    enum exact_write write;
    enum result result;
} verbs[] = {
    {"get", "", 22, EXACT_TEXTS, 1, WRITE_NONE, RESULT_VALUE},
    {"get", "", 3, EXACT_NUMBERS, 1, WRITE_NONE, RESULT_COUNT},
    {"hgetall", "", 3, EXACT_HASHES, 1, WRITE_NONE, RESULT_FIELDS},
    {"llen", "", 2, EXACT_LISTS, 1, WRITE_NONE, RESULT_COUNT},
    {"mget", "", 12, EXACT_TEXTS, 4, WRITE_NONE, RESULT_VALUES},
    {"exists", "", 2, EXACT_TEXTS, 3, WRITE_NONE, RESULT_BITS},
    {"touch", "", 1, EXACT_TEXTS, 3, WRITE_NONE, RESULT_BITS},
    {"set", "", 12, EXACT_TEXTS, 1, WRITE_SET, RESULT_OK},
    {"mset", "", 7, EXACT_TEXTS, 4, WRITE_SET, RESULT_OK},
    {"set", "get", 5, EXACT_TEXTS, 1, WRITE_SET, RESULT_VALUE},
    {"append", "", 16, EXACT_TEXTS, 1, WRITE_APPEND, RESULT_LENGTH},
    {"del", "", 2, EXACT_TEXTS, 3, WRITE_DEL, RESULT_DELETED},
    {"unlink", "", 1, EXACT_TEXTS, 3, WRITE_DEL, RESULT_DELETED},
    {"getdel", "", 1, EXACT_TEXTS, 1, WRITE_DEL, RESULT_VALUE},
    {"incr", "", 6, EXACT_NUMBERS, 1, WRITE_ADD, RESULT_COUNT},
    {"hincrby", "n 1", 2, EXACT_HASHES, 1, WRITE_ADD, RESULT_COUNT},
    {"lmove", "left right", 2, EXACT_LISTS, 2, WRITE_ADD, RESULT_COUNT},
    {"blmove", "left right 0", 1, EXACT_LISTS, 2, WRITE_ADD, RESULT_COUNT},
};

/* A request that is being made. */
struct draft {
    struct exact_load *load;
    struct exact_request request;
    struct exact_command *command;
    enum shape shape;
    struct buf text;            /* inline commands, or a script's calls */
    struct buf keys, arguments; /* of a script */
    uint32_t key_count, argument_count;
};

static uint32_t
roll(const struct exact_load *load, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(load->history.world->sim), below);
}

/* ---- Keys ---- */

/* Of four keys, the last two share a slot. So do the lists of a pair. */
struct exact_name
exact_key_name(uint32_t key)
{
    struct exact_name name;

    if (key >= EXACT_LISTS || key % 4 >= 2) {
        (void)snprintf(name.text, sizeof(name.text), "{%u}k%u", key / 2 % 100,
                       key % 100);
    } else {
        (void)snprintf(name.text, sizeof(name.text), "%sk%u",
                       key % 4 == 0 ? EXACT_QUORUM_PREFIX : EXACT_RULE_PREFIX,
                       key % 100);
    }
    return name;
}

uint32_t
exact_draw_text_key(const struct exact_load *load)
{
    return roll(load,
                roll(load, 10) < load->hot_in_ten ? HOT_TEXTS : EXACT_NUMBERS);
}

static uint32_t
draw_key(const struct exact_load *load, const struct exact_verb *verb)
{
    switch (verb->family) {
    case EXACT_TEXTS: return exact_draw_text_key(load);
    case EXACT_NUMBERS:
        return EXACT_NUMBERS + roll(load, EXACT_HASHES - EXACT_NUMBERS);
    case EXACT_HASHES:
        return EXACT_HASHES + roll(load, EXACT_LISTS - EXACT_HASHES);
    default:
        return EXACT_LISTS + 2 * roll(load, (EXACT_KEYS - EXACT_LISTS) / 2) +
               (verb->write == WRITE_NONE ? roll(load, 2) : 0);
    }
}

void
exact_prepare_keys(struct exact_load *load)
{
    struct ordered_world *world = load->history.world;

    for (uint32_t key = EXACT_HASHES; key < EXACT_KEYS; key++) {
        struct exact_name name = exact_key_name(key);
        char line[160];

        if (key < EXACT_LISTS) {
            (void)snprintf(line, sizeof(line), "hset %s n 0 other x",
                           name.text);
        } else if (key % 2 == 0) {
            (void)snprintf(line, sizeof(line),
                           "eval \"for i = 1, %d do redis.call('rpush', "
                           "KEYS[1], i) end return 1\" 1 %s",
                           LIST_LENGTH, name.text);
        } else {
            continue;
        }
        if (*sim_call(world->sim, 0, line) != ':')
            ordered_fail(world, "%s has failed", line);
    }
}

/* ---- Requests ---- */

static void
add_word(struct draft *draft, struct bytes word, bool is_key)
{
    struct buf *out = &draft->text;

    /* A stray script declares only its first key. */
    if (draft->shape >= SHAPE_SCRIPT) {
        is_key &= draft->shape == SHAPE_SCRIPT || draft->key_count == 0;
        buf_must_printf(out, ",%s[%u]", is_key ? "KEYS" : "ARGV",
                        is_key ? ++draft->key_count : ++draft->argument_count);
        out = is_key ? &draft->keys : &draft->arguments;
    }
    buf_must_add(out, " ", 1);
    buf_must_add(out, word.data, word.size);
}

static void
add_value(struct draft *draft, struct exact_access *access)
{
    const struct exact_load *load = draft->load;
    uint32_t padding = 0;
    struct buf value = {0};

    if (access->write == WRITE_SET)
        padding = load->has_large_values && roll(load, 20) == 0
                      ? LARGE_BYTES
                      : roll(load, load->padding + 1);
    buf_must_printf(&value, "%u", draft->request.command);
    buf_must_reserve(&value, padding);
    memset(value.data + value.used, '_', padding);
    value.used += padding;
    buf_must_add(&value, ",", 1);
    access->size = (uint32_t)value.used;
    add_word(draft, buf_bytes(&value), false);
    buf_deinit(&value);
}

static void
add_key(struct draft *draft, struct exact_step *step, uint32_t key)
{
    struct exact_command *command = draft->command;
    struct exact_access *access = &command->accesses[command->access_count++];
    struct exact_name name = exact_key_name(key);
    uint32_t times = step->verb->result == RESULT_BITS ? 1U << step->count : 1;

    *access = (struct exact_access){.key = key, .write = step->verb->write};
    step->count++;
    while (times-- > 0)
        add_word(draft, bytes_str(name.text), true);
    if (access->write == WRITE_SET || access->write == WRITE_APPEND)
        add_value(draft, access);
}

/* Further keys are random. With `stays`, they are in the first one's slot. */
static void
add_step(struct draft *draft, const struct exact_verb *verb, uint32_t key,
         bool stays)
{
    struct exact_step *step =
        &draft->request.steps[draft->request.step_count++];
    uint32_t count = verb->keys == 1 || stays || key >= EXACT_LISTS
                         ? 1U + (verb->keys > 1)
                         : 2 + roll(draft->load, verb->keys - 1);

    ASSERT(count <= STEP_KEYS_MAX);
    *step = (struct exact_step){verb, draft->command->access_count, 0};
    buf_must_printf(&draft->text,
                    draft->shape >= SHAPE_SCRIPT ? "redis.call('%s'" : "%s",
                    verb->name);
    add_key(draft, step, key);
    while (step->count < count) {
        key =
            stays || key >= EXACT_LISTS ? key ^ 1 : draw_key(draft->load, verb);
        stays = false;
        if (exact_access(draft->command, key) == NULL)
            add_key(draft, step, key);
    }
    for (const char *at = verb->rest; *at != '\0'; at += strspn(at, " ")) {
        add_word(draft, bytes_of(at, strcspn(at, " ")), false);
        at += strcspn(at, " ");
    }
    buf_must_printf(&draft->text, draft->shape >= SHAPE_SCRIPT ? ")," : "\n");
}

static bool
suits(const struct exact_verb *verb, enum exact_mix mix, enum shape shape)
{
    if (mix == MIX_READS) return verb->write == WRITE_NONE;
    if (mix == MIX_SETS) return verb->result == RESULT_OK;
    return shape == SHAPE_PLAIN || verb->name[0] != 'b';
}

/* With `stays`, the command keeps to two text keys in one slot. */
static void
draw_step(struct draft *draft, enum exact_mix mix, bool stays)
{
    enum { ALL_WEIGHT = 100 };
    struct exact_command *command = draft->command;

    for (;;) {
        const struct exact_verb *verb = verbs;
        uint32_t key;

        for (uint32_t left = roll(draft->load, ALL_WEIGHT);
             left >= verb->weight; verb++)
            left -= verb->weight;
        if (!suits(verb, mix, draft->shape) ||
            (stays && (verb->family != EXACT_TEXTS ||
                       (draft->shape != SHAPE_PLAIN && verb->keys > 1))))
            continue;
        key = draw_key(draft->load, verb);
        if (stays)
            key = command->access_count > 0 ? command->accesses[0].key ^ 1
                                            : key | 2;
        if (exact_access(command, key) != NULL ||
            (key >= EXACT_LISTS && exact_access(command, key ^ 1) != NULL))
            continue;
        add_step(draft, verb, key, stays);
        return;
    }
}

static struct draft
begin(struct exact_load *load, enum shape shape)
{
    uint32_t number = exact_history_add(&load->history);

    return (struct draft){
        .load = load,
        .request = {.command = number, .is_array = shape != SHAPE_PLAIN},
        .command = exact_command(&load->history, number),
        .shape = shape};
}

/* Copy a request or reply as one line, without padding and lengths. */
static void
shorten(char *out, size_t size, struct bytes text)
{
    size_t used = 0;

    for (size_t i = 0; i < text.size && used + 1 < size; i++) {
        char byte = text.data[i];

        if (byte == '$' && text.data[i + 1] != '-') {
            while (text.data[i] != '\n')
                i++;
        } else if (byte == '\n') {
            if (i + 1 < text.size) out[used++] = ';';
        } else if (byte != '\r' && (byte != '_' || text.data[i + 1] == '\r')) {
            out[used++] = byte;
        }
    }
    out[used] = '\0';
}

static struct exact_request
finish(struct draft *draft, struct buf *out)
{
    static const char *const wrappers[][2] = {{"", ""},
                                              {"multi\n", "exec\n"},
                                              {"eval \"return {", "}\""},
                                              {"eval \"return {", "}\""}};
    struct buf lines = {0};

    buf_must_printf(&lines, "%s%.*s%s", wrappers[draft->shape][0],
                    (int)draft->text.used, draft->text.data,
                    wrappers[draft->shape][1]);
    if (draft->shape >= SHAPE_SCRIPT) {
        buf_must_printf(&lines, " %u", draft->key_count);
        buf_must_add(&lines, draft->keys.data, draft->keys.used);
        buf_must_add(&lines, draft->arguments.data, draft->arguments.used);
        buf_must_add(&lines, "\n", 1);
    }
    draft->request.lines =
        draft->shape == SHAPE_MULTI ? draft->request.step_count + 2 : 1;
    shorten(draft->command->request, sizeof(draft->command->request),
            buf_bytes(&lines));
    sim_to_arrays(&lines);
    buf_must_add(out, lines.data, lines.used);
    buf_deinit(&lines);
    buf_deinit(&draft->text);
    buf_deinit(&draft->keys);
    buf_deinit(&draft->arguments);
    return draft->request;
}

static enum shape
draw_shape(const struct exact_load *load, enum exact_mix mix)
{
    uint32_t dice = roll(load, 100);

    if (mix == MIX_SETS) return SHAPE_PLAIN;
    if (mix == MIX_MULTI || dice < 9) return SHAPE_MULTI;
    if (dice < 13) return SHAPE_SCRIPT;
    return dice < 14 ? SHAPE_STRAY_SCRIPT : SHAPE_PLAIN;
}

struct exact_request
exact_draw_request(struct exact_load *load, enum exact_mix mix, struct buf *out)
{
    struct draft draft = begin(load, draw_shape(load, mix));
    bool stays = roll(load, draft.shape == SHAPE_SCRIPT ? 2 : 6) == 0;
    uint32_t steps = draft.shape == SHAPE_PLAIN
                         ? 1
                         : 1 + roll(load, stays ? 2 : EXACT_STEPS_MAX);

    while (steps-- > 0)
        draw_step(&draft, mix, stays);
    return finish(&draft, out);
}

struct exact_request
exact_read_key(struct exact_load *load, uint32_t key, struct buf *out)
{
    struct draft draft = begin(load, SHAPE_PLAIN);

    add_step(&draft,
             &verbs[(key >= EXACT_NUMBERS) + (key >= EXACT_HASHES) +
                    (key >= EXACT_LISTS)],
             key, false);
    return finish(&draft, out);
}

/* ---- Results ---- */

static bool
is_nil(struct bytes reply)
{
    return reply.data[0] == '_' || reply.data[1] == '-';
}

static struct bytes
after_line(struct bytes reply)
{
    const char *end = memchr(reply.data, '\n', reply.size);

    ASSERT(end != NULL);
    return bytes_of(end + 1, reply.size - (size_t)(end + 1 - reply.data));
}

static struct bytes
take_element(struct bytes *rest)
{
    struct bytes element = bytes_of(rest->data, sim_reply_size(*rest));

    *rest = bytes_of(rest->data + element.size, rest->size - element.size);
    return element;
}

static uint32_t
number_in(struct bytes reply)
{
    if (is_nil(reply)) return 0;
    return (uint32_t)strtoul(reply.data[0] == '$' ? after_line(reply).data
                                                  : reply.data + 1,
                             NULL, 10);
}

static bool
take_value(struct exact_history *history, uint32_t reader,
           struct exact_access *access, struct bytes reply)
{
    if (reply.size == 0 || strchr("$_", *reply.data) == NULL) return false;
    if (is_nil(reply)) {
        access->sight = SAW_ABSENT;
    } else {
        reply = after_line(reply);
        exact_history_see(history, reader, access,
                          bytes_of(reply.data, reply.size - 2));
    }
    return true;
}

/* LMOVE returns its own number among the moves. */
static void
take_count(const struct exact_step *step, struct exact_access *accesses,
           uint32_t count)
{
    uint32_t key = accesses->key;

    if (key >= EXACT_LISTS && key % 2 == 0 && step->count == 1)
        count = LIST_LENGTH - count;
    for (uint32_t i = 0; i < step->count; i++) {
        accesses[i].sight = SAW_VALUE;
        accesses[i].value = count - (accesses[i].write == WRITE_ADD);
    }
}

static bool
take_number(const struct exact_step *step, struct exact_access *accesses,
            uint32_t number)
{
    enum result result = step->verb->result;

    if (result == RESULT_LENGTH) {
        if (accesses->length != 0 && accesses->length != number) return false;
        accesses->length = number;
        accesses->sight = number > accesses->size ? SAW_PRESENT : SAW_ABSENT;
        return number >= accesses->size;
    }
    if (result == RESULT_DELETED) {
        if (number > 0 && number != step->count) return number < step->count;
        number = (1U << number) - 1;
    }
    for (uint32_t i = 0; i < step->count; i++)
        accesses[i].sight = number >> i & 1 ? SAW_PRESENT : SAW_ABSENT;
    return number >> step->count == 0;
}

/* Return false if the step cannot have this reply. */
static bool
take_step(struct exact_history *history, uint32_t number,
          const struct exact_step *step, struct bytes reply)
{
    struct exact_access *accesses =
        &exact_command(history, number)->accesses[step->first];
    const char *field;

    if (reply.size == 0) return false;
    switch (step->verb->result) {
    case RESULT_OK: return *reply.data == '+';
    case RESULT_VALUE: return take_value(history, number, accesses, reply);
    case RESULT_VALUES:
        reply = after_line(reply);
        for (uint32_t i = 0; i < step->count; i++) {
            if (!take_value(history, number, &accesses[i],
                            take_element(&reply)))
                return false;
        }
        return reply.size == 0;
    case RESULT_FIELDS:
        field = memmem(reply.data, reply.size, "\nn\r\n$", 5);
        if (field == NULL) return false;
        reply =
            bytes_of(field + 4, reply.size - (size_t)(field + 4 - reply.data));
        [[fallthrough]];
    case RESULT_COUNT:
        take_count(step, accesses, number_in(reply));
        return strchr(":$_", *reply.data) != NULL &&
               accesses->value < history->count;
    default:
        return *reply.data == ':' &&
               take_number(step, accesses, number_in(reply));
    }
}

void
exact_take_result(struct exact_load *load, const struct exact_request *request,
                  struct bytes reply)
{
    struct exact_history *history = &load->history;
    struct exact_command *command = exact_command(history, request->command);
    bool is_sound = true;

    shorten(command->reply, sizeof(command->reply), reply);
    if (command->outcome != EXACT_DONE) return;
    command->has_effect = true;
    if (request->is_array) reply = after_line(reply);
    for (uint32_t i = 0; i < request->step_count && is_sound; i++)
        is_sound = take_step(history, request->command, &request->steps[i],
                             take_element(&reply));
    if ((is_sound && reply.size == 0) || history->world->failure[0] != '\0')
        return;
    exact_history_print(history, request->command);
    ordered_fail(history->world, "#%u has an impossible reply",
                 request->command);
}
