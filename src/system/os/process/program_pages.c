#include "system/os/process/program_pages.h"

#include <fcntl.h>
#include <link.h>
#include <unistd.h>

/* Bits of an entry in /proc/self/pagemap. */
#define PRESENT_FILE_PAGE (UINT64_C(1) << 63 | UINT64_C(1) << 61)

struct census {
    int fd;
    uint64_t page_bytes, pages;
};

static void
count_pages(struct census *census, uint64_t page, uint64_t end)
{
    uint64_t entries[512];

    while (page < end) {
        size_t count = min_u64(end - page, ARRAY_LEN(entries));

        if (pread(census->fd, entries, count * sizeof(*entries),
                  (off_t)(page * sizeof(*entries))) !=
            (ssize_t)(count * sizeof(*entries)))
            return;
        for (size_t i = 0; i < count; i++)
            census->pages +=
                (entries[i] & PRESENT_FILE_PAGE) == PRESENT_FILE_PAGE;
        page += count;
    }
}

static int
count_object(struct dl_phdr_info *object, size_t size, void *context)
{
    struct census *census = context;

    (void)size;
    for (uint32_t i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        uint64_t start = object->dlpi_addr + segment->p_vaddr;

        if (segment->p_type != PT_LOAD || segment->p_filesz == 0) continue;
        count_pages(census, start / census->page_bytes,
                    (start + segment->p_filesz - 1) / census->page_bytes + 1);
    }
    return 0;
}

uint64_t
program_pages_bytes(void)
{
    struct census census = {open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC),
                            (uint64_t)sysconf(_SC_PAGESIZE), 0};

    if (census.fd < 0) return 0;
    (void)dl_iterate_phdr(count_object, &census);
    (void)close(census.fd);
    return census.pages * census.page_bytes;
}
