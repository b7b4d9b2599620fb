/*
 * branch_format.h - the requests of a cross-node transaction, and their
 * replies.
 *
 * A branch is the part of a transaction at one primary. Its requests are
 * internal commands with two arguments:
 *
 *     KULA.STAGE     head commands   lease the keys' slots, and run the
 *                                    commands on the staged keys
 *     KULA.COMMIT    head commands   check the keys, and run the commands
 *     KULA.CONFIRM   head ""         check the keys, as a quorum read
 *
 *     head      u8 enum branch_flag | u64 transaction | i64 Unix ms for the
 *               commands | i64 Unix ms for the watch tokens |
 *               varint maxmemory | varint proto-max-bulk-len | [phase] |
 * keys... phase     u8 enum branch_phase | u64 set | u64 fence | bytes, with a
 * u64 for each other set key       u8 database | bytes name | u8 enum
 * branch_key_flag | [u64 version] | [u64 watch token] | [varint ends, bytes
 * member] commands  each: u8 wants answer | u8 database | u8 protocol | varint
 * count, bytes argument... | bytes imports imports   each: u8 database | bytes
 * name | bytes excerpt
 *
 * Bit 63 of proto-max-bulk-len is set, except in an old head (nest_limits.h).
 * "Wants answer" is bit 0 of its byte. The other bits are enum branch_role.
 *
 * The reply is a RESP error, or '#' and u8 enum branch_result. After BRANCH_OK:
 *
 *     KULA.STAGE only, for each key    u64 version before staging, u64 size
 *     each command that wants it       u8 1 if it lacks keys | block reply, or
 *                                      those keys' names | block outbox
 *     each key with BRANCH_KEY_EXPORT  block excerpt (store/excerpt.h)
 *     each key with BRANCH_KEY_COPY    u8 0, or u8 1 | block copy (trial.h)
 *
 *     KULA.STAGE only                  u64 the node's fence
 *     that of a script                 u8 1 if there is memory for writes
 *     PREPARE                          u64 its moment (store/backdate.h)
 *
 * The logged PREPARE and its FINISH have that moment in place of the fence. The
 * reply to an old head lacks the last two fields.
 *
 * A block is a u32 size and the data. Other fields are those of bus/wire.h.
 */
#ifndef STORAGE_TXN_BRANCH_FORMAT_H
#define STORAGE_TXN_BRANCH_FORMAT_H

#include "bus/wire.h"
#include "storage/store/excerpt.h"
#include "storage/txn/nest_limits.h"

enum branch_flag {
    BRANCH_FIRST = 1 << 0,    /* KULA.STAGE: the branch begins with it */
    BRANCH_SHORT = 1 << 0,    /* the others: it began without leases */
    BRANCH_MAY_WAIT = 1 << 1, /* for others; otherwise BRANCH_CONFLICT */
    BRANCH_WRITES = 1 << 2,   /* it will write, so the log must take writes */
    BRANCH_NEEDS_ROOM = 1 << 3,
    BRANCH_CONDITIONAL = 1 << 4, /* its write class */
    BRANCH_SCRIPT = 1 << 5,
    BRANCH_ONE_OF_MANY = 1 << 6, /* KULA.COMMIT: others commit separately */
    BRANCH_RELAYED = 1 << 6,     /* KULA.STAGE: pass it on to the primary */
    BRANCH_HAS_PHASE = 1 << 7,
};

/* What KULA.COMMIT does in two-phase commit (txn/README). It then runs in the
 * set that it names, and never on a fork. */
enum branch_phase {
    PHASE_NONE,
    PHASE_PREPARE, /* check and lock the keys; answer by staging */
    PHASE_DECIDE,  /* commit, and keep the outcome for the other sets */
    PHASE_FINISH,  /* if it is prepared, run the commands and unlock */
    PHASE_POLL,    /* BRANCH_OK if the set has a record, or BRANCH_UNKNOWN */
    PHASE_ASK,     /* the same; after BRANCH_UNKNOWN it is never decided */
};

