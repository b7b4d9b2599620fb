#include "system/os/disk/log_btrfs.h"

#include "base/memory.h"
#include "system/os/disk/log_space.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { FEW_SEGMENTS = 32, MARGIN_SEGMENTS = 2 };

struct log_btrfs {
    pthread_mutex_t mutex;
    int dir_fd; /* -1: it is on another file system */
    int fd;     /* of the reserve; -1: released */
    bool is_short;
};

struct log_btrfs *
log_btrfs_new(int dir_fd)
{
    struct log_btrfs *btrfs = mem_must(sizeof(*btrfs));
    struct statfs system;
    bool is_btrfs = fstatfs(dir_fd, &system) == 0 &&
                    (uint32_t)system.f_type == BTRFS_SUPER_MAGIC;

    *btrfs = (struct log_btrfs){PTHREAD_MUTEX_INITIALIZER,
                                is_btrfs ? dir_fd : -1, -1, false};
    return btrfs;
}

static void
close_file(struct log_btrfs *btrfs)
{
    if (btrfs->fd >= 0) (void)close(btrfs->fd);
    btrfs->fd = -1;
}

void
log_btrfs_free(struct log_btrfs *btrfs)
{
    close_file(btrfs);
    mem_free(btrfs);
}

static int
allocate(int fd, uint64_t bytes)
{
    int error;

    do {
        error = posix_fallocate(fd, 0, (off_t)bytes);
    } while (error == EINTR);
    return error;
}

static int
open_file(struct log_btrfs *btrfs, uint64_t bytes)
{
    if (btrfs->fd >= 0) return 0;
    btrfs->fd =
        openat(btrfs->dir_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    return btrfs->fd >= 0 ? allocate(btrfs->fd, bytes) : errno;
}

int
log_btrfs_allocate(struct log_btrfs *btrfs, int fd, uint64_t bytes,
                   uint64_t reserve_bytes)
{
    int error;

    if (btrfs->dir_fd < 0) return allocate(fd, bytes);
    (void)pthread_mutex_lock(&btrfs->mutex);
    error = open_file(btrfs, reserve_bytes);
    if (error == 0) error = allocate(fd, bytes);
    if (error != 0) {
        /* A failed allocation keeps the blocks that it got. */
        if (ftruncate(fd, 0) < 0) errno = 0;
        close_file(btrfs);
    }
    (void)pthread_mutex_unlock(&btrfs->mutex);
    return error;
}

void
log_btrfs_release(struct log_btrfs *btrfs)
{
    (void)pthread_mutex_lock(&btrfs->mutex);
    close_file(btrfs);
    (void)pthread_mutex_unlock(&btrfs->mutex);
}

/* Unlike syncfs(2), this writes no other program's dirty pages. */
void
log_btrfs_commit(struct log_btrfs *btrfs, uint64_t segment_bytes)
{
    int fd = btrfs->dir_fd;
    uint64_t transaction;

    if (fd < 0) return;
    btrfs->is_short = log_space_free(fd) < FEW_SEGMENTS * segment_bytes;
    if (ioctl(fd, BTRFS_IOC_START_SYNC, &transaction) == 0 && btrfs->is_short)
        (void)ioctl(fd, BTRFS_IOC_WAIT_SYNC, &transaction);
}

bool
log_btrfs_is_short(const struct log_btrfs *btrfs)
{
    return btrfs->is_short;
}

uint64_t
log_btrfs_margin(const struct log_btrfs *btrfs, uint64_t segment_bytes)
{
    return btrfs->dir_fd >= 0 ? MARGIN_SEGMENTS * segment_bytes : 0;
}
