#include "sim/swarms/log_elements.h"

#include <stdlib.h>

enum { CELL_BYTES = 16 };

const char *
log_element_key(enum element_kind kind)
{
    static const char *const names[] = {"hash", "set", "zset", "string",
                                        "list"};

    return names[kind];
}

static int
ballast_of(struct log_element element)
{
    return element.index < ELEMENTS_HEAVY ? (int)element.ballast : 0;
}

static uint32_t
offset_of(struct log_element element)
{
    return element.index * (CELL_BYTES + element.ballast / 2);
}

/* Append "<command> <key> [<before>] <element>". */
static void
address(struct buf *line, const char *command, struct log_element element,
        const char *before)
{
    buf_must_printf(line, "%s %s %s", command, log_element_key(element.kind),
                    before);
    if (element.kind == ELEMENTS_STRING) {
        buf_must_printf(line, "%u", offset_of(element));
    } else {
        bool is_member =
            element.kind == ELEMENTS_SET || element.kind == ELEMENTS_ZSET;

        buf_must_printf(line, "%0*u", is_member ? ballast_of(element) + 1 : 1,
                        element.index);
    }
}

/* Releases the line. */
static void
encode(struct buf *line, struct buf *out)
{
    struct bytes words[4];
    uint32_t count = 0;
    const char *at;

    buf_must_add(line, " ", 2);
    for (at = line->data; *at != '\0'; at += words[count++].size + 1)
        words[count] = bytes_of(at, strcspn(at, " "));
    sim_command(out, words, count);
    buf_deinit(line);
}

uint64_t
log_element_set(struct log_element element, uint64_t unique, bool appends,
                struct buf *out)
{
    static const char *const commands[] = {"HSET", "SADD", "ZADD", "SETRANGE",
                                           "LSET"};
    int width =
        element.kind == ELEMENTS_STRING ? CELL_BYTES : ballast_of(element);
    struct buf line = {0}, score = {0};

    if (element.kind == ELEMENTS_ZSET)
        buf_must_printf(&score, "%llu ", (unsigned long long)unique);
    buf_must_add(&score, "", 1);
    if (appends) {
        buf_must_printf(&line, "RPUSH %s", log_element_key(element.kind));
    } else {
        address(&line, commands[element.kind], element, score.data);
    }
    if (element.kind != ELEMENTS_SET && element.kind != ELEMENTS_ZSET)
        buf_must_printf(&line, " %0*llu", width, (unsigned long long)unique);
    encode(&line, out);
    buf_deinit(&score);
    return element.kind == ELEMENTS_SET ? ELEMENT_MEMBER : unique;
}

void
log_element_remove(struct log_element element, struct buf *out)
{
    static const char *const commands[] = {"HDEL", "SREM", "ZREM"};
    struct buf line = {0};

    if (element.kind == ELEMENTS_STRING) {
        (void)log_element_set(element, 0, false, out);
        return;
    }
    address(&line, commands[element.kind], element, "");
    encode(&line, out);
}

void
log_element_query(struct log_element element, struct buf *line)
{
    static const char *const commands[] = {"HGET", "SISMEMBER", "ZSCORE",
                                           "GETRANGE", "LINDEX"};

    address(line, commands[element.kind], element, "");
    if (element.kind == ELEMENTS_STRING)
        buf_must_printf(line, " %u", offset_of(element) + CELL_BYTES - 1);
    buf_must_add(line, "", 1);
}

uint64_t
log_element_state(const char *reply)
{
    ASSERT(reply[0] == ':' || reply[0] == '$');
    return strtoull(reply[0] == ':' ? reply + 1 : strchr(reply, '\n') + 1, NULL,
                    10);
}
