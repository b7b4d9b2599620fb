/*
 * libraries.h - copy the source's function libraries without PSYNC.
 */
#ifndef CTL_MIGRATE_LIBRARIES_H
#define CTL_MIGRATE_LIBRARIES_H

#include "ctl/migrate/loader.h"
#include "ctl/migrate/source.h"

/* Zero it first. */
struct libraries {
    redisReply *copied; /* owned or NULL; the FUNCTION LIST that was applied */
    bool is_refused;
};

/* Apply what has changed since the last call. Other libraries of the ring stay.
 * Problems are counted in the loader. Returns false after setting the failure.
 */
bool libraries_copy(struct libraries *libraries, struct source *source,
                    struct loader *loader);
/* Return false if a server without FUNCTION is known to have no libraries. */
bool libraries_may_exist(struct pipeline *server);
void libraries_deinit(struct libraries *libraries);

#endif
