#include "os/disk/log_space.h"

#include "os/process/clock.h"

#include <sys/statvfs.h>

uint64_t
log_space_free(int fd)
{
    struct statvfs disk;

    /* Some file systems, such as ramfs, report no size. */
    if (fstatvfs(fd, &disk) != 0 || disk.f_blocks == 0) return UINT64_MAX;
    return (uint64_t)disk.f_bavail * disk.f_frsize;
}

void
log_space_measure(struct log *log, int dir_fd, int64_t *due_ms)
{
    if (clock_mono_ms() < *due_ms) return;
    *due_ms = clock_mono_ms() + LOG_SPACE_MS;
    log_note_free(log, log_space_free(dir_fd));
}
