#include "ctl/setup/folder.h"

#include "base/err.h"
#include "ctl/setup/ring_copy.h"
#include "system/os/disk/new_file.h"
#include "system/os/disk/small_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 16 * 1024 * 1024 };

static int
fail(const struct folder *folder, const char *action, const char *name)
{
    return ctl_fail(folder->ctl, CTL_NO_FILE, "cannot %s %s/%s: %s", action,
                    folder->path, name, strerror(errno));
}

static const char *
staged_name(const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s" FOLDER_STAGED, name);
    return out;
}

int
folder_open(struct folder *folder, const struct ctl *ctl, const char *path)
{
    *folder = (struct folder){.ctl = ctl, .path = path};
    folder->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder->fd < 0)
        return ctl_fail(ctl, CTL_NO_FILE, "cannot open the folder %s: %s", path,
                        strerror(errno));
    /* Not the folder itself, which a node locks if it keeps its data there. */
    folder->lock_fd = openat(folder->fd, RING_FILE, O_RDONLY | O_CLOEXEC);
    if (folder->lock_fd >= 0) (void)flock(folder->lock_fd, LOCK_EX);
    return CTL_OK;
}

void
folder_close(struct folder *folder)
{
    char temporary[PATH_MAX];

    for (size_t at = 0; at < folder->staged.used;) {
        const char *name = folder->staged.data + at;

        (void)unlinkat(folder->fd, staged_name(name, temporary), 0);
        at += strlen(name) + 1;
    }
    buf_deinit(&folder->staged);
    if (folder->fd < 0) return;
    if (folder->lock_fd >= 0) (void)close(folder->lock_fd);
    (void)close(folder->fd);
    folder->fd = -1;
}

bool
folder_has(const struct folder *folder, const char *name)
{
    return faccessat(folder->fd, name, F_OK, 0) == 0;
}

bool
folder_read(const struct folder *folder, const char *name, struct buf *out)
{
    char why[SMALL_FILE_WHY];

    return small_file_load(folder->fd, name, FILE_BYTES_MAX, out, why) ==
           ERR_OK;
}

static bool
fill(int fd, int folder_fd, struct bytes text)
{
    struct stat owner;

    if (fstat(folder_fd, &owner) < 0) return false;
    if (geteuid() == 0 && fchown(fd, owner.st_uid, owner.st_gid) < 0)
        return false;
    return new_file_fill(fd, text);
}

int
folder_stage(struct folder *folder, const char *name, struct bytes text)
{
    char temporary[PATH_MAX];
    int fd, code = CTL_OK;

    fd = new_file_create(folder->fd, staged_name(name, temporary));
    if (fd < 0) return fail(folder, "write", name);
    buf_must_add(&folder->staged, name, strlen(name) + 1);
    if (!fill(fd, folder->fd, text)) code = fail(folder, "write", name);
    (void)close(fd);
    return code;
}

int
folder_stage_with_old(struct folder *folder, const char *name,
                      struct bytes text)
{
    char old_name[PATH_MAX];
    struct buf old = {0};
    int code = CTL_OK;

    (void)snprintf(old_name, sizeof(old_name), "%s" FOLDER_OLD, name);
    if (folder_read(folder, name, &old)) {
        code = folder_stage(folder, old_name, buf_bytes(&old));
    } else if (errno != ENOENT) {
        code = fail(folder, "read", name);
    }
    buf_deinit(&old);
    return code == CTL_OK ? folder_stage(folder, name, text) : code;
}

int
folder_stage_as(struct folder *folder, const char *name, const char *present)
{
    char temporary[PATH_MAX];
    int fd = openat(folder->fd, present, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    struct buf text = {0};
    int code;

    if (fd < 0 && errno == ELOOP) {
        (void)unlinkat(folder->fd, staged_name(name, temporary), 0);
        if (linkat(folder->fd, present, folder->fd, temporary, 0) < 0)
            return fail(folder, "write", name);
        buf_must_add(&folder->staged, name, strlen(name) + 1);
        return CTL_OK;
    }
    if (fd < 0) return fail(folder, "read", present);
    code = small_file_read(fd, FILE_BYTES_MAX, &text) == ERR_OK
               ? folder_stage(folder, name, buf_bytes(&text))
               : fail(folder, "read", present);
    (void)close(fd);
    buf_deinit(&text);
    return code;
}

int
folder_commit(struct folder *folder)
{
    char temporary[PATH_MAX];

    for (size_t at = 0; at < folder->staged.used;) {
        const char *name = folder->staged.data + at;

        /* Each sync keeps the order through a power failure. */
        if (!new_file_publish(folder->fd, staged_name(name, temporary), name))
            return fail(folder, "replace", name);
        at += strlen(name) + 1;
    }
    folder->staged.used = 0;
    return CTL_OK;
}
