/*
 * log.h - the commit log: what has changed, in order, in segments on disk.
 *
 * One log for all workers. Whoever changes something appends to it under its
 * slot's lock, so frames of one slot are in the order of its changes: the last
 * one about a key says what it is, and reading the segments from the first to
 * the last gives the state again, whatever else is known of versions.
 *
 *      workers --append--> | segment 7, in use | segment 8, spare |
 *                             ^ memory that the kernel writes to the file
 *      the log's thread: log_next --task--> the disk --result--> log_done
 *
 * A segment is a file mapped into memory: what is appended is in the kernel's
 * hands at once, without a system call, and outlives a killed process. What
 * outlives the machine is below log_synced().
 *
 * Sans I/O: the tasks are carried out by os/ or by the simulator. Appending
 * never waits and never fails for good: what finds no room (the disk is full,
 * or slower than its writers) marks its slot as missed; log_synced stands still
 * until log_take_missed has been asked and all of the slot was written again.
 */
#ifndef STORAGE_LOG_LOG_H
#define STORAGE_LOG_LOG_H

#include "storage/log/frame.h"

enum {
    LOG_SEGMENT_BYTES = 64 * 1024 * 1024,
    LOG_RELEASE_BYTES = 512 * 1024, /* unmapped at a time; see log_releaser */
};

#define LOG_NO_SLOT UINT32_MAX
#define LOG_NO_FAILURE UINT64_MAX

enum log_policy { /* appendfsync; the order of the setting's names in config/ */
                  LOG_SYNC_ALWAYS,
                  LOG_SYNC_EVERYSEC,
                  LOG_SYNC_NO,
};

/* Store `head` and then `body` at offset `at` of segment `id`, which is mapped
 * at `memory`. The head must become visible last. Return 0 or an errno. Called
 * by any thread that appends. */
typedef int log_writer(void *self, uint64_t id, char *memory, uint64_t at,
                       const struct bytes *head, const struct bytes *body);

/* Unmap the pages of `used`, the start of a mapped segment. They stay in the
 * page cache, and a later access maps them again. Called by any thread. */
typedef void log_releaser(struct bytes used);

/* Return true if a reader or writer that moved from `from` to `to` should
 * release the pages behind it. */
static inline bool
log_is_release_due(uint64_t from, uint64_t to)
{
    return from / LOG_RELEASE_BYTES != to / LOG_RELEASE_BYTES;
}

/* What recovery found when the process started. */
struct log_damage {
    uint32_t lost_segments; /* missing, empty or truncated */
    uint64_t bytes;         /* in corrupt or partly written frames */
};

struct log_config {
    uint32_t segment_bytes; /* of a new segment */
    uint64_t next_id;       /* above all segments that are there; > 0 */
    uint64_t seed;          /* for salts */
    uint64_t position; /* log_position() begins there: of the log before, if
                        * somebody may still wait for that one */
    enum log_policy policy;
    uint64_t wait_bytes; /* while its files are larger, writers are to wait for
                          * cleaning: log_is_behind(); 0: never */
    struct log_damage damage; /* for log_stats */
};

struct log;

static inline uint64_t
log_place(uint64_t id, uint64_t at)
{
    return id << 32 | at;
}

struct log *log_new(const struct log_config *config);
/* All tasks are done, nobody appends; segments still mapped are the caller's.
 */
void log_free(struct log *log); /* NULL is fine */
/* Above all segments that it has made. */
uint64_t log_next_id(const struct log *log);
/* A segment of an earlier life, which is on disk for good; before the first
 * task; ascending. has_end: if its END is missing later, it is damaged. */
void log_adopt(struct log *log, uint64_t id, uint64_t bytes, bool has_end);
void log_set_policy(struct log *log, enum log_policy policy);

/* Replace the default writer, a plain copy. Call it before the first task. */
void log_set_writer(struct log *log, log_writer *writer, void *self);

/* Keep only a few pages of each segment mapped. Call it before the first task.
 */
void log_set_releaser(struct log *log, log_releaser *releaser);

/* ---- any thread ---- */

/* Limit the bytes that are not yet synced, and so cannot leave the page cache.
 * A sync starts at half of `bytes`, whatever the policy. 0: no limit. */
void log_limit_unsynced(struct log *log, uint64_t bytes);
/* Return true while that limit is exceeded. log_is_behind() is then true too.
 */
