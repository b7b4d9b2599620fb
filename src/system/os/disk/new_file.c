/*
 * The system calls behind an atomic, durable replacement of a file.
 */
#include "system/os/disk/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int
new_file_create(int dir_fd, const char *temporary)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    int fd = openat(dir_fd, temporary, flags, 0600);

    /* The directory's owner could have left a link there for root to follow. */
    if (fd < 0 && errno == EEXIST && unlinkat(dir_fd, temporary, 0) == 0)
        fd = openat(dir_fd, temporary, flags, 0600);
    return fd;
}

int
new_file_create_beside(const char *path, char temporary[PATH_MAX])
{
    if (snprintf(temporary, PATH_MAX, "%s.tmp.XXXXXX", path) < PATH_MAX)
        return mkostemp(temporary, O_CLOEXEC);
    errno = ENAMETOOLONG;
    return -1;
}

bool
new_file_fill(int fd, struct bytes bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        ssize_t size = write(fd, bytes.data + at, bytes.size - at);

        if (size < 0 && errno != EINTR) return false;
        if (size > 0) at += (size_t)size;
    }
    return fsync(fd) == 0;
}

bool
new_file_publish(int dir_fd, const char *temporary, const char *name)
{
    if (renameat(dir_fd, temporary, dir_fd, name) != 0) return false;
    return dir_fd == AT_FDCWD ? new_file_sync_parent(name) : fsync(dir_fd) == 0;
}

bool
new_file_sync_parent(const char *path)
{
    char copy[PATH_MAX];
    bool is_synced;
    int fd;

    (void)snprintf(copy, sizeof(copy), "%s", path);
    fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno == EACCES; /* writable, but not readable */
    /* Some file systems cannot sync a directory. */
    is_synced = fsync(fd) == 0 || errno == EINVAL;
    (void)close(fd);
    return is_synced;
}
