/*
 * log_setup.h - appendonly: reads the log back at the start, opens it for
 * writing, and follows CONFIG SET. Without appendonly it loads the last
 * snapshot instead, and provides the temporary log of node/save.h.
 */
#ifndef SERVER_LOG_SETUP_H
#define SERVER_LOG_SETUP_H

#include "base/lock.h"
#include "config/settings.h"
#include "node/node.h"
#include "os/log_disk.h"
#include "server/log_load.h"
#include "server/rdb_load.h"

#include <pthread.h>

/* A closed log. Workers may look at it until each has begun a new turn. */
struct retired_log {
    struct retired_log *next;
    struct log *log;
    struct log_disk *disk; /* of a temporary one, or NULL */
    uint64_t turns[];      /* of each worker, when it was closed */
};

struct log_setup {
    struct settings *settings; /* borrowed, as all that follows */
    struct node *node;
    struct loops *loops;
    uint32_t worker_count;
    int dir_fd; /* of the data directory at the start */
    /* once, when all is read back and the log is open: clients are served; or
     * it cannot be, and the log said why. By another thread. */
    void (*loaded)(void *self, bool is_ok);
    void *self;

    struct lock lock;      /* of what follows */
    struct log_disk *disk; /* stays once it is there: a late kick is harmless */
    struct file_memory *heads; /* of keys whose values are on disk; or NULL */
    struct log *log;           /* NULL: nothing is logged */
    uint64_t next_id;          /* of the next log's first segment */
    uint64_t position;         /* where the next log's positions begin */
    struct log_disk
        *temporary; /* in place of `disk`, for a snapshot; or NULL */
    struct log_disk *_Atomic kicked; /* whichever `log` is on */
    struct retired_log *retired;     /* owned */
    bool loads_snapshot;
    struct log_load *load; /* NULL: nothing is being read */
    struct rdb_load rdb;   /* prepared before log_setup_begin */
    struct log_damage damage;
    /* Of the log's files: as found at the start; after log_setup_end, as left.
     * 0 if they lack a change. */
    uint64_t fingerprint;
    bool is_ordered; /* the log keeps replica sets; set at the start */
    struct set_recovery *recovery; /* owned, until such a log is opened */
    pthread_t loader;
    bool has_loader;
};

/* The fields up to `self` are set. Before the loops run; with appendonly the
 * node is LOADING from here on. Anything but ERR_OK ends the start; the log
 * says why. log_setup_end need not follow then. */
WARN_UNUSED int log_setup_begin(struct log_setup *setup);
/* Starts reading the log back; false: there is nothing to wait for, `loaded`
 * will not be called. */
WARN_UNUSED bool log_setup_load(struct log_setup *setup);
/* CONFIG SET of appendonly, appendfsync; any thread. */
void log_setup_changed(struct log_setup *setup);
/* Return true if appendonly has a value that this run cannot follow. */
bool log_setup_needs_restart(const struct log_setup *setup);
/* node_effects.log_kick */
void log_setup_kick(struct log_setup *setup);
/* node_effects.open_save_log and close_save_log */
bool log_setup_open_temporary(struct log_setup *setup);
void log_setup_close_temporary(struct log_setup *setup);
/* No worker runs any more: the log is written and closed. Return false if the
 * last snapshot was wanted and has failed. */
WARN_UNUSED bool log_setup_end(struct log_setup *setup);
/* The node is gone, too. */
void log_setup_deinit(struct log_setup *setup);

#endif
