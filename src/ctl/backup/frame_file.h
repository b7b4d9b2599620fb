/*
 * frame_file.h - commit-log frames in a temporary file, and their replay in
 * bounded memory.
 *
 * A file that is too large to replay is divided by slot, or by key if it has
 * one slot. So only a single key can exceed the limit.
 */
#ifndef CTL_BACKUP_FRAME_FILE_H
#define CTL_BACKUP_FRAME_FILE_H

#include "ctl/migrate/failure.h"
#include "storage/persist/extract.h"

#include <stdio.h>

/* What the files of one replay share. */
struct frame_job {
    const char *directory; /* for the files */
    struct failure *failure;
    bool is_of_ring;
    int64_t wall_ms;
    struct extract_visitor visitor;
    /* Called often, with the bytes that have just been replayed. */
    void (*progress)(void *context, uint64_t bytes);
};

struct frame_file {
    const struct frame_job *job;
    FILE *stream; /* NULL until the first frame */
    uint64_t bytes;
    uint32_t slot;
    uint64_t key_hash;
    bool has_key, has_other_slots, has_other_keys;
};

/* Return a file without a name, or NULL after setting the failure. */
FILE *frame_job_open_file(const struct frame_job *job);
/* Report errno as the failure. Return false. */
bool frame_job_fail(const struct frame_job *job);

/* A visitor for extract_frames(). Returns false after setting the failure. */
bool frame_file_add(void *file, const struct log_frame *frame);
/* Visit the keys. With EXTRACT_STOPPED the failure is set. */
enum extract_result frame_file_replay(struct frame_file *file);
void frame_file_close(struct frame_file *file);

#endif
