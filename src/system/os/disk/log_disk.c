#include "system/os/disk/log_disk.h"

#include "base/err.h"
#include "base/memory.h"
#include "system/os/disk/log_btrfs.h"
#include "system/os/disk/log_disk_state.h"
#include "system/os/disk/log_manifest.h"
#include "system/os/disk/log_origin.h"
#include "system/os/disk/log_pages.h"
#include "system/os/disk/log_reads.h"
#include "system/os/disk/snapshot_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- names ---- */

void
log_disk_name(uint64_t id, char out[LOG_DISK_NAME_ROOM])
{
    (void)snprintf(out, LOG_DISK_NAME_ROOM, "kula.%016" PRIx64 ".log", id);
}

uint64_t
log_disk_id(const char *name)
{
    char again[LOG_DISK_NAME_ROOM];
    uint64_t id;

    if (strncmp(name, "kula.", 5) != 0) return 0;
    id = strtoull(name + 5, NULL, 16);
    log_disk_name(id, again);
    return strcmp(name, again) == 0 ? id : 0;
}

int
log_disk_open_segment(const struct log_disk *disk, uint64_t id, int flags)
{
    char name[LOG_DISK_NAME_ROOM];

    log_disk_name(id, name);
    return openat(disk->dir_fd, name, flags | O_CLOEXEC, 0600);
}

/* ---- the directory ---- */

static int remove_snapshot(int data_fd, const char *name);

int
log_disk_open_read_only(struct log_disk **out, int dir_fd, const char *name)
{
    struct log_disk *disk;
    int fd, event_fd, kept;

    *out = NULL;
    fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return ERR_SYSTEM;
    event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (event_fd < 0) {
        kept = errno;
        (void)close(fd);
        errno = kept;
        return ERR_SYSTEM;
    }
    disk = mem_must_zero(sizeof(*disk));
    disk->data_fd = dir_fd;
    disk->dir_fd = fd;
    disk->event_fd = event_fd;
    disk->reads = log_reads_new(fd);
    disk->btrfs = log_btrfs_new(fd);
    disk->manifest = mem_must_zero(sizeof(*disk->manifest));
    disk->page = (uint64_t)sysconf(_SC_PAGESIZE);
    disk->is_snapshot =
        snapshot_dir_is_reserved(name) && strcmp(name, SNAPSHOT_TEMPORARY) != 0;
    disk->is_read_only = true;
    *out = disk;
    return ERR_OK;
}

int
log_disk_open(struct log_disk **out, int dir_fd, const char *name)
{
    *out = NULL;
    if (mkdirat(dir_fd, name, 0700) == 0) {
        if (fsync(dir_fd) < 0) return ERR_SYSTEM;
    } else if (errno != EEXIST) {
        return ERR_SYSTEM;
    }
    if (log_disk_open_read_only(out, dir_fd, name) != ERR_OK) return ERR_SYSTEM;
    (*out)->is_read_only = false;
    /* of a life that ended meanwhile: it would keep old segments on the disk */
    if (!(*out)->is_snapshot) (void)remove_snapshot(dir_fd, SNAPSHOT_NEW);
    return ERR_OK;
}

bool
log_disk_is_read_only(const struct log_disk *disk)
{
    return disk->is_read_only;
}

void
log_disk_free(struct log_disk *disk)
{
    if (disk == NULL) return;
    ASSERT(!disk->has_thread);
    manifest_deinit(disk->manifest);
    mem_free(disk->manifest);
    log_space_deinit(&disk->space);
    log_reads_free(disk->reads);
    log_btrfs_free(disk->btrfs);
    (void)close(disk->event_fd);
    (void)close(disk->dir_fd);
    mem_free(disk);
}

struct log_reads *
log_disk_reads(struct log_disk *disk)
{
    return disk->reads;
}

static int
compare_files(const void *left, const void *right)
{
    const struct log_disk_file *a = left, *b = right;

    return a->id < b->id ? -1 : a->id > b->id;
}

