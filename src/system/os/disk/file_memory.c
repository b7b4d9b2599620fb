#include "system/os/disk/file_memory.h"

#include "base/memory.h"
#include "system/os/disk/mapped_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>

static const char name[] = "kula.heads";

struct file_memory {
    int fd;
    char *first;
    size_t most_bytes, page_bytes;
    _Atomic size_t bytes;      /* that can be used */
    _Atomic bool is_remapping; /* spin lock for private_bytes */
    size_t private_bytes;      /* changes below this offset stay in memory */
};

/* The file system has no block for a changed page. Map the file privately: the
 * contents stay, and further changes use anonymous memory. A second fault at
 * the same address is a read error, which this cannot repair. */
static bool
remap_privately(void *self, const char *address)
{
    static thread_local const char *retried;
    struct file_memory *memory = self;
    size_t from, to = memory->bytes;
    bool is_mapped = true;

    if ((uintptr_t)address - (uintptr_t)memory->first >= to ||
        address == retried)
        return false;
    retried = address;
    while (atomic_exchange(&memory->is_remapping, true)) {
    }
    from = memory->private_bytes;
    if (from < to) {
        is_mapped =
            mmap(memory->first + from, to - from, PROT_READ | PROT_WRITE,
                 MAP_PRIVATE | MAP_FIXED | MAP_NORESERVE, memory->fd,
                 (off_t)from) != MAP_FAILED;
        (void)madvise(memory->first + from, to - from, MADV_RANDOM);
        memory->private_bytes = to;
    }
    atomic_store(&memory->is_remapping, false);
    return is_mapped;
}

/* Not every file system has files without a name from the start. */
static int
open_nameless(int dir_fd)
{
    int fd = openat(dir_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    if (fd >= 0) return fd;
    fd = openat(dir_fd, name, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0) (void)unlinkat(dir_fd, name, 0);
    return fd;
}

struct file_memory *
file_memory_new(int dir_fd, uint64_t most_bytes)
{
    struct file_memory *memory = mem_must_zero(sizeof(*memory));

    memory->page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    memory->most_bytes = (size_t)most_bytes;
    memory->fd = open_nameless(dir_fd);
    memory->first = mmap(NULL, memory->most_bytes, PROT_NONE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory->first == MAP_FAILED || memory->fd < 0) {
        file_memory_free(memory);
        return NULL;
    }
    mapped_file_init();
    mapped_file_on_fault(remap_privately, memory);
    return memory;
}

void
file_memory_free(struct file_memory *memory)
{
    int kept = errno;

    if (memory == NULL) return;
    mapped_file_on_fault(NULL, NULL);
    if (memory->first != MAP_FAILED)
        (void)munmap(memory->first, memory->most_bytes);
    if (memory->fd >= 0) (void)close(memory->fd);
    mem_free(memory);
    errno = kept;
}

char *
file_memory_first(const struct file_memory *memory)
{
    return memory->first;
}

/* Room on the disk first: a page that has none would have to stay in memory. */
bool
file_memory_grow(struct file_memory *memory, size_t bytes)
{
    const off_t from = (off_t)memory->bytes;
    void *more;

    if (bytes > memory->most_bytes - memory->bytes) return false;
    if (posix_fallocate(memory->fd, from, (off_t)bytes) != 0) return false;
    more = mmap(memory->first + memory->bytes, bytes, PROT_READ | PROT_WRITE,
                MAP_SHARED | MAP_FIXED, memory->fd, from);
    if (more == MAP_FAILED) return false;
    (void)madvise(more, bytes, MADV_RANDOM);
    memory->bytes += bytes;
    return true;
}

bool
file_memory_is_out(const struct file_memory *memory, const void *at,
                   size_t size, uint64_t *offset)
{
    const size_t page = memory->page_bytes;
    size_t from = (size_t)((const char *)at - memory->first), pages;
    unsigned char is_in[2] = {1, 1};

    pages = (from % page + size - 1) / page + 1;
    ASSERT(pages <= ARRAY_LEN(is_in));
    *offset = from;
    if (mincore(memory->first + from - from % page, pages * page, is_in) != 0)
        return false;
    return !(is_in[0] & is_in[1] & 1);
}

int
file_memory_descriptor(const struct file_memory *memory)
{
    return memory->fd;
}
