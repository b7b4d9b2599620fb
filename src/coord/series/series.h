/*
 * series.h - one round of a connection's reads in a divided ring.
 *
 * A read is either an item of its queue that the series carries, or only an
 * element of the series. The latter costs less, and all such reads share one
 * item. send.h fills a series, and judge.h answers its reads.
 */
#ifndef COORD_SERIES_SERIES_H
#define COORD_SERIES_SERIES_H

#include "coord/state.h"

enum { SERIES_READS_MAX = 64, SERIES_SMALL_REPLY = 16 * 1024 };

enum series_fate {
    SERIES_ASKED,
    SERIES_LOCAL,   /* it ran here, under a lease, when its read was added */
    SERIES_OLD,     /* its keys have had their values since then */
    SERIES_NEW,     /* they had them at some time before the answer */
    SERIES_MISSING, /* it has no reply */
};

/* Of series->data. */
struct series_span {
    uint32_t at, size;
};

struct series_part {
    struct series_span args, reply;
    uint32_t arg_count, spent;
    enum series_fate fate;
    /* A holder has run it in turn, as this read of the link. NULL: not so. */
    uint32_t number;
    const struct coord_link *link;
    uint64_t set; /* of a part in a batch */
    uint64_t
        mark; /* that set's known commit, or series_mark() if it is local */
};

struct series_read {
    const struct cmd_spec *spec;
    struct queue_item *item; /* NULL: it shares the series' item */
    struct series_span args; /* of such a read */
    struct series_span plan; /* scatter/divide.h; size 0: it is whole */
    uint32_t arg_count, first_part, part_count;
    bool is_staggered; /* a frame left before all its parts were made */
};

struct series {
    struct series *next; /* among the spares */
    struct buf data, parts;

    /* The rest, but for the reads, starts as zero. */
    struct client_queue *queue;
    struct queue_item *item; /* NULL: each read has its own */
    uint64_t number;         /* in its queue */
    uint64_t turn;           /* of the coordinator's reads */
    int64_t wall_ms;         /* at which all its keys expire or not */
    uint32_t move_era;
    uint32_t count;
    uint32_t asked; /* parts */
    bool
        needs_survey; /* unless each read has one part, which is local or old */
    size_t expected_bytes;
    size_t large_bytes; /* its part of coord->items.series_bytes */
    struct series_read reads[SERIES_READS_MAX];
};

struct series *series_new(struct coord *coord, struct client_queue *queue,
                          int64_t wall_ms);
void series_free(struct coord *coord, struct series *series);
void series_free_spares(struct coord *coord);

static inline struct series_part *
series_part(const struct series *series, uint32_t at)
{
    return (struct series_part *)(void *)series->parts.data + at;
}

static inline struct bytes
series_bytes(const struct series *series, struct series_span span)
{
    return bytes_of(series->data.data + span.at, span.size);
}

static inline struct series_span
series_keep(struct series *series, struct bytes bytes)
{
    struct series_span span = {(uint32_t)series->data.used,
                               (uint32_t)bytes.size};

    buf_must_add(&series->data, bytes.data, bytes.size);
    return span;
}

/* Return a number that changes with any entry in the keys' slots, and with any
 * break in their leases. */
uint64_t series_mark(const struct coord *coord, const struct cmd_call *call);

/* Return true if the series may keep a reply above SERIES_SMALL_REPLY. */
bool series_keeps_large(struct coord *coord, struct series *series,
                        size_t bytes);

/* A part that was asked has its answer. Without a reply, it is missing. */
static inline void
series_take(struct coord *coord, struct series *series,
            struct series_part *part, struct bytes reply)
{
    /* The spans have 32 bits. */
    enum { DATA_BYTES_MAX = 1 << 30 };
    struct queue_item *first;

    if (reply.size == 0 || series->data.used + reply.size > DATA_BYTES_MAX ||
        (UNLIKELY(reply.size > SERIES_SMALL_REPLY) &&
         !series_keeps_large(coord, series, reply.size))) {
        part->fate = SERIES_MISSING;
    } else {
        part->reply = series_keep(series, reply);
    }
    series->needs_survey |= part->fate != SERIES_OLD;
    if (--series->asked > 0) return;
    first = series->item != NULL ? series->item : series->reads->item;
    if (first == series->queue->open) queue_item_wake(coord, first);
}

#endif
