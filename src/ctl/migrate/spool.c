/*
 * The file is a circular buffer. Each side does its I/O without the mutex, in a
 * range that the other side does not use.
 */
#include "ctl/migrate/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { CAPACITY_MIN = 1024 * 1024, KEPT_BYTES = 16 * 1024 * 1024 };

const char *
spool_directory(void)
{
    const char *directory = getenv("TMPDIR");

    return directory != NULL && directory[0] != '\0' ? directory : "/var/tmp";
}

int
spool_create_file(uint64_t *capacity, struct failure *failure)
{
    const char *directory = spool_directory();
    struct statvfs disk = {0};
    char path[PATH_MAX];
    int fd;

    (void)snprintf(path, sizeof(path), "%s/kula-ctl.XXXXXX", directory);
    fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) {
        (void)failure_set(
            failure, CTL_NO_FILE,
            "cannot create a temporary file in %s: %s; set TMPDIR", directory,
            strerror(errno));
        return -1;
    }
    (void)unlink(path);
    (void)fstatvfs(fd, &disk);
    *capacity =
        max_u64((uint64_t)disk.f_bavail * disk.f_frsize / 2, CAPACITY_MIN);
    return fd;
}

bool
spool_init(struct spool *spool, struct failure *failure)
{
    *spool = (struct spool){.mutex = PTHREAD_MUTEX_INITIALIZER,
                            .changed = PTHREAD_COND_INITIALIZER};
    spool->fd = spool_create_file(&spool->capacity, failure);
    return spool->fd >= 0;
}

void
spool_deinit(struct spool *spool)
{
    if (spool->fd >= 0) (void)close(spool->fd);
    spool->fd = -1;
}

static void
wait_for_change(struct spool *spool, int64_t wait_ms)
{
    struct timespec until;

    (void)clock_gettime(CLOCK_REALTIME, &until);
    wait_ms += until.tv_nsec / 1000000;
    until.tv_sec += wait_ms / 1000;
    until.tv_nsec = wait_ms % 1000 * 1000000;
    (void)pthread_cond_timedwait(&spool->changed, &spool->mutex, &until);
}

/* Record the result of a read or write, which `position` counts. */
static void
advance(struct spool *spool, uint64_t *position, ssize_t size)
{
    int error = size < 0 ? errno : EIO;

    (void)pthread_mutex_lock(&spool->mutex);
    if (size > 0) {
        *position += (uint64_t)size;
    } else {
        spool->error = error;
        spool->is_closed = true;
    }
    (void)pthread_cond_broadcast(&spool->changed);
    (void)pthread_mutex_unlock(&spool->mutex);
}

size_t
spool_space(struct spool *spool, int64_t wait_ms)
{
    uint64_t space;

    (void)pthread_mutex_lock(&spool->mutex);
    if (spool->written - spool->read == spool->capacity)
        wait_for_change(spool, wait_ms);
    if (spool->written == spool->read) {
        if (spool->written > KEPT_BYTES) (void)!ftruncate(spool->fd, 0);
        spool->written = spool->read = 0;
    }
    space = spool->capacity - max_u64(spool->written - spool->read,
                                      spool->written % spool->capacity);
    (void)pthread_mutex_unlock(&spool->mutex);
    return space;
}

void
spool_write(struct spool *spool, struct bytes data)
{
    while (data.size > 0) {
        ssize_t size = pwrite(spool->fd, data.data, data.size,
                              (off_t)(spool->written % spool->capacity));

        advance(spool, &spool->written, size);
        if (size <= 0) return;
        data = bytes_of(data.data + size, data.size - (size_t)size);
    }
}

int64_t
spool_read(struct spool *spool, char *out, size_t size, int64_t wait_ms)
{
    uint64_t at;
    bool is_closed;
    ssize_t got;

    (void)pthread_mutex_lock(&spool->mutex);
    if (spool->read == spool->written && !spool->is_closed)
        wait_for_change(spool, wait_ms);
    at = spool->read % spool->capacity;
    size = min_u64(size,
                   min_u64(spool->written - spool->read, spool->capacity - at));
    is_closed = spool->is_closed;
    (void)pthread_mutex_unlock(&spool->mutex);
    if (size == 0) return is_closed ? -1 : 0;
    got = pread(spool->fd, out, size, (off_t)at);
    advance(spool, &spool->read, got);
    return got > 0 ? got : -1;
}

void
spool_close(struct spool *spool)
{
    (void)pthread_mutex_lock(&spool->mutex);
    spool->is_closed = true;
    (void)pthread_cond_broadcast(&spool->changed);
    (void)pthread_mutex_unlock(&spool->mutex);
}

bool
spool_is_closed(struct spool *spool)
{
    bool is_closed;

    (void)pthread_mutex_lock(&spool->mutex);
    is_closed = spool->is_closed;
    (void)pthread_mutex_unlock(&spool->mutex);
    return is_closed;
}
