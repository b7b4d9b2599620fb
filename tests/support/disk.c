#include "support/disk.h"

#include "base/err.h"
#include "base/memory.h"

#include <errno.h>
#include <string.h>

enum { SECTOR = 512 };

struct disk *
disk_new(uint64_t seed)
{
    struct disk *disk = mem_must_zero(sizeof(*disk));

    disk->rng.state = seed;
    return disk;
}

static void
drop_file(struct disk_file *file)
{
    mem_free(file->memory);
    mem_free(file->safe);
    mem_free(file->lost);
}

void
disk_free(struct disk *disk)
{
    uint32_t i;

    if (disk == NULL) return;
    for (i = 0; i < disk->count; i++)
        drop_file(&disk->files[i]);
    disk_free(disk->linking);
    disk_free(disk->snapshot);
    mem_free(disk);
}

static struct disk_file *
add_file(struct disk *disk, uint64_t id, uint64_t bytes)
{
    struct disk_file *file = &disk->files[disk->count++];

    ASSERT(disk->count <= DISK_FILES_MAX);
    ASSERT(disk->count == 1 || file[-1].id < id);
    *file = (struct disk_file){.id = id, .bytes = bytes};
    file->memory = mem_must_zero(bytes);
    file->safe = mem_must_zero(bytes);
    file->lost = mem_must_zero(bytes / DISK_PAGE + 1);
    return file;
}

static struct disk_file *
find_file(struct disk *disk, uint64_t id)
{
    uint32_t i;

    for (i = 0; disk->files[i].id != id; i++)
        ASSERT(i < disk->count);
    return &disk->files[i];
}

/* ---- tasks ---- */

static int
make(struct disk *disk, struct log_task *task)
{
    uint64_t bytes = task->bytes;
    uint32_t i;

    for (i = 0; i < disk->count; i++)
        bytes += disk->files[i].bytes;
    if (disk->room_bytes > 0 && bytes > disk->room_bytes) return ENOSPC;
    task->memory = add_file(disk, task->id, task->bytes)->memory;
    task->to = disk->room_bytes > 0 ? disk->room_bytes - bytes : UINT64_MAX;
    return 0;
}

/* Of what could not be saved the kernel may keep or drop each page. */
static void
fail_sync(struct disk *disk, const struct log_task *task)
{
    struct disk_file *file = find_file(disk, task->id);
    uint64_t page;

    for (page = task->from / DISK_PAGE; page * DISK_PAGE < task->to; page++)
        file->lost[page] = rng_below(&disk->rng, 2) == 0;
}

static void
cut_file(struct disk_file *file, uint64_t bytes)
{
    ASSERT(bytes <= file->bytes);
    file->bytes = bytes;
    memcpy(file->safe, file->memory, bytes);
}

static bool
write_at(void *self, uint64_t at, struct bytes bytes)
{
    struct disk_file *file = self;

    ASSERT(at == file->bytes);
    file->memory = mem_must_array(file->memory, at + bytes.size, 1);
    memcpy(file->memory + at, bytes.data, bytes.size);
    file->bytes += bytes.size;
    return true;
}

static void
close_file(struct disk *disk, struct log_task *task)
{
    struct disk_file *file = find_file(disk, task->id);
    struct disk_file longer = {.bytes = task->to};

    if (disk->footer != NULL) {
        longer.memory = mem_must(task->to);
        memcpy(longer.memory, task->memory, task->to);
        if (disk->footer(bytes_of(task->memory, task->to), NULL, write_at,
                         &longer) > 0) {
            drop_file(file);
            file->memory = longer.memory;
            file->bytes = task->to = longer.bytes;
            file->safe = mem_must(file->bytes);
            file->lost = mem_must_zero(file->bytes / DISK_PAGE + 1);
        } else {
            mem_free(longer.memory);
        }
    }
    cut_file(file, task->to);
}

