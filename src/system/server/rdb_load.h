/*
 * rdb_load.h - load Redis's dump.rdb into a new single node, once.
 *
 * The file kula.import exists from before the node's identity is created until
 * the keys are loaded and synced. No client can write in that time. So a start
 * that fails is repeated in full, and a later one never loads old data.
 *
 * The loaded file is renamed, so that a backup job cannot copy it for ever.
 */
#ifndef SYSTEM_SERVER_RDB_LOAD_H
#define SYSTEM_SERVER_RDB_LOAD_H

#include "redis/command/command.h"

struct rdb_load {
    char *name;       /* owned; NULL: there is nothing to load */
    bool has_old_log; /* of an interrupted load; it is to be discarded */
    bool lacks_links; /* so no snapshot can replace the file */
    int dir_fd;
    struct cmd_shared *shared;
    void (*kick)(void *self); /* wakes the commit log's thread */
    void *self;
    _Atomic bool is_stopped;
};

/* Return true if the data directory has a commit log, which wins over the file.
 */
bool rdb_load_has_segments(const struct settings *settings, int dir_fd);
/* Call in the data directory before the identity is loaded. ERR_STATE: the
 * node would lose data that Redis keeps. That is logged, and no file changed.
 */
WARN_UNUSED int rdb_load_prepare(struct rdb_load *load,
                                 const struct settings *settings);
/* Decide whether to load, with the directory locked and the log not yet open.
 * An error has been logged and must end the start. */
WARN_UNUSED int rdb_load_begin(struct rdb_load *load, struct cmd_shared *shared,
                               int dir_fd);
/* Load the function libraries, which needs the first worker's Lua state: call
 * it before the workers run. */
void rdb_load_libraries(const struct rdb_load *load);
/* Fill the store while the node is LOADING. ERR_STATE: it was stopped. Another
 * error has been logged. */
WARN_UNUSED int rdb_load_run(struct rdb_load *load);
/* Remove the marker if there is nothing to load and no old log is left. */
WARN_UNUSED int rdb_load_end(const struct rdb_load *load);
/* Rename a dump.rdb that was there at the start and is not being loaded. A
 * newer one is the operator's, such as an export. */
void rdb_load_retire(const struct rdb_load *load);
void rdb_load_deinit(struct rdb_load *load);

#endif
