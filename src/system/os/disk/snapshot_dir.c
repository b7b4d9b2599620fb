#include "system/os/disk/snapshot_dir.h"

#include "base/err.h"
#include "system/os/disk/log_manifest.h"
#include "system/os/disk/new_file.h"
#include "system/os/disk/small_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool
snapshot_dir_is_reserved(const char *name)
{
    return strcmp(name, SNAPSHOT) == 0 || strcmp(name, SNAPSHOT_NEW) == 0 ||
           strcmp(name, SNAPSHOT_OLD) == 0 ||
           strcmp(name, SNAPSHOT_BACKUP) == 0 ||
           strcmp(name, SNAPSHOT_TEMPORARY) == 0;
}

bool
snapshot_dir_find_autoload(int data_fd)
{
    if (faccessat(data_fd, SNAPSHOT, F_OK, 0) < 0 && errno == ENOENT &&
        faccessat(data_fd, SNAPSHOT_OLD "/" SNAPSHOT_AUTOLOAD, F_OK, 0) == 0 &&
        renameat(data_fd, SNAPSHOT_OLD, data_fd, SNAPSHOT) < 0)
        return true; /* the load fails, and nothing replaces the data */
    return faccessat(data_fd, SNAPSHOT "/" SNAPSHOT_AUTOLOAD, F_OK, 0) == 0 ||
           (errno != ENOENT && errno != ENOTDIR);
}

void
snapshot_dir_note_single(int data_fd, uint64_t wall_ms)
{
    int fd =
        openat(data_fd, SNAPSHOT "/" SNAPSHOT_AUTOLOAD, O_WRONLY | O_CLOEXEC);
    char bytes[sizeof(wall_ms)];

    if (fd < 0) return;
    bytes_put_little(bytes, wall_ms, sizeof(bytes));
    (void)!new_file_fill(fd, bytes_of(bytes, sizeof(bytes)));
    (void)close(fd);
}

uint64_t
snapshot_dir_single_ms(int data_fd)
{
    char why[SMALL_FILE_WHY];
    struct buf file = {0};
    uint64_t wall_ms = 0;

    if (small_file_load(data_fd, SNAPSHOT "/" SNAPSHOT_AUTOLOAD,
                        sizeof(wall_ms), &file, why) == ERR_OK &&
        file.used == sizeof(wall_ms))
        wall_ms = bytes_little(file.data, sizeof(wall_ms));
    buf_deinit(&file);
    return wall_ms;
}

void
snapshot_dir_end_autoload(int data_fd)
{
    (void)unlinkat(data_fd, SNAPSHOT "/" SNAPSHOT_AUTOLOAD, 0);
}

bool
snapshot_dir_has_links(int data_fd, const char *file)
{
    static const char probe[] = "kula.link-test";
    int error = linkat(data_fd, file, data_fd, probe, 0) == 0 ? 0 : errno;

    (void)unlinkat(data_fd, probe, 0);
    return error != EPERM && error != EOPNOTSUPP && error != ENOSYS &&
           error != EMLINK;
}

/* Return 0 or an errno. */
static int
link_all(DIR *from, int to_fd)
{
    const struct dirent *entry;

    while ((errno = 0, entry = readdir(from)) != NULL) {
        const char *name = entry->d_name;

        if (fnmatch("kula.*.log", name, 0) != 0 &&
            strcmp(name, LOG_MANIFEST_FILE) != 0 && strcmp(name, "tier") != 0)
            continue;
        (void)unlinkat(to_fd, name, 0);
        if (linkat(dirfd(from), name, to_fd, name, 0) < 0) break;
    }
    return errno;
}

int
snapshot_dir_link(int data_fd, const char *name)
{
    int to_fd = openat(data_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int from_fd = to_fd >= 0 ? openat(data_fd, SNAPSHOT,
                                      O_RDONLY | O_DIRECTORY | O_CLOEXEC)
                             : -1;
    DIR *from = from_fd >= 0 ? fdopendir(from_fd) : NULL;
    int error = from != NULL ? link_all(from, to_fd) : errno;

    if (from != NULL) {
        (void)closedir(from);
    } else if (from_fd >= 0) {
        (void)close(from_fd);
    }
    if (to_fd >= 0) (void)close(to_fd);
    errno = error;
    return error == 0 ? ERR_OK : ERR_SYSTEM;
}
