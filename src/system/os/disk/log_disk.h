/*
 * log_disk.h - the files of the commit log, and the thread that looks after
 * them: it carries out what log_next() asks for (log/log.h).
 *
 *   <directory>/kula.<16 hex digits>.log    one segment each; other files there
 *                                           are not touched
 *   <directory>/kept, unsafe, tier, implied enum log_disk_note
 *   <directory>/kula.manifest               log_manifest.h
 *   <directory>/kula.origin                 log_origin.h
 *   <directory>/../snapshot/                links to all segments, when asked
 *                                           and to the node's kula.catalog
 */
#ifndef SYSTEM_OS_DISK_LOG_DISK_H
#define SYSTEM_OS_DISK_LOG_DISK_H

#include "storage/log/log.h"

#define LOG_DISK_CATALOG "kula.catalog"

struct log_disk;
struct log_reads;
struct manifest;

struct log_disk_file {
    uint64_t id, bytes;
    bool has_end;        /* of log_load.h: see log_adopt() */
    uint64_t frames_end; /* of log_load.h: offset behind its last frame */
};

enum { LOG_DISK_NAME_ROOM = 32 };

/* "kula.000000000000002a.log" */
void log_disk_name(uint64_t id, char out[LOG_DISK_NAME_ROOM]);
uint64_t log_disk_id(const char *name); /* 0: not a segment's name */

/* Directory `name` in the data directory (borrowed), made if it is not there.
 * ERR_SYSTEM: errno. */
WARN_UNUSED int log_disk_open(struct log_disk **disk, int dir_fd,
                              const char *name);
/* The same for a directory that exists and is only loaded. A load must then
 * change nothing in it, and the thread must not be started. */
WARN_UNUSED int log_disk_open_read_only(struct log_disk **disk, int dir_fd,
                                        const char *name);
bool log_disk_is_read_only(const struct log_disk *disk);
void log_disk_free(struct log_disk *disk); /* stopped; NULL is fine */
/* What is known of the log as a whole, over restarts: an empty file each. */
enum log_disk_note {
    LOG_DISK_KEPT,   /* it is the user's data, not just what memory had no room
                      * for: see log_setup.c */
    LOG_DISK_UNSAFE, /* a sync has failed, and not all is written anew yet. What
                      * the disk has not may still be in the kernel's memory,
                      * and look well. The thread sees to it */
    LOG_DISK_TIER, /* memory may have no room for all of it: see log_start.c */
    LOG_DISK_IMPLIED,  /* it is KEPT without appendonly: see node/storage/save.h
                        */
    LOG_DISK_AUTOLOAD, /* in a snapshot of a log that is not KEPT */
    LOG_DISK_SUPERSEDED, /* a run without this log has saved keys since */
};
bool log_disk_has_at(int dir_fd, enum log_disk_note note);
bool log_disk_has(const struct log_disk *disk, enum log_disk_note note);
/* ERR_SYSTEM: errno. */
int log_disk_note(const struct log_disk *disk, enum log_disk_note note,
                  bool is_set);
/* Set a note of the log in directory `name`, which is not open. */
int log_disk_note_in(int data_fd, const char *name, enum log_disk_note note);
/* It lies where snapshots are put: there can be none. */
bool log_disk_is_snapshot(const struct log_disk *disk);
/* For reading single values: log_reads.h. */
struct log_reads *log_disk_reads(struct log_disk *disk);

/* Remove SNAPSHOT_TEMPORARY or SNAPSHOT_BACKUP with its log. */
void log_disk_remove_snapshot(int data_fd, const char *name);
/* While this is on, a snapshot becomes SNAPSHOT_BACKUP. Any thread. */
void log_disk_divert(struct log_disk *disk, bool is_on);

/* ---- before the thread is started ---- */

/* The segments that are there, ascending: *files is the caller's (mem_free),
 * NULL if there are none. ERR_SYSTEM: errno. */
