/*
 * sessions.h - the requests that a log contains, and their remembered replies.
 *
 * Only entries change this table, so it is the same on all copies at one
 * position. It has one record for each worker that has written to the set.
 */
#ifndef CLUSTER_REPLICATION_LOG_SESSIONS_H
#define CLUSTER_REPLICATION_LOG_SESSIONS_H

#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/log/message.h"

struct set_session {
    uint32_t id;
    uint64_t run;
    uint64_t released; /* requests through this one can no longer run */
    uint64_t highest;  /* the highest request in the log */
    /* In log order, tagged with their indexes: u64 sequence, reply. */
    struct byte_queue replies;
};

struct set_sessions {
    struct set_session *all; /* sorted by id */
    size_t count;
    size_t reply_bytes;
    /* Requests first sent before this tenure may have run without a trace. */
    uint64_t mixed_tenure;
    struct position seal; /* zero until the set is sealed */
};

void set_sessions_clear(struct set_sessions *sessions);
/* A large reply that lies in `block`, which may be NULL, is not copied. */
void set_sessions_record(struct set_sessions *sessions,
                         const struct set_entry *entry,
                         struct shared_block *block);
/* `reply` and `index` are set for a duplicate. */
enum rset_admission set_sessions_admit(const struct set_sessions *sessions,
                                       const struct rset_request *request,
                                       size_t replies_max, struct bytes *reply,
                                       uint64_t *index);

void set_sessions_write(const struct set_sessions *sessions, struct buf *out);
/* Replace `sessions`. Returns false and leaves them if `bytes` is malformed. */
WARN_UNUSED bool set_sessions_read(struct set_sessions *sessions,
                                   struct bytes bytes);

#endif
