/*
 * frame_file.h - commit-log frames in temporary files, and their replay in
 * bounded memory.
 *
 * Frames are divided by slot as they arrive. A file that is still too large to
 * replay is divided again, by key if it has one slot. So only a single key can
 * exceed the limit.
 */
#ifndef CTL_BACKUP_FRAME_FILE_H
#define CTL_BACKUP_FRAME_FILE_H

#include "ctl/migrate/failure.h"
#include "storage/persist/extract.h"

#include <stdio.h>

enum { FRAME_PARTS_MAX = 64 };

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
    FILE *stream; /* NULL until the first frame */
    char *buffer; /* of the stream */
    uint64_t bytes;
    uint32_t slot;
    uint64_t key_hash;
    bool has_key, has_other_slots, has_other_keys;
};

struct frame_parts {
    const struct frame_job *job;
    struct frame_file files[FRAME_PARTS_MAX];
    uint32_t count, depth;
    bool is_by_key;
    uint64_t bytes; /* that have been added */
};

/* Return a file without a name, or NULL after setting the failure. */
FILE *frame_job_open_file(const struct frame_job *job);
/* Report errno as the failure. Return false. */
bool frame_job_fail(const struct frame_job *job);

/* `bytes` estimates the size of the frames to come. */
void frame_parts_init(struct frame_parts *parts, const struct frame_job *job,
                      uint64_t bytes);
/* A visitor for extract_frames(). Returns false after setting the failure. */
bool frame_parts_add(void *parts, const struct log_frame *frame);
/* Visit the keys. With EXTRACT_STOPPED the failure is set. */
enum extract_result frame_parts_replay(struct frame_parts *parts);
/* Zeroed parts can be closed too. */
void frame_parts_close(struct frame_parts *parts);

#endif
