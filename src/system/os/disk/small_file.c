#include "system/os/disk/small_file.h"

#include "base/err.h"
#include "system/os/disk/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SECTOR = 512 };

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

    ASSERT(bytes.size <= SECTOR);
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
small_file_load(int dir_fd, const char *name, size_t most, struct buf *out,
                char why[SMALL_FILE_WHY])
{
    int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);
    size_t all = 0;
    char piece[4096];
    int err = ERR_OK;

    if (fd < 0 && errno == ENOENT) return ERR_UNKNOWN;
    if (fd < 0) return fail(why, name, "open");
    for (;;) {
        ssize_t got = read(fd, piece, sizeof(piece));

        if (got < 0 && errno == EINTR) continue;
        if (got < 0) err = fail(why, name, "read");
        if (got <= 0) break;
        all += (size_t)got;
        if (all > most) {
            (void)snprintf(why, SMALL_FILE_WHY, "%s is too long", name);
            err = ERR_LIMIT;
            break;
        }
        buf_must_add(out, piece, (size_t)got);
    }
    (void)close(fd);
    return err;
}
