/*
 * message.h - what the owners of a set send each other.
 *
 * Every message starts with its sender's status. That one record serves
 * as request for votes, vote, acknowledgement and answer to a read, so nothing
 * but the latest one matters.
 *
 * A message of entries is a delta if its status differs from that of the
 * message before it only by small steps of these counters:
 *
 *     u8 0, u64 sender's run, u64 sequence,
 *     u8 growth of each: position, synced, commit, trimmed, round, echo
 */
#ifndef CLUSTER_REPLICATION_LOG_MESSAGE_H
#define CLUSTER_REPLICATION_LOG_MESSAGE_H

#include "bus/wire.h"
#include "cluster/replication/log/set.h"
#include "ring/map.h"

enum set_role { SET_FOLLOWER, SET_CANDIDATE, SET_PRIMARY };

/* Only in messages. The masks have a bit per owner. */
struct set_lease_status {
    uint64_t ask;   /* when it asked the receiver, by its clock; 0: released */
    uint64_t grant; /* the receiver's latest request that it has granted */
    uint8_t length_ms; /* of the lease that it asks for */
    uint8_t holders;   /* its acknowledgements count only as far as these are */
    uint8_t refused;   /* from a primary: followers too slow for a lease */
    bool needs_commits; /* it does not hear every holder's position */
};

static inline bool
set_lease_status_is_used(const struct set_lease_status *lease)
{
    return (lease->ask | lease->grant | lease->holders | lease->refused |
            lease->needs_commits) != 0;
}

struct set_status {
    uint64_t promise;         /* entries of earlier primaries are refused */
    struct position position; /* under repair, the last whole one */
    struct position synced;   /* what it acknowledges */
    struct position floor;    /* what it had before an orderly stop */
    uint64_t commit;
    uint64_t trimmed; /* its backlog starts after this index */
    uint64_t round;   /* a new number asks for a fresh status */
    uint64_t echo;    /* the receiver's last round */
    /* From here to `awaited_priority`, the fields are compared as bytes. */
    enum set_role role;
    enum set_role
        leader; /* of the promise's holder, if reachable and at work */
    bool may_have_lost, is_repairing, is_stopping;
    bool is_restored;    /* may_have_lost, only because its files may be old */
    bool is_damaged;     /* it lacks keys that its position includes */
    bool is_forked;      /* is_repairing, but only provisional writes differ */
    bool is_withholding; /* it must deliver those before it is repaired */
    bool has_declined;   /* the next entry */
    uint8_t disk;        /* its enum rset_disk */
    /* These three are zero in a ring with one data centre. */
    uint8_t may_be_fed; /* from a primary: a bit for each such follower */
    uint8_t feeder;     /* 1 + the neighbour that is to send it the log, or 0 */
    bool can_feed;      /* it has no feeder, and a prefix of the tenure's log */
    uint8_t
        wants_to_lead; /* its enum rset_priority, if it would win an election */
    uint8_t awaited_priority; /* of another owner that it expects to stand */
    struct set_lease_status lease;
};

static inline bool
set_status_has_same_flags(const struct set_status *a,
                          const struct set_status *b)
{
    enum {
        FROM = offsetof(struct set_status, role),
        SIZE = offsetof(struct set_status, awaited_priority) + 1 - FROM
    };

    static_assert(SIZE == 2 * sizeof(enum set_role) + 14, "no padding");
    return memcmp((const char *)a + FROM, (const char *)b + FROM, SIZE) == 0;
}

enum set_body {
    SET_BODY_ENTRIES, /* any number, each with its length */
    SET_BODY_BEGIN,   /* a repair; the sender's notes and sessions */
    SET_BODY_PIECE,   /* the host's bytes */
    SET_BODY_END,     /* of a repair */
    SET_BODY_CHECK,   /* the host's bytes, outside a repair */
};

struct set_message {
    uint64_t sequence;              /* counts the sender's messages on a link */
    uint64_t runs[RING_OWNERS_MAX]; /* each owner's last known run */
    uint64_t earlier_run; /* the receiver's, known before that one; 0: none */
    struct set_status status;
    enum set_body kind;
    struct bytes body;
};

enum { SET_DELTA_BYTES = 23 }; /* before its body */

enum set_entry_kind {
    SET_ENTRY_FIRST,   /* of a tenure; empty */
    SET_ENTRY_OWN,     /* changes */
    SET_ENTRY_REQUEST, /* request, reply and changes */
    SET_ENTRY_RELEASE, /* request */
    SET_ENTRY_SEAL,    /* empty; no change follows */
};

struct set_entry {
    enum set_entry_kind kind;
    struct position position;
    uint64_t previous_tenure;
    struct rset_request request;
    struct bytes reply, changes;
    struct bytes notes; /* part of the header */
};

/* A status that fails set_status_read() leaves the reader bad. */
void set_status_write(const struct set_status *status, struct buf *out);
struct set_status set_status_read(struct wire_reader *in);

/* Write all but the body, which the caller appends. */
void set_message_write(const struct set_message *message, uint32_t owners,
                       struct buf *out);
WARN_UNUSED bool set_message_read(struct bytes bytes, uint32_t owners,
                                  struct set_message *message);

/* No sequence is 0, so no other message begins like this. */
static inline bool
set_message_is_delta(struct bytes bytes)
{
    return bytes.size >= SET_DELTA_BYTES && bytes.data[0] == 0;
}

/* Return the entries in a message of either form; none if it is malformed. */
struct bytes set_message_entries(struct bytes bytes, uint32_t owners);

/* Return false, and write nothing, if a delta cannot express the change. */
bool set_delta_write(uint64_t run, uint64_t sequence,
                     const struct set_status *before,
                     const struct set_status *status, struct buf *out);
/* Return true if the delta comes right after that message of that run. */
bool set_delta_follows(struct bytes delta, uint64_t run, uint64_t sequence);
/* Fill in the status, kind and body. Return false if the status is invalid. */
WARN_UNUSED bool set_delta_read(struct bytes delta,
                                const struct set_status *before,
                                struct set_message *message);

/* An encoded entry is this header, followed by its changes. */
void set_entry_write_header(const struct set_entry *entry, struct buf *out);
WARN_UNUSED bool set_entry_read(struct bytes bytes, struct set_entry *entry);

#endif
