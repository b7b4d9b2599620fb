/*
 * kula-delay - a TCP proxy that delays all bytes by some microseconds.
 *
 * It listens on HOST:PORT and connects to the same port of 127.0.0.1. Each
 * direction of a connection has a process, which ends with the first one.
 * Connections from the address NEAR pass without delay.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { CHUNKS = 256, CHUNK_BYTES = 64 * 1024, NS_PER_S = 1000000000 };

static struct chunk {
    int64_t due_ns;
    ssize_t size; /* not positive: the end of the stream */
    char data[CHUNK_BYTES];
} chunks[CHUNKS];

static int64_t
now_ns(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * NS_PER_S + now.tv_nsec;
}

static void
carry(int from, int to, int64_t delay_ns)
{
    uint32_t first = 0, count = 0;

    for (;;) {
        struct pollfd input = {count < CHUNKS ? from : -1, POLLIN, 0};
        struct chunk *chunk = &chunks[first];
        int64_t left = chunk->due_ns - now_ns();
        struct timespec wait = {left / NS_PER_S, left % NS_PER_S};

        if (count > 0 && left <= 0) {
            if (chunk->size <= 0 || send(to, chunk->data, (size_t)chunk->size,
                                         MSG_NOSIGNAL) != chunk->size)
                return;
            first = --count > 0 ? (first + 1) % CHUNKS : 0;
        } else if (ppoll(&input, 1, count > 0 ? &wait : NULL, NULL) > 0) {
            chunk = &chunks[(first + count++) % CHUNKS];
            chunk->due_ns = now_ns() + delay_ns;
            chunk->size = recv(from, chunk->data, CHUNK_BYTES, 0);
        }
    }
}

static void
start_carrying(int from, int to, int64_t delay_ns)
{
    if (fork() != 0) return;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)prctl(PR_SET_TIMERSLACK, 1);
    (void)setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    carry(from, to, delay_ns);
    (void)shutdown(to, SHUT_RDWR);
    _exit(0);
}

static bool
parse(const char *text, long most, long *number)
{
    char *end;

    *number = strtol(text, &end, 10);
    return end != text && *end == '\0' && *number >= 0 && *number <= most;
}

int
main(int argc, char **argv)
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    const struct sockaddr *generic = (const struct sockaddr *)&address;
    struct sockaddr_in from = {0};
    socklen_t size = sizeof(from);
    struct in_addr near = {0};
    int listener, client;
    long port, delay_us;

    if ((argc != 4 && (argc != 5 || inet_pton(AF_INET, argv[4], &near) != 1)) ||
        inet_pton(AF_INET, argv[1], &address.sin_addr) != 1 ||
        address.sin_addr.s_addr == htonl(INADDR_LOOPBACK) ||
        address.sin_addr.s_addr == htonl(INADDR_ANY) ||
        !parse(argv[2], UINT16_MAX, &port) ||
        !parse(argv[3], 1000000, &delay_us)) {
        (void)fputs("usage: kula-delay HOST PORT MICROSECONDS [NEAR]\n"
                    "HOST is a local IPv4 address other than 127.0.0.1.\n",
                    stderr);
        return 2;
    }
    address.sin_port = htons((uint16_t)port);
    listener = socket(AF_INET, SOCK_STREAM, 0);
    (void)setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1},
                     sizeof(int));
    (void)signal(SIGCHLD, SIG_IGN);
    if (bind(listener, generic, sizeof(address)) == 0 &&
        listen(listener, 64) == 0) {
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        while ((client = accept(listener, (struct sockaddr *)&from, &size)) >=
               0) {
            int64_t delay_ns =
                from.sin_addr.s_addr == near.s_addr ? 0 : delay_us * 1000;
            int server = socket(AF_INET, SOCK_STREAM, 0);

            if (connect(server, generic, sizeof(address)) == 0) {
                start_carrying(client, server, delay_ns);
                start_carrying(server, client, delay_ns);
            }
            (void)close(client);
            (void)close(server);
        }
    }
    perror("kula-delay");
    return 1;
}