WARN_UNUSED int log_disk_list(const struct log_disk *disk,
                              struct log_disk_file **files, uint32_t *count);
WARN_UNUSED int log_disk_list_at(int dir_fd, struct log_disk_file **files,
                                 uint32_t *count);
/* Load and check the manifest, as log_manifest_check(). The result is borrowed.
 */
const struct manifest *log_disk_check(struct log_disk *disk, bool *is_valid);
/* List segments that have been loaded and synced in the manifest. */
void log_disk_track(const struct log_disk *disk,
                    const struct log_disk_file *files, uint32_t count);
/* Unlist all segments up to `last_id`. ERR_SYSTEM: errno. */
WARN_UNUSED int log_disk_untrack(const struct log_disk *disk, uint64_t last_id);
/* Take all segments up to `last_id` out of the log by appending LOG_DISK_STALE
 * to their names. ERR_SYSTEM: errno. */
#define LOG_DISK_STALE ".stale"
WARN_UNUSED int log_disk_retire(const struct log_disk *disk, uint64_t last_id);
/* A segment's bytes, to be read, without the room behind them that was never
 * written to. ERR_SYSTEM: errno. */
WARN_UNUSED int log_disk_map(const struct log_disk *disk,
                             const struct log_disk_file *file,
                             struct bytes *bytes);
/* The same for exactly `size` bytes, unless that is 0. */
WARN_UNUSED int log_disk_map_first(const struct log_disk *disk,
                                   const struct log_disk_file *file,
                                   uint64_t size, struct bytes *bytes);
/* A part of it is about to be read: what the disk can't give is zeros then, and
 * no SIGBUS. ERR_SYSTEM, errno: there is such a thing. */
int log_disk_read(const struct log_disk *disk, struct bytes part);
/* For the disk tier: unmap pages soon after use, so that segments add little to
 * resident memory. Call it before any segment is mapped. */
void log_disk_limit_mapping(struct log_disk *disk);
/* In that mode, unmap the pages of `part`. They can still be read. */
void log_disk_release(const struct log_disk *disk, struct bytes part);
/* The segment has another name, too, with LOG_DISK_ASIDE behind it, under which
 * it stays when it is removed. ERR_SYSTEM: errno. */
#define LOG_DISK_ASIDE ".unread"
WARN_UNUSED int log_disk_set_aside(const struct log_disk *disk, uint64_t id);
/* All of a mapping will be read soon: the disk may begin. */
void log_disk_expect(struct bytes bytes);
void log_disk_unmap(struct bytes bytes);
/* The segment, which nobody has mapped, is so long from now on and on disk for
 * good. ERR_SYSTEM: errno. */
WARN_UNUSED int log_disk_settle(const struct log_disk *disk,
                                const struct log_disk_file *file);
/* Removes segments, the oldest first, for good. ERR_SYSTEM: errno. */
WARN_UNUSED int log_disk_remove(const struct log_disk *disk,
                                const struct log_disk_file *files,
                                uint32_t count);

/* ---- the thread ---- */

/*
 * Does what the log (borrowed until log_disk_stop) wants done at once, so that
 * there is room in it, or log_error() says why not; then starts the thread.
 * `moved` is called by it after each log_done. ERR_SYSTEM: no thread; errno.
 */
WARN_UNUSED int log_disk_start(struct log_disk *disk, struct log *log,
                               void (*moved)(void *self), void *self);
/* What is written behind segments as they are closed (footer_write());
 * before the thread is started. */
typedef uint64_t log_disk_footer(struct bytes segment, log_releaser *release,
                                 bool (*write)(void *self, uint64_t at,
                                               struct bytes bytes),
                                 void *self);
void log_disk_set_footer(struct log_disk *disk, log_disk_footer *footer);
/* log_wants_thread() said so. Any thread; between start and stop. */
void log_disk_kick(struct log_disk *disk);
/* Nobody appends any more: all is written, synced and closed when this
 * returns. Does nothing if it was not started. */
void log_disk_stop(struct log_disk *disk);

#endif
