/*
 * log_segments.h - the segments of a commit log that is being loaded: their
 * headers, footers and mappings. Private to log_load.c and log_replay.c.
 *
 * A log may have more segments than a process may have mappings. Only the first
 * MAPPED_MOST stay mapped between the passes. Each later one is mapped while it
 * is read, and no thread leads another by more than that many.
 */
#ifndef SYSTEM_SERVER_LOG_SEGMENTS_H
#define SYSTEM_SERVER_LOG_SEGMENTS_H

#include "base/lock.h"
#include "storage/log/frame.h"
#include "system/server/log_load.h"
#include "system/server/memory_watch.h"

enum { MAPPED_MOST = 256 };

struct segment {
    struct bytes file;       /* its data is NULL while it is not mapped */
    struct bytes bytes;      /* without its footer */
    struct log_range footer; /* empty: none */
    uint64_t end;            /* what follows is empty; thread 0 */
    uint64_t marks_end;      /* likewise, for the marks of an ordered log */
    uint64_t synced;         /* entries below it were once intact on disk */
    bool is_summarized;      /* the prefix was found without reading it */
    bool is_kept_in_part;    /* by the prefix, so its footer says too much */
    bool has_no_head;        /* nothing in it can be found */
    bool has_end;            /* thread 0 */
    _Atomic bool is_unread;  /* read error, so some changes are lost */
    _Atomic bool is_hurt;
    _Atomic uint32_t readers; /* that have not yet read it */
};

struct log_load {
    const struct log_disk *disk;
    struct log_disk_file *files; /* owned */
    struct segment *segments;    /* owned; one for each file */
    uint32_t count;
    struct store *store;
    struct load_facts *facts;
    int64_t wall_ms;
    bool is_kept; /* what has been read is safe on disk */
    bool has_replicas;
    struct set_recovery *sets; /* NULL: the log is not ordered */
    bool has_lost_segments;
    _Atomic bool has_discarded;
    uint32_t discarded_segments; /* the oldest ones, in all slots; thread 0 */
    uint32_t delay_us;
    uint64_t max_bytes;    /* maxmemory; 0: none */
    uint64_t memory_limit; /* of the machine or container */
    struct memory_watch memory;
    const struct part *parts; /* during log_load_run */
    struct lock map_lock;
    _Atomic int map_error; /* an errno, which has stopped the load */
    _Atomic bool is_stopping;
    _Atomic uint64_t damages, lost_bytes;
};

/* Zeros are in the place of what the disk can't give: damage, which ends no
 * start. But a file of nothing else is not one that was never written to. */
void log_segments_read(const struct log_disk *disk, struct segment *segment,
                       struct bytes part);
void log_segments_unmap(struct segment *segment);
/* A pass is done with the segment, and another will follow. */
void log_segments_put_aside(struct log_load *load, uint32_t at);
/* Map it again if need be. A failure stops the load, and returns false. */
bool log_segments_map_again(struct log_load *load, uint32_t at);
/* Return true if the footer is complete and belongs to this very segment. */
bool log_segments_begin_footer(const struct log_load *load, uint32_t at,
                               struct log_reader *reader);

#endif
