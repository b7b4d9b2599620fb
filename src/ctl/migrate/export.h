/*
 * export.h - write the RDB file of a backup.
 */
#ifndef CTL_MIGRATE_EXPORT_H
#define CTL_MIGRATE_EXPORT_H

#include "ctl/migrate/failure.h"
#include "ctl/migrate/tally.h"
#include "ctl/value.h"
#include "storage/rdb/item.h"

struct export_source {
    /* Pass AUX items and keys to `write`. Both return false on failure. */
    bool (*produce)(void *context, rdb_visitor *write, void *writer);
    void *context;
    /* Results. */
    struct tally tally;
    uint64_t bytes;
    bool lacks_libraries; /* and has said so */
};

/* Write the ring's functions and the source's items, with all that Kula can
 * read back. `path` is replaced only by a complete file. Return false after
 * setting the failure. */
bool export_write(const struct ctl *ctl, const char *path,
                  struct export_source *source, struct failure *failure);
/* The same for Redis, into an empty file that is open for reading too.
 * `libraries` is a reply to FUNCTION LIST WITHCODE. */
bool export_write_fd(const struct ctl *ctl, int fd, const redisReply *libraries,
                     struct export_source *source, struct failure *failure);
/* Make the name of a new file or directory durable. */
bool export_sync_parent(const char *path, struct failure *failure);

#endif