/* Adds the segment of this name, if it is one. */
static int
list_one(int dir_fd, const char *name, struct log_disk_file **files,
         uint32_t *count)
{
    struct log_disk_file file = {.id = log_disk_id(name)};
    struct stat status;

    if (file.id == 0) return ERR_OK;
    if (fstatat(dir_fd, name, &status, 0) < 0) return ERR_SYSTEM;
    file.bytes = (uint64_t)status.st_size;
    if ((*count & (*count - 1)) == 0) /* 0, 1, 2, 4 ... are there */
        *files =
            mem_must_array(*files, *count > 0 ? 2 * *count : 1, sizeof(file));
    (*files)[(*count)++] = file;
    return ERR_OK;
}

int
log_disk_list(const struct log_disk *disk, struct log_disk_file **files,
              uint32_t *count)
{
    return log_disk_list_at(disk->dir_fd, files, count);
}

int
log_disk_list_at(int dir_fd, struct log_disk_file **files, uint32_t *count)
{
    int fd = openat(dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *entry;
    int err = ERR_OK, kept;

    *files = NULL;
    *count = 0;
    if (dir == NULL) {
        if (fd >= 0) (void)close(fd);
        return ERR_SYSTEM;
    }
    errno = 0;
    while (err == ERR_OK && (entry = readdir(dir)) != NULL)
        err = list_one(fd, entry->d_name, files, count);
    if (err == ERR_OK && errno != 0) err = ERR_SYSTEM;
    kept = errno;
    (void)closedir(dir);
    errno = kept;
    if (err != ERR_OK) {
        mem_free(*files);
        *files = NULL;
        *count = 0;
    } else if (*count > 0) {
        qsort(*files, *count, sizeof(**files), compare_files);
    }
    return err;
}

/* ---- the manifest ---- */

const struct manifest *
log_disk_check(struct log_disk *disk, bool *is_valid)
{
    manifest_deinit(disk->manifest);
    *is_valid = log_manifest_check(disk->dir_fd, disk->manifest);
    /* An outdated one must go before the files that show it is outdated. */
    if (!disk->is_read_only)
        (void)log_manifest_save(disk->dir_fd, disk->manifest);
    return disk->manifest;
}

void
log_disk_track(const struct log_disk *disk, const struct log_disk_file *files,
               uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++)
        log_manifest_add(disk->dir_fd, disk->manifest, files[i].id,
                         files[i].frames_end, files[i].has_end);
    (void)log_manifest_save(disk->dir_fd, disk->manifest);
}

static int
untrack(const struct log_disk *disk, uint64_t first_id, uint64_t last_id)
{
    manifest_remove(disk->manifest, first_id, last_id);
    errno = log_manifest_save(disk->dir_fd, disk->manifest);
    return errno == 0 ? ERR_OK : ERR_SYSTEM;
}

int
log_disk_untrack(const struct log_disk *disk, uint64_t last_id)
{
    return untrack(disk, 0, last_id);
}

/* The manifest changes last, so an interrupted attempt is repeated. */
int
log_disk_retire(const struct log_disk *disk, uint64_t last_id)
{
    char name[LOG_DISK_NAME_ROOM], stale[LOG_DISK_NAME_ROOM + 8];
    struct log_disk_file *files;
    uint32_t count, i;
    int err = log_disk_list(disk, &files, &count);

    for (i = 0; err == ERR_OK && i < count && files[i].id <= last_id; i++) {
        log_disk_name(files[i].id, name);
        (void)snprintf(stale, sizeof(stale), "%s%s", name, LOG_DISK_STALE);
        if (renameat(disk->dir_fd, name, disk->dir_fd, stale) < 0)
            err = ERR_SYSTEM;
    }
    mem_free(files);
    if (err != ERR_OK || fsync(disk->dir_fd) < 0) return ERR_SYSTEM;
    return log_disk_untrack(disk, last_id);
}

