/*
 * Blocking commands on one worker. tests/sim has those between nodes.
 */
#include "talk.h"

#include "base/rng.h"
#include "node/messages/letters.h"
#include "node/services/blocked/blocked.h"
#include "redis/command/attempt.h"
#include "unit/bus/golden.h"

#define POPPED(key, value) "*2\r\n$1\r\n" key "\r\n$1\r\n" value "\r\n"
#define NIL "*-1\r\n"

static struct talk *talk;

static struct session *
blocked_in(const char *line)
{
    struct session *session = talk_open(talk, "127.0.0.1:50001");

    cr_assert(eq(str, (char *)talk_as(talk, session, line), ""));
    return session;
}

/* Give the session a turn, as the event loop does after a wake-up. */
static char *
heard(struct session *session)
{
    worker_turn_end(talk->worker);
    worker_input(talk->worker, session, NULL, 0);
    return (char *)talk_collect(talk, session);
}

#define HEARS(session, reply) cr_expect(eq(str, heard(session), reply))
#define HEARS_OF(session, part) cr_expect(strstr(heard(session), part) != NULL)

static void
says(const char *lines)
{
    cr_assert(talk_ask(talk, lines)[0] != '-', "%s", talk->answer);
}

CASE(blocking, waiters_are_served_in_order)
{
    struct session *first, *second, *late;

    talk = talk_new(NULL);
    first = blocked_in("BLPOP j k 0");
    second = blocked_in("BLPOP k 0");
    ANSWER_HAS(talk, "INFO clients", "blocked_clients:2\r\n");
    ANSWER_HAS(talk, "INFO clients", "total_blocking_keys:2\r\n");
    ANSWER_HAS(talk, "CLIENT LIST", "flags=b ");
    says("RPUSH k a b");
    late = blocked_in("BLPOP k 0");
    HEARS(second, "");
    HEARS(first, POPPED("k", "a"));
    HEARS(late, "");
    HEARS(second, POPPED("k", "b"));
    HEARS(late, "");
    ANSWER_HAS(talk, "INFO clients", "blocked_clients:1\r\n");
    ANSWER_HAS(talk, "INFO commandstats", "cmdstat_blpop:calls=3,");
    talk_free(talk);
}

CASE(blocking, a_newcomer_need_not_wait_if_there_is_enough)
{
    struct session *first;

    talk = talk_new(NULL);
    first = blocked_in("BLPOP k 0");
    says("RPUSH k a b");
    ANSWERS(talk, "BRPOP k 0", POPPED("k", "b"));
    HEARS(first, POPPED("k", "a"));
    talk_free(talk);
}

CASE(blocking, a_probe_does_not_pass_the_queue)
{
    struct session *first, *second;

    talk = talk_new(NULL);
    first = blocked_in("BLPOP k 0");
    second = blocked_in("BLPOP k 0");
    talk_later(talk, 1000);
    says("RPUSH k a b");
    HEARS(second, "");
    HEARS(first, POPPED("k", "a"));
    HEARS(second, POPPED("k", "b"));
    talk_free(talk);
}

CASE(blocking, every_way_of_making_a_list_wakes)
{
    static const char *const writes[] = {
        "LPUSH k a",
        "RPUSH x a\r\nRENAME x k",
        "RPUSH x a\r\nCOPY x k\r\nDEL x",
        "RPUSH x a\r\nLMOVE x k LEFT LEFT",
        "SELECT 1\r\nRPUSH k a\r\nMOVE k 0\r\nSELECT 0",
        "MULTI\r\nRPUSH k b a\r\nLPOP k\r\nEXEC",
    };
    size_t i;

    talk = talk_new(NULL);
    for (i = 0; i < ARRAY_LEN(writes); i++) {
        struct session *waiter = blocked_in("BLPOP k 0");

        says(writes[i]);
        HEARS(waiter, POPPED("k", "a"));
    }
    talk_free(talk);
}

CASE(blocking, other_types_and_databases_do_not_wake)
{
    struct session *popper, *reader;

    talk = talk_new(NULL);
    popper = blocked_in("BLPOP k 0");
    reader = blocked_in("XREAD BLOCK 0 STREAMS k $");
    says("SET k text\r\nSELECT 1\r\nRPUSH k b\r\nSELECT 0");
    talk_later(talk, 1000); /* nor does the probe mind */
    HEARS(popper, "");
    HEARS(reader, "");
    says("DEL k\r\nRPUSH k a");
    HEARS(popper, POPPED("k", "a"));
    talk_free(talk);
}

CASE(blocking, a_timeout_is_never_early_and_takes_nothing)
{
    struct session *waiter;

    talk = talk_new(NULL);
    waiter = blocked_in("BLMOVE k j LEFT LEFT 0.25\r\nPING");
    talk_later(talk, 250);
    HEARS(waiter, "");
    cr_expect(eq(i64, worker_deadline_ms(talk->worker), talk->now_ms + 1));
    talk_later(talk, 1);
    says("RPUSH k a");
    HEARS(waiter, NIL);
    HEARS(waiter, "+PONG\r\n");
    ANSWERS(talk, "LLEN k", ":1\r\n");
    talk_free(talk);
}

