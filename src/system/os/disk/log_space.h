/*
 * log_space.h - measure the free space of the commit log's file system.
 */
#ifndef SYSTEM_OS_DISK_LOG_SPACE_H
#define SYSTEM_OS_DISK_LOG_SPACE_H

#include "storage/log/room.h"

#include <dirent.h>

enum {
    LOG_SPACE_MS = 500, /* between measurements */
    /* Of a snapshot, in each of them. The log's syncs wait meanwhile. */
    LOG_SPACE_FILES = 512,
};

/* Start with zeros. */
struct log_space {
    int64_t due_ms;
    uint64_t margin_bytes; /* of the free space, which the log is not told of */
    DIR *snapshot;         /* NULL unless it is partly measured */
    struct snapshot_space sum; /* so far */
};

void log_space_deinit(struct log_space *space);
uint64_t log_space_free(int fd); /* UINT64_MAX: unknown */
/* Return the free space of the file system if it were empty; 0: unknown. */
uint64_t log_space_total(int fd);
/* Tell the log its space, if that is due. */
void log_space_measure(struct log_space *space, struct log *log, int dir_fd,
                       int data_fd);

#endif