/* ---- notes ---- */

static const char *const notes[] = {[LOG_DISK_KEPT] = "kept",
                                    [LOG_DISK_UNSAFE] = "unsafe",
                                    [LOG_DISK_TIER] = "tier",
                                    [LOG_DISK_IMPLIED] = "implied",
                                    [LOG_DISK_AUTOLOAD] = SNAPSHOT_AUTOLOAD,
                                    [LOG_DISK_SUPERSEDED] = "superseded"};

static bool
is_note(const char *name)
{
    uint32_t i;

    for (i = 0; i < ARRAY_LEN(notes); i++) {
        if (strcmp(name, notes[i]) == 0) return true;
    }
    return false;
}

static int
make_note(int dir_fd, enum log_disk_note note)
{
    int fd = openat(dir_fd, notes[note], O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) return errno;
    (void)close(fd);
    return 0;
}

bool
log_disk_has_at(int dir_fd, enum log_disk_note note)
{
    return faccessat(dir_fd, notes[note], F_OK, 0) == 0;
}

bool
log_disk_has(const struct log_disk *disk, enum log_disk_note note)
{
    return log_disk_has_at(disk->dir_fd, note);
}

int
log_disk_note(const struct log_disk *disk, enum log_disk_note note, bool is_set)
{
    if (log_disk_has(disk, note) == is_set) return ERR_OK;
    if (is_set) {
        if (make_note(disk->dir_fd, note) != 0) return ERR_SYSTEM;
    } else if (unlinkat(disk->dir_fd, notes[note], 0) < 0) {
        return ERR_SYSTEM;
    }
    return fsync(disk->dir_fd) < 0 ? ERR_SYSTEM : ERR_OK;
}

