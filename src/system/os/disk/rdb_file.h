/*
 * rdb_file.h - read a file in chunks, as a source for rdb/input.h.
 */
#ifndef SYSTEM_OS_DISK_RDB_FILE_H
#define SYSTEM_OS_DISK_RDB_FILE_H

#include "base/bytes.h"

enum { RDB_FILE_CHUNK_BYTES = 64 * 1024 };

struct rdb_file {
    int fd;          /* borrowed */
    int error;       /* errno of a failed read, which also ends the data */
    uint64_t offset; /* bytes read so far */
    char chunk[RDB_FILE_CHUNK_BYTES];
};

/* An rdb_source. */
struct bytes rdb_file_next(void *file);

#endif