bool log_is_congested(const struct log *log);

/*
 * The slot of the frame is locked by the caller (LOG_ANY_SLOT: all that the
 * payload speaks of, `slots` names them). Returns the payload's place: number
 * of the segment << 32 | offset in it; 0: it was missed.
 */
uint64_t log_append(struct log *log, const struct log_frame *frame,
                    const uint16_t *slots, uint32_t slot_count);

/* Where a reply that may show all that was appended until now waits for: it may
 * leave once log_synced() is not below. Positions count bytes of this life. */
uint64_t log_position(const struct log *log);
/* Below it everything is on disk for good. */
uint64_t log_synced(const struct log *log);
/* False: a write that begins now might find no room, since the disk is full or
 * refuses; log_error() says why. */
bool log_may_write(const struct log *log);
/* The position at which the writer failed, or LOG_NO_FAILURE. Later changes may
 * exist only in memory. It is reset once they have all been appended again. */
uint64_t log_failed_at(const struct log *log);
/* Return true from a failed sync under appendfsync always until all data has
 * been rewritten. Meanwhile log_synced() stands still and log_failed_at() is
 * set. */
bool log_has_lost(const struct log *log);
enum log_room {
    LOG_ROOM_NOW,
    LOG_ROOM_SOON, /* it is being made */
    LOG_ROOM_NONE, /* the disk has no room for as much */
};
/* Of one frame with so many bytes of payload; others may be quicker. */
enum log_room log_room_for(struct log *log, uint64_t payload_bytes);
/* False: the disk is full, and what is left is for removals, and for cleaning
 * what they leave. Or a value has grown beyond what it has room for, and was
 * missed: until that goes nothing is to grow. */
bool log_may_grow(const struct log *log);
/* Somebody was told LOG_ROOM_SOON, and it has not come to its end yet. */
bool log_makes_room(const struct log *log);
/* True: the disk is slower than its writers, or cleaning it is, and they had
 * better wait a moment: what is appended now might be missed. */
bool log_is_behind(const struct log *log);
int log_error(const struct log *log);              /* an errno, 0: none */
const char *log_error_text(const struct log *log); /* as strerror() says it */
/* True if replies may not leave before what they show is synced. */
bool log_is_strict(const struct log *log);
/* True, once, if the log's thread has something to do before its time. */
bool log_wants_thread(struct log *log);
/* Somebody waits for log_synced(). */
void log_ask_sync(struct log *log);
/* The same, whatever the policy. */
void log_force_sync(struct log *log);

/* ---- who writes everything anew: one thread, without locks ---- */

/* A slot of which something was missed: all of it is to be appended again.
 * LOG_NO_SLOT: none, or there is no room yet. */
uint32_t log_take_missed(struct log *log);

/*
 * Rewriting: after begin, everything there is gets appended again, slot by
 * slot, while others go on; after end the segments from before begin go, as
 * soon as the rest is on disk. Begin returns the number of the first segment
 * that stays: what has its place there need not be appended again. 0: not yet,
 * try again. (Missed slots come first, then what is there already has to be
 * synced: else a copy of one part of a group could be kept, and the group not.)
 */
WARN_UNUSED uint64_t log_rewrite_begin(struct log *log);
void log_rewrite_end(struct log *log);
/* The present segment ends here; returns the number of the next, 0: not now. */
uint64_t log_switch_segment(struct log *log);
/* So many bytes can be appended now without missing any; false: soon. */
bool log_has_room(struct log *log, uint64_t bytes);
/* Return true if several frames of `bytes` in total can be appended now. Unlike
 * log_has_room, this never asks for a larger segment. */
bool log_fits(struct log *log, uint64_t bytes);
/* Two segments are ready beside the present one: so many are needed where old
 * ones are cleaned on purpose, or writers could end without any. */
enum log_room log_room_to_clean(struct log *log);
/* Something was missed, and log_take_missed has not given all of it yet. */
bool log_has_missed(struct log *log);
/* Return true if every change so far is on disk. */
static inline bool
log_is_complete(struct log *log)
{
    return !log_has_missed(log) && log_synced(log) >= log_position(log);
}
/* What had its place before this one is gone. */
uint64_t log_first(struct log *log);
/* What is appended from now on has no place before this one. */
uint64_t log_here(struct log *log);
/* So many bytes were appended by rewriting: for log_stats. */
void log_count_rewritten(struct log *log, uint64_t bytes);
/* True: only a rewrite helps, since the disk has lost a part of the log. */
bool log_needs_rewrite(struct log *log);

