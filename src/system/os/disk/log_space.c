#include "system/os/disk/log_space.h"

#include "system/os/disk/snapshot_dir.h"
#include "system/os/process/clock.h"

#include <dirent.h>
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

/* The snapshot may be from an earlier run, and an operator may remove it. */
static struct snapshot_space
measure_snapshot(int dir_fd, int data_fd)
{
    int fd = openat(data_fd, SNAPSHOT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    struct snapshot_space space = {0};
    const struct dirent *entry;

    if (dir == NULL) {
        if (fd >= 0) (void)close(fd);
        return space;
    }
    while ((entry = readdir(dir)) != NULL) {
        struct stat file, logged;

        if (fstatat(fd, entry->d_name, &file, 0) < 0 || !S_ISREG(file.st_mode))
            continue;
        if (file.st_nlink == 1) {
            space.own += (uint64_t)file.st_size;
        } else if (fstatat(dir_fd, entry->d_name, &logged, 0) == 0 &&
                   logged.st_ino == file.st_ino) {
            space.shared += (uint64_t)file.st_size;
        }
    }
    (void)closedir(dir);
    return space;
}

void
log_space_measure(struct log *log, int dir_fd, int data_fd, int64_t *due_ms)
{
    if (clock_mono_ms() < *due_ms) return;
    *due_ms = clock_mono_ms() + LOG_SPACE_MS;
    log_note_snapshot(log, measure_snapshot(dir_fd, data_fd));
    log_note_free(log, log_space_free(dir_fd));
}
