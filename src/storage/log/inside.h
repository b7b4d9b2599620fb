/*
 * inside.h - the log's own structure; for files of src/storage/log only.
 *
 * Segments lie in one list, the oldest first:
 *
 *   OLD OLD OLD | FULL FULL | CURRENT | SPARE SPARE
 *   not mapped    mapped, to be synced,  made ahead, so that nobody waits for
 *                 then closed            the disk when CURRENT is full
 *
 * What is synced is published up to a cap: where a frame was missed, or the
 * disk has lost something, the position stands still until all of it has been
 * appended once more and synced.
 */
#ifndef STORAGE_LOG_INSIDE_H
#define STORAGE_LOG_INSIDE_H

#include "base/buf.h"
#include "base/lock.h"
#include "base/rng.h"
#include "base/timing.h"
#include "ring/slot.h"
#include "storage/log/log.h"
#include "storage/log/mark.h"

#include <stdatomic.h>

enum {
    COPY_UNDER_LOCK = 4096, /* larger frames are copied outside */
    COPIES_MAX = 64,        /* of these at once, one per worker */
    PAGE = 4096,
    FIRST_BYTES = 4 * 1024 * 1024, /* of a segment, until they grow */
    TOUCH_BYTES = 2 * 1024 * 1024, /* of the memory ahead are made ready */
    LATE_SHARE = 4,    /* writers wait when less than this part of a segment is
                        * left and the next is not there yet */
    RESERVE_SHARE = 8, /* writes are refused when less than this part of a
                        * segment is left beside what cleaning needs; as much
                        * again is for those that remove */
    TRIM_SHARE = 16,   /* on a full disk a new segment may lack this part */
    SYNC_EVERY_MS = 1000,
    WAIT_MOST_MS = 60 * 1000,
    AHEAD_LEAST = 2,   /* spare segments: on a full disk cleaning needs one */
    AHEAD_MOST = 8,    /* where they are used up quickly */
    QUICKLY_MS = 1000, /* one after the other */
    SLOWLY_MS = 10 * 1000,
    TIDY_MOST = 3, /* segments closed or removed before the next is made: more
                    * than come, however fast they are filled */
    TIDY_LATE = 2, /* the same without a spare: as many as come */
    LINKS_MOST = 256, /* beside those; a link is cheap */
};

enum segment_state { OLD, FULL, CURRENT, SPARE, UNWANTED };

struct segment {
    uint64_t id, salt;
    uint64_t base; /* position of its first frame */
    char *memory;  /* NULL: not mapped */
    uint64_t size; /* of the file */
    /* bytes of the file, from its beginning: */
    uint64_t used;      /* are taken */
    uint64_t synced;    /* have been saved, or lost: see lost_cap */
    uint64_t touched;   /* were made ready */
    uint64_t thin_from; /* it is not thinned while next_id is lower */
    enum segment_state state;
    bool has_end; /* or had one when it was read */
};

/* log_synced stands still at `from` until what was appended up to `until` is
 * synced; UINT64_MAX: it has not been appended yet. */
struct cap {
    uint64_t from, until;
};

/* The segment that is being cleaned or thinned. */
struct cleaning {
    uint64_t id; /* 0: none */
    char *memory;
    uint64_t size, ready; /* bytes; ready: read from the disk */
    uint64_t done;        /* of these all that lives was appended again */
    bool must_end;        /* log_clean_bytes */
    bool is_in_use;       /* somebody looks at the memory */
    bool lacks_room;      /* for a large value, which it waits for */
    bool is_over;
    bool is_thinned; /* the remnant is complete */
    struct buf remnant;
    uint64_t replace_when; /* synced up to there */
};

/* The state of order.h. All zero in a log that is not ordered. */
struct order {
    bool is_on;
    bool is_due;           /* a mark must precede the next frame */
    bool began_filling;    /* log_begin_filling() */
    struct log_mark start; /* the first mark of this run */
    uint64_t started_at;   /* the position behind it; 0: not yet written */
    uint64_t marked_id, marked_synced; /* of the last mark before a sync */
    uint64_t debts;                    /* log_append_or_owe */
    uint64_t unordered_id; /* the segment in use when the order began, or 0 */
};

/* The leading OLD segments. A large log has tens of thousands, so routine work
 * uses these sums, and walks only the segments behind them. */
struct closed {
    uint32_t count;
    uint64_t used, size;
};

/* The state of growth.c. */
struct growth {
    uint32_t full_bytes;    /* log_config's segment_bytes */
    uint32_t planned_bytes; /* of the segment being made, if they grow; or 0 */
    uint64_t position;      /* at measured_ms */
    int64_t measured_ms, retry_ms;
};

