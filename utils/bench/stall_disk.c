/*
 * For LD_PRELOAD: syncs hang while the working directory has a file "stall".
 */
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static void
stall(void)
{
    while (access("stall", F_OK) == 0)
        (void)usleep(20 * 1000);
}

int
fsync(int fd)
{
    stall();
    return (int)syscall(SYS_fsync, fd);
}

int
msync(void *address, size_t size, int flags)
{
    stall();
    return (int)syscall(SYS_msync, address, size, flags);
}