/*
 * Cleaning: between begin and end the oldest segment can be read, and whatever
 * of it is still wanted is appended again; then it goes, as soon as that is on
 * disk. ERR_STATE: not now. The bytes are there once the disk has read all of
 * them, for who looks at one frame may have to look for the next anywhere
 * behind it; false: not yet. *must_end: if it has no END, a part of it is
 * missing; else that may be where an earlier life was killed. A segment that is
 * gone has no bytes. is_whole false: it stays.
 */
WARN_UNUSED int log_clean_begin(struct log *log);
bool log_clean_bytes(struct log *log, struct bytes *segment, bool *must_end);
/* The bytes are not looked at before they are asked for again: a log that is
 * closed may let go of them. `done` of them have been dealt with. lacks_room:
 * it waits for room for a large value. */
void log_clean_pause(struct log *log, uint64_t done, bool lacks_room);
void log_clean_end(struct log *log, bool is_whole);

/* A copy of the log as it is now, by links to its segments. ERR_STATE: one is
 * being made, or the log lacks something at the moment, or there is no room to
 * begin with. */
WARN_UNUSED int log_snapshot(struct log *log);

/* Nothing is appended any more: log_next gives what is left to do, then DONE.
 */
void log_close(struct log *log);

/* ---- the log's thread ---- */

enum log_task_kind {
    LOG_TASK_WAIT,    /* until until_ms, or log_wants_thread */
    LOG_TASK_MAKE,    /* a file of `bytes` zeros with room on disk, mapped: the
                       * result is task->memory, and in task->to how many bytes
                       * are free then */
    LOG_TASK_TOUCH,   /* [from, to) of the memory will be written to soon */
    LOG_TASK_SYNC,    /* the file up to `to`, on disk for good */
    LOG_TASK_CLOSE,   /* it is `to` bytes long; unmap its memory. The result
                       * is task->to: more, if a footer was added */
    LOG_TASK_REMOVE,  /* the file, for good, before any later task; it may
                       * still be mapped (`bytes`). ENOENT is as good as 0 */
    LOG_TASK_OPEN,    /* a file of `bytes`, mapped to be read: the result is
                       * task->memory */
    LOG_TASK_READ,    /* [from, to) of that memory is about to be read; an
                       * error: some of it is zeros instead */
    LOG_TASK_FORGET,  /* unmap it */
    LOG_TASK_LINK,    /* into the snapshot that is being made; `from` is the
                       * first in it */
    LOG_TASK_PUBLISH, /* the snapshot is whole */
    LOG_TASK_REPLACE, /* the closed file by `bytes` at `memory`, atomically and
                       * durably. task->to is its size, also after an error */
    LOG_TASK_DONE,    /* after log_close: there is nothing left to do */
};

struct log_task {
    enum log_task_kind kind;
    uint64_t id; /* of the segment */
    char *memory;
    uint64_t bytes, from, to;
    int64_t until_ms;
    bool has_end; /* CLOSE: its END frame could be written */
};

/* What to do next; one task at a time. now_ms: monotonic. */
void log_next(struct log *log, int64_t now_ms, struct log_task *task);
/* It was done: error 0, or an errno. */
void log_done(struct log *log, const struct log_task *task, int error,
              int64_t now_ms);

struct log_stats {
    uint64_t bytes;      /* in all segments */
    uint64_t file_bytes; /* of their files, those made ahead included */
    uint64_t base_bytes; /* the same when a segment last went */
    uint64_t appended;   /* bytes in this life */
    uint64_t rewritten;  /* of these, by rewriting */
    uint64_t unsynced;
    uint64_t syncs, sync_errors, missed;
    int64_t synced_ms; /* monotonic: when the last sync came to its end */
    uint64_t cleaned;  /* segments */
    uint32_t segments;
    uint64_t first_id; /* of the oldest */
    bool is_rewriting, is_cleaning, is_snapshotting, is_removing;
    bool lacks_room;              /* all that is left is for cleaning */
    uint64_t rewrites, snapshots; /* that came to their end */
    int snapshot_error;           /* of the last one, an errno */
    struct log_damage damage;
};
void log_stats(struct log *log, struct log_stats *stats);

#endif
