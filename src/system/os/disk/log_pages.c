#include "system/os/disk/log_pages.h"

#include "base/err.h"

#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

static uint64_t
page_bytes(void)
{
    return (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Zeros in the place of a page that can't be read: damage, as the log's reader
 * sees it. */
static void
blank(char *page, uint64_t size)
{
    (void)mmap(page, size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED,
               -1, 0);
}

/* How many pages from there on can be read: the kernel copies a byte of each,
 * and where it can't, nobody gets a SIGBUS. Up to PROBES, or `bytes`. */
static uint64_t
readable_pages(char *from, uint64_t bytes)
{
    enum { PROBES = 256 };
    struct iovec pages[PROBES];
    char copies[PROBES];
    struct iovec to = {copies, PROBES};
    uint64_t count = 0, at;
    ssize_t got;

    for (at = 0; at < bytes && count < PROBES; at += page_bytes())
        pages[count++] = (struct iovec){from + at, 1};
    got = process_vm_readv(getpid(), &to, 1, pages, count, 0);
    if (got >= 0) return (uint64_t)got;
    return errno == EFAULT ? 0 : count; /* else it must not be asked */
}

int
log_pages_read(struct bytes part)
{
    uint64_t into = (uintptr_t)part.data % page_bytes(), at = 0;
    bool is_whole = true;
    char *from;

    if (part.size == 0) return ERR_OK;
    from = (char *)(uintptr_t)part.data - into;
    part.size += into;
    if (madvise(from, part.size, MADV_POPULATE_READ) == 0) return ERR_OK;
    while (at < part.size) {
        uint64_t good = readable_pages(from + at, part.size - at);

        at += good * page_bytes();
        if (good > 0) continue;
        blank(from + at, page_bytes());
        is_whole = false;
        at += page_bytes();
    }
    return is_whole ? ERR_OK : ERR_SYSTEM;
}

void
log_pages_release(struct bytes part)
{
    uint64_t into = (uintptr_t)part.data % page_bytes();

    (void)madvise((char *)(uintptr_t)part.data - into, part.size + into,
                  MADV_DONTNEED);
}
