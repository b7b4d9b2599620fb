#include "system/os/disk/log_origin.h"

#include "system/os/disk/log_disk_state.h"
#include "system/os/disk/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { IDENTITY_BYTES = 24, FILE_BYTES = IDENTITY_BYTES + 8 };

static uint64_t
nanoseconds(struct statx_timestamp time)
{
    return (uint64_t)time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

static bool
identify(int fd, char out[IDENTITY_BYTES])
{
    struct statx status;

    if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME | STATX_MTIME,
              &status) < 0)
        return false;
    bytes_put_little(out, status.stx_ino, 8);
    bytes_put_little(
        out + 8,
        status.stx_mask & STATX_BTIME ? nanoseconds(status.stx_btime) : 0, 8);
    bytes_put_little(out + 16, nanoseconds(status.stx_mtime), 8);
    return true;
}

/* A birth time of 0 is unknown: not every kernel or driver reports one. */
static bool
is_same_file(const char a[IDENTITY_BYTES], const char b[IDENTITY_BYTES])
{
    uint64_t a_birth = bytes_little(a + 8, 8), b_birth = bytes_little(b + 8, 8);

    return memcmp(a, b, 8) == 0 && memcmp(a + 16, b + 16, 8) == 0 &&
           (a_birth == b_birth || a_birth == 0 || b_birth == 0);
}

/* A copy from the same run can be put back without a new file of origin: rsync
 * skips that, and cp overwrites it. But a write sets both of a segment's times,
 * and a tool that then renames it or restores its time sets only one. So do
 * chown, chmod and link, which Kula must never apply to an open segment. */
static bool
was_replaced(const struct log_disk *disk, uint64_t id)
{
    char name[LOG_DISK_NAME_ROOM];
    struct statx status;

    log_disk_name(id, name);
    return statx(disk->dir_fd, name, 0, STATX_CTIME | STATX_MTIME, &status) ==
               0 &&
           nanoseconds(status.stx_ctime) != nanoseconds(status.stx_mtime);
}

uint64_t
log_origin_check(const struct log_disk *disk, uint64_t open_id)
{
    int fd = openat(disk->dir_fd, LOG_ORIGIN_FILE, O_RDONLY | O_CLOEXEC);
    char saved[FILE_BYTES], found[IDENTITY_BYTES];
    bool is_own;

    if (fd < 0) return errno == ENOENT ? 0 : UINT64_MAX;
    is_own = read(fd, saved, sizeof(saved)) == FILE_BYTES &&
             identify(fd, found) && is_same_file(saved, found);
    (void)close(fd);
    if (!is_own || (open_id != 0 && was_replaced(disk, open_id)))
        return UINT64_MAX;
    return bytes_little(saved + IDENTITY_BYTES, 8);
}

/* The file gets a time that no later write to it can give it. */
static bool
fill(int fd, uint64_t copied_below)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
    char bytes[FILE_BYTES];
    struct stat status;

    if (fstat(fd, &status) < 0) return false;
    times[1] = status.st_mtim;
    times[1].tv_sec -= 2;
    bytes_put_little(bytes + IDENTITY_BYTES, copied_below, 8);
    return futimens(fd, times) == 0 && identify(fd, bytes) &&
           write(fd, bytes, sizeof(bytes)) == FILE_BYTES &&
           futimens(fd, times) == 0 && fsync(fd) == 0;
}

void
log_origin_renew(const struct log_disk *disk, uint64_t copied_below)
{
    static const char temporary[] = LOG_ORIGIN_FILE ".new";
    int fd = new_file_create(disk->dir_fd, temporary), old_fd;
    bool is_filled;

    if (fd < 0) return;
    is_filled = fill(fd, copied_below);
    (void)close(fd);
    old_fd = openat(disk->dir_fd, LOG_ORIGIN_FILE,
                    O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (!is_filled) {
        (void)unlinkat(disk->dir_fd, temporary, 0);
    } else if (new_file_publish(disk->dir_fd, temporary, LOG_ORIGIN_FILE) &&
               old_fd >= 0) {
        /* A copy made of hard links still has the old file. */
        (void)!ftruncate(old_fd, 0);
    }
    if (old_fd >= 0) (void)close(old_fd);
}
