#include "base/log_line.h"
#include "unit/session/talk.h"

enum { PIECE = 16 * 1024, VALUE = 300 * 1000, PEERS = 20 };

#define METRIC(name) metric_get(&node_worker(talk.node, 0)->env->metrics.name)

static void
start(struct talk *talk)
{
    talk_start(talk, 1);
    talk_set(talk, SETTING_MAXMEMORY_CLIENTS, "2mb");
}

static void
pass_ticks(struct talk *talk, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        talk_time(talk, talk->now_ms + 100);
        worker_tick(node_worker(talk->node, 0), 0);
        talk_settle(talk);
    }
}

static struct buf
large_request(const char *head)
{
    struct buf request = {0};

    buf_must_printf(&request, "%s$%d\r\n%0*d\r\n", head, VALUE, VALUE, 0);
    return request;
}

/* Send the request up to `end`, as far as the node reads. */
static void
send_until(struct talk_peer *peer, const struct buf *request, size_t end)
{
    while (peer->session != NULL && peer->session->client.net_in < end &&
           session_may_read(peer->session)) {
        size_t at = peer->session->client.net_in;

        talk_bytes(peer, request->data + at, min_u64(PIECE, end - at));
    }
}

CASE(client_budget, large_reads_wait_for_slow_readers_who_are_not_closed)
{
    struct talk_peer *peers[PEERS], *other;
    struct talk talk;

    start(&talk);
    other = talk_open(&talk, 0);
    SAYS(other, "SETRANGE big 299999 x\r\n", ":300000\r\n");
    for (size_t i = 0; i < PEERS; i++) {
        peers[i] = talk_open(&talk, 0);
        peers[i]->takes = 5000;
        talk_bytes(peers[i], "PING\r\nGET big\r\nINCR n\r\n", 23);
    }
    cr_expect(METRIC(client_budget_pauses) >= PEERS / 2);
    SAYS(other, "STRLEN big\r\n", ":300000\r\n");
    for (uint32_t round = 0; round < 400; round++) {
        cr_assert(METRIC(client_buffers_bytes) < 4 << 20);
        for (size_t i = 0; i < PEERS && peers[i]->session != NULL; i++)
            talk_flush(peers[i]);
        pass_ticks(&talk, 1);
    }
    cr_expect(eq(u64, METRIC(evicted_clients), 0));
    SAYS(other, "GET n\r\n", "$2\r\n20\r\n");
    for (size_t i = 0; i < PEERS; i++)
        cr_expect(peers[i]->heard.used / 100 == VALUE / 100);
    talk_end(&talk);
}

CASE(client_budget, silent_senders_are_closed_except_for_the_oldest)
{
    struct buf request = large_request("*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n");
    struct talk_peer *peers[PEERS];
    struct talk talk;

    start(&talk);
    for (size_t i = 0; i < PEERS; i++) {
        peers[i] = talk_open(&talk, 0);
        send_until(peers[i], &request, request.used - 10);
    }
    pass_ticks(&talk, 10);
    cr_expect(METRIC(client_budget_pauses) > 0);
    cr_expect(METRIC(client_buffers_bytes) < 3 << 20);
    cr_expect(eq(u64, METRIC(evicted_clients), 0));
    for (uint32_t round = 0; round < 200; round++) {
        for (size_t i = 0; i < PEERS; i++)
            send_until(peers[i], &request, request.used - (i < PEERS - 1));
        pass_ticks(&talk, 1);
    }
    cr_expect(METRIC(evicted_clients) >= PEERS / 2);
    cr_expect(eq(str, talk_heard(peers[PEERS - 1]), ":300000\r\n"));
    send_until(peers[0], &request, request.used);
    cr_expect(eq(str, talk_heard(peers[0]), ":600000\r\n"));
    buf_deinit(&request);
    talk_end(&talk);
}

/* The senders together fill the budget, so only an exemption lets one finish.
 */
