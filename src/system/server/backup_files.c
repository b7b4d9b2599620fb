#include "system/server/backup_files.h"

#include "base/err.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/server/backup_child.h"
#include "system/server/log_setup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    REMOVED_BYTES = 96 * 1024 * 1024, /* in one tick */
    LINK_AS_BYTES = REMOVED_BYTES / 256,
};

static void
divert(void *self, bool is_on)
{
    struct log_setup *setup = self;

    lock_take(&setup->lock);
    if (setup->disk != NULL) log_disk_divert(setup->disk, is_on);
    if (setup->temporary != NULL) log_disk_divert(setup->temporary, is_on);
    lock_drop(&setup->lock);
}

/* A worker calls this. A segment that compaction has dropped meanwhile loses
 * its last link here, and freeing its blocks takes milliseconds. After a long
 * backup, that can be the whole log. */
static bool
remove_part(void *self)
{
    const struct log_setup *setup = self;
    int fd = openat(setup->dir_fd, SNAPSHOT_BACKUP,
                    O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *entry;
    uint64_t work = 0;

    while (dir != NULL && work < REMOVED_BYTES &&
           (entry = readdir(dir)) != NULL) {
        struct stat file;

        if (fnmatch("kula.*.log", entry->d_name, 0) == 0 &&
            fstatat(fd, entry->d_name, &file, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(fd, entry->d_name, 0) == 0)
            work += LINK_AS_BYTES +
                    (file.st_nlink == 1 ? (uint64_t)file.st_size : 0);
    }
    if (dir != NULL) {
        (void)closedir(dir);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    if (work >= REMOVED_BYTES) return false;
    log_disk_remove_snapshot(setup->dir_fd, SNAPSHOT_BACKUP);
    return true;
}

static int
list(void *self, struct buf *out)
{
    const struct log_setup *setup = self;
    int fd = openat(setup->dir_fd, SNAPSHOT_BACKUP,
                    O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct log_disk_file *files;
    uint32_t count;
    int error;

    if (fd < 0) return errno;
    error = log_disk_list_at(fd, &files, &count) == ERR_OK ? 0 : errno;
    for (uint32_t i = 0; i < count; i++) {
        wire_put_u64(out, files[i].id);
        wire_put_u64(out, files[i].bytes);
    }
    mem_free(files);
    (void)close(fd);
    return error;
}

/* A worker calls this, so the disk is asked for the next parts in advance. */
static int
read_part(void *self, uint64_t id, uint64_t offset, struct buf *out)
{
    const struct log_setup *setup = self;
    char name[LOG_DISK_NAME_ROOM], path[sizeof(SNAPSHOT_BACKUP) + sizeof(name)];
    ssize_t size;
    int fd, error;

    log_disk_name(id, name);
    (void)snprintf(path, sizeof(path), SNAPSHOT_BACKUP "/%s", name);
    fd = openat(setup->dir_fd, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno;
    size = pread(fd, out->data, out->room, (off_t)offset);
    error = size < 0 ? errno : 0;
    if (size > 0) {
        out->used = (size_t)size;
        (void)posix_fadvise(fd, (off_t)offset + size, 8 * size,
                            POSIX_FADV_WILLNEED);
    }
    (void)close(fd);
    return error;
}

const struct backup_files backup_files = {
    .divert = divert,
    .remove = remove_part,
    .list = list,
    .read = read_part,
    .describe = strerror,
    .start_child = backup_child_start,
    .read_child = backup_child_read,
    .write_child = backup_child_write,
    .stop_child = backup_child_stop,
};
