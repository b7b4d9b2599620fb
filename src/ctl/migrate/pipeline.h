/*
 * pipeline.h - send batches of commands, through failures of the connection or
 * of a part of the ring.
 *
 * After such a failure a pipeline tries again, if necessary through another
 * node, until its patience ends. It never leaves a connection that is merely
 * slow, because the commands on it could still run and undo later ones.
 */
#ifndef CTL_MIGRATE_PIPELINE_H
#define CTL_MIGRATE_PIPELINE_H

#include "ctl/gather.h"
#include "ctl/migrate/failure.h"

enum { PIPELINE_ANY_DB = INT32_MAX }; /* send no SELECT for this command */

#define PIPELINE_WORDS(...)                                                    \
    (const struct bytes[]){__VA_ARGS__},                                       \
        (uint32_t)ARRAY_LEN(((const struct bytes[]){__VA_ARGS__}))

struct pipeline_step {
    size_t at, key_at, key_size; /* in `commands`; the key is word 1 */
    uint32_t db, tag;
};

struct pipeline {
    const struct ctl *ctl;
    const char *name; /* "ring", "source" or "target", for messages */
    struct failure *failure;
    struct gather members;
    uint32_t contact; /* 0: the node of the command line; else 1 + index */
    struct peer peer;
    uint32_t selected, db_count;
    uint64_t request_bytes_max; /* of one command */
    uint64_t string_bytes_max;
    struct buf commands, steps;
    /* Optional. Runs after each reconnection, and may use `peer` directly. */
    bool (*on_connect)(void *context);
    /* Optional, for a server that is only read. Runs while the server is silent
     * and before each reconnection. It may change the address in `ctl`, and
     * must then close `peer`. */
    void (*relocate)(void *context);
    void *context;
};

enum pipeline_retry {
    RETRY_NONE, /* the handler sees every error, and NULL for a lost reply */
    RETRY_REST, /* send again from the first command that failed */
    RETRY_ALL,  /* send the whole batch again; the handler sees repeats */
};

/* Return false to stop, after setting the failure. To keep *reply, replace it
 * with NULL. Must not use this pipeline. */
typedef bool pipeline_handler(void *context, const struct pipeline_step *step,
                              redisReply **reply);

/* The functions return false after setting the failure. pipeline_close() must
 * follow in any case. */
bool pipeline_open(struct pipeline *pipeline, const struct ctl *ctl,
                   const char *name, struct failure *failure);
/* The same for a ring, whose other nodes can then take over, or for the
 * target of an export. */
bool pipeline_open_ring(struct pipeline *pipeline, const struct ctl *ctl,
                        struct failure *failure);
/* Open a ring for commands without keys. This does not count the databases,
 * because a backup's user may not SELECT, and the status reports refusals. */
bool pipeline_open_keyless(struct pipeline *pipeline, const struct ctl *ctl,
                           struct failure *failure);
void pipeline_close(struct pipeline *pipeline);

/* Open another connection to the same server or ring. Successive values of
 * `attempt` go through its nodes. Any thread may call this. On failure the peer
 * is closed, and says why. */
bool pipeline_dial(const struct pipeline *pipeline, uint32_t attempt,
                   struct peer *peer);

/* The number of attempts that reach every node. Any thread may call this. */
uint32_t pipeline_contacts(const struct pipeline *pipeline);
/* Take over a reply to KULA.STATUS from the present connection. */
void pipeline_set_members(struct pipeline *pipeline, redisReply *status);

/* The server must have the database `db`. */
void pipeline_add(struct pipeline *pipeline, uint32_t db, uint32_t tag,
                  const struct bytes *words, uint32_t count);
bool pipeline_is_full(const struct pipeline *pipeline);
/* Valid while the step's handler runs. */
struct bytes pipeline_key(const struct pipeline *pipeline,
                          const struct pipeline_step *step);
/* Send the batch, pass each reply to the handler in order, and empty it. */
bool pipeline_run(struct pipeline *pipeline, enum pipeline_retry retry,
                  pipeline_handler *handle, void *context);

/* Run one repeatable command in an empty pipeline. The caller frees the reply,
 * which may be an error. Returns NULL on failure. */
redisReply *pipeline_try(struct pipeline *pipeline, uint32_t db,
                         const struct bytes *words, uint32_t count);
/* The same, but an error reply is a failure. */
redisReply *pipeline_call(struct pipeline *pipeline, uint32_t db,
                          const struct bytes *words, uint32_t count);
/* Return false if a count in INFO is 0 or absent; true also if INFO is refused.
 */
bool pipeline_may_have(struct pipeline *pipeline, const char *section,
                       const char *field);
/* Make an error reply, or one of another type, the failure. */
bool pipeline_expect(struct pipeline *pipeline, const redisReply *reply,
                     int type);

/* How long to keep trying without progress: --wait, or one minute. */
int64_t pipeline_deadline_ms(const struct ctl *ctl);

#endif