CASE(client_budget, blocked_clients_do_not_hold_up_the_senders)
{
    struct buf request = large_request("*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n");
    struct buf pipeline = large_request("BLPOP q 0\r\n*2\r\n$6\r\nEXISTS\r\n");
    struct talk_peer *peers[PEERS], *blocked[2], *other;
    struct talk talk;

    talk_start(&talk, 1);
    other = talk_open(&talk, 0);
    for (size_t i = 0; i < ARRAY_LEN(blocked); i++) {
        blocked[i] = talk_open(&talk, 0);
        send_until(blocked[i], &pipeline, VALUE / 3);
    }
    for (size_t i = 0; i < PEERS; i++) {
        peers[i] = talk_open(&talk, 0);
        send_until(peers[i], &request, VALUE / 3);
    }
    talk_set(&talk, SETTING_MAXMEMORY_CLIENTS, "1mb");
    for (uint32_t round = 0; round < 2 * PEERS; round++) {
        pass_ticks(&talk, 1);
        for (size_t i = 0; i < PEERS; i++)
            send_until(peers[i], &request, request.used);
    }
    cr_expect(METRIC(client_budget_pauses) > 0);
    SAYS(other, "STRLEN k\r\nRPUSH q x x\r\n", ":6000000\r\n:2\r\n");
    worker_turn_end(other->worker);
    pass_ticks(&talk, 1);
    for (size_t i = 0; i < ARRAY_LEN(blocked); i++) {
        send_until(blocked[i], &pipeline, pipeline.used);
        cr_expect(eq(str, talk_heard(blocked[i]),
                     "*2\r\n$1\r\nq\r\n$1\r\nx\r\n:0\r\n"));
    }
    cr_expect(eq(u64, METRIC(evicted_clients), 0));
    buf_deinit(&request);
    buf_deinit(&pipeline);
    talk_end(&talk);
}

CASE(client_budget, transactions_count_and_all_finish)
{
    struct buf request = {0};
    struct talk_peer *peers[PEERS];
    struct talk talk;

    start(&talk);
    buf_must_printf(&request, "MULTI\r\n");
    for (int i = 0; i < 300; i++)
        buf_must_printf(&request, "SET k %01000d\r\n", i);
    buf_must_printf(&request, "INCR n\r\nEXEC\r\n");
    for (size_t i = 0; i < PEERS; i++) {
        peers[i] = talk_open(&talk, 0);
        send_until(peers[i], &request, request.used - 6);
    }
    cr_expect(METRIC(clients_queued_bytes) > 1 << 20);
    cr_expect(METRIC(clients_queued_bytes) < 4 << 20);
    for (uint32_t round = 0; round < PEERS; round++) {
        for (size_t i = 0; i < PEERS; i++)
            send_until(peers[i], &request, request.used);
        pass_ticks(&talk, 1);
    }
    (void)talk_heard(peers[0]);
    SAYS(peers[0], "GET n\r\n", "$2\r\n20\r\n");
    cr_expect(eq(u64, METRIC(clients_queued_bytes), 0));
    buf_deinit(&request);
    talk_end(&talk);
}

static uint32_t logged_closes;

static void
count_closes(enum log_level level, const char *text)
{
    logged_closes += level == LOG_LEVEL_WARNING &&
                     strstr(text, "Closed client id=") != NULL &&
                     strstr(text, "maxmemory-clients") != NULL;
}

CASE(client_budget, only_subscribers_that_do_not_read_are_closed)
{
    struct talk_peer *peers[6], *publisher;
    struct buf line = {0};
    struct talk talk;

    start(&talk);
    log_set_sink(count_closes);
    publisher = talk_open(&talk, 0);
    for (size_t i = 0; i < ARRAY_LEN(peers); i++) {
        peers[i] = talk_open(&talk, 0);
        if (i == 1) SAYS(peers[i], "CLIENT NO-EVICT on\r\n", "+OK\r\n");
        (void)talk_say(&talk, peers[i], "SUBSCRIBE news\r\n");
        if (i > 0) peers[i]->takes = 0;
    }
    buf_must_printf(&line, "PUBLISH news %020000d\r\n", 0);
    for (int i = 0; i < 100; i++) {
        talk_bytes(publisher, line.data, line.used);
        worker_turn_end(publisher->worker);
        talk_settle(&talk);
        cr_assert(METRIC(client_buffers_bytes) < 4 << 20);
    }
    cr_expect(eq(u64, METRIC(evicted_clients), 4));
    cr_expect(eq(u32, logged_closes, 1));
    log_set_sink(NULL);
    cr_expect(peers[0]->session != NULL && peers[1]->session != NULL);
    cr_expect(peers[0]->heard.used > 100 * 20000);
    buf_deinit(&line);
    talk_end(&talk);
}

