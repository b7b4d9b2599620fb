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
    BUFFER_BYTES = 32 * 1024,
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

static bool
append(const struct frame_job *job, struct frame_file *file,
       const struct log_frame *frame)
{
    const struct head head = {(uint32_t)frame->payload.size, frame->slot,
                              frame->kind, frame->flags};
    uint64_t hash;

    if (file->stream == NULL) {
        file->stream = frame_job_open_file(job);
        if (file->stream == NULL) return false;
        file->slot = frame->slot;
        file->buffer = mem_must(BUFFER_BYTES);
        (void)setvbuf(file->stream, file->buffer, _IOFBF, BUFFER_BYTES);
    }
    file->has_other_slots |= frame->slot != file->slot;
    if (!file->has_other_keys && extract_key_hash(frame, &hash)) {
        file->has_other_keys = file->has_key && hash != file->key_hash;
        file->has_key = true;
        file->key_hash = hash;
    }
    file->bytes += sizeof(head) + head.bytes;
    return (fwrite_unlocked(&head, sizeof(head), 1, file->stream) == 1 &&
            (head.bytes == 0 || fwrite_unlocked(frame->payload.data, head.bytes,
                                                1, file->stream) == 1)) ||
           frame_job_fail(job);
}

static void
close_file(struct frame_file *file)
{
    if (file->stream != NULL) (void)fclose(file->stream);
    mem_free(file->buffer);
    *file = (struct frame_file){0};
}

/* Visit all frames, and close the file. */
static bool
consume(const struct frame_job *job, struct frame_file *file,
        bool (*visit)(void *context, const struct log_frame *frame),
        void *context)
{
    bool is_ok = fseek(file->stream, 0, SEEK_SET) == 0;
    struct buf payload = {0};
    struct head head;

    for (uint64_t at = 0; is_ok && at < file->bytes;) {
        errno = EIO;
        if (fread_unlocked(&head, sizeof(head), 1, file->stream) != 1) {
            is_ok = false;
            break;
        }
        if (head.bytes >= payload.room) {
            payload.room = head.bytes + (size_t)1;
            payload.data = mem_must_array(payload.data, payload.room, 1);
        }
        is_ok = fread_unlocked(payload.data, 1, head.bytes, file->stream) ==
                    head.bytes &&
                visit(context,
                      &(struct log_frame){head.slot, head.kind, head.flags,
                                          bytes_of(payload.data, head.bytes)});
        at += sizeof(head) + head.bytes;
    }
    if (!is_ok) (void)frame_job_fail(job);
    buf_deinit(&payload);
    close_file(file);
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
replay_whole(const struct frame_job *job, struct frame_file *file)
{
    struct replay replay = {.job = job};
    enum extract_result result = EXTRACT_STOPPED;

    extract_init(&replay.extract, job->is_of_ring, job->wall_ms);
    if (consume(job, file, apply, &replay))
        result = extract_keys(&replay.extract, &job->visitor);
    extract_deinit(&replay.extract);
    return result;
}

/* ---- Dividing ---- */

void
frame_parts_init(struct frame_parts *parts, const struct frame_job *job,
                 uint64_t bytes)
{
    *parts = (struct frame_parts){
        .job = job,
        .count = (uint32_t)min_u64(max_u64(2 * bytes / REPLAY_BYTES, 1),
                                   FRAME_PARTS_MAX),
    };
}

void
frame_parts_close(struct frame_parts *parts)
{
    for (uint32_t i = 0; i < parts->count; i++)
        close_file(&parts->files[i]);
}

bool
frame_parts_add(void *context, const struct log_frame *frame)
{
    struct frame_parts *parts = context;
    uint64_t hash = frame->slot;

    parts->bytes += sizeof(struct head) + frame->payload.size;
    if (!parts->is_by_key || extract_key_hash(frame, &hash)) {
        hash = hash_mix(hash + 1, parts->depth + 1) >> 16;
        return append(parts->job, &parts->files[hash % parts->count], frame);
    }
    for (uint32_t i = 0; i < parts->count; i++) {
        if (!append(parts->job, &parts->files[i], frame)) return false;
    }
    return true;
}

static bool
add_again(void *context, const struct log_frame *frame)
{
    const struct frame_parts *parts = context;

    parts->job->progress(parts->job->visitor.context, 0);
    return frame_parts_add(context, frame);
}

/* Move a file's frames into new parts. */
static bool
divide(const struct frame_parts *parent, struct frame_file *file,
       struct frame_parts *parts)
{
    frame_parts_init(parts, parent->job, file->bytes);
    parts->depth = parent->depth + 1;
    parts->is_by_key = !file->has_other_slots;
    return consume(parent->job, file, add_again, parts);
}

enum extract_result
frame_parts_replay(struct frame_parts *parts)
{
    struct frame_parts *stack =
        mem_must_array(NULL, DEPTH_MAX + 1, sizeof(*stack));
    enum extract_result result = EXTRACT_OK;

    stack[0] = *parts;
    parts->count = 0;
    for (uint32_t used = 1; used > 0;) {
        struct frame_parts *top = &stack[used - 1];
        struct frame_file *file;

        if (top->count == 0) {
            used--;
            continue;
        }
        file = &top->files[--top->count];
        if (result != EXTRACT_OK || file->stream == NULL) {
            close_file(file);
        } else if (file->bytes <= REPLAY_BYTES || !file->has_other_keys ||
                   top->depth == DEPTH_MAX) {
            result = replay_whole(top->job, file);
        } else if (!divide(top, file, &stack[used++])) {
            result = EXTRACT_STOPPED;
        }
    }
    mem_free(stack);
    return result;
}
