/*
 * For LD_PRELOAD: a machine without io_uring. While the working directory has a
 * file "slow", nothing is in the page cache and each read takes 1 ms longer.
 * The file grows by a byte for each read that a worker waits for.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/epoll.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static thread_local int is_worker;

int
io_uring_queue_init(unsigned depth, void *ring, unsigned flags)
{
    (void)depth;
    (void)ring;
    (void)flags;
    return -EPERM;
}

int
epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
    is_worker = 1;
    return epoll_pwait(fd, events, count, timeout_ms, NULL);
}

ssize_t
preadv2(int fd, const struct iovec *parts, int count, off_t at, int flags)
{
    if (access("slow", F_OK) != 0)
        return syscall(SYS_preadv2, fd, parts, count, at, 0L, flags);
    errno = EAGAIN;
    return -1;
}

ssize_t
pread(int fd, void *out, size_t size, off_t at)
{
    struct statfs system;
    int notes;

    /* No value is at offset 0, or in /proc. */
    if (at == 0 ||
        (fstatfs(fd, &system) == 0 && system.f_type == PROC_SUPER_MAGIC))
        return syscall(SYS_pread64, fd, out, size, at);
    notes = is_worker ? open("slow", O_WRONLY | O_APPEND | O_CLOEXEC) : -1;

    if (notes >= 0) {
        (void)syscall(SYS_write, notes, ".", 1L);
        (void)close(notes);
    }
    if (access("slow", F_OK) == 0) (void)usleep(1000);
    return syscall(SYS_pread64, fd, out, size, at);
}
