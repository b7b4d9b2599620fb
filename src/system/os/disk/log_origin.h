/*
 * log_origin.h - tell a log's own files from a copy of them.
 *
 * A copy can be older than the node's last acknowledgement, and its contents
 * cannot show that. So each run writes a new file that describes itself by what
 * no copy keeps. All fields are u64, little endian:
 *
 *   inode | birth time | modification time | copied_below
 *
 * The device is left out, because its number can change at any mount. A
 * snapshot of the whole file system is therefore not recognized.
 */
#ifndef SYSTEM_OS_DISK_LOG_ORIGIN_H
#define SYSTEM_OS_DISK_LOG_ORIGIN_H

#include "system/os/disk/log_disk.h"

#define LOG_ORIGIN_FILE "kula.origin"

/* Return the id below which all segments are copies. UINT64_MAX means that no
 * run has used them since. `open_id` is the segment that the last run did not
 * close, or 0. Call it before any segment is changed. A log without the file is
 * from release 1.0, and counts as no copy. */
uint64_t log_origin_check(const struct log_disk *disk, uint64_t open_id);

/* Call it before a run adds to the log. A failure leaves the earlier file. */
void log_origin_renew(const struct log_disk *disk, uint64_t copied_below);

#endif
