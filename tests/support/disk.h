/*
 * disk.h - files in memory that carry out the tasks of src/storage/log, and
 * lose what a real disk may lose.
 *
 * Of each file there is what the kernel has and what is on the disk for good.
 * When the process is killed the first remains. When the power goes, any page
 * that was not synced is the old one, the new one, or torn between the two. Of
 * a sync that has failed, pages may turn up as they were before after either.
 */
#ifndef SUPPORT_DISK_H
#define SUPPORT_DISK_H

#include "base/rng.h"
#include "storage/log/log.h"

enum { DISK_PAGE = 4096, DISK_FILES_MAX = 1000 };

struct disk_file {
    uint64_t id, bytes;
    char *memory; /* owned, `bytes` of it: what the kernel has */
    char *safe;   /* owned: what is on disk */
    bool *lost;   /* owned, per page: a sync of it has failed */
};

struct disk {
    struct disk_file files[DISK_FILES_MAX]; /* ascending */
    uint32_t count;
    uint64_t room_bytes;           /* ENOSPC for more; 0: any number */
    int errors[LOG_TASK_DONE + 1]; /* an errno that tasks of a kind fail with */
    /* footer_write(), or NULL: segments get no footer */
    uint64_t (*footer)(struct bytes segment, log_releaser *release,
                       bool (*write)(void *self, uint64_t at,
                                     struct bytes bytes),
                       void *self);
    struct rng rng;
    struct disk *linking, *snapshot;  /* owned; NULL: none */
    uint32_t done[LOG_TASK_DONE + 1]; /* tasks of each kind, failed or not */
};

struct disk *disk_new(uint64_t seed);
void disk_free(struct disk *disk); /* NULL is fine */

/* Does the task; returns an errno. */
int disk_carry_out(struct disk *disk, struct log_task *task);
/* Does all that is to be done now; returns when there will be more, INT64_MAX:
 * never, the log is closed. */
int64_t disk_work(struct disk *disk, struct log *log, int64_t now_ms);

/* The log's process is gone, and with it the power if `has_lost_power`. Then
 * all that is left is on disk for good. */
void disk_crash(struct disk *disk, bool has_lost_power);
/* What the process still wrote as it was taken to pieces goes, too. */
void disk_start(struct disk *disk);

/* A new log behind the files that are there. */
struct log *disk_log(const struct disk *disk, uint32_t segment_bytes,
                     enum log_policy policy);

struct disk_found {
    uint64_t frames;
    uint32_t damaged, torn; /* places */
    uint32_t refused;       /* files */
};
/* Reads all frames in their order. */
typedef void disk_frame(void *self, const struct log_reader *reader,
                        const struct log_frame *frame);
void disk_read(const struct disk *disk, struct disk_found *found,
               disk_frame *fn, void *self);
/* Read bytes of the log, as disk_tier_io.read does. */
size_t disk_read_place(void *self, uint64_t place, char *out, size_t size);

#endif
