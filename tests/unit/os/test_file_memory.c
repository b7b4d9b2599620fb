#include "system/os/disk/file_memory.h"

#include "base/bytes.h"
#include "support/case.h"
#include "support/mappings.h"

#include <fcntl.h>
#include <unistd.h>

enum { PART = 128 * 1024 };

CASE(file_memory, it_grows_in_one_piece_up_to_its_end)
{
    int fd = open("/tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct file_memory *memory;
    uint64_t offset;
    char *first;
    size_t i;

    cr_assert(fd >= 0);
    memory = file_memory_new(fd, 3 * PART);
    cr_assert(memory != NULL);
    first = file_memory_first(memory);
    for (i = 0; i < 3; i++) {
        cr_assert(file_memory_grow(memory, PART));
        cr_expect(first[i * PART] == 0 && first[(i + 1) * PART - 1] == 0);
        memset(first + i * PART, (char)(i + 1), PART);
    }
    cr_expect(file_memory_grow(memory, PART) == false);
    cr_expect(first[0] == 1 && first[PART] == 2 && first[3 * PART - 1] == 3);
    cr_expect(file_memory_is_out(memory, first + PART + 10, 4, &offset) ==
              false);
    cr_expect(eq(u64, offset, PART + 10));
    file_memory_free(memory);
    (void)close(fd);
}

CASE(file_memory, its_parts_share_one_mapping)
{
    enum { PARTS = 64 };
    int fd = open("/tmp", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct file_memory *memory = file_memory_new(fd, (uint64_t)PARTS * PART);
    uint32_t before = mappings_count();

    cr_assert(memory != NULL);
    for (size_t i = 0; i < PARTS; i++) {
        cr_assert(file_memory_grow(memory, PART));
        file_memory_first(memory)[i * PART] = 1;
    }
    cr_expect(lt(u32, mappings_count(), before + PARTS / 2));
    file_memory_free(memory);
    (void)close(fd);
}

CASE(file_memory, where_no_file_can_be_is_none)
{
    int fd = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    cr_expect(file_memory_new(fd, PART) == NULL);
    (void)close(fd);
}
