/*
 * log_disk_state.h - what the two halves of log_disk.h share: log_disk.c, which
 * has the files and snapshots, and log_thread.c, which runs the log's tasks.
 */
#ifndef SYSTEM_OS_DISK_LOG_DISK_STATE_H
#define SYSTEM_OS_DISK_LOG_DISK_STATE_H

#include "system/os/disk/log_disk.h"
#include "system/os/disk/log_space.h"

#include <pthread.h>
#include <stdatomic.h>

struct log_disk {
    int data_fd;               /* the data directory; borrowed */
    int dir_fd;                /* the log's */
    int event_fd;              /* readable: there is something to do */
    struct log_reads *reads;   /* owned */
    struct manifest *manifest; /* owned */
    struct log_btrfs *btrfs;   /* owned */
    uint64_t linked_id;        /* last segment of the snapshot being made */
    struct log *log;
    log_disk_footer *footer; /* NULL: none */
    void (*moved)(void *self);
    void *self;
    pthread_t thread;
    bool has_thread;
    uint64_t page;                  /* bytes */
    uint64_t released_id, released; /* bytes let go of, of the last segment */
    uint32_t syncs_since_touch;
    struct log_space space;
    bool has_resized; /* a file of the log, since that was measured */
    bool grows_quickly;
    uint32_t doubtful_segments; /* see note_make() */
    int told_error;             /* what the server's log said last */
    uint64_t told_stays;        /* the same: a segment that stays */
    int told_large_error;       /* the same, since a segment was last made */
    bool is_snapshot, is_read_only;
    _Atomic bool is_diverted;
    bool releases_pages;
    uint64_t
        unsafe_id; /* no segment up to this one counts as kept; 0: all do */
};

/* Return a descriptor, or -1 and errno. */
int log_disk_open_segment(const struct log_disk *disk, uint64_t id, int flags);

/* These return an errno, or 0. */
int log_disk_truncate_and_sync(const struct log_disk *disk, uint64_t id,
                               uint64_t bytes);
int log_disk_link_segment(struct log_disk *disk, const struct log_task *task);
int log_disk_publish_snapshot(const struct log_disk *disk);

#endif
