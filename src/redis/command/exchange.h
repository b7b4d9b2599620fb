/*
 * exchange.h - send commands to another server and read its replies.
 *
 * This is MIGRATE's connection, which os/net/errand.h carries out. Each reply
 * must be one line.
 */
#ifndef REDIS_COMMAND_EXCHANGE_H
#define REDIS_COMMAND_EXCHANGE_H

#include "base/buf.h"

enum { EXCHANGE_HOST_ROOM = 256, EXCHANGE_LINE_MAX = 4096 };

enum exchange_result {
    EXCHANGE_DONE,
    EXCHANGE_REFUSED,   /* a command of the greeting got an error */
    EXCHANGE_NO_THREAD, /* too many are under way, or this one cannot wait */
    EXCHANGE_NO_CONNECTION,
    EXCHANGE_WRITE_FAILED,
    EXCHANGE_READ_FAILED,
};

struct exchange_commands {
    struct buf text;
    uint32_t count;
};

struct exchange {
    char host[EXCHANGE_HOST_ROOM];
    uint16_t port;
    int64_t timeout_ms; /* the longest time without progress */
    /* The body is sent only if all of the greeting has succeeded. */
    struct exchange_commands greeting, body;
    /* The outcome. */
    enum exchange_result result;
    struct buf successes; /* a byte for each reply to the body: 1 or 0 */
    char error[EXCHANGE_LINE_MAX]; /* the first, without its '-'; or "" */
};

static inline void
exchange_deinit(struct exchange *exchange)
{
    buf_deinit(&exchange->greeting.text);
    buf_deinit(&exchange->body.text);
    buf_deinit(&exchange->successes);
}

#endif