struct log {
    struct lock lock;
    struct segment *current; /* NULL: none yet, or closed */
    uint64_t position;       /* behind the last frame */
    uint64_t began_at;       /* the first position */
    uint64_t copying[COPIES_MAX];
    uint32_t copy_count;
    struct segment **segments; /* owned, as all they point to; ascending */
    uint32_t count, room;
    struct closed closed;
    uint64_t next_id;
    struct rng rng;
    uint32_t segment_bytes; /* of a new segment at present */
    uint64_t wanted;  /* bytes of a frame that found no segment large enough */
    bool lacks_large; /* has_lost is set for a missed frame without space */
    _Atomic int large_error; /* why there is none, until large_ms; or 0 */
    int64_t large_ms;

    log_writer *writer;
    void *writer_self;
    log_releaser *releaser; /* NULL: segments stay mapped */
    uint64_t unsynced_max;  /* 0: no limit */
    uint64_t tried;         /* a sync was tried below this position */
    int write_error;  /* nothing is appended until a trial write succeeds */
    int64_t write_ms; /* time of the next trial */

    struct cap missed_cap; /* until all missed slots are written again */
    struct cap lost_cap;   /* until all is: a sync has failed */
    uint64_t missed_slots[SLOT_COUNT / 64];
    uint32_t missed_count;

    uint64_t rewrite_next; /* where the next one begins, when all before is
                            * synced; 0: not yet known */
    uint64_t rewrite_from; /* segments below it go when it ends; 0: none */
    uint64_t remove_below, remove_when; /* synced up to there */
    uint64_t link_next, link_below;     /* a snapshot's; 0: none */
    uint64_t switch_below; /* such a segment ends as soon as there is a spare */
    bool wants_snapshot;   /* it waits for a spare segment */

    struct growth growth;
    struct cleaning clean;
    struct order order;
    struct lap { /* of compaction through the whole log */
        uint64_t last_id, rewritten, live_bytes; /* when it began */
        uint64_t hidden_bytes;
    } lap;

    int64_t sync_began_ms;
    /* the disk refused: not again before */
    int64_t make_ms, make_large_ms, remove_ms, sync_ms;
    int64_t rest_ms;      /* no rewriting before; 0: it may begin */
    uint64_t must_sync;   /* whatever the policy */
    bool was_sync;        /* the last task: others first now */
    uint32_t tidied;      /* tasks since a new segment was last thought of */
    uint32_t linked;      /* the same for a snapshot's tasks */
    uint32_t ahead;       /* so many are made ahead */
    int64_t made_ms;      /* when the last one was begun */
    bool has_failed_make; /* no new segments for now */
    uint64_t disk_free;   /* bytes, when the last one was made */
    uint64_t freed;       /* bytes: by segments that went, or were cut, since */
    bool is_tight;        /* the next one is made of these */
    bool has_failed_sync; /* the last one */
    bool is_closing, is_discarded;
    struct log_stats stats;

    alignas(64) _Atomic uint64_t published; /* log_position */
    _Atomic uint64_t synced;                /* log_synced */
    _Atomic bool has_lost;                  /* log_has_lost */
    _Atomic uint64_t failed_at;             /* log_failed_at */
    _Atomic uint32_t policy;
    _Atomic int error;
    _Atomic bool is_refusing, wants_thread, makes_room;
    _Atomic bool is_missing;     /* log_is_missing() at the last log_judge() */
    _Atomic bool refuses_growth; /* log_may_grow */
    _Atomic bool waits_for_peer, waits_for_rewrite; /* room.h */
    uint64_t wait_bytes, file_bytes; /* log_config; file_bytes() in thread.c */
    _Atomic uint64_t wait_above, write_max; /* room.h */
    _Atomic uint64_t disk_bytes, file_system_bytes;
    _Atomic uint64_t snapshot_shared, snapshot_own, backup_end;
    _Atomic bool awaits_compaction, refuses_save;
    _Atomic bool is_congested;
    _Atomic bool is_behind; /* the next segment is late, this one nearly full */
};

/* ---- with the lock held ---- */

/* clean.c: tasks of cleaning, and what follows from them. */
bool log_next_clean(struct log *log, struct log_task *task);
void log_done_clean(struct log *log, const struct log_task *task, int error);
/* The first of the segments made ahead, or NULL. */
struct segment *log_spare(const struct log *log);
struct segment *log_add_segment(struct log *log, uint64_t id);
/* The used bytes of all segments. */
uint64_t log_all_bytes(const struct log *log);
/* Extend `closed` over the OLD segments that follow it. */
void log_count_closed(struct log *log);
/* Return the index of the first segment whose number is at least `id`. */
uint32_t log_find(const struct log *log, uint64_t id);
/* The spare segment takes the place of the current one; false: there is none,
 * or none for a frame of `size` bytes. */