/* Their sockets take something only once a second. */
CASE(client_budget, steady_readers_outlast_urgent_pressure)
{
    static const char *const openings[] = {
        "PING\r\n", "HELLO 3\r\nCLIENT TRACKING on\r\n", "SUBSCRIBE news\r\n"};
    struct talk_peer *peers[ARRAY_LEN(openings)], *holder, *other;
    struct buf message = large_request("*3\r\n$7\r\nPUBLISH\r\n$4\r\nnews\r\n");
    struct talk talk;

    start(&talk);
    other = talk_open(&talk, 0);
    SAYS(other, "SETRANGE big 299999 x\r\nSETRANGE huge 3999999 x\r\n",
         ":300000\r\n:4000000\r\n");
    for (size_t i = 0; i < ARRAY_LEN(peers); i++) {
        peers[i] = talk_open(&talk, 0);
        (void)talk_say(&talk, peers[i], openings[i]);
        peers[i]->takes = 0;
        if (i < 2) talk_bytes(peers[i], "GET big\r\n", 9);
    }
    talk_bytes(other, message.data, message.used);
    worker_turn_end(other->worker);
    holder = talk_open(&talk, 0);
    SAYS(holder, "CLIENT NO-EVICT on\r\n", "+OK\r\n");
    holder->takes = 0;
    talk_bytes(holder, "GETDEL huge\r\n", 13);
    for (uint32_t round = 0; round < 5; round++) {
        pass_ticks(&talk, 10);
        cr_assert(METRIC(client_buffers_bytes) > 4 << 20);
        cr_assert(eq(u64, METRIC(evicted_clients), 0));
        for (size_t i = 0; i < ARRAY_LEN(peers); i++) {
            peers[i]->takes = 5000;
            talk_flush(peers[i]);
            peers[i]->takes = 0;
        }
    }
    pass_ticks(&talk, 30);
    cr_expect(eq(u64, METRIC(evicted_clients), ARRAY_LEN(peers)));
    buf_deinit(&message);
    talk_end(&talk);
}

CASE(client_budget, unread_invalidations_are_bounded_like_messages)
{
    struct talk_peer *writer;
    struct buf line = {0};
    struct talk talk;

    start(&talk);
    writer = talk_open(&talk, 0);
    for (int i = 0; i < 5; i++) {
        struct talk_peer *peer = talk_open(&talk, 0);

        (void)talk_say(&talk, peer, "HELLO 3\r\nCLIENT TRACKING on BCAST\r\n");
        peer->takes = 0;
    }
    buf_must_printf(&line, "INCR %020000d\r\n", 0);
    for (int i = 0; i < 100; i++) {
        talk_bytes(writer, line.data, line.used);
        worker_turn_end(writer->worker);
        talk_settle(&talk);
        cr_assert(METRIC(client_buffers_bytes) < 4 << 20);
    }
    cr_expect(METRIC(evicted_clients) >= 4);
    buf_deinit(&line);
    talk_end(&talk);
}

CASE(client_budget, a_lone_reply_or_pipeline_may_exceed_it)
{
    struct buf request = large_request("*2\r\n$4\r\nECHO\r\n");
    struct talk_peer *peer;
    struct talk talk;

    start(&talk);
    peer = talk_open(&talk, 0);
    SAYS(peer, "SETRANGE big 4999999 x\r\n", ":5000000\r\n");
    peer->takes = 0;
    talk_bytes(peer, "GETDEL big\r\n", 12);
    pass_ticks(&talk, 10);
    for (int i = 0; i < 40; i++) {
        cr_assert(peer->session != NULL && session_may_read(peer->session));
        talk_bytes(peer, request.data, request.used);
    }
    pass_ticks(&talk, 40);
    cr_assert(peer->session != NULL);
    peer->takes = SIZE_MAX;
    talk_flush(peer);
    talk_settle(&talk);
    cr_expect(peer->heard.used > 5000000 + 40 * VALUE);
    cr_expect(eq(u64, METRIC(client_budget_pauses), 0));
    buf_deinit(&request);
    talk_end(&talk);
}

CASE(client_budget, the_default_is_half_of_the_memory_beyond_the_data)
{
    const struct cmd_limits *limits;
    struct talk talk;

    talk_start(&talk, 1);
    limits = &node_worker(talk.node, 0)->env->limits;
    node_shared(talk.node)->facts.memory_limit_bytes = 100 << 20;
    talk_set(&talk, SETTING_MAXMEMORY, "80mb");
    cr_expect(limits->clients_bytes > 45 << 20);
    cr_expect(limits->clients_bytes <= 50 << 20);
    talk_set(&talk, SETTING_MAXMEMORY_CLIENTS, "10%");
    cr_expect(eq(u64, limits->clients_bytes, (80 << 20) / 100 * 10));
    talk_end(&talk);
}
