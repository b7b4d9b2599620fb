/*
 * format.h - what the node of a searching client and a primary send each other.
 *
 *     KULA.SEARCH head index keys query [option ...]
 *
 *     head    u64 hash of the schema | u32 wanted | u8 flags |
 *             bitmap of slots | the tally (query/tally.h), if scores need one
 *     flags   1: read the results; 2: count; 4 times the default dialect
 *     keys    bytes name ...; empty for all keys
 *     reply   '#' | u64 total | u64 malformed | hit ..., the best one first
 *             '#' | the tally of the slots, if it was asked to count
 *     hit     bytes key | bytes sort value | bytes content | bytes distance
 *
 * Below feature level 13 the dialect is 0, and nothing is counted.
 *
 * A distance is that of KNN, as match_sort_number() gives it, or empty. A reply
 * may also be an error, SEARCH_STALE or PARTS_UNANSWERED.
 *
 * A follower that scans for its own client uses the same format, within its
 * worker.
 *
 * A hash of 0 asks only for the proof of leadership, and its reply is '#'.
 *
 * From level 13, a head of only the hash asks whether the index has that
 * schema. The keys and query are empty, and the reply is '#' or SEARCH_STALE.
 *
 *     KULA.SEARCH_CANCEL request
 *
 * names an earlier request on the same link, by its id in eight bytes.
 */
#ifndef COORD_SEARCH_FORMAT_H
#define COORD_SEARCH_FORMAT_H

#include "bus/wire.h"
#include "storage/query/query.h"
#include "storage/store/reclaim.h"

enum {
    SEARCH_ARG_HEAD = 1,
    SEARCH_ARG_NAME,
    SEARCH_ARG_KEYS,
    SEARCH_ARG_QUERY
};
enum { SEARCH_TAG = '#' };

/* The primary has another definition of that name, or none. */
#define SEARCH_STALE BYTES_LIT("+STALE\r\n")
#define SEARCH_TOO_LARGE                                                       \
    "ERR the search's results do not fit into memory; lower its LIMIT or k"

struct search_head {
    uint64_t schema_hash;
    uint32_t wanted;
    bool reads, counts;
    enum query_dialect dialect;
    struct bytes bitmap, tally;
};

struct search_hit {
    struct bytes key, sort, content, distance;
};

static inline void
search_put_head(struct buf *out, const struct search_head *head)
{
    wire_put_u64(out, head->schema_hash);
    wire_put_u32(out, head->wanted);
    wire_put_u8(out, (uint8_t)(head->reads | head->counts << 1 |
                               (int)head->dialect << 2));
    wire_put_raw(out, head->bitmap);
    wire_put_raw(out, head->tally);
}

/* The bitmap is empty if the head is malformed. */
static inline struct search_head
search_read_head(struct bytes bytes)
{
    struct wire_reader reader = wire_reader(bytes);
    struct search_head head = {.schema_hash = wire_u64(&reader)};
    uint8_t flags;

    head.wanted = wire_u32(&reader);
    flags = wire_u8(&reader);
    head.reads = flags & 1;
    head.counts = flags & 2;
    head.dialect = (enum query_dialect)min_u64(flags >> 2, QUERY_DIALECT_2);
    head.bitmap = wire_take(&reader, SLOT_COUNT / 8);
    head.tally = wire_rest(&reader);
    if (reader.is_bad || flags >> 2 > QUERY_DIALECT_2) head.bitmap.size = 0;
    return head;
}

static inline void
search_put_hit(struct buf *out, const struct search_hit *hit)
{
    wire_put_bytes(out, hit->key);
    wire_put_bytes(out, hit->sort);
    wire_put_bytes(out, hit->content);
    wire_put_bytes(out, hit->distance);
}

/* Return false at the end, and if the hit is malformed. */
static inline bool
search_read_hit(struct wire_reader *reader, struct search_hit *hit)
{
    if (reader->is_bad || wire_is_done(reader)) return false;
    hit->key = wire_bytes(reader);
    hit->sort = wire_bytes(reader);
    hit->content = wire_bytes(reader);
    hit->distance = wire_bytes(reader);
    return !reader->is_bad;
}

#endif
