#include "system/os/disk/rdb_file.h"

#include <errno.h>
#include <unistd.h>

struct bytes
rdb_file_next(void *self)
{
    struct rdb_file *file = self;
    ssize_t size;

    do {
        size = read(file->fd, file->chunk, sizeof(file->chunk));
    } while (size < 0 && errno == EINTR);
    if (size < 0) {
        file->error = errno;
        size = 0;
    }
    file->offset += (uint64_t)size;
    return bytes_of(file->chunk, (size_t)size);
}