static void
remove_file(struct disk *disk, uint64_t id)
{
    struct disk_file *file = find_file(disk, id);

    drop_file(file);
    disk->count--;
    memmove(file, file + 1,
            (size_t)(&disk->files[disk->count] - file) * sizeof(*file));
}

static void
link_file(struct disk *disk, const struct log_task *task)
{
    const struct disk_file *file = find_file(disk, task->id);

    if (task->id == task->from) { /* one before was given up */
        disk_free(disk->linking);
        disk->linking = NULL;
    }
    if (disk->linking == NULL) disk->linking = disk_new(1);
    memcpy(add_file(disk->linking, task->id, file->bytes)->memory, file->memory,
           file->bytes);
}

int
disk_carry_out(struct disk *disk, struct log_task *task)
{
    int error = disk->errors[task->kind];

    disk->done[task->kind]++;
    if (error != 0) {
        if (task->kind == LOG_TASK_SYNC) fail_sync(disk, task);
        if (task->kind == LOG_TASK_LINK || task->kind == LOG_TASK_PUBLISH) {
            disk_free(disk->linking);
            disk->linking = NULL;
        }
        return error;
    }
    switch (task->kind) {
    case LOG_TASK_MAKE: return make(disk, task);
    case LOG_TASK_SYNC:
        memcpy(find_file(disk, task->id)->safe + task->from,
               task->memory + task->from, task->to - task->from);
        break;
    case LOG_TASK_OPEN: task->memory = find_file(disk, task->id)->memory; break;
    case LOG_TASK_CLOSE: close_file(disk, task); break;
    case LOG_TASK_REMOVE: remove_file(disk, task->id); break;
    case LOG_TASK_REPLACE:
        memcpy(find_file(disk, task->id)->memory, task->memory, task->bytes);
        task->to = task->bytes;
        cut_file(find_file(disk, task->id), task->to);
        break;
    case LOG_TASK_LINK: link_file(disk, task); break;
    case LOG_TASK_PUBLISH:
        disk_free(disk->snapshot);
        disk->snapshot = disk->linking;
        disk->linking = NULL;
        break;
    case LOG_TASK_READ:
    case LOG_TASK_FORGET:
    case LOG_TASK_TOUCH:
    case LOG_TASK_WAIT:
    case LOG_TASK_DONE: break;
    }
    return 0;
}

int64_t
disk_work(struct disk *disk, struct log *log, int64_t now_ms)
{
    for (;;) {
        struct log_task task;

        log_next(log, now_ms, &task);
        if (task.kind == LOG_TASK_WAIT) return task.until_ms;
        if (task.kind == LOG_TASK_DONE) return INT64_MAX;
        log_done(log, &task, disk_carry_out(disk, &task), now_ms);
    }
}

/* ---- crashes ---- */

/* What is left of a page is in both copies afterwards. */
static void
crash_page(struct disk *disk, struct disk_file *file, uint64_t page,
           bool has_lost_power)
{
    uint64_t from = page * DISK_PAGE, to = from + DISK_PAGE;
    uint64_t kind = has_lost_power || file->lost[page]
                        ? rng_below(&disk->rng, 3)
                        : 0; /* the new one */

    file->lost[page] = false;
    for (; from < to && from < file->bytes; from += SECTOR) {
        uint64_t size = min_u64(SECTOR, file->bytes - from);
        bool is_old = kind == 1 || (kind == 2 && rng_below(&disk->rng, 2) == 0);

        memcpy(is_old ? file->memory + from : file->safe + from,
               is_old ? file->safe + from : file->memory + from, size);
    }
}

void
disk_crash(struct disk *disk, bool has_lost_power)
{
    uint32_t i;

    for (i = 0; i < disk->count; i++) {
        struct disk_file *file = &disk->files[i];
        uint64_t page;

        for (page = 0; page * DISK_PAGE < file->bytes; page++)
            crash_page(disk, file, page, has_lost_power);
    }
    disk_free(disk->linking);
    disk->linking = NULL;
}

