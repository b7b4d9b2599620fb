/*
 * psync.h - a replica's connection to a Redis server.
 *
 * A thread receives into a spool and sends acknowledgements. So the source
 * neither buffers for a slow ring nor takes the replica for dead.
 */
#ifndef CTL_MIGRATE_PSYNC_H
#define CTL_MIGRATE_PSYNC_H

#include "ctl/migrate/meter.h"
#include "ctl/migrate/source.h"
#include "ctl/migrate/spool.h"
#include "ctl/peer.h"
#include "storage/rdb/item.h"

enum { PSYNC_ID_BYTES = 40, PSYNC_CHUNK_BYTES = 64 * 1024 };

enum psync_start {
    PSYNC_FAILED,  /* the failure is set */
    PSYNC_LATER,   /* peer.error says why */
    PSYNC_REFUSED, /* peer.error and peer.code say why */
    PSYNC_FULL,    /* a snapshot follows */
    PSYNC_RESUMED,
};

/* Zero it and set the first three fields. */
struct psync {
    struct source *source;
    struct failure *failure;
    struct meter *meter;
    char id[PSYNC_ID_BYTES + 1]; /* of the source's history; "": none yet */
    int64_t offset;              /* where the stream starts or is to resume */
    uint64_t snapshot_bytes;     /* read so far */
    _Atomic int64_t acknowledged;

    struct peer peer;
    uint64_t failovers; /* the source's, when the connection was opened */
    bool wants_stream;
    _Atomic bool is_answered; /* PSYNC is, so acknowledgements may be sent */
    struct spool spool;
    pthread_t thread;
    bool is_open, is_broken;
    struct bytes unread;
    char chunk[PSYNC_CHUNK_BYTES];
};

/* With `resumes`, ask for the stream after `id` and `offset`. Both are updated.
 */
enum psync_start psync_open(struct psync *psync, bool resumes,
                            bool wants_stream);
void psync_close(struct psync *psync);

/* Return false with is_broken if the connection broke, or else with the failure
 * set. */
bool psync_read_snapshot(struct psync *psync, rdb_visitor *visit,
                         void *context);
/* Wait briefly for bytes of the stream; they are valid until the next call.
 * There are none, and is_broken is set, after the last. */
struct bytes psync_read(struct psync *psync, int64_t wait_ms);

#endif
