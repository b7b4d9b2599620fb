#include "system/os/disk/small_file.h"

#include "base/err.h"
#include "system/os/disk/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int
fail(char why[SMALL_FILE_WHY], const char *name, const char *step)
{
    int kept = errno;

    (void)snprintf(why, SMALL_FILE_WHY, "%s: %s: %s", name, step,
                   strerror(kept));
    errno = kept;
    return ERR_SYSTEM;
}

int
small_file_save(int dir_fd, const char *name, struct bytes bytes,
                char why[SMALL_FILE_WHY])
{
    char temporary[SMALL_FILE_NAME_MAX + 8];
    int fd, err = ERR_OK;

    ASSERT(strlen(name) <= SMALL_FILE_NAME_MAX);
    (void)snprintf(temporary, sizeof(temporary), "%s.new", name);
    fd = new_file_create(dir_fd, temporary);
    if (fd < 0) return fail(why, name, "create");
    if (!new_file_fill(fd, bytes)) err = fail(why, name, "write");
    (void)close(fd);
    if (err == ERR_OK && !new_file_publish(dir_fd, temporary, name))
        err = fail(why, name, "rename");
    return err;
}

int
small_file_overwrite(int dir_fd, const char *name, struct bytes bytes,
                     char why[SMALL_FILE_WHY])
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CLOEXEC), err = ERR_OK;
    struct stat info;

    if (fd < 0) return fail(why, name, "open");
    if (fstat(fd, &info) < 0 || info.st_size != (off_t)bytes.size) {
        errno = EINVAL;
        err = fail(why, name, "size");
    } else if (!new_file_fill(fd, bytes)) {
        err = fail(why, name, "write");
    }
    (void)close(fd);
    return err;
}

int
small_file_read(int fd, size_t most, struct buf *out)
{
    char piece[4096];

    for (size_t all = 0; all <= most;) {
        ssize_t got = read(fd, piece, sizeof(piece));

        if (got == 0) return ERR_OK;
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return ERR_SYSTEM;
        buf_must_add(out, piece, (size_t)got);
        all += (size_t)got;
    }
    errno = EFBIG;
    return ERR_LIMIT;
}

int
small_file_load(int dir_fd, const char *name, size_t most, struct buf *out,
                char why[SMALL_FILE_WHY])
{
    int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC), err;

    if (fd < 0 && errno == ENOENT) return ERR_UNKNOWN;
    if (fd < 0) return fail(why, name, "open");
    err = small_file_read(fd, most, out);
    if (err == ERR_SYSTEM) (void)fail(why, name, "read");
    if (err == ERR_LIMIT)
        (void)snprintf(why, SMALL_FILE_WHY, "%s is too long", name);
    (void)close(fd);
    return err;
}

bool
small_file_peek(const char *path, char *out, size_t room)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd >= 0 ? read(fd, out, room - 1) : -1;

    if (fd >= 0) (void)close(fd);
    out[size > 0 ? size : 0] = '\0';
    return size >= 0;
}