/* ---- the next life ---- */

/* An intact frame may end in zeros. */
static uint64_t
end_of_frames(const struct disk_file *file)
{
    struct log_reader reader;
    struct log_frame frame;
    uint64_t end = 0;
    bool is_hurt;

    if (log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                        &is_hurt) != ERR_OK)
        return 0;
    while (log_reader_next_any(&reader, &frame)) {
        if (log_reader_is_ok(&reader, &frame)) end = reader.at;
    }
    return end;
}

/* Pages behind its data that were never written to. */
static void
cut_unused(struct disk_file *file)
{
    uint64_t end = file->bytes, bytes;

    while (end > 0 && file->memory[end - 1] == '\0')
        end--;
    end = max_u64(end, end_of_frames(file));
    bytes = (end + DISK_PAGE - 1) / DISK_PAGE * DISK_PAGE;
    if (bytes < file->bytes) file->bytes = bytes;
}

void
disk_start(struct disk *disk)
{
    uint32_t i;

    for (i = 0; i < disk->count; i++) {
        struct disk_file *file = &disk->files[i];

        memcpy(file->memory, file->safe, file->bytes);
        cut_unused(file);
    }
    for (i = disk->count; i > 0; i--) {
        if (disk->files[i - 1].bytes == 0)
            remove_file(disk, disk->files[i - 1].id);
    }
    memset(disk->errors, 0, sizeof(disk->errors));
}

static bool
has_end(const struct disk_file *file)
{
    struct log_reader reader;
    struct log_frame frame;
    struct log_range range;
    bool is_hurt;

    if (log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                        &is_hurt) != ERR_OK)
        return false;
    while (log_reader_next(&reader, &frame, &range) != LOG_READ_DONE) {
    }
    return reader.is_ended;
}

struct log *
disk_log(const struct disk *disk, uint32_t segment_bytes,
         enum log_policy policy)
{
    uint64_t last = disk->count > 0 ? disk->files[disk->count - 1].id : 0;
    struct log_config config = {.segment_bytes = segment_bytes,
                                .next_id = last + 1,
                                .seed = last + 1,
                                .policy = policy};
    struct log *log = log_new(&config);
    uint32_t i;

    for (i = 0; i < disk->count; i++)
        log_adopt(log, disk->files[i].id, disk->files[i].bytes,
                  has_end(&disk->files[i]));
    return log;
}

static void
read_file(const struct disk_file *file, struct disk_found *found,
          disk_frame *fn, void *self)
{
    struct log_reader reader;
    struct log_frame frame;
    struct log_range range;
    enum log_read kind;
    bool is_hurt;

    if (log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                        &is_hurt) != ERR_OK) {
        found->refused++;
        return;
    }
    while ((kind = log_reader_next(&reader, &frame, &range)) != LOG_READ_DONE) {
        if (kind != LOG_READ_FRAME) {
            found->damaged += kind == LOG_READ_DAMAGE;
            found->torn += kind == LOG_READ_TORN;
        } else if (!log_reader_is_ok(&reader, &frame)) {
            log_reader_damaged(&reader);
        } else {
            found->frames++;
            fn(self, &reader, &frame);
        }
    }
}

void
disk_read(const struct disk *disk, struct disk_found *found, disk_frame *fn,
          void *self)
{
    uint32_t i;

    *found = (struct disk_found){0};
    for (i = 0; i < disk->count; i++)
        read_file(&disk->files[i], found, fn, self);
}

size_t
disk_read_place(void *self, uint64_t place, char *out, size_t size)
{
    const struct disk *disk = self;

    for (uint32_t i = 0; i < disk->count; i++) {
        const struct disk_file *file = &disk->files[i];

        if (file->id != place >> 32) continue;
        size = min_u64(size, file->bytes - (uint32_t)place);
        memcpy(out, file->memory + (uint32_t)place, size);
        return size;
    }
    return 0;
}
