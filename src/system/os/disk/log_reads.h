/*
 * log_reads.h - bytes out of the log's files, for values that are not in
 * memory. Any thread.
 */
#ifndef SYSTEM_OS_DISK_LOG_READS_H
#define SYSTEM_OS_DISK_LOG_READS_H

#include "base/base.h"

/* Descriptors that are kept open, until log_reads_allow() says otherwise. Where
 * the process has fewer it goes on with one. */
enum { LOG_READS_FILES_LEAST = 256 };

struct log_reads;
struct log_file;

/* dir_fd: the log's directory; borrowed. */
struct log_reads *log_reads_new(int dir_fd);
void log_reads_free(struct log_reads *reads); /* NULL is fine */
/* Keep up to so many descriptors open. More may be in use for a moment. */
void log_reads_allow(struct log_reads *reads, uint32_t files);
/* Places from LOG_READS_OTHER on are offsets in this file; borrowed, before
 * anybody reads. */
#define LOG_READS_OTHER (UINT64_C(1) << 63)
void log_reads_from_other(struct log_reads *reads, int fd);
/* Where in its file a place is. */
static inline uint64_t
log_reads_offset(uint64_t place)
{
    return place >= LOG_READS_OTHER ? place - LOG_READS_OTHER
                                    : place & UINT32_MAX;
}
/* The segment that `place` is in, and its descriptor, until it is given back;
 * NULL and -1: there is none. */
struct log_file *log_reads_take(struct log_reads *reads, uint64_t place,
                                int *fd);
void log_reads_give(struct log_reads *reads, struct log_file *file);
/* Up to `size` bytes from `place` on (log/log.h), waiting for the disk; returns
 * how many there were. */
size_t log_reads_now(struct log_reads *reads, uint64_t place, char *out,
                     size_t size);
/* All `size` bytes, if the kernel has them in memory; false: it would have to
 * wait, or there are less. */
bool log_reads_cached(struct log_reads *reads, uint64_t place, char *out,
                      size_t size);
/* The segment has been removed: its file goes when nobody reads there. */
void log_reads_forget(struct log_reads *reads, uint64_t id);

#endif
