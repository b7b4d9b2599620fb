/*
 * log_space.h - measure the free space of the commit log's file system.
 */
#ifndef SYSTEM_OS_DISK_LOG_SPACE_H
#define SYSTEM_OS_DISK_LOG_SPACE_H

#include "storage/log/room.h"

enum { LOG_SPACE_MS = 2000 }; /* between measurements */

uint64_t log_space_free(int fd); /* UINT64_MAX: unknown */
/* Tell the log its space if *due_ms has passed, and advance that time. */
void log_space_measure(struct log *log, int dir_fd, int data_fd,
                       int64_t *due_ms);

#endif
