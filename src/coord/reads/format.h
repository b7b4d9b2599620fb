/*
 * format.h - the frame READS and its answer.
 *
 *     READS   for each read: u8 further askers | u8 protocol | u8 database |
 *             u8 enum request_flag | u8 argument count |
 *             u16 slot, or READ_NO_SLOT | u64 key hash | bytes of each argument
 *     REPLY   for each read: u8 enum read_fate | u24 bytes | u32 time |
 *             u64 generation | u64 index | its reply
 *
 * The reads on a link are numbered. A frame's request id has the number of its
 * first read. A postponed read gets a REPLY of its own, as a REQUEST would.
 */
#ifndef COORD_READS_FORMAT_H
#define COORD_READS_FORMAT_H

#include "bus/wire.h"
#include "cluster/replication/log/set.h"
#include "redis/command/command.h"

enum { READS_MAX = 256, READ_HEAD_BYTES = 15, READ_ANSWER_BYTES = 24 };
enum { READ_NO_SLOT = UINT16_MAX }; /* the receiver locates the keys */
/* Beyond this size, counted for each asker, further reads are returned. */
enum { READ_REPLIES_BYTES_MAX = 1 << 20 };

/* The low half of a request id. No op has such a place in the pool. */
#define READ_ID_FRAME UINT32_MAX
#define READ_ID_POSTPONED (UINT32_MAX - 1)
#define READ_ID_PROVEN (UINT32_MAX - 2) /* proof.h */

enum read_fate {
    READ_DONE,
    READ_POSTPONED, /* its slot is busy, or its reply is large */
    READ_UNLEASED,  /* the same for lack of a lease; the index is that set */
    READ_RETURNED,  /* it has not run, and gets no further reply */
    READ_NEW,       /* done, but without a proof that it is old */
};

struct read_request {
    const struct cmd_spec *spec; /* NULL: this release does not know it */
    const struct bytes *args;
    struct bytes wire; /* the same in wire form */
    uint8_t repeats, proto, db, flags, arg_count;
    uint16_t slot;
    uint64_t hash;
};

struct read_answer {
    enum read_fate fate;
    uint32_t spent;        /* as in struct op */
    struct position shown; /* as in struct read_order */
    struct bytes reply;
};

static inline uint64_t
read_id(uint32_t number, uint32_t kind)
{
    return (uint64_t)number << 32 | kind;
}

/* Nodes may differ in their co-location rules, so a slot is passed on only
 * between two that have none. */
static inline bool
read_slots_are_plain(const struct cmd_shared *shared)
{
    return !store_has_rules(shared->store) && !cmd_keys_are_moving(shared);
}

/* Decode all but the row. `args` has room for UINT8_MAX. Return false if the
 * read is malformed. */
static inline bool
read_take_request(struct wire_reader *in, struct read_request *read,
                  struct bytes *args)
{
    const uint8_t *head = (const uint8_t *)wire_take(in, READ_HEAD_BYTES).data;
    const char *start = in->at;

    if (head == NULL) return false;
    for (uint32_t i = 0; i < head[4]; i++)
        args[i] = wire_bytes(in);
    *read = (struct read_request){
        .args = args,
        .wire = {start, (size_t)(in->at - start)},
        .repeats = head[0],
        .proto = head[1],
        .db = head[2],
        .flags = head[3],
        .arg_count = head[4],
        .slot = (uint16_t)bytes_little((const char *)head + 5, 2),
        .hash = bytes_little((const char *)head + 7, 8)};
    return !in->is_bad && head[4] >= 2 && (head[1] == 2 || head[1] == 3);
}

/* Fill in the READ_ANSWER_BYTES before a reply. */
static inline void
read_put_answer(char *head, const struct read_answer *answer)
{
    bytes_put_little(head, answer->reply.size << 8 | answer->fate, 4);
    bytes_put_little(head + 4, answer->spent, 4);
    bytes_put_little(head + 8, answer->shown.tenure, 8);
    bytes_put_little(head + 16, answer->shown.index, 8);
}

/* Return false if it is malformed. */
static inline bool
read_take_answer(struct wire_reader *in, struct read_answer *answer)
{
    const char *head = wire_take(in, READ_ANSWER_BYTES).data;

    if (head == NULL || (uint8_t)*head > READ_NEW) return false;
    *answer = (struct read_answer){
        .fate = (enum read_fate)head[0],
        .spent = (uint32_t)bytes_little(head + 4, 4),
        .shown = {bytes_little(head + 8, 8), bytes_little(head + 16, 8)},
        .reply = wire_take(in, bytes_little(head, 4) >> 8)};
    return !in->is_bad && (answer->fate == READ_DONE ||
                           answer->fate == READ_NEW) == !!answer->reply.size;
}

#endif
