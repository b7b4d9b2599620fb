/*
 * log_setup.h - open and close the commit log, follow CONFIG SET
 * (log_switch.c), and provide the temporary log of node/storage/save.h
 * (log_snapshot.c).
 */
#ifndef SYSTEM_SERVER_LOG_SETUP_H
#define SYSTEM_SERVER_LOG_SETUP_H

#include "base/lock.h"
#include "config/settings.h"
#include "node/node.h"
#include "system/os/disk/log_disk.h"
#include "system/server/log_load.h"
#include "system/server/rdb_load.h"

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
    int dir_fd;                  /* of the data directory at the start */
    uint64_t pending_tier_bytes; /* a disk-max-bytes that is held back, or 0 */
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
    int64_t reported_save_ms;        /* when that save began */
    bool is_implied;      /* appendonly is on only for save_needs_log() */
    bool has_fresh_log;   /* the last run kept one; see upgrade.h */
    uint64_t last_run_ms; /* when it began; see upgrade.h */
    /* The place behind the older data of a log that is being filled, or 0. */
    uint64_t saved_end;
    bool loads_snapshot;
    bool has_last_snapshot; /* no log has kept later data */
    struct log_load *load;  /* NULL: nothing is being read */
    struct rdb_load rdb;    /* prepared before log_start_prepare */
    struct log_damage damage;
    _Atomic bool is_ordered;       /* the log keeps replica sets */
    bool joins_copies;             /* in an upgrade; see sets_config */
    struct set_recovery *recovery; /* owned, until such a log is opened */
    pthread_t loader;
    bool has_loader;
};

/* CONFIG SET of appendonly, appendfsync or save; any thread. */
void log_setup_changed(struct log_setup *setup, enum setting id);
/* Return why the new value of appendonly cannot be followed, or NULL. */
const char *log_setup_refusal(const struct log_setup *setup);
/* node_effects.log_kick */
void log_setup_kick(struct log_setup *setup);
/* node_effects.open_save_log and close_save_log */
bool log_setup_open_temporary(struct log_setup *setup);
void log_setup_close_temporary(struct log_setup *setup);
/* The node is gone, too. */
void log_setup_deinit(struct log_setup *setup);

/* ---- For the other log_ files ---- */

struct log_facts *log_setup_facts(const struct log_setup *setup);
/* Return the directory that the log is in, or is being loaded from. */
struct log_disk *log_setup_disk(const struct log_setup *setup);
/* Return true if the next start loads the log. */
bool log_setup_is_kept(const struct log_setup *setup);
bool log_setup_has_tier(const struct log_setup *setup);
/* Return true if either of these two needs a log. */
bool log_setup_is_wanted(const struct log_setup *setup);
enum log_policy log_setup_policy(const struct log_setup *setup);

/* The rest need the lock once other threads run. They log why they fail. */

/* Turn appendonly on or off for save_needs_log(). Opens and closes nothing. */
void log_setup_imply(struct log_setup *setup, bool is_on);
WARN_UNUSED int log_setup_open_disk(struct log_setup *setup);
WARN_UNUSED int log_setup_make_temporary(struct log_setup *setup);
/* Never reuse the ids of these segments, since objects remember places. */
void log_setup_skip_ids(struct log_setup *setup,
                        const struct log_disk_file *files, uint32_t count);
/* Open the log after its existing `files`. With `is_new`, the whole store is
 * then written to it. */
WARN_UNUSED int log_setup_open(struct log_setup *setup,
                               const struct log_disk_file *files,
                               uint32_t count, bool is_new);
/* Give the replica sets a log that has none of their present records. */
void log_setup_begin_ordered(struct log_setup *setup, bool is_filling);
/* Update the marker files, which tell the next start what to load. */
void log_setup_note_kept(const struct log_setup *setup);
/* Delete the log's files. */
WARN_UNUSED int log_setup_remove(struct log_setup *setup);
/* Delete a log that this run has opened and closed, with its markers. */
void log_setup_discard(struct log_setup *setup);
/* A snapshot is complete. It replaces a log that this run has closed. */
void log_setup_note_snapshot(struct log_setup *setup);
/* Replace the log's files by links to the snapshot's. ERR_SYSTEM: errno. */
WARN_UNUSED int log_setup_link_snapshot(struct log_setup *setup);
/* Set has_last_snapshot, also for the next start. */
void log_setup_note_last_snapshot(struct log_setup *setup);
/* Open a new log. It replaces the files of any earlier one. */
WARN_UNUSED int log_setup_open_new(struct log_setup *setup);
/* A temporary log is also deleted. */
void log_setup_close(struct log_setup *setup);
/* Open or close the log as the settings require. */
void log_setup_follow_settings(struct log_setup *setup);

#endif
