/*
 * Splices, direct SETs and the intake, driven as os/loop/conn.c drives them.
 */
#include "unit/session/talk.h"

#include "base/rng.h"
#include "storage/store/large_values.h"

static void
send_some(struct talk_peer *peer, size_t most)
{
    struct bytes pieces[SPLICES_PIECES_MAX];
    uint32_t count = worker_output(peer->worker, peer->session, pieces);
    size_t sent = 0;

    count = splices_weave(&peer->session->splices, pieces, count);
    for (uint32_t i = 0; i < count; i++) {
        size_t size = min_u64(pieces[i].size, most - sent);

        buf_must_add(&peer->heard, pieces[i].data, size);
        sent += size;
    }
    worker_sent(peer->worker, peer->session, sent);
}

/* Return how many of the bytes one receive takes. */
static size_t
receive_some(struct talk_peer *peer, struct bytes input, size_t most)
{
    size_t room = 64 * 1024;
    char *to = worker_room(peer->worker, peer->session, &room);
    size_t size = min_u64(min_u64(room, most), input.size);

    if (to != NULL && size > 0) memcpy(to, input.data, size);
    worker_input(peer->worker, peer->session, to != NULL ? to : input.data,
                 size);
    return size;
}

static void
add_set(struct buf *out, const char *head, size_t size, const char *tail)
{
    struct rng rng = {out->used};

    buf_must_printf(out, "%s$%zu\r\n", head, size);
    for (size_t i = 0; i < size; i += 8)
        buf_must_add(out, &(uint64_t){rng_next(&rng)}, min_u64(8, size - i));
    buf_must_printf(out, "\r\n%s", tail);
}

#define SET_A "*3\r\n$3\r\nSET\r\n$1\r\na\r\n"

static void
add_random_command(struct buf *out, struct rng *rng)
{
    static const char *const sets[][2] = {
        {SET_A, ""},
        {"*4\r\n$3\r\nset\r\n$1\r\na\r\n", "$2\r\nNX\r\n"},
        {"*4\r\n$3\r\nSET\r\n$1\r\na\r\n", "$7\r\nKEEPTTL\r\n"},
        {"*4\r\n$3\r\nSET\r\n$1\r\na\r\n", "$3\r\nGET\r\n"},
        {"*5\r\n$3\r\nSET\r\n$1\r\nb\r\n", "$2\r\nEX\r\n$2\r\n99\r\n"},
        {"*4\r\n$5\r\nSETEX\r\n$1\r\nb\r\n$2\r\n99\r\n", ""},
        {"MULTI\r\n" SET_A, "GET a\r\nEXEC\r\n"},
    };
    static const char *const others[] = {
        "GET a",
        "GET b",
        "MGET a b c a b a b a b",
        "DEL a",
        "EXPIRE a 99",
        "PERSIST b",
        "SETRANGE a 9000 x",
        "APPEND b x",
        "RENAME b a",
        "CLIENT REPLY SKIP\r\nGET a",
        "EVAL \"return redis.call('GET','a')\" 1 a",
    };
    uint64_t draw = rng_next(rng);

    if (rng_next(rng) % 4 == 0) {
        add_set(out, sets[draw % ARRAY_LEN(sets)][0],
                (LARGE_VALUE_BYTES << rng_next(rng) % 4) - 40 +
                    rng_next(rng) % 60,
                sets[draw % ARRAY_LEN(sets)][1]);
    } else {
        buf_must_printf(out, "%s\r\n", others[draw % ARRAY_LEN(others)]);
    }
}

static const struct object *
object_of(struct talk *talk, const char *name)
{
    struct store *store = node_shared(talk->node)->store;
    struct store_key key = store_key(store, 0, bytes_str(name));
    const struct object *object;

    store_lock(store, key.slot);
    object = store_get(store, &key, STORE_NO_TOUCH, 0);
    store_unlock(store, key.slot);
    return object;
}

static size_t
random_size(struct rng *rng, uint32_t bits)
{
    uint64_t end = UINT64_C(1) << rng_next(rng) % bits;

    return rng_next(rng) % end;
}

/* The reference client gets copies, and sends all its requests in one piece. */
CASE(large_values, replies_do_not_depend_on_how_bytes_travel)
{
    for (uint32_t seed = 0; seed < 12; seed++) {
        struct talk_peer *reference, *peer;
        struct rng rng = {seed};
        struct buf input = {0};
        struct talk talk;
        size_t at = 0;

        talk_start(&talk, 1);
        reference = talk_open(&talk, 0);
        peer = talk_open(&talk, 0);
        peer->session->splices.is_enabled = true;
        buf_must_printf(&input, "MSET a 1 b 2\r\n");
        for (uint32_t i = 0; i < 150; i++)
            add_random_command(&input, &rng);
        talk_bytes(reference, input.data, input.used);
        talk_settle(&talk);
        while (at < input.used || peer->session->query.used > 0 ||
               peer->session->out.used > 0) {
            const struct object *object;

            at +=
                receive_some(peer, buf_rest(&input, at), random_size(&rng, 18));
            send_some(peer, random_size(&rng, 17 + seed % 6));
            object = object_of(&talk, "a");
            cr_assert(object == NULL ||
                      object->check == object_checksum(object));
        }
        cr_expect(
            bytes_equal(buf_bytes(&peer->heard), buf_bytes(&reference->heard)),
            "seed %u", seed);
        cr_expect(peer->session->client.net_in == input.used);
        cr_expect(peer->session->client.net_out == peer->heard.used);
        buf_deinit(&input);
        talk_end(&talk);
    }
}

