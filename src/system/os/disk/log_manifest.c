#include "system/os/disk/log_manifest.h"

#include "base/err.h"
#include "base/memory.h"
#include "system/os/disk/log_disk.h"
#include "system/os/disk/log_reads.h"
#include "system/os/disk/small_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 64 * 1024 * 1024 };

struct inspection {
    enum manifest_state state;
    uint64_t salt;     /* 0: unknown */
    bool is_untracked; /* its writer kept no manifest */
};

static bool
is_truncated(int fd, const struct manifest_entry *entry)
{
    char last[LOG_FRAME_BYTES];
    ssize_t got =
        pread(fd, last, sizeof(last), (off_t)(entry->bytes - sizeof(last)));

    if (got < 0) return false;
    return got < LOG_FRAME_BYTES ||
           (entry->has_end && log_is_unused(bytes_of(last, sizeof(last))));
}

/* Read errors and foreign files count as present: the loader reports them. */
static struct inspection
inspect(int dir_fd, const struct manifest_entry *entry)
{
    char name[LOG_DISK_NAME_ROOM], head[LOG_HEAD_BYTES];
    const struct bytes bytes = {head, sizeof(head)};
    struct inspection found = {.state = MANIFEST_PRESENT};
    struct log_reader reader;
    bool is_hurt;
    ssize_t got;
    int fd;

    log_disk_name(entry->id, name);
    fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        if (errno == ENOENT) found.state = MANIFEST_MISSING;
        return found;
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    got = pread(fd, head, sizeof(head), 0);
    if (got >= 0 && (got < LOG_HEAD_BYTES || log_is_unused(bytes))) {
        found.state = MANIFEST_EMPTY;
    } else if (got >= 0 &&
               log_reader_init(&reader, bytes, &is_hurt) == ERR_OK) {
        if (is_truncated(fd, entry)) found.state = MANIFEST_TRUNCATED;
        found.salt = is_hurt ? 0 : reader.salt;
        found.is_untracked = !is_hurt && !frame_head_is_tracked(head);
    }
    (void)close(fd);
    return found;
}

static bool
load(int dir_fd, struct manifest *manifest)
{
    char why[SMALL_FILE_WHY];
    struct buf file = {0};
    int err =
        small_file_load(dir_fd, LOG_MANIFEST_FILE, FILE_BYTES_MAX, &file, why);
    bool is_valid = manifest_decode(manifest, buf_bytes(&file));

    buf_deinit(&file);
    return is_valid || err == ERR_UNKNOWN;
}

/* Drop a manifest that describes other files: an older version has run here
 * since, or another log was copied in. Then list the zero-length files that
 * precede a used one, which no crash leaves behind. */
static void
match_directory(int dir_fd, struct manifest *manifest)
{
    struct log_disk_file *files;
    uint32_t count, last_used = 0, i;

    if (log_disk_list_at(dir_fd, &files, &count) != ERR_OK) return;
    for (i = 0; i < count; i++) {
        const struct manifest_entry entry = {.id = files[i].id,
                                             .bytes = LOG_HEAD_BYTES};
        const struct manifest_entry *listed = manifest_find(manifest, entry.id);
        struct inspection found = inspect(dir_fd, &entry);

        if (found.salt == 0) continue;
        last_used = i;
        if (listed == NULL ? found.is_untracked
                           : listed->salt != 0 && listed->salt != found.salt)
            manifest_deinit(manifest);
    }
    for (i = 0; i < last_used; i++) {
        const struct manifest_entry entry = {.id = files[i].id,
                                             .bytes = LOG_HEAD_BYTES};

        if (files[i].bytes == 0 && manifest_find(manifest, entry.id) == NULL)
            manifest_put(manifest, &entry);
    }
    mem_free(files);
}

bool
log_manifest_check(int dir_fd, struct manifest *manifest)
{
    bool is_valid = load(dir_fd, manifest);
    struct manifest latest;
    uint32_t i;

    match_directory(dir_fd, manifest);
    for (i = 0; i < manifest->count; i++)
        manifest->entries[i].state =
            inspect(dir_fd, &manifest->entries[i]).state;
    /* A running server may have compacted segments meanwhile. */
    (void)load(dir_fd, &latest);
    for (i = manifest->count; i > 0; i--) {
        struct manifest_entry entry = manifest->entries[i - 1];
        const struct manifest_entry *now = manifest_find(&latest, entry.id);

        if (now == NULL
                ? entry.state == MANIFEST_MISSING
                : entry.state == MANIFEST_TRUNCATED && now->bytes < entry.bytes)
            manifest_remove(manifest, entry.id, entry.id);
    }
    manifest_deinit(&latest);
    return is_valid;
}

void
log_manifest_add(int dir_fd, struct manifest *manifest, uint64_t id,
                 uint64_t bytes, bool has_end)
{
    const struct manifest_entry *listed = manifest_find(manifest, id);
    struct manifest_entry entry = {
        .id = id, .bytes = max_u64(bytes, LOG_HEAD_BYTES), .has_end = has_end};
    struct inspection found;

    if (listed != NULL && listed->state != MANIFEST_PRESENT) return;
    found = inspect(dir_fd, &entry);
    entry.salt = found.salt;
    if (found.state == MANIFEST_PRESENT) manifest_put(manifest, &entry);
}

int
log_manifest_save(int dir_fd, const struct manifest *manifest)
{
    if (manifest->count > 0) {
        char why[SMALL_FILE_WHY];
        struct buf file = {0};
        int err;

        manifest_encode(manifest, &file);
        err = small_file_save(dir_fd, LOG_MANIFEST_FILE, buf_bytes(&file), why);
        buf_deinit(&file);
        if (err == ERR_OK) return 0;
    }
    if (unlinkat(dir_fd, LOG_MANIFEST_FILE, 0) < 0 && errno != ENOENT)
        return errno;
    return fsync(dir_fd) < 0 ? errno : 0;
}

/* While either file may be there, the manifest vouches only for the header. */
int
log_manifest_replace(int dir_fd, struct manifest *manifest,
                     struct log_reads *reads, struct log_task *task)
{
    static const char temporary[] = "kula.remnant";
    const struct bytes remnant = bytes_of(task->memory, task->bytes);
    const uint64_t id = task->id;
    char name[LOG_DISK_NAME_ROOM], why[SMALL_FILE_WHY];
    struct manifest_entry *entry = manifest_find(manifest, id);
    int error;

    if (small_file_save(dir_fd, temporary, remnant, why) != ERR_OK)
        return errno;
    if (entry != NULL) {
        entry->bytes = LOG_HEAD_BYTES;
        entry->has_end = false;
    }
    error = log_manifest_save(dir_fd, manifest);
    if (error != 0) return error;
    log_disk_name(id, name);
    if (renameat(dir_fd, temporary, dir_fd, name) < 0) return errno;
    task->to = remnant.size;
    log_reads_forget(reads, id);
    if (fsync(dir_fd) < 0) return errno;
    /* The next change of the manifest saves this too. */
    log_manifest_add(dir_fd, manifest, id, remnant.size, true);
    return 0;
}