bool log_switch(struct log *log, uint64_t size);
/* A new segment is at least as large. */
static inline uint64_t
log_least_bytes(const struct log *log)
{
    return log->segment_bytes - log->segment_bytes / TRIM_SHARE;
}
/* A frame of so many bytes might not fit into a new segment. */
static inline bool
log_is_large(const struct log *log, uint64_t bytes)
{
    return LOG_HEAD_BYTES + bytes + LOG_FRAME_BYTES > log_least_bytes(log);
}
/* The space that a payload needs, including a COPIED mark behind it. */
static inline uint64_t
log_payload_room(const struct log *log, uint64_t bytes)
{
    return UNLIKELY(bytes > COPY_UNDER_LOCK && log->order.is_on)
               ? bytes + LOG_FRAME_BYTES + 8
               : bytes;
}
/* Segments that went, or were cut, have made room for a new one. */
static inline bool
log_is_replaceable(const struct log *log)
{
    return log->freed >= log_least_bytes(log);
}
/* log_append; drops the lock while a large frame is copied. */
uint64_t log_put(struct log *log, const struct log_frame *frame, uint32_t check,
                 const uint16_t *slots, uint32_t slot_count);
/* Append a frame to a segment that has space for it; false: the write failed.
 */
bool log_put_in(struct log *log, struct segment *segment,
                const struct log_frame *frame);
/* Writes END behind the last frame; false: the write failed. */
bool log_end_segment(struct log *log, struct segment *segment);
/* True if it has frames that were never synced. */
static inline bool
log_is_unsynced(const struct segment *segment)
{
    return segment->used > LOG_HEAD_BYTES && segment->synced < segment->used;
}
/* Record that a frame of these slots is not in the log. */
void log_miss(struct log *log, const uint16_t *slots, uint32_t count);

/* snapshot.c */
bool log_next_link(const struct log *log, struct log_task *task);
/* Begin the snapshot that is pending, or fail it if the disk refuses. */
void log_snapshot_serve(struct log *log);
void log_snapshot_end(struct log *log, int error);
/* Return true if a switch fails only because the next segment is late. */
static inline bool
log_expects_spare(const struct log *log)
{
    return log->current != NULL && log_error(log) == 0;
}

/* growth.c */
void log_growth_init(struct log *log, const struct log_config *config);
/* A segment of `bytes` is left from an earlier run. */
void log_growth_adopt(struct log *log, uint64_t bytes);
/* A segment of `bytes` is to be made. Return the size to make instead. */
uint64_t log_growth_plan(struct log *log, uint64_t bytes, int64_t now_ms);
/* It was made, or refused. Return true if it was an attempt to grow. */
bool log_growth_end(struct log *log, int error, int64_t now_ms);
static inline bool
log_is_full_sized(const struct log *log)
{
    return log->segment_bytes == log->growth.full_bytes;
}

/* order.c; these do nothing unless the log is ordered. */
/* Write the mark that is due. Return false if it still is. */
bool log_order_catch_up(struct log *log);
/* Frames are missing from here on. */
void log_order_missed(struct log *log);
/* The OPEN frame at `place` is complete. Return false if the mark that says so
 * is missed, in which case the frame must count as missed too. */
bool log_order_copied(struct log *log, uint64_t place);
/* Append a mark with the log's present state. It may be missed. */
void log_order_mark(struct log *log, uint8_t flags);
/* Return the flags that every mark and END has now. */
uint8_t log_order_flags(const struct log *log);
/* The same, if it has news and fits into the current segment. */
void log_order_before_sync(struct log *log);

/* room.c. Writes are refused before there is no room for those under way, and
 * while the disk fails to keep them. */
void log_judge(struct log *log);
bool log_has_enough_ahead(const struct log *log);
/* The free space on the disk; UINT64_MAX if unknown. */
uint64_t log_free_bytes(const struct log *log);

/* Something was missed, and is not all written again. */
static inline bool
log_is_missing(const struct log *log)
{
    return log->missed_cap.from != UINT64_MAX &&
           log->missed_cap.until == UINT64_MAX;
}
/* Return true if half of the limit on unsynced bytes is used. */
static inline bool
log_is_sync_urgent(const struct log *log)
{
    return log->unsynced_max > 0 &&
           log->position - log->tried > log->unsynced_max / 2;
}
/* Whether writers had better wait. */
void log_look_behind(struct log *log);

#endif