CASE(blocking, a_closed_client_passes_its_turn_on)
{
    struct session *first, *second;

    talk = talk_new(NULL);
    first = blocked_in("BLPOP k 0");
    second = blocked_in("BLPOP k 0");
    says("RPUSH k a");
    worker_turn_end(talk->worker);
    worker_close(talk->worker, first);
    HEARS(second, POPPED("k", "a"));
    ANSWER_HAS(talk, "INFO clients", "total_blocking_keys:0\r\n");
    talk_free(talk);
}

CASE(blocking, client_unblock_ends_the_wait)
{
    struct session *first, *second;

    talk = talk_new(NULL);
    first = blocked_in("BLPOP k 0");
    second = blocked_in("XREAD BLOCK 0 STREAMS s $");
    ANSWERS(talk, "CLIENT UNBLOCK 1", ":0\r\n");
    ANSWERS(talk, "CLIENT UNBLOCK 2", ":1\r\n");
    ANSWERS(talk, "CLIENT UNBLOCK 2", ":0\r\n");
    ANSWERS(talk, "CLIENT UNBLOCK 3 ERROR", ":1\r\n");
    HEARS(first, NIL);
    HEARS(second, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
    talk_free(talk);
}

CASE(blocking, nothing_blocks_in_a_transaction)
{
    talk = talk_new(NULL);
    says("MULTI\r\nBLPOP k 0\r\nBRPOPLPUSH k j 0\r\nXREAD BLOCK 0 STREAMS s $");
    ANSWERS(talk, "EXEC", "*3\r\n" NIL "$-1\r\n" NIL);
    talk_free(talk);
}

CASE(blocking, a_move_wakes_the_next_list)
{
    struct session *mover, *popper;

    talk = talk_new(NULL);
    mover = blocked_in("BRPOPLPUSH k j 0");
    popper = blocked_in("BLMPOP 0 1 j LEFT");
    says("RPUSH k a");
    HEARS(mover, "$1\r\na\r\n");
    HEARS(popper, "*2\r\n$1\r\nj\r\n*1\r\n$1\r\na\r\n");
    talk_free(talk);
}

CASE(blocking, dollar_means_the_last_id_at_the_start)
{
    struct session *one, *two;

    talk = talk_new(NULL);
    says("XADD s 1-1 f old");
    one = blocked_in("XREAD BLOCK 0 STREAMS t s $ $");
    two = blocked_in("XREAD BLOCK 0 STREAMS s 2-0");
    says("XADD s 2-0 f new");
    HEARS(one,
          "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n2-0\r\n*2\r\n$1\r\nf\r\n"
          "$3\r\nnew\r\n");
    HEARS(two, "");
    talk_free(talk);
}

CASE(blocking, a_group_reader_is_told_when_its_group_goes)
{
    static const char *const cases[][2] = {
        {"XGROUP DESTROY s g", "-NOGROUP"}, {"DEL s", "-NOGROUP"},
        {"RENAME s t", "-NOGROUP"},         {"FLUSHALL", "-NOGROUP"},
        {"SET s text", "-WRONGTYPE"},
    };
    size_t i;

    talk = talk_new(NULL);
    for (i = 0; i < ARRAY_LEN(cases); i++) {
        struct session *first, *second;

        says("XGROUP CREATE s g $ MKSTREAM");
        first = blocked_in("XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
        second = blocked_in("XREADGROUP GROUP g b BLOCK 0 STREAMS s >");
        says(cases[i][0]);
        HEARS_OF(first, cases[i][1]);
        HEARS_OF(second, cases[i][1]);
    }
    talk_free(talk);
}

CASE(blocking, probes_do_not_write)
{
    struct session *reader;

    talk = talk_new(NULL);
    says("XGROUP CREATE s g $ MKSTREAM");
    reader = blocked_in("XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
    says("WATCH s");
    talk_later(talk, 1000);
    HEARS(reader, "");
    ANSWERS(talk, "MULTI\r\nEXEC", "+OK\r\n*0\r\n");
    says("XADD s 1-1 f v");
    HEARS_OF(reader, "1-1");
    talk_free(talk);
}

CASE(blocking, a_pause_holds_back_the_pop)
{
    struct session *waiter;

    talk = talk_new(NULL);
    waiter = blocked_in("BLPOP k 0");
    says("RPUSH k a\r\nCLIENT PAUSE 300 WRITE");
    HEARS(waiter, "");
    talk_later(talk, 300);
    HEARS(waiter, POPPED("k", "a"));
    talk_free(talk);
}

CASE(blocking, a_skipped_reply_stays_skipped)
{
    struct session *waiter;

    talk = talk_new(NULL);
    waiter = blocked_in("CLIENT REPLY SKIP\r\nBLPOP k 0\r\nLLEN k");
    says("RPUSH k a");
    HEARS(waiter, "");
    HEARS(waiter, ":0\r\n");
    talk_free(talk);
}

static int allocations_left;

static bool
fail_one(size_t size)
{
    (void)size;
    return allocations_left-- == 0;
}

/* The client gets an error, is disconnected, or is served by its probe. */
CASE(blocking, a_failed_allocation_strands_no_client)
{
    int skipped = 0;

    do {
        struct session *waiter;
        bool is_refused;

        talk = talk_new(NULL);
        waiter = talk_open(talk, "127.0.0.1:50001");
        allocations_left = skipped++;
        mem_set_fault(fail_one);
        is_refused =
            *talk_as(talk, waiter, "XREAD BLOCK 0 STREAMS s $") == '-' ||
            waiter->is_closing || (waiter->client.flags & CLIENT_KILLED);
        mem_set_fault(NULL);
        says("XADD s 1-1 f v");
        talk_later(talk, 1000);
        if (!is_refused) HEARS_OF(waiter, "1-1");
        talk_free(talk);
    } while (allocations_left < 0);
    cr_expect(gt(int, skipped, 5));
}

/* ---- what other nodes send ---- */

/* Run a command as an attempt of waiter 0x0807 on worker 1 of node 2. */
static struct buf
run_attempt(const struct bytes *command, uint32_t count, size_t header_size)
{
    struct attempt attempt = {.id = {0x0807, 2, 1}, .ticket = 9};
    struct cmd_env *env = node_shared(talk->node)->envs;
    char header[ATTEMPT_HEADER_BYTES];
    struct bytes args[16];
    struct reply reply;
    struct cmd_call call = {
        .env = env,
        .client = &talk->session->client,
        .spec = attempt_wrap(&attempt, cmd_find(command, count), header, args),
        .args = args,
        .arg_count = ATTEMPT_PREFIX_ARGS + count,
        .reply = &reply,
        .store = env->shared->store,
        .wall_ms = env->wall_ms,
    };

    memcpy(args + ATTEMPT_PREFIX_ARGS, command, count * sizeof(*command));
    args[1].size = header_size;
    reply_init(&reply);
    reply_raw(&reply, args[1]);
    cr_assert(cmd_execute(&call, false) == CMD_DONE);
    return reply.out;
}

CASE(blocking, an_attempt_and_its_notice_match_the_golden_file)
{
    const struct bytes read[] = {BYTES_LIT("XREAD"),   BYTES_LIT("BLOCK"),
                                 BYTES_LIT("500"),     BYTES_LIT("STREAMS"),
                                 BYTES_LIT("nothing"), BYTES_LIT("$")};
    struct buf both;

    talk = talk_new(NULL);
    both = run_attempt(read, ARRAY_LEN(read), ATTEMPT_HEADER_BYTES);
    cr_expect(golden_is("attempt", buf_bytes(&both)));
    buf_deinit(&both);
    talk_free(talk);
}

CASE(blocking, a_malformed_attempt_gets_an_error)
{
    const struct bytes pop[] = {BYTES_LIT("BLPOP"), BYTES_LIT("k"),
                                BYTES_LIT("0")};
    const struct bytes other[] = {BYTES_LIT("LPOP"), BYTES_LIT("k")};
    struct buf replies[3];
    size_t i;

    talk = talk_new(NULL);
    replies[0] = run_attempt(pop, 3, ATTEMPT_HEADER_BYTES - 1);
    replies[1] = run_attempt(pop, 2, ATTEMPT_HEADER_BYTES);
    replies[2] = run_attempt(other, 2, ATTEMPT_HEADER_BYTES);
    for (i = 0; i < ARRAY_LEN(replies); i++) {
        cr_expect(memmem(replies[i].data, replies[i].used, "-ERR malformed",
                         14) != NULL);
        buf_deinit(&replies[i]);
    }
    ANSWER_HAS(talk, "KULA.ATTEMPT x BLPOP k 0", "unknown command");
    talk_free(talk);
}

CASE(blocking, a_cancel_letter_withdraws_a_waiter_and_junk_does_not)
{
    const struct bytes pop[] = {BYTES_LIT("BLPOP"), BYTES_LIT("k"),
                                BYTES_LIT("0")};
    struct buf letter = golden_read("mail-cancel"), reply;
    struct rng rng = {1};
    size_t i, at;

    talk = talk_new(NULL);
    reply = run_attempt(pop, ARRAY_LEN(pop), ATTEMPT_HEADER_BYTES);
    for (i = 0; i < 2000; i++) {
        char junk[32];

        memcpy(junk, letter.data, letter.used);
        at = 1 + rng_below(&rng, letter.used - 1);
        junk[at] ^= (char)(1 + rng_below(&rng, 255));
        junk[0] = (char)(i % 2 ? rng_below(&rng, 256) : 0);
        letters_read(talk->worker, bytes_of(junk, letter.used));
        letters_read(talk->worker, bytes_of(letter.data, at));
        worker_turn_end(talk->worker);
    }
    ANSWER_HAS(talk, "INFO clients", "total_blocking_keys:1\r\n");
    letters_read(talk->worker, buf_bytes(&letter));
    ANSWER_HAS(talk, "INFO clients", "total_blocking_keys:0\r\n");
    buf_deinit(&letter);
    buf_deinit(&reply);
    talk_free(talk);
}
