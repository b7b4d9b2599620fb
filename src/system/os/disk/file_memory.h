/*
 * file_memory.h - memory that the kernel may write to disk and take away: for
 * what is looked at too seldom to be in the way of the rest.
 *
 * It is a file without a name, which ends with the process. Looking at what the
 * kernel has taken away waits for the disk.
 */
#ifndef SYSTEM_OS_DISK_FILE_MEMORY_H
#define SYSTEM_OS_DISK_FILE_MEMORY_H

#include "base/base.h"

struct file_memory;

/* Addresses for `most_bytes`, none of which can be used yet. dir_fd: where the
 * file is. NULL: errno says why. */
struct file_memory *file_memory_new(int dir_fd, uint64_t most_bytes);
void file_memory_free(struct file_memory *memory); /* NULL is fine */

char *file_memory_first(const struct file_memory *memory);
/* The next `bytes` (whole pages) can be used; they are zeros, and their room on
 * the disk is taken. False: there is none. One thread at a time. */
bool file_memory_grow(struct file_memory *memory, size_t bytes);

/* True if the kernel has taken some of these bytes away (a page's worth at
 * most), which lie at *offset in the file. Any thread. */
bool file_memory_is_out(const struct file_memory *memory, const void *at,
                        size_t size, uint64_t *offset);
int file_memory_descriptor(const struct file_memory *memory);

#endif