enum branch_key_flag {
    BRANCH_KEY_VERSION = 1 << 0, /* must have this store_live_version() */
    BRANCH_KEY_WATCH = 1 << 1,
    BRANCH_KEY_WATCH_ABSENT = 1 << 2,
    BRANCH_KEY_EXPORT = 1 << 3,
    /* In KULA.STAGE, a script wants a copy. In any other request, it has read
     * that copy. */
    BRANCH_KEY_COPY = 1 << 4,
};

enum branch_result {
    BRANCH_OK,
    BRANCH_WATCH_FAILED,
    BRANCH_CHANGED,   /* a key does not have its version */
    BRANCH_CONFLICT,  /* another transaction has a slot */
    BRANCH_LOST,      /* this is not the primary, or the leases have ended */
    BRANCH_NO_MEMORY, /* nothing has changed */
    BRANCH_TOO_LARGE, /* likewise; see effects.h */
    BRANCH_LOCKED,    /* another transaction has prepared a key */
    BRANCH_UNKNOWN,   /* the set has no record of it, or has ended */
};

enum { BRANCH_TAG = '#' };

struct branch_head {
    uint8_t flags;
    uint64_t transaction;
    int64_t wall_ms, watch_ms;
    struct nest_limits limits;
    enum branch_phase phase;
    uint64_t set, fence;
    struct bytes others; /* the set that decides, or those that prepare */
    struct wire_reader keys;
};

struct branch_key {
    uint8_t db, flags;
    struct bytes name;
    uint64_t version, watch;
    struct excerpt_range range;
};

/* A command that stores a selection (span.h) can run in halves. */
enum branch_role {
    ROLE_WHOLE,
    /* Staged only. The destination is an import. Its excerpt follows the reply,
     * unless that is an error. */
    ROLE_SELECT,
    /* Give the destination the excerpt of the first import. */
    ROLE_STORE,
};

struct branch_command {
    uint8_t role; /* enum branch_role */
    bool wants_answer;
    uint8_t db, proto;
    uint32_t arg_count;
    struct bytes args; /* without their count */
    struct bytes imports;
};

struct branch_import {
    uint8_t db;
    struct bytes name, excerpt;
};

/* The readers return false at the end, and also set is_bad if the bytes are
 * malformed. Results borrow from them. */
bool branch_read_head(struct bytes bytes, struct branch_head *head);
bool branch_read_key(struct wire_reader *reader, struct branch_key *key);
bool branch_read_command(struct wire_reader *reader,
                         struct branch_command *command);
bool branch_read_import(struct wire_reader *reader,
                        struct branch_import *import);

/* Return PHASE_NONE if the head is malformed. */
enum branch_phase branch_phase_of(struct bytes head);

/* Only the first byte of the head is needed. Not for KULA.STAGE. */
static inline bool
branch_is_short(struct bytes head)
{
    return head.size > 0 && (head.data[0] & BRANCH_SHORT);
}

static inline bool
branch_result_is(struct bytes reply, enum branch_result result)
{
    return reply.size >= 2 && reply.data[0] == BRANCH_TAG &&
           reply.data[1] == (char)result;
}

/* The reply must be the BRANCH_OK of a PREPARE without the old rules. */
static inline uint64_t
branch_moment_of(struct bytes reply)
{
    return reply.size >= 8 ? bytes_little(reply.data + reply.size - 8, 8) : 0;
}

static inline struct bytes
branch_read_block(struct wire_reader *reader)
{
    return wire_take(reader, wire_u32(reader));
}

void branch_write_head(struct buf *out, const struct branch_head *head);
/* Write a head that has a phase again, with another. */
void branch_write_in_phase(struct buf *out, struct bytes head,
                           enum branch_phase phase);
/* Change the fence of an encoded head that has a phase. */
void branch_set_fence(char *head, size_t size, uint64_t fence);
void branch_write_key(struct buf *out, const struct branch_key *key);
void branch_write_command(struct buf *out,
                          const struct branch_command *command);
void branch_write_import(struct buf *out, const struct branch_import *import);

#endif
