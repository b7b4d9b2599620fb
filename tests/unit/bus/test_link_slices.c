#include "pair.h"

#include "base/memory.h"
#include "support/case.h"

enum { SIZE = 300 * 1000, RECEIVE_BYTES = 100 * 1000 };

static struct slice
new_body(void)
{
    struct buf body = {mem_must(SIZE), SIZE, SIZE};

    for (size_t i = 0; i < SIZE; i++)
        body.data[i] = (char)(i % 251);
    return slice_adopt(&body);
}

static void
send_slice(struct pair *pair, struct link *link, uint8_t type,
           struct slice body)
{
    size_t place = link_begin(link, &(struct frame){.type = type},
                              PAIR_WALL_MS + pair->now_ms);

    link_end_with(link, place, body, false, pair->now_ms);
}

CASE(link_slices, frames_and_parts_arrive_between_small_ones)
{
    struct slice body = new_body();
    struct buf expected = {0};
    struct pair pair;

    pair_init(&pair);
    pair_open(&pair);
    for (uint32_t i = 0; i < 4; i++) {
        pair_send(&pair, &pair.caller, &(struct frame){.type = FRAME_REPLY},
                  BYTES_LIT("ab"), false);
        send_slice(&pair, &pair.caller, i % 2 ? FRAME_SETS : FRAME_REQUEST,
                   body);
        buf_must_add(&expected, "ab", 2);
        buf_must_add(&expected, body.bytes.data, SIZE);
    }
    slice_release(body.block);
    cr_expect(lt(sz, pair.caller.out.used, 1000));
    cr_expect(gt(sz, link_unsent(&pair.caller), expected.used));
    pair_carry(&pair);
    cr_expect(bytes_equal(buf_bytes(&pair.answerer_seen.payloads),
                          buf_bytes(&expected)));
    buf_deinit(&expected);
    pair_deinit(&pair);
}

CASE(link_slices, a_large_frame_is_read_where_it_was_received)
{
    struct slice body = new_body();
    const char *start = NULL;
    struct pair pair;

    pair_init(&pair);
    pair_open(&pair);
    send_slice(&pair, &pair.caller, FRAME_REQUEST, body);
    pair_carry_to(&pair, &pair.answerer); /* its head */
    for (size_t at = 0, room = RECEIVE_BYTES + 1; at < SIZE; at += room) {
        char *to = link_room(&pair.answerer, &room);

        if (at == 0) start = to;
        memcpy(to, body.bytes.data + at, room);
        pair_feed(&pair, &pair.answerer, bytes_of(to, room));
    }
    cr_expect(pair.answerer_seen.last_payload == start);
    cr_expect(bytes_equal(buf_bytes(&pair.answerer_seen.payloads), body.bytes));
    slice_release(body.block);
    pair_deinit(&pair);
}

CASE(link_slices, a_slice_after_the_change_to_tls_is_held)
{
    struct slice body = new_body();
    struct pair pair;

    pair_init(&pair);
    pair_open(&pair);
    pair.answerer.accepts_tls = true;
    send_slice(&pair, &pair.answerer, FRAME_SETS, body);
    link_offer_tls(&pair.caller, pair.now_ms, PAIR_WALL_MS);
    pair_carry_to(&pair, &pair.answerer);
    send_slice(&pair, &pair.answerer, FRAME_SETS, body);
    pair_carry(&pair);
    cr_assert(eq(u32, pair.caller_seen.frames, 1));
    link_switched(&pair.caller);
    link_switched(&pair.answerer);
    pair_carry(&pair);
    cr_expect(eq(u32, pair.caller_seen.frames, 2));
    slice_release(body.block);
    pair_deinit(&pair);
}

enum { LARGE = 2 * LINK_LARGE };

/* Return the stream of "a", LARGE bytes of "b", and "c". */
static struct buf
large_between_small(struct pair *pair, uint8_t type)
{
    struct buf body = {mem_must(LARGE), LARGE, LARGE}, stream = {0};
    struct link *link = &pair->caller;

    memset(body.data, 'b', LARGE);
    pair_init(pair);
    pair_open(pair);
    pair->answerer_seen.request_max = LARGE - 1;
    pair_send(pair, link, &(struct frame){.type = FRAME_REQUEST},
              BYTES_LIT("a"), false);
    pair_send(pair, link, &(struct frame){.type = type, .request_id = 7},
              buf_bytes(&body), false);
    pair_send(pair, link, &(struct frame){.type = FRAME_REQUEST},
              BYTES_LIT("c"), false);
    buf_must_add(&stream, link_output(link).data, link_output(link).size);
    buf_deinit(&body);
    return stream;
}

CASE(link_skip, a_refused_request_takes_no_memory_and_keeps_its_place)
{
    static const size_t cuts[] = {7, 4096, SKIP_KEPT_BYTES, 100 * 1000};

    for (size_t i = 0; i < ARRAY_LEN(cuts); i++) {
        struct pair pair;
        struct buf stream = large_between_small(&pair, FRAME_REQUEST);

        pair.cut = cuts[i];
        pair_feed(&pair, &pair.answerer, bytes_of(stream.data, LARGE));
        cr_expect(lt(sz, pair.answerer.in.room, LINK_LARGE / 2));
        cr_expect(link_room(&pair.answerer, &(size_t){100}) == NULL);
        pair_feed(&pair, &pair.answerer, buf_rest(&stream, LARGE));
        cr_expect(bytes_equal(buf_bytes(&pair.answerer_seen.payloads),
                              BYTES_LIT("abc")));
        cr_expect(eq(u64, pair.answerer_seen.skipped_id, 7));
        buf_deinit(&stream);
        pair_deinit(&pair);
    }
}

CASE(link_skip, damage_in_the_skipped_bytes_breaks_the_link)
{
    struct pair pair;
    struct buf stream = large_between_small(&pair, FRAME_REQUEST);

    pair.cut = RECEIVE_BYTES;
    stream.data[LINK_LARGE] ^= 1;
    pair_feed(&pair, &pair.answerer, buf_bytes(&stream));
    cr_expect(pair.answerer.state == LINK_BROKEN);
    cr_expect(eq(sz, pair.answerer_seen.payloads.used, 0));
    buf_deinit(&stream);
    pair_deinit(&pair);
}

CASE(link_skip, entries_replies_and_admitted_requests_arrive_whole)
{
    static const uint8_t types[] = {FRAME_SETS, FRAME_REPLY, FRAME_REQUEST};

    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        struct pair pair;
        struct buf stream = large_between_small(&pair, types[i]);

        pair.cut = RECEIVE_BYTES;
        pair.answerer_seen.request_max += types[i] == FRAME_REQUEST;
        pair_feed(&pair, &pair.answerer, buf_bytes(&stream));
        cr_expect(eq(sz, pair.answerer_seen.payloads.used, LARGE + 2));
        buf_deinit(&stream);
        pair_deinit(&pair);
    }
}