int
log_disk_note_in(int data_fd, const char *name, enum log_disk_note note)
{
    int fd = openat(data_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_set = fd >= 0 && make_note(fd, note) == 0 && fsync(fd) == 0;

    if (fd >= 0) (void)close(fd);
    return is_set ? ERR_OK : ERR_SYSTEM;
}

bool
log_disk_is_snapshot(const struct log_disk *disk)
{
    return disk->is_snapshot;
}

/* ---- segments of an earlier life ---- */

/* Where the file's data ends: behind it is room that was never written to. */
static uint64_t
end_of_data(int fd, uint64_t bytes)
{
    off_t at = 0, end = 0;

    while (at >= 0 && (uint64_t)at < bytes) {
        at = lseek(fd, end, SEEK_DATA);
        if (at < 0) return errno == ENXIO ? (uint64_t)end : bytes;
        end = lseek(fd, at, SEEK_HOLE);
        if (end < 0) return bytes;
        at = end;
    }
    return bytes;
}

int
log_disk_map_first(const struct log_disk *disk,
                   const struct log_disk_file *file, uint64_t size,
                   struct bytes *bytes)
{
    int fd = log_disk_open_segment(disk, file->id, O_RDONLY), kept;
    void *memory = NULL;

    *bytes = bytes_of(NULL, 0);
    if (fd < 0) return ERR_SYSTEM;
    if (size == 0) size = end_of_data(fd, file->bytes);
    if (size > 0) memory = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    kept = errno;
    (void)close(fd);
    errno = kept;
    if (memory == MAP_FAILED) return ERR_SYSTEM;
    *bytes = bytes_of(memory, size);
    return ERR_OK;
}

int
log_disk_map(const struct log_disk *disk, const struct log_disk_file *file,
             struct bytes *bytes)
{
    return log_disk_map_first(disk, file, 0, bytes);
}

void
log_disk_release(const struct log_disk *disk, struct bytes part)
{
    if (disk->releases_pages && part.size > 0) log_pages_release(part);
}

void
log_disk_limit_mapping(struct log_disk *disk)
{
    disk->releases_pages = true;
}

int
log_disk_read(const struct log_disk *disk, struct bytes part)
{
    size_t step = disk->releases_pages ? LOG_RELEASE_BYTES : part.size, at;
    int err = ERR_OK;

    for (at = 0; at < part.size; at += step) {
        size_t size = min_u64(step, part.size - at);

        if (log_pages_read(bytes_of(part.data + at, size)) != ERR_OK)
            err = ERR_SYSTEM;
        log_disk_release(disk, bytes_of(part.data, at + size));
    }
    if (err != ERR_OK) errno = EIO;
    return err;
}

int
log_disk_set_aside(const struct log_disk *disk, uint64_t id)
{
    char name[LOG_DISK_NAME_ROOM], aside[LOG_DISK_NAME_ROOM + 8];

    log_disk_name(id, name);
    (void)snprintf(aside, sizeof(aside), "%s%s", name, LOG_DISK_ASIDE);
    if (linkat(disk->dir_fd, name, disk->dir_fd, aside, 0) < 0 &&
        errno != EEXIST) {
        return ERR_SYSTEM;
    }
    return ERR_OK;
}

void
log_disk_expect(struct bytes bytes)
{
    if (bytes.size == 0) return;
    (void)madvise((void *)(uintptr_t)bytes.data, bytes.size, MADV_WILLNEED);
}

void
log_disk_unmap(struct bytes bytes)
{
    if (bytes.size > 0) (void)munmap((void *)(uintptr_t)bytes.data, bytes.size);
}

/* An errno, or 0. A needless truncation would cost a journal commit, for each
 * segment at every start. */
int
log_disk_truncate_and_sync(const struct log_disk *disk, uint64_t id,
                           uint64_t bytes)
{
    int fd = log_disk_open_segment(disk, id, O_RDWR), error = 0;

    if (fd < 0) return errno;
    if ((lseek(fd, 0, SEEK_END) != (off_t)bytes &&
         ftruncate(fd, (off_t)bytes) < 0) ||
        fsync(fd) < 0)
        error = errno;
    (void)close(fd);
    return error;
}

int
log_disk_settle(const struct log_disk *disk, const struct log_disk_file *file)
{
    errno = log_disk_truncate_and_sync(disk, file->id, file->bytes);
    return errno == 0 ? ERR_OK : ERR_SYSTEM;
}

int
log_disk_remove(const struct log_disk *disk, const struct log_disk_file *files,
                uint32_t count)
{
    char name[LOG_DISK_NAME_ROOM];
    uint32_t i;

    for (i = 0; i < count; i++) {
        const struct manifest_entry *entry =
            manifest_find(disk->manifest, files[i].id);

        /* A lost segment stays listed until compaction passes it. */
        if (entry != NULL && entry->state == MANIFEST_PRESENT &&
            untrack(disk, files[i].id, files[i].id) != ERR_OK)
            return ERR_SYSTEM;
        log_disk_name(files[i].id, name);
        if (unlinkat(disk->dir_fd, name, 0) < 0 && errno != ENOENT)
            return ERR_SYSTEM;
        /* any part of the log that begins later is a right one; no other is */
        if (fsync(disk->dir_fd) < 0) return ERR_SYSTEM;
    }
    return ERR_OK;
}

/* ---- snapshots ---- */

/* So that a start on it with other directives loses nobody's backup. */
static int
note_in_snapshot(const struct log_disk *disk, int dir_fd)
{
    int error = make_note(dir_fd, LOG_DISK_KEPT);

    if (error == 0 && log_disk_has(disk, LOG_DISK_TIER))
        error = make_note(dir_fd, LOG_DISK_TIER);
    if (error == 0 && !log_disk_has(disk, LOG_DISK_KEPT))
        error = make_note(dir_fd, LOG_DISK_AUTOLOAD);
    return error;
}

/* A directory of segments; and of notes, if a server has started on it. */
static int
remove_snapshot(int data_fd, const char *name)
{
    int fd = openat(data_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *entry;
    int error = 0;

    if (fd < 0) return errno == ENOENT ? 0 : errno;
    if (dir == NULL) {
        (void)close(fd);
        return ENOMEM;
    }
    while ((entry = readdir(dir)) != NULL) {
        if ((log_disk_id(entry->d_name) != 0 || is_note(entry->d_name) ||
             strcmp(entry->d_name, LOG_DISK_CATALOG) == 0 ||
             strcmp(entry->d_name, LOG_ORIGIN_FILE) == 0 ||
             strncmp(entry->d_name, LOG_MANIFEST_FILE,
                     strlen(LOG_MANIFEST_FILE)) == 0) &&
            unlinkat(fd, entry->d_name, 0) < 0)
            error = errno;
    }
    (void)closedir(dir);
    if (error == 0 && unlinkat(data_fd, name, AT_REMOVEDIR) < 0) error = errno;
    return error;
}

void
log_disk_remove_snapshot(int data_fd, const char *name)
{
    (void)remove_snapshot(data_fd, name);
}

void
log_disk_divert(struct log_disk *disk, bool is_on)
{
    atomic_store(&disk->is_diverted, is_on);
}

int
log_disk_link_segment(struct log_disk *disk, const struct log_task *task)
{
    char name[LOG_DISK_NAME_ROOM];
    int error = 0, fd;

    if (disk->is_snapshot) return EBUSY; /* it would take the log's place */
    /* what an attempt before has left goes */
    if (task->id == task->from)
        error = remove_snapshot(disk->data_fd, SNAPSHOT_NEW);
    if (error != 0) return error;
    if (mkdirat(disk->data_fd, SNAPSHOT_NEW, 0700) < 0 && errno != EEXIST)
        return errno;
    fd =
        openat(disk->data_fd, SNAPSHOT_NEW, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno;
    log_disk_name(task->id, name);
    if (linkat(disk->dir_fd, name, fd, name, 0) < 0) error = errno;
    disk->linked_id = task->id;
    if (error == 0) error = note_in_snapshot(disk, fd);
    (void)close(fd);
    return error;
}

/* Also syncs the snapshot's directory. */
static int
save_snapshot_manifest(const struct log_disk *disk, int dir_fd)
{
    struct manifest linked = *disk->manifest;

    while (linked.count > 0 &&
           linked.entries[linked.count - 1].id > disk->linked_id)
        linked.count--;
    return log_manifest_save(dir_fd, &linked);
}

/* 1. the new one is on disk, 2. the old one aside, 3. the new one in its place,
 * 4. that is on disk, 5. the old one goes */
int
log_disk_publish_snapshot(const struct log_disk *disk)
{
    int data_fd = disk->data_fd, error;
    int fd = openat(data_fd, SNAPSHOT_NEW, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) return errno;
    if (atomic_load(&disk->is_diverted)) { /* no later run needs it */
        (void)close(fd);
        (void)remove_snapshot(data_fd, SNAPSHOT_BACKUP);
        return renameat(data_fd, SNAPSHOT_NEW, data_fd, SNAPSHOT_BACKUP) < 0
                   ? errno
                   : 0;
    }
    error = linkat(data_fd, LOG_DISK_CATALOG, fd, LOG_DISK_CATALOG, 0) < 0 &&
                    errno != ENOENT
                ? errno
                : save_snapshot_manifest(disk, fd);
    (void)close(fd);
    if (error == 0) error = remove_snapshot(data_fd, SNAPSHOT_OLD);
    if (error != 0) return error;
    if (renameat(data_fd, SNAPSHOT, data_fd, SNAPSHOT_OLD) < 0 &&
        errno != ENOENT) {
        return errno;
    }
    if (renameat(data_fd, SNAPSHOT_NEW, data_fd, SNAPSHOT) < 0) return errno;
    if (fsync(data_fd) < 0) return errno;
    return remove_snapshot(data_fd, SNAPSHOT_OLD);
}
