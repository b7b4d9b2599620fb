/*
 * loader.h - turn RDB items into commands for the ring.
 *
 * Sending the commands again, in order and from any point, gives the same data:
 *
 *     string       SET, and SETRANGE for each further 4 MiB
 *     collection   RESTORE, and KULA.RESTORE for each further 64 KiB
 *     large filter DEL, and BF.LOADCHUNK for its header and each 4 MiB
 *     library      FUNCTION LOAD REPLACE
 *
 * A value in several pieces gets its expiry time last. Redis and Valkey get
 * each collection or filter in one RESTORE.
 */
#ifndef CTL_MIGRATE_LOADER_H
#define CTL_MIGRATE_LOADER_H

#include "ctl/migrate/source.h"
#include "ctl/migrate/tally.h"
#include "storage/rdb/writer.h"

#define LOADER_LOST_EXTRAS                                                     \
    "the target has no XNACK or XADD IDMP: released entries now belong to "    \
    "the consumer \"\", and producers' message IDs were left out"

/* Zero it and set the first two fields. */
struct loader {
    struct pipeline *ring; /* NULL: only count */
    struct key_report *skipped;
    const struct source *target; /* optional: what `ring` is in an export */
    struct tally tally;
    uint64_t expired;        /* keys, including empty ones */
    uint64_t other_problems; /* refused data that belongs to no key */
    bool has_lost_extras;    /* of a stream, and has said so */
    /* Search indexes are copied by other means, or their loss was reported. */
    bool knows_indexes;

    struct rdb_key key;
    bool is_ignored;
    bool is_refused; /* ignored because the ring cannot store it */
    struct rdb_writer writer;
    uint64_t piece_count, piece_bytes;
    /* elements that cannot have expired: before this piece, and with it */
    uint64_t position, length;
    bool has_elements;
    bool is_sent; /* without the writer, so no last piece follows */
    struct rdb_item group,
        consumer; /* the last ones, to repeat in a new piece */
    struct buf group_name, consumer_name;
};

void loader_deinit(struct loader *loader);
/* An rdb_visitor. Returns false after setting the pipeline's failure. */
bool loader_add(void *loader, const struct rdb_item *item);
/* Queue a DEL. */
void loader_delete(struct loader *loader, struct key_name key);
/* Wait until the ring has acknowledged everything. */
bool loader_flush(struct loader *loader);

#endif
