/*
 * eval.h - send scripts to the node of talk.h.
 */
#ifndef UNIT_SCRIPT_EVAL_H
#define UNIT_SCRIPT_EVAL_H

#include "unit/command/talk.h"

static inline const char *
send_words(struct talk *talk, const struct bytes *words, size_t count)
{
    struct reply request;

    reply_init(&request);
    reply_array(&request, (int64_t)count);
    for (size_t i = 0; i < count; i++)
        reply_bulk(&request, words[i]);
    worker_input(talk->worker, talk->session, request.out.data,
                 request.out.used);
    reply_deinit(&request);
    for (int turn = 0; session_is_awaiting(talk->session); turn++) {
        cr_assert(turn < 1000000);
        (void)talk_collect(talk, talk->session);
        worker_turn_end(talk->worker);
        talk->now_ms++;
        worker_turn(talk->worker, talk->now_ms, (uint64_t)talk->wall_ms * 1000);
    }
    return talk_collect(talk, talk->session);
}

static inline const char *
send_texts(struct talk *talk, const char *const *texts)
{
    struct bytes words[16];
    size_t count = 0;

    for (; texts[count] != NULL; count++)
        words[count] = bytes_str(texts[count]);
    return send_words(talk, words, count);
}

#define SEND(talk, ...)                                                        \
    ((char *)send_texts((talk), (const char *const[]){__VA_ARGS__, NULL}))
#define EVAL(talk, script) SEND((talk), "EVAL", (script), "0")

#define RETURNS(talk, script, wanted)                                          \
    cr_expect(eq(str, EVAL((talk), (script)), (char *)(wanted)), "%s", (script))
/* For a script that checks itself with assert(). */
#define PASSES(talk, script) RETURNS((talk), (script), "$-1\r\n")
#define IS_ERROR(answer, part)                                                 \
    do {                                                                       \
        const char *got = (answer);                                            \
                                                                               \
        cr_expect(got[0] == '-' && strstr(got, (part)) != NULL,                \
                  "%s: no error with '%s' in %.200s", #answer, (part), got);   \
    } while (0)
#define FAILS(talk, script, part) IS_ERROR(EVAL((talk), (script)), (part))

#define NO_GLOBAL "nonexistent global variable"
#define READ_ONLY "Attempt to modify a readonly table"

#endif
