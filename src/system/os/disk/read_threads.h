/*
 * read_threads.h - threads that wait for the disk in place of one worker, where
 * io_uring is unavailable. They start on demand. Only that worker calls these.
 */
#ifndef SYSTEM_OS_DISK_READ_THREADS_H
#define SYSTEM_OS_DISK_READ_THREADS_H

#include "node/node.h"
#include "system/os/disk/log_reads.h"

enum { READ_THREADS_QUEUE = 256 }; /* reads that are added and not yet taken */

struct read_threads;

/* `event_fd` is an eventfd, signalled when a read ends. Both are borrowed. */
struct read_threads *read_threads_new(struct log_reads *files, int event_fd);
/* Wait for the reads that have begun, and drop the others. Accepts NULL. */
void read_threads_free(struct read_threads *threads);
/* If no thread can be started, the caller does the read. */
void read_threads_add(struct read_threads *threads, struct value_read *read);
/* Return a finished read and its length, or NULL. */
struct value_read *read_threads_next(struct read_threads *threads, size_t *got);

#endif
