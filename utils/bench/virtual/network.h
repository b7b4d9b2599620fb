/*
 * network.h - when the bytes of each TCP connection arrive in virtual time.
 *
 * The bytes themselves travel over loopback. Those that were not recorded here,
 * such as kula-ctl's, count as arrived.
 */
#ifndef BENCH_NETWORK_H
#define BENCH_NETWORK_H

#include <stddef.h>
#include <stdint.h>

enum { NETWORK_DELAY = 50 * 1000 }; /* nanoseconds, one way */
enum { NETWORK_BUCKETS = 8191, NETWORK_WAYS = 16 };
enum { STREAM_PACKETS = 32, STREAM_NO_READER = -1 };

/* One direction of a connection. */
struct stream {
    uint32_t ports;
    int references;
    int reader; /* a core */
    uint32_t first, count;
    struct packet {
        int64_t arrival;
        size_t size;
    } packets[STREAM_PACKETS];
};

struct network {
    struct stream streams[NETWORK_WAYS][NETWORK_BUCKETS];
};

/* Find or add a stream, and take a reference. Return NULL if there is no space.
 */
struct stream *stream_open(struct network *network, uint16_t from_port,
                           uint16_t to_port);
void stream_close(struct stream *stream);

void stream_write(struct stream *stream, size_t size, int64_t arrival);

/* Return when the first unread byte arrives, or 0 if none is recorded. */
int64_t stream_next_arrival(const struct stream *stream);

/* Return how many of `wanted` bytes may be read at `now`. */
size_t stream_readable(const struct stream *stream, size_t wanted, int64_t now);

/* Remove bytes. Return when the last arrived, or 0 if none was recorded. */
int64_t stream_read(struct stream *stream, size_t size);

#endif
