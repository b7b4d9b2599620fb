#include "system/os/disk/log_space.h"

#include "system/os/disk/snapshot_dir.h"
#include "system/os/process/clock.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

uint64_t
log_space_free(int fd)
{
    struct statvfs disk;

    /* Some file systems, such as ramfs, report no size. */
    if (fstatvfs(fd, &disk) != 0 || disk.f_blocks == 0) return UINT64_MAX;
    return (uint64_t)disk.f_bavail * disk.f_frsize;
}

uint64_t
log_space_total(int fd)
{
    struct statvfs disk;

    if (fstatvfs(fd, &disk) != 0 || disk.f_blocks == 0) return 0;
    /* The blocks that are reserved for root do not count. */
    return (uint64_t)(disk.f_blocks - disk.f_bfree + disk.f_bavail) *
           disk.f_frsize;
}

void
log_space_deinit(struct log_space *space)
{
    if (space->snapshot != NULL) (void)closedir(space->snapshot);
    space->snapshot = NULL;
    space->sum = (struct snapshot_space){0};
}

/* The snapshot may be from an earlier run. A save may replace it, and an
 * operator may remove it. Return false if there is none. */
static bool
follow_snapshot(struct log_space *space, int data_fd)
{
    int fd = openat(data_fd, SNAPSHOT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat now, listed;

    if (fd < 0) return false;
    if (space->snapshot == NULL || fstat(fd, &now) < 0 ||
        fstat(dirfd(space->snapshot), &listed) < 0 ||
        now.st_ino != listed.st_ino) {
        log_space_deinit(space);
        space->snapshot = fdopendir(fd);
        if (space->snapshot != NULL) return true;
    }
    (void)close(fd);
    return space->snapshot != NULL;
}

/* Add some more of its files. Return true after the last. */
static bool
measure_snapshot(struct log_space *space, int dir_fd)
{
    for (uint32_t i = 0; i < LOG_SPACE_FILES; i++) {
        const struct dirent *entry = readdir(space->snapshot);
        struct stat file, logged;

        if (entry == NULL) return true;
        if (fstatat(dirfd(space->snapshot), entry->d_name, &file, 0) < 0 ||
            !S_ISREG(file.st_mode))
            continue;
        if (file.st_nlink == 1) {
            space->sum.own += (uint64_t)file.st_size;
        } else if (fstatat(dir_fd, entry->d_name, &logged, 0) == 0 &&
                   logged.st_ino == file.st_ino) {
            space->sum.shared += (uint64_t)file.st_size;
        }
    }
    return false;
}

void
log_space_measure(struct log_space *space, struct log *log, int dir_fd,
                  int data_fd)
{
    uint64_t free_bytes, total_bytes;

    if (clock_mono_ms() < space->due_ms) return;
    space->due_ms = clock_mono_ms() + LOG_SPACE_MS;
    if (!follow_snapshot(space, data_fd)) log_space_deinit(space);
    if (space->snapshot == NULL || measure_snapshot(space, dir_fd)) {
        log_note_snapshot(log, space->sum);
        log_space_deinit(space);
    }
    free_bytes = log_space_free(dir_fd);
    total_bytes = log_space_total(dir_fd);
    log_note_free(log, free_bytes - min_u64(free_bytes, space->margin_bytes),
                  total_bytes - min_u64(total_bytes, space->margin_bytes));
}
