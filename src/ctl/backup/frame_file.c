#include "ctl/backup/frame_file.h"

#include "base/hash.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    REPLAY_BYTES = 32 * 1024 * 1024, /* of frames in one store */
    PARTS_MAX = 64,
    DEPTH_MAX = 12,
};

/* Precedes each payload. The file never leaves this process. */
struct head {
    uint32_t bytes;
    uint16_t slot;
    uint8_t kind, flags;
};

bool
frame_job_fail(const struct frame_job *job)
{
    return failure_set(job->failure, CTL_NO_FILE, "%s: %s", job->directory,
                       strerror(errno));
}

FILE *
frame_job_open_file(const struct frame_job *job)
{
    char path[PATH_MAX];
    FILE *stream = NULL;
    int fd = -1;

    errno = ENAMETOOLONG;
    if (snprintf(path, sizeof(path), "%s/work.XXXXXX", job->directory) <
        (int)sizeof(path))
        fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0 && unlink(path) == 0) stream = fdopen(fd, "w+");
    if (stream != NULL) return stream;
    (void)frame_job_fail(job);
    if (fd >= 0) (void)close(fd);
    return NULL;
}

bool
frame_file_add(void *context, const struct log_frame *frame)
{
    struct frame_file *file = context;
    const struct head head = {(uint32_t)frame->payload.size, frame->slot,
                              frame->kind, frame->flags};
    uint64_t hash;

    if (file->stream == NULL) {
        file->stream = frame_job_open_file(file->job);
        file->slot = frame->slot;
        if (file->stream == NULL) return false;
    }
    file->has_other_slots |= frame->slot != file->slot;
    if (!file->has_other_keys && extract_key_hash(frame, &hash)) {
        file->has_other_keys = file->has_key && hash != file->key_hash;
        file->has_key = true;
        file->key_hash = hash;
    }
    file->bytes += sizeof(head) + head.bytes;
    return (fwrite(&head, sizeof(head), 1, file->stream) == 1 &&
            (head.bytes == 0 ||
             fwrite(frame->payload.data, head.bytes, 1, file->stream) == 1)) ||
           frame_job_fail(file->job);
}

void
frame_file_close(struct frame_file *file)
{
    if (file->stream != NULL) (void)fclose(file->stream);
    file->stream = NULL;
}

/* Visit all frames, and close the file. */
static bool
consume(struct frame_file *file,
        bool (*visit)(void *context, const struct log_frame *frame),
        void *context)
{
    bool is_ok = fseek(file->stream, 0, SEEK_SET) == 0;
    struct buf payload = {0};
    struct head head;

    for (uint64_t at = 0; is_ok && at < file->bytes;) {
        errno = EIO;
        if (fread(&head, sizeof(head), 1, file->stream) != 1) {
            is_ok = false;
            break;
        }
        if (head.bytes >= payload.room) {
            payload.room = head.bytes + (size_t)1;
            payload.data = mem_must_array(payload.data, payload.room, 1);
        }
        is_ok =
            fread(payload.data, 1, head.bytes, file->stream) == head.bytes &&
            visit(context,
                  &(struct log_frame){head.slot, head.kind, head.flags,
                                      bytes_of(payload.data, head.bytes)});
        at += sizeof(head) + head.bytes;
    }
    if (!is_ok) (void)frame_job_fail(file->job);
    buf_deinit(&payload);
    frame_file_close(file);
    return is_ok;
}

/* ---- Replaying ---- */

struct replay {
    const struct frame_job *job;
    struct extract extract;
};

static bool
apply(void *context, const struct log_frame *frame)
{
    struct replay *replay = context;

    extract_apply(&replay->extract, frame);
    replay->job->progress(replay->job->visitor.context,
                          sizeof(struct head) + frame->payload.size);
    return true;
}

static enum extract_result
replay_whole(struct frame_file *file)
{
    struct replay replay = {.job = file->job};
    enum extract_result result = EXTRACT_STOPPED;

    extract_init(&replay.extract, file->job->is_of_ring, file->job->wall_ms);
    if (consume(file, apply, &replay))
        result = extract_keys(&replay.extract, &file->job->visitor);
    extract_deinit(&replay.extract);
    return result;
}

/* ---- Dividing ---- */

struct division {
    struct frame_file *parts;
    uint32_t count, depth;
    bool is_by_key;
};

static bool
distribute(void *context, const struct log_frame *frame)
{
    const struct division *division = context;
    const struct frame_job *job = division->parts->job;
    uint64_t hash = frame->slot;

    job->progress(job->visitor.context, 0);
    if (!division->is_by_key || extract_key_hash(frame, &hash)) {
        hash = hash_mix(hash + 1, division->depth + 1) >> 16;
        return frame_file_add(&division->parts[hash % division->count], frame);
    }
    for (uint32_t i = 0; i < division->count; i++) {
        if (!frame_file_add(&division->parts[i], frame)) return false;
    }
    return true;
}

struct pending {
    struct frame_file file;
    uint32_t depth;
};

/* Replace a file by its parts, on the stack of files to replay. */
static bool
divide(struct pending *whole, struct buf *stack)
{
    struct frame_file parts[PARTS_MAX];
    struct division division = {
        .parts = parts,
        .count =
            (uint32_t)min_u64(2 * whole->file.bytes / REPLAY_BYTES, PARTS_MAX),
        .depth = whole->depth,
        .is_by_key = !whole->file.has_other_slots,
    };
    bool is_ok;

    for (uint32_t i = 0; i < PARTS_MAX; i++)
        parts[i] = (struct frame_file){.job = whole->file.job};
    is_ok = consume(&whole->file, distribute, &division);
    for (uint32_t i = 0; i < division.count; i++)
        buf_must_add(stack, &(struct pending){parts[i], whole->depth + 1},
                     sizeof(struct pending));
    return is_ok;
}

enum extract_result
frame_file_replay(struct frame_file *file)
{
    enum extract_result result = EXTRACT_OK;
    struct pending next = {*file, 0};
    struct buf stack = {0};

    file->stream = NULL;
    buf_must_add(&stack, &next, sizeof(next));
    while (stack.used > 0) {
        stack.used -= sizeof(next);
        memcpy(&next, stack.data + stack.used, sizeof(next));
        if (result != EXTRACT_OK || next.file.stream == NULL) {
            frame_file_close(&next.file);
        } else if (next.file.bytes <= REPLAY_BYTES ||
                   !next.file.has_other_keys || next.depth == DEPTH_MAX) {
            result = replay_whole(&next.file);
        } else if (!divide(&next, &stack)) {
            result = EXTRACT_STOPPED;
        }
    }
    buf_deinit(&stack);
    return result;
}
