/*
 * recopy.h - copy single keys from the source again while its stream is
 * applied.
 *
 *     not listed --want--> WANTED --run--> COPIED at an offset --> not listed
 *                            ^--------want--------+        once the stream is
 * there
 *
 * The commands of a listed key are not applied: a WANTED key will get their
 * effects with its copy, and a COPIED one has them already. A command that ran
 * while the key was being read makes it WANTED again.
 */
#ifndef CTL_MIGRATE_RECOPY_H
#define CTL_MIGRATE_RECOPY_H

#include "ctl/migrate/copier.h"

#include <sys/queue.h>

TAILQ_HEAD(recopy_queue, recopy_entry);

/* Must not be moved. */
struct recopy {
    struct loader loader;
    struct copier copier;
    int64_t offset; /* where the current command ends */
    void *tree;     /* of tsearch() */
    struct recopy_queue wanted, copied;
    uint64_t wanted_count, bytes, total;
    int64_t due_ms;
};

void recopy_init(struct recopy *recopy, struct source *source,
                 struct pipeline *ring, struct key_report *skipped);
void recopy_deinit(struct recopy *recopy);

void recopy_want(struct recopy *recopy, const struct key_name *keys,
                 uint32_t count);
/* Return true if a command on these keys must not be applied. Unless the
 * copies of all of them include it, all become WANTED. */
bool recopy_covers(struct recopy *recopy, const struct key_name *keys,
                   uint32_t count);
/* A command on these keys was applied. If one is WANTED, the others may now be
 * wrong too. */
void recopy_spread(struct recopy *recopy, const struct key_name *keys,
                   uint32_t count);
/* Forget the copies that do not include the command that ends at `offset`. */
void recopy_advance(struct recopy *recopy, int64_t offset);
/* After the ring was flushed. */
void recopy_want_all_again(struct recopy *recopy);
/* Copy the WANTED keys, unless the source has just done a lot of that work. The
 * ring's pipeline must be empty. Returns false after setting the failure. */
bool recopy_run(struct recopy *recopy);

#endif
