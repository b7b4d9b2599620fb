/*
 * Replaces the C library's socket and epoll calls. A server sees only the bytes
 * that have arrived by its clock, and each epoll_wait() ends its turn.
 *
 * The client stands for any number of machines. It costs no time, and reads
 * every reply at once, which sets its clock to that reply's arrival.
 */
#include "process.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { FILES_MAX = 16384, EVENTS_MAX = 1024 };
/* Fixed costs in nanoseconds. They include a typical server's work. */
enum { POLL_COST = 1000, READ_COST = 3000, WRITE_COST = 5000, BYTE_COST = 3 };

static struct file {
    struct stream *in, *out; /* NULL unless it is a TCP connection */
    epoll_data_t data;
} files[FILES_MAX];

/* Return NULL unless the loop is calling and `fd` is a TCP connection. */
static struct file *
connection(int fd)
{
    struct sockaddr_in own = {0}, peer = {0};
    socklen_t size = sizeof(own);
    struct network *network;
    struct file *file;

    if (!process_is_loop || fd < 0 || fd >= FILES_MAX) return NULL;
    file = &files[fd];
    if (file->in != NULL) return file;
    if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0 ||
        peer.sin_family != AF_INET ||
        getsockname(fd, (struct sockaddr *)&own, &size) != 0)
        return NULL;
    network = &process_machine->network;
    file->in = stream_open(network, peer.sin_port, own.sin_port);
    file->out = stream_open(network, own.sin_port, peer.sin_port);
    if (file->in == NULL || file->out == NULL)
        process_fail("too many connections");
    file->in->reader = process_core;
    return file;
}

static void
transmit(struct stream *stream, size_t size)
{
    int64_t arrival;

    process_charge(WRITE_COST + BYTE_COST * (int64_t)size);
    arrival = process_now() + NETWORK_DELAY;
    stream_write(stream, size, arrival);
    if (stream->reader == STREAM_NO_READER) { /* not accepted yet */
        machine_wake_servers(process_machine, arrival);
        return;
    }
    machine_wake(process_machine, stream->reader, arrival);
    if (process_machine->is_measuring && process_core != MACHINE_CLIENT &&
        stream->reader != MACHINE_CLIENT)
        process_machine->packets++;
}

static ssize_t
note_written(int fd, ssize_t size)
{
    const struct file *file;

    CALLGRIND_TOGGLE_COLLECT;
    file = size > 0 ? connection(fd) : NULL;
    if (file != NULL) transmit(file->out, (size_t)size);
    CALLGRIND_TOGGLE_COLLECT;
    return size;
}

ssize_t
send(int fd, const void *data, size_t size, int flags)
{
    return note_written(fd, sendto(fd, data, size, flags, NULL, 0));
}

ssize_t
sendmsg(int fd, const struct msghdr *message, int flags)
{
    return note_written(fd, syscall(SYS_sendmsg, fd, message, flags));
}

ssize_t
write(int fd, const void *data, size_t size)
{
    return note_written(fd, syscall(SYS_write, fd, data, size));
}

ssize_t
writev(int fd, const struct iovec *pieces, int count)
{
    return note_written(fd, syscall(SYS_writev, fd, pieces, count));
}

static ssize_t
receive(int fd, void *data, size_t size, int flags)
{
    const struct file *file = size > 0 ? connection(fd) : NULL;
    int64_t arrival;
    ssize_t got;

    if (file != NULL && process_core != MACHINE_CLIENT) {
        size = stream_readable(file->in, size, process_now());
        if (size == 0) {
            errno = EAGAIN;
            return -1;
        }
    }
    got = recvfrom(fd, data, size, flags, NULL, NULL);
    if (file == NULL || got <= 0 || (flags & MSG_PEEK)) return got;
    arrival = stream_read(file->in, (size_t)got);
    process_charge(READ_COST + BYTE_COST * got);
    if (process_core == MACHINE_CLIENT && arrival != 0)
        process_set_clock(arrival);
    return got;
}

ssize_t
recv(int fd, void *data, size_t size, int flags)
{
    ssize_t got;

    CALLGRIND_TOGGLE_COLLECT;
    got = receive(fd, data, size, flags);
    CALLGRIND_TOGGLE_COLLECT;
    return got;
}

ssize_t
read(int fd, void *data, size_t size)
{
    return connection(fd) != NULL ? recv(fd, data, size, 0)
                                  : syscall(SYS_read, fd, data, size);
}

int
close(int fd)
{
    if (process_is_loop && fd >= 0 && fd < FILES_MAX && files[fd].in != NULL) {
        files[fd].in->reader = STREAM_NO_READER;
        stream_close(files[fd].in);
        stream_close(files[fd].out);
        files[fd] = (struct file){0};
    }
    return (int)syscall(SYS_close, fd);
}

/* The kernel gets the descriptor as the event's data, for poll_arrived(). */
int
epoll_ctl(int epoll, int operation, int fd, struct epoll_event *event)
{
    struct epoll_event own = {.data.fd = fd};

    if (fd < 0 || fd >= FILES_MAX) process_fail("too many open files");
    if (operation != EPOLL_CTL_DEL) {
        own.events = event->events;
        files[fd].data = event->data;
        (void)connection(fd);
    }
    return (int)syscall(SYS_epoll_ctl, epoll, operation, fd, &own);
}

/* Return the events that are due, and lower `wake_at` to the first later one.
 */
static int
poll_arrived(int epoll, struct epoll_event *events, int most, int64_t *wake_at)
{
    static struct epoll_event ready[EVENTS_MAX];
    int64_t began = process_now();
    int found = epoll_pwait(epoll, ready, EVENTS_MAX, 0, NULL), count = 0;
    int64_t cost = process_now() - began;

    for (int i = 0; i < found && count < most; i++) {
        const struct file *file = &files[ready[i].data.fd];
        int64_t arrival = file->in != NULL ? stream_next_arrival(file->in) : 0;
        uint32_t kinds = ready[i].events;

        if (arrival > began && process_core != MACHINE_CLIENT) {
            kinds &= ~(uint32_t)EPOLLIN;
            *wake_at = MIN(*wake_at, arrival);
        }
        if (kinds != 0)
            events[count++] = (struct epoll_event){kinds, file->data};
    }
    /* A real kernel would not have spent time on the later events. */
    process_set_clock(began + cost * (count + 1) / (MAX(found, 0) + 1));
    process_charge(POLL_COST);
    return count;
}

int
epoll_wait(int epoll, struct epoll_event *events, int most, int timeout_ms)
{
    int64_t deadline;
    int count;

    CALLGRIND_TOGGLE_COLLECT;
    if (!process_is_loop) process_join();
    deadline = process_now() +
               (timeout_ms < 0 ? SECOND : (int64_t)timeout_ms * MILLISECOND);
    /* Cores that are behind may yet send what this poll should see. */
    if (process_core != MACHINE_CLIENT) process_wait(0);
    for (;;) {
        int64_t wake_at = deadline;

        count = poll_arrived(epoll, events, most, &wake_at);
        if (count > 0 || process_now() >= deadline) break;
        process_wait(wake_at);
    }
    CALLGRIND_TOGGLE_COLLECT;
    return count;
}
