/*
 * value_reads.h - a worker's reads of single values from the log's files, in
 * its own loop: all that a turn asks for is one system call, and what the
 * kernel has in memory is there at once.
 */
#ifndef SYSTEM_OS_LOOP_VALUE_READS_H
#define SYSTEM_OS_LOOP_VALUE_READS_H

#include "node/node.h"
#include "system/os/disk/log_reads.h"

struct value_reads;

/* Without io_uring, threads do the reads. NULL: no descriptor is left. */
struct value_reads *value_reads_new(bool may_use_uring);
/* Waits for those under way. */
void value_reads_free(struct value_reads *reads); /* NULL is fine */
/* Readable when a read has ended. */
int value_reads_descriptor(const struct value_reads *reads);
/* Takes note of one; value_reads_submit begins all. */
void value_reads_add(struct value_reads *reads, struct value_read *read);
void value_reads_submit(struct value_reads *reads, struct log_reads *files);
/* Some wait that could be submitted now. */
bool value_reads_may_submit(const struct value_reads *reads);
/* One that has ended, and how many bytes it has got; NULL: none. */
struct value_read *value_reads_next(struct value_reads *reads, size_t *got);

#endif