CASE(large_values, a_value_stays_where_it_was_received_until_it_is_sent)
{
    struct bytes pieces[SPLICES_PIECES_MAX];
    struct buf input = {0};
    struct talk_peer *peer;
    struct talk talk;
    size_t at = 8000, room = 0;
    const char *end;

    talk_start(&talk, 1);
    peer = talk_open(&talk, 0);
    peer->session->splices.is_enabled = true;
    add_set(&input, SET_A, 100000, "");
    talk_bytes(peer, input.data, at);
    end = worker_room(peer->worker, peer->session, &room) + input.used - at - 2;
    while (at < input.used)
        at += receive_some(peer, buf_rest(&input, at), SIZE_MAX);
    send_some(peer, SIZE_MAX);
    (void)receive_some(peer, BYTES_LIT("GET a\r\nDEL a\r\n"), SIZE_MAX);
    send_some(peer, 1);
    cr_assert(
        splices_weave(&peer->session->splices, pieces,
                      worker_output(peer->worker, peer->session, pieces)) == 3);
    cr_expect(pieces[1].data + pieces[1].size == end);
    cr_expect(peer->session->client.out_used > 100000);
    buf_deinit(&input);
    talk_end(&talk); /* frees the deleted value */
}

CASE(large_values, a_lost_connections_last_input_may_begin_within_a_value)
{
    struct buf input = {0};
    struct talk_peer *peer;
    struct talk talk;
    size_t at = 0;

    talk_start(&talk, 1);
    peer = talk_open(&talk, 0);
    add_set(&input, SET_A, 100000, "STRLEN a\r\n");
    while (peer->session->direct_set == NULL)
        at += receive_some(peer, buf_rest(&input, at), 8000);
    cr_assert(session_keep_input(peer->session, buf_rest(&input, at)));
    while (peer->session->is_stalled) {
        worker_input(peer->worker, peer->session, NULL, 0);
        send_some(peer, SIZE_MAX);
    }
    cr_expect(
        bytes_equal(buf_bytes(&peer->heard), BYTES_LIT("+OK\r\n:100000\r\n")));
    buf_deinit(&input);
    talk_end(&talk);
}

/* A ring continues a client without input when its reply is ready. */
CASE(large_values, only_the_head_of_the_next_set_is_copied)
{
    struct buf input = {0};
    struct talk_peer *peer;
    struct talk talk;

    talk_start(&talk, 1);
    peer = talk_open(&talk, 0);
    add_set(&input, SET_A, 100000, "");
    for (size_t at = 0; at < input.used;)
        at += receive_some(peer, buf_rest(&input, at), SIZE_MAX);
    send_some(peer, SIZE_MAX);
    worker_input(peer->worker, peer->session, NULL, 0);
    cr_expect(receive_some(peer, buf_bytes(&input), SIZE_MAX) <= 4096);
    buf_deinit(&input);
    talk_end(&talk);
}

CASE(large_values, writers_take_turns_and_pass_those_that_stall)
{
    enum { HEAD = 8000 };
    struct talk_peer *peers[5];
    struct buf input = {0};
    struct talk talk;

    talk_start(&talk, 1);
    talk_set(&talk, SETTING_MAXMEMORY, "64mb");
    add_set(&input, SET_A, 1 << 20, "");
    for (uint32_t i = 0; i < ARRAY_LEN(peers); i++) {
        peers[i] = talk_open(&talk, 0);
        talk_bytes(peers[i], input.data, HEAD);
        cr_expect(session_may_read(peers[i]->session) == (i == 0));
    }
    talk_bytes(peers[0], input.data + HEAD, input.used - HEAD);
    SAYS(peers[0], "STRLEN a\r\n", "+OK\r\n:1048576\r\n");
    cr_expect(session_may_read(peers[1]->session));
    cr_expect(!session_may_read(peers[2]->session));
    talk_close(peers[1]);
    cr_expect(peers[2]->is_woken && session_may_read(peers[2]->session));
    cr_expect(!session_may_read(peers[3]->session));
    talk_time(&talk, peers[0]->worker->env->now_ms + 200);
    worker_tick(peers[0]->worker, 0);
    cr_expect(session_may_read(peers[4]->session));
    buf_deinit(&input);
    talk_end(&talk);
}

CASE(large_values, a_writer_with_an_empty_socket_lets_the_next_one_in)
{
    struct talk_peer *peers[2];
    struct buf input = {0};
    struct talk talk;

    talk_start(&talk, 1);
    talk_set(&talk, SETTING_MAXMEMORY, "64mb");
    add_set(&input, SET_A, 1 << 20, "");
    for (uint32_t i = 0; i < ARRAY_LEN(peers); i++) {
        peers[i] = talk_open(&talk, 0);
        talk_bytes(peers[i], input.data, 8000);
    }
    for (uint32_t turn = 0; turn < 2; turn++) {
        talk_time(&talk, peers[0]->worker->env->now_ms + 4);
        if (turn == 0) talk_bytes(peers[0], input.data + 8000, 8000);
        worker_turn_end(peers[0]->worker);
        cr_expect(session_may_read(peers[1]->session) == (turn == 1));
    }
    buf_deinit(&input);
    talk_end(&talk);
}
