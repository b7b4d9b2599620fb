/*
 * import_file.h - read an RDB file or a pipe, for import and restore.
 */
#ifndef CTL_MIGRATE_IMPORT_FILE_H
#define CTL_MIGRATE_IMPORT_FILE_H

#include "ctl/migrate/import.h"
#include "system/os/disk/rdb_file.h"

struct import_file {
    struct import *import;
    const char *path;
    const char *activity; /* for the progress line */
    bool is_checking;
    uint64_t size; /* 0: not a regular file */
    struct rdb_file data;
    char start[8]; /* its first bytes */
};

/* Warn if the file is only the base of an append-only log. The later writes are
 * in files beside it, named NAME.N.incr.aof. */
void import_file_check_aof_base(struct import *import, const char *path);

/* These return false after setting the failure. */

/* "-" is standard input. The caller closes data.fd unless it is negative. */
bool import_file_open(struct import_file *file, const char *path);
/* Write the file's keys to the ring. */
bool import_file_load(struct import_file *file);

#endif
