#include "fake_node.h"

#include "bus/busy.h"
#include "support/case.h"
#include "system/os/process/clock.h"

#include <arpa/inet.h>
#include <poll.h>
#include <unistd.h>

enum { LARGE_BYTES = 1 << 20, SOCKET_BYTES = 32 * 1024, HANG_MS = 60 * 1000 };

/* The other node: a socket that the worker itself reads, within one turn. */
struct reader {
    int fd;
    uint32_t step;
    struct buf got;
    size_t at;
    uint64_t wall_ms; /* of the last frame */
};

static int
call_bus(void)
{
    struct sockaddr_in end = {.sin_family = AF_INET,
                              .sin_port = htons(fake_port()),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int size = SOCKET_BYTES;

    cr_assert(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size)) == 0);
    cr_assert(connect(fd, (const struct sockaddr *)&end, sizeof(end)) == 0);
    return fd;
}

/* Wait for the next frame and return its type. */
static uint8_t
next_frame(struct reader *reader)
{
    struct pollfd readable = {.fd = reader->fd, .events = POLLIN};
    struct frame frame;
    size_t used;

    for (;;) {
        char piece[SOCKET_BYTES];
        ssize_t got;

        if (reader->got.used > reader->at) {
            enum frame_result result =
                frame_read(bytes_of(reader->got.data + reader->at,
                                    reader->got.used - reader->at),
                           FRAME_PAYLOAD_MAX, &frame, &used);

            cr_assert(result != FRAME_BAD);
            if (result == FRAME_WHOLE) break;
        }
        cr_assert(poll(&readable, 1, HANG_MS) == 1, "the link is silent");
        got = read(reader->fd, piece, sizeof(piece));
        cr_assert(got > 0);
        buf_must_add(&reader->got, piece, (size_t)got);
    }
    reader->at += used;
    reader->wall_ms = frame.wall_ms;
    return frame.type;
}

/* The first half is buffered, and the second is a slice. */
static void
say(struct worker *worker, uint8_t type, size_t size)
{
    struct link *link = worker->links[0].link;
    struct frame frame = {.type = type};
    size_t place = link_begin(link, &frame, 1);
    struct buf half = {0};
    struct slice tail;

    buf_must_reserve(&half, size);
    memset(half.data, 'x', size);
    buf_must_add(&link->out, half.data, size / 2);
    half.used = size - size / 2;
    tail = slice_adopt(&half);
    link_end_with(link, place, tail, false, 1);
    slice_release(tail.block);
    loops_bus_wake(worker->loops, 0, link);
}

/* The socket must be too small for the large frame. */
static void
shrink_accepted_socket(int caller)
{
    struct sockaddr_in mine, other;
    socklen_t length = sizeof(mine);
    int size = SOCKET_BYTES, fd;

    cr_assert(getsockname(caller, (struct sockaddr *)&mine, &length) == 0);
    for (fd = 0; fd < 1024; fd++) {
        length = sizeof(other);
        if (getpeername(fd, (struct sockaddr *)&other, &length) == 0 &&
            other.sin_family == AF_INET && other.sin_port == mine.sin_port)
            break;
    }
    cr_assert(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size)) == 0);
}

static void
block_within_a_frame(struct worker *worker)
{
    struct reader *reader = worker->self;
    struct link *link = worker->links[0].link;

    if (reader->step == 0) {
        reader->fd = call_bus();
    } else if (reader->step == 1) {
        if (link == NULL) return;
        link->state = LINK_OPEN;
        shrink_accepted_socket(reader->fd);
        say(worker, FRAME_MAIL, LARGE_BYTES);
    } else if (reader->step == 2) { /* the long turn */
        uint64_t turn_wall_ms = clock_wall_us() / 1000;

        cr_assert(gt(sz, link_unsent(link), LARGE_BYTES / 2));
        say(worker, FRAME_FEED, 1);
        cr_assert(write(reader->fd, "?", 1) == 1);
        cr_expect(eq(u8, next_frame(reader), FRAME_MAIL));
        cr_expect(eq(u8, next_frame(reader), FRAME_BUSY));
        cr_expect(eq(u8, next_frame(reader), FRAME_BUSY));
        cr_expect(le(u64, reader->wall_ms, turn_wall_ms));
    } else {
        uint8_t type;

        if (link_unsent(link) > 0) return;
        while ((type = next_frame(reader)) == FRAME_BUSY)
            continue;
        cr_expect(eq(u8, type, FRAME_FEED));
        loops_stop(worker->loops);
    }
    reader->step++;
}

CASE(watchdog, it_completes_a_frame_before_it_adds_its_own)
{
    struct reader reader = {0};
    struct node node = {.worker = {.self = &reader}};

    fake_run(&node, block_within_a_frame);
    cr_expect(eq(u32, reader.step, 4));
    cr_expect(gt(i64, node.worker.busy_ms, 0));
    buf_deinit(&reader.got);
    (void)close(reader.fd);
}

static void
block_before_the_handshake(struct worker *worker)
{
    struct reader *reader = worker->self;
    struct pollfd readable = {.fd = reader->fd, .events = POLLIN};

    if (reader->step == 0) {
        reader->fd = call_bus();
    } else if (reader->step == 1) {
        if (worker->link_count == 0) return;
    } else {
        cr_assert(write(reader->fd, "?", 1) == 1);
        cr_expect(eq(int, poll(&readable, 1, 4 * BUSY_ROUND_MS), 0));
        loops_stop(worker->loops);
    }
    reader->step++;
}

CASE(watchdog, it_sends_nothing_on_a_link_that_is_not_open)
{
    struct reader reader = {0};
    struct node node = {.worker = {.self = &reader}};

    fake_run(&node, block_before_the_handshake);
    cr_expect(eq(u32, reader.step, 3));
    (void)close(reader.fd);
}
