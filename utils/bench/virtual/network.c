#include "network.h"

#include <assert.h>
#include <sys/param.h>

struct stream *
stream_open(struct network *network, uint16_t from_port, uint16_t to_port)
{
    uint32_t ports = (uint32_t)from_port << 16 | to_port;
    uint32_t bucket = ports * 2654435761U % NETWORK_BUCKETS;
    struct stream *unused = NULL;

    for (int way = 0; way < NETWORK_WAYS; way++) {
        struct stream *stream = &network->streams[way][bucket];

        if (stream->references > 0 && stream->ports == ports) {
            stream->references++;
            return stream;
        }
        if (stream->references == 0 && unused == NULL) unused = stream;
        if (stream->ports == 0) break; /* no later way was ever used */
    }
    if (unused != NULL)
        *unused = (struct stream){
            .ports = ports, .references = 1, .reader = STREAM_NO_READER};
    return unused;
}

void
stream_close(struct stream *stream)
{
    assert(stream->references > 0);
    stream->references--;
}

static uint32_t
position(const struct stream *stream, uint32_t index)
{
    return (stream->first + index) % STREAM_PACKETS;
}

void
stream_write(struct stream *stream, size_t size, int64_t arrival)
{
    if (stream->count == 0) stream->first = 0; /* stay in one cache line */
    if (stream->count == STREAM_PACKETS)
        size += stream->packets[position(stream, --stream->count)].size;
    stream->packets[position(stream, stream->count++)] =
        (struct packet){arrival, size};
}

int64_t
stream_next_arrival(const struct stream *stream)
{
    return stream->count > 0 ? stream->packets[stream->first].arrival : 0;
}

size_t
stream_readable(const struct stream *stream, size_t wanted, int64_t now)
{
    size_t size = 0;

    for (uint32_t i = 0; i < stream->count; i++) {
        const struct packet *packet = &stream->packets[position(stream, i)];

        if (packet->arrival > now) return MIN(size, wanted);
        size += packet->size;
    }
    return wanted;
}

int64_t
stream_read(struct stream *stream, size_t size)
{
    int64_t arrival = 0;

    while (size > 0 && stream->count > 0) {
        struct packet *packet = &stream->packets[stream->first];
        size_t part = MIN(size, packet->size);

        arrival = packet->arrival;
        size -= part;
        packet->size -= part;
        if (packet->size > 0) break;
        stream->first = position(stream, 1);
        stream->count--;
    }
    return arrival;
}
