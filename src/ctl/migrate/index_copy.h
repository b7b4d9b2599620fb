/*
 * index_copy.h - give the ring the search indexes of a running server.
 *
 * A snapshot has them only in a module's private format, so they are read with
 * FT._LIST and FT.INFO: before the keys, to report refusals early, and again
 * after them.
 */
#ifndef CTL_MIGRATE_INDEX_COPY_H
#define CTL_MIGRATE_INDEX_COPY_H

#include "ctl/migrate/pipeline.h"

#define INDEX_COPY_SKIP "To copy without them, add --skip-indexes"

/* Zero it and set the first three fields. */
struct index_copy {
    struct pipeline *from;
    struct pipeline *to; /* NULL: do nothing, as in a dry run */
    bool is_from_kula;
    uint64_t problems; /* indexes that the last call could not copy */
    /* What the source had then: bytes words | u8 enum index_creation. */
    struct buf seen;
    bool is_unlisted; /* the source has refused FT._LIST */
};

/* Create the source's indexes, and drop those of an earlier call that it no
 * longer has. The ring's own indexes stay, even under the same name. Return
 * false after setting the failure. */
bool index_copy_run(struct index_copy *copy);
/* Return false if the server is known to have no indexes. */
bool index_copy_may_exist(struct pipeline *server);
void index_copy_deinit(struct index_copy *copy);

#endif
