/*
 * log_btrfs.h - keep the commit log from taking the last blocks of a btrfs.
 *
 * There, a write needs free space even if its blocks are preallocated. A log
 * whose segments took all of it could not be compacted, and would stay full.
 *
 *  - statvfs(3) shows allocations and deletions only after the file system's
 *    next commit, up to 30 s later. So the log asks for one.
 *  - It also omits quotas. So a segment is allocated only beside a nameless
 *    reserve file, which goes when an allocation or an append finds no space.
 *  - Data that runs short takes the space of the metadata, and then even a
 *    deletion fails. So the log leaves a margin.
 */
#ifndef SYSTEM_OS_DISK_LOG_BTRFS_H
#define SYSTEM_OS_DISK_LOG_BTRFS_H

#include "base/base.h"

struct log_btrfs;

/* Borrows the directory. Other file systems need none of this. */
struct log_btrfs *log_btrfs_new(int dir_fd);
void log_btrfs_free(struct log_btrfs *btrfs);
/* Allocate `bytes` for the empty file `fd`. Return an errno, or 0. */
int log_btrfs_allocate(struct log_btrfs *btrfs, int fd, uint64_t bytes,
                       uint64_t reserve_bytes);
/* Free the reserve's blocks. Any thread; it waits for an allocation. */
void log_btrfs_release(struct log_btrfs *btrfs);
/* Bring statvfs(3) up to date: at once if few segments fit, or else soon. */
void log_btrfs_commit(struct log_btrfs *btrfs, uint64_t segment_bytes);
/* Return true if few fitted then. */
bool log_btrfs_is_short(const struct log_btrfs *btrfs);
/* Return the free space that the log must not plan with. */
uint64_t log_btrfs_margin(const struct log_btrfs *btrfs,
                          uint64_t segment_bytes);

#endif
